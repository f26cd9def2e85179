"""Server-side encryption: SSE-S3, bucket defaults and SSE-C."""
import contextlib
import hashlib
import json
import os
import shutil

import pytest
import urllib3

from support.daemon import GROUP
from support.gateway import MIB, b64, etag_of, multipart_etag_of, noise, raises_s3_error
from support.plain_files import installed
from support.sharded import ShardedGroup
from support.wait import eventually

OLD, NEW = "1f" * 32, "2e" * 32
SSE_S3 = {"ServerSideEncryption": "AES256"}
SSE_C, OTHER_KEY = ({"SSECustomerAlgorithm": "AES256", "SSECustomerKey": b64(key),
                     "SSECustomerKeyMD5": b64(hashlib.md5(key).digest())} for key in (b"k" * 32, b"o" * 32))
TEXT = b"the salaries of the board"


def as_source(key):
    return {"CopySource" + name: value for name, value in key.items()}


def write_private(path, text):
    path.touch(0o600)
    path.write_text(text)
    return path


def set_secrets(gateway, *secrets):
    return write_private(gateway.home / "secret", "\n".join(secrets))


def start(gateway, secret=OLD, tls=True):
    return gateway.start(node=f'cluster_secret = "file:{set_secrets(gateway, secret)}"\n', tls=tls).s3


def set_default(s3, algorithm="AES256", bucket="bucket"):
    s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
        "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": algorithm}}]})


def listed(s3, bucket="bucket"):
    return {each["Key"]: (each["Size"], each["ETag"])
            for each in s3.list_objects_v2(Bucket=bucket)["Contents"]}


def is_on_disk(gateway, data):
    """Searches the stores, the catalogs and the logs."""
    return any(data in path.read_bytes() for path in gateway.home.rglob("*") if path.is_file())


@pytest.mark.parametrize("write, key", [(SSE_S3, {}), (SSE_C, SSE_C)], ids=["sse_s3", "sse_c"])
def test_clients_see_the_plaintext_even_if_only_one_coded_store_survives(gateway, write, key):
    keys = write_private(gateway.home / "keys", f"one {b64(noise(32))}\n")
    gateway.stores["dir2"] += f"?compression=zstd&encryption_key_file={keys}"
    s3 = start(gateway)
    bodies = {f"k{size}": noise(size) for size in (0, 1, 65536, 65537, 8 * MIB - 1)}
    etags = {name: gateway.put(name, body, **write, ChecksumAlgorithm="SHA256")["ETag"]
             for name, body in bodies.items()}
    parts = {2: noise(5 * MIB + 3), 300: noise(70_000)}
    upload = gateway.create_upload("parts", **write)
    sent = {number: gateway.upload_part(upload, number, part, **key) for number, part in parts.items()}
    assert gateway.upload_part(upload, 300, parts[300], **key) == sent[300]
    assert [(part["Size"], part["ETag"]) for part in s3.list_parts(**upload)["Parts"]] == [
        (len(parts[number]), sent[number]) for number in parts]
    etags["parts"], bodies["parts"] = gateway.complete_upload(upload, sent), parts[2] + parts[300]
    assert gateway.complete_upload(upload, sent) == etags["parts"]
    assert (etags["parts"] == multipart_etag_of(parts.values())) == (not key)

    expected = {name: (len(body), etags[name]) for name, body in bodies.items()}

    def check(s3):
        assert listed(s3) == expected
        for name, body in bodies.items():
            assert gateway.get(name, IfMatch=etags[name], **key) == body
            head = s3.head_object(Bucket="bucket", Key=name, ChecksumMode="ENABLED", **key)
            assert head["ContentLength"] == len(body)
            assert head["SSECustomerAlgorithm" if key else "ServerSideEncryption"] == "AES256"
            if name != "parts":
                assert head["ChecksumSHA256"] == b64(hashlib.sha256(body).digest())
                assert not body or (head["ETag"] == etag_of(body)) == (not key)
            for first in (0, 65535, 65536, 5 * MIB, 5 * MIB + 3, 5 * MIB + 69_999):
                if first < len(body):
                    assert gateway.get(name, Range=f"bytes={first}-{first + 9}", **key) == body[first:first + 10]
            with raises_s3_error(416, "InvalidRange"):
                gateway.get(name, Range=f"bytes={len(body)}-", **key)
        assert gateway.get("parts", PartNumber=2, **key) == parts[300]
        assert gateway.get("parts", Range="bytes=-70001", **key) == bodies["parts"][-70001:]

    check(s3)
    gateway.daemon.verify("--level", "content")
    gateway.daemon.stop()
    body = bodies["k65536"]
    assert is_on_disk(gateway, b"k65536")
    for secret in (body[:32], parts[2][:32], hashlib.sha256(body).digest(), etag_of(body)[1:-1].encode(),
                   b"k" * 32, b64(b"k" * 32).encode()):
        assert not is_on_disk(gateway, secret)
    shutil.rmtree(gateway.daemon.data_dir)
    gateway.stores, gateway.primary = {"dir2": gateway.stores["dir2"]}, "dir2"
    s3 = start(gateway)
    eventually(lambda: listed(s3) == expected, ignoring=(KeyError, s3.exceptions.ClientError))  # the catalog is rebuilt
    check(s3)
    gateway.put("new", bodies["parts"] * 2, **write)
    assert gateway.get("new", **key) == bodies["parts"] * 2


def test_the_part_sizes_outlast_the_loss_of_data_dir(gateway):
    start(gateway)
    gateway.upload("k", [noise(5 * MIB + 1), TEXT], **SSE_S3, Metadata={"filler": "x" * 1800})
    gateway.daemon.stop()
    shutil.rmtree(gateway.daemon.data_dir)
    start(gateway)
    assert len(gateway.get("k", PartNumber=1)) == 5 * MIB + 1
    assert gateway.get("k", Range=f"bytes={5 * MIB + 2}-{5 * MIB + 5}") == TEXT[1:5]


@pytest.mark.quick
def test_damaged_ciphertext_is_never_returned_and_is_repaired(gateway):
    start(gateway)
    body, path = noise(200_000), gateway.home / "dir/k"
    gateway.put("k", body, **SSE_C)
    before, ciphertext = path.stat(), path.read_bytes()
    with path.open("r+b") as file:
        file.seek(70_000)
        file.write(b"damage")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert gateway.get("k", Range="bytes=69000-70999", **SSE_C) == body[69_000:71_000]
    eventually(lambda: path.read_bytes() == ciphertext)


@pytest.mark.quick
def test_other_data_in_place_of_an_encrypted_object_is_damage(gateway):
    start(gateway)
    folder, names = gateway.home / "dir", ("replaced", "overwritten", "swapped")
    for name in names:
        gateway.put(name, TEXT, **SSE_S3)
    gateway.put("other", TEXT.upper(), **SSE_S3)
    for name in (*names, "other"):
        installed(folder / name)
    (folder / "replaced").unlink()
    (folder / "replaced").write_bytes(b"planted")
    (folder / "overwritten").write_bytes(b"planted")
    shutil.copy2(folder / "other", folder / "swapped")
    bodies = set()

    def is_reported_after_a_read(name):
        bodies.add(gateway.get(name))  # Until an install has ended, a read comes from the log.
        return name in gateway.daemon.cli("review", expect=None).stdout

    for name in names:
        eventually(lambda: is_reported_after_a_read(name))
    assert bodies == {TEXT}


def test_a_plain_file_in_place_of_the_only_copy_leaves_a_hole(gateway):
    gateway.stores = {"dir": gateway.stores["dir"]}
    gateway.start(node=f'cluster_secret = "file:{set_secrets(gateway, OLD)}"\n', group="")
    path = gateway.home / "dir/k"
    gateway.put("k", TEXT, **SSE_S3)
    gateway.daemon.stop()  # The log also keeps a small object in its segment for a while.
    gateway.daemon.start()
    os.utime(path, (1, 1))
    assert gateway.get("k") == TEXT
    path.unlink()
    path.write_bytes(b"planted")
    with raises_s3_error(500, "InternalError"):
        gateway.get("k")
    gateway.put("k", b"again")
    assert gateway.get("k") == b"again"


def test_ciphertext_is_not_decrypted_under_another_key(gateway):
    start(gateway)
    for name, write, key in (("s3", SSE_S3, {}), ("c", SSE_C, SSE_C)):
        gateway.put(name, TEXT, **write)
        shutil.copy2(installed(gateway.home / "dir" / name), gateway.home / f"dir/public-{name}")
        # Only a scan finds another program's new object.
        gateway.daemon.cli("jobs", "sync")
        with raises_s3_error(500, "InternalError"):
            gateway.get(f"public-{name}", **key)


def test_only_the_right_customer_key_reads_copies_or_continues_an_upload(gateway):
    s3 = start(gateway)
    etag = gateway.put("k", TEXT, **SSE_C, Metadata={"a": "b"})["ETag"]
    upload = gateway.create_upload("parts", **SSE_C)
    copy = {"Bucket": "bucket", "Key": "k", "CopySource": "bucket/k"}
    for key in ({}, OTHER_KEY):
        for call in (lambda: gateway.get("k", **key),
                     lambda: gateway.get("k", IfNoneMatch=etag, Range="bytes=999-", **key),
                     lambda: s3.get_object_attributes(Bucket="bucket", Key="k", ObjectAttributes=["ETag"], **key),
                     lambda: s3.copy_object(**copy, **SSE_S3, **as_source(key)),
                     lambda: gateway.upload_part(upload, 1, TEXT, **key)):
            with raises_s3_error(400, "InvalidRequest", "customer"):
                call()
        with raises_s3_error(400, "400"):
            s3.head_object(Bucket="bucket", Key="k", **key)
    status, message = gateway.daemon.request("GET", f"{GROUP}/objects/k")
    assert status == 400 and b"SSE-C" in message

    s3.copy_object(**copy, **as_source(SSE_C), **OTHER_KEY)
    part = s3.upload_part_copy(**upload, PartNumber=1, CopySource="bucket/k", CopySourceRange="bytes=4-11",
                               **as_source(OTHER_KEY), **SSE_C)
    gateway.complete_upload(upload, {1: part["CopyPartResult"]["ETag"]})
    assert gateway.get("parts", **SSE_C) == b"salaries"
    s3.copy_object(**copy, **as_source(OTHER_KEY))
    assert installed(gateway.home / "dir/k", TEXT).read_bytes() == gateway.get("k")
    with raises_s3_error(400, "InvalidRequest", "do not apply"):
        gateway.get("k", **SSE_C)


def test_unsafe_and_unsupported_writes_are_refused(gateway):
    s3 = start(gateway, tls=False)
    with raises_s3_error(400, "InvalidArgument", "HTTPS"):
        gateway.put("k", **SSE_C)
    for call in (lambda: gateway.put("k", ServerSideEncryption="aws:kms"), lambda: set_default(s3, "aws:kms")):
        with raises_s3_error(501, "NotImplemented", "KMS"):
            call()
    for size in (0, 65536, 8 * MIB):
        with raises_s3_error(400, "BadDigest"):
            gateway.put("k", bytes(size), **SSE_S3, ContentMD5=b64(bytes(16)))
    with raises_s3_error(400, "InvalidRequest", "godwit store"):
        gateway.put("k", Metadata={"godwit-sse": "1"})
    s3.put_bucket_policy(Bucket="bucket", Policy=json.dumps({"Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::bucket/*",
        "Condition": {"Null": {"s3:x-amz-server-side-encryption": "true"}}}}))
    for call in (gateway.put, gateway.create_upload):
        with raises_s3_error(403, "AccessDenied"):
            call("k")
    gateway.upload("allowed", [TEXT], **SSE_S3)
    assert list(listed(s3)) == ["allowed"]
    assert "Uploads" not in s3.list_multipart_uploads(Bucket="bucket")


def test_every_front_end_honours_the_default(gateway):
    s3, daemon = start(gateway, tls=False), gateway.daemon
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    versions = {"was_plain": gateway.put("was_plain", TEXT)["VersionId"]}
    set_default(s3)
    versions["s3"] = gateway.put("s3", TEXT)["VersionId"]
    for key, version in versions.items():
        assert gateway.send_signed("PUT", f"/bucket/{key}", b"2", {"If-Match": etag_of(TEXT)})[0] == 200
        assert gateway.get(key, VersionId=version, Range="bytes=4-11") == b"salaries"
        daemon.cli("restore", key, "--version", version)
    assert [(each["Size"], each["ETag"]) for each in s3.list_object_versions(Bucket="bucket")["Versions"]] == [
        (len(body), etag_of(body)) for body in (TEXT, b"2", TEXT) * 2]
    daemon.put("api", TEXT)
    large = TEXT * 400_000
    (gateway.home / "file").write_bytes(large)
    daemon.cli("cp", gateway.home / "file", "g:cli")
    daemon.cli("cp", "g:cli", gateway.home / "copy")
    assert (gateway.home / "copy").read_bytes() == large
    for key, body in (("form", TEXT), ("large_form", large)):
        form = s3.generate_presigned_post("bucket", key)
        data, kind = urllib3.encode_multipart_formdata({**form["fields"], "file": ("name", body)})
        assert gateway.send("POST", "/bucket", data, {"Content-Type": kind})[0] == 204
    objects = listed(s3)
    assert len(objects) == 6
    for key, (size, etag) in objects.items():
        gateway.assert_replicated(key, TEXT if size == len(TEXT) else large, etag)
        assert gateway.list_store("rocks")[key] == etag.strip('"')
        stored = (gateway.home / "dir2" / key).read_bytes()
        assert TEXT not in stored
        installed(gateway.home / "dir" / key, stored)


def test_a_rotation_of_the_cluster_secret_keeps_objects_readable(gateway):
    start(gateway)
    daemon = gateway.daemon
    gateway.put("old", TEXT, **SSE_S3)
    set_secrets(gateway, NEW)
    refused = daemon.cli("config", "reload", expect=None)
    assert "still protects" in refused.stdout + refused.stderr
    gateway.crash_and_restart()
    with raises_s3_error(400, "InvalidRequest", "cluster_secret"):
        gateway.get("old")
    eventually(lambda: "encrypted objects" in json.dumps(daemon.status()))
    daemon.cli("key", "reencrypt", "--discard")
    set_secrets(gateway, NEW, OLD)
    daemon.cli("config", "reload")
    gateway.put("new", TEXT, **SSE_S3)
    daemon.cli("key", "reencrypt")
    set_secrets(gateway, NEW)
    daemon.cli("config", "reload")
    daemon.stop()
    shutil.rmtree(daemon.data_dir)
    start(gateway, NEW)
    assert gateway.get("old") == gateway.get("new") == TEXT


@pytest.mark.databases
@pytest.mark.usefixtures("postgres_servers")
def test_a_target_region_encrypts_and_copies_between_shards(build, tmp_path):
    with ShardedGroup(build / "godwit", tmp_path, nodes=1, shards=2, group='mode = "async"') as group:
        first, second = group.start().create_buckets()
        s3, body = group.others[0].s3(), noise(9 * MIB)
        set_default(s3, bucket=second)
        s3.put_object(Bucket=first, Key="k", Body=body, **SSE_S3)
        s3.copy_object(Bucket=second, Key="k", CopySource=f"{first}/k")
        group.wait_settled()
        group.others[0].run("switchover", "nyc", "--yes")
        for bucket in first, second:
            assert body[:32] not in (tmp_path / "nyc" / bucket / "k").read_bytes()
            for node in group.nodes:
                assert listed(node.s3(), bucket) == {"k": (len(body), etag_of(body))}
                assert node.s3().get_object(Bucket=bucket, Key="k")["Body"].read() == body


def test_clients_cannot_see_the_upload_that_stages_a_put(gateway):
    gateway.start(node=f'cluster_secret = "{"5e" * 32}"\n')
    headers = {"x-amz-server-side-encryption": "AES256", "Content-Length": str(33 * MIB)}
    with contextlib.closing(gateway.connect()) as connection:
        # The sockets cannot buffer this much, so the store is reading when the call returns.
        connection.request("PUT", "/bucket/k", bytes(32 * MIB), gateway.sign("PUT", "/bucket/k", headers))
        assert "Uploads" not in gateway.s3.list_multipart_uploads(Bucket="bucket")
