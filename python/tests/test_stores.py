"""Tests `godwit.stores`: single stores, replication, concurrency and error messages."""

import asyncio
import dataclasses
import datetime
import inspect
import os
import pickle
import threading
from unittest import mock

import pytest

import godwit
from godwit import GodwitError, InvalidArgumentError, NotFoundError
from godwit.stores import get_store, register_store
from godwit.stores.replication import (
    OnInsufficientAcks,
    ReplicaHealth,
    ReplicaState,
    ReplicaTarget,
    ReplicatedStore,
    ReplicationConfig,
    ReplicationEventType,
    ReplicationMode,
)
from helpers import FOREVER, ROOT, CustomStore, Result, logged, run_python
from support.wait import DEFAULT_TIMEOUT, eventually


class GatedStore(CustomStore):
    """A store that blocks the save of every user item until `gate` is set."""

    def __init__(self):
        super().__init__()
        self.entered, self.gate = threading.Event(), threading.Event()

    def save(self, item):
        if not item.run_id.startswith(".godwit"):
            self.entered.set()
            assert self.gate.wait(DEFAULT_TIMEOUT)
        return super().save(item)


# Single stores.


@pytest.mark.parametrize("kind", ["filesystem", "RocksDB", "memory"])
def test_store_returns_what_was_saved(home, kind):
    store = get_store(kind) if kind == "memory" else get_store(kind, path=f"{home}/store")
    assert store.save(Result("r1", True)) == "r1"
    assert store.save({"id": "ä/2", "size": 1.5}) == "ä/2"
    store.save(b"\x00\xff", id="raw")
    store.save(b'{"id": "json"}', id="json")
    assert store.get("r1").passed
    assert store.get("ä/2") == {"id": "ä/2", "size": 1.5}
    assert store.get("raw") == b"\x00\xff"
    assert store.get("json") == b'{"id": "json"}'
    assert store.list_ids() == ["json", "r1", "raw", "ä/2"]
    assert (store.delete("raw"), store.delete("raw")) == (True, False)
    assert not store.exists("raw")
    with pytest.raises(NotFoundError):
        store.get("raw")
    store.close()


def test_listing_spans_several_pages():
    store = get_store("memory")
    for i in range(2001):
        store.save({"id": f"{i:04}"})
    assert len(set(store.list_ids())) == 2001
    assert store.list_ids("200") == ["2000"]


def test_s3_store_connects_lazily():
    with mock.patch.dict(os.environ, GODWIT_S3_ENDPOINT_EU_WEST_1="http://127.0.0.1:9"):
        store = get_store("s3", bucket="results", region="eu-west-1", prefix="ci/")
    assert store.url == "s3://results/ci/?endpoint=http://127.0.0.1:9&region=eu-west-1"


@pytest.mark.slow  # This test waits for one of godwit's built-in timeouts.
def test_region_endpoint_variable_overrides_the_url():
    with mock.patch.dict(os.environ, GODWIT_S3_ENDPOINT_EU_WEST_1="http://127.0.0.1:9"):
        store = godwit.open("s3://results?region=eu-west-1&endpoint=http://127.0.0.1:8")
        with pytest.raises(GodwitError, match=r"s3://results\?endpoint=http://127.0.0.1:9&"):
            store.save({"id": "x"})


def test_version_matches_the_cmake_project():
    project = (ROOT / "CMakeLists.txt").read_text()
    assert f"project(godwit VERSION {godwit.__version__} " in project


@pytest.mark.parametrize(
    "body", [os.urandom(3 << 20), b'{"id": "k"}', b""], ids=["large", "json", "empty"]
)
def test_file_round_trip(home, body):
    (home / "body").write_bytes(body)
    store = get_store("filesystem", path=f"{home}/store")
    progress = []
    assert store.save_file(f"{home}/body", "k", progress.append) == "k"
    assert progress[-1] == len(body)
    assert store.get("k") == body
    store.get_file("k", f"{home}/back")
    assert (home / "back").read_bytes() == body


# Elements: A35
def test_custom_store_kind_can_be_registered():
    register_store("mine", lambda path: CustomStore())
    assert isinstance(get_store("Mine", path="x"), CustomStore)
    with pytest.raises(InvalidArgumentError, match=r"no option 'pat': did you mean 'path'\?"):
        get_store("mine", pat="x")


def test_store_usage_errors_suggest_a_fix():
    with pytest.raises(InvalidArgumentError, match=r"did you mean 'filesystem'\?"):
        get_store("filesytem", path="x")
    with pytest.raises(InvalidArgumentError, match=r"did you mean 'bucket'\?"):
        get_store("s3", buckt="x")
    with pytest.raises(InvalidArgumentError, match="'bucket'"):
        get_store("s3", region="eu-west-1")
    store = get_store("memory")
    with pytest.raises(InvalidArgumentError, match="neither `run_id` nor `id`"):
        store.save({"passed": True})
    with pytest.raises(InvalidArgumentError, match="id="):
        store.save(b"bytes")
    with pytest.raises(InvalidArgumentError, match="int is not a valid item"):
        store.save(1)
    with pytest.raises(InvalidArgumentError, match="'r1', not 'r2'"):
        store.save({"run_id": "r1"}, id="r2")
    with pytest.raises(InvalidArgumentError, match="JSON"):
        store.save({"id": "x", "at": datetime.datetime.now()})


# Replication.


# Elements: A1 A38
def test_sync_write_is_on_all_targets_when_it_returns(open_store, directory):
    a, b = directory("a"), get_store("memory")
    with open_store(a, b, mode=ReplicationMode.SYNC) as store:
        store.save(Result("r1", True))
        assert a.get("r1").passed and b.get("r1").passed
        assert store.delete("r1")
        assert not (a.exists("r1") or b.exists("r1"))
        assert store.metrics.writes_to_primary == 2


# Elements: A2
def test_close_drains_pending_writes(open_store, directory):
    copy = directory("copy")
    store = open_store(copy)
    for i in range(50):
        store.save({"id": str(i)})
    store.close()
    assert len(copy.list_ids()) == 50


# Elements: A14 A20
def test_paused_target_catches_up_after_a_restart(open_store, directory):
    copy = directory("copy")
    store = open_store(copy)
    target = store.config.targets[0]
    store.save({"id": "old"})
    eventually(lambda: copy.exists("old"))
    target.pause()
    store.save({"id": "new"})
    store.delete("old")
    assert target.state == ReplicaState.PAUSED
    store.close()
    assert copy.list_ids() == ["old"]
    store.save({"id": "newer"})
    assert target.state == ReplicaState.PAUSED
    target.resume()
    eventually(lambda: copy.list_ids() == ["new", "newer"])


# Elements: A39
def test_full_sync_repairs_a_target(open_store, directory):
    copy = directory("copy")
    store = open_store(copy, mode=ReplicationMode.SYNC)
    store.save({"id": "x"})
    copy.delete("x")
    assert store.full_sync()["t0"]["error"] == ""
    assert copy.exists("x")
    assert not store.full_sync("t9")["t9"]["success"]


def test_moving_the_primary_turns_the_old_primary_into_a_target(open_store, directory):
    a, b = directory("a"), directory("b")
    store = open_store(b, primary=a, mode=ReplicationMode.SYNC)
    store.save({"id": "x"})
    assert store.move_primary(dry_run=True)["to"] == "t0"
    assert store.move_primary()["to"] == "t0"
    store.save({"id": "y"})
    assert (a.list_ids(), b.list_ids()) == (["x", "y"], ["x", "y"])
    assert store.config.targets[0].state == ReplicaState.ACTIVE
    assert list(store.full_sync()) == ["primary"]


def test_open_database_can_become_a_target(home, open_store):
    copy = get_store("rocksdb", path=f"{home}/copy")
    copy.save({"id": "by others"})
    with open_store(copy, mode=ReplicationMode.SYNC) as store:
        store.save({"id": "x"})
    assert copy.list_ids() == ["by others", "x"]


# Elements: A13 A24 A37
def test_failing_target_becomes_unhealthy_and_catches_up(open_store):
    custom = CustomStore()
    original_save, custom.save = custom.save, mock.Mock(side_effect=OSError("the disk is gone"))
    store = open_store(custom, health_check_interval_seconds=0.1)
    store.save({"run_id": "r1"})
    target = store.config.targets[0]
    eventually(lambda: target.health in (ReplicaHealth.DEGRADED, ReplicaHealth.UNHEALTHY))
    custom.save = original_save
    eventually(lambda: custom.exists("r1"))
    eventually(lambda: target.health is ReplicaHealth.HEALTHY)


# Elements: A6
@pytest.mark.parametrize("missing", [KeyError, type("ItemNotFoundError", (Exception,), {})])
def test_custom_stores_replicate(open_store, missing):
    primary, copy = CustomStore(missing), CustomStore(missing)
    primary.save(Result("before", True))
    with open_store(copy, primary=primary, mode=ReplicationMode.SYNC) as store:
        store.save(Result("r1", True))
        store.save(b"\xff", id="raw")
        assert copy.items["r1"] == {"run_id": "r1", "passed": True}
        assert store.get("raw") == b"\xff"
        assert store.get("before").passed
        with pytest.raises(NotFoundError):
            store.get("r0")
        store.full_sync()
        assert copy.exists("before")


def test_unknown_exception_of_a_custom_store_is_an_error(open_store):
    class Missing(Exception):
        pass

    primary, copy = CustomStore(Missing), CustomStore(Missing)
    primary.save(Result("before", True))
    with (
        open_store(copy, primary=primary, mode=ReplicationMode.SYNC) as store,
        pytest.raises(GodwitError),
    ):
        store.get("r0")


def test_new_primary_that_rejects_writes_reports_the_cause(home, open_store):
    primary = CustomStore()
    primary.save = mock.Mock(side_effect=OSError("the disk is full"))
    store = open_store(f"{home}/copy", primary=primary)
    with pytest.raises(GodwitError, match="OSError: the disk is full") as caught:
        store.save({"run_id": "r1"})
    assert not isinstance(caught.value, TimeoutError)


def test_moved_primary_is_recognised_but_another_directory_is_not(home, caplog, cleanup):
    def reopen(place):
        config = ReplicationConfig(targets=[ReplicaTarget("copy", f"{home}/copy", "r")])
        store = ReplicatedStore(f"{home}/{place}", config, name="g", data_dir=f"{home}/data")
        cleanup.callback(store.close, 0)
        return store

    with reopen("old") as store:
        store.save({"id": "x"})
    os.rename(f"{home}/old", f"{home}/new")
    with reopen("new") as store:
        store.save({"id": "y"})
        assert store.monitor.get_health_summary()["primary"] == "primary", (
            "the primary has only moved"
        )
    with reopen("other") as store:
        caplog.clear()
        store.save({"id": "z"})
        assert store.monitor.get_health_summary()["primary"] == "copy"
        assert store.list_ids() == ["x", "y", "z"]
    assert f"{home}/other" in logged(caplog)[0]


def test_a_removed_data_dir_loses_no_write(home, open_store):
    store = open_store(f"{home}/copy")
    store.save({"id": "x"})
    os.rename(f"{home}/state", f"{home}/gone")
    store.close()
    assert open_store(f"{home}/copy").get("x") == {"id": "x"}
    assert os.path.exists(f"{home}/copy/x")


def test_event_handler_may_close_the_store(home, open_store):
    store = open_store(f"{home}/copy")
    closed = threading.Event()

    def close(event):
        if not closed.is_set():
            store.close()
            closed.set()

    store.monitor.on_event(close)
    store.save({"id": "x"})
    assert closed.wait(DEFAULT_TIMEOUT)
    store.save({"id": "y"})
    assert store.list_ids() == ["x", "y"]


# Elements: A40
def test_events_reach_all_handlers_even_if_one_raises(open_store, directory, caplog):
    store = open_store(directory("copy"))
    events = []
    store.monitor.on_event(mock.Mock(side_effect=ValueError))
    store.monitor.on_event(events.append)
    store.save({"id": "x"})
    success = ReplicationEventType.REPLICATION_SUCCESS
    eventually(lambda: any(event.event_type is success for event in events))
    assert logged(caplog)
    history = [event.to_dict() for event in store.monitor.events]
    assert "replication_success" in [event["event_type"] for event in history]


# Elements: A15 A17
def test_manual_health_mark_lasts_until_the_next_update(open_store, directory):
    target = ReplicaTarget("copy", directory("copy"), "r")
    target.mark_degraded(lag_ms=5000)
    assert (target.health, target.replication_lag_ms) == (ReplicaHealth.DEGRADED, 5000)
    store = open_store(target)
    store.save({"id": "x"})
    eventually(lambda: target.health is ReplicaHealth.HEALTHY and target.replication_lag_ms == 0)
    target.mark_degraded()
    assert target.health == ReplicaHealth.DEGRADED
    target.pause()
    assert (target.health, target.state) == (ReplicaHealth.HEALTHY, ReplicaState.PAUSED)
    store.save({"id": "y"})
    target.resume()
    eventually(lambda: target.state is ReplicaState.ACTIVE)
    assert target.health == ReplicaHealth.HEALTHY


def test_godwit_open_replicates(home):
    with godwit.open(f"{home}/a", {"copy": f"{home}/b"}, mode="sync") as store:
        store.save(b"body", id="x/y")
    with open(f"{home}/b/x/y", "rb") as file:
        assert file.read() == b"body"


# Elements: A10
@pytest.mark.parametrize("choice", OnInsufficientAcks)
def test_on_insufficient_acks_decides_whether_a_save_fails(open_store, choice):
    custom = CustomStore()
    target = ReplicaTarget("lost", custom, "r", sync_timeout_seconds=0.5)
    store = open_store(target, mode=ReplicationMode.SYNC, on_insufficient_acks=choice)
    # Without its target, a new group would refuse the write at once.
    store.save({"id": "x"})
    custom.save = mock.Mock(side_effect=ConnectionError)
    if choice is OnInsufficientAcks.FAIL:
        with pytest.raises(TimeoutError):
            store.save({"id": "y"})
    else:
        store.save({"id": "y"})
        assert store.exists("y")
    store.remove_target("lost")
    store.save({"id": "z"})
    assert store.exists("y")


def test_health_is_known_immediately_after_moving_the_primary(home, open_store):
    store = open_store(f"{home}/a", f"{home}/b")
    store.save({"id": "x"})
    eventually(lambda: store.monitor.get_health_summary()["healthy_count"] == 2)
    eventually(lambda: store.move_primary(dry_run=True), ignoring=(GodwitError,))
    store.move_primary()
    summary = store.monitor.get_health_summary()
    assert (summary["primary_health"], summary["healthy_count"]) == ("healthy", 2)


def test_target_can_be_replaced(home, open_store):
    store = open_store(f"{home}/old")
    store.save({"run_id": "r1"})
    name = store.config.targets[0].name
    store.remove_target(name)
    assert name not in [target.name for target in store.config.targets]
    store.add_target(ReplicaTarget(name, f"{home}/again", "here"))
    assert store.full_sync(name)[name]["success"] and os.path.exists(f"{home}/again/r1")
    store.add_target(ReplicaTarget("new", f"{home}/new", "here"))
    assert store.full_sync("new")["new"]["success"]
    assert os.path.exists(f"{home}/new/r1")


# Elements: A5 A21 A22
def test_configuration_errors_suggest_a_fix(home, open_store):
    a, b = ReplicaTarget("a", f"{home}/a", "r"), ReplicaTarget("b", f"{home}/b", "r")
    semi = ReplicationMode.SEMI_SYNC
    with pytest.raises(InvalidArgumentError, match="two targets are called 'a'"):
        open_store(a, ReplicaTarget("a", "x", "r"))
    with pytest.raises(InvalidArgumentError, match="1 to 2"):
        open_store(a, b, mode=semi, min_sync_replicas=3)
    with pytest.raises(InvalidArgumentError, match="health_check_interval_seconds"):
        open_store(a, health_check_interval_seconds=0)
    with pytest.raises(InvalidArgumentError, match="no save, get"):
        open_store(5)
    with pytest.raises(InvalidArgumentError, match="is not a ReplicaTarget"):
        ReplicatedStore("x", ReplicationConfig(targets=[...]))
    with pytest.raises(ValueError, match="sinc"):
        open_store(a, mode="sinc")
    with pytest.raises(InvalidArgumentError, match="must be a ReplicationConfig"):
        ReplicatedStore("x", {"a": "b"})
    store = open_store(a)
    with pytest.raises(InvalidArgumentError, match="add_target"):
        store.config.targets.append(b)
    with pytest.raises(TypeError, match="cannot be pickled"):
        pickle.dumps(store)
    store.save({"id": "x"})
    with pytest.raises(GodwitError, match="config differs in the store"):
        open_store(b).save({"id": "x"})
    store.close()
    with pytest.raises(InvalidArgumentError, match="the same location"):
        open_store(f"{home}/a", f"{home}/a").save({"id": "x"})


# Concurrency and interruption.


# Elements: A4
async def test_async_saves_do_not_block_the_event_loop(open_store, directory):
    gated = GatedStore()
    async with open_store(directory("copy"), gated, mode=ReplicationMode.SYNC) as store:
        saves = [asyncio.create_task(store.save_async({"id": str(i)})) for i in range(200)]
        # This coroutine releases the saves, so a save that blocked the event loop would hang.
        assert await asyncio.to_thread(gated.entered.wait, DEFAULT_TIMEOUT)
        assert not any(save.done() for save in saves)
        gated.gate.set()
        await asyncio.gather(*saves)
        assert (await store.get_async("199")).id == "199"
        with pytest.raises(NotFoundError):
            await store.get_async("200")
        store.save({"id": "blocking calls work, too"})


def test_save_survives_the_end_of_its_event_loop(open_store):
    gated = GatedStore()
    store = open_store(gated, mode=ReplicationMode.SYNC)

    async def start_save():
        await store.start()
        save = asyncio.create_task(store.save_async({"run_id": "r1"}))
        assert await asyncio.to_thread(gated.entered.wait, DEFAULT_TIMEOUT)
        assert not save.done()

    asyncio.run(start_save())
    gated.gate.set()
    eventually(lambda: gated.exists("r1"))
    assert store.exists("r1")


def test_threads_can_share_a_store(open_store, directory):
    store = open_store(directory("copy"))
    threads = [
        threading.Thread(target=lambda i=i: [store.save({"id": f"{i}-{j}"}) for j in range(20)])
        for i in range(10)
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(store.list_ids()) == 200


def test_ctrl_c_interrupts_a_blocked_save(home):
    program = f"""
        import os, threading
        from godwit.stores.replication import ReplicaTarget, ReplicatedStore, ReplicationConfig
        custom, release = CustomStore(), threading.Event()
        target = ReplicaTarget("t", custom, "r", sync_timeout_seconds={FOREVER})
        store = ReplicatedStore("primary", ReplicationConfig(mode="sync", targets=[target]))
        store.save(dict(run_id="r0"))
        save = custom.save
        def interrupt_and_block(item):
            if item.run_id == "r1" and not release.is_set():
                os.kill(os.getpid(), signal.SIGINT)
                release.wait()
            return save(item)
        custom.save = interrupt_and_block
        try:
            store.save(dict(run_id="r1"))
        except KeyboardInterrupt as interrupt:
            print("interrupted", interrupt.__context__)
        release.set()
    """
    result = run_python(inspect.getsource(CustomStore), program, cwd=home)
    assert (result.returncode, result.stdout) == (0, "interrupted None\n"), result.stderr


# Elements: A8
def test_the_primary_has_a_priority_and_a_bandwidth_as_a_target(open_store, home):
    first = ReplicaTarget("west", f"{home}/west", "r", priority=0, bandwidth="1KiB")
    store = open_store(f"{home}/t0", f"{home}/t1", primary=first)
    eventually(lambda: store.move_primary(to="t0"), ignoring=(GodwitError,))
    # With equal priorities, "t1" would precede "west".
    eventually(lambda: store.move_primary(dry_run=True)["to"] == "west", ignoring=(GodwitError,))
    store.save(b"", "empty")  # A target applies the writes in their order.
    store.save(b"x" * 1_000_000, "large")  # A quarter of an hour at the limit.
    eventually(lambda: os.path.exists(f"{home}/t1/large"))
    eventually(lambda: os.path.exists(f"{home}/west/empty"))
    assert not os.path.exists(f"{home}/west/large")


def test_a_dataclass_is_an_item(directory):
    run = dataclasses.make_dataclass("Run", ["run_id", "steps"])
    step = dataclasses.make_dataclass("Step", ["day"])
    with directory("runs") as store:
        assert store.save(run("r1", [step(datetime.date(2020, 1, 2))])) == "r1"
        assert store.get("r1") == {"run_id": "r1", "steps": [{"day": "2020-01-02"}]}
        with pytest.raises(InvalidArgumentError, match="a field contains a set"):
            store.save(run("r2", {1}))


def test_the_read_cache_serves_repeated_reads_and_is_never_stale(home):
    config = ReplicationConfig(targets=[ReplicaTarget("copy", f"{home}/copy", "")], read_cache_size=1 << 20)
    store = ReplicatedStore(f"{home}/cached", config)
    for content in (b"first", b"second"):
        store.save(content, id="k")
        assert [store.get("k") for _ in range(3)] == [content] * 3
    assert (store.metrics.cache_hits, store.metrics.cache_misses) == (4, 2)
    store.close()
    with pytest.raises(godwit.GodwitError, match="read_cache_size"):
        ReplicatedStore(f"{home}/cached", config, read_only=True).get("k")
