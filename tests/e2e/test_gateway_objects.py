"""Object operations of the S3 gateway, as docs/guides/s3.md describes them."""
import contextlib
import datetime
import hashlib
import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import aws_chunked
from support.clock import instant_between_writes
from support.daemon import GROUP
from support.gateway import (MIB, b64, etag_of, noise, raises_s3_error, with_ceph_as_target_too,
                             with_directory_or_ceph, with_each_primary)
from support.plain_files import installed
from support.wait import eventually


@with_each_primary
def test_an_object_has_its_md5_as_etag_in_every_store(gateway):
    gateway.start()
    for size in (0, 4096, 9 * MIB, 20 * MIB):
        body = noise(size)
        # A raw request, because boto3 would add Content-MD5.
        assert gateway.send_signed("PUT", f"/bucket/put-{size}", body)[0] == 200
        gateway.assert_replicated(f"put-{size}", body, etag_of(body))
    assert gateway.daemon.get_json(f"{GROUP}/review")["items"] == []


@with_each_primary
def test_listings_support_any_delimiter_and_page_size(gateway):
    def list_all(operation, page_size, prefix, delimiter):
        pages = gateway.s3.get_paginator(operation).paginate(
            Bucket="bucket", Prefix=prefix, Delimiter=delimiter,
            PaginationConfig={"PageSize": page_size})
        for page in pages:
            yield from sorted([entry["Key"] for entry in page.get("Contents", [])] +
                              [entry["Prefix"] for entry in page.get("CommonPrefixes", [])])

    gateway.start()
    keys = ["a b+c%20&<d>", "a-1", "a-2/x", "a/b/c", "a/d", "a0", "b--c--d", "b--e", "é/ü",
            "\U0001f426"]
    for key in keys:
        gateway.put(key)
    for prefix, delimiter in [("", ""), ("", "/"), ("a", "/"), ("a/", "/"), ("", "--"), ("", "a"),
                              ("b--", "--"), ("none", "/"), ("a//", "/"), ("../", ""),
                              ("a0/", "/")]:
        suffixes = [key.removeprefix(prefix) for key in keys if key.startswith(prefix)]
        if delimiter:
            suffixes = ["".join(suffix.partition(delimiter)[:2]) for suffix in suffixes]
        expected = sorted({prefix + suffix for suffix in suffixes})
        for call in (("list_objects", 1), ("list_objects_v2", 2), ("list_objects_v2", 1000)):
            assert list(list_all(*call, prefix, delimiter)) == expected, (call, prefix, delimiter)


@with_each_primary
def test_a_body_that_contradicts_its_headers_leaves_the_old_object(gateway):
    gateway.start().put("k", b"old")
    encode = aws_chunked.encode
    for body in (b"new", noise(9 * MIB)):
        chunked = aws_chunked.headers_for(aws_chunked.UNSIGNED_WITH_TRAILER, body)
        trailer = aws_chunked.crc32_trailer(body)
        for headers, sent, code in [
                ({"Content-MD5": b64(bytes(16))}, body, "BadDigest"),
                ({"x-amz-content-sha256": "0" * 64}, body, "XAmzContentSHA256Mismatch"),
                ({"x-amz-checksum-sha1": b64(bytes(20))}, body, "BadDigest"),
                (chunked, encode([body], trailer="x-amz-checksum-crc32:AAAAAA=="), "BadDigest"),
                (chunked, encode([body]), "InvalidRequest"),
                (chunked, encode([body[1:]], trailer=trailer), "IncompleteBody"),
                (chunked, encode([body, b"x"], trailer=trailer), "IncompleteBody"),
                (chunked, encode([body], trailer=trailer)[:len(body)], "IncompleteBody")]:
            response = gateway.send_signed("PUT", "/bucket/k", sent, headers)
            assert response == (400, code), headers
        headers = gateway.sign("PUT", "/bucket/k",
                               aws_chunked.headers_for(aws_chunked.SIGNED, body))
        tampered = encode([body], headers).replace(b"\r\n" + body[:3], b"\r\nbad", 1)
        response = gateway.send("PUT", "/bucket/k", tampered, headers)
        assert response == (400, "SignatureDoesNotMatch")
    gateway.assert_replicated("k", b"old", etag_of(b"old"))
    gateway.put("k", b"the key is not in doubt")


@with_each_primary
def test_an_interrupted_put_leaves_the_old_object(gateway):
    def send_part_of_a_body():
        connection = gateway.connect()
        headers = {**gateway.sign("PUT", "/bucket/k"), "Content-Length": str(20 * MIB)}
        connection.request("PUT", "/bucket/k", noise(12 * MIB), headers)
        return connection

    gateway.start().put("k", b"old")
    send_part_of_a_body().close()
    assert gateway.get("k") == b"old"
    with contextlib.closing(send_part_of_a_body()):
        gateway.crash_and_restart()
    assert gateway.get("k") == b"old"
    assert list(gateway.list_store(gateway.primary)) == ["k"]


@pytest.mark.quick
def test_metadata_and_tags_are_stored_and_validated(gateway):
    attributes = {"ContentType": "text/plain", "CacheControl": "no-store",
                  "ContentEncoding": "gzip", "Metadata": {"a": "b  c"}}
    gateway.start().put("k", Tagging="x=1&y=two%20words", **attributes)
    head = gateway.head("k")
    assert {name: head[name] for name in attributes} == attributes
    assert gateway.s3.get_object_tagging(Bucket="bucket", Key="k")["TagSet"] == [
        {"Key": "x", "Value": "1"}, {"Key": "y", "Value": "two words"}]
    gateway.put("k", Metadata={"godwit-body": "forged", "a": "b"})
    assert gateway.head("k")["Metadata"] == {"a": "b"}
    with raises_s3_error(400, "MetadataTooLarge"):
        gateway.put("k", Metadata={"long": "x" * 2048})


@pytest.mark.quick
def test_ranged_and_conditional_reads(gateway):
    whole = b"0123456789"
    etag = gateway.start().put("k", whole)["ETag"]
    for spec, body in {"2-4": b"234", "7-": b"789", "-2": b"89", "8-99": b"89", "-99": whole,
                       "4-2": whole}.items():
        assert gateway.get("k", Range=f"bytes={spec}") == body, spec
    for spec in ("10-", "-0"):
        with raises_s3_error(416, "InvalidRange"):
            gateway.get("k", Range=f"bytes={spec}")
    for if_range, response in ((etag, (206, b"0")), ('"other"', (200, whole))):
        headers = {"Range": "bytes=0-0", "If-Range": if_range}
        assert gateway.send_signed("GET", "/bucket/k", headers=headers) == response

    modified = gateway.head("k")["LastModified"]
    earlier = modified - datetime.timedelta(seconds=1)
    # If-Match takes precedence over If-Unmodified-Since.
    assert gateway.get("k", IfMatch=etag, IfNoneMatch='"other"', IfUnmodifiedSince=earlier) == whole
    for condition in ({"IfMatch": '"other"'}, {"IfUnmodifiedSince": earlier}):
        with raises_s3_error(412, "PreconditionFailed"):
            gateway.get("k", **condition)
    for condition in ({"IfNoneMatch": etag}, {"IfModifiedSince": modified}):
        with raises_s3_error(304, "304"):
            gateway.get("k", **condition)


@with_directory_or_ceph
def test_copies_and_batch_deletes(gateway):
    s3, key, body = gateway.start().s3, "a b+é", noise(6 * MIB)
    gateway.put(key, body, Metadata={"of": "source"})
    source = {"Bucket": "bucket", "Key": key}
    copy = {"CopySource": source, "Bucket": "bucket", "Metadata": {"of": "copy"}}
    s3.copy_object(**copy, Key="kept")
    s3.copy_object(**copy, Key=key, MetadataDirective="REPLACE")
    assert gateway.head("kept")["Metadata"] == {"of": "source"}
    assert gateway.head(key)["Metadata"] == {"of": "copy"}
    gateway.assert_replicated("kept", body, etag_of(body))
    with raises_s3_error(412, "PreconditionFailed"):
        s3.copy_object(**copy, Key="no", CopySourceIfMatch='"other"')
    part = s3.upload_part_copy(**gateway.create_upload("part"), PartNumber=1, CopySource=source,
                               CopySourceRange="bytes=3-9")
    assert part["CopyPartResult"]["ETag"] == etag_of(body[3:10])

    keys = [key, "kept", "never <there>", ".godwit/group"]
    result = s3.delete_objects(Bucket="bucket",
                               Delete={"Objects": [{"Key": name} for name in keys]})
    assert [entry["Key"] for entry in result["Deleted"] + result["Errors"]] == keys
    # A target has the deletes, but applies them a moment later.
    gateway.daemon.wait_settled()
    assert [gateway.list_store(store) for store in gateway.stores] == [{}] * 3


@with_directory_or_ceph
@pytest.mark.parametrize("topology", ["primary_replica", "multi_primary", "leaderless"])
def test_exactly_one_conditional_write_wins(gateway, topology):
    def put_if(condition):
        return gateway.send_signed("PUT", "/bucket/lock", os.urandom(8), condition)[0]

    gateway.start(topology=topology, group="")
    assert put_if({"If-Match": '"none"'}) == 404
    with ThreadPoolExecutor(6) as pool:
        assert sorted(pool.map(put_if, [{"If-None-Match": "*"}] * 6)) == [200] + [412] * 5
        etag = gateway.head("lock")["ETag"]
        statuses = list(pool.map(put_if, [{"If-Match": etag}] * 6))
    if topology == "leaderless":
        # A quorum still shows the old ETag until the winner is acknowledged, and 409 asks for a retry.
        statuses = [put_if({"If-Match": etag}) if status == 409 else status for status in statuses]
    assert sorted(statuses) == [200] + [412] * 5
    parts = [noise(5 * MIB), b"rest"]
    gateway.assert_replicated("parts", b"".join(parts), gateway.upload("parts", parts))
    assert gateway.daemon.stop() == 0


@pytest.mark.parametrize("topology", ["primary_replica", "multi_primary"])
def test_a_copy_onto_its_own_source_undoes_no_concurrent_write(gateway, topology):
    def copy(key):
        headers = {"x-amz-copy-source": f"bucket/{key}", "x-amz-metadata-directive": "REPLACE"}
        return gateway.send_signed("PUT", f"/bucket/{key}", b"", headers)[0]

    gateway.start(topology=topology, group="")
    with ThreadPoolExecutor(1) as pool:
        for number in range(24):
            key = str(number)
            method, body, result = [("DELETE", None, (404, "NoSuchKey")), ("PUT", b"new", (200, b"new"))][number % 2]
            gateway.put(key, noise(100_000 if number % 3 == 0 else 3))
            copied = pool.submit(copy, key)
            assert gateway.send_signed(method, f"/bucket/{key}", body)[0] < 300
            assert copied.result() in (200, result[0])
            assert gateway.send_signed("GET", f"/bucket/{key}") == result


@with_directory_or_ceph
def test_aws_chunked_bodies_are_decoded_before_they_are_stored(gateway):
    gateway.start(tls=True)
    chunks = [noise(70_000), noise(3)]
    body = b"".join(chunks)
    for encoding in (aws_chunked.SIGNED, aws_chunked.SIGNED_WITH_TRAILER,
                     aws_chunked.UNSIGNED_WITH_TRAILER):
        key = encoding
        headers = gateway.sign("PUT", f"/bucket/{key}", {**aws_chunked.headers_for(encoding, body),
                                                         "Content-Encoding": "aws-chunked, gzip, br"})
        sent = aws_chunked.encode(chunks, None if "UNSIGNED" in encoding else headers,
                                  aws_chunked.crc32_trailer(body) if "TRAILER" in encoding else "")
        # An iterator makes http.client add HTTP's own chunked transfer encoding.
        assert gateway.send("PUT", f"/bucket/{key}", iter([sent[:5], sent[5:]]), headers)[0] == 200
        gateway.assert_replicated(key, body, etag_of(body))
        assert gateway.head(key)["ContentEncoding"] == "gzip, br"
        if gateway.ceph:
            assert gateway.head_in_ceph(key)["ContentEncoding"] == "gzip, br"


@with_directory_or_ceph
def test_every_checksum_algorithm_is_verified(gateway):
    gateway.start()
    body = b"123456789"  # The input for which CRC catalogues list their check values.
    digests = {"crc32": "cbf43926", "crc32c": "e3069283", "crc64nvme": "ae8b14860a799888",
               "sha1": hashlib.sha1(body).hexdigest(), "sha256": hashlib.sha256(body).hexdigest()}
    for name, digest in digests.items():
        headers = {f"x-amz-checksum-{name}": b64(bytes.fromhex(digest))}
        assert gateway.send_signed("PUT", "/bucket/k", body, headers)[0] == 200, name
        assert gateway.send_signed("PUT", "/bucket/k", b"123456780", headers) == (400, "BadDigest")


def test_unsupported_operations_return_not_implemented(gateway):
    s3, location = gateway.start().s3, {"Bucket": "bucket", "Key": "k"}
    gateway.put("k", b"unchanged")
    for call in (lambda: s3.put_object_acl(**location, ACL="authenticated-read"),
                 lambda: s3.delete_bucket_website(Bucket="bucket"),
                 lambda: gateway.put("k", ACL="public-read"),
                 lambda: gateway.put("k", ServerSideEncryption="AES256"),
                 lambda: gateway.put("k", ServerSideEncryption="aws:kms"),
                 lambda: s3.get_object_torrent(**location)):
        with raises_s3_error(501, "NotImplemented"):
            call()
    assert gateway.get("k") == b"unchanged"


def test_an_object_whose_name_the_primary_rejects_is_served_and_reported(gateway):
    gateway.stores["dir"] += "?escape_keys=no"
    gateway.start().put("a/b")
    installed(gateway.home / "dir/a/b")
    gateway.put("a", b"kept")
    eventually(lambda: "a directory has this name" in repr(gateway.daemon.status()["attention"]))
    assert gateway.get("a") == b"kept"
    gateway.put("../outside")
    with raises_s3_error(400, "InvalidRequest"):
        gateway.put(".godwit/group")
    assert gateway.daemon.stop() == 0
    assert not (gateway.home / "outside").exists()


def test_an_object_whose_name_the_targets_reject_blocks_no_switchover(gateway):
    for target in ("dir", "dir2"):
        gateway.stores[target] += "?escape_keys=no"
    gateway.start("rocks", group='mode = "semi_sync"\nkeep_versions = "1d"\n')
    for body in (b"old", b"new"):
        gateway.put("folder/", body)
    gateway.daemon.cli("switchover", "dir", "--yes")
    assert gateway.get("folder/") == b"new"


@with_ceph_as_target_too
def test_a_restored_object_has_its_md5_as_etag(gateway):
    gateway.start(group='keep_versions = "1d"\n').put("k", b"first")
    before = instant_between_writes().isoformat(timespec="milliseconds")
    gateway.put("k", b"mistake")
    gateway.daemon.cli("restore", "k", "--at", before)
    gateway.assert_replicated("k", b"first", etag_of(b"first"))
