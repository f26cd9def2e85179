"""`godwit review` restores and drops the writes that a failover has set aside."""
from support.diverged import lost_in_a_failover
from support.wait import eventually


def contents(s3, bucket):
    keys = [each["Key"] for each in s3.list_objects_v2(Bucket=bucket).get("Contents", [])]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def test_one_bucket_is_restored_and_another_dropped(gateway):
    gateway.stores = {name: f"file://{gateway.home / name}" for name in "ab"}
    gateway.start("a", s3='new_buckets_in = "g"\n', node='cluster_secret = "0123456789abcdef"\n')
    s3, daemon = gateway.s3, gateway.daemon
    s3.create_bucket(Bucket="photos", ObjectLockEnabledForBucket=True)
    s3.create_bucket(Bucket="repo")
    s3.put_object(Bucket="photos", Key="deleted", Body=b"old")
    with lost_in_a_failover(daemon):
        s3.put_object(Bucket="photos", Key="may/1", Body=b"first")
        lost = s3.put_object(Bucket="photos", Key="may/1", Body=b"lost", Metadata={"by": "me"},
                             ServerSideEncryption="AES256", ObjectLockLegalHoldStatus="ON")
        s3.put_object(Bucket="photos", Key="changed", Body=b"lost")
        s3.delete_object(Bucket="photos", Key="deleted")
        s3.put_object(Bucket="repo", Key="pack", Body=b"lost")
    s3.put_object(Bucket="photos", Key="changed", Body=b"later")
    eventually(lambda: "set aside 5 writes" in daemon.cli("status", expect=None).stdout)
    rows = [line.split()[1:5] for line in daemon.cli("review", expect=1).stdout.splitlines()]
    assert rows[1:3] == [["photos/", "3", "1", "1"], ["repo/", "1", "0", "0"]]

    restore = ("review", "restore", "--prefix", "photos/")
    plan = daemon.cli(*restore, "--dry-run", expect=1).stdout
    assert [line.split()[0] for line in plan.splitlines()] == ["would_restore"] * 2 + ["kept"] * 2
    assert contents(s3, "photos") == {"changed": b"later", "deleted": b"old"}
    daemon.cli(*restore, expect=1)
    assert contents(s3, "photos") == {"changed": b"later", "deleted": b"old", "may/1": b"lost"}
    restored = s3.head_object(Bucket="photos", Key="may/1")
    assert (restored["Metadata"], restored["ObjectLockLegalHoldStatus"]) == ({"by": "me"}, "ON")
    assert restored["ETag"] == lost["ETag"] and restored["VersionId"] != lost["VersionId"]
    assert len(s3.list_object_versions(Bucket="photos", Prefix="may/")["Versions"]) == 2

    daemon.cli(*restore, "--deletes", expect=1)
    daemon.cli("review", "overwrite", "photos/changed", "--yes")
    daemon.cli("review", "drop", "--prefix", "repo/", "--yes")
    assert contents(s3, "photos") == {"changed": b"lost", "may/1": b"lost"}
    assert contents(s3, "repo") == {}
    eventually(lambda: daemon.status()["set_aside"] == 0)
