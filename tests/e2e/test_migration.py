"""Adopting a MinIO: its buckets' settings, versions and locks, its users, and the report of what is lost."""
import contextlib
import json
import re
import shutil
import subprocess
import threading
import time

import boto3
import botocore.config
import botocore.exceptions
import pytest

from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import client_of, raises_s3_error
from support.memory_s3 import Object, Response
from support.migration import UNTIL, adopt, policy, service_url, statement, when_served, write_iam_export
from support.minio import Minio
from support.plain_files import installed, older_versions
from support.vendors import credentials_of
from support.wait import eventually

LOCK = {"ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 3}}}
RULES = [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]
LONG_KEY = "/".join(["x" * 199] * 5)  # Too long to have older versions in godwit.
DEFAULTS = ["ignored ACLs", "CORS for any origin"]
TAGS = [{"Key": "team", "Value": "web"}]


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
    for body in (b"1", b"2"):
        s3.put_object(Bucket="versioned", Key=LONG_KEY, Body=body)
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


def current_id(s3, bucket, key):
    return s3.head_object(Bucket=bucket, Key=key)["VersionId"]


def test_settings_and_locks_are_imported_and_the_rest_is_reported(daemon, minio, old):
    before = [history(old, name) for name in ("versioned", "locked", "public")]
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))

    # The first response that is not a 503 already has the bucket's protections.
    for key in ("held", "kept a+b"):
        with raises_s3_error(403, "AccessDenied"):
            when_served(s3.delete_object, Bucket="locked", Key=key, VersionId=current_id(old, "locked", key))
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

    assert "versions (1): their keys" in losses(daemon, "versioned")
    assert "aws:UserAgent" in daemon.cli("bucket", "info", "restricted").stdout
    assert losses(daemon, "public") == ""
    assert re.search("enabled, object lock +private", daemon.cli("bucket", "info", "locked").stdout)
    assert re.search("off +public", daemon.cli("bucket", "info", "public").stdout)
    eventually(lambda: "for 'restricted', 'versioned'" in attention(daemon).get("not_imported", ""))

    # A restart neither forgets the report nor imports a setting that an owner has deleted.
    s3.delete_bucket_policy(Bucket="public")
    s3.delete_bucket_cors(Bucket="public")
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

    with raises_s3_error(404, "NoSuchCORSConfiguration"):
        s3.get_bucket_cors(Bucket="public")

    # The current object survives a delete at the other site too.
    s3.delete_object(Bucket="versioned", Key="k")
    eventually(lambda: {b"1", b"2", b"3"} <= {path.read_bytes() for path in older_versions(daemon.home / "new")},
               ignoring=(FileNotFoundError,))

    old.put_object_legal_hold(Bucket="locked", Key="free", LegalHold={"Status": "ON"})
    assert "The import has started" in daemon.cli("bucket", "import", "locked").stdout
    eventually(lambda: s3.head_object(Bucket="locked", Key="free").get("ObjectLockLegalHoldStatus") == "ON")
    # Another import finds no new kind of loss, so the old ones stay accepted.
    daemon.cli("bucket", "import", "versioned", "--accept")
    daemon.cli("bucket", "import", "versioned")
    eventually(lambda: "importing" not in (now := attention(daemon))
               and "for 'public', 'restricted'" in now["not_imported"] and "'versioned'" not in now["not_imported"])
    assert "versions (1): their keys" in losses(daemon, "versioned")


def versions(s3, bucket, page_size=1000):
    """Returns the versions and the delete markers, with the fields that an import preserves."""
    fields = ("Key", "VersionId", "IsLatest", "LastModified", "Size", "ETag")
    pages = s3.get_paginator("list_object_versions").paginate(
        Bucket=bucket, PaginationConfig={"PageSize": page_size}).build_full_result()
    return [[{name: each.get(name) for name in fields} for each in pages.get(kind, [])]
            for kind in ("Versions", "DeleteMarkers")]


def create_history(s3):
    """Fills the bucket "docs". Returns the IDs by the version's body, or by a name for a marker."""
    ids = {"null": "null"}

    def put(key, body, **more):
        ids[body] = s3.put_object(Bucket="docs", Key=key, Body=body.encode(), **more)["VersionId"]

    s3.create_bucket(Bucket="docs")
    for key in ("a", "plain"):
        s3.put_object(Bucket="docs", Key=key, Body=b"null")
    s3.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Enabled"})
    put("a", "a1", ContentType="text/x-old", Metadata={"color": "red"}, Tagging="team=web")
    ids["between"] = s3.delete_object(Bucket="docs", Key="a")["VersionId"]
    for key, body in (("a", "a2"), ("a", "a3"), ("gone ü+", "g1"), ("gone ü+", "g2"), ("one", "o1")):
        put(key, body)
    ids["on top"] = s3.delete_object(Bucket="docs", Key="gone ü+")["VersionId"]
    return ids


def body_of(s3, key, version=None):
    return s3.get_object(Bucket="docs", Key=key, **{"VersionId": version} if version else {})["Body"].read()


def test_older_versions_keep_their_ids_in_every_store(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    large = {"Bucket": "docs", "Key": "large"}
    upload = old.create_multipart_upload(**large)["UploadId"]
    parts = [{"PartNumber": n, "ETag": old.upload_part(**large, UploadId=upload, PartNumber=n,
                                                       Body=bytes([n]) * (5 << 20))["ETag"]} for n in (1, 2)]
    in_parts = old.complete_multipart_upload(**large, UploadId=upload, MultipartUpload={"Parts": parts})
    old.put_object(**large, Body=b"small")
    expected = versions(old, "docs")
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))

    def check():
        when_served(s3.list_object_versions, Bucket="docs")
        assert versions(s3, "docs") == versions(s3, "docs", page_size=2) == expected
        for key, name in (("a", "null"), ("a", "a1"), ("a", "a3"), ("gone ü+", "g2"), ("one", "o1")):
            assert body_of(s3, key, ids[name]) == name.encode()
        assert current_id(s3, "docs", "one") == ids["o1"]
        first = s3.head_object(Bucket="docs", Key="a", VersionId=ids["a1"])
        assert (first["VersionId"], first["ContentType"], first["Metadata"]) == (
            ids["a1"], "text/x-old", {"color": "red"})
        assert s3.get_object_tagging(Bucket="docs", Key="a", VersionId=ids["a1"])["TagSet"] == TAGS
        assert body_of(s3, "large", in_parts["VersionId"]) == b"\1" * (5 << 20) + b"\2" * (5 << 20)
        with raises_s3_error(405, "MethodNotAllowed"):
            body_of(s3, "a", ids["between"])
        with raises_s3_error(404, "NoSuchVersion"):
            body_of(s3, "a", ids["g1"])

    check()
    assert versions(old, "docs") == expected and losses(daemon, "docs") == ""
    rest = s3.list_object_versions(Bucket="docs", KeyMarker="a", VersionIdMarker=ids["a2"])
    assert rest["Versions"][0]["VersionId"] == ids["a1"]

    daemon.wait_settled().stop()
    shutil.rmtree(daemon.data_dir)
    daemon.start(env=credentials_of(minio))
    check()
    daemon.wait_settled().cli("switchover", "new", "--yes")
    check()
    daemon.wait_settled()
    assert versions(old, "docs") == expected

    # A version keeps its ID when it is replaced, and when it becomes current again.
    newer = s3.put_object(Bucket="docs", Key="one", Body=b"o2")["VersionId"]
    assert body_of(s3, "one", ids["o1"]) == b"o1"
    s3.delete_object(Bucket="docs", Key="one", VersionId=newer)
    check()


def test_imported_versions_can_be_changed_and_stay_deleted(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    copied = when_served(s3.copy_object, Bucket="docs", Key="copy",
                         CopySource={"Bucket": "docs", "Key": "a", "VersionId": ids["a1"]})
    assert copied["CopySourceVersionId"] == ids["a1"] and body_of(s3, "copy") == b"a1"
    for name in ("a2", "a3"):
        tags = [{"Key": "name", "Value": name}]
        s3.put_object_tagging(Bucket="docs", Key="a", VersionId=ids[name], Tagging={"TagSet": tags})
        assert s3.get_object_tagging(Bucket="docs", Key="a", VersionId=ids[name])["TagSet"] == tags
    s3.put_object(Bucket="docs", Key="one", Body=b"o2")
    assert body_of(s3, "one", ids["o1"]) == b"o1"

    for key, name in (("a", "a3"), ("a", "null"), ("a", "between"), ("gone ü+", "on top"), ("one", "o1")):
        assert s3.delete_object(Bucket="docs", Key=key, VersionId=ids[name])["VersionId"] == ids[name]
    assert (body_of(s3, "a"), body_of(s3, "gone ü+")) == (b"a2", b"g2")
    remaining = versions(s3, "docs")
    assert [each["VersionId"] for each in remaining[0] if each["Key"] == "a"] == [ids["a2"], ids["a1"]]
    assert remaining[1] == []

    # Another import adds no version, and reports the version that has bypassed godwit.
    old.put_object(Bucket="docs", Key="direct", Body=b"d")
    daemon.cli("bucket", "import", "docs")
    eventually(lambda: losses(daemon, "docs").startswith("later versions (1):"))
    assert [[each for each in kind if each["Key"] != "direct"] for kind in versions(s3, "docs")] == remaining


def test_a_direct_write_does_not_lose_an_imported_version(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    when_served(s3.list_object_versions, Bucket="docs")
    daemon.wait_settled()
    old.put_object(Bucket="docs", Key="one", Body=b"direct")
    assert body_of(s3, "one") == b"direct"
    eventually(lambda: body_of(s3, "one", ids["o1"]) == b"o1", ignoring=[botocore.exceptions.ClientError])
    direct, older = [each["VersionId"] for each in versions(s3, "docs")[0] if each["Key"] == "one"]
    assert (body_of(s3, "one", direct), older) == (b"direct", ids["o1"])


def test_the_locks_of_older_versions_are_enforced(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    old.create_bucket(Bucket="docs", ObjectLockEnabledForBucket=True)
    kept, held, free, _ = (
        {"Bucket": "docs", "Key": "k", "VersionId": old.put_object(Bucket="docs", Key="k", **lock)["VersionId"]}
        for lock in ({"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": UNTIL},
                     {"ObjectLockLegalHoldStatus": "ON"}, {}, {}))
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))

    def check():
        for version in (kept, held):
            with raises_s3_error(403, "AccessDenied"):
                when_served(s3.delete_object, **version)
        assert s3.get_object_retention(**kept)["Retention"] == {"Mode": "COMPLIANCE", "RetainUntilDate": UNTIL}

    check()
    daemon.wait_settled().stop()
    shutil.rmtree(daemon.data_dir)
    daemon.start(env=credentials_of(minio))
    check()
    daemon.wait_settled().cli("switchover", "new", "--yes")
    check()
    s3.put_object_retention(**free, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL})
    with raises_s3_error(403, "AccessDenied"):
        s3.delete_object(**free)
    s3.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    s3.delete_object(**held)
    assert len(versions(s3, "docs")[0]) == 3


def test_an_import_of_versions_survives_crashes(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    expected = versions(old, "docs")
    with FakeS3(upstream=minio.url) as service:
        def crash_at(is_wanted, start):
            """Kills the daemon after MinIO has executed a request, and before the response."""
            executed, killed = threading.Event(), threading.Event()

            def fault(execute):
                execute()
                executed.set()
                killed.wait()

            service.rules[:] = [lambda request: is_wanted(request) and fault]
            result = start()
            eventually(executed.is_set)
            daemon.kill()
            killed.set()
            return result

        def puts(text):
            """Matches the PUT of a segment of the log that contains `text`."""
            return lambda request: request.method == "PUT" and text.encode() in request.body

        def restart():
            daemon.launch(env=credentials_of(minio))

        s3 = crash_at(puts(ids["o1"]), lambda: adopt(daemon, service.url("*"), credentials_of(minio)))
        crash_at(lambda request: request.query.get("versionId") == ids["a1"], restart)
        crash_at(puts(ids["a1"]), restart)

        # The last attempt finds that the credentials may not read one version.
        service.rules[:] = [lambda request: request.query.get("versionId") == "null" and refuse(403, "AccessDenied")]
        daemon.start(env=credentials_of(minio))
        when_served(s3.list_object_versions, Bucket="docs")
        assert versions(old, "docs") == expected
        expected[0] = [each for each in expected[0] if (each["Key"], each["VersionId"]) != ("a", "null")]
        assert versions(s3, "docs") == expected
        assert losses(daemon, "docs") == "versions (1): they cannot be read: AccessDenied"
        assert body_of(s3, "a", ids["a1"]) == b"a1"
        daemon.stop()


def refuse_version(version_id):
    return lambda request: request.query.get("versionId") == version_id and refuse(503, "ServiceUnavailable")


def test_a_direct_write_between_two_attempts_duplicates_no_version(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    with FakeS3(upstream=minio.url) as service:
        service.rules[:] = [refuse_version(ids["a1"])]
        s3 = adopt(daemon, service.url("*"), credentials_of(minio))
        eventually(lambda: any(ids["o1"].encode() in path.read_bytes() for path in daemon.home.glob("new/.godwit/log/*")),
                   ignoring=(FileNotFoundError,))
        # No attempt may reach the key during the direct write; see rare-faults.md for that race.
        is_between_attempts = threading.Event()

        def refuse_listing(request):
            if "versions" not in request.query or request.bucket != "docs":
                return None
            is_between_attempts.set()
            return refuse(503, "ServiceUnavailable")

        service.rules.append(refuse_listing)
        eventually(is_between_attempts.is_set)
        daemon.wait_settled()
        modified = old.head_object(Bucket="docs", Key="one")["LastModified"].timestamp()
        eventually(lambda: time.time() > modified + 1)  # godwit dates adopted objects in seconds.
        old.put_object(Bucket="docs", Key="one", Body=b"direct")
        daemon.cli("jobs", "sync")
        installed(daemon.home / "new/docs/one", b"direct")
        daemon.wait_settled().stop()
        service.rules[:] = []
        daemon.start(env=credentials_of(minio))
        listed = when_served(s3.list_object_versions, Bucket="docs", Prefix="one")["Versions"]
        assert [each["VersionId"] for each in listed[1:]] == [ids["o1"]]
        assert body_of(s3, "one", ids["o1"]) == b"o1"
        daemon.stop()


@pytest.mark.parametrize("successor", ["directory", "service"])
def test_an_import_whose_service_is_lost_stays_closed_until_an_owner_opens_it(daemon, minio, successor, request):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    target, env = None, credentials_of(minio)
    if successor == "service":
        second = Minio(daemon.home / "second")
        request.addfinalizer(second.kill)
        target = service_url(second)
    with FakeS3(upstream=minio.url) as service:
        service.rules[:] = [refuse_version(ids["a1"])]
        adopt(daemon, service.url("*"), env, target)
        eventually(lambda: any(each.query.get("versionId") == ids["a1"] for each in service.requests))
        daemon.wait_settled().cli("switchover", "new", "--yes")
        daemon.stop()
        s3 = adopt(daemon, service.url("*"), env, target, primary="new")

        if successor == "service":
            eventually(lambda: "only the store 'old' can finish the import" in daemon.log())
        eventually(lambda: "'docs'" in attention(daemon).get("importing", ""))
        with raises_s3_error(503, "ServiceUnavailable"):
            s3.list_object_versions(Bucket="docs")
        daemon.cli("bucket", "import", "docs", "--abandon")
        assert losses(daemon, "docs").startswith("versions (unknown): the import was abandoned")
        with raises_s3_error(403, "AccessDenied"):
            s3.delete_object(Bucket="docs", Key="one")
        s3.delete_bucket_policy(Bucket="docs")
        assert body_of(s3, "one") == b"o1"
        daemon.cli("bucket", "import", "docs", "--abandon", expect=4)
        daemon.stop()


@pytest.mark.parametrize("flag", ["true", "false"])
def test_the_public_access_block_of_ceph_is_understood(godwit, minio, old, flag):
    def respond_as_ceph(_execute):
        root = "BlockPublicAccessBlockConfiguration"
        return Response(200, body=f"<{root}><BlockPublicAcls>{flag}</BlockPublicAcls></{root}>".encode())

    with FakeS3(upstream=minio.url) as service:
        service.rules[:] = [lambda request: "publicAccessBlock" in request.query and respond_as_ceph]
        result = godwit("doctor", service.url("*"), "--json", env=credentials_of(minio), expect=1)
    plan = next(each for each in json.loads(result.stdout)["buckets"] if each["name"] == "public")
    assert plan["not_imported"] == []
    assert ("public_access_block" in plan["imported"]) == (flag == "true")


def test_the_versions_of_a_key_can_span_pages_of_the_listing(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    old.create_bucket(Bucket="docs", ObjectLockEnabledForBucket=True)
    held = old.put_object(Bucket="docs", Key="z", ObjectLockLegalHoldStatus="ON")["VersionId"]
    for key in [f"k{n % 33}" for n in range(990)] + ["z"] * 20:
        old.put_object(Bucket="docs", Key=key)
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    with raises_s3_error(403, "AccessDenied"):
        when_served(s3.delete_object, Bucket="docs", Key="z", VersionId=held)
    assert versions(s3, "docs") == versions(old, "docs")


def test_a_suspended_bucket_replaces_only_its_imported_null_versions(daemon, minio):
    old = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    ids = create_history(old)
    old.put_bucket_versioning(Bucket="docs", VersioningConfiguration={"Status": "Suspended"})
    old.delete_object(Bucket="docs", Key="gone ü+")  # Adds a null marker.
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    when_served(s3.list_object_versions, Bucket="docs")
    assert versions(s3, "docs") == versions(old, "docs")
    for key in ("a", "plain"):
        s3.put_object(Bucket="docs", Key=key, Body=b"new")
        assert body_of(s3, key, "null") == b"new"
    assert [each["VersionId"] for each in versions(s3, "docs")[0] if each["Key"] in ("a", "plain")] == [
        "null", ids["a3"], ids["a2"], ids["a1"], "null"]


def test_a_client_that_creates_an_adopted_bucket_does_not_prevent_its_import(daemon, minio, old):
    """rclone and restic create their bucket before the first upload."""
    s3 = adopt(daemon, service_url(minio), credentials_of(minio))
    for name in ("locked", "restricted"):  # The second bucket is empty.
        with contextlib.suppress(s3.exceptions.BucketAlreadyOwnedByYou):
            when_served(s3.create_bucket, Bucket=name)
    with raises_s3_error(403, "AccessDenied"):
        when_served(s3.delete_object, Bucket="locked", Key="held", VersionId=current_id(old, "locked", "held"))
    with raises_s3_error(403, "AccessDenied"):
        when_served(s3.list_objects_v2, Bucket="restricted")


def test_a_dry_run_lists_what_is_lost_and_writes_nothing(godwit, minio, old):
    result = godwit("doctor", service_url(minio), "--json", env=credentials_of(minio), expect=1)
    plans = {each["name"]: each for each in json.loads(result.stdout)["buckets"]}
    assert plans["public"] == {"name": "public", "imported": ["policy", "tagging", *DEFAULTS], "not_imported": []}
    assert plans["locked"]["imported"] == ["versioning", "object lock", *DEFAULTS]
    assert [line.split(":")[0] for line in plans["versioned"]["not_imported"]] == ["lifecycle", "versions (1)"]
    assert plans["locked"]["not_imported"] == []
    assert [line.split(":")[0] for line in plans["restricted"]["not_imported"]] == ["policy", "access"]
    assert "godwit-system" not in [each["Name"] for each in old.list_buckets()["Buckets"]]


@pytest.mark.parametrize("methods, status, code", [
    ("HEAD GET", 400, "InvalidRequest"), ("HEAD GET", 403, "AccessDenied"), ("GET", 403, "InvalidObjectState")],
    ids=["customer_key", "policy", "archived"])
def test_unreadable_objects_are_listed_and_reported_until_they_are_resolved(daemon, methods, status, code):
    with FakeS3() as service:
        objects = service.memory.buckets["bucket"].objects
        unreadable = {key: Object(b"old") for key in ("deleted", "released", "rewritten")}
        objects.update(unreadable, usual=Object(b"old"))
        service.rules.append(lambda request: (
            request.method in methods and request.key in unreadable
            and objects.get(request.key) is unreadable.get(request.key) and refuse(status, code)))
        s3 = adopt(daemon, service.url("*"), CREDENTIALS)

        def copies():
            return {path.name: path.read_bytes() for path in (daemon.home / "new/bucket").iterdir()}

        eventually(lambda: re.search("3 (are )?holes", str(attention(daemon))))
        # A hole is not reported while its copy is being tried again.
        eventually(lambda: daemon.cli("status", expect=None).returncode != 0)
        eventually(lambda: "bucket/released" in daemon.cli("review", expect=None).stdout)
        assert when_served(s3.list_objects_v2, Bucket="bucket")["KeyCount"] == 4

        when_served(s3.delete_object, Bucket="bucket", Key="deleted")
        when_served(s3.put_object, Bucket="bucket", Key="rewritten", Body=b"new")
        del unreadable["released"]

        def is_resolved():
            daemon.cli("jobs", "sync", expect=None)  # Retries the holes without their back-off.
            return not {"holes", "dead_letters"} & attention(daemon).keys()

        eventually(is_resolved)
        eventually(lambda: copies() == {"released": b"old", "rewritten": b"new", "usual": b"old"},
                   ignoring=(FileNotFoundError,))
        daemon.stop()


def test_an_unreadable_object_does_not_block_the_import_of_its_bucket(daemon, minio, old):
    with FakeS3(upstream=minio.url) as service:
        service.rules.append(lambda request: (request.bucket, request.key) == ("versioned", "k")
                             and refuse(400, "InvalidRequest"))
        s3 = adopt(daemon, service.url("*"), credentials_of(minio))
        assert when_served(s3.list_objects_v2, Bucket="versioned")["KeyCount"] == 2
        assert "versions (3): their current objects cannot be read" in losses(daemon, "versioned")
        daemon.stop()


@pytest.mark.quick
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

        # The status shows another import as soon as the command has returned.
        eventually(lambda: "importing" not in attention(daemon))
        refusal[:] = [503, "ServiceUnavailable"]
        daemon.cli("bucket", "import", bucket)
        assert bucket in attention(daemon).get("importing", "")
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
    for line in ("gone: the key is disabled", "root user's own key", "within its imported policy"):
        assert line in report
    assert secret not in report and rights() == {}

    eventually(lambda: "importing" not in attention(daemon))
    imported = daemon.wait_settled().cli("key", "import", "--minio", export, expect=1)
    assert "'short' has fewer than 16" in imported.stderr
    home = ["homes/alice/"]
    assert rights() == {"alice": [home, home, ["homes"], home], "bob": [["*"]] * 4, "carol": [["*"]] * 4,
                        "robot": [home, [], ["homes"], []], "short": [[]] * 4}
    when_served(client_of(endpoint, "bob", secret).list_objects_v2, Bucket=minio.BUCKET)
    for user, bucket in (("alice", "homes"), ("robot", "homes"), ("carol", "secrets")):
        with raises_s3_error(403, "AccessDenied", "imported policy"):
            client_of(endpoint, user, secret).delete_object(Bucket=bucket, Key="alice/k")

    daemon.cli("key", "deny", "bob", "*", "--delete")
    assert "already exists" in daemon.cli("key", "import", "--minio", export, expect=1).stdout
    assert rights()["bob"][2] == []

    whole = export.read_bytes()
    for damaged in (whole[:-30], whole[:80] + bytes(8) + whole[88:]):
        export.write_bytes(damaged)
        assert "invalid IAM export" in daemon.cli("key", "import", "--minio", export, expect=2).stderr


def test_a_key_never_exceeds_a_policy_that_godwit_cannot_enforce(gateway, tmp_path):
    gateway.start(node=f'cluster_secret = "{"5e" * 32}"\n').put("k")
    everything, agent = statement("Allow", "s3:*", "*"), {"StringLike": {"aws:UserAgent": "Boto*"}}
    policies = {
        "omitted": [statement("Allow", "s3:PutObject", "*"), statement("Allow", "s3:*", "*", Condition=agent)],
        "widened": [everything, statement("Deny", "s3:GetObject", "*", Condition=agent)],
        "versions": [everything, statement("Deny", "s3:GetObjectVersion", "*")],
        "negated": [everything, {"Effect": "Deny", "NotAction": "s3:Put*", "Resource": "arn:aws:s3:::bucket/k"}]}
    account = {"secretKey": "a-secret-of-sufficient-length", "status": "enabled"}
    write_iam_export(tmp_path / "iam.zip", policies={name: {"Statement": each} for name, each in policies.items()},
                     users=dict.fromkeys(policies, account), svcaccts={"orphan": {**account, "parent": "root"}},
                     user_mappings={name: {"policy": name} for name in policies})
    report = gateway.daemon.cli("key", "import", "--minio", tmp_path / "iam.zip", expect=1).stdout
    assert re.search("NOT IMPORTED +orphan: .* --root-user", report)
    gateway.crash_and_restart()
    options = {"endpoint_url": gateway.endpoint, "region_name": "us-east-1",
               "config": botocore.config.Config(proxies={})}
    for name in policies:
        assert re.search(f"DIFFERS +{name}: ", report)
        own = client_of(gateway.endpoint, name, account["secretKey"])
        when_served(own.put_object, Bucket="bucket", Key="other")
        sts = boto3.client("sts", aws_access_key_id=name, aws_secret_access_key=account["secretKey"], **options)
        issued = sts.assume_role(RoleArn="arn:xxx:xxx:xxx:xxxx", RoleSessionName="job")["Credentials"]
        session = boto3.client("s3", aws_access_key_id=issued["AccessKeyId"], aws_session_token=issued["SessionToken"],
                               aws_secret_access_key=issued["SecretAccessKey"], **options)
        for s3 in (own, session):
            with raises_s3_error(403, "AccessDenied", "imported policy"):
                s3.get_object(Bucket="bucket", Key="k")


def test_a_minio_with_chosen_origins_is_opened_to_no_page_and_by_no_acl(daemon, tool, request):
    tool("minio")
    minio = Minio(daemon.home / "old", {"MINIO_API_CORS_ALLOW_ORIGIN": "https://app.example.com"})
    request.addfinalizer(minio.kill)
    s3, bucket = adopt(daemon, service_url(minio), credentials_of(minio)), {"Bucket": minio.BUCKET}
    with raises_s3_error(404, "NoSuchCORSConfiguration"):
        when_served(s3.get_bucket_cors, **bucket)
    assert "cors_allow_origin" in losses(daemon, minio.BUCKET)
    s3.put_object(**bucket, Key="put", ACL="public-read")
    s3.copy_object(**bucket, Key="copy", CopySource=f"{minio.BUCKET}/put", ACL="public-read")
    anyone = client_of(s3.meta.endpoint_url, signature_version=botocore.UNSIGNED)
    for key in ("put", "copy"):
        with raises_s3_error(403, "AccessDenied"):
            anyone.get_object(**bucket, Key=key)
    daemon.stop()
