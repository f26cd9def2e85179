"""The module of the engine by itself: what the package leaves to it."""

import os
import queue
import signal
import subprocess
import sys
import tempfile
import textwrap
import threading
import time
import unittest
from pathlib import Path

from godwit import _native
from godwit.errors import GodwitError, InvalidArgumentError, NotFoundError


class NativeTest(unittest.TestCase):
    def setUp(self):
        home = tempfile.TemporaryDirectory()
        self.addCleanup(home.cleanup)
        self.home = Path(home.name)

    def open(self, **more):
        spec = {
            "name": "g",
            "data_dir": f"{self.home}/data",
            "primary": {"name": "p", "url": f"file://{self.home}/p", "region": "p"},
            "targets": [{"name": "t", "url": f"file://{self.home}/t", "region": "t"}],
            "mode": "sync",
        }
        store = _native.ReplicatedStore({**spec, **more})
        self.addCleanup(store.close)
        return store

    def test_files_go_in_and_out_as_a_whole(self):
        store = self.open()
        (self.home / "body").write_bytes(os.urandom(20 << 20))
        seen = []
        store.upload(f"{self.home}/body", "k", {"who": "me"}, seen.append)
        self.assertEqual(store.head("k")["metadata"], {"who": "me"})
        store.download("k", f"{self.home}/back")
        self.assertEqual((self.home / "back").read_bytes(), (self.home / "body").read_bytes())
        self.assertEqual((self.home / "t" / "k").read_bytes(), (self.home / "body").read_bytes())
        with self.assertRaises(NotFoundError):
            store.download("none", f"{self.home}/back")
        self.assertEqual((self.home / "back").stat().st_size, 20 << 20)
        self.assertEqual(seen[-1], 20 << 20)

    def test_what_a_progress_callback_raises_ends_the_copy(self):
        def stop(moved):
            raise RuntimeError("enough")

        store = self.open()
        (self.home / "body").write_bytes(b"x")
        with self.assertRaisesRegex(RuntimeError, "enough"):
            store.upload(f"{self.home}/body", "k", {}, stop)
        with self.assertRaises(NotFoundError):
            store.head("k")

    def test_the_thread_that_begins_a_call_does_not_copy_its_body(self):
        store = self.open()
        body = os.urandom(1 << 20) * 64
        holders = sys.getrefcount(body)
        begin = time.thread_time()
        bytearray(body)
        copied = time.thread_time()
        answers = queue.Queue()
        store.put_async("k", body, lambda *answer: answers.put(answer))
        self.assertLess(time.thread_time() - copied, (copied - begin) / 2)
        self.assertIsNone(answers.get(timeout=60)[1])
        store.get_async("k", lambda *answer: answers.put(answer))
        self.assertEqual(answers.get(timeout=60)[0][0], body)
        self.assertEqual(sys.getrefcount(body), holders)

    def test_answers_come_while_python_is_busy_and_what_they_raise_is_heard(self):
        store = self.open()
        store.put("k", b"body")
        heard = []
        self.addCleanup(setattr, sys, "unraisablehook", sys.unraisablehook)
        sys.unraisablehook = lambda raised: heard.append(str(raised.exc_value))
        all_there = threading.Event()
        answers = []

        def done(result, error):
            answers.append(result[0])
            if len(answers) == 1000:
                all_there.set()
                raise ValueError("a bug of the program")

        for _ in range(1000):
            store.get_async("k", done)
        end = time.monotonic() + 0.05
        while time.monotonic() < end:
            pass
        self.assertTrue(all_there.wait(30))
        store.close()
        self.assertEqual(set(answers), {b"body"})
        self.assertEqual(heard, ["a bug of the program"])

    def test_mistakes_name_the_field(self):
        for spec, field in (
            ({"nam": "g"}, "nam"),
            ({"name": 3}, "name"),
            ({"targets": [{"priority": "high"}]}, "target.priority"),
            ({"mode": "synk"}, "sync"),
            ({"call_timeout": -1}, "0 or more"),
        ):
            with self.subTest(field), self.assertRaisesRegex(InvalidArgumentError, field):
                self.open(**spec)

    def test_a_closed_store_refuses_calls(self):
        store = self.open()
        store.close()
        store.close()
        with self.assertRaisesRegex(GodwitError, "closed"):
            store.put("k", b"")

    def run_program(self, rest):
        """Another process, which opens a store and does the rest."""
        program = f"""
import os, sys
from godwit import _native
store = _native.ReplicatedStore({{"name": "g", "data_dir": "{self.home}/data",
    "primary": {{"name": "p", "url": "file://{self.home}/p", "region": "p"}},
    "targets": [{{"name": "t", "url": "file://{self.home}/t", "region": "t"}}]}})
"""
        program += textwrap.dedent(rest)
        return subprocess.run([sys.executable, "-c", program], timeout=60, capture_output=True, text=True)

    def test_a_program_may_end_while_calls_are_under_way(self):
        ended = self.run_program("""
            store.on_event(print)
            for i in range(500):
                store.put_async(str(i), b"x" * 1000, lambda result, error: None)
        """)
        self.assertEqual((ended.returncode, ended.stderr), (0, ""))

    def test_a_program_may_end_while_a_thread_uses_a_single_store(self):
        ended = self.run_program(f"""
            import threading, time
            single = _native.Store("file://{self.home}/single")
            def work():
                while True:
                    single.put("k", b"x" * 100_000)
            threading.Thread(target=work, daemon=True).start()
            time.sleep(0.3)
        """)
        self.assertEqual(ended.returncode, 0, ended.stderr)

    def test_a_store_may_be_closed_while_it_is_used(self):
        for _ in range(5):
            store = _native.Store(f"rocksdb://{self.home}/single")
            users = [threading.Thread(target=self.use_until_closed, args=(store,)) for _ in range(8)]
            for user in users:
                user.start()
            time.sleep(0.05)
            store.close()
            for user in users:
                user.join()

    def use_until_closed(self, store):
        with self.assertRaisesRegex(GodwitError, "closed"):
            while True:
                store.put("k", b"x" * 1000)

    @unittest.skipIf("ASAN_OPTIONS" in os.environ, "the sanitizer's own locks do not survive a fork")
    def test_a_forked_child_can_end(self):
        ended = self.run_program("""
            if os.fork() == 0:
                sys.exit(7)
            print(os.waitstatus_to_exitcode(os.wait()[1]))
        """)
        self.assertEqual((ended.returncode, ended.stdout, ended.stderr), (0, "7\n", ""))

    def test_ctrl_c_ends_the_wait_for_a_write(self):
        class Hanging:
            url = "hanging:"

            def put(self, key, body):
                time.sleep(0 if key.startswith(".godwit/") else 3)

            def get(self, key):
                return None

            remove = get

            def keys(self):
                return []

        store = self.open(targets=[{"name": "t", "store": Hanging(), "region": "t"}])
        timer = threading.Timer(0.3, os.kill, (os.getpid(), signal.SIGINT))
        timer.start()
        begin = time.monotonic()
        with self.assertRaises(KeyboardInterrupt):
            store.put("k", b"")
        self.assertLess(time.monotonic() - begin, 2.5)


if __name__ == "__main__":
    unittest.main()
