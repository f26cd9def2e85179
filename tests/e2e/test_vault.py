"""The vault of docs/guides/ransomware.md, on a real MinIO server."""
import contextlib
import datetime
import re
import shutil

import botocore.exceptions
import pytest

from support.commands import assert_error, read_tree, run_tool, summary, write_file, write_key_file
from support.gateway import MIB, client_of, raises_s3_error
from support.recovery import fill, running_recovered, versions_in
from support.serving import client_for, listen_options, serving, wait_until_well

VAULT, KEY, SECRET = "my-vault", "godwit", "the-secret-of-godwit"
LOCK = {"ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}}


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


def upload_in_parts(s3, key, *sizes, **checksum):
    upload = {"Bucket": "site", "Key": key}
    upload["UploadId"] = s3.create_multipart_upload(**upload, **checksum)["UploadId"]
    parts = []
    for number, size in enumerate(sizes, 1):
        part = s3.upload_part(PartNumber=number, Body=b"p" * size, **upload, **checksum)
        parts.append({"PartNumber": number,
                      **{name: part[name] for name in ("ETag", "ChecksumSHA256") if name in part}})
    s3.complete_multipart_upload(MultipartUpload={"Parts": parts}, **upload)


def add_hard_cases(s3):
    """Adds objects whose ETags a store does not keep, folders, and a deleted bucket."""
    upload_in_parts(s3, "large", 6 * MIB, 5 * MIB, 1, ChecksumAlgorithm="SHA256")
    upload_in_parts(s3, "one-part", 1)
    s3.put_object(Bucket="site", Key="one-put", Body=b"p" * (9 * MIB), ChecksumAlgorithm="SHA1")
    s3.put_object(Bucket="site", Key="overflow", Body=b"x", Metadata={"note": "n" * 2000})
    s3.create_bucket(Bucket="deleted")
    for key in ("folder/", "gone/", "gone.txt"):
        s3.put_object(Bucket="site", Key=key)


def delete_some(s3):
    s3.delete_bucket(Bucket="deleted")
    for key in ("gone/", "gone.txt"):
        s3.delete_object(Bucket="site", Key=key)


def state_of(s3):
    """Returns all that a client can read of the buckets."""
    state = {"buckets": [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]],
             "policy": s3.get_bucket_policy(Bucket="site")["Policy"],
             "lock": s3.get_object_lock_configuration(Bucket="books")["ObjectLockConfiguration"]}
    for bucket in state["buckets"]:
        for listed in versions_in(s3, bucket):
            name = {"Bucket": bucket, "Key": listed["Key"], "VersionId": listed["VersionId"]}
            if "Size" in listed:
                got = s3.get_object(**name, ChecksumMode="ENABLED")
                attributes = s3.get_object_attributes(
                    **name, ObjectAttributes=["ETag", "Checksum", "ObjectParts", "ObjectSize"])
                listed |= got | attributes | {
                    "Body": hash(got["Body"].read()), "ResponseMetadata": None,
                    "ReplicationStatus": None,
                    "Tags": s3.get_object_tagging(**name)["TagSet"]}
            state[" ".join(name.values())] = listed
    return state


def attack(vault):
    """Overwrites or deletes each key in the vault, and tries to destroy each version."""
    versions = versions_in(vault, VAULT)
    for number, key in enumerate(sorted({version["Key"] for version in versions})):
        vault.put_object(Bucket=VAULT, Key=key, Body=b"encrypted")
        if number % 2:
            vault.delete_object(Bucket=VAULT, Key=key)
    vault.put_object(Bucket=VAULT, Key="site/ransom-note", Body=b"pay")
    doomed = [{"Key": version["Key"], "VersionId": version["VersionId"]} for version in versions]
    with contextlib.suppress(botocore.exceptions.ClientError):
        vault.delete_objects(Bucket=VAULT, Delete={"Objects": doomed})


@pytest.mark.parametrize("new_store", ["directory", "bucket"])
def test_the_vault_alone_restores_the_service_after_an_attack(godwit, minio, vault, monkeypatch,
                                                              new_store):
    url = f"s3://{VAULT}?endpoint={minio.url}"
    ports = listen_options()
    with serving(godwit, "--data-dir", "state", "disk", url, *ports) as access:
        s3, config = client_for(access), ("--config", access["config"])
        wait_until_well(godwit, access)
        keys = fill(godwit, access)
        add_hard_cases(s3)
        wait_until_well(godwit, access)
        delete_some(s3)
        wait_until_well(godwit, access)
        before = state_of(s3)
        assert before["site large null"]["ObjectParts"]["Parts"][1]["ChecksumSHA256"]
        time = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        # The attack begins at the S3 endpoint, and godwit replicates it.
        godwit("key", "create", "intruder", *config)
        s3.delete_bucket_policy(Bucket="site")
        s3.put_object_legal_hold(Bucket="books", Key="ledger", LegalHold={"Status": "OFF"})
        s3.put_object(Bucket="books", Key="ledger", Body=b"encrypted")
        for key in ("large", "folder/"):
            s3.delete_object(Bucket="site", Key=key)
        wait_until_well(godwit, access)
    attack(vault)
    shutil.copy(godwit.home / "state/cluster_secret", godwit.home / "secret")
    for folder in ("state", "disk"):
        shutil.rmtree(godwit.home / folder)

    past = f"{url}&as_of={time}"
    godwit("sync", past.replace("?", "/books/?"), "books")
    [(name, ciphertext)] = read_tree(godwit.home / "books").items()
    assert name == "ledger" and len(ciphertext) == len(b"new") + 26
    recover = ("recover", "--secret-file", "secret", *ports, past)
    assert summary(godwit, *recover, "--dry-run")["keys"] == ["app"]
    assert_error(godwit(*recover, expect=2), "append an empty store")
    assert_error(godwit(*recover, "new", "books", expect=4), "books", "is not empty")
    name = summary(godwit, *recover, "--dry-run")["store"]
    godwit("recover", "--secret-file", "secret", past, "sites/{node}/objects", "--config", "sites/godwit.toml",
           "--nodes", f"{name}=localhost,other=localhost")
    assert (godwit.home / "sites" / name / "objects/books/ledger").read_bytes() == ciphertext
    new = "new"
    if new_store == "bucket":
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", minio.ACCESS_KEY)
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", minio.SECRET_KEY)
        new = minio.store_url
    access = summary(godwit, *recover, new, "second")
    with running_recovered(godwit, access, keys) as s3:
        assert state_of(s3) == before
        assert "left out of the config" in godwit("failover", "--history", "--config", access["config"]).stdout


def test_an_encrypted_vault_restores_large_metadata(godwit, minio, vault):
    key_file = write_key_file(godwit, "k1")
    url = f"s3://{VAULT}?endpoint={minio.url}&encryption_key_file={godwit.home / key_file}"
    with serving(godwit, "--data-dir", "state", "disk", url, *listen_options()) as access:
        s3 = client_for(access)
        s3.create_bucket(Bucket="site")
        s3.put_object(Bucket="site", Key="k", Body=b"x", Metadata={"note": "n" * 2000})
        wait_until_well(godwit, access)
    time = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    godwit("recover", "--secret-file", "state/cluster_secret", f"{url}&as_of={time}", "new")
    assert (godwit.home / "new/site/k").read_bytes() == b"x"
