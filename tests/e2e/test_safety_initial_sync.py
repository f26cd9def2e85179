"""Initial sync: an incomplete replica is reported as such, and never calls an uncopied key absent."""
import shutil

import pytest

from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE
from support.regions import REGIONS, Regions
from support.wait import eventually


def fill(directory, count):
    directory.mkdir(parents=True)
    for number in range(count):
        (directory / f"doc{number:04}").write_bytes(b"old")


def target_of(status, name):
    return next((target for target in status.get("targets", []) if target["name"] == name), {})


def test_a_primary_that_vanishes_during_the_first_copy_is_not_replaced_or_forgotten(daemon):
    old, new, away = (daemon.home / name for name in ("old", "new", "away"))
    fill(old, 500)
    new.touch()  # A file in place of the directory keeps the first copy from finishing.
    daemon.configure(stores={"old": f"file://{old}", "new": f"file://{new}"}, failover=True,
                     group=SLOW_PRIMARY_TOLERANCE).start()
    eventually(lambda: (old / ".godwit/group").exists())
    with daemon.frozen():
        old.rename(away)
    new.unlink()
    new.mkdir(exist_ok=True)  # The daemon creates the directory too.

    path = f"{GROUP}/objects/doc0499"
    # A store that has received nothing cannot take over, not even by force.
    eventually(lambda: "in sync" in daemon.status().get("failover_hold", {}).get("why", ""))
    assert daemon.cli("failover", "--yes", expect=None).returncode != 0
    assert daemon.request("GET", path + "?timeout=2s")[0] in (503, 504)
    away.rename(old)
    eventually(lambda: daemon.request("GET", path) == (200, b"old"))
    eventually(lambda: len(list(new.glob("doc*"))) == 500)


@pytest.mark.quick
def test_a_node_in_initial_sync_reports_its_progress_and_no_absent_keys(make_daemon):
    regions = Regions(make_daemon)
    fill(regions["sgp1"].home / "sgp1-documents", 20)
    regions.launch("nyc3")
    eventually(lambda: regions.request("nyc3", "POST", "/targets/nyc3/pause")[0] in (200, 204))
    for region in ("sgp1", "fra1"):
        regions.launch(region)

    def progress():
        sync = target_of(regions.status("sgp1"), "nyc3").get("sync", {})
        return [sync.get(name) for name in ("objects", "total_objects", "total_bytes", "total_known")]

    eventually(lambda: progress() == [0, 20, 60, True])
    for region in ("sgp1", "fra1"):
        regions[region].kill()
    regions.request("nyc3", "POST", "/targets/nyc3/resume")
    assert regions.get("nyc3", "doc0007?from=nyc3") == 503

    for region in ("sgp1", "fra1"):
        regions.launch(region)
    regions.wait_healthy()
    assert regions.get("nyc3", "doc0007?from=nyc3") == b"old"
    assert regions.get("nyc3", "absent?from=nyc3") == 404


def test_a_replaced_primary_that_reaches_no_node_reports_no_absent_keys(make_daemon, etcd):
    regions = Regions(make_daemon).start(etcd, 'mode = "async"\nenable_failover = false\n')
    eventually(lambda: regions.put("sgp1", "k?mode=sync", b"old") == 200)
    for region in REGIONS:
        regions[region].kill()
    for lost in ("sgp1-documents", "sgp1-godwit"):
        shutil.rmtree(regions["sgp1"].home / lost)

    regions.launch("sgp1")
    # The empty store takes no writes either.
    eventually(lambda: regions.put("sgp1", "fresh", b"new") == 503)
    assert regions.request("sgp1", "GET", "/objects")[0] == 503
    assert regions.get("sgp1", "k") == 503

    regions.launch("nyc3")  # One complete replica suffices.
    eventually(lambda: regions.get("sgp1", "k") == b"old")
    eventually(lambda: regions.get("sgp1", "absent") == 404)
