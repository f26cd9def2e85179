"""Multipart uploads through the S3 gateway."""
import contextlib

import pytest
from botocore.exceptions import ClientError

from support.daemon import GROUP, write_private
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import (MIB, b64, client_of, etag_of, multipart_etag_of, noise,
                             raises_s3_error, with_ceph_as_target_too, with_each_primary,
                             with_layouts)
from support.plain_files import older_versions
from support.wait import eventually

# Key -> the part sizes, and the order in which the parts are sent.
UPLOADS = {
    "one": ([77], None),
    "empty-end": ([5 * MIB, 0], None),
    "even": ([5 * MIB, 5 * MIB, 1], None),
    "backwards": ([5 * MIB, 5 * MIB, 9], [3, 2, 1]),
    "uneven": ([6 * MIB, 5 * MIB + 1, 7 * MIB, 3], [2, 1, 3, 4, 2]),
}


@with_each_primary
def test_an_upload_has_the_same_etag_in_every_store(gateway):
    # Under a sanitizer, a large part can keep RocksDB from responding for seconds.
    gateway.start(group='mode = "sync"\nhealth_check_timeout = "60s"\n')
    for key, (sizes, order) in UPLOADS.items():
        parts = [noise(size, seed) for seed, size in enumerate(sizes)]
        etag = gateway.upload(key, parts, order, Metadata={"case": key}, ContentType="text/x-case")
        assert etag == multipart_etag_of(parts)
        gateway.assert_replicated(key, b"".join(parts), etag)
    head = gateway.head("uneven")
    assert (head["Metadata"], head["ContentType"]) == ({"case": "uneven"}, "text/x-case")
    if gateway.ceph:
        stored = gateway.head_in_ceph("uneven")
        assert stored["Metadata"]["case"] == "uneven"
    assert gateway.daemon.get_json(f"{GROUP}/review")["items"] == []


@with_each_primary
def test_an_upload_survives_sigkill_and_completes_only_with_valid_parts(gateway):
    def complete(*numbers, **overrides):
        return gateway.complete_upload({**upload, **overrides},
                                       {number: etags.get(number, etags[1]) for number in numbers})

    upload = gateway.start().create_upload("dir/large", Metadata={"kept": "yes"})
    parts = {1: noise(5 * MIB), 3: b"small", 7: b"last"}
    etags = {number: gateway.upload_part(upload, number, body) for number, body in parts.items()}
    with raises_s3_error(400, "BadDigest"):
        gateway.upload_part(upload, 1, noise(5 * MIB, 1), ContentMD5=b64(bytes(16)))
    s3 = gateway.crash_and_restart().s3

    listed = s3.list_multipart_uploads(Bucket="bucket")["Uploads"]
    assert [entry["UploadId"] for entry in listed] == [upload["UploadId"]]
    prefixes = s3.list_multipart_uploads(Bucket="bucket", Delimiter="/")["CommonPrefixes"]
    assert prefixes == [{"Prefix": "dir/"}]
    pages = s3.get_paginator("list_parts").paginate(**upload, PaginationConfig={"PageSize": 2})
    assert {part["PartNumber"]: part["ETag"] for page in pages for part in page["Parts"]} == etags

    for numbers, code in {(1, 2): "InvalidPart", (3, 1): "InvalidPartOrder",
                          (1, 3, 7): "EntityTooSmall"}.items():
        with raises_s3_error(400, code):
            complete(*numbers)
    with raises_s3_error(404, "NoSuchUpload"):
        complete(1, 7, Key="another")
    if gateway.primary == "ceph":  # Ceph rejects a completion that omits an uploaded part.
        parts[3] = noise(5 * MIB, 3)
        etags[3] = gateway.upload_part(upload, 3, parts[3])
    else:
        del parts[3]
    gateway.assert_replicated("dir/large", b"".join(parts.values()), complete(*parts))
    assert gateway.head("dir/large")["Metadata"] == {"kept": "yes"}

    aborted = gateway.create_upload("dir/large")
    s3.abort_multipart_upload(**aborted)
    with raises_s3_error(404, "NoSuchUpload"):
        gateway.upload_part(aborted, 1, b"late")
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="bucket")


@with_ceph_as_target_too
def test_a_part_still_in_flight_does_not_change_the_completed_object(gateway):
    upload, body = gateway.start().create_upload("k"), noise(2 * MIB)
    target = f"/bucket/k?partNumber=1&uploadId={upload['UploadId']}"
    with contextlib.closing(gateway.connect()) as slow:
        # The sockets cannot buffer this much, so the store is reading when the call returns.
        slow.request("PUT", target, bytes(32 * MIB),
                     {**gateway.sign("PUT", target), "Content-Length": str(33 * MIB)})
        etag = gateway.complete_upload(upload, {1: gateway.upload_part(upload, 1, body)})
        slow.send(bytes(MIB))
        assert slow.getresponse().status == 404
    gateway.assert_replicated("k", body, etag)


# The tests below use an encrypting primary, which joins the parts on completion.

@pytest.fixture
def encryption(tmp_path):
    """The store URL option that enables encryption."""
    keys = write_private(tmp_path / "keys", f"first {b64(noise(32))}\n")
    return f"encryption_key_file={keys}"


def start_with_options(gateway, options):
    url = gateway.stores[gateway.primary]
    gateway.stores[gateway.primary] = url + ("&" if "?" in url else "?") + options
    gateway.start()


def check_staged_uploads(gateway):
    mixed = [noise(5 * MIB), b"plain words " * MIB, b"rest"]
    for key, parts, order in [("parts", mixed, [3, 2, 1, 2]),
                              ("one", [b"little"], None), ("empty", [b""], None)]:
        etag = gateway.upload(key, parts, order, Metadata={"a": "b"})
        assert etag == multipart_etag_of(parts)
        gateway.assert_replicated(key, b"".join(parts), etag)
        assert gateway.head(key)["Metadata"] == {"a": "b"}
    large = noise(20 * MIB)
    gateway.put("large", large)
    assert etag_of(gateway.get("large")) == etag_of(large)
    assert "Uploads" not in gateway.s3.list_multipart_uploads(Bucket="bucket")


@pytest.mark.slow
@with_layouts("rocks", "rocks-to-ceph")
def test_a_compressed_primary_accepts_uploads(gateway):
    start_with_options(gateway, "compression=zstd")
    check_staged_uploads(gateway)


@with_layouts("ceph")
def test_an_encrypted_bucket_accepts_uploads(gateway, encryption):
    start_with_options(gateway, encryption)
    check_staged_uploads(gateway)
    eventually(lambda: "Contents" not in gateway.ceph.client.list_objects(
        Bucket=gateway.ceph_bucket, Prefix=".godwit/bodies/"))


@pytest.mark.slow
@with_ceph_as_target_too
def test_staged_parts_are_encrypted_durable_and_removed_by_abort(gateway, encryption):
    def staged_files():
        return older_versions(gateway.home / "dir")

    start_with_options(gateway, f"compression=zstd&{encryption}")
    check_staged_uploads(gateway)
    eventually(lambda: staged_files() == [], ignoring=(FileNotFoundError,))
    body = noise(MIB)
    uploads = {key: gateway.create_upload(key) for key in ("kept", "aborted", "forgotten")}
    for upload in uploads.values():
        assert gateway.upload_part(upload, 7, body) == etag_of(body)
    for path in staged_files():
        for secret in (body[:32], etag_of(body).strip('"').encode()):
            assert (bytes(path) + path.read_bytes()).count(secret) == 0, path

    gateway.daemon.kill()
    listed = gateway.start().s3.list_multipart_uploads(Bucket="bucket")["Uploads"]
    assert {entry["Key"]: entry["UploadId"] for entry in listed} == {
        key: upload["UploadId"] for key, upload in uploads.items()}
    gateway.s3.abort_multipart_upload(**uploads["aborted"])
    for invalid in (uploads["aborted"], {**uploads["kept"], "Key": "other"},
                    {**uploads["kept"], "UploadId": b"dir/../..".hex()}):
        with raises_s3_error(404, "NoSuchUpload"):
            gateway.upload_part(invalid, 1, b"1")
    gateway.complete_upload(uploads["kept"], {7: etag_of(body)})
    gateway.assert_replicated("kept", body, multipart_etag_of([body]))
    # The forgotten part remains.
    eventually(lambda: len(staged_files()) == 1)


@pytest.mark.slow
@pytest.mark.parametrize("topology, group", [
    ("primary_replica", 'mode = "semi_sync"\n'), ("multi_primary", 'mode = "semi_sync"\n'),
    ("leaderless", "write_quorum = 2\nread_quorum = 1\n")], ids=["primary", "multi", "leaderless"])
def test_repeating_a_completion_does_not_acknowledge_a_single_copy(gateway, topology, group):
    with FakeS3() as other:
        gateway.stores = {"a": f"file://{gateway.home}/a", "b": other.url()}
        gateway.configure("a", topology=topology, group=group)
        gateway.daemon.start(env=CREDENTIALS).wait_settled()
        gateway.s3 = client_of(gateway.endpoint)
        upload = gateway.create_upload("k")
        etags = {1: gateway.upload_part(upload, 1, b"x")}
        other.rules.append(lambda request: refuse(500, "InternalError"))
        for _ in range(2):
            with pytest.raises(ClientError):
                gateway.complete_upload(upload, etags)
