"""Runs the deployment guide's commands for the image and the compose file in real containers.

The tests need the image that support/with_image.sh builds, so pytest collects this file only if it
is named: `scripts/test containers`.
"""
import contextlib
import itertools
import os
import re
import shutil
import threading
from datetime import datetime
from pathlib import Path

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from support.gateway import client_of
from support.pages import ROOT, commands_of
from support.plain_files import installed
from support.podman import Engine, containers, inspect, podman
from support.tools import find_tool
from support.wait import eventually

GUIDE = commands_of("docs/guides/deployment.md")
S3_PORTS = {"sgp1": 9000, "nyc3": 9100, "fra1": 9200}
CONSOLE_PORTS = (7070, 7170, 7270)
S3_ERRORS = (BotoCoreError, ClientError)


@pytest.fixture
def shell(tmp_path):
    # The fixture deletes all containers, so it must never reach a developer's own podman.
    assert os.environ.get("WITH_IMAGE_ISOLATED"), "run pytest under tests/support/with_image.sh"
    compose = find_tool("docker-compose")
    assert compose, "docker-compose is not installed: install micromamba, then run scripts/setup"
    shutil.copytree(ROOT / "packaging/compose", tmp_path / "packaging/compose")
    with contextlib.closing(Engine(tmp_path, compose)) as engine:
        yield engine.shell


def volume(name):
    return Path(podman("volume", "inspect", "--format={{.Mountpoint}}", name))


def is_healthy(container):
    return inspect(container)["State"]["Health"]["Status"] == "healthy"


def test_the_image_serves_s3_and_keeps_its_data_in_the_volume(shell):
    build, start, show_secret = GUIDE["The image"]
    assert build == "docker build -t godwit ."  # with_image.sh has run this command.

    def start_container():
        shell(start)
        eventually(lambda: is_healthy("godwit"), interval=1)
        return client_of("http://localhost:9000", "admin", shell(show_secret))

    s3 = start_container()
    s3.create_bucket(Bucket="photos")
    s3.put_object(Bucket="photos", Key="bird", Body=b"godwit")
    for copy in ("copy1", "copy2"):
        file = volume("godwit") / copy / "photos/bird"
        eventually(file.exists)
        assert (file.read_bytes(), file.stat().st_uid) == (b"godwit", 999)

    shell("docker stop godwit")
    assert inspect("godwit")["State"]["ExitCode"] == 0
    shell("docker rm godwit")
    assert start_container().get_object(Bucket="photos", Key="bird")["Body"].read() == b"godwit"


class Writer(threading.Thread):
    """Writes new keys to the bucket `demo` through one endpoint, for the duration of a block."""

    def __init__(self, region, s3):
        super().__init__(name=region)
        self.acknowledged = {}
        self._s3, self._ending = s3, threading.Event()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self._ending.set()
        self.join()

    def run(self):
        for number in itertools.count():
            key, body = f"{self.name}-{number}", os.urandom(1000)
            with contextlib.suppress(*S3_ERRORS):
                self._s3.put_object(Bucket="demo", Key=key, Body=body)
                self.acknowledged[key] = body
            if self._ending.wait(0.05):
                return

    def wait_for_writes(self):
        goal = len(self.acknowledged) + 30
        eventually(lambda: len(self.acknowledged) >= goal)


def assert_nodes_started_last():
    def time_of(service, event):
        return datetime.fromisoformat(inspect(f"godwit-{service}-1")["State"][event])

    first_node = min(time_of(region, "StartedAt") for region in S3_PORTS)
    assert time_of("init", "FinishedAt") < first_node
    assert max(time_of(f"etcd-{region}", "StartedAt") for region in S3_PORTS) < first_node


def test_compose_loses_no_acknowledged_write_with_the_region_of_the_primary(shell):
    *start, kill, list_bucket, show_status, bring_back = GUIDE["Docker Compose"]

    def primary():
        status = shell("docker compose exec -T nyc3 godwit status --json || [ $? = 1 ]")
        return re.search(r'"primary":"(\w+)"', status)[1]

    for command in start:
        shell(command)
    assert_nodes_started_last()
    assert all(is_healthy(f"godwit-{region}-1") for region in S3_PORTS)
    for port in CONSOLE_PORTS:
        assert "<title>" in shell(f"curl -sSf --cacert ca.pem https://localhost:{port}/")
    secret, ca_file = shell("echo $AWS_SECRET_ACCESS_KEY $AWS_CA_BUNDLE").split()
    clients = {region: client_of(f"https://localhost:{port}", "admin", secret, ca_file,
                                 connect_timeout=5)
               for region, port in S3_PORTS.items()}

    with Writer("sgp1", clients["sgp1"]) as at_sgp1, Writer("nyc3", clients["nyc3"]) as at_nyc3:
        at_sgp1.wait_for_writes()
        at_nyc3.wait_for_writes()
        assert primary() == "sgp1"
        shell(kill)
        assert "compose.yaml" in shell(list_bucket)
        at_nyc3.wait_for_writes()
        assert not {"godwit-sgp1-1", "godwit-etcd-sgp1-1"}.intersection(containers())
        assert primary() in ("nyc3", "fra1")
        assert "sgp1" in shell(f"{show_status} || [ $? = 1 ]")  # The lost region needs attention.
        shell(bring_back)
        at_sgp1.wait_for_writes()

    acknowledged = at_sgp1.acknowledged | at_nyc3.acknowledged
    eventually(lambda: shell("docker compose exec -T nyc3 godwit status --max-lag 0s"), interval=1)
    for region, s3 in clients.items():
        # A node may forward a read to the primary, so only its volume shows what the region holds.
        folder = volume(f"godwit_{region}") / "objects/demo"
        for key, body in acknowledged.items():
            installed(folder / key, body)
            assert s3.get_object(Bucket="demo", Key=key)["Body"].read() == body
    print(f"{len(acknowledged)} acknowledged writes are in every region.")

    shell("docker compose exec -T sgp1 godwit doctor --drill")
    shell("docker compose down --volumes")
    assert not containers("--all") and not podman("volume", "ls", "--quiet")
