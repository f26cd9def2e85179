"""How verify and repair jobs find, report and fix changes that bypassed the daemon."""
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import GROUP
from support.plain_files import installed
from support.wait import eventually


def metric(daemon, name, target):
    page = daemon.request("GET", "/metrics")[1].decode()
    return float(re.search(rf'^{name}{{[^}}]*target="{target}"[^}}]*}} (\S+)$', page, re.M)[1])


def last_comparison(daemon, target):
    [found] = [each for each in daemon.status()["targets"] if each["name"] == target]
    return found["last_comparison"]


def assert_202_differences_are_reported(daemon):
    status = daemon.cli("status", expect=1).stdout
    assert re.match(r"ATTENTION  g: b differs from the primary in 202 objects "
                    r"\(found by verify \S+ ago\)\n +do: godwit jobs repair b --group g\n", status)
    assert "ago: 202 differ" in status
    assert "All is well" not in status
    for target in "bc":
        assert metric(daemon, "godwit_differing_objects", target) == 202
        last = last_comparison(daemon, target)
        assert (last["by"], last["compared"], last["differ"]) == ("verify", 203, 202)
    assert [item["kind"] for item in daemon.status()["attention"]] == ["differs"] * 2
    checks = json.loads(daemon.cli("doctor", "--no-probe", "--json", expect=1).stdout)["checks"]
    assert [check["id"] for check in checks].count("differs") == 2
    assert "At risk: 202 objects that differed at " in daemon.cli("failover").stdout


@pytest.mark.slow
def test_differences_are_reported_everywhere_until_they_are_repaired(daemon, tmp_path):
    cli = daemon.configure().start().cli
    for number in range(203):
        daemon.put(f"file{number}")
    daemon.wait_settled()
    for number in range(202):
        for target in "bc":
            (tmp_path / target / f"file{number}").unlink()
    status = cli("status").stdout
    assert status.startswith("All is well.\n")
    assert "has every write made through godwit" in status

    cli("jobs", "verify", expect=1)
    assert_202_differences_are_reported(daemon)
    daemon.stop()
    assert_202_differences_are_reported(daemon.start().wait_settled())

    cli("jobs", "repair", "b")
    status = cli("status", expect=1).stdout
    assert "g: b differs" not in status
    assert "g: c differs" in status
    cli("jobs", "repair", "c")
    status = cli("status").stdout
    assert status.startswith("All is well.\n")
    assert "ago: no problems" in status
    for target in "bc":
        assert metric(daemon, "godwit_differing_objects", target) == 0
        assert last_comparison(daemon, target)["differ"] == 0
        assert len(os.listdir(tmp_path / target)) == 204


@pytest.mark.quick
def test_repair_trusts_two_targets_over_a_corrupted_primary(daemon, tmp_path):
    daemon.configure().start()
    daemon.put("k?mode=sync", b"good data")
    path = installed(tmp_path / "a/k")
    daemon.wait_settled()
    before = path.stat()
    with path.open("r+b") as file:
        file.write(b"BAD")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    daemon.cli("jobs", "repair", "--level", "content")
    assert [(tmp_path / store / "k").read_bytes() for store in "abc"] == [b"good data"] * 3


def test_repair_replicates_an_unmanaged_object_on_the_primary(daemon, tmp_path):
    daemon.configure().start().wait_settled()
    (tmp_path / "a/file").write_text("unmanaged")
    assert "missing file\n" in daemon.cli("jobs", "verify", "b", expect=1).stdout
    daemon.cli("jobs", "repair", "b")
    assert (tmp_path / "b/file").read_text() == "unmanaged"


def test_an_unmanaged_object_on_a_target_is_reported(daemon, tmp_path):
    cli = daemon.configure().start().wait_settled().cli
    (tmp_path / "b/k").write_text("unmanaged")
    cli("jobs", "verify", "b", expect=1)
    # A new store's extra objects count only once its maintenance has seen that it is caught up.
    eventually(lambda: last_comparison(daemon, "b")["extra"] == 1)
    assert "g: b has 1 object that others put there" in cli("status", expect=1).stdout
    assert metric(daemon, "godwit_extra_objects", "b") == 1
    assert f"--max-delete {daemon.shards}" in cli("jobs", "repair", "b", "--delete", expect=3).stdout
    cli("jobs", "repair", "b", "--delete", "--max-delete", daemon.shards)
    assert cli("status").stdout.startswith("All is well.\n")


def test_objects_that_are_deleted_during_a_verify_are_not_unproven(daemon):
    daemon.configure().start()
    keys = [f"file{number:03}" for number in range(200)]
    for key in keys:
        daemon.put(key)
    daemon.wait_settled()
    with ThreadPoolExecutor(2) as pool:
        deletes = [pool.submit(daemon.request, "DELETE", f"{GROUP}/objects/{key}")
                   for key in reversed(keys)]
        while not deletes[-1].done():
            job = daemon.cli("jobs", "verify", "b", "--level", "content", "--json", expect=None)
            assert json.loads(job.stdout)["report"]["unproven"] == 0
    assert {delete.result()[0] for delete in deletes} == {200}
