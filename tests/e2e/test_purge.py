"""`godwit prune versions`, which deletes older versions before they expire."""
import json

import pytest

from support.plain_files import older_versions
from support.wait import eventually


def wait_for_older_versions(daemon, store, keys):
    """Waits until a directory store has an older version of just these keys."""
    bodies = sorted(map(old_body, keys))
    eventually(lambda: sorted(path.read_bytes() for path in older_versions(daemon.home / store)) == bodies,
               ignoring=(OSError,))


def old_body(key):
    return key[-3:].encode()


def test_purge_deletes_only_the_selected_older_versions_from_all_stores(daemon):
    daemon.configure(group='keep_versions = "30d"\n').start()
    for key in ("logs/1", "logs/2", "report"):
        daemon.put(key, old_body(key))
        daemon.put(key, b"current")
    daemon.wait_settled()

    plan = daemon.cli("prune", "versions", "--before", "0s", "--prefix", "logs/").stdout
    assert "would delete 2 older versions (6 B per store)" in plan and "add --yes" in plan
    assert "deleted 0 older versions" in daemon.cli("prune", "versions", "--before", "1h", "--yes").stdout
    assert "deleted 0" in daemon.cli("prune", "versions", "--before=0s", "--prefix=report/", "--yes").stdout
    wait_for_older_versions(daemon, "a", ["logs/1", "logs/2", "report"])

    done = daemon.cli("prune", "versions", "--before", "0s", "--prefix", "g:logs/", "--yes", "--json")
    assert json.loads(done.stdout)["versions"] == 2
    daemon.wait_settled()
    for store in "abc":
        wait_for_older_versions(daemon, store, ["report"])
        assert (daemon.home / store / "logs/1").read_bytes() == b"current"

    assert daemon.stop() == 0
    daemon.configure().start()  # Without keep_versions, no version expires any more.
    assert "deleted 1 older version " in daemon.cli("prune", "versions", "--before", "0s", "--yes").stdout
    wait_for_older_versions(daemon, "a", [])


@pytest.mark.quick
def test_a_target_that_missed_the_purge_does_not_bring_the_versions_back(daemon):
    daemon.configure(group='keep_versions = "30d"\n').start()
    daemon.put("k", b"old")
    daemon.wait_settled()
    daemon.cli("targets", "pause", "b")
    daemon.put("k", b"current")
    assert "deleted 1 older version " in daemon.cli("prune", "versions", "--before", "0s", "--yes").stdout
    daemon.cli("targets", "resume", "b")
    daemon.wait_settled()
    wait_for_older_versions(daemon, "b", [])
