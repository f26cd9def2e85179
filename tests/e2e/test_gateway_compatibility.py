"""What current S3 clients expect of the gateway: checksums, parts, conditions and health checks."""
import contextlib
import hashlib
import re
import subprocess
import zlib

import pytest

from support import aws_chunked
from support.gateway import (KEY, KEY_SECTION, MIB, SECRET, Gateway, b64, client_of, etag_of, noise,
                             raises_s3_error, with_directory_or_ceph)
from support.regions import REGIONS, Regions
from support.wait import DEFAULT_TIMEOUT, eventually

CRC32 = "x-amz-checksum-crc32"
PARTS = [noise(5 * MIB), b"the last part"]


def crc32(data):
    return zlib.crc32(data).to_bytes(4, "big")


def request(gateway, method, target, body=None, headers=None):
    """Sends a signed request, and returns the response with its body in `content`."""
    with contextlib.closing(gateway.connect()) as connection:
        connection.request(method, target, body, gateway.sign(method, target, headers))
        response = connection.getresponse()
        response.content = response.read()
    return response


def checksum_of(gateway, key, **headers):
    response = request(gateway, "HEAD", f"/bucket/{key}",
                       headers={"x-amz-checksum-mode": "ENABLED", **headers})
    assert response.status in (200, 206)
    return response.headers[CRC32]


def put_with_trailer(gateway, key, body):
    encoded = aws_chunked.encode([body], trailer=aws_chunked.crc32_trailer(body))
    headers = aws_chunked.headers_for(aws_chunked.UNSIGNED_WITH_TRAILER, body)
    response = request(gateway, "PUT", f"/bucket/{key}", encoded, headers)
    assert response.headers[CRC32] == b64(crc32(body)), response.content


@with_directory_or_ceph
def test_checksums_survive_a_restart_and_a_switchover(gateway):
    gateway.start()
    bodies = {"header": b"1", "buffered": b"2", "streamed": noise(9 * MIB), "copy": b"1"}
    gateway.put("header", b"1", ChecksumAlgorithm="CRC32")
    for key in ("buffered", "streamed"):
        put_with_trailer(gateway, key, bodies[key])
        assert checksum_of(gateway, key) == b64(crc32(bodies[key]))
    gateway.s3.copy_object(Bucket="bucket", Key="copy", CopySource="bucket/header")
    gateway.crash_and_restart().daemon.wait_settled()
    gateway.daemon.cli("switchover", "rocks", "--yes")
    for key, body in bodies.items():
        assert checksum_of(gateway, key) == b64(crc32(body)), key
    assert checksum_of(gateway, "streamed", Range="bytes=0-9") is None
    assert "ChecksumCRC32" not in gateway.head("header")
    gateway.send_signed("PUT", "/bucket/header", b"other data")
    assert checksum_of(gateway, "header") is None


def test_every_region_returns_the_checksum_of_a_forwarded_write(make_daemon):
    regions = Regions(make_daemon)
    gateways = {region: Gateway(regions[region]) for region in REGIONS}
    for region, gateway in gateways.items():
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{gateway.port}"\n'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
    regions.start()
    for body in (b"buffered", noise(9 * MIB)):
        eventually(lambda: put_with_trailer(gateways["nyc3"], "k", body) or True)
        for gateway in gateways.values():
            eventually(lambda: checksum_of(gateway, "k") == b64(crc32(body)))


def test_a_version_keeps_its_checksum_in_the_history_and_when_it_is_promoted(gateway):
    s3 = gateway.start().s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    old, new = (gateway.put("k", body, ChecksumAlgorithm="CRC32")["VersionId"]
                for body in (b"old", b"new"))
    assert checksum_of(gateway, f"k?versionId={old}") == b64(crc32(b"old"))
    s3.delete_object(Bucket="bucket", Key="k", VersionId=new)
    assert checksum_of(gateway, "k") == b64(crc32(b"old"))


@pytest.mark.parametrize("kind, whole", [
    ("COMPOSITE", b64(crc32(b"".join(map(crc32, PARTS)))) + "-2"),
    ("FULL_OBJECT", b64(crc32(b"".join(PARTS))))], ids=["composite", "full_object"])
@pytest.mark.quick
def test_an_upload_has_checksums_and_readable_parts(gateway, kind, whole):
    s3, location = gateway.start().s3, {"Bucket": "bucket", "Key": "k"}
    _, created = gateway.send_signed("POST", "/bucket/k?uploads=", headers={
        "x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": kind})
    upload = {**location, "UploadId": re.search("<UploadId>(.*?)<", created.decode())[1]}
    gateway.upload_part(upload, 1, PARTS[0], ChecksumAlgorithm="CRC32")
    gateway.upload_part(upload, 7, PARTS[1])  # The gateway computes this checksum.
    parts = [{name: part[name] for name in ("PartNumber", "ETag", "ChecksumCRC32")}
             for part in s3.list_parts(**upload)["Parts"]]

    def complete(listed, checksum):
        target = f"/bucket/k?uploadId={upload['UploadId']}"
        xml = "".join("<Part>" + "".join(f"<{name}>{value}</{name}>" for name, value in part.items())
                      + "</Part>" for part in listed)
        body = f"<CompleteMultipartUpload>{xml}</CompleteMultipartUpload>"
        return request(gateway, "POST", target, body, {CRC32: checksum}).content.decode()

    assert "BadDigest" in complete(parts, "AAAAAA==")
    assert "InvalidPart" in complete([parts[0], {**parts[1], "ChecksumCRC32": "AAAAAA=="}], whole)
    for _ in range(2):
        assert f"{whole}</ChecksumCRC32><ChecksumType>{kind}" in complete(parts, whole)
    gateway.daemon.cli("switchover", "rocks", "--yes")
    assert checksum_of(gateway, "k") == whole
    for number, body in enumerate(PARTS, 1):
        part = s3.get_object(**location, PartNumber=number, ChecksumMode="ENABLED")
        assert part["Body"].read() == body
        assert (part["PartsCount"], part["ChecksumCRC32"]) == (2, b64(crc32(body)))
    with raises_s3_error(400, "InvalidPart"):
        gateway.get("k", PartNumber=3)
    attributes = s3.get_object_attributes(**location, PartNumberMarker=1,
                                          ObjectAttributes=["Checksum", "ObjectParts"])
    assert attributes["Checksum"]["ChecksumCRC32"] == whole
    assert attributes["ObjectParts"]["Parts"] == [
        {"PartNumber": 2, "Size": len(PARTS[1]), "ChecksumCRC32": b64(crc32(PARTS[1]))}]
    s3.copy_object(Bucket="bucket", Key="copy", CopySource="bucket/k")
    assert checksum_of(gateway, "copy") == b64(crc32(b"".join(PARTS)))


def test_a_plain_object_is_one_part_and_a_copy_can_add_a_checksum(gateway):
    s3, location = gateway.start().s3, {"Bucket": "bucket", "Key": "k"}
    for body in (b"", b"data"):
        gateway.put("k", body)
        assert gateway.get("k", PartNumber=1) == body
    copied = s3.copy_object(**location, CopySource="bucket/k", ChecksumAlgorithm="SHA256")
    for result in (copied["CopyObjectResult"], s3.head_object(**location, ChecksumMode="ENABLED")):
        assert result["ChecksumSHA256"] == b64(hashlib.sha256(b"data").digest())


def test_only_the_placeholder_checksum_of_the_javascript_sdk_is_ignored(gateway):
    gateway.start()
    target = "/bucket/k?x-amz-checksum-crc32={}%3D%3D&x-amz-sdk-checksum-algorithm=CRC32"
    assert gateway.send_signed("PUT", target.format("AAAAAQ"), b"photo") == (400, "BadDigest")
    assert gateway.send_signed("PUT", target.format("AAAAAA"), b"photo")[0] == 200
    assert checksum_of(gateway, "k") is None


def test_the_retry_of_a_conditional_write_gets_the_first_response(gateway):
    def put(invocation, body, condition):
        response = request(gateway, "PUT", "/bucket/lock", body,
                           {"amz-sdk-invocation-id": invocation, **condition})
        return response.status, response.headers["ETag"], response.headers["x-amz-version-id"]

    gateway.start().s3.put_bucket_versioning(Bucket="bucket",
                                             VersioningConfiguration={"Status": "Enabled"})
    for body, condition, next_primary in ((b"1", {"If-None-Match": "*"}, "rocks"),
                                          (b"2", {"If-Match": etag_of(b"1")}, "dir"),
                                          (b"3", {"If-None-Match": etag_of(b"3")}, "rocks")):
        first = put("mine", body, condition)
        assert first[:2] == (200, etag_of(body))
        gateway.daemon.cli("switchover", next_primary, "--yes")
        assert put("mine", body, condition) == first
        assert put("a-rival", body, condition)[0] == 412
    assert len(gateway.s3.list_object_versions(Bucket="bucket")["Versions"]) == 3
    for invocation, expected in (("a", b"<ETag>"), ("a", b"<ETag>"), ("b", b"PreconditionFailed")):
        assert expected in request(gateway, "PUT", "/bucket/copy", headers={
            "x-amz-copy-source": "bucket/lock", "If-None-Match": "*",
            "amz-sdk-invocation-id": invocation}).content


def test_buckets_are_listed_in_pages_and_listings_ignore_unknown_parameters(gateway):
    def page(query):
        text = gateway.send_signed("GET", f"/?{query}")[1].decode()
        return re.findall("<Name>(.*?)<", text), re.findall("<ContinuationToken>(.*?)<", text)

    gateway.start(s3='new_buckets_in = "g"\n')
    for name in ("a-1", "b-1", "b-2", "b-3"):
        gateway.s3.create_bucket(Bucket=name)
    names, [token] = page("max-buckets=2&prefix=b")
    assert names == ["b-1", "b-2"]
    assert page(f"continuation-token={token}&max-buckets=1") == (["b-3"], [])
    assert gateway.send_signed("GET", "/?max-buckets=0") == (400, "InvalidArgument")
    assert gateway.send_signed("GET", "/a-1?list-type=2&metadata=true")[0] == 200
    assert gateway.send_signed("GET", "/a-1?website=") == (501, "NotImplemented")


def test_signature_v2_headers_are_accepted_only_if_enabled(gateway):
    def client(**options):
        return client_of(gateway.endpoint, signature_version="s3", **options)

    gateway.start()
    with raises_s3_error(501, "NotImplemented", "signature_v2"):
        client().list_buckets()
    gateway.daemon.kill()
    gateway.start(s3="signature_v2 = true\n")
    client().put_object(Bucket="bucket", Key="a b", Body=b"1", Metadata={"c": "d"})
    assert client().list_objects(Bucket="bucket")["Contents"][0]["Key"] == "a b"
    with raises_s3_error(403, "SignatureDoesNotMatch"):
        client(secret="another secret").list_buckets()
    url = client().generate_presigned_url("put_object", {"Bucket": "bucket", "Key": "a b"})
    assert gateway.send("PUT", url.removeprefix(gateway.endpoint) + "&acl") == (
        403, "SignatureDoesNotMatch")


def test_the_health_urls_of_minio_need_no_signature_and_follow_readiness(gateway):
    del gateway.stores["rocks"]
    gateway.start()
    for name in ("live", "ready", "cluster", "cluster/read"):
        eventually(lambda: gateway.send("GET", f"/minio/health/{name}") == (200, b""))
    for store in gateway.stores:
        (gateway.home / store).rename(gateway.home / f"{store}-lost")
    eventually(lambda: gateway.send("HEAD", "/minio/health/ready")[0] == 503)
    assert gateway.send("GET", "/minio/health/live")[0] == 200


def test_mc_pipe(gateway, tool):
    def mc(*arguments, body=b""):
        return subprocess.run([tool("mc"), "--config-dir", gateway.home / "mc", *arguments],
                              input=body, check=True, stdout=subprocess.PIPE,
                              timeout=DEFAULT_TIMEOUT).stdout

    gateway.start()
    mc("alias", "set", "s3", gateway.endpoint, KEY, SECRET, "--api", "S3v4")
    mc("ready", "s3")
    for body in (b"", b"short", b"".join(PARTS)):
        mc("pipe", "--part-size", "5MiB", "s3/bucket/dump", body=body)
        assert mc("cat", "s3/bucket/dump") == body
