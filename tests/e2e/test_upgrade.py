"""Upgrades: a rolling restart, and calls from nodes with other protocol versions.

To roll from an earlier release instead of this build, set GODWIT_PREVIOUS to the path of its binary.
"""
import collections
import contextlib
import itertools
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.gateway import KEY_SECTION, MIB, client_of, etag_of, noise, raises_s3_error
from support.ports import reserve_port
from support.regions import REGIONS, Regions
from support.wait import eventually

PROTOCOL = 100
# Keeps a CPU-starved daemon from being replaced.
NO_FAILOVER_BY_LOAD = 'failover_detection_window = "20s"\nfailover_check_timeout = "5s"\n'


@pytest.fixture
def regions(make_daemon):
    return Regions(make_daemon)


@pytest.fixture
def clients(regions):
    """Gives each region an S3 endpoint, and returns a client for each. The clients never retry."""
    ports = {region: reserve_port() for region in REGIONS}
    for region, port in ports.items():
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{port}"\n'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
    return {region: client_of(f"http://127.0.0.1:{port}") for region, port in ports.items()}


def small_object(s3, key):
    """Writes, reads, lists and deletes objects. Returns the body that remains at `key`."""
    at, body = {"Bucket": "bucket", "Key": key}, key.encode()
    s3.put_object(**at, Body=b"first")
    s3.delete_object(**at)
    with raises_s3_error(404, "NoSuchKey"):
        s3.get_object(**at)
    s3.put_object(**at, Body=body)
    assert s3.get_object(**at)["Body"].read() == body
    assert s3.list_objects_v2(Bucket="bucket", Prefix=key)["Contents"][0]["ETag"] == etag_of(body)
    return body


def multipart_object(s3, key):
    at, body = {"Bucket": "bucket", "Key": key}, noise(MIB // 2, key)
    upload = {**at, "UploadId": s3.create_multipart_upload(**at)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=body)["ETag"]}
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
    assert s3.get_object(**at)["Body"].read() == body
    return body


def streamed_object(s3, key):
    """Writes a body that is too large for a node to buffer, and so to send twice."""
    at, body = {"Bucket": "bucket", "Key": key}, noise(MIB, key) * 9
    s3.put_object(**at, Body=body)
    assert s3.get_object(**at)["Body"].read() == body
    s3.put_object(**at, Body=b"")
    return b""


class Load:
    """Runs each workload in a loop at some regions, and records every failure."""

    WORKLOADS = (small_object, multipart_object, streamed_object)

    def __init__(self, clients):
        self.failures, self.etags = [], {}
        self._clients, self._numbers = clients, itertools.count()
        self._rounds = collections.Counter()

    @contextlib.contextmanager
    def at(self, regions):
        """Every workload completes at least one round before the block, and ends one after it."""
        workers, done = list(itertools.product(regions, self.WORKLOADS)), threading.Event()
        with ThreadPoolExecutor(len(workers)) as pool:
            for worker in workers:
                pool.submit(self._run, *worker, done)
            try:
                self._wait_for_round(workers)
                yield
                self._wait_for_round(workers)
            finally:
                done.set()

    def _wait_for_round(self, workers):
        before = self._rounds.copy()
        eventually(lambda: all(self._rounds[worker] > before[worker] for worker in workers))

    def _run(self, region, workload, done):
        while not done.is_set():
            key = f"{workload.__name__}-{next(self._numbers)}"
            try:
                self.etags[key] = etag_of(workload(self._clients[region], key))
            except (Exception, pytest.fail.Exception) as error:
                self.failures.append(f"{region}: {key}: {error!r}")
            self._rounds[region, workload] += 1


def with_long_drain(config):
    return config.replace("[node]\n", '[node]\ndrain_timeout = "2m"\n')


def has_rejoined(regions, region):
    """Returns True if every node reports `region` as a healthy, active target."""
    return all(any((each["name"], each["health"], each["state"]) == (region, "healthy", "active")
                   for each in regions.status(observer).get("targets", []))
               for observer in REGIONS)


def test_a_rolling_upgrade_under_load_fails_no_request(regions, clients, etcd):
    new_binary = regions["sgp1"].godwit.binary
    for region in REGIONS:
        regions[region].godwit.binary = os.environ.get("GODWIT_PREVIOUS", new_binary)
    regions.start(etcd, group=NO_FAILOVER_BY_LOAD, edit=lambda _: with_long_drain)
    load = Load(clients)
    # A target goes first, and the primary second, so that the role moves between mixed versions.
    for region in ("nyc3", "sgp1", "fra1"):
        with load.at(set(REGIONS) - {region}):
            assert regions[region].stop() == 0
            regions[region].godwit.binary = new_binary
            regions.launch(region, with_long_drain)
            eventually(lambda: has_rejoined(regions, region))
        assert not load.failures, "\n".join(load.failures)

    regions.wait_healthy()
    assert regions.status("sgp1")["epoch"] > 1
    for region in REGIONS:
        assert not any("failover_triggered" in log for log in regions[region].logs().values())
        store = regions[region].home / f"{region}-documents"
        for key, etag in load.etags.items():
            eventually(lambda: etag_of((store / key).read_bytes()) == etag, ignoring=(FileNotFoundError,))


@pytest.mark.quick
def test_unknown_calls_and_unsupported_versions_get_clear_errors(regions, make_daemon):
    regions.start(group=NO_FAILOVER_BY_LOAD)
    eventually(lambda: [node["newest_protocol"] for node in regions.status("nyc3")["nodes"]]
               == [PROTOCOL] * len(REGIONS))
    node = make_daemon("caller", port=regions.node_port("sgp1"))
    node.token = "the-token-of-the-nodes"

    def call(name, versions):
        headers = {"X-Godwit-Protocol": versions} if versions else {}
        return node.request("POST", f"/documents/sgp1/{name}", headers=headers)[1].decode("latin-1")

    assert f"to {PROTOCOL}, but its caller 98 to 99" in call("who", "98-99")
    assert "its caller names no version" in call("who", None)
    for name in ("future", "primary/future"):
        assert f"does not know the call '{name}'" in call(name, f"{PROTOCOL}-{PROTOCOL + 1}")
