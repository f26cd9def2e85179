"""Runs the programs of docs/guides/library-in-production.md."""

import contextlib
import http.client
import re
import shutil
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest

import godwit
from helpers import ROOT
from support.fake_s3 import FakeS3, refuse
from support.programs import require
from support.wait import DEFAULT_TIMEOUT

GUIDE = (ROOT / "docs/guides/library-in-production.md").read_text(encoding="utf-8")

pytestmark = pytest.mark.tools


@pytest.fixture(autouse=True)
def programs(home):
    for name, source in re.findall(r"```python\n# (\S+)\n(.*?)```", GUIDE, re.DOTALL):
        (home / name).write_text(source)


def url_of(s3):
    return f"s3://bucket?region=r&endpoint={s3.endpoint}"


@pytest.fixture
def regions(cleanup, monkeypatch):
    servers = [cleanup.enter_context(FakeS3()) for _ in range(2)]
    for name, s3 in zip(["PRIMARY_URL", "COPY_URL"], servers):
        monkeypatch.setenv(name, url_of(s3))
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "k")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "s")
    return servers


def ids_in(s3):
    with godwit.Store(url_of(s3)) as bucket:
        return bucket.list_ids()


def run_with_empty_disk(home, *arguments, status=0):
    shutil.rmtree(home / "state", ignore_errors=True)
    done = subprocess.run([sys.executable, *arguments], cwd=home, capture_output=True, text=True)
    assert done.returncode == status, done.stderr
    return done.stdout + done.stderr


def test_the_web_server_shares_one_store_and_finishes_its_copies(home, regions, cleanup):
    listener = cleanup.enter_context(socket.create_server(("127.0.0.1", 0)))
    options = re.search(r"\$ gunicorn (.*)", GUIDE)[1].split()
    command = [require("gunicorn"), f"--bind=fd://{listener.fileno()}", *options]
    server = cleanup.enter_context(subprocess.Popen(command, cwd=home, pass_fds=[listener.fileno()]))
    cleanup.callback(server.terminate)

    def call(method, id, body=None):
        with contextlib.closing(http.client.HTTPConnection(*listener.getsockname(), DEFAULT_TIMEOUT)) as connection:
            connection.request(method, f"/{id}", body)
            response = connection.getresponse()
            return response.status, response.read().decode()

    ids = list("abcdefgh")
    with ThreadPoolExecutor(4) as clients:
        assert set(clients.map(lambda id: call("PUT", id, id), ids)) == {(200, "")}
    assert call("GET", "a") == (200, "a") and call("GET", "z") == (404, "")
    server.terminate()
    assert server.wait() == 0 and ids_in(regions[1]) == ids


def test_the_job_and_the_reader_survive_the_loss_of_the_primary(home, regions):
    job = re.search(r"command: \[python3, (.*)\]", GUIDE)[1].split(", ")
    (home / "database.dump").write_text("first")
    run_with_empty_disk(home, *job)

    regions[0].rules.append(lambda request: refuse(500, "InternalError"))
    (home / "database.dump").write_text("second")
    assert "closed before replication finished: 'primary'" in run_with_empty_disk(home, *job, status=1)
    run_with_empty_disk(home, "reader.py")
    assert (home / "restored.dump").read_text() == "second"

    regions[0].rules.clear()
    run_with_empty_disk(home, *job)
    assert [len(ids_in(s3)) for s3 in regions] == [3, 3]


def test_the_client_writes_through_a_daemon(home, daemon, monkeypatch):
    daemon.configure().start()
    monkeypatch.setenv("DAEMON_URLS", daemon.url)
    monkeypatch.setenv("GROUP", "g")
    monkeypatch.setenv("API_TOKEN", "")
    assert run_with_empty_disk(home, "client.py") == "True\n"
