"""Runs the Python programs in programs/ against two MinIO servers, and kills them.

`scripts/test programs` passes --full-programs, which selects the full counts and a limit on the
pause after a kill. The programs' logs appear in the report of a failed test.
"""
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import pathlib
import random
import signal
import socket
import struct
import subprocess
import sys
import threading
import time

import boto3
import botocore.config
import pytest

from support.minio import Minio
from support.programs import require
from support.relay import Relay
from support.wait import DEFAULT_TIMEOUT, eventually

PROGRAMS = pathlib.Path(__file__).resolve().parent / "programs"
WORKERS = 4
MAX_PAUSE = 3  # Seconds from a kill to the acknowledgement of a later save.
BUCKETS = (f"bucket-{number}" for number in itertools.count())

pytestmark = pytest.mark.xdist_group("library_programs")  # The tests share their servers.


class Region:
    """A new bucket, which the programs reach through the relay `link`."""

    def __init__(self, server, link):
        self.link, self.bucket = link, next(BUCKETS)
        self.client = boto3.client(
            "s3", endpoint_url=server.url, aws_access_key_id=Minio.ACCESS_KEY,
            aws_secret_access_key=Minio.SECRET_KEY, config=botocore.config.Config(proxies={}))
        self.client.create_bucket(Bucket=self.bucket)

    def objects(self):
        """Returns the body of every object by key, except for godwit's internal objects."""
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        keys = [entry["Key"] for page in pages for entry in page.get("Contents", [])]
        return {key: self.client.get_object(Bucket=self.bucket, Key=key)["Body"].read().decode()
                for key in keys if not key.startswith(".godwit/")}


@pytest.fixture(scope="module")
def servers(tool, tmp_path_factory):
    tool("minio")
    with contextlib.ExitStack() as stack:
        started = []
        for _ in range(2):
            started.append(Minio(tmp_path_factory.mktemp("minio")))
            stack.callback(started[-1].kill)
        yield started


@pytest.fixture
def regions(servers):
    with Relay(servers[0].url) as first, Relay(servers[1].url) as second:
        yield {"PRIMARY": Region(servers[0], first), "SECONDARY": Region(servers[1], second)}


@pytest.fixture
def start(build, regions):
    """Returns a function that starts a program whose local state is below `disk`."""
    variables = {"PYTHONPATH": str(build / "python"), "PYTHONDONTWRITEBYTECODE": "1",
                 "PYTHONUNBUFFERED": "1", "AWS_ACCESS_KEY_ID": Minio.ACCESS_KEY,
                 "AWS_SECRET_ACCESS_KEY": Minio.SECRET_KEY}
    for role, region in regions.items():
        variables |= {f"{role}_URL": f"s3://{region.bucket}?endpoint={region.link.endpoint}",
                      f"{role}_BUCKET": region.bucket, f"{role}_REGION": role.lower(),
                      f"{role}_ENDPOINT": region.link.endpoint}

    def kill_with_children(process):
        if process.returncode is None:  # Otherwise the ID may belong to another process by now.
            os.killpg(process.pid, signal.SIGKILL)

    def start(command, disk, **options):
        process = stack.enter_context(subprocess.Popen(
            command, cwd=PROGRAMS, env={**variables, "XDG_STATE_HOME": str(disk)},
            start_new_session=True, text=True, **options))
        stack.callback(kill_with_children, process)
        return process

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture
def is_full(pytestconfig):
    return pytestconfig.getoption("full_programs")


def owner_of(disk):
    """Returns the ID of the process that owns the only data_dir below `disk`."""
    (path,) = disk.glob("godwit/*/owner.sock")
    descriptor = os.open(path, os.O_PATH)  # The path itself may be too long for a socket address.
    try:
        with socket.socket(socket.AF_UNIX) as client:
            client.connect(f"/proc/self/fd/{descriptor}")
            credentials = client.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    finally:
        os.close(descriptor)
    return struct.unpack("3i", credentials)[0]


class WebLoad:
    """Clients that keep saving new items until the end of a `with` block."""

    def __init__(self, port):
        self.saves = []  # The acknowledged saves: (id, worker, start time, end time).
        self.errors = []  # The errors that the library has raised.
        self._port, self._stopped = port, threading.Event()

    def __enter__(self):
        self._pool = concurrent.futures.ThreadPoolExecutor(2 * WORKERS)
        self._clients = [self._pool.submit(self._run, name) for name in range(2 * WORKERS)]
        return self

    def __exit__(self, *_):
        self._stopped.set()
        self._pool.shutdown()
        for client in self._clients:
            client.result()

    def request(self, method, id):
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=DEFAULT_TIMEOUT)
        with contextlib.closing(connection):
            connection.request(method, f"/{id}")
            response = connection.getresponse()
            return response.status, response.read().decode()

    def await_all_workers(self, since):
        """Waits until every worker has made a save that began after `since`. Returns the pause."""
        def later():
            return [(worker, end) for _, worker, begun, end in self.saves if begun > since]

        eventually(lambda: len({worker for worker, _ in later()}) >= WORKERS)
        return min(end for _, end in later()) - since

    def _run(self, name):
        for number in itertools.takewhile(lambda _: not self._stopped.is_set(), itertools.count()):
            id, begun = f"{name}-{number}", time.monotonic()
            try:
                status, text = self.request("PUT", id)
            except (ConnectionError, http.client.IncompleteRead):
                continue  # The killed worker had accepted this request.
            if status == 200:
                self.saves.append((id, text, begun, time.monotonic()))
            else:
                self.errors.append(text)


@pytest.mark.parametrize("options", [
    pytest.param([], id="plain"),
    pytest.param(["--preload"], id="preload"),
    pytest.param(["--preload", "--env", "READ_AT_IMPORT=1"], id="opened_before_the_fork"),
])
def test_gunicorn_loses_no_save_when_the_owner_is_killed(start, regions, tmp_path, is_full, options):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        def start_gunicorn():
            command = [require("gunicorn"), f"--workers={WORKERS}", f"--bind=fd://{listener.fileno()}",
                       "--timeout=0", f"--graceful-timeout={DEFAULT_TIMEOUT}", *options, "web_app"]
            return start(command, tmp_path, pass_fds=[listener.fileno()])

        master, pauses = start_gunicorn(), []
        with WebLoad(listener.getsockname()[1]) as load:
            load.await_all_workers(since=0)
            for _ in range(20 if is_full else 1):
                owner = owner_of(tmp_path)
                if owner == master.pid:  # A service manager would replace the workers too.
                    os.killpg(owner, signal.SIGKILL)
                    master = start_gunicorn()
                else:
                    os.kill(owner, signal.SIGKILL)
                pauses.append(load.await_all_workers(since=time.monotonic()))
        saved = [id for id, *_ in load.saves]
        assert [id for id in saved if load.request("GET", id) != (200, id)] == []
        master.terminate()
        assert master.wait(DEFAULT_TIMEOUT) == 0

    print(f"{len(saved)} saves, {len(load.errors)} in doubt, {len(pauses)} kills, "
          f"longest pause {max(pauses):.2f} s")
    for region in regions.values():
        objects = region.objects()
        assert [id for id in saved if json.loads(objects.get(id, "{}")) != {"id": id}] == []
    # Only a save that was in flight at the killed owner may fail.
    assert [error for error in load.errors if not error.startswith("unknown:")] == []
    assert len(load.errors) <= WORKERS * len(pauses)
    if is_full:
        assert max(pauses) <= MAX_PAUSE


def test_a_save_that_a_kill_has_interrupted_leaves_no_backlog(start, regions, tmp_path):
    def run(code):
        command = [sys.executable, "-c", f"from web_app import store; store.save(b'1', id='a'); {code}"]
        return start(command, tmp_path, stdout=subprocess.PIPE)

    link = regions["PRIMARY"].link
    link.hang(after_bytes=1 << 20)
    killed = run("store.save(bytes(2 << 20), id='b')")
    eventually(lambda: link.is_hanging)
    killed.kill()
    killed.wait()
    link.drop_connections()
    link.heal()
    assert run("print(store.close().backlogs)").stdout.read() == "{}\n"


def plan_runs(dice, is_full):
    """Returns the region that is down, and the step after which the job is killed, for each run.

    The first run reaches both regions, because a new group knows nothing of an unreachable store.
    """
    faults = [("PRIMARY", None), (None, "stored"), (None, "stored"), ("PRIMARY", None)]
    if is_full:
        faults = [(dice.choice([None, None, "PRIMARY", "SECONDARY"]),
                   dice.choice(["opened", "stored", "deleted"]) if dice.random() < 0.3 else None)
                  for _ in range(49)]
    return [(None, None), *faults, (None, None)]


@pytest.mark.parametrize("api", ["store", "manager"])
def test_backup_jobs_with_empty_disks_keep_backups_and_deletes(start, regions, tmp_path, is_full, api):
    dice = random.Random(int(os.environ.get("GODWIT_SEED", 1)))
    kept, deleted = set(), set()
    for run, (down, last_step) in enumerate(plan_runs(dice, is_full)):
        key = f"backup-{run:02}"
        expired = [dice.choice(sorted(kept))] if run % 2 and kept else []
        print(f"run {run}: down: {down}, killed after: {last_step}, expired: {expired}", file=sys.stderr)
        for role, region in regions.items():
            (region.link.cut if role == down else region.link.heal)()
        job = start([sys.executable, "backup_job.py", api, key, *expired], tmp_path / key,
                    stdout=subprocess.PIPE)
        steps, delay = set(), dice.uniform(0, 0.05)
        for line in job.stdout:
            steps.add(step := line.split()[0])
            if step == last_step:
                time.sleep(delay)  # Spreads the kills over the job's next step.
                job.kill()
        has_finished = job.wait() == 0
        assert has_finished or (last_step in steps and job.returncode == -signal.SIGKILL)

        if "stored" in steps:
            kept.add(key)
        if "deleting" in steps:
            kept.difference_update(expired)
        if "deleted" in steps and has_finished:
            deleted.update(expired)
        if not has_finished:
            continue
        held = {role: region.objects() for role, region in regions.items() if role != down}
        assert all(objects.get(key) == key for objects in held.values())
        if not down:
            for role, objects in held.items():
                assert {each for each in kept if objects.get(each) != each} == set(), f"{role} lacks these"
                assert deleted.intersection(objects) == set(), f"{role} holds deleted backups"
    assert deleted
    print(f"{run + 1} runs, {len(kept)} backups kept, {len(deleted)} deleted")


def test_a_save_with_an_empty_disk_needs_few_requests(start, regions, tmp_path, is_full):
    def requests_of_job(prefix, count):
        before = sum(region.link.requests for region in regions.values())
        assert start([sys.executable, "save_items.py", prefix, str(count)], tmp_path / prefix).wait() == 0
        return sum(region.link.requests for region in regions.values()) - before

    items = 10_000 if is_full else 100
    assert requests_of_job("old", items) >= 2 * items
    requests = requests_of_job("new", 1)
    print(f"one save after {items} items: {requests} requests")
    assert requests <= 100
    for region in regions.values():
        region.client.head_object(Bucket=region.bucket, Key="new-0")
