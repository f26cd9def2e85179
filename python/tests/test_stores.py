"""`godwit.stores`: what a program relies on, and what its mistakes are answered with."""

import asyncio
import datetime
import os
import pathlib
import pickle
import signal
import tempfile
import threading
import time
import unittest
import unittest.mock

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


class Result:
    """An item as other libraries have them."""

    def __init__(self, run_id, passed):
        self.run_id = run_id
        self.passed = passed

    def to_dict(self):
        return {"run_id": self.run_id, "passed": self.passed}


class Missing(Exception):
    pass


class OwnStore:
    """A store as a program may have written it."""

    def __init__(self, missing=KeyError):
        self.items = {}
        self.missing = missing

    def save(self, item):
        self.items[item.run_id] = item.to_dict()
        return item.run_id

    def get(self, id):
        if id not in self.items:
            raise self.missing(id)
        return self.items[id]

    def exists(self, id):
        return id in self.items

    def delete(self, id):
        return self.items.pop(id, None) is not None

    def list_ids(self):
        return list(self.items)


class StoresTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = scratch.name
        patch = unittest.mock.patch.dict(os.environ, XDG_STATE_HOME=f"{self.home}/state")
        patch.start()
        self.addCleanup(patch.stop)

    def open(self, *targets, primary=None, **options):
        named = [target if isinstance(target, ReplicaTarget) else ReplicaTarget(f"t{i}", target, "r")
                 for i, target in enumerate(targets)]
        config = ReplicationConfig(targets=named, **options)
        store = ReplicatedStore(primary or f"{self.home}/primary", config)
        self.addCleanup(store.close, 0)
        return store

    def directory(self, name):
        return get_store("filesystem", path=f"{self.home}/{name}")

    def wait_for(self, condition):
        deadline = time.monotonic() + 30
        while not condition():
            self.assertLess(time.monotonic(), deadline, "it did not come about")
            time.sleep(0.02)

    def assert_says(self, words, call, *arguments, error=InvalidArgumentError, **options):
        with self.assertRaises(error) as caught:
            call(*arguments, **options)
        self.assertIn(words, str(caught.exception))


class SingleStores(StoresTest):
    def test_each_kind_gives_back_what_was_saved(self):
        for store in (self.directory("a"), get_store("RocksDB", path=f"{self.home}/b"), get_store("memory")):
            with self.subTest(store.url):
                self.assertEqual(store.save(Result("r1", True)), "r1")
                self.assertEqual(store.save({"id": "ä/2", "size": 1.5}), "ä/2")
                store.save(b"\x00\xff", id="raw")
                store.save(b'{"id": "json"}', id="json")
                self.assertTrue(store.get("r1").passed)
                self.assertEqual(store.get("ä/2"), {"id": "ä/2", "size": 1.5})
                self.assertEqual(store.get("raw"), b"\x00\xff")
                self.assertEqual(store.get("json"), b'{"id": "json"}')
                self.assertEqual(store.list_ids(), ["json", "r1", "raw", "ä/2"])
                self.assertEqual((store.delete("raw"), store.delete("raw")), (True, False))
                self.assertFalse(store.exists("raw"))
                self.assertRaises(NotFoundError, store.get, "raw")
                store.close()

    def test_more_items_than_a_page_of_a_listing(self):
        store = get_store("memory")
        for i in range(2001):
            store.save({"id": f"{i:04}"})
        self.assertEqual(len(set(store.list_ids())), 2001)
        self.assertEqual(store.list_ids("200"), ["2000"])

    def test_a_bucket_asks_nobody_before_it_is_used(self):
        with unittest.mock.patch.dict(os.environ, GODWIT_S3_ENDPOINT_EU_WEST_1="http://127.0.0.1:9"):
            store = get_store("s3", bucket="results", region="eu-west-1", prefix="ci/")
        self.assertEqual(store.url, "s3://results/ci/?endpoint=http://127.0.0.1:9&region=eu-west-1")

    def test_the_requests_of_a_region_are_redirected_for_urls_too(self):
        with unittest.mock.patch.dict(os.environ, GODWIT_S3_ENDPOINT_EU_WEST_1="http://127.0.0.1:9"):
            store = godwit.open("s3://results?region=eu-west-1&endpoint=http://127.0.0.1:8")
            self.assert_says("s3://results?endpoint=http://127.0.0.1:9&", store.save, {"id": "x"}, error=GodwitError)

    def test_the_version_is_that_of_the_project(self):
        project = (pathlib.Path(__file__).parents[2] / "CMakeLists.txt").read_text()
        self.assertIn(f"project(godwit VERSION {godwit.__version__} ", project)

    def test_files(self):
        for body in (os.urandom(3 << 20), b'{"id": "k"}', b""):
            with self.subTest(body[:20]):
                pathlib.Path(self.home, "body").write_bytes(body)
                store = get_store("filesystem", path=f"{self.home}/store")
                seen = []
                self.assertEqual(store.save_file(f"{self.home}/body", "k", seen.append), "k")
                self.assertEqual(seen[-1], len(body))
                self.assertEqual(store.get("k"), body)
                store.get_file("k", f"{self.home}/back")
                self.assertEqual(pathlib.Path(self.home, "back").read_bytes(), body)

    def test_own_kinds(self):
        register_store("mine", lambda path: OwnStore())
        self.assertIsInstance(get_store("Mine", path="x"), OwnStore)
        self.assert_says("no option 'pat': did you mean 'path'?", get_store, "mine", pat="x")

    def test_mistakes_are_answered_with_what_to_do(self):
        self.assert_says("did you mean 'filesystem'?", get_store, "filesytem", path="x")
        self.assert_says("did you mean 'bucket'?", get_store, "s3", buckt="x")
        self.assert_says("'bucket'", get_store, "s3", region="eu-west-1")
        store = get_store("memory")
        self.assert_says("neither `run_id` nor `id`", store.save, {"passed": True})
        self.assert_says("id=", store.save, b"bytes")
        self.assert_says("int is no item", store.save, 1)
        self.assert_says("'r1', not 'r2'", store.save, {"run_id": "r1"}, id="r2")
        self.assert_says("JSON", store.save, {"id": "x", "at": datetime.datetime.now()})


class Replication(StoresTest):
    def test_a_synchronous_write_is_everywhere_when_it_returns(self):
        a, b = self.directory("a"), get_store("memory")
        with self.open(a, b, mode=ReplicationMode.SYNC) as store:
            store.save(Result("r1", True))
            self.assertTrue(a.get("r1").passed and b.get("r1").passed)
            self.assertTrue(store.delete("r1"))
            self.assertFalse(a.exists("r1") or b.exists("r1"))
            self.assertEqual(store.metrics.writes_to_primary, 2)

    def test_what_is_saved_has_arrived_when_the_store_is_closed(self):
        copy = self.directory("copy")
        store = self.open(copy)
        for i in range(50):
            store.save({"id": str(i)})
        store.close()
        self.assertEqual(len(copy.list_ids()), 50)

    def test_a_paused_target_gets_what_it_missed_also_after_a_restart(self):
        copy = self.directory("copy")
        store = self.open(copy)
        target = store.config.targets[0]
        store.save({"id": "old"})
        self.wait_for(lambda: copy.exists("old"))
        target.pause()
        store.save({"id": "new"})
        store.delete("old")
        self.assertEqual(target.state, ReplicaState.PAUSED)
        store.close()
        self.assertEqual(copy.list_ids(), ["old"])
        store.save({"id": "newer"})
        self.assertEqual(target.state, ReplicaState.PAUSED)
        target.resume()
        self.wait_for(lambda: copy.list_ids() == ["new", "newer"])

    def test_full_sync_mends_a_target(self):
        copy = self.directory("copy")
        store = self.open(copy, mode=ReplicationMode.SYNC)
        store.save({"id": "x"})
        copy.delete("x")
        self.assertEqual(store.full_sync()["t0"]["error"], "")
        self.assertTrue(copy.exists("x"))
        self.assertFalse(store.full_sync("t9")["t9"]["success"])

    def test_the_primary_moves_and_the_old_one_becomes_a_target(self):
        a, b = self.directory("a"), self.directory("b")
        store = self.open(b, primary=a, mode=ReplicationMode.SYNC)
        store.save({"id": "x"})
        self.assertEqual(store.move_primary(dry_run=True)["to"], "t0")
        self.assertEqual(store.move_primary()["to"], "t0")
        store.save({"id": "y"})
        self.assertEqual((a.list_ids(), b.list_ids()), (["x", "y"], ["x", "y"]))
        self.assertEqual(store.config.targets[0].state, ReplicaState.ACTIVE)
        self.assertEqual(list(store.full_sync()), ["primary"])

    def test_a_database_that_was_open_can_be_a_target(self):
        copy = get_store("rocksdb", path=f"{self.home}/copy")
        copy.save({"id": "by others"})
        with self.open(copy, mode=ReplicationMode.SYNC) as store:
            store.save({"id": "x"})
        self.assertEqual(copy.list_ids(), ["by others", "x"])

    def test_a_target_that_does_not_answer_is_unhealthy_and_catches_up(self):
        own = OwnStore()
        works, own.save = own.save, unittest.mock.Mock(side_effect=OSError("the disk is gone"))
        store = self.open(own, health_check_interval_seconds=0.1)
        store.save({"run_id": "r1"})
        target = store.config.targets[0]
        self.wait_for(lambda: target.health in (ReplicaHealth.DEGRADED, ReplicaHealth.UNHEALTHY))
        own.save = works
        self.wait_for(lambda: own.exists("r1"))
        self.wait_for(lambda: target.health is ReplicaHealth.HEALTHY)

    def test_stores_written_in_python(self):
        for missing in (KeyError, Missing, type("ItemNotFoundError", (Exception,), {})):
            primary, copy = OwnStore(missing), OwnStore(missing)
            primary.save(Result("before", True))
            with self.subTest(missing), self.open(copy, primary=primary, mode=ReplicationMode.SYNC) as store:
                if missing is Missing:
                    self.assertRaises(GodwitError, store.get, "r0")
                    continue
                store.save(Result("r1", True))
                store.save(b"\xff", id="raw")
                self.assertEqual(copy.items["r1"], {"run_id": "r1", "passed": True})
                self.assertEqual(store.get("raw"), b"\xff")
                self.assertTrue(store.get("before").passed)
                self.assertRaises(NotFoundError, store.get, "r0")
                store.full_sync()
                self.assertTrue(copy.exists("before"))

    def test_a_new_primary_that_takes_nothing_says_why_soon(self):
        own = OwnStore()
        own.save = unittest.mock.Mock(side_effect=OSError("the shelf is full"))
        store = self.open(f"{self.home}/copy", primary=own)
        began = time.monotonic()
        self.assert_says("OSError: the shelf is full", store.save, {"run_id": "r1"}, error=GodwitError)
        self.assertLess(time.monotonic() - began, 5)

    def test_another_place_is_not_taken_for_the_primary_that_it_was(self):
        def reopen(place):
            config = ReplicationConfig(targets=[ReplicaTarget("copy", f"{self.home}/copy", "r")])
            store = ReplicatedStore(f"{self.home}/{place}", config, name="g", data_dir=f"{self.home}/data")
            self.addCleanup(store.close, 0)
            return store

        with reopen("old") as store:
            store.save({"id": "x"})
        os.rename(f"{self.home}/old", f"{self.home}/new")
        with reopen("new") as store:
            store.save({"id": "y"})
            self.assertEqual(store.monitor.get_health_summary()["primary"], "primary", "it has only moved")
        with reopen("other") as store, self.assertLogs("godwit", "WARNING") as logged:
            store.save({"id": "z"})
            self.assertEqual(store.monitor.get_health_summary()["primary"], "copy")
            self.assertEqual(store.list_ids(), ["x", "y", "z"])
        self.assertIn(f"{self.home}/other", logged.output[0])

    def test_a_data_dir_that_was_removed_is_told(self):
        store = self.open(f"{self.home}/copy")
        store.save({"id": "x"})
        os.rename(f"{self.home}/state", f"{self.home}/gone")
        self.assert_says("data_dir was removed", store.close, error=GodwitError)
        store.close()

    def test_a_handler_of_events_may_close_the_store(self):
        store = self.open(f"{self.home}/copy")
        closed = threading.Event()

        def close(event):
            if not closed.is_set():
                store.close()
                closed.set()

        store.monitor.on_event(close)
        store.save({"id": "x"})
        self.assertTrue(closed.wait(30))
        store.save({"id": "y"})
        self.assertEqual(store.list_ids(), ["x", "y"])

    def test_events_are_told(self):
        store = self.open(self.directory("copy"))
        heard = []
        store.monitor.on_event(unittest.mock.Mock(side_effect=ValueError))
        store.monitor.on_event(heard.append)
        with self.assertLogs("godwit"):
            store.save({"id": "x"})
            arrived = ReplicationEventType.REPLICATION_SUCCESS
            self.wait_for(lambda: any(event.event_type is arrived for event in heard))
        kept = [event.to_dict() for event in store.monitor.events]
        self.assertIn("replication_success", [event["event_type"] for event in kept])

    def test_what_a_program_marks_is_shown_until_there_is_news(self):
        target = ReplicaTarget("copy", self.directory("copy"), "r")
        target.mark_degraded(lag_ms=5000)
        self.assertEqual((target.health, target.replication_lag_ms), (ReplicaHealth.DEGRADED, 5000))
        store = self.open(target)
        store.save({"id": "x"})
        self.wait_for(lambda: target.health is ReplicaHealth.HEALTHY and target.replication_lag_ms == 0)
        target.mark_unhealthy()
        self.assertEqual(target.health, ReplicaHealth.UNHEALTHY)
        target.pause()
        self.assertEqual((target.health, target.state), (ReplicaHealth.HEALTHY, ReplicaState.PAUSED))
        store.save({"id": "y"})
        target.resume()
        self.wait_for(lambda: target.state is ReplicaState.ACTIVE)
        self.assertEqual(target.health, ReplicaHealth.HEALTHY)

    def test_the_native_call(self):
        with godwit.open(f"{self.home}/a", {"copy": f"{self.home}/b"}, mode="sync") as store:
            store.save(b"body", id="x/y")
        with open(f"{self.home}/b/x/y", "rb") as file:
            self.assertEqual(file.read(), b"body")

    def test_a_save_need_not_fail_for_a_lost_target(self):
        for choice in OnInsufficientAcks:
            with self.subTest(choice):
                own = OwnStore()
                store = self.open(ReplicaTarget("lost", own, "r", sync_timeout_seconds=0.5),
                                  primary=f"{self.home}/{choice.value}",
                                  mode=ReplicationMode.SYNC, on_insufficient_acks=choice)
                own.save = unittest.mock.Mock(side_effect=ConnectionError)
                if choice is OnInsufficientAcks.FAIL:
                    self.assertRaises(TimeoutError, store.save, {"id": "y"})
                else:
                    store.save({"id": "y"})
                self.assertTrue(store.exists("y"))
                store.remove_target("lost")
                store.save({"id": "z"})

    def test_the_health_of_all_is_known_after_a_move(self):
        store = self.open(f"{self.home}/a", f"{self.home}/b")
        store.save({"id": "x"})
        self.wait_for(lambda: store.monitor.get_health_summary()["healthy_count"] == 2)
        store.move_primary()
        summary = store.monitor.get_health_summary()
        self.assertEqual((summary["primary_health"], summary["healthy_count"]), ("healthy", 2))

    def test_a_lost_target_is_replaced(self):
        store = self.open(f"{self.home}/old")
        store.save({"run_id": "r1"})
        name = store.config.targets[0].name
        store.remove_target(name)
        self.assertNotIn(name, [target.name for target in store.config.targets])
        self.assert_says("give it another name", store.add_target, ReplicaTarget(name, f"{self.home}/new", "here"),
                         error=GodwitError)
        store.add_target(ReplicaTarget("new", f"{self.home}/new", "here"))
        self.assertTrue(store.full_sync("new")["new"]["success"])
        self.assertTrue(os.path.exists(f"{self.home}/new/r1"))

    def test_mistakes_are_answered_with_what_to_do(self):
        a, b = ReplicaTarget("a", f"{self.home}/a", "r"), ReplicaTarget("b", f"{self.home}/b", "r")
        semi = ReplicationMode.SEMI_SYNC
        self.assert_says("two targets are called 'a'", self.open, a, ReplicaTarget("a", "x", "r"))
        self.assert_says("1 to 2", self.open, a, b, mode=semi, min_sync_replicas=3)
        self.assert_says("health_check_interval_seconds", self.open, a, health_check_interval_seconds=0)
        self.assert_says("no save, get", self.open, 5)
        self.assert_says("put a ReplicaTarget", ReplicatedStore, "x", ReplicationConfig(targets=[...]))
        self.assert_says("sinc", self.open, a, mode="sinc", error=ValueError)
        self.assert_says("must be a ReplicationConfig", ReplicatedStore, "x", {"a": "b"})
        store = self.open(a)
        self.assert_says("add_target", store.config.targets.append, b)
        self.assert_says("cannot be pickled", pickle.dumps, store, error=TypeError)
        store.save({"id": "x"})
        self.assert_says("locked by this process", self.open(b).save, {"id": "x"}, error=GodwitError)
        store.close()
        self.assert_says("one place", self.open(f"{self.home}/a", f"{self.home}/a").save, {"id": "x"})


class Waiting(StoresTest):
    def test_a_loop_goes_on_while_items_are_saved(self):
        async def run():
            async with self.open(self.directory("copy"), mode=ReplicationMode.SYNC) as store:
                beats = asyncio.create_task(self.longest_pause())
                await asyncio.gather(*(store.save_async({"id": str(i)}) for i in range(200)))
                self.assertEqual((await store.get_async("199")).id, "199")
                with self.assertRaises(NotFoundError):
                    await store.get_async("200")
                store.save({"id": "blocking calls work, too"})
                return beats.cancel()

        self.assertTrue(asyncio.run(run()))

    async def longest_pause(self):
        while True:
            before = time.monotonic()
            await asyncio.sleep(0.001)
            self.assertLess(time.monotonic() - before, 1)

    def test_a_loop_that_ends_first_does_no_harm(self):
        own = OwnStore()
        works, own.save = own.save, lambda item: time.sleep(0.3) or works(item)
        store = self.open(own, mode=ReplicationMode.SYNC)

        async def run():
            await store.start()
            asyncio.get_running_loop().create_task(store.save_async({"run_id": "r1"}))
            await asyncio.sleep(0.05)

        asyncio.run(run())
        self.wait_for(lambda: own.exists("r1"))
        self.assertTrue(store.exists("r1"))

    def test_threads_share_a_store(self):
        store = self.open(self.directory("copy"))
        threads = [threading.Thread(target=lambda i=i: [store.save({"id": f"{i}-{j}"}) for j in range(20)])
                   for i in range(10)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(len(store.list_ids()), 200)

    def test_ctrl_c_ends_a_call_that_waits(self):
        own = OwnStore()
        store = self.open(own, mode=ReplicationMode.SYNC)
        store.save({"run_id": "r0"})
        own.save = lambda item: time.sleep(5)
        began = time.monotonic()
        signal.signal(signal.SIGALRM, lambda *ignored: signal.raise_signal(signal.SIGINT))
        signal.setitimer(signal.ITIMER_REAL, 0.2)
        self.assertRaises(KeyboardInterrupt, store.save, {"run_id": "r1"})
        self.assertLess(time.monotonic() - began, 3)

    def test_a_forked_child_is_told_to_open_its_own(self):
        store = self.open(self.directory("copy"))
        store.save({"id": "x"})
        reading, writing = os.pipe()
        child = os.fork()
        if not child:
            try:
                store.get("x")
            except GodwitError as error:
                os.write(writing, str(error).encode())
            os._exit(0)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertIn(b"before a fork", os.read(reading, 1000))
        self.assertTrue(store.exists("x"))


if __name__ == "__main__":
    unittest.main()
