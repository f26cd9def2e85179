"""godwit and other S3 clients read each other's objects."""
import os

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import read_tree, run_tool, write_file

pytestmark = [pytest.mark.tools, only_on_ceph]


@pytest.fixture
def rclone_config(source, target, tmp_path):
    """An rclone config file with the remotes `ra` (source) and `rb` (target)."""
    path = tmp_path / "rclone.conf"
    path.write_text("".join(
        f"[{name}]\ntype = s3\nprovider = Ceph\nendpoint = {bucket.endpoint}\n"
        f"access_key_id = {os.environ['AWS_ACCESS_KEY_ID']}\n"
        f"secret_access_key = {os.environ['AWS_SECRET_ACCESS_KEY']}\n"
        for name, bucket in (("ra", source), ("rb", target))))
    return path


def test_rclone(godwit, source, target, rclone_config, tmp_path):
    tree, back = tmp_path / "tree", tmp_path / "back"
    write_file(tree / "x", os.urandom(7 * MIB))
    write_file(tree / "y")
    rclone = ("rclone", "--config", rclone_config)
    run_tool(godwit, *rclone, "copy", "--s3-upload-cutoff", "5M", tree, f"ra:{source.name}")
    godwit("sync", source, target)
    run_tool(godwit, *rclone, "check", tree, f"rb:{target.name}")
    godwit("sync", target, "back")
    assert read_tree(back) == read_tree(tree)
    assert (back / "y").stat().st_mtime_ns // 10**6 == (tree / "y").stat().st_mtime_ns // 10**6


def test_godwit_reads_remotes_from_the_rclone_config(godwit, source, target, rclone_config):
    source.fill(3)
    godwit("sync", f"ra:{source.name}", f"rb:{target.name}",
           env={"RCLONE_CONFIG": rclone_config, "AWS_ACCESS_KEY_ID": None})
    assert target.contents() == source.contents()


def test_aws_cli(godwit, source, target, tmp_path):
    def aws_cp(bucket, *arguments):
        run_tool(godwit, "aws", "--endpoint-url", bucket.endpoint, "s3", "cp", "--quiet",
                 *arguments)

    original = write_file(tmp_path / "original", os.urandom(9 * MIB))
    aws_cp(source, "--metadata", "k=v", original, f"s3://{source.name}/x")
    godwit("sync", source, target)
    aws_cp(target, f"s3://{target.name}/x", "copy")
    assert (tmp_path / "copy").read_bytes() == original.read_bytes()
    assert target.head("x")["Metadata"] == {"k": "v"}


def test_s3cmd(godwit, source, target, tmp_path):
    def s3cmd(bucket, *arguments):
        host = bucket.endpoint.removeprefix("http://")
        run_tool(godwit, "s3cmd", "--no-ssl", f"--host={host}", f"--host-bucket={host}", "--quiet",
                 f"--access_key={os.environ['AWS_ACCESS_KEY_ID']}",
                 f"--secret_key={os.environ['AWS_SECRET_ACCESS_KEY']}", *arguments)

    original = write_file(tmp_path / "original", os.urandom(16 * MIB))
    s3cmd(source, "put", original, f"s3://{source.name}/x")
    godwit("sync", source, target)
    s3cmd(target, "get", f"s3://{target.name}/x", "copy")
    assert (tmp_path / "copy").read_bytes() == original.read_bytes()
    for field in ("ETag", "Metadata"):
        assert target.head("x")[field] == source.head("x")[field]
