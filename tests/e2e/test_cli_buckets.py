"""Commands that work directly on a bucket, such as cp, ls, rm and prune uploads."""
import json
import os
import subprocess

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import assert_error, write_file


@pytest.mark.quick
def test_cp_cat_ls_rm(godwit, target, tmp_path):
    write_file(tmp_path / "f", b"hello")
    url = target.url("d/f")
    godwit("cp", "--metadata", "K=v", "f", target.url("d/"))
    assert godwit("cat", url).stdout == "hello"
    godwit("cp", url, "out/")
    assert (tmp_path / "out/f").read_text() == "hello"
    head = json.loads(godwit("--json", "ls", "--metadata", url).stdout)
    assert (head["size"], head["user"]["k"]) == (5, "v")
    assert godwit("ls", target).stdout == "d/\n"
    assert godwit("ls", "-r", target).stdout == "d/f\n"
    godwit("rm", "-r", target, expect=2)
    assert godwit("rm", "-r", "-n", target).stdout == "would_delete d/f\n"
    godwit("rm", url)
    assert_error(godwit("rm", url, expect=4), "no such object")


def test_keys_in_urls_are_not_percent_decoded(godwit, source):
    keys = ["100%.txt", "a b", "a%20b", "page?id=3", "what?.txt", "ü+&"]
    for key in keys:
        source.put(f"n/{key}", key.encode())
    assert godwit("ls", source.url("n")).stdout.splitlines() == keys
    for key in keys:
        assert godwit("cat", source.url(f"n/{key}")).stdout == key
    godwit("rm", source.url("n/a%20b"))
    assert source.keys() == [f"n/{key}" for key in keys if key != "a%20b"]


def test_cp_fails_if_nothing_is_copied(godwit, source, target, tmp_path):
    source.put("x")
    (tmp_path / "d").mkdir()
    godwit("cp", source.url("x"), "d")
    assert os.listdir(tmp_path / "d") == ["x"]
    assert_error(godwit("cp", source.url("y"), "d", expect=4), "no such object")
    missing = f"s3://no-such-bucket?endpoint={target.endpoint}"
    assert_error(godwit("cp", source.url("x"), missing, expect=4),
                 "no-such-bucket", "NoSuchBucket")


@pytest.mark.parametrize("command, message", [
    ("cp '{object}' - >/dev/full", "No space left"),
    ("ls '{bucket}' >&-", "standard output"),
    ("cp - '{object}' </", "Is a directory"),
    ("cp - '{object}' <&-", "standard input"),
    ("cp - new <&- >&-", "standard input"),
], ids=["full_stdout", "closed_stdout", "unreadable_stdin", "closed_stdin", "both_closed"])
def test_broken_standard_stream_changes_nothing(godwit, source, tmp_path, command, message):
    source.put("x", b"old")
    script = 'exec "$0" ' + command.format(object=source.url("x"), bucket=source)
    done = subprocess.run(["sh", "-c", script, godwit.binary], capture_output=True, text=True,
                          cwd=tmp_path, env=godwit.environment())
    assert done.returncode == 4
    assert_error(done, message)
    assert source.contents() == {"x": b"old"}
    assert not (tmp_path / "new").exists()


@only_on_ceph
def test_cp_reads_standard_input_of_unknown_size(godwit, target):
    data = os.urandom(40 * MIB)
    godwit("cp", "-", target.url("in"), input=data, text=False)
    assert target.contents() == {"in": data}


@only_on_ceph
def test_cp_uploads_a_large_file_in_parts(godwit, target, tmp_path):
    data = os.urandom(65 * MIB)
    write_file(tmp_path / "large", data)
    godwit("cp", "--metadata", "K=v", "large", target)
    head = target.head("large")
    assert head["ETag"].endswith('-5"')
    assert head["Metadata"]["k"] == "v"
    assert target.contents() == {"large": data}


def test_prune_uploads_aborts_old_incomplete_uploads(godwit, target):
    target.client.create_multipart_upload(Bucket=target.name, Key="x")
    assert "0 removed" in godwit("prune", "uploads", target).stdout
    assert "1 would be removed" in godwit("prune", "uploads", "-n", "--older-than", "0", target).stdout
    assert "1 removed" in godwit("prune", "uploads", "--older-than", "0", target).stdout


@only_on_ceph
def test_doctor_bench_deletes_its_objects(godwit, target):
    target.fill(1)
    godwit("doctor", "--bench", "--objects", "20", target)
    assert len(target.keys()) == 1
