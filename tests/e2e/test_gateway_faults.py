"""The S3 gateway with failing stores and stalled clients."""
import collections
import contextlib
import threading

import pytest

from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE, break_store, remove_store
from support.fake_s3 import FakeS3, drop_response, refuse
from support.gateway import MIB, etag_of, multipart_etag_of, noise, raises_s3_error, with_layouts
from support.wait import eventually


@pytest.fixture(params=["memory", pytest.param("ceph", marks=pytest.mark.ceph)])
def primary(request, gateway, monkeypatch):
    """Starts the gateway with a FakeS3 as primary and `dir` as target. Yields the FakeS3."""
    if request.param == "ceph":
        cluster = request.getfixturevalue("ceph").a
        upstream, bucket = cluster.endpoint, cluster.new_bucket("gateway")
    else:
        upstream, bucket = None, "bucket"
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "any")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "any")
        monkeypatch.delenv("AWS_CA_BUNDLE", raising=False)
    with FakeS3(upstream) as s3:
        gateway.stores = {"s3": s3.url(bucket), "dir": gateway.stores["dir"]}
        # A write of unknown outcome blocks its key this long, so waiting for the key would hang.
        gateway.start("s3", group='late_write_window = "1h"\n')
        yield s3


def is_under_k(request):
    return request.key.startswith("k/") or request.query.get("prefix", "").startswith("k")


def test_a_store_error_is_not_mistaken_for_a_missing_object(gateway, primary):
    gateway.daemon.cli("targets", "pause", "dir")  # The target would serve the read.
    gateway.put("k/1", noise(MIB))  # A small object would be read from its segment of the log.
    primary.rules.append(lambda request: is_under_k(request) and refuse(400, "Odd"))
    with raises_s3_error(503, "ServiceUnavailable"):
        gateway.get("k/1")
    assert gateway.s3.list_objects_v2(Bucket="bucket", Prefix="k/")["KeyCount"] == 1


def test_an_upload_survives_a_lost_response_to_its_assembly(gateway, primary):
    def drop_from_the_completion_on(request):
        """Also drops the response to the HEAD with which the S3 driver checks the outcome."""
        if request.key == "parts" and request.method == "POST" and "uploadId" in request.query:
            has_completed.set()
        return has_completed.is_set() and request.key == "parts" and drop_response

    has_completed = threading.Event()
    primary.rules.append(drop_from_the_completion_on)
    parts = [noise(6 * MIB), noise(5 * MIB), b"rest"]
    gateway.upload("parts", parts)
    eventually(has_completed.is_set)
    primary.rules.clear()
    gateway.assert_replicated("parts", b"".join(parts), multipart_etag_of(parts))
    assert gateway.daemon.get_json(f"{GROUP}/review?kind=conflict")["items"] == []


@pytest.mark.quick
def test_a_put_and_a_get_each_transfer_the_object_once(gateway, primary):
    assert gateway.daemon.request("POST", f"{GROUP}/targets/dir/pause")[0] == 204
    for size in (MIB, 20 * MIB):
        body = noise(size)
        gateway.put(f"k/{size}", body)
        assert etag_of(gateway.get(f"k/{size}")) == etag_of(body)
    gateway.s3.list_objects_v2(Bucket="bucket", Prefix="k/", Delimiter="/")
    methods = [request.method for request in primary.requests if is_under_k(request)]
    # Before it streams a body to the key's name, the store checks that the name is free.
    assert methods == ["PUT", "GET", "HEAD", "PUT", "GET"], "the catalog serves the listing"


@pytest.mark.slow
@with_layouts("dir", "ceph")
def test_stalled_clients_neither_block_small_requests_nor_cause_a_failover(gateway):
    # On a busy machine, Ceph itself can take over ten seconds for a request under this load.
    gateway.start(failover=True, group='failover_check_timeout = "30s"\n').put("large", noise(12 * MIB))
    statuses = collections.Counter()
    with contextlib.ExitStack() as stack:
        for number in range(270):
            reader, writer = (stack.enter_context(contextlib.closing(gateway.connect()))
                              for _ in range(2))
            reader.request("GET", "/bucket/large", headers=gateway.sign("GET", "/bucket/large"))
            statuses[stack.enter_context(reader.getresponse()).status] += 1
            target = f"/bucket/stalled-{number}"
            writer.request("PUT", target, b"1",
                           {**gateway.sign("PUT", target), "Content-Length": str(7 * MIB)})
        # Ceph has streams for 160 readers. The others wait until stalled readers are evicted.
        assert set(statuses) <= {200, 503}
        assert statuses[200] >= (160 if gateway.ceph else 270)
        gateway.put("small")
        assert gateway.get("small") == b"1"
        status = gateway.daemon.status()
        assert (status["primary"], status["primary_health"]) == (gateway.primary, "healthy")


def test_targets_serve_reads_while_the_primary_is_lost_and_not_replaced(gateway, tmp_path):
    del gateway.stores["dir2"]
    gateway.start(failover=True,
                  group='mode = "sync"\nread_preference = "nearest"\n' + SLOW_PRIMARY_TOLERANCE)
    gateway.put("k", b"replicated")
    gateway.daemon.wait_settled().cli("failover", "--pause")
    remove_store(tmp_path / "dir")
    eventually(lambda: gateway.daemon.status()["primary_health"] == "unhealthy")
    assert gateway.get("k") == b"replicated"
    assert gateway.s3.list_objects_v2(Bucket="bucket")["KeyCount"] == 1


def test_without_enough_stores_writes_get_retry_after_and_reads_succeed(gateway, tmp_path):
    del gateway.stores["dir2"]
    gateway.start("rocks").put("k", b"old")
    break_store(tmp_path / "dir")
    with contextlib.closing(gateway.connect()) as connection:
        connection.request("PUT", "/bucket/new", b"1", gateway.sign("PUT", "/bucket/new"))
        response = connection.getresponse()
        assert (response.status, response.getheader("Retry-After")) == (503, "1")
    eventually(lambda: " status=503 " in gateway.daemon.log())
    assert gateway.get("k") == b"old"
    eventually(lambda: response.getheader("x-amz-request-id") in gateway.daemon.log())
