"""The daemon replicating between two Ceph clusters."""
import os
import signal

import boto3
import botocore.config
import pytest

from support.daemon import GROUP, write_private
from support.hooks import AMPLE_SPACE
from support.wait import eventually
from support.write_load import WriteLoad


@pytest.fixture
def bucket(ceph):
    """The name of a new bucket that exists in both clusters."""
    name = ceph.a.new_bucket("daemon")
    ceph.b.client.create_bucket(Bucket=name)
    return name


@pytest.fixture
def stores(ceph, bucket):
    return {"a": ceph.a.url(bucket, "in/") + "&addressing=path",
            "b": ceph.b.url(bucket, "in/") + "&addressing=path"}


def read_from_both_stores(daemon, key):
    responses = [daemon.request("GET", f"{GROUP}/objects/{key}?preference={preference}")
                 for preference in ("primary", "secondary")]
    assert [status for status, _ in responses] == [200, 200], key
    return [body for _, body in responses]


def test_bucket_notifications_replicate_external_changes(daemon, ceph, bucket, stores):
    daemon.configure(stores=stores, group='detect_changes = "webhook"\nhook_secret = "open-sesame-please"\n'
                                          "max_deletes_per_hour = 1000\n").start().wait_settled()
    sns = boto3.client("sns", endpoint_url=ceph.a.endpoint, region_name="default",
                       config=botocore.config.Config(signature_version="s3"))
    topic = sns.create_topic(
        Name=bucket, Attributes={"push-endpoint": f"{daemon.url}{GROUP}/hooks/s3?secret=open-sesame-please"})
    ceph.a.client.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"TopicConfigurations": [
            {"Id": "godwit", "TopicArn": topic["TopicArn"],
             "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}]})
    keys = ["in/plain", "in/with space+plus", "in/ä/deep%41"]
    for key in keys:
        ceph.a.client.put_object(Bucket=bucket, Key=key, Body=key.encode())
    for key in keys:
        assert eventually(lambda: ceph.b.read(bucket, key)) == key.encode()
    ceph.a.client.delete_object(Bucket=bucket, Key=keys[1])
    eventually(lambda: ceph.b.read(bucket, keys[1]) is None)
    assert "open-sesame-please" not in daemon.log()


def test_sigkill_and_sigterm_under_load_lose_no_acknowledged_write(daemon, godwit, stores):
    daemon.configure(stores=stores, group='late_write_window = "2s"\n')
    allowed = {}
    for number in (signal.SIGKILL, signal.SIGTERM):
        with WriteLoad(daemon.start()) as load:
            load.wait_for_writes()
            daemon.stop(number)
        load.update_allowed(allowed)
    daemon.start().wait_settled()
    for key, bodies in allowed.items():
        primary, secondary = read_from_both_stores(daemon, key)
        assert primary in bodies, key
        assert secondary == primary, key
    assert daemon.stop() == 0
    godwit("verify", "a:", "b:")


def test_switchover_to_an_encrypted_store_and_back(daemon, godwit, ceph, bucket, stores, tmp_path):
    def write_all():
        for key, body in bodies.items():
            daemon.put(key, body)
        daemon.wait_settled()

    def switch_and_read_all(primary):
        status, body = daemon.request("POST", f"{GROUP}/switchover",
                                      {"to": primary, "dry_run": False})
        assert status == 200, body
        assert daemon.wait_settled().status()["primary"] == primary
        for key, body in bodies.items():
            assert read_from_both_stores(daemon, key).count(body) == 2, key

    keys = write_private(tmp_path / "keys", godwit("key", "create", "--encryption", "k1").stdout)
    config = daemon.configure(stores=stores).config_path.read_text()
    daemon.write_config(config.replace(
        "[stores.b]\n", f'[stores.b]\ncompression = "zstd"\nencryption_key_file = "{keys}"\n'))
    godwit("config", "check")
    daemon.start()
    bodies = {"text": b"line of a log\n" * 75_000, "noise": os.urandom(20 << 20)}
    write_all()
    stored = eventually(lambda: ceph.b.read(bucket, "in/text"))
    assert stored.startswith(b"GODWIT\r\x02k1\0")
    assert len(stored) < 100_000
    switch_and_read_all("b")
    bodies.update(text=b"after\n" * 100_000, more=os.urandom(20 << 20))
    write_all()
    switch_and_read_all("a")
    assert daemon.stop() == 0
    godwit("verify", "--level", "checksum", "a:", "b:")


def test_environment_variables_alone_configure_a_group(daemon, ceph):
    source, destination = ceph.a.new_bucket("backups"), ceph.b.new_bucket("backups")
    daemon.start(env={
        **{name: None for name in os.environ if name.startswith(("AWS_", "GODWIT_"))}, **AMPLE_SPACE,
        "DO_SPACES_KEY": ceph.a.access_key, "DO_SPACES_SECRET": ceph.a.secret_key,
        "PRIMARY_REGION": "region-a", "PRIMARY_ENDPOINT": ceph.a.endpoint, "PRIMARY_BUCKET": source,
        "SECONDARY_REGION": "region-b", "SECONDARY_ENDPOINT": ceph.b.endpoint,
        "SECONDARY_BUCKET": destination,
        "REPLICATION_MAX_WORKERS": 5, "REPLICATION_LAG_THRESHOLD": 5, "REPLICATION_RETRY_MAX": 3,
        "GODWIT_NODE_DATA_DIR": daemon.data_dir, "GODWIT_API_LISTEN": f"127.0.0.1:{daemon.port}"})
    daemon.cli("failover", "--pause")
    daemon.wait_settled("/api/v1/groups/backups")
    ceph.a.client.put_object(Bucket=source, Key="backup.bak", Body=b"b" * 100_000)
    assert eventually(lambda: ceph.b.read(destination, "backup.bak")) == b"b" * 100_000
    assert ceph.a.secret_key not in daemon.log()
    assert daemon.stop() == 0
