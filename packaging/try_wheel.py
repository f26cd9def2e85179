"""Smoke test for an installed wheel: replicates one item between two directories."""

import datetime
import sys

import godwit
import godwit.backup
import godwit.postgres
from godwit.multi_primary import MultiMasterDB

with godwit.open("one", {"two": "two"}, mode="sync") as store:
    store.save({"run_id": "r1", "passed": True})
    assert store.get("r1") == {"run_id": "r1", "passed": True}
    store.full_sync()
    (two,) = store.monitor.get_health_summary()["targets"]
    assert datetime.datetime.fromisoformat(two["last_sync"]), two
with MultiMasterDB(["a", "b"]) as db:
    db.write("k", 1)
    assert db.read("k") == 1
with open("two/r1") as file:
    assert "passed" in file.read()
try:
    godwit.postgres.Cluster("host=127.0.0.1 port=1 dbname=none").read("select 1")
except godwit.GodwitError as error:
    assert "127.0.0.1" in str(error), error
print(f"godwit works in Python {sys.version.split()[0]}")
