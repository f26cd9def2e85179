"""Tests `godwit.stores` under misuse, crashes and outside interference."""

import asyncio
import os
import shutil

import pytest

import godwit
from godwit import GodwitError, InvalidArgumentError, Item
from godwit.backup import ReplicationManager, S3Client
from godwit.stores import get_store
from godwit.stores.replication import (
    ReplicaTarget,
    ReplicatedStore,
    ReplicationConfig,
    ReplicationMode,
)
from helpers import CustomStore, run_python
from support.wait import eventually


def test_blocked_event_handler_does_not_prevent_exit(home):
    result = run_python(
        """
        import godwit, threading
        store, called = godwit.open("a", {"copy": "b"}), threading.Event()
        store.monitor.on_event(lambda event: called.set() or threading.Event().wait())
        store.save({"id": "x"})
        called.wait()
    """,
        cwd=home,
    )
    assert (result.returncode, result.stderr) == (0, "")


@pytest.mark.slow  # This test waits for one of godwit's built-in timeouts.
def test_recreated_stores_are_refused_with_a_remedy(home, open_store, directory):
    with open_store(directory("copy")) as store:
        store.save({"id": "x"})
        # Fill the target once. If godwit never saw data there, the emptied target would look new.
        store.full_sync("t0")
    for name in ("primary", "copy"):
        shutil.rmtree(f"{home}/{name}")
    store = open_store(directory("copy"))
    with pytest.raises(GodwitError, match="start with a new data_dir"):
        store.save({"id": "x"})


def test_items_with_the_same_run_id_stay_distinct_in_custom_stores(open_store):
    primary, copy = CustomStore(), CustomStore()
    one, other = ({"id": id, "run_id": "r1", "n": id} for id in "ab")
    primary.save(Item(run_id="r2", id="c"))
    with open_store(copy, primary=primary, mode=ReplicationMode.SYNC) as store:
        store.save(one)
        store.save(other)
        assert (store.get("a"), store.get("b")) == (one, other)
        assert store.list_ids() == ["a", "b", "r2"]
        assert store.get("r2") == {"run_id": "r2", "id": "c"}
        assert store.full_sync("t0")["t0"]["success"]
        assert {"a", "b", "r2"} <= set(copy.list_ids())


def test_a_second_process_takes_its_turn_without_losing_a_write(home, open_store, directory):
    with open_store(directory("copy")) as store:
        store.save({"id": "x"})
        program = "godwit.open('primary', {'t0': 'copy'}, data_dir='elsewhere').save({'id': 'y'})"
        assert run_python("import godwit", program, cwd=home).returncode == 0
        eventually(lambda: store.save({"id": "z"}), ignoring=[GodwitError])
        assert store.list_ids() == ["x", "y", "z"]


def test_store_reopens_after_its_directories_move(home, open_store, directory):
    with open_store(directory("old/copy"), primary=f"{home}/old/primary") as store:
        store.save({"id": "x"})
    os.rename(f"{home}/old", f"{home}/new")
    with godwit.open(f"{home}/new/primary", {"t0": f"{home}/new/copy"}) as store:
        store.save({"id": "y"})
        assert store.list_ids() == ["x", "y"]


def test_close_does_not_wait_for_an_unreachable_target(home, open_store, directory):
    with open_store(directory("copy")) as store:
        store.save({"id": "x"})
    os.rename(f"{home}/copy", f"{home}/unplugged")
    store = open_store(directory("copy"))
    store.save({"id": "y"})
    assert store.close().backlogs == {"t0": 1}


def test_sync_write_reports_the_error_of_the_target(open_store):
    custom = CustomStore()
    save = custom.save
    is_broken = False
    custom.save = lambda item: 1 / 0 if is_broken else save(item)
    store = open_store(
        ReplicaTarget("t", custom, "r", sync_timeout_seconds=1), mode=ReplicationMode.SYNC
    )
    store.list_ids()  # Opens the group while the target still works.
    is_broken = True

    def error_names_the_cause():  # On a busy machine a write can time out before its first attempt.
        with pytest.raises(GodwitError) as caught:
            store.save({"id": "x"})
        return "ZeroDivisionError" in str(caught.value)

    eventually(error_names_the_cause)


def test_growing_file_is_not_saved(home, open_store, directory):
    path = f"{home}/log"
    with open(path, "wb") as file, open_store(directory("copy")) as store:
        file.write(bytes(30 << 20))
        file.flush()
        with pytest.raises(InvalidArgumentError, match="upload a copy of the file"):
            store.save_file(path, "log", (lambda _: file.write(bytes(1 << 20))))


def test_missing_and_mistyped_arguments_are_named(open_store, directory):
    with pytest.raises(InvalidArgumentError, match="path or URL is empty"):
        godwit.open("")
    with pytest.raises(InvalidArgumentError, match="path or URL is empty"):
        godwit.open("a", {"copy": ""})
    with pytest.raises(InvalidArgumentError, match="a directory is missing"):
        get_store("filesystem", base_path="")
    with pytest.raises(InvalidArgumentError, match="a bucket is missing"):
        get_store("s3", bucket=None)
    with pytest.raises(InvalidArgumentError, match="not NoneType"):
        get_store(None)
    with pytest.raises(InvalidArgumentError, match="targets must be a list"):
        ReplicatedStore("a", ReplicationConfig(targets=None))
    with pytest.raises(InvalidArgumentError, match="min_sync_replicas must be a number"):
        godwit.open("a", {"b": "b"}, min_sync_replicas="1")
    bucket = S3Client(bucket_name="b")
    with pytest.raises(InvalidArgumentError, match="int is neither a path nor bytes"):
        asyncio.run(bucket.upload(5, "k"))
    manager = ReplicationManager(bucket, S3Client(bucket_name="c"))
    with pytest.raises(InvalidArgumentError, match="str is not a backup"):
        asyncio.run(manager.replicate_backup("key"))
    store = open_store(directory("copy"))
    with pytest.raises(InvalidArgumentError, match="an id must be a str, not int"):
        store.exists(5)
    with pytest.raises(InvalidArgumentError, match="an id must be a str"):
        asyncio.run(store.get_async(None))


def test_database_already_open_in_this_process_is_reported(home):
    store, again = (get_store("rocksdb", path=f"{home}/db") for _ in range(2))
    store.save({"id": "x"})
    with pytest.raises(GodwitError, match="this process already has the database open"):
        again.save({"id": "x"})
    store.close()
