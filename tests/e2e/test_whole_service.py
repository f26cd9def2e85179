"""A whole S3 service as one store: s3://*."""
import json
import subprocess

import pytest

from support.daemon import GROUP, write_private
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.memory_s3 import Bucket, Object
from support.ports import reserve_port
from support.wait import eventually

# In key order, "logs-old/" precedes "logs/".
EXISTING = {"empty": {}, "logs": {"2026/a": b"1", "z": b"2"}, "logs-old": {"k": b"3"}}


@pytest.fixture
def old():
    with FakeS3() as s3:
        s3.memory.buckets = {name: Bucket() for name in EXISTING}
        for name, bodies in EXISTING.items():
            s3.memory.buckets[name].objects = {key: Object(body) for key, body in bodies.items()}
        yield s3


@pytest.fixture
def new():
    with FakeS3() as s3:
        s3.memory.buckets.clear()
        yield s3


@pytest.fixture
def group(daemon, old, new):
    stores = {"old": old.url("*"), "new": new.url("*"), "dir": f"file://{daemon.home}/dir"}
    daemon.configure(stores=stores, group='mode = "sync"\nkeep_versions = "1d"\n')
    return daemon.start(env=CREDENTIALS).wait_settled()


def contents(s3):
    with s3.memory.lock:
        return {name: {key: stored.body for key, stored in bucket.objects.items()}
                for name, bucket in s3.memory.buckets.items() if name != "godwit-system"}


def delete(group, key):
    assert group.request("DELETE", f"{GROUP}/objects/{key}")[0] == 200


def assert_is_consistent(group):
    group.wait_settled().verify()
    assert group.get_json(f"{GROUP}/review")["items"] == []


@pytest.mark.quick
def test_existing_buckets_are_replicated_and_stay_unchanged(group, old, new):
    assert contents(old) == contents(new) == EXISTING
    assert (group.home / "dir/logs/2026/a").read_bytes() == b"1"
    assert_is_consistent(group)


def test_buckets_are_created_and_deleted_with_their_keys(group, old, new):
    group.put("explicit/", b"")
    group.put("implicit/large", bytes(17 << 20))
    for key in ("empty/", "logs/", "logs-old/", "logs-old/k"):
        delete(group, key)
    group.wait_settled()
    assert contents(new) == {
        "explicit": {}, "implicit": {"large": bytes(17 << 20)}, "logs": EXISTING["logs"]}
    eventually(lambda: contents(old) == contents(new))
    for key in ("implicit/", "logs/"):
        assert group.request("GET", f"{GROUP}/objects/{key}")[0] == 404
    assert_is_consistent(group)


def test_keys_without_a_bucket_stay_in_the_system_bucket(group, new):
    for key in ("top", "No_Bucket/k", "godwit-system/.godwit/group", "logs/.godwit/k", "logs/../k"):
        group.put(key, b"1")
        assert group.wait_settled().request("GET", f"{GROUP}/objects/{key}?from=new") == (200, b"1")
    assert contents(new) == EXISTING
    assert_is_consistent(group)


def test_the_bucket_name_that_minio_reserves_is_escaped(group, new):
    new.rules.append(lambda request: "//" in request.key and refuse(400, "XMinioInvalidObjectName"))
    group.put("minio/", b"")
    group.put("minio/k")
    group.wait_settled()
    assert contents(new) == EXISTING
    assert_is_consistent(group)


def test_a_bucket_that_was_deleted_at_a_target_is_created_again(group, new):
    del new.memory.buckets["empty"]
    group.put("empty/k?mode=async", b"1")
    eventually(lambda: contents(new).get("empty") == {"k": b"1"})


def test_a_bucket_name_of_another_account_blocks_no_other_bucket(group, new):
    new.rules.append(
        lambda request: request.bucket == "taken" and refuse(409, "BucketAlreadyExists"))
    group.put("taken/k?mode=async")
    eventually(lambda: "'taken' is taken" in repr(group.get_json(f"{GROUP}/review")))
    group.put("free/k")
    assert not any(request.key for request in new.requests if request.bucket == "taken")


def test_the_copy_tool_lists_and_syncs_services(godwit, old, new):
    godwit("sync", old.url("*"), new.url("*"), env=CREDENTIALS)
    assert contents(new) == EXISTING
    listed = godwit("ls", "--json", new.url("*"), env=CREDENTIALS).stdout.splitlines()
    assert [json.loads(line)["key"] for line in listed] == ["empty/", "logs-old/", "logs/"]


def test_serve_migrates_a_service_with_credentials_for_each_store(godwit, old, new):
    services = {"old": old, "new": new}
    profiles = write_private(godwit.home / "credentials", "".join(
        f"[{name}]\naws_access_key_id = {name}\naws_secret_access_key = x\n" for name in services))
    urls = [f"s3://*?endpoint={s3.endpoint}&profile={name}" for name, s3 in services.items()]
    with godwit.background("serve", *urls, "dir", "--listen", f"127.0.0.1:{reserve_port()}",
                           "--api-listen", f"127.0.0.1:{reserve_port()}", stderr=subprocess.DEVNULL,
                           env={**CREDENTIALS, "AWS_SHARED_CREDENTIALS_FILE": str(profiles)}):
        eventually(lambda: contents(new) == EXISTING)
    for name, s3 in services.items():
        assert all(f"Credential={name}/" in each.headers["authorization"] for each in s3.requests)
