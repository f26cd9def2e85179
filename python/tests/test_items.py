"""Typed items, queries, conditional saves, streams and coroutines, on single and replicated stores."""

import asyncio
import gzip
import hashlib
import inspect
import io
import os
import threading
import zipfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Optional

import pytest

import godwit
from godwit import ConflictError, GodwitError, InvalidArgumentError, NotFoundError, StoreQuery, get_store
from godwit.multi_primary import MultiMasterDB
from godwit.quorum import LeaderlessDB
from godwit.stores.replication import ReplicaHealth, ReplicaTarget
from helpers import CustomStore, distinct_time, run_python
from support.wait import DEFAULT_TIMEOUT, eventually

NOON = datetime(2026, 11, 21, 12, tzinfo=timezone.utc)
MIB = 1 << 20


class Status(Enum):
    OPEN = "open"
    PAID = "paid"


@dataclass
class Line:
    product: str
    price: Decimal


@dataclass
class Order:
    id: str
    total: Decimal = Decimal(0)
    status: Status = Status.OPEN
    due: Optional[datetime] = None
    lines: list[Line] = field(default_factory=list)
    boxes: dict[int, tuple[str, float]] = field(default_factory=dict)


@pytest.fixture(params=["single", "replicated"])
def make_store(request, home, cleanup):
    """Returns a function that opens the test's store, with the given options."""

    def make(**options):
        if request.param == "single":
            return cleanup.enter_context(get_store("rocksdb", path=home / "one", **options))
        return cleanup.enter_context(godwit.open(home / "one", {"two": home / "two"}, **options))

    return make


def test_typed_item_returns_with_its_types(make_store):
    store = make_store(item_type=Order)
    order = Order("o1", Decimal("9.90"), Status.PAID, NOON, [Line("tea", Decimal("3.30"))], {1: ("s", 0.5)})
    store.save(order)
    assert store.get("o1") == order
    with pytest.raises(InvalidArgumentError, match="holds Order, not dict"):
        store.save({"id": "o2"})


@pytest.mark.parametrize(
    "saved, problem",
    [
        ({"lines": [{"product": 7, "price": "1"}]}, "lines: product: expected str, found int"),
        ({"lines": [{"product": "tea"}]}, "price"),
        ({"status": "lost"}, "status: 'lost'"),
        ({"total": "much"}, "total"),
        ({"boxes": {"1": ["s"]}}, "expected 2 elements"),
    ],
)
def test_item_that_does_not_fit_its_type_names_the_field(home, saved, problem):
    with get_store("filesystem", path=home) as plain, get_store("filesystem", path=home, item_type=Order) as typed:
        plain.save({"id": "o1", **saved})
        with pytest.raises(InvalidArgumentError, match=f"'o1' is not a valid Order: .*{problem}"):
            typed.get("o1")


def test_replicated_store_takes_the_item_type_of_its_primary(home):
    class Run:
        def __init__(self, run_id):
            self.run_id = run_id

        def to_dict(self):
            return vars(self)

        @classmethod
        def from_dict(cls, data):
            return cls(data["run_id"])

    with godwit.open(get_store("filesystem", path=home / "one", item_type=Run)) as store:
        assert type(store.get(store.save(Run("r1")))) is Run
    with pytest.raises(InvalidArgumentError, match="not an item type"):
        get_store("memory", item_type=int)


def test_query_filters_orders_and_pages(make_store):
    store = make_store()
    for i, zone in enumerate([9, 0, -9, 0]):  # As text, these times would sort differently.
        time = (NOON + timedelta(hours=i)).astimezone(timezone(timedelta(hours=zone)))
        status = "failure" if i % 2 else "success"
        store.save({"run_id": f"r{i}", "run_time": time.isoformat(), "data_asset": "ab"[i // 3], "status": status,
                    "tags": {"env": "prod" if i else "test"}, "rows": -i})  # fmt: skip
    store.save(b'{"id": "raw"}' + bytes(2 * MIB), id="raw")
    for query, expected in [
        (StoreQuery(), "r3 r2 r1 r0"),
        (StoreQuery(data_asset="a", status="success"), "r2 r0"),
        (StoreQuery(tags={"env": "prod"}, ascending=True, offset=1, limit=1), "r2"),
        (StoreQuery(start_time=NOON + timedelta(hours=1), end_time=NOON + timedelta(hours=2)), "r2 r1"),
        (StoreQuery(order_by="rows", limit=2), "r0 r1"),
        (StoreQuery(where={"rows": -3}), "r3"),
        (StoreQuery(prefix="r1"), "r1"),
        (StoreQuery(limit=0), ""),
    ]:
        assert [item.run_id for item in store.query(query)] == store.list_ids(query) == expected.split()
    assert (store.count(), store.count(StoreQuery(status="failure"))) == (5, 2)
    assert (store.get_latest("a").run_id, store.get_latest("c")) == ("r2", None)
    assert [item.run_id for item in store.get_history("a", 2) + store.get_failures()] == ["r2", "r1", "r3", "r1"]
    with pytest.raises(InvalidArgumentError, match="no matching item has a field 'row'"):
        store.query(StoreQuery(order_by="row"))


def test_typed_query_compares_values_and_defaults_to_the_order_of_saves(make_store):
    store = make_store(item_type=Order)
    for order in Order("b", Decimal(9), Status.PAID), Order("c", Decimal(10), Status.PAID), Order("a"):
        store.save(order)
        distinct_time()
    assert store.list_ids(StoreQuery(where={"status": Status.PAID}, order_by="total")) == ["c", "b"]
    assert store.get_latest() == Order("a")
    assert store.list_ids(StoreQuery(where={"total": Decimal("9.00")})) == ["b"]
    with pytest.raises(ValueError, match="Order has no field 'totl'"):
        store.query(StoreQuery(where={"totl": 9}))


def test_conditional_save_fails_after_another_write(make_store):
    store = make_store()
    store.save({"id": "x", "n": 0}, if_absent=True)
    with pytest.raises(ConflictError):
        store.save({"id": "x", "n": 1}, if_absent=True)
    _, revision = store.get_with_revision("x")
    store.save({"id": "x", "n": 2}, if_revision=revision)
    with pytest.raises(ConflictError):
        store.save({"id": "x", "n": 3}, if_revision=revision)
    item, revision = store.get_with_revision("x")
    store.delete("x")
    with pytest.raises(ConflictError):
        store.save(item, if_revision=revision)
    assert (item.n, store.exists("x")) == (2, False)


def test_concurrent_updates_lose_nothing(make_store):
    store = make_store()
    store.save({"id": "x", "n": 0})
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: store.update("x", lambda item: {**item, "n": item.n + 1}), range(20)))
    assert store.get("x").n == 20


def test_single_bucket_tests_conditions_and_streams_in_parts(ceph, redirect_region):
    redirect_region("us-east-1", ceph.a.endpoint)
    with get_store("s3", bucket=ceph.a.new_bucket("items"), region="us-east-1") as store:
        test_conditional_save_fails_after_another_write(lambda: store)
        test_streams_work_with_the_standard_library(lambda: store)


def test_single_directory_refuses_a_condition_that_it_cannot_test(directory):
    with directory("one") as store:
        store.save({"id": "x"}, if_absent=True)
        with pytest.raises(GodwitError, match="ReplicatedStore"):
            store.update("x", dict)


def test_streams_work_with_the_standard_library(make_store):
    store, large = make_store(), os.urandom(10 * MIB)
    with store.writer("a.zip") as file, zipfile.ZipFile(file, "w") as archive:
        archive.writestr("large", large)
        archive.writestr("small", "text")
        assert not store.exists("a.zip")
    with store.reader("a.zip") as file, zipfile.ZipFile(file) as archive:
        assert archive.read("small") == b"text"
        assert hashlib.sha256(archive.read("large")).digest() == hashlib.sha256(large).digest()
    for body in b"", b'{"id": "x"}':
        with store.writer("x") as file:
            file.write(body)
        assert store.get("x") == store.reader("x").read() == body


@pytest.mark.parametrize("size", [1, 10 * MIB])
def test_unfinished_writer_stores_nothing(make_store, size):
    store = make_store()
    store.save(b"old", id="x")
    with pytest.raises(KeyError), store.writer("x") as file, io.TextIOWrapper(file) as text:
        text.write("n" * size)
        raise KeyError
    store.writer("x").__enter__().write(bytes(size))  # never left
    eventually(lambda: all(thread.name != "godwit-upload" for thread in threading.enumerate()))
    assert store.get("x") == b"old"


@pytest.mark.parametrize(
    "misuse",
    [io.TextIOWrapper, lambda file: gzip.open(file, "wt"), lambda file: file.write(b"new"), lambda file: file.close()],
)
def test_writer_refuses_use_outside_its_block(misuse):
    with get_store("memory") as store:
        store.save(b"old", id="x")
        with pytest.raises(InvalidArgumentError, match="with store.writer"):
            misuse(store.writer("x"))
        assert store.get("x") == b"old"


def test_only_the_outermost_block_of_a_writer_commits():
    with get_store("memory") as store:
        with pytest.raises(KeyError), store.writer("x") as file:
            with file:
                file.write(b"half")
            raise KeyError
        with pytest.raises(GodwitError, match="aborted"), store.writer("x") as file:
            with pytest.raises(KeyError), file:
                raise KeyError
        assert not store.exists("x")


@pytest.mark.parametrize("mishap", ["failed", "cancelled", "cancelled before its start"])
async def test_writer_stores_nothing_after_an_unfinished_write(mishap):
    with get_store("memory") as store:
        with pytest.raises(GodwitError, match="not stored"), store.writer("x") as file:
            file.write(b"half")
            write = asyncio.create_task(file.write_async("text" if mishap == "failed" else b"rest"))
            if mishap == "cancelled":
                await asyncio.sleep(0)
            if mishap != "failed":
                write.cancel()
            await asyncio.gather(write, return_exceptions=True)
        assert not store.exists("x")


async def test_stop_iteration_in_a_callback_fails_the_coroutine():
    with get_store("memory") as store:
        store.save({"id": "x"})
        with pytest.raises(RuntimeError, match="StopIteration"):
            await asyncio.wait_for(store.update_async("x", lambda item: next(iter([]))), DEFAULT_TIMEOUT)


def test_program_can_exit_with_an_open_writer(home):
    source = "import godwit; file = godwit.open('one').writer('x').__enter__(); file.write(bytes(10 << 20))"
    result = run_python(source, cwd=home)
    assert (result.returncode, result.stderr) == (0, "")
    assert not (home / "one/x").exists()


@pytest.mark.parametrize("size", [1, 6 * MIB])
def test_reader_never_mixes_two_versions(make_store, size):
    store = make_store()
    store.save(bytes(5 * MIB), id="x")
    with store.reader("x") as file:
        file.read(1)
        store.save(b"n" * size, id="x")
        with pytest.raises(ConflictError, match="replaced"):
            file.read()
    with pytest.raises(NotFoundError):
        store.reader("y")


@pytest.mark.parametrize("kind", [godwit.Store, godwit.ReplicatedStore, LeaderlessDB, MultiMasterDB])
def test_every_blocking_call_has_a_coroutine(kind):
    renamed = {"initialize": "start", "close": "stop"}
    without_io = {"writer", "spec", "get_stats", "prometheus_metrics"}
    for name, method in inspect.getmembers(kind, inspect.isfunction):
        if not (name.startswith("_") or name in without_io or inspect.iscoroutinefunction(method)):
            assert inspect.iscoroutinefunction(getattr(kind, renamed.get(name, f"{name}_async")))


async def test_coroutines_return_and_raise_like_the_blocking_calls(make_store):
    async with make_store() as store:
        await asyncio.gather(*(store.save_async({"id": str(i)}, if_absent=True) for i in range(300)))
        assert await store.count_async() == 300
        with pytest.raises(ConflictError):
            await store.save_async({"id": "0"}, if_absent=True)
        async with store.writer("x") as file:
            await file.write_async(b"body")
        async with await store.reader_async("x") as file:
            assert await file.read_async(2) + await file.read_async() == b"body"


async def test_cancellation_aborts_an_upload(home, open_store):
    store, begun, cancelled = open_store(), threading.Event(), threading.Event()
    (home / "file").write_bytes(bytes(MIB))

    def progress(_):
        begun.set()
        cancelled.wait(DEFAULT_TIMEOUT)
        threading.Event().wait(0.1)  # the interval between two reports, each of which checks

    upload = asyncio.create_task(store.save_file_async(home / "file", "x", progress))
    assert await asyncio.to_thread(begun.wait, DEFAULT_TIMEOUT)
    upload.cancel()
    with pytest.raises(asyncio.CancelledError):
        await upload
    cancelled.set()
    eventually(lambda: all(thread.name != "godwit-call" for thread in threading.enumerate()))
    assert not store.exists("x")


async def test_cancellation_ends_a_sync_that_cannot_finish(open_store, cleanup):
    class Stuck(CustomStore):
        entered, gate = threading.Event(), threading.Event()

        def save(self, item):
            if item.id == "x":
                self.entered.set()
                self.gate.wait()
            super().save(item)

    store = open_store(Stuck())
    cleanup.callback(Stuck.gate.set)
    store.save({"id": "x"})
    assert Stuck.entered.wait(DEFAULT_TIMEOUT)
    started = threading.Event()
    store.monitor.on_event(lambda event: event.event_type == "sync_started" and started.set())
    sync = asyncio.create_task(store.full_sync_async())
    assert await asyncio.to_thread(started.wait, DEFAULT_TIMEOUT)
    sync.cancel()
    await asyncio.wait([sync])
    eventually(lambda: all(thread.name != "godwit-call" for thread in threading.enumerate()))


# Elements: A35
def test_get_store_accepts_the_usual_aliases():
    aliased = get_store("s3", bucket_name="b", region_name="r", endpoint_url="http://h", aws_access_key_id="k")
    assert aliased.spec() == get_store("s3", bucket="b", region="r", endpoint="http://h", access_key="k").spec()
    with pytest.raises(InvalidArgumentError, match="only one"):
        get_store("s3", bucket="b", endpoint="http://a", endpoint_url="http://b")


# Elements: A16 A18
@pytest.mark.parametrize("is_open", [True, False])
def test_unhealthy_mark_takes_a_target_out_of_the_reads(open_store, is_open):
    class Watched(CustomStore):
        reads = 0

        def get(self, id):
            self.reads += id == "x"
            return super().get(id)

    def reads_of_target():
        before = target.store.reads
        assert store.get("x").id == "x"
        return target.store.reads - before

    target = ReplicaTarget("copy", Watched(), "r")
    store = open_store(target, mode="sync", read_preference="secondary")
    if is_open:
        store.initialize()
    target.mark_unhealthy()
    store.save({"id": "x"})
    assert target.store.exists("x")
    store.full_sync()
    assert [reads_of_target() for _ in range(5)] == [0] * 5
    assert target.health is ReplicaHealth.UNHEALTHY
    target.mark_healthy()
    eventually(reads_of_target)
