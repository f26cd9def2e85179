"""Multipart uploads and slow PUTs across stores and daemons."""
import contextlib
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE, break_store, remove_store
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import (KEY, KEY_SECTION, MIB, Gateway, client_of, etag_of,
                             multipart_etag_of, noise, raises_s3_error)
from support.plain_files import installed, older_versions
from support.regions import REGIONS, Regions
from support.wait import eventually

PARTS = [noise(5 * MIB), b"rest"]
BODY, ETAG = b"".join(PARTS), multipart_etag_of(PARTS)


def send_parts(gateway, upload):
    return {number: gateway.upload_part(upload, number, part)
            for number, part in enumerate(PARTS, 1)}


def leftovers(home):
    """Returns the files of parts and other spares in all directory stores."""
    return [path for store in home.glob("*/.godwit") for path in older_versions(store.parent)]


def only_part(store):
    [part] = older_versions(store)
    return part


@pytest.fixture
def bucket(gateway, monkeypatch):
    """Makes a FakeS3 the store `s3`, next to `dir`."""
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value) if value else monkeypatch.delenv(name, raising=False)
    with FakeS3() as s3:
        gateway.stores = {"dir": gateway.stores["dir"], "s3": s3.url()}
        yield s3


@pytest.fixture
def nodes(make_daemon, etcd):
    """Starts a semi_sync group with a daemon per region. Returns the Regions and their gateways."""
    regions = Regions(make_daemon)
    gateways = [Gateway(regions[region]) for region in REGIONS]
    for region, each in zip(REGIONS, gateways):
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{each.port}"\n'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
        each.s3 = client_of(each.endpoint)
    regions.start(etcd, group='mode = "semi_sync"\nfailover_detection_window = "20s"\n'
                  + SLOW_PRIMARY_TOLERANCE)
    return regions, *gateways


@pytest.mark.parametrize("mode", ["async", "semi_sync"])
def test_an_upload_survives_a_restart_and_a_switchover(gateway, mode):
    upload = gateway.start(group=f'mode = "{mode}"\nkeep_versions = "1d"\n').create_upload("k")
    etags = {1: gateway.upload_part(upload, 1, PARTS[0])}
    gateway.daemon.wait_settled()
    gateway.crash_and_restart().daemon.wait_settled()
    gateway.daemon.cli("switchover", "rocks", "--yes")
    etags[2] = gateway.upload_part(upload, 2, PARTS[1])
    assert gateway.complete_upload(upload, etags) == ETAG
    gateway.assert_replicated("k", BODY, ETAG)
    eventually(lambda: not leftovers(gateway.home), ignoring=(FileNotFoundError,))


@pytest.mark.quick
def test_an_upload_survives_the_loss_of_the_primary_store(gateway):
    upload = gateway.start(group='mode = "semi_sync"\n', failover=True).create_upload("k")
    etags = send_parts(gateway, upload)
    break_store(gateway.home / "dir")
    eventually(lambda: gateway.daemon.status()["primary"] != "dir")
    assert gateway.complete_upload(upload, etags) == ETAG
    assert etag_of(gateway.get("k")) == etag_of(BODY)


@pytest.mark.parametrize("mode, versioning, is_copied", [
    ("semi_sync", False, False), ("sync", True, False), ("semi_sync", False, True)])
def test_a_part_waits_for_a_failover(gateway, mode, versioning, is_copied):
    s3 = gateway.start(group=f'mode = "{mode}"\n' + SLOW_PRIMARY_TOLERANCE, failover=True).s3
    if versioning:
        s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    body = noise(9 * MIB)  # More than the gateway buffers.
    if is_copied:
        gateway.put("source", body)
    upload = gateway.create_upload("k")
    gateway.daemon.wait_settled()

    def send_part():
        if not is_copied:
            return gateway.upload_part(upload, 1, body)
        copied = s3.upload_part_copy(**upload, PartNumber=1, CopySource="bucket/source")
        return copied["CopyPartResult"]["ETag"]

    remove_store(gateway.home / "dir")
    try:
        etag = send_part()
    except ClientError:  # The attempt that finds the loss may have consumed its body.
        etag = send_part()
    assert gateway.complete_upload(upload, {1: etag}) == multipart_etag_of([body])
    assert etag_of(gateway.get("k")) == etag_of(body)


@pytest.mark.parametrize("primary, mode",
                         [("dir", "semi_sync"), ("s3", "semi_sync"), ("s3", "async")])
def test_a_completion_transfers_the_object_to_or_from_no_bucket(gateway, bucket, primary, mode):
    gateway.start(primary, group=f'mode = "{mode}"\n').upload("k", PARTS)
    gateway.daemon.wait_settled()
    transfers = [each for each in bucket.requests if each.key == "k"
                 and each.method in ("GET", "PUT") and "x-amz-copy-source" not in each.headers]
    # A target that lags skips the parts, and fetches the object instead.
    assert [each.method for each in transfers] in ([], ["GET"] * (mode == "async"))
    gateway.assert_replicated("k", BODY, ETAG)


def test_a_service_that_cannot_copy_parts_accepts_uploads(gateway, bucket):
    bucket.rules.append(lambda request: "x-amz-copy-source" in request.headers
                        and refuse(501, "NotImplemented"))
    gateway.assert_replicated("k", BODY, gateway.start("s3").upload("k", PARTS))


def test_a_target_that_missed_parts_gets_the_object(gateway):
    upload = gateway.start(group='mode = "semi_sync"\n').create_upload("k")
    etags = {1: gateway.upload_part(upload, 1, PARTS[0])}
    assert gateway.daemon.request("POST", f"{GROUP}/targets/dir2/pause")[0] == 204
    etags[2] = gateway.upload_part(upload, 2, PARTS[1])
    gateway.complete_upload(upload, etags)
    installed(gateway.home / "dir/k")
    assert gateway.daemon.request("POST", f"{GROUP}/targets/dir2/resume")[0] == 204
    gateway.assert_replicated("k", BODY, ETAG)
    eventually(lambda: not leftovers(gateway.home), ignoring=(FileNotFoundError,))


def test_a_completion_replaces_a_draft_that_gc_has_aborted(gateway, godwit):
    upload = gateway.start().create_upload("k")
    etags = send_parts(gateway, upload)
    godwit("prune", "uploads", gateway.stores["dir"], "--older-than", "0s")
    gateway.assert_replicated("k", BODY, gateway.complete_upload(upload, etags))


def test_parts_that_the_primary_has_lost_come_from_a_target(gateway):
    upload = gateway.start(group='mode = "sync"\n').create_upload("k")
    etags = send_parts(gateway, upload)
    shutil.rmtree(gateway.home / "dir/.godwit/bodies")
    etag = gateway.complete_upload(upload, etags)
    assert gateway.get("k") == BODY
    gateway.assert_replicated("k", BODY, etag)


@pytest.mark.parametrize("store", ["dir", "dir2"], ids=["primary", "target"])
def test_a_damaged_part_never_becomes_an_object(gateway, store):
    upload = gateway.start(group='mode = "sync"\n').create_upload("k")
    etags = {1: gateway.upload_part(upload, 1, b"data")}
    part = only_part(gateway.home / store)
    before = part.stat()
    part.write_bytes(b"XXXX")
    os.utime(part, ns=(before.st_atime_ns, before.st_mtime_ns))
    gateway.crash_and_restart().daemon.wait_settled()
    gateway.assert_replicated("k", b"data", gateway.complete_upload(upload, etags))


def test_the_leftovers_of_a_crashed_copy_expire_in_a_directory(gateway):
    gateway.start(s3='upload_expiry = "1s"\n')
    (upload := gateway.home / "dir2/.godwit/uploads/0123456789abcdef").mkdir(parents=True)
    eventually(lambda: not upload.exists())


def test_abort_and_expiry_free_all_stores_and_spare_other_uploads(gateway, bucket):
    direct = client_of(bucket.endpoint)
    direct.create_multipart_upload(Bucket="bucket", Key="foreign")
    aborted, expired = gateway.start().create_upload("k"), gateway.create_upload("k")
    gateway.upload_part(aborted, 1, b"1")
    gateway.s3.abort_multipart_upload(**aborted)
    eventually(lambda: not leftovers(gateway.home), ignoring=(FileNotFoundError,))
    gateway.upload_part(expired, 1, b"1")
    gateway.daemon.kill()
    gateway.start(s3='upload_expiry = "1s"\n')
    eventually(lambda: not leftovers(gateway.home), ignoring=(FileNotFoundError,))
    eventually(lambda: "Contents" not in direct.list_objects_v2(Bucket="bucket", Prefix=".godwit/bodies/"))
    with raises_s3_error(404, "NoSuchUpload"):
        gateway.upload_part(expired, 2, b"2")
    assert len(direct.list_multipart_uploads(Bucket="bucket")["Uploads"]) == 1


def test_clients_cannot_address_parts(gateway):
    gateway.upload_part(gateway.start().create_upload("k"), 1, b"secret")
    part = only_part(gateway.home / "dir")
    for method in ("GET", "PUT", "DELETE"):
        key = str(part.relative_to(gateway.home / "dir"))
        assert gateway.send_signed(method, f"/bucket/{key}")[0] == 400
        assert gateway.daemon.request(method, f"{GROUP}/objects/{key}")[0] == 400
    assert "Contents" not in gateway.s3.list_objects_v2(Bucket="bucket", Prefix=".godwit/bodies/")
    assert gateway.daemon.request("GET", f"{GROUP}/objects?prefix=.godwit/bodies/")[1].count(
        part.name.encode()) == 0


def test_daemons_complete_an_upload_once_after_a_restart_of_the_primary(nodes):
    regions, sgp1, nyc3, fra1 = nodes
    upload = fra1.create_upload("k")
    etags = send_parts(fra1, upload)
    regions["sgp1"].stop()
    regions.launch("sgp1")
    regions.wait_healthy()
    target = f"/bucket/k?uploadId={upload['UploadId']}"
    rows = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
                   for number, etag in etags.items())

    def complete(gateway):
        status, body = gateway.send_signed(
            "POST", target, f"<CompleteMultipartUpload>{rows}</CompleteMultipartUpload>",
            {"if-none-match": "*"})
        assert status == 200 and ETAG.strip('"') in str(body), body

    with ThreadPoolExecutor() as pool:
        list(pool.map(complete, (sgp1, nyc3, fra1)))
    assert etag_of(nyc3.get("k")) == etag_of(BODY)
    nyc3.put("k", b"later")
    assert fra1.complete_upload(upload, etags) == ETAG
    assert fra1.get("k") == b"later"


@pytest.mark.parametrize("node", [1, 2], ids=["at-the-primary", "forwarded"])
def test_a_stalled_put_blocks_no_other_put_of_its_key(nodes, node):
    gateway, body = nodes[node], noise(32 * MIB)
    with contextlib.closing(gateway.connect()) as slow:
        # The sockets cannot buffer this much, so the store is reading when the call returns.
        slow.request("PUT", "/bucket/k", body[:-1],
                     {**gateway.sign("PUT", "/bucket/k"), "Content-Length": str(len(body))})
        gateway.put("k", b"quick")
        slow.send(body[-1:])
        assert slow.getresponse().status == 200
    assert gateway.head("k")["ETag"] == etag_of(gateway.get("k")) == etag_of(body)


@pytest.mark.parametrize("is_declined", [False, True])
def test_a_target_streams_a_large_part_whether_or_not_the_primary_accepts_it(nodes, is_declined):
    regions, _, target, _ = nodes
    upload = target.create_upload("k")
    if is_declined:  # The primary's node does not know this access key.
        regions["nyc3"].kill()
        regions.extra["nyc3"] = regions.extra["nyc3"].replace(KEY, "other")
        regions.launch("nyc3")
        regions.wait_healthy()
        target.s3 = client_of(target.endpoint, key="other")
    parts = [noise(9 * MIB), b"rest"]
    etags = {number: target.upload_part(upload, number, part)
             for number, part in enumerate(parts, 1)}
    assert target.complete_upload(upload, etags) == multipart_etag_of(parts)
    assert etag_of(target.get("k")) == etag_of(b"".join(parts))
