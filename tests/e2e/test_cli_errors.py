"""The command line with invalid input, and with files that it cannot read or write."""
import os
import subprocess

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import assert_error, summary, write_file


@pytest.mark.parametrize("arguments, suggestion", [
    ("snyc a b", "did you mean 'sync'?"),
    ("sync --delet a b", "'--delete'"),
    ("ls s3://bucket?endpiont=http://127.0.0.1:1", "'endpoint'"),
    ("ls s4://b", "s3"),
], ids=["command", "option", "url_option", "scheme"])
@pytest.mark.quick
def test_misspelled_argument_gets_a_suggestion(godwit, arguments, suggestion):
    assert_error(godwit(*arguments.split(), expect=2), suggestion)


def test_misspelled_store_or_setting_gets_a_suggestion(godwit, tmp_path):
    config = tmp_path / "godwit.toml"
    config.write_text('[stores.prod]\nurl = "s3://b"\n')
    assert_error(godwit("ls", "prd:x", expect=2), "did you mean 'prod'?")
    config.write_text('[stores.prod]\nurl = "s3://b"\nacces_key = "x"\n')
    assert_error(godwit("ls", "prod:", expect=2), "godwit.toml:3", "'access_key'")


def test_missing_bucket(godwit, source, target):
    missing = f"s3://no-such-bucket?endpoint={source.endpoint}"
    assert_error(godwit("sync", missing, target, expect=4),
                 "NoSuchBucket", "no-such-bucket", "list")


@only_on_ceph
def test_wrong_credentials(godwit, source):
    assert_error(godwit("ls", source, expect=4, env={"AWS_SECRET_ACCESS_KEY": "wrong"}),
                 "SignatureDoesNotMatch")


def test_missing_credentials(godwit, source):
    env = {"AWS_ACCESS_KEY_ID": None, "AWS_SECRET_ACCESS_KEY": None,
           "AWS_EC2_METADATA_DISABLED": "true"}
    assert_error(godwit("ls", source, expect=4, env=env), "AWS_ACCESS_KEY_ID")


def test_source_and_target_must_not_overlap(godwit, source, tmp_path):
    assert_error(godwit("sync", source, source, expect=2), "the same location")
    assert_error(godwit("sync", source, source.url("x/"), expect=2), "locations overlap")
    write_file(tmp_path / "t/x")
    assert_error(godwit("sync", "t", "t/sub", expect=2), "locations overlap")


@pytest.mark.quick
def test_missing_source_directory_deletes_nothing(godwit, target):
    target.fill(2)
    assert_error(godwit("sync", "--delete", "nowhere", target, expect=4), "nowhere")
    assert len(target.keys()) == 2


def test_fifos_are_skipped_and_symlinks_follow_the_policy(godwit, target, tmp_path):
    tree = tmp_path / "t"
    write_file(tree / "file")
    os.mkfifo(tree / "fifo")
    (tree / "loop").symlink_to("..")
    assert summary(godwit, "sync", "t", target)["total"] == 1
    assert_error(godwit("sync", f"file://{tree}?symlinks=follow", target, expect=3), "form a loop")
    assert_error(godwit("ls", f"file://{tree}?symlinks=error", expect=2), "symbolic link")


def test_unreadable_file_is_reported_and_the_rest_is_copied(godwit, tmp_path):
    write_file(tmp_path / "t/a")
    write_file(tmp_path / "t/b").chmod(0)
    # Root must give up the capabilities that bypass file permissions.
    capabilities = "-dac_override,-dac_read_search"
    prefix = ["setpriv", f"--bounding-set={capabilities}", f"--inh-caps={capabilities}"]
    command = [*(prefix if os.geteuid() == 0 else []), godwit.binary, "sync", "t", "out"]
    done = subprocess.run(command, capture_output=True, text=True, cwd=tmp_path,
                          env=godwit.environment())
    assert done.returncode == 3, done.stderr
    assert_error(done, "failed b", "Permission denied")
    assert (tmp_path / "out/a").exists()


def test_keys_that_cannot_be_files_are_reported_and_skipped(godwit, source, tmp_path):
    impossible = ["/a", "a", "a//b", "docs/", "long/" + 256 * "x"]
    possible = ["a/b", "docs/x", "ok"]
    for key in impossible + possible:
        source.put(key)
    out = write_file(tmp_path / "out/old").parent
    for _ in range(2):
        lines = godwit("sync", "--delete", source, "out").stdout.splitlines()[:-1]
        assert sorted(line.split(": ")[0] for line in lines) == [f"note {k}" for k in impossible]
        files = [str(path.relative_to(out)) for path in out.rglob("*") if path.is_file()]
        assert sorted(files) == possible


@pytest.mark.slow
def test_full_disk_leaves_no_partial_file(godwit, mount_small_disk, tmp_path):
    disk = mount_small_disk("small", "1m")
    write_file(tmp_path / "t/big", os.urandom(3 * MIB))
    write_file(tmp_path / "t/little")
    # Copy one file at a time, or the large file fills the disk while the small file is written.
    done = godwit("sync", "t", "small/out", "--transfers", "1", expect=3)
    assert_error(done, "failed big", "No space left")
    assert [path.name for path in disk.rglob("*") if path.is_file()] == ["little"]
