"""Tests the compiled module `godwit._native` directly."""

import os
import queue
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import pytest

from godwit import GodwitError, InvalidArgumentError, NotFoundError, _native
from helpers import FOREVER, run_python
from support.wait import DEFAULT_TIMEOUT, eventually


def group_spec(home, **overrides):
    return {
        "name": "g",
        "data_dir": f"{home}/data",
        "primary": {"name": "p", "url": f"file://{home}/p", "region": "p"},
        "targets": [{"name": "t", "url": f"file://{home}/t", "region": "t"}],
        **overrides,
    }


@pytest.fixture
def store(home):
    store = _native.ReplicatedStore(group_spec(home, mode="sync"))
    yield store
    store.close()


def run_with_store(home, program):
    """Runs `program` in a new interpreter in which `store` is an open replicated store."""
    opening = f"store = _native.ReplicatedStore({group_spec(home)!r})"
    return run_python("from godwit import _native", opening, program, cwd=home)


def test_upload_and_download_are_atomic(home, store):
    (home / "body").write_bytes(os.urandom(20 << 20))
    seen = []
    store.upload(f"{home}/body", "k", {"who": "me"}, seen.append)
    assert store.head("k")["metadata"] == {"who": "me"}
    store.download("k", f"{home}/back")
    assert (home / "back").read_bytes() == (home / "body").read_bytes()
    assert (home / "t" / "k").read_bytes() == (home / "body").read_bytes()
    with pytest.raises(NotFoundError):
        store.download("none", f"{home}/back")
    assert (home / "back").stat().st_size == 20 << 20
    assert seen[-1] == 20 << 20


def test_exception_in_progress_callback_aborts_the_upload(home, store):
    def stop(moved):
        raise RuntimeError("enough")

    (home / "body").write_bytes(b"x")
    with pytest.raises(RuntimeError, match="enough"):
        store.upload(f"{home}/body", "k", {}, stop)
    with pytest.raises(NotFoundError):
        store.head("k")


def test_put_async_does_not_copy_the_body_on_the_calling_thread(store):
    body = os.urandom(1 << 20) * 64
    references = sys.getrefcount(body)
    # This compares the CPU time of one thread, which does not depend on the machine's load.
    begin = time.thread_time()
    bytearray(body)
    copied = time.thread_time()
    results = queue.Queue()
    store.put_async("k", body, lambda *result: results.put(result))
    assert time.thread_time() - copied < (copied - begin) / 2
    assert results.get(timeout=DEFAULT_TIMEOUT)[1] is None
    store.get_async("k", lambda *result: results.put(result))
    assert results.get(timeout=DEFAULT_TIMEOUT)[0][0] == body
    eventually(lambda: sys.getrefcount(body) == references)


def test_callbacks_run_while_python_is_busy_and_their_exceptions_are_reported(store):
    store.put("k", b"body")
    reported, bodies = [], []

    def done(result, error):
        bodies.append(result[0])
        if len(bodies) == 1000:
            raise ValueError("a bug in the callback")

    with mock.patch("sys.unraisablehook", lambda raised: reported.append(str(raised.exc_value))):
        for _ in range(1000):
            store.get_async("k", done)
        while not bodies:  # Busy on purpose: this thread competes for the interpreter lock.
            pass
        eventually(lambda: len(bodies) == 1000)
        store.close()
    assert set(bodies) == {b"body"}
    assert reported == ["a bug in the callback"]


@pytest.mark.parametrize(
    "overrides, message",
    [
        ({"nam": "g"}, "nam"),
        ({"name": 3}, "name"),
        ({"targets": [{"priority": "high"}]}, "target.priority"),
        ({"mode": "synk"}, "sync"),
        ({"call_timeout": -1}, "0 or more"),
    ],
)
def test_invalid_spec_names_the_field(home, overrides, message):
    with pytest.raises(InvalidArgumentError, match=message):
        _native.ReplicatedStore(group_spec(home, **overrides))


def test_closed_store_refuses_calls(store):
    store.close()
    store.close()
    with pytest.raises(GodwitError, match="closed"):
        store.put("k", b"")


def test_program_can_exit_with_calls_in_flight(home):
    result = run_with_store(
        home,
        """
        import logging
        logging.getLogger().addHandler(logging.NullHandler())  # A busy machine causes warnings.
        store.on_event(print)
        for i in range(500):
            store.put_async(str(i), b"x" * 1000, lambda result, error: None)
    """,
    )
    assert (result.returncode, result.stderr) == (0, "")


def test_exit_waits_for_the_callbacks_of_calls_in_flight(home):
    result = run_with_store(
        home,
        """
        import os, time
        def on_done(result, error):
            time.sleep(0.1)
            os.write(1, b".")
        for i in range(5):
            store.put_async(str(i), b"x", on_done)
    """,
    )
    assert (result.returncode, result.stdout) == (0, "....."), result.stderr


def test_program_can_exit_while_a_thread_uses_a_store(home):
    result = run_with_store(
        home,
        f"""
        import threading
        single, started = _native.Store("file://{home}/single"), threading.Event()
        def work():
            while True:
                single.put("k", b"x" * 100_000)
                started.set()
        threading.Thread(target=work, daemon=True).start()
        started.wait()
    """,
    )
    assert result.returncode == 0, result.stderr


def test_store_can_be_closed_while_threads_use_it(home):
    def put_until_closed(store, started):
        with pytest.raises(GodwitError, match="closed"):
            while True:
                store.put("k", b"x" * 1000)
                started.set()

    for _ in range(5):
        store = _native.Store(f"rocksdb://{home}/single")
        started = [threading.Event() for _ in range(8)]
        with ThreadPoolExecutor(len(started)) as pool:
            writers = [pool.submit(put_until_closed, store, event) for event in started]
            try:
                eventually(lambda: all(event.is_set() for event in started))
            finally:
                store.close()
        for writer in writers:
            writer.result()


@pytest.mark.skipif("ASAN_OPTIONS" in os.environ, reason="ASan's locks do not survive a fork")
def test_forked_child_can_exit(home):
    result = run_with_store(
        home,
        """
        import os, sys, warnings
        warnings.filterwarnings("ignore", "This process .* is multi-threaded")  # since Python 3.12
        if os.fork() == 0:
            sys.exit(7)
        print(os.waitstatus_to_exitcode(os.wait()[1]))
    """,
    )
    assert (result.returncode, result.stdout, result.stderr) == (0, "7\n", "")


def test_ctrl_c_interrupts_a_blocked_put(home):
    result = run_python(
        f"""
        import os, threading
        from godwit import _native
        release = threading.Event()
        class BlockingStore(dict):
            url = "blocking:"
            def put(self, key, body):
                if key == "k" and not release.is_set():
                    os.kill(os.getpid(), signal.SIGINT)
                    release.wait()
                self[key] = body
            def remove(self, key):
                self.pop(key, None)
        spec = {group_spec(home, mode="sync", call_timeout=FOREVER)!r}
        target = dict(name="t", store=BlockingStore(), region="t", sync_timeout={FOREVER})
        store = _native.ReplicatedStore(spec | dict(targets=[target]))
        try:
            store.put("k", b"")
        except KeyboardInterrupt as interrupt:
            print("interrupted", interrupt.__context__)
        release.set()
        store.close()
    """,
        cwd=home,
    )
    assert (result.returncode, result.stdout) == (0, "interrupted None\n"), result.stderr
