"""Adopting a MinIO: its buckets' settings and locks, its users, and the report of what is lost."""
import contextlib
import datetime
import json
import subprocess

import botocore.exceptions
import pytest

from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import KEY_SECTION, client_of, raises_s3_error
from support.ports import reserve_port
from support.vendors import credentials_of
from support.wait import eventually

UNTIL = datetime.datetime(2090, 1, 1, tzinfo=datetime.timezone.utc)
LOCK = {"ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}}
RULES = [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]
TAGS = [{"Key": "team", "Value": "web"}]


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def statement(effect, action, resource, **more):
    return {"Effect": effect, "Action": action, "Resource": f"arn:aws:s3:::{resource}", **more}


def service_url(minio):
    return f"s3://*?endpoint={minio.url}"


def adopt(daemon, url, env):
    """Starts a daemon in front of the service at `url`, and returns an S3 client of that daemon."""
    port = reserve_port()
    daemon.configure(stores={"old": url, "new": f"file://{daemon.home}/new"},
                     node='cluster_secret = "0123456789abcdef0123456789abcdef"\n',
                     extra=f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "g"\n{KEY_SECTION}')
    daemon.start(env=env)
    return client_of(f"http://127.0.0.1:{port}")


def when_served(call, **arguments):
    """Repeats a request while it gets 503, and returns the first other response."""
    def attempt():
        try:
            return call(**arguments)
        except botocore.exceptions.ClientError as error:
            if error.response["ResponseMetadata"]["HTTPStatusCode"] != 503:
                raise
            return None
    return eventually(attempt)


def attention(daemon):
    return {each["kind"]: each["message"] for each in daemon.get_json("/api/v1/groups/g")["attention"]}


def losses(daemon, bucket):
    return "\n".join(daemon.get_json(f"/api/v1/buckets/{bucket}")["not_imported"])


@pytest.fixture
def old(minio):
    """A client of a MinIO with a versioned, a locked, a public and a restricted bucket."""
    s3 = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    for name in ("versioned", "public", "restricted"):
        s3.create_bucket(Bucket=name)
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    for body in (b"1", b"2", b"3"):
        s3.put_object(Bucket="versioned", Key="k", Body=body)
    s3.put_bucket_lifecycle_configuration(Bucket="versioned", LifecycleConfiguration={"Rules": RULES})

    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket="locked", Key="free", Body=b"f")
    s3.put_object(Bucket="locked", Key="held", Body=b"h", ObjectLockLegalHoldStatus="ON")
    s3.put_object(Bucket="locked", Key="kept a+b", Body=b"k", ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate=UNTIL)
    s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=LOCK)

    s3.put_object(Bucket="public", Key="k", Body=b"p")
    s3.put_bucket_tagging(Bucket="public", Tagging={"TagSet": TAGS})
    s3.put_bucket_policy(Bucket="public", Policy=policy(
        statement("Allow", "s3:GetObject", "public/*", Principal="*")))
    s3.put_bucket_policy(Bucket="restricted", Policy=policy(
        statement("Deny", "s3:GetObject", "restricted/*", Principal="*",
                  Condition={"StringLike": {"aws:UserAgent": "crawler*"}})))
    return s3


def history(s3, bucket):
    listed = s3.list_object_versions(Bucket=bucket)
    return listed.get("Versions"), listed.get("DeleteMarkers")


def test_settings_and_locks_are_imported_and_the_rest_is_reported(daemon, minio, old):
    before = [history(old, name) for name in ("versioned", "locked", "public")]
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))

    # The first response that is not a 503 already has the bucket's protections.
    for key in ("held", "kept a+b"):
        with raises_s3_error(403, "AccessDenied"):
            when_served(s3.delete_object, Bucket="locked", Key=key, VersionId="null")
    assert s3.get_object_lock_configuration(Bucket="locked")["ObjectLockConfiguration"] == LOCK
    assert s3.get_object_retention(Bucket="locked", Key="kept a+b")["Retention"] == {
        "Mode": "COMPLIANCE", "RetainUntilDate": UNTIL}
    assert "ObjectLockMode" not in s3.head_object(Bucket="locked", Key="free")
    assert when_served(s3.get_bucket_versioning, Bucket="versioned")["Status"] == "Enabled"
    assert s3.get_bucket_lifecycle_configuration(Bucket="versioned")["Rules"] == RULES
    assert when_served(s3.get_bucket_tagging, Bucket="public")["TagSet"] == TAGS
    assert s3.get_bucket_policy_status(Bucket="public")["PolicyStatus"]["IsPublic"]
    with raises_s3_error(403, "AccessDenied"):
        when_served(s3.list_objects_v2, Bucket="restricted")
    assert [history(old, name) for name in ("versioned", "locked", "public")] == before

    assert "older versions (2)" in losses(daemon, "versioned")
    assert "aws:UserAgent" in daemon.cli("bucket", "info", "restricted").stdout
    assert losses(daemon, "public") == ""
    eventually(lambda: "'locked', 'restricted', 'versioned'" in attention(daemon).get("not_imported", ""))
    daemon.cli("bucket", "import", "locked", "--accept")

    # A restart neither forgets the report nor imports a setting that an owner has deleted.
    s3.delete_bucket_policy(Bucket="public")
    s3.delete_bucket_policy(Bucket="restricted")
    daemon.stop()
    daemon.start(env=credentials_of(minio))
    eventually(lambda: "for 'restricted', 'versioned'" in attention(daemon).get("not_imported", ""))
    when_served(s3.list_objects_v2, Bucket="restricted")
    assert not s3.get_bucket_policy_status(Bucket="public")["PolicyStatus"]["IsPublic"]

    # Nor does another import make the bucket public again.
    daemon.cli("bucket", "import", "public")
    eventually(lambda: "only the first import" in losses(daemon, "public"))
    assert not s3.get_bucket_policy_status(Bucket="public")["PolicyStatus"]["IsPublic"]

    # The current object survives a delete at the other site too.
    s3.delete_object(Bucket="versioned", Key="k")
    daemon.wait_settled()
    assert [path.read_bytes() for path in (daemon.home / "new/.godwit/versions/versioned").rglob("*")
            if path.is_file() and path.stat().st_size == 1] == [b"3"]

    old.put_object_legal_hold(Bucket="locked", Key="free", LegalHold={"Status": "ON"})
    s3.put_object(Bucket="locked", Key="counted-by-the-next-import", Body=b"")
    assert "The import has started" in daemon.cli("bucket", "import", "locked").stdout
    eventually(lambda: s3.head_object(Bucket="locked", Key="free").get("ObjectLockLegalHoldStatus") == "ON")
    # That import has found no new kind of loss, so the old ones stay accepted.
    daemon.cli("bucket", "import", "versioned", "--accept")
    eventually(lambda: "importing" not in (now := attention(daemon))
               and "for 'public', 'restricted'" in now["not_imported"] and "'versioned'" not in now["not_imported"])


def test_a_client_that_creates_an_adopted_bucket_does_not_prevent_its_import(daemon, minio, old):
    """rclone and restic create their bucket before the first upload."""
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    for name in ("locked", "restricted"):  # The second bucket is empty.
        with contextlib.suppress(s3.exceptions.BucketAlreadyOwnedByYou):
            when_served(s3.create_bucket, Bucket=name)
    with raises_s3_error(403, "AccessDenied"):
        when_served(s3.delete_object, Bucket="locked", Key="held", VersionId="null")
    with raises_s3_error(403, "AccessDenied"):
        when_served(s3.list_objects_v2, Bucket="restricted")


def test_a_dry_run_lists_what_is_lost_and_writes_nothing(godwit, minio, old):
    result = godwit("doctor", service_url(minio), "--json", env=credentials_of(minio), expect=1)
    plans = {each["name"]: each for each in json.loads(result.stdout)["buckets"]}
    assert plans["public"] == {"name": "public", "imported": ["policy", "tagging"], "not_imported": []}
    assert plans["locked"]["imported"] == ["versioning", "object lock"]
    assert [line.split(":")[0] for line in plans["versioned"]["not_imported"]] == [
        "older versions (2)", "version IDs (1)", "lifecycle"]
    assert [line.split(":")[0] for line in plans["restricted"]["not_imported"]] == ["policy", "access"]
    assert "godwit-system" not in [each["Name"] for each in old.list_buckets()["Buckets"]]


def test_a_bucket_waits_for_its_import_unless_the_service_refuses_for_good(daemon):
    with FakeS3() as service:
        bucket = next(iter(service.memory.buckets))
        refusal = [503, "ServiceUnavailable"]
        service.rules.append(lambda request: "object-lock" in request.query and refuse(*refusal))
        s3 = adopt(daemon, service.url("*"), CREDENTIALS)
        eventually(lambda: bucket in attention(daemon).get("importing", ""))
        with raises_s3_error(503, "ServiceUnavailable", "being imported"):
            s3.delete_object(Bucket=bucket, Key="k")
        when_served(s3.create_bucket, Bucket="fresh")
        s3.put_object(Bucket="fresh", Key="k", Body=b"1")

        # A key that may not read a setting gets a working bucket and a report.
        refusal[:] = [403, "AccessDenied"]
        when_served(s3.delete_object, Bucket=bucket, Key="k")
        assert "object-lock: cannot be read" in losses(daemon, bucket)
        daemon.stop()


def test_users_are_imported_without_gaining_rights(daemon, minio, tool, tmp_path):
    host = minio.url.replace("//", f"//{minio.ACCESS_KEY}:{minio.SECRET_KEY}@")
    secret = "a-secret-of-sufficient-length"

    def admin(*arguments):
        subprocess.run([tool("mc"), "admin", *arguments], cwd=tmp_path, check=True, capture_output=True,
                       env={"HOME": str(tmp_path), "MC_HOST_old": host})

    documents = {
        "home": policy(statement("Allow", ["s3:GetObject", "s3:PutObject"], "homes/${aws:username}/*"),
                       statement("Allow", "s3:ListBucket", "homes",
                                 Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}}),
                       statement("Allow", "s3:DeleteObject", "homes/*.tmp")),
        "limited": policy(statement("Allow", "s3:*", "*"), statement("Deny", "s3:*", "secrets/*")),
        "reader": policy(statement("Allow", ["s3:GetObject", "s3:DeleteObject"], "homes/*"))}
    for name, document in documents.items():
        (tmp_path / name).write_text(document)
    for user in ("alice", "bob", "carol", "gone"):
        admin("user", "add", "old", user, secret)
    admin("user", "add", "old", "short", "12345678")
    admin("user", "disable", "old", "gone")
    for name, user in (("home", "alice"), ("limited", "carol")):
        admin("policy", "create", "old", name, name)
        admin("policy", "attach", "old", name, "--user", user)
    admin("group", "add", "old", "staff", "bob")
    admin("policy", "attach", "old", "readwrite", "--group", "staff")
    admin("user", "svcacct", "add", "old", "alice", "--access-key", "robot", "--secret-key", secret,
          "--policy", "reader")
    admin("cluster", "iam", "export", "old")
    export = tmp_path / "old-iam-info.zip"
    endpoint = adopt(daemon, service_url(minio), credentials_of(minio)).meta.endpoint_url

    def rights():
        return {key["name"]: [key[right] for right in ("read", "write", "delete", "list")]
                for key in daemon.get_json("/api/v1/keys")["keys"] if not key["configured"]}

    report = daemon.cli("key", "import", "--minio", export, "--dry-run", expect=1).stdout
    for line in ("gone: the key is disabled", "'limited' has a Deny", "'homes/*.tmp'"):
        assert line in report
    assert secret not in report and rights() == {}

    eventually(lambda: "importing" not in attention(daemon))
    imported = daemon.wait_settled().cli("key", "import", "--minio", export, expect=1)
    assert "'short' has fewer than 16" in imported.stderr
    home = ["homes/alice/"]
    assert rights() == {"alice": [home, home, [], home], "bob": [["*"]] * 4, "carol": [[]] * 4,
                        "robot": [home, [], [], []], "short": [[]] * 4}
    when_served(client_of(endpoint, "bob", secret).list_objects_v2, Bucket=minio.BUCKET)

    daemon.cli("key", "deny", "bob", "*", "--delete")
    assert "already exists" in daemon.cli("key", "import", "--minio", export, expect=1).stdout
    assert rights()["bob"][2] == []

    whole = export.read_bytes()
    for damaged in (whole[:-30], whole[:80] + bytes(8) + whole[88:]):
        export.write_bytes(damaged)
        assert "invalid IAM export" in daemon.cli("key", "import", "--minio", export, expect=2).stderr
