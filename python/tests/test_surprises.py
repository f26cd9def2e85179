"""What `godwit.stores` does where programs, people or machines do what they should not."""

import asyncio
import os
import shutil
import subprocess
import sys
import textwrap
import time
import unittest

import godwit
from godwit import GodwitError, Item
from godwit.backup import ReplicationManager, S3Client
from godwit.stores import get_store
from godwit.stores.replication import ReplicatedStore, ReplicaTarget, ReplicationConfig, ReplicationMode
from test_stores import OwnStore, StoresTest


class Surprises(StoresTest):
    def run_program(self, text, **options):
        """What a program of its own prints, in the scratch directory."""
        program = [sys.executable, "-c", "import godwit, time\n" + textwrap.dedent(text)]
        return subprocess.run(program, cwd=self.home, capture_output=True, text=True, timeout=60, **options)

    def test_a_handler_that_never_returns_keeps_no_program_from_ending(self):
        began = time.monotonic()
        ended = self.run_program("""
            import threading
            store, called = godwit.open("a", {"copy": "b"}), threading.Event()
            store.monitor.on_event(lambda event: called.set() or time.sleep(1000))
            store.save({"id": "x"})
            called.wait()
        """)
        self.assertEqual((ended.returncode, ended.stderr), (0, ""))
        self.assertLess(time.monotonic() - began, 20)

    def test_stores_that_were_made_anew_are_refused_with_what_to_do(self):
        with self.open(self.directory("copy")) as store:
            store.save({"id": "x"})
            store.full_sync("t0")  # a copy that was never reached is new, and may take over
        for name in ("primary", "copy"):
            shutil.rmtree(f"{self.home}/{name}")
        store = self.open(self.directory("copy"))
        self.assert_says("begin with a new data_dir", store.save, {"id": "x"}, error=GodwitError)

    def test_items_of_one_run_stay_two_in_stores_that_go_by_run_id(self):
        primary, copy = OwnStore(), OwnStore()
        one, other = ({"id": id, "run_id": "r1", "n": id} for id in "ab")
        primary.save(Item(run_id="r2", id="c"))
        with self.open(copy, primary=primary, mode=ReplicationMode.SYNC) as store:
            store.save(one)
            store.save(other)
            self.assertEqual((store.get("a"), store.get("b")), (one, other))
            self.assertEqual(store.list_ids(), ["a", "b", "r2"])
            self.assertEqual(store.get("r2"), {"run_id": "r2", "id": "c"})
            self.assertTrue(store.full_sync("t0")["t0"]["success"])
            self.assertLessEqual({"a", "b", "r2"}, set(copy.list_ids()))

    def test_a_second_process_is_told_who_serves_the_store(self):
        with self.open(self.directory("copy")) as store:
            store.save({"id": "x"})
            for options in ("", ", data_dir='elsewhere'"):
                ended = self.run_program(f"godwit.open('primary', {{'t0': 'copy'}}{options}).save({{'id': 'y'}})")
                self.assertIn("one process serves a store, and others go through it (`godwit run`", ended.stderr)

    def test_a_store_is_opened_where_its_directories_were_moved(self):
        with self.open(self.directory("old/copy"), primary=f"{self.home}/old/primary") as store:
            store.save({"id": "x"})
        os.rename(f"{self.home}/old", f"{self.home}/new")
        with godwit.open(f"{self.home}/new/primary", {"t0": f"{self.home}/new/copy"}) as store:
            store.save({"id": "y"})
            self.assertEqual(store.list_ids(), ["x", "y"])

    def test_a_program_ends_at_once_while_a_target_is_away(self):
        with self.open(self.directory("copy")) as store:
            store.save({"id": "x"})
        os.rename(f"{self.home}/copy", f"{self.home}/unplugged")
        began = time.monotonic()
        with self.open(self.directory("copy")) as store:
            store.save({"id": "y"})
        self.assertLess(time.monotonic() - began, 6)

    def test_a_write_that_waits_for_a_target_tells_why_it_failed_there(self):
        own = OwnStore()
        save = own.save
        own.save = lambda item: save(item) if item.run_id.startswith(".godwit") else 1 / 0
        store = self.open(ReplicaTarget("t", own, "r", sync_timeout_seconds=1), mode=ReplicationMode.SYNC)
        self.assert_says("put 'x': ZeroDivisionError", store.save, {"id": "x"}, error=GodwitError)

    def test_a_wait_for_a_process_that_was_killed_is_logged_and_ends_with_ctrl_c(self):
        began = time.monotonic()
        self.run_program("""
            import os
            store = godwit.open("a", {"copy": "b"}, data_dir="one", mode="sync")
            store.save({"id": "x"})
            os._exit(0)
        """)
        ended = self.run_program("""
            import logging, os, signal
            class Interrupt(logging.Handler):
                def emit(self, record):
                    print(record.getMessage(), flush=True)
                    os.kill(os.getpid(), signal.SIGINT)
            logging.getLogger("godwit").addHandler(Interrupt())
            godwit.open("a", {"copy": "b"}, data_dir="two").save({"id": "y"})
        """)
        self.assertIn("another node may serve the group", ended.stdout)
        self.assertIn("KeyboardInterrupt", ended.stderr)
        self.assertLess(time.monotonic() - began, 20)

    def test_a_file_that_grows_is_not_saved(self):
        path = f"{self.home}/log"
        with open(path, "wb") as file, self.open(self.directory("copy")) as store:
            file.write(bytes(30 << 20))
            file.flush()
            self.assert_says("copy it first", store.save_file, path, "log", lambda _: file.write(bytes(1 << 20)))

    def test_what_was_forgotten_is_named(self):
        self.assert_says("path or URL is empty", godwit.open, "")
        self.assert_says("path or URL is empty", godwit.open, "a", {"copy": ""})
        self.assert_says("a directory is missing", get_store, "filesystem", base_path="")
        self.assert_says("a bucket is missing", get_store, "s3", bucket=None)
        self.assert_says("not NoneType", get_store, None)
        self.assert_says("targets must be a list", ReplicatedStore, "a", ReplicationConfig(targets=None))
        self.assert_says("min_sync_replicas must be a number", godwit.open, "a", {"b": "b"}, min_sync_replicas="1")
        bucket = S3Client(bucket_name="b")
        self.assert_says("int is neither a path nor bytes", asyncio.run, bucket.upload(5, "k"))
        manager = ReplicationManager(bucket, S3Client(bucket_name="c"))
        self.assert_says("str is no backup", asyncio.run, manager.replicate_backup("key"))
        store = self.open(self.directory("copy"))
        self.assert_says("an id must be a text, not int", store.exists, 5)
        self.assert_says("an id must be a text", asyncio.run, store.get_async(None))

    def test_a_database_that_this_process_has_open_is_said_to_be(self):
        store, again = (get_store("rocksdb", path=f"{self.home}/db") for _ in range(2))
        store.save({"id": "x"})
        self.assert_says("this process has the database open", again.save, {"id": "x"}, error=GodwitError)
        store.close()


if __name__ == "__main__":
    unittest.main()
