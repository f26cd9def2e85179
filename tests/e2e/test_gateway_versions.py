"""S3 versioning and object lock, through boto3, mc and godwit's own commands."""
import datetime
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE, break_store
from support.gateway import (KEY, KEY_SECTION, MIB, SECRET, Gateway, b64, client_of, noise,
                             raises_s3_error, with_each_primary)
from support.plain_files import installed, older_versions
from support.regions import REGIONS, Regions
from support.wait import DEFAULT_TIMEOUT, eventually

K = {"Bucket": "bucket", "Key": "k"}
FUTURE = datetime.datetime(2140, 1, 1, tzinfo=datetime.timezone.utc)
COMPLIANCE = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": FUTURE}


def enable_lock(gateway):
    gateway.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    gateway.s3.put_object_lock_configuration(
        Bucket="bucket", ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    return gateway.s3


def versions(gateway):
    return gateway.s3.list_object_versions(Bucket="bucket").get("Versions", [])


def assert_locked(gateway, version):
    with raises_s3_error(403, "AccessDenied", "locked"):
        gateway.s3.delete_object(**K, VersionId=version, BypassGovernanceRetention=True)


@with_each_primary
@pytest.mark.quick
def test_a_version_keeps_its_identity_when_it_is_replaced_and_promoted(gateway):
    s3, parts = enable_lock(gateway.start()), [noise(5 * MIB), b"end"]
    gateway.upload("k", parts, Metadata={"color": "red"}, **COMPLIANCE)
    [first] = versions(gateway)
    second = gateway.put("k", b"2")["VersionId"]
    marker = s3.delete_object(**K)["VersionId"]
    with raises_s3_error(405, "MethodNotAllowed"):
        gateway.get("k", VersionId=marker)
    assert gateway.get("k", VersionId=first["VersionId"], Range="bytes=-3") == b"end"
    third = s3.copy_object(**K, CopySource={**K, "VersionId": second})["VersionId"]
    assert gateway.get("k") == b"2"
    result = s3.delete_objects(Bucket="bucket", Delete={"Objects": [
        {"Key": "k", "VersionId": each} for each in (first["VersionId"], second, marker, third)]})
    assert [error["VersionId"] for error in result["Errors"]] == [first["VersionId"]]
    assert versions(gateway) == [first]
    head = gateway.head("k")
    assert (head["Metadata"]["color"], head["ObjectLockRetainUntilDate"]) == ("red", FUTURE)
    gateway.assert_replicated("k", b"".join(parts), first["ETag"])


def test_versions_and_locks_of_a_hot_key_survive_a_failover(gateway):
    s3 = enable_lock(gateway.start(group='mode = "semi_sync"\n', failover=True))
    with ThreadPoolExecutor(4) as pool:
        ids = list(pool.map(lambda i: gateway.put("k", b"%d" % i, **COMPLIANCE)["VersionId"],
                            range(12)))
    break_store(gateway.home / "dir")
    eventually(lambda: gateway.daemon.status()["primary"] != "dir")
    for i, version in enumerate(ids):
        assert_locked(gateway, version)
        s3.put_object_legal_hold(**K, VersionId=version, LegalHold={"Status": "ON"})
        assert gateway.get("k", VersionId=version) == b"%d" % i


def file_of(gateway, store, body):
    """Returns the file of an older version."""
    root = gateway.home / store
    gateway.daemon.wait_settled()
    return eventually(lambda: [path for path in older_versions(root) if path.read_bytes() == body],
                      ignoring=(FileNotFoundError,))[0]


def test_a_locked_version_outlives_commands_direct_deletes_and_data_dir(gateway):
    s3, daemon = enable_lock(gateway.start()), gateway.daemon
    version = gateway.put("k", b"precious")["VersionId"]
    s3.put_object_retention(**K, Retention={"Mode": "COMPLIANCE", "RetainUntilDate": FUTURE})
    assert daemon.request("DELETE", f"{GROUP}/objects/k")[0] in (200, 204)
    daemon.put("k", b"new")
    for store in ("dir", "dir2"):
        file_of(gateway, store, b"precious").unlink()
    assert gateway.get("k", VersionId=version) == b"precious"
    daemon.cli("jobs", "repair", "dir2")
    installed(file_of(gateway, "dir2", b"precious"))
    before = [(each["VersionId"], each["LastModified"]) for each in versions(gateway)]
    daemon.stop()
    shutil.rmtree(daemon.data_dir)
    gateway.start()
    assert [(each["VersionId"], each["LastModified"]) for each in versions(gateway)] == before
    assert_locked(gateway, version)


def test_locked_versions_outlive_direct_overwrites_while_data_dir_is_lost(gateway):
    gateway.start().put("k", b"null version")
    gateway.put("equal", b"same")
    s3 = enable_lock(gateway)
    for key in ("k", "equal"):
        s3.put_object_legal_hold(Bucket="bucket", Key=key, LegalHold={"Status": "ON"})
    older = gateway.put("other", b"older version", **COMPLIANCE)["VersionId"]
    gateway.put("other")
    older_file = file_of(gateway, "dir", b"older version")
    gateway.daemon.stop()
    shutil.rmtree(gateway.daemon.data_dir)
    for path in (gateway.home / "dir/k", gateway.home / "dir/equal", older_file):
        path.unlink()
        path.write_bytes(b"same")
    gateway.start()
    # A start needs no scan, and equal bytes are no new version. The other program's object becomes
    # a version, or goes to review if the replayed put of "k" still awaits its install.
    gateway.daemon.cli("jobs", "sync")

    def has_kept_both():
        sizes = sorted(each["Size"] for each in versions(gateway))
        review = gateway.daemon.cli("review", expect=(0, 1)).stdout
        return sizes == ([1, 4, 12, 13] if re.search(r" 4 B +conflict/\S+/k ", review) else [1, 4, 4, 12, 13]) and (
            gateway.get("k", VersionId="null") == b"null version")

    eventually(has_kept_both)
    assert gateway.get("other", VersionId=older) == b"older version"
    assert_locked(gateway, "null")


def test_a_linked_version_survives_an_edit_of_its_key_in_place(gateway):
    s3, body, path = gateway.start().s3, b"precious" * 100_000, gateway.home / "dir/k"
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    version = gateway.put("k", body)["VersionId"]
    with path.open("rb") as original:
        marker = s3.delete_object(**K)["VersionId"]
        eventually(lambda: not path.exists())
        s3.delete_object(**K, VersionId=marker)
        assert os.fstat(original.fileno()).st_ino == installed(path).stat().st_ino
    gateway.daemon.wait_settled()
    with path.open("r+b") as file:
        file.write(b"edited")
    gateway.put("k", b"next")
    assert gateway.get("k", VersionId=version) == body


@pytest.mark.parametrize("change", ["touch", "cp -r"])
@pytest.mark.parametrize("stores", ["plain", "encrypted", "two"])
def test_only_the_bytes_decide_whether_a_touched_file_is_its_version(gateway, stores, change):
    names = ["dir", "dir2"] if stores == "two" else ["dir"]
    gateway.stores = {name: gateway.stores[name] for name in names}
    if stores == "encrypted":
        keys = gateway.home / "keys"
        keys.touch(mode=0o600)
        keys.write_text(f"one {b64(noise(32))}\n")
        gateway.stores["dir"] += f"?encryption_key_file={keys}"
    s3 = gateway.start(group="").s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    # In an encrypted store, the ETag of a streamed body without an MD5 depends on the mtime.
    s3.meta.events.register("before-sign.s3.PutObject",
                            lambda request, **_: request.headers.__delitem__("Content-MD5"))
    bodies = [b"", b"small", noise(9 * MIB)]
    intact = {gateway.put("k", body, Metadata={"a": "b"})["VersionId"]: body for body in bodies}
    edited = gateway.put("k", noise(300_000))["VersionId"]
    s3.delete_object(**K)
    before = versions(gateway)
    gateway.daemon.wait_settled()
    for offset in (150_000, 150_016):  # the second edit must not fill the hole that the first left
        gateway.daemon.stop()
        for root in (gateway.home / name for name in names):
            [path] = [each for each in older_versions(root) if 300_000 <= each.stat().st_size < MIB]
            with path.open("r+b") as file:
                file.seek(offset)
                file.write(b"edited in place")
            if change == "touch":
                for path in older_versions(root):
                    os.utime(path, (offset, offset))
            else:
                subprocess.run(["cp", "-r", root.rename(f"{root}-{offset}"), root], check=True)
        gateway.daemon.start()  # a target with a hole never counts as caught up
        gateway.s3 = client_of(gateway.endpoint)
        for version, body in intact.items():
            got = gateway.s3.get_object(**K, VersionId=version)
            assert (got["Body"].read(), got["Metadata"]) == (body, {"a": "b"})
        with pytest.raises(gateway.s3.exceptions.ClientError, match="Unavailable|InternalError"):
            gateway.get("k", VersionId=edited, Range="bytes=150000-150100")
        assert versions(gateway) == before


def test_a_forged_file_in_one_store_does_not_replace_a_locked_version(gateway):
    enable_lock(gateway.start())
    older, current = (gateway.put("k", b"precious", **COMPLIANCE)["VersionId"] for _ in range(2))
    older_file = file_of(gateway, "dir", b"precious")
    gateway.daemon.stop()
    for path in (gateway.home / "dir/k", older_file):
        metadata = os.getxattr(path, "user.godwit") if os.listxattr(path) else b""
        path.unlink()
        path.write_bytes(b"forged")
        os.setxattr(path, "user.godwit", metadata)  # Has the ID of the genuine body.
    gateway.start()
    for version in (older, current):
        assert gateway.get("k", VersionId=version) == b"precious"
        assert_locked(gateway, version)


@pytest.mark.quick
def test_an_inner_bucket_inherits_the_default_retention(gateway):
    s3 = gateway.start(extra='[s3.buckets.inner]\ngroup = "g"\nprefix = "in/"\n').s3
    default = {"Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    for bucket, rule in (("bucket", default), ("inner", {})):
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        s3.put_object_lock_configuration(
            Bucket=bucket, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled", **rule})
    gateway.put("in/k")
    assert gateway.head("in/k")["ObjectLockMode"] == "COMPLIANCE"


def test_all_regions_agree_on_versions_and_locks(make_daemon, etcd):
    regions = Regions(make_daemon)
    sgp1, nyc3, fra1 = gateways = [Gateway(regions[region]) for region in REGIONS]
    for region, each in zip(REGIONS, gateways):
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{each.port}"\n'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
        each.s3 = client_of(each.endpoint)
    regions.start(etcd, group='mode = "semi_sync"\nfailover_detection_window = "20s"\n'
                  + SLOW_PRIMARY_TOLERANCE)
    enable_lock(nyc3)
    first = fra1.put("k", b"1", **COMPLIANCE)["VersionId"]
    second = nyc3.put("k", b"2")["VersionId"]
    assert [each["VersionId"] for each in versions(fra1)] == [second, first]
    assert versions(sgp1) == versions(nyc3)
    assert_locked(nyc3, first)
    fra1.s3.delete_object(**K, VersionId=second)
    assert (nyc3.get("k"), nyc3.head("k")["VersionId"]) == (b"1", first)


def test_a_group_without_a_primary_has_only_null_versions(gateway):
    gateway.start(topology="multi_primary").put("k")
    for call in (lambda: enable_lock(gateway), lambda: gateway.put("k", **COMPLIANCE)):
        with raises_s3_error(501, "NotImplemented", "primary"):
            call()
    assert [each["VersionId"] for each in versions(gateway)] == ["null"]
    gateway.s3.delete_object(**K, VersionId="null")
    assert versions(gateway) == []


def test_a_conditional_delete_checks_the_version_that_it_names(gateway):
    enable_lock(gateway.start())
    target = "/bucket/k?versionId=" + gateway.put("k", b"1")["VersionId"]
    gateway.put("k", b"22")
    for size, status in (("2", 412), ("one", 400), ("1", 204), ("2", 204)):
        assert gateway.send_signed("DELETE", target, None, {"x-amz-if-match-size": size})[0] == status
    assert [each["Size"] for each in versions(gateway)] == [2]


def test_mc_manages_retention_and_legal_holds(gateway, tool):
    gateway.start(s3='new_buckets_in = "g"\n')

    def mc(*arguments):
        return subprocess.run([tool("mc"), "--config-dir", gateway.home / "mc", *arguments],
                              check=True, stdout=subprocess.PIPE, text=True,
                              timeout=DEFAULT_TIMEOUT).stdout

    mc("alias", "set", "s3", gateway.endpoint, KEY, SECRET, "--api", "S3v4")
    mc("mb", "--with-lock", "s3/bucket")
    mc("retention", "set", "--default", "governance", "1d", "s3/bucket")
    version = gateway.put("k")["VersionId"]
    assert "GOVERNANCE" in mc("retention", "info", "s3/bucket/k")
    mc("retention", "set", "governance", "2d", "s3/bucket/k")
    with pytest.raises(subprocess.CalledProcessError):
        mc("rm", "--version-id", version, "s3/bucket/k")
    mc("legalhold", "set", "s3/bucket/k")
    mc("retention", "clear", "s3/bucket/k")
    assert_locked(gateway, version)
    mc("legalhold", "clear", "s3/bucket/k")
    mc("rm", "s3/bucket/k")
    with raises_s3_error(409, "BucketNotEmpty"):
        gateway.s3.delete_bucket(Bucket="bucket")
    mc("rm", "--versions", "--force", "s3/bucket/k")
    mc("rb", "s3/bucket")
    mc("mb", "s3/bucket")
    assert "VersionId" not in gateway.put("k")


def test_a_restored_object_has_the_latest_tags_of_its_version(gateway):
    gateway.start(group='mode = "sync"\nkeep_versions = "30d"\n')
    gateway.put("k", b"salaries", Tagging="public=yes")
    gateway.s3.delete_object_tagging(**K)
    gateway.s3.delete_object(**K)
    [version] = gateway.daemon.get_json(f"{GROUP}/versions?key=k")["versions"]
    gateway.daemon.cli("restore", "k", "--version", version["id"])
    assert gateway.get("k") == b"salaries"
    assert gateway.s3.get_object_tagging(**K)["TagSet"] == []
