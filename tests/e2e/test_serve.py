"""`godwit serve` and `godwit init`: a replicated S3 endpoint without a hand-written config."""
import pathlib
import shutil
import subprocess
import tomllib

import pytest

from support.commands import assert_error, read_tree, summary, unwrapped, write_file
from support.plain_files import installed
from support.ports import reserve_port
from support.serving import client_for, serving, wait_until_well
from support.wait import eventually


@pytest.fixture
def ports():
    return ("--listen", f"127.0.0.1:{reserve_port()}", "--api-listen", f"127.0.0.1:{reserve_port()}")


@pytest.mark.quick
def test_a_store_that_is_appended_later_is_filled_and_the_credentials_stay(godwit, ports):
    with serving(godwit, "one/my data", *ports) as access:
        client_for(access).create_bucket(Bucket="photos")
        client_for(access).put_object(Bucket="photos", Key="k", Body=b"1")
        secret = pathlib.Path(access["secret_key_file"]).read_text()
    with serving(godwit, "one/my data", 'two "2"/my data', *ports) as access:
        assert pathlib.Path(access["secret_key_file"]).read_text() == secret
        assert client_for(access).get_object(Bucket="photos", Key="k")["Body"].read() == b"1"
        client_for(access).put_object(Bucket="photos", Key="early", Body=b"2")
        eventually(lambda: "All is well" in godwit("status", "--config", access["config"]).stdout)
        assert summary(godwit, "status")["mode"] == "semi_sync"
        installed(godwit.home / 'two "2"/my data/photos/k', b"1")
    with serving(godwit, "other/my data", *ports) as access:
        assert pathlib.Path(access["secret_key_file"]).read_text() != secret
        assert client_for(access).list_buckets()["Buckets"] == []


@pytest.mark.parametrize("arguments, mode, degrades", [
    ("a", "async", False), ("a b", "semi_sync", True), ("a b c", "semi_sync", False),
    ("a b --mode async", "async", False), ("a b --mode sync", "sync", True),
    ("--nodes a=h,b=g /objects", "semi_sync", True),
    ("--nodes a=h,b=g /objects --mode async", "async", False)])
def test_init_chooses_the_write_settings_by_the_number_of_stores(godwit, arguments, mode, degrades):
    godwit("init", *arguments.split())
    group = tomllib.loads((godwit.home / "godwit.toml").read_text())["groups"]["main"]
    assert (group["mode"], group.get("on_insufficient_acks") == "degrade") == (mode, degrades)


def test_init_refuses_a_prefix_that_is_no_folder(godwit):
    result = godwit("init", "a", "s3://b/nas?endpoint=http://127.0.0.1:1", expect=2)
    assert "end the path in the store's url with '/'" in result.stderr
    assert not (godwit.home / "godwit.toml").exists()


@pytest.mark.parametrize("targets", ["b", "bc"])
def test_a_primary_with_data_accepts_semi_sync_writes_from_the_start(godwit, ports, targets):
    write_file(godwit.home / "a/photos/old")
    with serving(godwit, "a", *targets, *ports) as access:
        client_for(access).put_object(Bucket="photos", Key="early", Body=b"1")
        wait_until_well(godwit, access)
        assert summary(godwit, "status")["mode"] == "semi_sync"
        client_for(access).put_object(Bucket="photos", Key="new", Body=b"2")
        assert any((godwit.home / name / "photos/new").exists() for name in targets)
    assert read_tree(godwit.home / "b") == read_tree(godwit.home / "a")


def test_other_commands_find_the_daemon_without_a_variable(godwit, ports):
    with serving(godwit, "a", "b", "--data-dir", "elsewhere", *ports) as access:
        godwit("bucket", "create", "photos")
        godwit("cp", "-", "main:photos/k", input="1")
        assert read(access, "k") == b"1"
        assert godwit("ls").stdout == "main:\n"
        others = [f"--{name}=127.0.0.1:{reserve_port()}" for name in ("listen", "api-listen")]
        with godwit.background("serve", "--json", "c", *others, stderr=subprocess.DEVNULL) as second:
            second.stdout.readline()
            assert_error(godwit("rm", "main:photos/k", expect=2), "--config", access["config"])
        assert godwit("cat", "main:photos/k").stdout == "1", "a killed daemon is forgotten"
    godwit("cat", "main:photos/k", expect=2)


def test_a_config_that_may_mean_another_daemon_is_not_overridden(godwit, ports):
    with serving(godwit, "a", "b", *ports):
        (godwit.home / "godwit.toml").write_text(f'[api]\nlisten = "127.0.0.1:{reserve_port()}"\n')
        assert godwit("ls", expect=None).returncode != 0
        (godwit.home / "godwit.toml").unlink()
        write_file(godwit.home / ".config/godwit/godwit.toml").write_text(
            f'node.data_dir = "{godwit.home}/state"\nstores.c.url = "c"\ngroups.main.primary = "c"\n')
        godwit("ls")  # That daemon has never run.
        (godwit.home / "state/main").mkdir(parents=True)
        assert_error(godwit("ls", expect=2), "--config")


def test_the_name_of_a_group_never_bypasses_the_daemon(godwit, ports):
    with serving(godwit, "main", "b", *ports) as access:  # The first store is named after its directory.
        godwit("bucket", "create", "photos")
        godwit("cp", "-", "main:photos/k", input="1")
        assert read(access, "k") == b"1"
        write_file(godwit.home / ".config/rclone/rclone.conf", b"[main]\ntype = local\n")
        assert_error(godwit("rm", "-r", "-n", "main:b", expect=2), "both a group and a remote", "--group")
        assert godwit("ls", "--group", "main", "photos").stdout == "k\n"


def test_a_group_is_not_synced_with_its_own_store(godwit, ports):
    with serving(godwit, "a", "b", *ports) as access:
        godwit("bucket", "create", "photos")
        godwit("cp", "-", "main:photos/sub/k", input="1")
        for pair in (("a/photos/sub", "main:photos"), ("main:photos/sub", "a")):
            assert_error(godwit("sync", "--delete", *pair, expect=2), "a store of the group main")
            assert_error(godwit("verify", "--repair", "--delete", *pair, expect=2), "a store of the group main")
        assert read(access, "sub/k") == b"1"
        installed(godwit.home / "a/photos/sub/k")
        assert "1 objects" in godwit("verify", "main:photos", "a/photos", expect=6).stdout  # unproven by listings


def test_objects_and_folders_of_a_group_are_not_confused(godwit, ports):
    write_file(godwit.home / "k", b"1")
    with serving(godwit, "a", "b", *ports) as access:
        godwit("bucket", "create", "photos")
        godwit("cp", "k", "main:photos")
        assert read(access, "k") == b"1"
        godwit("cp", "-", "main:photos/other", input="22")
        for command in (("verify", "main:photos/k", "main:photos/other"), ("rm", "-r", "--yes", "main:photos/k")):
            assert_error(godwit(*command, expect=2), "is an object, not a folder")


def read(access, key):
    return client_for(access).get_object(Bucket="photos", Key=key)["Body"].read()


def test_the_stores_are_recognised_in_any_order_and_the_survivor_is_served(godwit, ports):
    one, two, three = [f"disk{number}/objects" for number in (1, 2, 3)]
    with serving(godwit, one, two, *ports) as first:
        client_for(first).create_bucket(Bucket="photos")
        client_for(first).put_object(Bucket="photos", Key="k", Body=b"1")
        wait_until_well(godwit, first)
    with serving(godwit, two, one, *ports) as access:
        assert access == first and read(access, "k") == b"1"
        wait_until_well(godwit, access)
    with serving(godwit, one, *ports) as access:
        client_for(access).put_object(Bucket="photos", Key="at-one", Body=b"2")
    (godwit.home / "disk1").rename(godwit.home / "away")
    with serving(godwit, three, two, *ports) as access:
        assert access == first and read(access, "k") == b"1"
        client_for(access).put_object(Bucket="photos", Key="k", Body=b"3")
        wait_until_well(godwit, access)
        installed(godwit.home / three / "photos/k", b"3")
    # The former primary returns at another path, with a write that no other store has.
    with serving(godwit, "away/objects", two, three, *ports) as access:
        config = ("--config", access["config"])
        eventually(lambda: "set aside 1 write" in godwit("status", *config, expect=None).stdout)
        assert client_for(access).list_objects_v2(Bucket="photos")["KeyCount"] == 1
        godwit("review", "restore", "--prefix", "photos/", *config)
        wait_until_well(godwit, access)
        assert access == first and (read(access, "k"), read(access, "at-one")) == (b"3", b"2")


@pytest.mark.parametrize("store", ["disk2/objects", "disk2"])
def test_an_unmounted_disk_is_not_taken_for_a_new_store(godwit, ports, store):
    with serving(godwit, "disk1/objects", store, *ports) as access:
        wait_until_well(godwit, access)
    (godwit.home / "disk2").rename(godwit.home / "unmounted")
    (godwit.home / "disk2").mkdir()
    with serving(godwit, store, "disk1/objects", *ports) as access:
        status = ("status", "--config", access["config"])
        eventually(lambda: "is missing or points to" in unwrapped(godwit(*status, expect=None).stdout))
    assert not any((godwit.home / "disk2").iterdir())


def test_stores_of_different_services_are_not_mixed(godwit):
    for name, group in (("a", "main"), ("b", "main"), ("c", "other")):
        summary(godwit, "init", name, "--config", f"{name}.toml")
        marker = f'{{"group": "{group}", "target": "{name}"}}'
        write_file(godwit.home / name / ".godwit/group", marker.encode())
    shutil.copytree(godwit.home / "a", godwit.home / "copy")
    for other, phrase in (("b", "two services"), ("c", "group 'other'"), ("copy", "both the store")):
        assert_error(godwit("serve", "a", other, expect=2), phrase)


def test_init_writes_the_config_of_serve_and_replaces_no_file(godwit, ports):
    arguments = ("a", "b", "c", *ports)
    with serving(godwit, *arguments) as access:
        client_for(access).create_bucket(Bucket="photos")
    assert "AWS_SECRET_ACCESS_KEY=$(cat" in godwit("init", *arguments).stdout
    written = (godwit.home / "godwit.toml").read_text()
    assert written == pathlib.Path(access["config"]).read_text()
    assert "already exists" in godwit("init", "other", expect=4).stderr
    assert (godwit.home / "godwit.toml").read_text() == written
    with godwit.background("run", stderr=subprocess.DEVNULL):
        eventually(lambda: godwit("status"))
        client_for(access).head_bucket(Bucket="photos")


@pytest.mark.parametrize("arguments", [
    ("a", "a"), ("a", "--mode", "semi_sync"), ("a", "--listen", "9000"), ("a", "-c", "x.toml")])
def test_serve_rejects_bad_arguments_and_creates_no_store(godwit, arguments):
    godwit("serve", *arguments, "--api-listen", "127.0.0.1:0", expect=2)
    assert not (godwit.home / "a").exists()


def test_the_certificates_of_all_nodes_cover_the_shared_name(godwit):
    def covers(file, name):
        command = ["openssl", "verify", "-CAfile", "ca.pem", "-verify_hostname", name, file]
        return subprocess.run(command, cwd=godwit.home, capture_output=True).returncode == 0

    init = ("init", "/srv/objects", "--nodes", "a=a.test,b=b.test,c=c.test", "--shared-name")
    assert "is not a DNS name" in godwit(*init, "s3.test,DNS:other", expect=2).stderr
    assert not (godwit.home / "ca.key").exists()
    godwit(*init, "s3.test")
    godwit("config", "certificate", "a=a.test")  # A renewal keeps the name, and a new node gets it too.
    godwit("config", "certificate", "d=d.test")
    for node in "abcd":
        assert covers(f"{node}/node.pem", "s3.test") and covers(f"{node}/node.pem", f"{node}.test")
    assert covers("a/etcd.pem", "a.test") and not covers("a/etcd.pem", "s3.test")
