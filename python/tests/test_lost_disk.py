"""Tests programs that start with an empty disk, and find their group in the stores' markers."""

import contextlib
import itertools

import pytest

from godwit import GodwitError
from godwit import open as open_group
from godwit.crdt import GCounter, GSet
from godwit.multi_primary import MultiMasterDB
from godwit.quorum import LeaderlessDB
from support.ports import reserve_port
from support.serving import client_for, serving, wait_until_well


@pytest.fixture
def container(home):
    """Returns a context manager that opens the stores a and b with a new data_dir."""
    numbers = itertools.count()

    @contextlib.contextmanager
    def start(mode, down="", name="", target="copy"):
        with contextlib.ExitStack() as stack:
            if down:  # A missing directory would be created again, and root ignores permissions.
                (home / down / ".godwit/group").write_text("unreadable")
            disk = home / f"disk{next(numbers)}"
            store = open_group(f"{home}/a", {target: f"{home}/b"}, name=name, data_dir=disk, mode=mode)
            stack.callback(store.close, 0 if down else None)
            yield store

    return start


def accept_one_copy(store, missing):
    """`sync` mode writes without any target only once the targets are paused."""
    if store.config.mode == "sync":
        with pytest.raises(GodwitError, match="needs a target"):
            store.save({"id": "y"})
        store._keeper().pause(missing)


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_a_new_container_fails_over(container, mode):
    with container(mode) as store:
        store.save({"id": "x"})
        store.full_sync()
    with container(mode, down="a") as store:
        assert store.exists("x")
        accept_one_copy(store, "primary")
        store.save({"id": "y"})
        assert store.list_ids() == ["x", "y"]


def test_an_uncertain_container_writes_only_after_an_explicit_failover(container):
    with container("sync") as store:
        store.save({"id": "x"})
    with container("sync", down="b") as store:
        assert store.list_ids() == ["x"]
        with pytest.raises(GodwitError, match="'copy' cannot be reached and may hold newer writes|later writes: 'copy'"):
            store.save({"id": "y"})
        store.move_primary("failover")
        accept_one_copy(store, "copy")
        store.save({"id": "y"})


@pytest.mark.slow  # Each program waits to detect whether the previous one is still running.
def test_programs_with_different_names_take_turns(container, godwit, home):
    with container("sync") as store:
        store.save({"id": "x"})
    ports = "--listen", f"127.0.0.1:{reserve_port()}", "--api-listen", f"127.0.0.1:{reserve_port()}"
    with serving(godwit, "a", "b", *ports) as access, contextlib.closing(client_for(access)) as s3:
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="k", Body=b"1")
        wait_until_well(godwit, access)
    with container("sync", name="other", target="west") as store:
        assert store.exists("x")
        store.save({"id": "y"})
    assert (home / "b/photos/k").read_bytes() == b"1"


@pytest.mark.parametrize("database", [MultiMasterDB, LeaderlessDB])
def test_a_database_lists_all_keys_and_drains_on_a_new_or_outdated_disk(home, database):
    written = []
    for run, disk in enumerate(["first", "second", "first"]):
        with database([f"{home}/{node}" for node in "abc"], data_dir=home / disk) as db:
            assert db.keys() == written
            written.append(f"k{run}")
            db.write(written[-1], run)
            assert db.close().drained
        assert all((home / node / written[-1]).exists() for node in "abc")


def test_counters_and_sets_are_complete_on_a_new_disk(home):
    nodes = {name: f"{home}/{name}" for name in "abc"}
    with MultiMasterDB(nodes, data_dir=home / "first", merges=True) as db:
        for node in nodes:
            db.pause(node)
        for node, amount in zip(nodes, (100, 20, 3)):
            visits, names = GCounter(), GSet()
            visits.increment(node, amount)
            names.add(node)
            db.merge("visits", visits, region=node)
            db.merge("names", names, region=node)
        for node in nodes:
            db.resume(node)
        assert db.close().drained
    for disk in ("second", "third"):
        with MultiMasterDB(nodes, data_dir=home / disk, merges=True) as db:
            assert GCounter(db.read("visits")).value() == 123
            assert sorted(GSet(db.read("names")).value()) == ["a", "b", "c"]
