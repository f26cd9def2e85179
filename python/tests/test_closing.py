"""Tests that closing finishes the pending copies, and reports the copies that it cannot finish."""

import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from textwrap import dedent

import pytest

import godwit
from godwit import GodwitError
from godwit.backup import ReplicationManager, S3Client
from godwit.stores import get_store
from godwit.stores.replication import ReplicaHealth, ReplicaTarget
from helpers import FOREVER, logged, run_python
from support.fake_s3 import CREDENTIALS, FakeS3, drop_request, refuse
from support.wait import eventually


@pytest.fixture
def s3():
    with FakeS3() as server:
        yield server


def bucket_of(s3):
    return get_store("s3", bucket="bucket", region="r", endpoint=s3.endpoint, access_key="k", secret_key="s")


def on_copy(fault):
    """Returns a rule that applies `fault` to the PUTs of objects whose key ends in "dump"."""
    return lambda request: request.method == "PUT" and request.key.endswith("dump") and fault


def hang_copies(s3, cleanup):
    """Returns an event that is set when the first copy hangs."""
    is_hanging, ended = threading.Event(), threading.Event()
    cleanup.callback(ended.set)

    def hang(_execute):
        is_hanging.set()
        ended.wait()

    s3.rules.append(on_copy(hang))
    return is_hanging


def run_backup_job(home, s3, ending):
    """Runs a job that follows the specification, and so does not wait for its copy."""
    (home / "dump").write_bytes(bytes(100_000))
    job = f"""
        import asyncio, os
        from godwit.backup import BackupManager, ReplicationManager, S3Client
        primary = S3Client("file://{home}", bucket_name="sgp1", region="sgp1")
        manager = ReplicationManager(primary, S3Client("{s3.endpoint}", "k", "s", "bucket", "nyc3"))
        run = asyncio.new_event_loop().run_until_complete
        run(manager.start())
        run(manager.replicate_backup(run(BackupManager(primary).create_backup("dump"))))
    """
    return run_python(job, ending, cwd=home)


def s3_value(s3, id):
    with bucket_of(s3) as bucket:
        return bucket.get(id)


def ids_in(s3):
    with bucket_of(s3) as bucket:
        return bucket.list_ids()


@pytest.mark.parametrize("ending", ["run(manager.stop())", ""], ids=["stop", "exit"])
def test_backup_job_ends_with_a_second_copy(home, s3, ending):
    s3.bytes_per_second = 200_000
    job = run_backup_job(home, s3, ending)
    assert job.returncode == 0 and "closed before" not in job.stderr, job.stderr
    assert len(ids_in(s3)) == 1


def test_backup_job_reports_an_outage_and_a_later_job_copies_the_backlog(home, s3):
    s3.rules.append(lambda request: refuse(403, "AccessDenied"))
    job = run_backup_job(home, s3, "run(manager.stop())")
    assert job.returncode == 1 and "'nyc3' lacks 1 write" in job.stderr, job.stderr
    job = run_backup_job(home, s3, "")
    # A job counts the earlier jobs' writes only once it has reached the target.
    assert "'nyc3' lacks 1 write" in job.stderr and "AccessDenied" in job.stderr
    s3.rules.clear()
    run_backup_job(home, s3, "")
    assert len(ids_in(s3)) == 3


def test_writes_and_deletes_reach_one_target_while_another_is_down(s3, open_store, directory):
    s3.rules.append(lambda request: refuse(403, "AccessDenied"))
    copy = directory("copy")
    with open_store(copy, bucket_of(s3)) as store:
        store.save(b"1", id="old")
    assert copy.list_ids() == ["old"]
    store.save(b"2", id="new")
    store.delete("old")
    assert "t1" in store.close().backlogs
    assert copy.list_ids() == ["new"]


def test_close_does_not_wait_for_the_periodic_check_of_a_refilled_target(home, open_store):
    store = open_store(f"{home}/copy", health_check_interval_seconds=FOREVER)
    store.save(b"1", id="x")
    store.full_sync()
    (home / "copy").rename(home / "lost")
    store.remove_target("t0")
    store.add_target(ReplicaTarget("t0", f"{home}/copy", "r"))
    store.full_sync()
    assert store.close().drained
    assert (home / "copy/x").exists()


@pytest.mark.parametrize("fault", ["hangs", "throttles"])
def test_close_gives_up_on_a_target_that_only_passes_health_checks(s3, cleanup, open_store, fault):
    if fault == "hangs":
        hang_copies(s3, cleanup)
    else:  # Every attempt transfers the body.
        s3.rules.append(on_copy(refuse(503, "SlowDown")))
    store = open_store(ReplicaTarget("t", bucket_of(s3), "r", sync_timeout_seconds=0.5, retry_delay_seconds=0.05))
    store.save(b"1", id="dump")
    assert store.close().backlogs == {"t": 1}


def test_limit_ends_the_wait_and_the_next_close_finishes_the_copy(s3, cleanup, open_store, caplog):
    hang_copies(s3, cleanup)
    store = open_store(ReplicaTarget("t", bucket_of(s3), "r", sync_timeout_seconds=FOREVER))
    store.save(b"1", id="dump")
    eventually(lambda: any(map(on_copy(True), s3.requests)))
    left = store.close(0.01)
    assert (left.drained, left.backlogs) == (False, {"t": 1})
    eventually(lambda: left.message in logged(caplog))
    s3.rules.clear()
    with store:
        pass
    assert ids_in(s3) == ["dump"]


@pytest.mark.parametrize(
    "ending",
    ["store.close()", "asyncio.run(store.stop())", "asyncio.new_event_loop().run_until_complete(store.stop())", ""],
    ids=["close", "cancelled", "abandoned", "exit"],
)
def test_ctrl_c_ends_the_wait(home, s3, cleanup, ending):
    hang_copies(s3, cleanup)
    program = f"""
        import asyncio, contextlib, godwit, threading, time
        bucket = godwit.get_store("s3", bucket="bucket", endpoint="{s3.endpoint}", region="r",
                                  access_key="k", secret_key="s")
        target = godwit.ReplicaTarget("t", bucket, "r", sync_timeout_seconds={FOREVER})
        store = godwit.ReplicatedStore("primary", godwit.ReplicationConfig(targets=[target]))
        store.save(b"1", id="dump")
        def interrupt_when_closing(engine):
            with contextlib.suppress(godwit.GodwitError):
                while engine.status():
                    time.sleep(0.01)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
        threading.Thread(target=interrupt_when_closing, args=[store._keeper()], daemon=True).start()
    """
    stderr = run_python(program, ending, cwd=home).stderr
    assert "KeyboardInterrupt" in stderr and "'t' lacks 1 write" in stderr, stderr


def begin_close(store, cleanup):
    """Returns the future of a close without a limit, once that close has begun on another thread."""
    engine = store._keeper()
    closing = cleanup.enter_context(ThreadPoolExecutor()).submit(store.close)
    cleanup.callback(engine.stop_waiting)
    with pytest.raises(GodwitError, match="closed"):
        eventually(lambda: not engine.status())
    return closing


def test_close_waits_for_a_target_that_throttles_even_its_health_checks(s3, cleanup, open_store):
    s3.rules.append(lambda request: refuse(503, "SlowDown"))
    target = ReplicaTarget("t", bucket_of(s3), "r", sync_timeout_seconds=FOREVER)
    store = open_store(target)
    store.save(b"1", id="dump")
    eventually(lambda: target.health is ReplicaHealth.UNHEALTHY)
    closing = begin_close(store, cleanup)
    s3.rules.clear()
    assert closing.result().drained and ids_in(s3) == ["dump"]


def test_a_limit_also_ends_the_close_of_another_thread(s3, cleanup, open_store):
    hang_copies(s3, cleanup)
    store = open_store(ReplicaTarget("t", bucket_of(s3), "r", sync_timeout_seconds=FOREVER))
    store.save(b"1", id="dump")
    closing = begin_close(store, cleanup)
    assert store.close(0).backlogs == closing.result().backlogs == {"t": 1}


@pytest.fixture
def start_job(s3, cleanup, monkeypatch):
    """Returns a function that opens a store. The stores share a data_dir, as overlapping jobs do."""
    for name, value in CREDENTIALS.items():
        if value:
            monkeypatch.setenv(name, value)

    def start_job(primary, copy):
        store = godwit.open(primary, {"t": copy})
        cleanup.callback(store.close, 0)
        store.list_ids()
        return store

    return start_job


def test_jobs_succeed_although_an_owner_has_interrupted_a_copy(home, s3, cleanup, start_job):
    is_hanging = hang_copies(s3, cleanup)
    owner, client = (start_job(home / "primary", s3.url()) for _ in range(2))
    client.save(b"1", id="dump")
    eventually(is_hanging.is_set)
    s3.rules.clear()
    owner.close(0)
    later = start_job(home / "primary", s3.url())
    later.save(b"2", id="later")
    assert [later.close().message, client.close().message] == ["no copies are pending"] * 2
    assert ids_in(s3) == ["dump", "later"]


def test_a_job_succeeds_after_another_was_killed_during_its_copy(home, s3, cleanup, start_job):
    is_hanging = hang_copies(s3, cleanup)
    program = f"import godwit; store = godwit.open('primary', {{'t': '{s3.url()}'}}); store.save(b'1', id='dump'); input()"
    with subprocess.Popen([sys.executable, "-c", program], cwd=home, stdin=subprocess.PIPE) as killed:
        eventually(is_hanging.is_set)
        killed.kill()
    s3.rules.clear()
    job = start_job(home / "primary", s3.url())
    job.save(b"2", id="later")
    assert job.close().message == "no copies are pending"
    assert ids_in(s3) == ["dump", "later"]


@pytest.mark.parametrize("writer", ["owner", "client"])
def test_a_put_that_can_still_arrive_leaves_no_job_in_doubt(home, s3, start_job, writer):
    jobs = {name: start_job(s3.url(), home / "copy") for name in ("owner", "client")}
    faults = [drop_request]
    s3.rules.append(lambda request: on_copy(True)(request) and faults and faults.pop())
    for name, job in jobs.items():
        job.save(b"1", id="dump" if name == writer else "other")
    for name in ("client", "owner"):
        left = jobs[name].close()
        # An install is repeated with the same body, so the late request changes nothing.
        assert (left.drained, left.in_doubt) == (True, 0)


def test_a_late_copy_of_an_earlier_job_puts_no_write_in_doubt(home, s3, cleanup, start_job):
    """The late copy has a condition, and the next job would also repair its effect."""
    is_hanging = hang_copies(s3, cleanup)
    first = start_job(home / "primary", s3.url())
    first.save(b"old", id="dump")
    eventually(is_hanging.is_set)
    first.close(0)
    s3.rules.clear()
    second = start_job(home / "primary", s3.url())
    second.save(b"new", id="dump")
    left = second.close()
    assert (left.drained, left.in_doubt, left.backlogs) == (True, 0, {})
    assert s3_value(s3, "dump") == b"new"


async def test_a_late_copy_of_an_earlier_job_puts_no_backup_in_doubt(home, s3, cleanup):
    async def run_job(body, wait, *timeout):
        primary = S3Client(f"file://{home}", bucket_name="a", region="a")
        manager = ReplicationManager(primary, S3Client(s3.endpoint, "k", "s", "bucket", "b"))
        await manager.start()
        await manager.replicate_backup(await primary.upload(body, "dump"))
        eventually(wait)
        return await manager.stop(*timeout)

    await run_job(b"old", hang_copies(s3, cleanup).is_set, 0)
    s3.rules.clear()
    left = await run_job(b"new", lambda: True)
    assert (left.drained, left.in_doubt) == (True, 0)


@pytest.mark.parametrize("later_id", ["dump", "other"])
def test_a_later_write_of_another_job_does_not_hide_a_missing_copy(home, s3, cleanup, start_job, later_id):
    hang_copies(s3, cleanup)
    owner, client = (start_job(home / "primary", s3.url()) for _ in range(2))
    owner.save(b"1", id="dump")
    closing = begin_close(owner, cleanup)
    client.save(b"2", id=later_id)
    assert "t" in owner.close(0).backlogs and not closing.result().drained


async def test_backup_managers_at_different_endpoints_share_no_state(home):
    for stage in ("staging", "production"):
        clients = [S3Client(f"file://{home}/{stage}", bucket_name=region, region=region) for region in "ab"]
        manager = ReplicationManager(*clients)
        await manager.replicate_backup(await clients[0].upload(b"1", stage))
        await manager.stop()
        assert (home / stage / "b" / stage).exists()
    assert len(os.listdir(home / "state/godwit")) == 2


def test_a_repeated_close_repeats_the_backlog(s3, cleanup, open_store):
    hang_copies(s3, cleanup)
    store = open_store(bucket_of(s3))
    store.save(b"1", id="dump")
    left = store.close(0)
    assert not left.drained and store.close() == left


@pytest.mark.skipif("ASAN_OPTIONS" in os.environ, reason="ASan's locks do not survive a fork")
@pytest.mark.parametrize("is_down", [False, True], ids=["finishes", "reports"])
@pytest.mark.parametrize(
    "start",
    ["fork.Process(target=work).start()", "with fork.Pool(1) as pool: pool.apply(work)"],
    ids=["process", "pool"],
)
def test_a_forked_worker_closes_its_store(home, s3, is_down, start):
    s3.bytes_per_second = 200_000
    s3.rules.append(lambda request: is_down and refuse(403, "AccessDenied"))
    program = f"""
        import godwit, multiprocessing
        def work():
            global store
            bucket = godwit.get_store("s3", bucket="bucket", endpoint="{s3.endpoint}", region="r",
                                      access_key="k", secret_key="s")
            config = godwit.ReplicationConfig(targets=[godwit.ReplicaTarget("t", bucket, "r")])
            store = godwit.ReplicatedStore("primary", config)
            store.save(bytes(100_000), id="dump")
        fork = multiprocessing.get_context("fork")
    """
    stderr = run_python(program, start, cwd=home).stderr
    if is_down:
        assert "'t' lacks 1 write" in stderr, stderr
    else:
        assert ids_in(s3) == ["dump"], stderr


def test_the_exit_waits_for_a_thread_that_destroys_a_store(home):
    program = f"""
        import godwit, threading, time
        class SlowShutdown:
            def __del__(self, sleep=time.sleep):
                sleep(0.2)  # lets the thread ask for the GIL while the interpreter shuts down
        slow = SlowShutdown()
        store = godwit.open("{home}/primary", {{"copy": "{home}/copy"}})
        last_reference = [store._keeper()]
        store.close()
        threading.Thread(target=last_reference.clear, daemon=True).start()
    """
    result = run_python(program, cwd=home)
    assert result.returncode == 0, result.stderr


def test_a_worker_that_is_terminated_during_its_exit_does_not_abort(home):
    worker = """
        import godwit, os, signal, sys, threading, time
        class SlowShutdown:
            def __del__(self, sleep=time.sleep):
                sleep(0.2)  # lets the thread ask for the GIL while the interpreter shuts down
        sys.slow = SlowShutdown()
        closing = threading.Event()
        def close_slowly(close_all=godwit._native.close_all):
            closing.set()
            end = time.monotonic() + 0.3
            while time.monotonic() < end:
                close_all()
        godwit._native.close_all = close_slowly
        store = godwit.open("primary", {"copy": "copy"})
        store.save(b"1", id="dump")
        store.close()
        os.kill(os.getpid(), signal.SIGTERM)
        closing.wait()
    """
    program = f"""
        import multiprocessing
        worker = multiprocessing.get_context("spawn").Process(target=exec, args=[{dedent(worker)!r}, {{}}])
        worker.start()
        worker.join()
        print(worker.exitcode)
    """
    result = run_python(program, cwd=home)
    assert int(result.stdout) == -signal.SIGTERM, result.stderr
