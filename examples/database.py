"""Runs a key-value database on three nodes: first multi-master, then leaderless with a counter.

Each node is a directory. For a PostgreSQL primary with replicas, see pg/docs/standbys.md.
"""

import time
from tempfile import TemporaryDirectory

from godwit.crdt import GCounter
from godwit.multi_primary import MultiMasterDB
from godwit.quorum import LeaderlessDB

REGIONS = ["sgp1", "nyc3", "fra1"]

with TemporaryDirectory(prefix="godwit-example-") as lab:
    # Every node accepts writes, and the write with the latest timestamp wins.
    nodes = [f"{lab}/multi-master/{region}" for region in REGIONS]
    with MultiMasterDB(nodes, data_dir=f"{lab}/multi-master/data") as db:
        db.write("cart", "coffee")
        db.write("cart", "tea", timestamp=time.time() - 60)
        print("Last writer wins:", db.read("cart"))

    # A write needs two nodes and a read asks two, so every read meets the latest write.
    nodes = [f"{lab}/leaderless/{region}" for region in REGIONS]
    with LeaderlessDB(nodes, r=2, w=2, merges=True, data_dir=f"{lab}/leaderless/data") as quorum:
        print("Quorum write:", quorum.write("stock", 41))
        print("Quorum read:", quorum.read("stock"))

        # Independent updates of a counter are merged, so none is lost.
        for region in REGIONS:
            visits = GCounter()
            visits.increment(region)
            quorum.merge("visits", visits)
        print("Merged counter:", GCounter(quorum.read("visits")).value())
