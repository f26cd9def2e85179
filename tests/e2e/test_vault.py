"""The vault of docs/guides/ransomware.md, on a real MinIO server."""
import contextlib
import datetime
import json
import re
import shutil
import signal
import subprocess

import botocore.exceptions
import pytest

from support.commands import assert_error, read_tree, run_tool, summary, write_file
from support.gateway import client_of, raises_s3_error
from support.ports import reserve_port
from support.serving import client_for, serving, wait_until_well

VAULT, KEY, SECRET = "my-vault", "godwit", "the-secret-of-godwit"
LOCK = {"ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}}
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [{
    "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::site/*"}]})


@pytest.fixture
def vault(godwit, minio, tool, pytestconfig, monkeypatch):
    """Creates the vault, and gives godwit a key with the guide's policy. Returns a client."""
    admin = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    admin.create_bucket(Bucket=VAULT, ObjectLockEnabledForBucket=True)
    guide = (pytestconfig.rootpath / "docs/guides/ransomware.md").read_text(encoding="utf-8")
    write_file(godwit.home / "policy.json", re.search(r"(?s)```json(.*?)```", guide)[1].encode())
    monkeypatch.setenv("MC_HOST_minio",
                       minio.url.replace("//", f"//{minio.ACCESS_KEY}:{minio.SECRET_KEY}@"))
    run_tool(godwit, tool("mc"), "admin", "user", "svcacct", "add", "minio", minio.ACCESS_KEY,
             "--access-key", KEY, "--secret-key", SECRET, "--policy", "policy.json")
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    monkeypatch.delenv("AWS_SESSION_TOKEN", raising=False)
    s3 = client_of(minio.url, KEY, SECRET)
    # Without a retention, as after its end, the policy alone must protect a version.
    old = s3.put_object(Bucket=VAULT, Key="old", Body=b"x")["VersionId"]
    with raises_s3_error(403, "AccessDenied"):
        s3.delete_object(Bucket=VAULT, Key="old", VersionId=old)
    admin.delete_object(Bucket=VAULT, Key="old", VersionId=old)
    admin.put_object_lock_configuration(Bucket=VAULT, ObjectLockConfiguration=LOCK)
    return s3


def versions_in(s3, bucket):
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
    return [each for page in pages
            for each in page.get("Versions", []) + page.get("DeleteMarkers", [])]


def upload_in_parts(s3, bucket, key, *sizes):
    upload = {"Bucket": bucket, "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    parts = [{"PartNumber": number,
              "ETag": s3.upload_part(PartNumber=number, Body=b"p" * size, **upload)["ETag"]}
             for number, size in enumerate(sizes, 1)]
    s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)


def fill(s3):
    s3.create_bucket(Bucket="books", ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
    s3.put_object(Bucket="books", Key="ledger", Body=b"old", ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate=until)
    s3.put_object(Bucket="books", Key="ledger", Body=b"new", Tagging="year=2")
    s3.put_object_legal_hold(Bucket="books", Key="ledger", LegalHold={"Status": "ON"})
    s3.put_object(Bucket="books", Key="hidden", Body=b"x")
    s3.delete_object(Bucket="books", Key="hidden")
    s3.create_bucket(Bucket="site")
    s3.put_bucket_policy(Bucket="site", Policy=POLICY)
    s3.put_object(Bucket="site", Key="a b+ü", Body=b"page", ContentType="text/html",
                  CacheControl="no-cache", Metadata={"author": "ada"})
    s3.put_object(Bucket="site", Key="odd//key", Body=b"escaped")
    s3.put_object(Bucket="site", Key="gone", Body=b"x")
    s3.delete_object(Bucket="site", Key="gone")
    upload_in_parts(s3, "site", "large", 6 << 20, 5 << 20, 1)


def state_of(s3):
    """Returns all that a client can read of the buckets that `fill` creates."""
    state = {"buckets": [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]],
             "policy": s3.get_bucket_policy(Bucket="site")["Policy"],
             "lock": s3.get_object_lock_configuration(Bucket="books")["ObjectLockConfiguration"]}
    for bucket in state["buckets"]:
        for listed in versions_in(s3, bucket):
            name = {"Bucket": bucket, "Key": listed["Key"], "VersionId": listed["VersionId"]}
            if "Size" in listed:
                got = s3.get_object(**name)
                got["Metadata"].pop("mtime", None)  # Added by a copy from a directory to a bucket.
                listed |= got | {"Body": hash(got["Body"].read()), "ResponseMetadata": None,
                                 "Tags": s3.get_object_tagging(**name)["TagSet"]}
            state[" ".join(name.values())] = listed
    return state


def attack(vault):
    """Overwrites or deletes each key in the vault, and tries to destroy each version."""
    versions = versions_in(vault, VAULT)
    for number, key in enumerate(sorted({version["Key"] for version in versions})):
        vault.put_object(Bucket=VAULT, Key=key, Body=b"encrypted")
        if number % 2 and not key.endswith("/"):  # MinIO keeps one version of a folder.
            vault.delete_object(Bucket=VAULT, Key=key)
    vault.put_object(Bucket=VAULT, Key="site/ransom-note", Body=b"pay")
    doomed = [{"Key": version["Key"], "VersionId": version["VersionId"]} for version in versions]
    with contextlib.suppress(botocore.exceptions.ClientError):
        vault.delete_objects(Bucket=VAULT, Delete={"Objects": doomed})


def test_the_vault_alone_restores_the_service_after_an_attack(godwit, minio, vault):
    url = f"s3://{VAULT}?endpoint={minio.url}"
    ports = ("--listen", f"127.0.0.1:{reserve_port()}", "--api-listen", f"127.0.0.1:{reserve_port()}")
    with serving(godwit, "--data-dir", "state", "disk", url, *ports) as access:
        s3, config = client_for(access), ("--config", access["config"])
        wait_until_well(godwit, access)
        fill(s3)
        app, former = [summary(godwit, "key", "create", name, *config) for name in ("app", "former")]
        godwit("key", "allow", "app", "books", "--read", *config)
        godwit("key", "revoke", "former", *config)
        wait_until_well(godwit, access)
        before = state_of(s3)
        time = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        # The attack begins at the S3 endpoint, and godwit replicates it.
        godwit("key", "create", "intruder", *config)
        s3.delete_bucket_policy(Bucket="site")
        s3.put_object_legal_hold(Bucket="books", Key="ledger", LegalHold={"Status": "OFF"})
        s3.put_object(Bucket="books", Key="ledger", Body=b"encrypted")
        s3.delete_object(Bucket="site", Key="large")
        wait_until_well(godwit, access)
    attack(vault)
    shutil.copy(godwit.home / "state/cluster_secret", godwit.home / "secret")
    for folder in ("state", "disk"):
        shutil.rmtree(godwit.home / folder)

    past = f"{url}&as_of={time}"
    godwit("sync", past.replace("?", "/books/?"), "books")
    assert read_tree(godwit.home / "books") == {"ledger": b"new"}
    recover = ("recover", "--secret-file", "secret", *ports, past)
    assert summary(godwit, *recover, "--dry-run")["keys"] == ["app"]
    assert_error(godwit(*recover, expect=2), "append an empty store")
    assert_error(godwit(*recover, "new", "books", expect=4), "books", "is not empty")
    access = summary(godwit, *recover, "new", "second")
    with godwit.background("run", stderr=subprocess.DEVNULL) as daemon:
        wait_until_well(godwit, access)
        assert state_of(client_for(access)) == before
        app, former = [client_of(access["endpoint"], key["name"], key["secret"])
                       for key in (app, former)]
        assert app.get_object(Bucket="books", Key="ledger")["Body"].read() == b"new"
        with raises_s3_error(403, "InvalidAccessKeyId"):
            former.list_buckets()
        daemon.send_signal(signal.SIGTERM)
        assert daemon.wait() == 0
