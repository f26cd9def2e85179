"""Commands that work on the objects of a group: cp, sync, verify, ls, prune, review, restore."""
import datetime
import json
import os
import re
import shutil

import pytest

from support.clock import instant_between_writes
from support.commands import read_tree, summary, write_file
from support.daemon import GROUP, block_key, break_store
from support.plain_files import installed
from support.wait import eventually


@pytest.mark.parametrize("size", [5, 5_000_000])
def test_cp_transfers_a_file_through_a_group(daemon, godwit, tmp_path, size):
    daemon.configure().start()
    content = os.urandom(size)
    (tmp_path / "file").write_bytes(content)
    godwit("cp", "--content-type", "text/x", "--metadata", "colour=red", "file", "g:in/")
    installed(tmp_path / "a/in/file", content)
    godwit("cp", "g:in/file", "back")
    assert (tmp_path / "back").read_bytes() == content
    with (tmp_path / "file").open("rb") as file:
        godwit("cp", "-", "g:piped", stdin=file)
    installed(tmp_path / "a/piped", content)
    assert godwit("cp", "g:in/file", "-", text=False).stdout == content
    assert "no such object" in godwit("cp", "g:nothing", ".", expect=4).stderr


@pytest.mark.parametrize("size", [None, 5, 10_000_000])
def test_cp_and_rm_continue_through_a_failover(daemon, godwit, tmp_path, size):
    daemon.configure(failover=True, group='mode = "sync"\non_insufficient_acks = "degrade"\n').start().wait_settled()
    content = os.urandom(size or 0)
    (tmp_path / "file").write_bytes(content)
    godwit("cp", "file", "g:old")
    installed(tmp_path / "a/old", content)
    (tmp_path / "a").rename(tmp_path / "gone")
    if size is None:
        godwit("rm", "g:old")
        assert "no such object" in godwit("cat", "g:old", expect=4).stderr
    else:
        godwit("cp", "file", "g:new")
        assert godwit("cat", "g:new", text=False).stdout == content
    assert daemon.status()["primary"] != "a"


def test_folders_are_copied_synced_and_verified_through_a_group(daemon, godwit, tmp_path):
    daemon.configure().start()
    tree = {"small": b"1", "sub/large": os.urandom(300_000)}
    for name, content in tree.items():
        write_file(tmp_path / "tree" / name, content)
    assert summary(godwit, "cp", "tree", "g:in")["replicated"] == 2
    assert summary(godwit, "sync", "tree", "g:in")["skipped"] == 2
    godwit("cp", "g:in", "out", "--multipart-threshold", "100KiB", "--part-size", "100KiB")
    assert read_tree(tmp_path / "out") == tree
    assert sorted(os.listdir(tmp_path / "out")) == ["small", "sub"]
    assert summary(godwit, "sync", "g:in", "out")["skipped"] == 2

    daemon.put("in/small", b"2")
    daemon.put("in/extra")
    verify = ("verify", "--level", "content", "tree", "g:in")
    godwit(*verify, expect=1)
    godwit(*verify, "--repair", "--delete")
    godwit(*verify)
    daemon.wait_settled()
    assert read_tree(tmp_path / "b/in") == tree
    assert godwit("ls").stdout == "g:\n"
    assert "would_delete" not in godwit("prune", "backups", "g:in", "--keep-last", "1", "-n").stdout
    assert "0 unfinished uploads" in godwit("prune", "uploads", "g:").stdout


def test_a_store_error_names_the_store_the_key_and_the_request(daemon, godwit, tmp_path):
    daemon.configure(failover=True).start()
    daemon.cli("failover", "--pause")
    daemon.put("k?mode=sync")
    daemon.wait_settled()
    primary = daemon.status()["primary"]
    installed(tmp_path / primary / "k")
    for store in "abc":
        break_store(tmp_path / store)
    failed = godwit("cp", "g:k", ".", "--json", expect=4)
    error = json.loads(failed.stdout.splitlines()[-1])  # The retries precede the error.
    assert error["error"]["store"] == f"file://{tmp_path / primary}"
    assert error["key"] == "k"
    assert failed.stderr.endswith(f" [request {error['request_id']}]\n")


@pytest.mark.quick
def test_prune_removes_old_backups_from_the_targets_too(daemon, tmp_path):
    daemon.configure().start()
    for key in ("db/1", "db/2", "db/3", "db/more/1", "db2"):
        daemon.put(key)
    prune = ("prune", "backups", "db", "--group", "g", "--keep-last", "2")
    assert "would_delete" in daemon.cli(*prune, "-n").stdout
    assert daemon.cli(*prune, "--yes").stdout.endswith("1\n")
    daemon.wait_settled()
    remaining = [name for name in ("1", "2", "3", "more/1") if (tmp_path / "b/db" / name).exists()]
    assert remaining == ["2", "3", "more/1"]


def test_a_refused_name_is_no_hole_and_no_difference(daemon, tmp_path):
    cli = daemon.configure().start().wait_settled().cli
    for store in "bc":
        block_key(tmp_path / store, "dead")
        (tmp_path / store / "dead/in-the-way").unlink()
        os.mkfifo(tmp_path / store / "dead/no-object")
    daemon.put("dead", b"ours")
    # A store keeps the body of a refused name, so there is no hole.
    eventually(lambda: cli("review", expect=(0, 1)).stdout.count("dead_letter/") == 2)
    assert [target["holes"] for target in daemon.status()["targets"]] == [0, 0]
    for primary in "ba":
        assert " dead" not in cli("jobs", "verify", "c", "--level", "content").stdout
        assert "hole" not in cli("switchover", primary, "--yes").stdout
        assert daemon.request("GET", f"{GROUP}/objects/dead?from=c") == (200, b"ours")


def test_review_lists_and_resolves_conflicts_and_dead_letters(daemon, tmp_path):
    cli = daemon.configure(group='conflict_resolution = "manual"\n').start().wait_settled().cli
    (tmp_path / "b/both").write_text("theirs")
    block_key(tmp_path / "b", "dead")
    for key in ("both", "dead"):
        daemon.put(key, b"ours")

    def status_shows_both():
        status = cli("status", expect=1).stdout
        assert "do: godwit review --kind conflict --group g\n" in status
        assert "cannot install dead at b" in status
        return True

    eventually(status_shows_both)
    listed = cli("review", expect=1).stdout
    assert re.search(r"\n  g +conflict +[ab] +20\S+Z +6 B +conflict/\S+/both ", listed)
    assert re.search(r"\n  g +dead_letter +b .* dead_letter/b/dead ", listed)
    assert "/both" not in cli("review", "--kind", "dead_letter", "--store", "b", expect=1).stdout
    assert "nothing to restore at 'dead'" in cli("review", "restore", "dead", expect=4).stderr
    assert "starts with the bucket" in cli("review", "restore", "--prefix", "s3://both").stdout
    assert re.fullmatch(r"restored  conflict/\S+/both\n", cli("review", "restore", "both").stdout)
    assert re.search(r"dead_letter/b/dead.*\[request ",
                     cli("review", "retry", "dead", expect=3).stderr)
    shutil.rmtree(tmp_path / "b/dead")
    assert cli("review", "retry", "--all").stdout == "delivered  dead_letter/b/dead\n"
    daemon.wait_settled()
    installed(tmp_path / "a/both", b"theirs")
    assert (tmp_path / "b/dead").read_text() == "ours"
    cli("review", "drop", "--all", "--yes")
    assert "All is well." in cli("status").stdout


@pytest.mark.quick
def test_review_restores_and_drops_the_losers_of_conflicts(daemon, tmp_path):
    def losers(*options):
        lines = cli("review", "--json", *options, expect=(0, 1)).stdout.splitlines()
        return sorted(map(json.loads, lines), key=lambda item: item["key"])

    cli = daemon.configure().start().wait_settled().cli
    for key in ("one", "two"):
        (tmp_path / "b" / key).write_text("theirs")
        daemon.put(key, b"ours")
    daemon.wait_settled()
    assert [(item["group"], item["key"], item["size"]) for item in losers("--store", "b")] == [
        ("g", "one", 6), ("g", "two", 6)]
    first = losers()[0]["id"]
    cli("review", "restore", first)
    daemon.wait_settled()
    eventually(lambda: [(tmp_path / store / "one").read_text() for store in "abc"] == ["theirs"] * 3)
    cli("review", "restore", first, expect=4)
    assert [item["size"] for item in losers()] == [4, 6], "the replaced version is kept"
    cli("review", "drop", "two", expect=2)
    assert "would_drop  conflict/" in cli("review", "drop", "two", "-n").stdout
    assert len(losers()) == 2
    dropped = json.loads(cli("review", "drop", "two", "--yes", "--json").stdout)
    assert dropped["verdict"] == "dropped"
    assert [item["key"] for item in losers()] == ["one"]
    assert "did you mean 'b'?" in cli("review", "--store", "bb", expect=4).stderr
    break_store(tmp_path / "c")
    # The primary has the items of all stores, so the list is complete.
    assert [item["key"] for item in losers("--store", "c")] == ["one"]


@pytest.mark.quick
def test_restore_brings_back_a_key_by_version_or_by_time(daemon, tmp_path):
    cli = daemon.configure(group='keep_versions = "1h"\n').start().cli
    key = "db-12:30"  # The colon must not be taken for the separator after a group name.
    stored = tmp_path / "a" / key
    for body in (b"first", b"the second"):
        daemon.put(key, body)
        instant_between_writes()
    assert re.search(r"10 B .*\(current\)\n.* 5 B ", cli("ls", "--versions", f"g:{key}").stdout)
    second, first = map(json.loads, cli("ls", "--versions", key, "--json").stdout.splitlines())
    assert f"would restore  {key}" in cli("restore", key, "--version", first["id"], "-n").stdout
    installed(stored, b"the second")
    cli("restore", key, "--version", first["id"])
    installed(stored, b"first")
    cli("restore", f"g:{key}", "--at", second["written"])
    installed(stored, b"the second")
    cli("restore", key, "--at", "30m ago", expect=4)
    assert "is not a valid time" in cli("restore", key, "--at", "noon", expect=2).stderr
    cli("ls", "--versions", "nothing", expect=1)


@pytest.mark.slow
def test_restore_brings_back_a_prefix_in_every_store(daemon, godwit, tmp_path):
    cli = daemon.configure(group='keep_versions = "1h"\n').start().cli
    keys = [f"reports/{number}" for number in range(130)]  # More keys than one API call restores.
    for key in (*keys, "other"):
        daemon.put(key, key.encode())
    then = instant_between_writes().astimezone(datetime.timezone(datetime.timedelta(hours=2)))
    at = ("--at", then.isoformat())
    for key in (*keys[2:], "reports/ransom", "other"):
        daemon.put(key, b"damaged")
    assert daemon.request("DELETE", f"{GROUP}/objects/{keys[1]}")[0] == 200

    restore = ("restore", "--prefix", "g:reports/", *at, "--delete")
    assert re.search(
        r"\nwould restore 129 objects .*, would remove 1\nNothing was restored; add --yes to proceed.\n\Z",
        cli(*restore).stdout)
    assert daemon.request("GET", f"{GROUP}/objects/{keys[2]}") == (200, b"damaged")
    done = cli(*restore, "--yes", "--json", "--progress")
    totals = json.loads(done.stdout.splitlines()[-1])
    assert totals.items() >= {"dry_run": False, "restored": 129, "removed": 1, "failed": 0}.items()
    assert "\x1b[Krestored " in done.stderr
    daemon.wait_settled()
    for key in keys:
        installed(tmp_path / "a" / key, key.encode())
    eventually(lambda: not (tmp_path / "a/reports/ransom").exists())
    for store in "abc":
        assert [(tmp_path / store / key).read_text() for key in keys] == keys
        assert not (tmp_path / store / "reports/ransom").exists()
        assert (tmp_path / store / "other").read_text() == "damaged"

    assert "restored 0 objects" in cli(*restore, "--yes").stdout, "a restore is idempotent"
    assert "check the prefix and the time" in cli("restore", "--prefix", "report/", *at).stdout
    assert "use --prefix" in cli("restore", "reports/", *at, expect=4).stderr
    godwit("cp", "g:reports/", "out")
    assert len(os.listdir(tmp_path / "out")) == len(keys)
    assert "no problems" in cli("jobs", "verify").stdout
