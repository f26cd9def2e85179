"""A group with a primary and one daemon per region: forwarding, failover and misconfiguration."""
import json
import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import SLOW_PRIMARY_TOLERANCE
from support.gateway import (KEY_SECTION, MIB, b64, client_of, etag_of, multipart_etag_of, noise,
                             raises_s3_error)
from support.ports import reserve_port
from support.regions import REGIONS, Regions
from support.wait import eventually

TARGETS = REGIONS[1:]
LEASE_SECONDS = 3

# A lease that does not expire when a daemon is starved of CPU.
LONG_LEASE = 'failover_detection_window = "20s"\n'


@pytest.fixture
def regions(make_daemon):
    return Regions(make_daemon)


def test_every_daemon_serves_every_request(regions):
    regions.start(group=LONG_LEASE + SLOW_PRIMARY_TOLERANCE)
    large = os.urandom(20 * MIB)
    for key, body in (("empty", b""), ("large", large), ("streamed", iter([large[:5], large[5:]]))):
        assert regions.put("nyc3", key, body) == 200
        assert etag_of(regions.get("fra1", key)) == etag_of(large if body else b""), key
    ranged = regions.request("fra1", "GET", "/objects/large", headers={"Range": "bytes=5-9"})
    assert ranged == (206, large[5:10])
    assert regions.request("nyc3", "HEAD", "/objects/large")[0] == 200
    assert regions.request("fra1", "DELETE", "/objects/large")[0] == 200
    assert regions.get("nyc3", "large?preference=nearest") == 404
    listed = json.loads(regions.request("nyc3", "GET", "/objects")[1])["objects"]
    assert [entry["key"] for entry in listed] == ["empty", "streamed"]
    with ThreadPoolExecutor(6) as pool:
        statuses = list(pool.map(lambda region: regions.put(region, "lock?expected=absent"),
                                 REGIONS * 2))
    assert (statuses.count(200), len(set(statuses))) == (1, 2), statuses
    regions.wait_healthy()
    assert regions.request("nyc3", "POST", "/targets/nyc3/pause")[0] // 100 == 2
    assert regions.get("fra1", "lock?from=nyc3") == 409, "the named store responds, not the primary"


def test_a_killed_or_frozen_primary_is_replaced_and_rejoins(regions, etcd):
    def write_through_failover(body):
        eventually(lambda: regions.put("nyc3", "after", body) == 200)
        assert eventually(lambda: read("fra1", "before")) == body

    def read(region, key):
        result = regions.get(region, key)
        return result not in (None, 503) and result

    def check_rejoin_and_fail_back(body):
        assert eventually(lambda: read("sgp1", "after")) == body
        regions.wait_healthy()
        eventually(lambda: "-> sgp1 done" in regions.cli("fra1", "switchover", "--back", "--yes"))
        regions.wait_healthy()

    regions.start(etcd)
    assert regions.put("nyc3", "before", b"killed") == 200
    regions["sgp1"].kill()
    write_through_failover(b"killed")
    regions.launch("sgp1")
    check_rejoin_and_fail_back(b"killed")

    assert regions.put("nyc3", "before", b"frozen") == 200
    with regions["sgp1"].frozen():
        write_through_failover(b"frozen")
    check_rejoin_and_fail_back(b"frozen")


def test_no_write_fails_while_the_primary_stops(regions, etcd):
    regions.start(etcd, group=LONG_LEASE + 'failover_check_timeout = "5s"\n')
    responses, done = [], threading.Event()

    def write(region):
        while not done.is_set():
            key = f"{region}-{len(responses)}"
            responses.append(regions.request(region, "PUT", f"/objects/{key}", b"1"))

    with ThreadPoolExecutor(4) as pool:
        pool.map(write, TARGETS * 2)
        try:
            eventually(lambda: len(responses) > 100)
            assert regions["sgp1"].stop() == 0
            goal = len(responses) + 100
            eventually(lambda: len(responses) > goal)
        finally:
            done.set()
    assert [response for response in responses if response[0] != 200] == []
    assert "failover_triggered" not in regions["nyc3"].log()


@pytest.mark.parametrize("command", ["switchover", "failover"])
def test_a_large_upload_outlasts_a_move_of_the_primary(regions, command):
    def body():
        yield bytes(40 * MIB)
        finish_upload.wait()

    finish_upload = threading.Event()
    regions.start(group=LONG_LEASE + SLOW_PRIMARY_TOLERANCE)
    with ThreadPoolExecutor(1) as pool:
        try:
            upload = pool.submit(regions.put, "nyc3", "large", body())
            eventually(lambda: any((regions["sgp1"].home / "sgp1-documents").glob(".godwit/uploads/*")))
            assert " done" in regions.cli("nyc3", command, "fra1", "--yes")
            assert regions.put("nyc3", "small") == 200
        finally:
            finish_upload.set()
        assert upload.result() == 200
    assert regions.get("fra1", "large") == bytes(40 * MIB)


def test_while_etcd_is_down_the_primary_keeps_serving_and_is_not_replaced(regions, etcd):
    regions.start(etcd)
    etcd.kill()
    time.sleep(LEASE_SECONDS + 1)  # Outlast the lease. No API reports its expiry.
    eventually(lambda: regions.put("nyc3", "k") == 200)
    eventually(lambda: "etcd is unhealthy" in regions.cli("sgp1", "status"))
    metric = b'godwit_problem{kind="coordinator"'
    eventually(lambda: metric in regions["sgp1"].request("GET", "/metrics")[1])
    regions["sgp1"].kill()
    eventually(lambda: "automatic failover is blocked" in regions.cli("nyc3", "status"))
    assert regions.put("nyc3", "k") == 503
    etcd.start()
    eventually(lambda: regions.put("nyc3", "k") == 200)


@pytest.mark.slow
def test_without_etcd_a_former_primary_takes_no_write_alone(regions):
    regions.start()
    regions["sgp1"].kill()
    eventually(lambda: "the group has neither a witness nor etcd" in regions.cli("nyc3", "status"))
    eventually(lambda: "sgp1 -> fra1 done" in regions.cli("nyc3", "failover", "fra1", "--yes"))
    assert regions.put("nyc3", "k", b"written at fra1") == 200
    for region in TARGETS:
        regions[region].kill()
    regions.launch("sgp1")
    # A primary that cannot commit in the group's mode begins no epoch.
    eventually(lambda: "refused writes" in regions.cli("sgp1", "status"))
    assert regions.put("sgp1", "k?mode=async", b"written at sgp1") == 503
    for region in TARGETS:
        regions.launch(region)
    regions.wait_healthy()
    assert regions.status("sgp1")["primary"] == "fra1"
    assert regions.get("nyc3", "k") == b"written at fra1", "the later epoch wins"
    assert json.loads(regions.request("sgp1", "GET", "/review")[1])["items"] == []


def test_a_node_with_different_settings_is_rejected_with_both_values(regions):
    regions.start()
    regions["fra1"].kill()
    regions.launch("fra1", lambda config: config.replace("semi_sync", "async"))
    message = b"mode is 'async' here, and 'semi_sync' there"
    eventually(lambda: message in regions.request("fra1", "PUT", "/objects/k", b"1")[1])
    eventually(lambda: regions.put("nyc3", "k") == 200)


def test_a_node_that_is_missing_from_the_other_configs_is_rejected(regions):
    regions.start()
    for region in ("sgp1", "nyc3"):
        regions[region].kill()
        regions.launch(region, lambda config: re.sub(r'.*store = "fra1".*\n', "", config))
    eventually(lambda: "does not list 'fra1'" in regions.cli("fra1", "status"))
    eventually(lambda: regions.put("nyc3", "k") == 200)
    assert regions.put("fra1", "k") == 503


@pytest.mark.quick
def test_a_drill_at_any_daemon_covers_every_store(regions):
    regions.start(group=LONG_LEASE + SLOW_PRIMARY_TOLERANCE)
    for region in ("sgp1", "nyc3"):
        assert regions.cli(region, "doctor", "--drill").count(" proven\n") == 3
    regions.cli("fra1", "targets", "pause", "fra1")
    eventually(lambda: "fra1: paused by an operator" in regions.cli("sgp1", "doctor", "--drill"))


def test_every_gateway_serves_a_multipart_upload_that_survives_a_failover(regions, etcd):
    ports = {region: reserve_port() for region in REGIONS}
    for region, port in ports.items():
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{port}"\n'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
    regions.start(etcd, group=LONG_LEASE + 'failover_check_timeout = "5s"\n')
    sgp1, nyc3, fra1 = (client_of(f"http://127.0.0.1:{ports[region]}") for region in REGIONS)
    parts, large = [noise(6 * MIB), noise(5 * MIB), b"end"], noise(17 * MIB)
    location = {"Bucket": "bucket", "Key": "parts"}
    created = nyc3.create_multipart_upload(**location, Metadata={"a": "b"})
    upload = {**location, "UploadId": created["UploadId"]}
    uploaded = [{"PartNumber": number,
                 "ETag": client.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
                for number, client, part in zip((1, 2, 3), (fra1, sgp1, nyc3), parts)]
    fra1.complete_multipart_upload(**upload, MultipartUpload={"Parts": uploaded})
    nyc3.put_object(Bucket="bucket", Key="large", Body=large)
    with raises_s3_error(400, "BadDigest"):
        nyc3.put_object(Bucket="bucket", Key="large", Body=large[1:], ContentMD5=b64(bytes(16)))
    upload["Key"] = "open"
    upload["UploadId"] = nyc3.create_multipart_upload(Bucket="bucket", Key="open")["UploadId"]
    sgp1.upload_part(**upload, PartNumber=1, Body=parts[0])
    assert len(fra1.list_multipart_uploads(Bucket="bucket")["Uploads"]) == 1

    regions.wait_healthy()
    regions["sgp1"].kill()
    eventually(lambda: regions.put("nyc3", "after") == 200)
    for number in (2, 3):
        nyc3.upload_part(**upload, PartNumber=number, Body=parts[number - 1])
    fra1.complete_multipart_upload(**upload, MultipartUpload={"Parts": uploaded})
    for key, body, etag in (("parts", b"".join(parts), multipart_etag_of(parts)),
                            ("open", b"".join(parts), multipart_etag_of(parts)),
                            ("large", large, etag_of(large))):
        response = fra1.get_object(Bucket="bucket", Key=key)
        assert (response["ETag"], etag_of(response["Body"].read())) == (etag, etag_of(body))
    assert fra1.head_object(**location)["Metadata"]["a"] == "b"
