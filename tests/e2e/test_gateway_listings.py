"""Listings agree with reads, and both are the same at every store."""
import os
import subprocess

import pytest

from support.daemon import GROUP, break_store
from support.fake_s3 import CREDENTIALS, FakeS3
from support.gateway import KEY, MIB, SECRET, client_of, noise, raises_s3_error
from support.wait import DEFAULT_TIMEOUT


def add_existing_file(gateway):
    path = gateway.home / "dir" / "existing"
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(b"older than godwit")
    os.utime(path, (1_600_000_000.2505, 1_600_000_000.2505))


def attributes(gateway):
    """Returns the listed attributes by key, after checking that HEAD and GET report them too."""
    listed = {entry["Key"]: (entry["Size"], entry["ETag"], entry["LastModified"])
              for entry in gateway.s3.list_objects_v2(Bucket="bucket")["Contents"]}
    for key, (size, etag, modified) in listed.items():
        got = gateway.s3.get_object(Bucket="bucket", Key=key, IfMatch=etag)
        assert len(got["Body"].read()) == size
        for read in got, gateway.head(key):
            assert (read["ContentLength"], read["ETag"], read["LastModified"]) == (
                size, etag, modified.replace(microsecond=0)), key
    return listed


def test_a_target_does_not_list_an_unmanaged_object(gateway):
    del gateway.stores["rocks"]
    gateway.start(group='read_preference = "secondary"\n').put("k")
    gateway.daemon.wait_settled()
    (gateway.home / "dir2" / "unmanaged").write_text("put there by hand")
    assert list(attributes(gateway)) == ["k"]


@pytest.mark.quick
def test_every_primary_reports_the_same_attributes(gateway):
    add_existing_file(gateway)
    gateway.start().put("with-mtime", Metadata={"mtime": "1500000000"})
    gateway.upload("multipart", [noise(5 * MIB), b"end"])
    gateway.daemon.put("from-the-api")
    before = attributes(gateway)
    assert len(before) == 4
    assert before["existing"][2].timestamp() == 1_600_000_000.25
    for store in "dir2", "rocks":
        gateway.daemon.cli("switchover", store, "--yes")
        assert attributes(gateway) == before


def test_clients_cannot_address_system_records(gateway):
    gateway.start()
    key = ".godwit/system/keys/planted"
    with raises_s3_error(400, "InvalidRequest"):
        gateway.put(key)
    for method, body in ("PUT", b"x"), ("GET", None), ("DELETE", None):
        assert gateway.daemon.request(method, f"{GROUP}/objects/{key}", body)[0] == 400, method


def test_a_bucket_reports_the_same_attributes_as_the_directory_that_it_replaces(gateway):
    add_existing_file(gateway)
    with FakeS3() as bucket:
        gateway.stores["dir2"] = bucket.url()
        gateway.configure()
        gateway.daemon.start(env=CREDENTIALS).wait_settled()
        gateway.s3 = client_of(gateway.endpoint)
        before = attributes(gateway)
        metadata = gateway.head("existing")["Metadata"]
        gateway.daemon.cli("switchover", "dir2", "--yes")
        assert attributes(gateway) == before
        assert before["existing"][2].timestamp() == 1_600_000_000.25
        # The row has the time, so no store adds metadata.
        assert gateway.head("existing")["Metadata"] == metadata


@pytest.mark.tools
def test_sync_tools_transfer_nothing_after_a_failover(gateway, tmp_path):
    add_existing_file(gateway)
    gateway.start(group='mode = "async"\n').daemon.put("from-the-api")
    (tmp_path / "tree").mkdir()
    (tmp_path / "tree" / "file").write_bytes(noise(4096))
    os.utime(tmp_path / "tree" / "file", (1_500_000_000, 1_500_000_000))
    environment = {"PATH": "/usr/bin:/bin", "HOME": str(tmp_path), "AWS_ACCESS_KEY_ID": KEY,
                   "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_DEFAULT_REGION": "us-east-1"}
    aws = ["aws", "--endpoint-url", gateway.endpoint, "s3", "sync"]
    rclone = ["rclone", "sync", "-v", "--s3-provider=Other", "--s3-env-auth",
              f"--s3-endpoint={gateway.endpoint}"]

    def changes():
        """Syncs in both directions with both tools, and returns the lines that report a change."""
        commands = ([*aws, "tree", "s3://bucket/aws"], [*rclone, "tree", ":s3:bucket/rclone"],
                    [*aws, "s3://bucket", "aws-copy"], [*rclone, ":s3:bucket", "rclone-copy"])
        output = "".join(
            subprocess.check_output(command, cwd=tmp_path, env=environment, text=True,
                                    stderr=subprocess.STDOUT, timeout=DEFAULT_TIMEOUT)
            for command in commands)
        return [line for line in output.splitlines()
                if any(word in line for word in ("upload:", "download:", "Copied", "Updated"))]

    assert len(changes()) == 10
    gateway.daemon.wait_settled()
    break_store(gateway.home / "dir")
    gateway.daemon.cli("failover", "dir2", "--yes")
    assert changes() == []
