"""Event notifications. The swarm simulation and `tests/chaos takeovers` add failovers."""
import subprocess

import pytest

from support.daemon import GROUP
from support.gateway import KEY, MIB, SECRET, etag_of, noise, raises_s3_error
from support.wait import eventually
from support.webhook import Webhook, key_of, rule, subscribe


@pytest.fixture
def hook():
    with Webhook() as server:
        yield server


def summary(records, field):
    return [(each["eventName"].partition(":")[2], each["s3"]["object"].get(field))
            for each in records]


def has_backlog(gateway, count, webhook="hook"):
    line = f'godwit_s3_events_waiting{{webhook="{webhook}"}} {count}\n'
    return line.encode() in gateway.daemon.request("GET", "/metrics")[1]


@pytest.mark.quick
def test_each_kind_of_write_is_announced_and_no_refused_write(gateway, hook):
    s3 = gateway.start(extra=hook.section, node=f'cluster_secret = "{"5e" * 32}"\n').s3
    subscribe(s3, "bucket", rule())
    key, large = "a b/ü+", noise(9 * MIB)
    request_id = gateway.put(key, b"1")["ResponseMetadata"]["RequestId"]
    assert gateway.send_signed("PUT", "/bucket/a%20b/%C3%BC%2B", b"no", {"If-None-Match": "*"})[0] == 412
    s3.copy_object(Bucket="bucket", Key=key, CopySource=f"bucket/{key}", MetadataDirective="REPLACE")
    s3.put_object_tagging(Bucket="bucket", Key=key, Tagging={"TagSet": [{"Key": "a", "Value": ""}]})
    gateway.upload(key, [b"22"])
    s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": key}]})
    s3.delete_object(Bucket="bucket", Key=key)
    gateway.put(key, large, ServerSideEncryption="AES256")
    first, *_, last = records = hook.wait_for(key, 5)
    assert summary(records, "size") == [("Put", 1), ("Copy", 1), ("CompleteMultipartUpload", 2),
                                        ("Delete", None), ("Put", len(large))]
    assert last["s3"]["object"]["eTag"] == etag_of(large).strip('"')
    assert first["s3"]["object"]["key"] == "a+b/%C3%BC%2B"
    assert first["responseElements"]["x-amz-request-id"] == request_id
    assert first["userIdentity"] == {"principalId": KEY}
    assert first["requestParameters"] == {"sourceIPAddress": "127.0.0.1"}
    gateway.daemon.request("PUT", f"{GROUP}/objects/api", b"333")
    assert summary(hook.wait_for("api", 1), "size") == [("Put", 3)]
    eventually(lambda: has_backlog(gateway, 0))
    assert len(hook.records) == 6


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_a_backlog_is_shown_and_survives_a_crash_and_its_bucket(gateway, hook, mode):
    hook.accepts = lambda record: False
    s3 = gateway.start(group=f'mode = "{mode}"\n', s3='new_buckets_in = "g"\n', extra=hook.section).s3
    s3.create_bucket(Bucket="bucket")
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    subscribe(s3, "bucket", rule())
    first, second = (gateway.put("k")["VersionId"] for _ in range(2))
    marker = s3.delete_object(Bucket="bucket", Key="k")["VersionId"]
    for version in (marker, second, first):
        s3.delete_object(Bucket="bucket", Key="k", VersionId=version)
    s3.delete_bucket(Bucket="bucket")
    gateway.crash_and_restart()
    eventually(lambda: "status 503 (waiting: 6 of" in str(gateway.daemon.status()))
    assert has_backlog(gateway, 6) and "hush" not in str(gateway.daemon.status())
    hook.accepts = lambda record: True
    assert summary(hook.wait_for("k", 6), "versionId") == [
        ("Put", first), ("Put", second), ("DeleteMarkerCreated", marker),
        ("Delete", marker), ("Delete", second), ("Delete", first)]
    eventually(lambda: "deliver events" not in str(gateway.daemon.status()))


def test_a_full_backlog_drops_events_and_blocks_no_write(gateway, hook, set_test_hook):
    set_test_hook("GODWIT_TEST_MAX_EVENTS", "10")
    hook.accepts = lambda record: False
    subscribe(gateway.start(extra=hook.section).s3, "bucket", rule())
    for size in range(1, 13):
        gateway.put("k", b"x" * size)
    eventually(lambda: "waiting: 10 of at most 10; dropped: 2" in str(gateway.daemon.status()))
    hook.accepts = lambda record: True
    eventually(lambda: has_backlog(gateway, 0))
    gateway.put("k", b"x" * 13)
    assert summary(hook.wait_for("k", 11), "size") == [("Put", n) for n in (*range(1, 11), 13)]


def test_rejected_events_delay_no_other_key_or_webhook(gateway, hook):
    dead = '[s3.webhooks.dead]\nurl = "http://127.0.0.1:1"\n'
    hook.accepts = lambda record: "bad" not in key_of(record)
    s3 = gateway.start(extra=hook.section + dead).s3
    pictures = rule(events=["s3:ObjectCreated:Put"], prefix="in/", suffix=".jpg")
    subscribe(s3, "bucket", rule("dead"), pictures)
    for key in [*(f"in/bad{number}.jpg" for number in range(20)), "in/a.png", "a.jpg", "in/a.jpg"]:
        gateway.put(key)
    s3.delete_object(Bucket="bucket", Key="in/a.jpg")
    eventually(lambda: has_backlog(gateway, 20))
    assert [key_of(record) for record in hook.records] == ["in/a.jpg"]

    # The backlog of a webhook is discarded only when neither the config nor a rule names it.
    gateway.configure(extra=hook.section)
    gateway.crash_and_restart()
    eventually(lambda: "needs [s3.webhooks.dead]" in str(gateway.daemon.status()))
    assert has_backlog(gateway, 24, "dead")
    subscribe(gateway.s3, "bucket", pictures)
    eventually(lambda: has_backlog(gateway, 0, "dead"))


def test_rules_are_validated_returned_and_removed(gateway, hook):
    s3 = gateway.start(extra=hook.section).s3

    def rules():
        return s3.get_bucket_notification_configuration(Bucket="bucket").get("QueueConfigurations")

    subscribe(s3, "bucket", rule(prefix="a"))
    for wrong, message in [(rule("other"), "no [s3.webhooks.other]"),
                           ({**rule(), "QueueArn": "http://127.0.0.1/"}, "arn:aws:sqs:::WEBHOOK"),
                           (rule(events=["s3:ObjectTagging:*"]), "must be one of"),
                           (rule(events=["s3:ObjectAccessed:*"]), "no events for reads"),
                           (rule(infix="a"), "one prefix and one suffix")]:
        with raises_s3_error(400, "InvalidArgument", message):
            subscribe(s3, "bucket", wrong)
    assert rules() == [rule(prefix="a")]
    subscribe(s3, "bucket")
    assert rules() is None


def test_the_default_events_of_mc_announce_writes_and_deletes(gateway, hook, tool, tmp_path):
    s3 = gateway.start(extra=hook.section).s3
    for command in (["alias", "set", "it", gateway.endpoint, KEY, SECRET, "--api", "S3v4"],
                    ["event", "add", "it/bucket", "arn:minio:sqs::hook:webhook"]):
        subprocess.run([tool("mc"), *command], check=True, env={"HOME": str(tmp_path)})
    gateway.put("k")
    s3.delete_object(Bucket="bucket", Key="k")
    assert summary(hook.wait_for("k", 2), "size") == [("Put", 1), ("Delete", None)]


def test_a_refused_delete_is_not_announced_after_a_later_delete(gateway, hook):
    hook.accepts = lambda record: False
    s3 = gateway.start(s3='new_buckets_in = "g"\n', extra=hook.section).s3
    s3.create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
    subscribe(s3, "bucket", rule())
    held = {"Bucket": "bucket", "Key": "k",
            "VersionId": gateway.put("k", ObjectLockLegalHoldStatus="ON")["VersionId"]}
    with raises_s3_error(403, "AccessDenied"):
        s3.delete_object(**held)
    gateway.put("k", b"22")
    s3.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    s3.delete_object(**held)
    hook.accepts = lambda record: True
    assert summary(hook.wait_for("k", 3), "size") == [("Put", 1), ("Put", 2), ("Delete", None)]


def test_a_webhook_gets_its_bearer_token(gateway, hook):
    subscribe(gateway.start(extra=hook.section + 'token = "sesame"\n').s3, "bucket", rule())
    gateway.put("k")
    hook.wait_for("k", 1)
    assert hook.authorization == "Bearer sesame" and "sesame" not in gateway.daemon.log()
