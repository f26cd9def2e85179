"""The log in each store: a group survives kills, lost catalogs, and copied or damaged stores."""
import json
import os
import shutil
import subprocess

import pytest

from support.commands import summary
from support.daemon import GROUP, write_private
from support.gateway import MIB, noise, raises_s3_error
from support.plain_files import installed
from support.recovery import POLICY, fill, running, running_recovered, versions_in
from support.serving import client_for, listen_options
from support.small_disk import fill_disk
from support.wait import eventually
from support.webhook import Webhook, key_of, rule, subscribe

pytestmark = pytest.mark.one_shard
NEW_BUCKETS = 'new_buckets_in = "g"\n'


@pytest.fixture
def store(gateway):
    """The directory that is the only store of `gateway`."""
    gateway.stores = {"dir": f"file://{gateway.home}/dir"}
    return gateway.home / "dir"


@pytest.fixture
def with_one_copy(monkeypatch):
    """Lets support.recovery accept the warning that the group has only one store."""
    def wait(godwit, access):
        def problems():
            status = json.loads(godwit("status", "--json", "--config", access["config"], expect=1).stdout)
            return [each["kind"] for each in status["attention"]]

        eventually(lambda: problems() == ["one_copy"])

    monkeypatch.setattr("support.recovery.wait_until_well", wait)


def restart_with_empty_disk(gateway):
    gateway.daemon.kill()
    for catalog in gateway.daemon.data_dir.rglob("catalog-*"):
        shutil.rmtree(catalog, ignore_errors=True)
    return gateway.crash_and_restart()


def keys_in(gateway):
    return [each["Key"] for each in gateway.s3.list_objects_v2(Bucket="bucket").get("Contents", [])]


def contents_of_versions(s3, bucket):
    return [(each["Key"], each["VersionId"], each["IsLatest"],
             "Size" in each and s3.get_object(Bucket=bucket, Key=each["Key"], VersionId=each["VersionId"])["Body"].read())
            for each in versions_in(s3, bucket)]


@pytest.mark.parametrize("kind", ["directory", "rocksdb", "encrypted", "compressed"])
def test_every_version_survives_a_kill_and_the_loss_of_the_catalog(gateway, store, kind):
    if kind == "rocksdb":
        gateway.stores["dir"] = f"rocksdb://{store}"
    elif kind == "encrypted":
        write_private(gateway.home / "store.key", gateway.daemon.godwit("key", "create", "--encryption").stdout)
        gateway.stores["dir"] += f"?encryption_key_file={gateway.home}/store.key"
    elif kind == "compressed":
        gateway.stores["dir"] += "?compression=zstd"
    s3 = gateway.start(group="", s3=NEW_BUCKETS).s3
    s3.create_bucket(Bucket="bucket")
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    bodies = [noise(size) for size in (100, 300_000, 0, 9 * MIB, 4096)]
    for body in bodies:
        gateway.put("a", body)
    upload = gateway.create_upload("a")
    parts = [noise(5 * MIB), b"end"]
    gateway.complete_upload(upload, {number: gateway.upload_part(upload, number, part)
                                     for number, part in enumerate(parts, 1)})
    gateway.put("a/b", b"below a file")
    s3.delete_object(Bucket="bucket", Key="a/b")
    expected = contents_of_versions(s3, "bucket")
    assert [each[3] for each in expected] == [b"".join(parts), *reversed(bodies), b"below a file", False]

    restart_with_empty_disk(gateway)
    assert contents_of_versions(gateway.s3, "bucket") == expected
    assert gateway.daemon.stop() == 0
    if kind == "directory":
        assert (store / "bucket/a").read_bytes() == b"".join(parts)
    assert contents_of_versions(restart_with_empty_disk(gateway).s3, "bucket") == expected


@pytest.mark.parametrize("copy", ["tar --xattrs -C a -cf - . | (mkdir b && tar --xattrs -C b -xf -)", "cp -r a b"])
def test_recover_restores_everything_from_a_copy(godwit, with_one_copy, copy):
    ports = listen_options()
    access = summary(godwit, "init", "--data-dir", "state", "a", *ports)
    with running(godwit, access):
        keys = fill(godwit, access)
        versions = contents_of_versions(client_for(access), "books")
    subprocess.run(copy, shell=True, cwd=godwit.home, check=True)
    shutil.rmtree(godwit.home / "a")
    (godwit.home / "godwit.toml").unlink()

    access = summary(godwit, "recover", "b", "--secret-file", "state/cluster_secret", "--data-dir", "new", *ports)
    assert {"books", "site"} <= access["buckets"].keys() and access["secret"] == "verified"
    with running_recovered(godwit, access, keys) as s3:
        assert contents_of_versions(s3, "books") == versions
        assert json.loads(s3.get_bucket_policy(Bucket="site")["Policy"]) == json.loads(POLICY)
        assert s3.get_object(Bucket="site", Key="a b+ü")["Metadata"] == {"author": "ada"}
        assert s3.get_object(Bucket="site", Key="odd//key")["Body"].read() == b"escaped"


def test_existing_files_are_adopted_and_later_changes_are_imported(gateway, store):
    store.mkdir()
    for name in "abc":
        (store / name).write_text("theirs")
    gateway.start(group='detect_changes = "scan"\nscan_interval = "200ms"\n')
    assert keys_in(gateway) == ["a", "b", "c"]
    gateway.put("a", b"ours")
    assert (store / "a").read_text() == "ours"
    (store / "a").write_text("theirs again")
    (store / "b").unlink()
    (store / "d").write_text("new")
    eventually(lambda: keys_in(gateway) == ["a", "c", "d"])
    assert gateway.get("a") == b"theirs again"


@pytest.mark.parametrize("versioning", ["Suspended", "Enabled"])
def test_a_file_that_another_program_puts_back_becomes_current(gateway, store, versioning):
    s3 = gateway.start(group='detect_changes = "scan"\n').s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": versioning})
    gateway.put("a", b"first")
    subprocess.run(["cp", "-a", store / "a", gateway.home / "backup"], check=True)
    for change in lambda: gateway.put("a", b"second"), lambda: s3.delete_object(Bucket="bucket", Key="a"):
        change()
        (store / "a").unlink(missing_ok=True)
        subprocess.run(["cp", "-a", gateway.home / "backup", store / "a"], check=True)
        assert gateway.get("a") == b"first"
    assert gateway.daemon.stop() == 0
    assert (store / "a").read_bytes() == b"first"


def test_a_copy_of_the_store_has_one_version_of_an_adopted_file(gateway, store):
    store.mkdir()
    (store / "a").write_text("theirs")
    s3 = gateway.start(group="").s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    assert keys_in(gateway) == ["a"] and gateway.daemon.stop() == 0
    store.rename(gateway.home / "original")
    subprocess.run(["cp", "-r", gateway.home / "original", store], check=True)
    assert restart_with_empty_disk(gateway).get("a") == b"theirs"
    assert [each[3] for each in contents_of_versions(gateway.s3, "bucket")] == [b"theirs"]


def test_touching_a_file_loses_no_version_and_undoes_no_delete(gateway, store):
    s3 = gateway.start(group="").s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    for key in "ab":
        gateway.put(key, b"first")
        eventually((store / key).exists)
        os.utime(store / key, (1, 1))
    gateway.put("a", b"second")
    s3.delete_object(Bucket="bucket", Key="b")
    eventually(lambda: not (store / "b").exists() and (store / "a").read_bytes() == b"second")
    assert [each[3] for each in contents_of_versions(s3, "bucket")] == [b"second", b"first", b"first", False]
    assert keys_in(gateway) == ["a"]


def test_restoring_a_review_item_keeps_the_version_that_it_replaces(gateway, store):
    def item():
        [only] = eventually(lambda: gateway.daemon.get_json(f"{GROUP}/review")["items"])
        return only["id"]

    gateway.start(group="")
    (store / "c").write_text("theirs")
    gateway.put("c", b"ours")
    for content in b"theirs", b"ours":
        gateway.daemon.cli("review", "restore", item())
        assert gateway.get("c") == content


def test_a_replaced_directory_is_no_lost_log(gateway, store):
    gateway.start(group="").put("a", b"data")
    store.rename(gateway.home / "unmounted")
    store.mkdir()
    with raises_s3_error(503, "ServiceUnavailable"):
        gateway.put("b", noise(MIB))
    store.rmdir()
    (gateway.home / "unmounted").rename(store)
    eventually(lambda: gateway.put("b"), ignoring=(gateway.s3.exceptions.ClientError,))
    assert gateway.get("a") == b"data"


def test_a_log_that_a_mirror_tool_has_deleted_is_written_anew(gateway, store):
    gateway.start(group="").put("a", b"data", Metadata={"author": "ada"})
    assert gateway.daemon.stop() == 0
    shutil.rmtree(store / ".godwit")
    gateway.crash_and_restart()
    assert restart_with_empty_disk(gateway).head("a")["Metadata"] == {"author": "ada"}
    assert gateway.get("a") == b"data"


def test_keep_versions_covers_a_delete_by_version_id(gateway, store):
    s3 = gateway.start(group='keep_versions = "1d"\n', s3=NEW_BUCKETS).s3
    s3.create_bucket(Bucket="bucket")
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    version = gateway.put("a", b"precious")["VersionId"]
    s3.delete_object(Bucket="bucket", Key="a", VersionId=version)
    assert not versions_in(s3, "bucket")
    gateway.daemon.cli("restore", "g:bucket/a", "--version", version)
    assert gateway.get("a") == b"precious"


def test_a_notification_survives_a_kill_and_the_loss_of_the_catalog(gateway, store):
    with Webhook() as hook:
        hook.accepts = lambda record: False
        s3 = gateway.start(group="", s3=NEW_BUCKETS, extra=hook.section).s3
        s3.create_bucket(Bucket="bucket")
        subscribe(s3, "bucket", rule())
        gateway.put("a")
        restart_with_empty_disk(gateway)
        hook.accepts = lambda record: True
        eventually(lambda: "a" in map(key_of, hook.records))


def test_a_full_store_refuses_puts_and_accepts_deletes(gateway, mount_small_disk):
    disk = mount_small_disk("dir", "64m")
    gateway.stores = {"dir": f"file://{disk}"}
    gateway.start(group="").put("large", noise(20 * MIB))
    fill_disk(disk)
    with raises_s3_error(503, "ServiceUnavailable", "no_space"):
        gateway.put("other", noise(MIB))
    gateway.s3.delete_object(Bucket="bucket", Key="large")
    eventually(lambda: not (disk / "large").exists())
    eventually(lambda: gateway.put("other", noise(MIB)), ignoring=(gateway.s3.exceptions.ClientError,))


@pytest.mark.parametrize("mode", ["async", "sync"])
def test_one_store_takes_writes_in_each_mode_that_needs_no_target(gateway, store, mode):
    gateway.start(group=f'mode = "{mode}"\n').put("a", noise(MIB))
    assert gateway.get("a") == noise(MIB)


def test_debug_log_prints_each_change(gateway, store):
    gateway.start(group="").put("a b", b"data")
    gateway.s3.delete_object(Bucket="bucket", Key="a b")
    godwit = gateway.daemon.godwit
    lines = map(json.loads, godwit("debug", "log", store, "--json").stdout.splitlines())
    assert [(each["action"], each["size"]) for each in lines if each.get("key") == "a b"] == [("put", 4), ("delete", 0)]
    assert "delete OBJECT   a b" in godwit("debug", "log", store).stdout


@pytest.mark.parametrize("mode", ["async", "semi_sync", "sync"])
def test_targets_have_every_version_after_a_kill_and_a_switchover(gateway, mode):
    s3 = gateway.start(group=f'mode = "{mode}"\n').s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    bodies = [noise(size) for size in (100, 300_000, 4096, 2 * MIB)]
    for body in bodies:
        gateway.put("a", body)
    restart_with_empty_disk(gateway)
    for store in "rocks", "dir2":
        gateway.daemon.cli("switchover", store, "--yes")
        assert gateway.daemon.status()["primary"] == store
        assert [each[3] for each in contents_of_versions(gateway.s3, "bucket")] == bodies[::-1]
    gateway.put("b", b"later")
    eventually(lambda: (gateway.home / "dir/b").read_bytes() == b"later", ignoring=(FileNotFoundError,))
    installed(gateway.home / "dir2/a", bodies[-1])


def test_a_target_takes_over_from_a_lost_directory_with_every_acknowledged_write(gateway):
    gateway.start(group='mode = "semi_sync"\n', failover=True)
    bodies = {f"k{number}": noise(50_000 * number) for number in range(5)}
    for key, body in bodies.items():
        gateway.put(key, body)
    (gateway.home / "dir").rename(gateway.home / "unmounted")
    eventually(lambda: gateway.put("after", b"failover"), ignoring=(gateway.s3.exceptions.ClientError,))
    assert gateway.daemon.status()["primary"] != "dir"
    assert {key: gateway.get(key) for key in bodies} == bodies
    (gateway.home / "unmounted").rename(gateway.home / "dir")
    eventually((gateway.home / "dir/after").exists)


def take_away(gateway, *stores):
    for store in stores:
        (gateway.home / store).rename(gateway.home / f"{store}.away")
        (gateway.home / store).touch()


def bring_back(gateway, *stores):
    for store in stores:
        (gateway.home / store).unlink()
        (gateway.home / f"{store}.away").rename(gateway.home / store)


def put_eventually(gateway, key):
    eventually(lambda: gateway.put(key), ignoring=(gateway.s3.exceptions.ClientError,))


@pytest.fixture
def trio(gateway):
    """A gateway with the directories a, b and c."""
    gateway.stores, gateway.primary = {name: f"file://{gateway.home}/{name}" for name in "abc"}, "a"
    return gateway


def test_a_primary_that_is_restored_from_a_backup_catches_up(trio):
    trio.start().put("k", b"old")
    assert trio.daemon.stop() == 0
    subprocess.run(["cp", "-a", trio.home / "a", trio.home / "backup"], check=True)
    trio.crash_and_restart().put("k", b"new")
    assert trio.daemon.stop() == 0
    shutil.rmtree(trio.home / "a")
    (trio.home / "backup").rename(trio.home / "a")
    trio.crash_and_restart()
    eventually(lambda: (trio.home / "a/k").read_bytes() == b"new")
    assert trio.get("k") == b"new"


def test_an_empty_primary_waits_for_its_targets(trio):
    trio.start().put("k", b"data")
    assert trio.daemon.stop() == 0
    for folder in trio.home / "a", trio.daemon.data_dir:
        shutil.rmtree(folder)
    take_away(trio, "b", "c")
    trio.crash_and_restart()
    with raises_s3_error(503, "ServiceUnavailable"):
        trio.get("k")
    bring_back(trio, "b", "c")
    put_eventually(trio, "later")
    assert trio.get("k") == b"data"


def test_a_former_primary_does_not_overrule_its_successor(trio):
    trio.start().put("k", b"old")
    take_away(trio, "a")
    trio.daemon.cli("failover", "b", "--yes")
    trio.put("k", b"new")
    assert trio.daemon.stop() == 0
    shutil.rmtree(trio.daemon.data_dir)
    bring_back(trio, "a")
    take_away(trio, "b", "c")
    trio.crash_and_restart()
    bring_back(trio, "b", "c")
    put_eventually(trio, "later")
    assert trio.get("k") == b"new"


def test_the_writes_that_a_lone_target_has_missed_go_to_review(trio):
    stores = dict(trio.stores)
    trio.start(group="").put("k")
    trio.daemon.wait_settled().cli("targets", "pause", "b")
    trio.put("missed")
    for trio.stores in {"b": stores["b"]}, stores:
        assert trio.daemon.stop() == 0
        trio.configure("b", group="")
        put_eventually(trio.crash_and_restart(), "later")
    eventually(lambda: "missed" in [item["key"] for item in trio.daemon.get_json(f"{GROUP}/review")["items"]])


def test_a_lost_body_and_a_lost_store_block_no_other_write(trio):
    trio.start(group='mode = "semi_sync"\n').daemon.cli("targets", "pause", "c")
    trio.put("k", noise(MIB))
    eventually((trio.home / "b/k").exists)
    take_away(trio, "a")
    (trio.home / "b/k").unlink()
    trio.daemon.cli("targets", "resume", "c")
    trio.daemon.cli("failover", "b", "--yes")
    put_eventually(trio, "later")


def damage_silently(path):
    """Flips a bit in the middle of a file, and keeps the file's times."""
    before = path.stat()
    with path.open("r+b") as file:
        file.seek(before.st_size // 2)
        byte = file.read(1)[0]
        file.seek(-1, os.SEEK_CUR)
        file.write(bytes([byte ^ 1]))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def put_everywhere(trio, bodies):
    for key, body in bodies.items():
        trio.put(key, body)
    eventually(lambda: all((trio.home / store / key).exists() for store in "abc" for key in bodies))
    trio.daemon.wait_settled()


def run_job(trio, **request):
    path = f"/api/v1/jobs/{json.loads(trio.daemon.request('POST', f'{GROUP}/jobs', request)[1])['id']}"
    eventually(lambda: trio.daemon.get_json(path)["state"] != "running")
    return trio.daemon.get_json(path)


def test_a_read_of_a_damaged_block_continues_at_a_target_and_repairs_the_file(trio):
    body = noise(3 * MIB)
    put_everywhere(trio.start(), {"k": body})
    damage_silently(trio.home / "a/k")
    assert trio.get("k") == body
    eventually(lambda: (trio.home / "a/k").read_bytes() == body)


def test_repair_restores_what_verify_has_found_in_any_store(trio):
    bodies = {key: noise(100_000) for key in ("good", "deleted", "replaced", "rotten", "rotten at the primary")}
    put_everywhere(trio.start(), bodies)
    assert run_job(trio, kind="verify", target="b", level="content")["all_well"]
    (trio.home / "b/deleted").unlink()
    (trio.home / "b/replaced").write_bytes(b"another program's")
    (trio.home / "b/extra").write_bytes(b"extra")
    damage_silently(trio.home / "b/rotten")
    damage_silently(trio.home / "a/rotten at the primary")

    found = run_job(trio, kind="verify", target="b", level="content")["report"]
    assert [found[each] for each in ("same", "missing", "extra", "different")] == [1, 1, 1, 3]
    assert not (trio.home / "b/deleted").exists()
    assert run_job(trio, kind="repair", target="b", level="content", extra="remove")["all_well"]
    for store in "ab":
        assert {path.name: path.read_bytes() for path in (trio.home / store).iterdir() if path.is_file()} == bodies
    assert sorted(item["key"] for item in trio.daemon.get_json(f"{GROUP}/review")["items"]) == ["extra", "replaced"]


def test_a_truncated_version_is_read_from_a_target(trio):
    trio.start().s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    body = noise(12 * MIB)
    version = trio.put("k", body)["VersionId"]
    trio.put("k", b"newer")
    eventually(lambda: (trio.home / "a/k").read_bytes() == b"newer")
    for spare in (trio.home / "a/.godwit/bodies").rglob("*-*"):
        if spare.is_file() and spare.stat().st_size == len(body):
            spare.write_bytes(bytes(11 * MIB))
    assert trio.s3.get_object(Bucket="bucket", Key="k", VersionId=version)["Body"].read() == body


def test_repair_never_overwrites_the_good_copy_of_an_adopted_file(trio):
    body = noise(100_000)
    (trio.home / "a").mkdir()
    (trio.home / "a/adopted").write_bytes(body)
    trio.start()
    eventually((trio.home / "b/adopted").exists)
    trio.daemon.wait_settled()
    damage_silently(trio.home / "a/adopted")
    # Until the log has the checksums of the first copy, either copy may be the damaged one.
    is_repaired = run_job(trio, kind="repair", target="b", level="content")["all_well"]
    assert (trio.home / "b/adopted").read_bytes() == body
    assert ((trio.home / "a/adopted").read_bytes() == body) == is_repaired


def test_no_write_is_replayed_into_a_new_bucket_of_the_same_name(trio):
    del trio.stores["c"]
    s3 = trio.start(group='diverged_writes = "replay"\n', s3=NEW_BUCKETS).s3
    for bucket in "tenant", "other":
        s3.create_bucket(Bucket=bucket)
    s3.put_object(Bucket="other", Key="barrier", Body=b"")
    trio.daemon.wait_settled().cli("targets", "pause", "b")
    s3.put_object(Bucket="tenant", Key="secret", Body=b"secret")
    s3.delete_object(Bucket="other", Key="barrier")  # Its replay follows that of the put.
    trio.daemon.kill()
    take_away(trio, "a")
    s3 = trio.crash_and_restart().s3
    trio.daemon.cli("targets", "resume", "b")
    trio.daemon.cli("failover", "b", "--yes")
    s3.delete_bucket(Bucket="tenant")
    s3.create_bucket(Bucket="tenant")
    bring_back(trio, "a")
    eventually(lambda: "Contents" not in s3.list_objects_v2(Bucket="other"))
    assert "Contents" not in s3.list_objects_v2(Bucket="tenant")
    assert "tenant/secret" in [item["key"] for item in trio.daemon.get_json(f"{GROUP}/review")["items"]]
