"""`godwit prune versions`, which deletes older versions before they expire."""
import json

import pytest

from support.wait import eventually


def older_versions(daemon, store):
    """Returns the keys that have an older version in a directory store."""
    folders = (daemon.home / store).glob(".godwit/shards/*/versions" if daemon.shards > 1 else ".godwit/versions")
    return sorted(str(path.parent.relative_to(folder)) for folder in folders for path in folder.rglob("~*"))


def test_purge_deletes_only_the_selected_older_versions_from_all_stores(daemon):
    daemon.configure(group='keep_versions = "30d"\n').start()
    for key in ("logs/1", "logs/2", "report"):
        daemon.put(key, b"old")
        daemon.put(key, b"current")
    daemon.wait_settled()

    plan = daemon.cli("prune", "versions", "--before", "0s", "--prefix", "logs/").stdout
    assert "would delete 2 older versions (6 B per store)" in plan and "add --yes" in plan
    assert "deleted 0 older versions" in daemon.cli("prune", "versions", "--before", "1h", "--yes").stdout
    assert "deleted 0" in daemon.cli("prune", "versions", "--before=0s", "--prefix=report/", "--yes").stdout
    assert older_versions(daemon, "a") == ["logs/1", "logs/2", "report"]

    done = daemon.cli("prune", "versions", "--before", "0s", "--prefix", "g:logs/", "--yes", "--json")
    assert json.loads(done.stdout)["versions"] == 2
    daemon.wait_settled()
    for store in "abc":
        eventually(lambda: older_versions(daemon, store) == ["report"], ignoring=(OSError,))
        assert (daemon.home / store / "logs/1").read_bytes() == b"current"

    assert daemon.stop() == 0
    daemon.configure().start()  # Without keep_versions, no version expires any more.
    assert "deleted 1 older version " in daemon.cli("prune", "versions", "--before", "0s", "--yes").stdout
    assert older_versions(daemon, "a") == []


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
    assert older_versions(daemon, "b") == []
