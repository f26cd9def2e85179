"""Tags and lifecycle rules, through boto3 and mc."""
import datetime
import json
import shutil
import subprocess

import pytest

from support.gateway import KEY, KEY_SECTION, SECRET, client_of, raises_s3_error
from support.ports import reserve_port
from support.regions import REGIONS, Regions
from support.wait import DEFAULT_TIMEOUT, eventually

K = {"Bucket": "bucket", "Key": "k"}


@pytest.fixture(autouse=True)
def short_day(set_test_hook):
    set_test_hook("GODWIT_TEST_LIFECYCLE_DAY", "500ms")


def tag_set(**tags):
    return {"TagSet": [{"Key": key, "Value": value} for key, value in tags.items()]}


def tags_of(s3, **location):
    return {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(**K | location)["TagSet"]}


def set_rules(s3, *rules):
    s3.put_bucket_lifecycle_configuration(Bucket="bucket", LifecycleConfiguration={
        "Rules": [{"Status": "Enabled", "Filter": {}, **rule} for rule in rules]})


def keys(s3):
    return [each["Key"] for each in s3.list_objects_v2(Bucket="bucket").get("Contents", [])]


def test_changed_tags_move_no_data_and_stay_with_their_version(gateway):
    s3 = gateway.start().s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    first = gateway.put("k", Tagging="old=1")["VersionId"]
    gateway.daemon.wait_settled()
    written = (gateway.home / "dir2/k").stat().st_ctime_ns
    s3.put_object_tagging(**K, Tagging=tag_set(a="1", b="<ü>"))
    gateway.daemon.wait_settled()
    assert (gateway.home / "dir2/k").stat().st_ctime_ns == written
    assert s3.get_object(**K)["TagCount"] == 2
    s3.copy_object(Bucket="bucket", Key="copy", CopySource=K)
    second = gateway.put("k")["VersionId"]
    assert tags_of(s3) == {}
    assert tags_of(s3, Key="copy") == tags_of(s3, VersionId=first) == {"a": "1", "b": "<ü>"}
    s3.delete_object(**K, VersionId=second)
    with raises_s3_error(400, "InvalidTag"):
        s3.put_object_tagging(**K, Tagging=tag_set(a="x" * 257))
    assert tags_of(s3) == {"a": "1", "b": "<ü>"}
    s3.delete_object_tagging(**K, VersionId=first)
    assert "TagCount" not in s3.get_object(**K)


def test_changed_tags_survive_the_loss_of_the_catalogs(gateway):
    (gateway.home / "dir").mkdir(exist_ok=True)
    (gateway.home / "dir/existing").write_text("1")
    gateway.start().put("k")
    for key in ("k", "existing"):
        gateway.s3.put_object_tagging(Bucket="bucket", Key=key, Tagging=tag_set(a="1"))
    gateway.daemon.stop()
    shutil.rmtree(gateway.daemon.data_dir)
    s3 = gateway.start().s3
    assert tags_of(s3) == tags_of(s3, Key="existing") == {"a": "1"}


@pytest.mark.parametrize("topology", [None, "multi_primary"])
@pytest.mark.quick
def test_rules_expire_objects_and_uploads(gateway, topology):
    s3 = gateway.start(topology=topology).s3
    for key in ("k", "kept", "logs/a"):
        gateway.put(key)
        gateway.create_upload(key)
    s3.put_object_tagging(**K, Tagging=tag_set(temporary="yes"))
    set_rules(s3, {"Status": "Disabled", "Expiration": {"Days": 1}},
              {"Filter": {"Tag": {"Key": "temporary", "Value": "yes"}}, "Expiration": {"Days": 1}},
              {"Filter": {"Prefix": "logs/"}, "Expiration": {"Date": "2020-01-01"},
               "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}})
    for series in ('kind="current"} 2', 'kind="upload"} 1'):
        line = f'godwit_s3_expired_total{{bucket="bucket",{series}'.encode()
        eventually(lambda line=line: line in gateway.daemon.request("GET", "/metrics")[-1])
    gateway.daemon.wait_settled()
    assert keys(s3) == list(gateway.list_store("rocks")) == ["kept"]
    assert len(s3.list_multipart_uploads(Bucket="bucket")["Uploads"]) == 2
    records = gateway.daemon.get_json("/api/v1/groups/g/audit?access_key=(lifecycle)")["records"]
    assert sorted((each["operation"], each["key"]) for each in records) == [
        ("ExpireObject", "k"), ("ExpireObject", "logs/a"), ("ExpireUpload", "logs/a")]


def test_a_transition_follows_its_tag_and_keeps_the_metadata_of_an_adopted_object(gateway):
    (gateway.home / "dir").mkdir(exist_ok=True)
    (gateway.home / "dir/adopted").write_bytes(b"1" * 200_000)
    s3 = gateway.start().s3
    for key in ("k", "untagged"):
        s3.put_object(Bucket="bucket", Key=key, Body=b"1" * 200_000, ContentType="text/plain")
    for key in ("k", "adopted"):
        s3.put_object_tagging(Bucket="bucket", Key=key, Tagging=tag_set(cold="yes"))
    set_rules(s3, {"Filter": {"Tag": {"Key": "cold", "Value": "yes"}},
                   "Transitions": [{"Days": 1, "StorageClass": "STANDARD_IA"}]})
    eventually(lambda: [each["StorageClass"] for each in s3.list_objects_v2(Bucket="bucket")["Contents"]]
               == ["STANDARD_IA", "STANDARD_IA", "STANDARD"])
    assert gateway.head("adopted")["StorageClass"] == "STANDARD_IA"
    assert gateway.head("k")["ContentType"] == "text/plain"
    assert tags_of(s3) == {"cold": "yes"}


def test_a_group_without_a_primary_refuses_transitions(gateway):
    s3 = gateway.start(topology="multi_primary").s3
    with raises_s3_error(501, "NotImplemented"):
        set_rules(s3, {"Transitions": [{"Days": 1, "StorageClass": "STANDARD_IA"}]})


def test_invalid_rules_keep_the_previous_rules(gateway):
    s3 = gateway.start().s3
    set_rules(s3, {"ID": "a b", "Expiration": {"Days": 3000}})
    with raises_s3_error(400, "InvalidArgument", "<Transition>"):
        set_rules(s3, {"Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]})
    announced, head = gateway.put("k")["Expiration"], gateway.head("k")
    date = head["LastModified"] + datetime.timedelta(days=3001)
    assert announced == head["Expiration"] == (
        f'expiry-date="{date:%a, %d %b %Y} 00:00:00 GMT", rule-id="a%20b"')


def test_rules_run_on_the_node_of_the_primary(make_daemon):
    regions, ports = Regions(make_daemon), {region: reserve_port() for region in REGIONS}
    for region, port in ports.items():
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{port}"\n'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
    regions.start()
    s3 = client_of(f"http://127.0.0.1:{ports['fra1']}")
    set_rules(s3, {"Filter": {"Tag": {"Key": "a", "Value": "1"}}, "Expiration": {"Days": 1}})
    s3.put_object(**K)
    s3.put_object_tagging(**K, Tagging=tag_set(a="1"))
    applied = eventually(lambda: [region for region in REGIONS
                                  if "lifecycle rules were applied" in regions[region].log()])
    assert (applied, keys(s3)) == (["sgp1"], [])


def test_mc_manages_tags_and_rules(gateway, tool):
    def mc(*arguments):
        return subprocess.run([tool("mc"), "--config-dir", gateway.home / "mc", *arguments],
                              check=True, stdout=subprocess.PIPE, text=True,
                              timeout=DEFAULT_TIMEOUT).stdout

    s3 = gateway.start().s3
    mc("alias", "set", "s3", gateway.endpoint, KEY, SECRET, "--api", "S3v4")
    for key in ("k", "kept"):
        gateway.put(key, Tagging="a=1")
    for target in ("s3/bucket", "s3/bucket/k"):
        mc("tag", "set", target, "a=1&b=2")
        assert json.loads(mc("tag", "list", "--json", target))["tagset"] == {"a": "1", "b": "2"}
    mc("tag", "remove", "s3/bucket")
    mc("ilm", "rule", "add", "--noncurrent-expire-days", "7", "--expire-delete-marker", "s3/bucket")
    mc("ilm", "rule", "add", "--tags", "a=1&b=2", "--expire-days", "1", "s3/bucket")
    assert len(json.loads(mc("ilm", "rule", "export", "s3/bucket"))["Rules"]) == 2
    eventually(lambda: keys(s3) == ["kept"])
    mc("ilm", "rule", "rm", "--all", "--force", "s3/bucket")
    with raises_s3_error(404, "NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket="bucket")
