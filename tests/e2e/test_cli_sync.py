"""`godwit sync`, `verify` and `prune backups` between buckets and directories."""
import json
import os
import random
import time

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import assert_error, read_tree, summary, write_file


def test_sync_needs_two_requests_per_object(godwit, source, target):
    source.fill(200)
    first = summary(godwit, "sync", source, target)
    assert (first["replicated"], first["failed"]) == (200, 0)
    assert first["requests"] <= 2 * 200 + 4
    assert target.contents() == source.contents()
    second = summary(godwit, "sync", source, target)
    assert (second["skipped"], second["requests"]) == (200, 4)


def test_sync_copies_metadata(godwit, source, target):
    source.put("k", ContentType="text/x-y", CacheControl="no-cache", Metadata={"colour": "blue"})
    godwit("sync", source, target)
    head = target.head("k")
    assert head["ContentType"] == "text/x-y"
    assert head["CacheControl"] == "no-cache"
    assert head["Metadata"] == {"colour": "blue"}


def test_sync_preserves_multipart_etags(godwit, source, target):
    source.put_multipart("five", [5 * MIB, 5 * MIB, 100])
    source.put_multipart("eight", [8 * MIB] * 3)
    godwit("sync", source, target)
    for key in ("five", "eight"):
        assert target.head(key)["ETag"] == source.head(key)["ETag"]
    assert summary(godwit, "verify", source, target)["same"] == 2


def test_delete_removes_only_extra_objects(godwit, source, target):
    source.fill(3)
    target.put("extra")
    dry_run = summary(godwit, "sync", "--delete", "-n", source, target)
    assert (dry_run["replicated"], dry_run["deleted"]) == (3, 1)
    assert target.keys() == ["extra"]
    refused = summary(godwit, "sync", "--delete", "--max-delete", "0", source, target, expect=3)
    assert refused["delete_refused"]["code"] == "limit_exceeded"
    summary(godwit, "sync", "--delete", source, target)
    assert target.contents() == source.contents()


def test_empty_source_does_not_empty_the_target(godwit, source, target):
    target.fill(3)
    godwit("sync", "--delete", source, target, expect=3)
    assert len(target.keys()) == 3


@pytest.mark.quick
def test_directory_survives_a_round_trip_through_s3(godwit, target, tmp_path):
    tree, back = tmp_path / "tree", tmp_path / "back"
    for number in range(20):
        write_file(tree / f"{number % 3}/{number}", os.urandom(number * 1000))
    write_file(tree / "a b+c&ü%41", b"odd")
    write_file(tree / "empty", b"")
    assert summary(godwit, "sync", "tree", target)["replicated"] == 22
    assert summary(godwit, "sync", "tree", target)["skipped"] == 22
    godwit("sync", target, "back")
    assert read_tree(back) == read_tree(tree)
    assert summary(godwit, "sync", target, "back")["skipped"] == 22
    assert (back / "0/3").stat().st_mtime_ns // 1000 == (tree / "0/3").stat().st_mtime_ns // 1000


def test_older_file_of_the_same_size_is_copied(godwit, target, tmp_path):
    for number, options in enumerate(([], ["--compare", "time"])):
        write_file(tmp_path / "tree/f", b"AAAA")
        godwit("sync", *options, "tree", target)
        older = write_file(tmp_path / "older", b"BBB%d" % number)
        os.utime(older, (1_000_000_000,) * 2)
        older.rename(tmp_path / "tree/f")
        assert summary(godwit, "sync", *options, "tree", target)["replicated"] == 1
        assert target.contents() == {"f": b"BBB%d" % number}
        assert summary(godwit, "sync", *options, "tree", target)["skipped"] == 1
    found = summary(godwit, "verify", "tree", target, expect=6)
    assert (found["same"], found["unproven"]) == (0, 1)
    assert summary(godwit, "verify", "--level", "checksum", "tree", target)["same"] == 1


def test_file_with_a_future_timestamp_is_copied_once(godwit, target, tmp_path):
    os.utime(write_file(tmp_path / "tree/f"), (time.time() + 7200,) * 2)
    assert summary(godwit, "sync", "tree", target)["replicated"] == 1
    assert summary(godwit, "sync", "tree", target)["skipped"] == 1


@only_on_ceph
def test_verify_finds_exactly_the_planted_differences(godwit, source, target):
    source.fill(300)
    godwit("sync", source, target)
    chosen = random.Random(7).sample(target.keys(), 75)
    for key in chosen[:25]:
        target.client.delete_object(Bucket=target.name, Key=key)
    for key in chosen[25:50]:
        target.put(key, b"stale")
    for key in chosen[50:]:
        target.put(key, target.get(key)[:-1])
    for number in range(25):
        target.put(f"extra/{number}")

    found = summary(godwit, "verify", source, target, expect=1)
    assert [found[name] for name in ("missing", "different", "extra", "same")] == [25, 50, 25, 225]
    assert found["requests"] <= 4

    assert summary(godwit, "verify", "--repair", source, target)["replicated"] == 75
    found = summary(godwit, "verify", "--level", "content", source, target, expect=1)
    assert (found["same"], found["extra"]) == (300, 25)


def test_content_level_finds_corruption_that_keeps_size_and_time(godwit, tmp_path):
    write_file(tmp_path / "one/f", b"a" * 1000)
    godwit("sync", "one", "two")
    copy = tmp_path / "two/f"
    before = copy.stat()
    copy.write_bytes(b"a" * 999 + b"b")
    os.utime(copy, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert summary(godwit, "verify", "one", "two", expect=6)["unproven"] == 1
    assert summary(godwit, "verify", "--level", "content", "one", "two", expect=1)["different"] == 1


def test_verify_counts_metadata_differences_separately(godwit, source, target):
    source.put("k", Metadata={"a": "1"})
    target.put("k", Metadata={"a": "2"})
    found = summary(godwit, "verify", "--level", "checksum", source, target, expect=1)
    assert found["metadata_only"] == 1


def test_prune_uses_the_creation_time_and_not_the_upload_time(godwit, target, tmp_path):
    now = time.time()
    for age in range(10):
        os.utime(write_file(tmp_path / f"t/{age}.bak"), (now - age * 86400,) * 2)
    os.utime(write_file(tmp_path / "t/deeper/old"), (0, 0))
    godwit("sync", "t", target)
    assert_error(godwit("prune", "backups", target, "--yes", expect=2), "no retention rule specified")
    assert_error(godwit("prune", "backups", target, "--keep-daily", "3", expect=2), "--dry-run")

    plan = godwit("prune", "backups", target, "--keep-daily", "3", "-n", "--json").stdout
    verdicts = {each["key"]: each["verdict"] for each in map(json.loads, plan.splitlines())}
    assert verdicts == {f"{age}.bak": "keep" if age < 3 else "would_delete" for age in range(10)}
    assert len(target.keys()) == 11

    godwit("prune", "backups", target, "--keep-daily", "3", "--include", "[5-9].bak", "--yes")
    assert target.keys() == [f"{age}.bak" for age in range(8)] + ["deeper/old"]
    godwit("prune", "backups", "t", "--keep-daily", "3", "--yes")
    assert set(os.listdir(tmp_path / "t")) - {".godwit"} == {"0.bak", "1.bak", "2.bak", "deeper"}
