"""Every name in a directory store is replicated or counted."""
import os
import shutil

import pytest

from support.daemon import GROUP
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.regions import GROUP as REGIONS_GROUP, Regions
from support.wait import eventually

WATCHED = 'detect_changes = "inotify"\nmax_deletes_per_hour = 1000\n'
# Root must give up the capabilities that bypass file permissions.
UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] * (os.getuid() == 0)
LATIN_1 = os.fsdecode(b"M\xfcller")


def write_files(root, *names):
    """Writes files that contain their own names."""
    for name in names:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(os.fsencode(name))


def has_files(root, *names):
    return all((root / name).exists() and (root / name).read_bytes() == os.fsencode(name)
               for name in names)


@pytest.mark.quick
def test_a_latin_1_name_is_scanned_watched_and_deleted(daemon):
    share, copy = daemon.home / "a", daemon.home / "b"
    old, new = f"{LATIN_1}/1.pdf", f"{LATIN_1}/{LATIN_1}"
    write_files(share, old)
    daemon.configure(group=WATCHED).start()
    eventually(lambda: has_files(copy, old))
    write_files(share, new)
    eventually(lambda: has_files(copy, new))
    daemon.verify("--level", "content")
    for name in (old, new):
        (share / name).unlink()
    eventually(lambda: not (copy / LATIN_1).exists())


def test_similar_names_survive_a_round_trip_through_another_kind_of_store(godwit, tmp_path):
    names = [LATIN_1, "Müller", "M\ueffcller", "M%FCller", os.fsdecode(b"\xfc" * 255)]
    write_files(tmp_path / "share", *names)
    godwit("sync", "share", f"rocksdb://{tmp_path}/db")
    godwit("sync", f"rocksdb://{tmp_path}/db", "restored")
    assert has_files(tmp_path / "restored", *names)


def test_keys_with_stand_ins_collide_with_no_other_key(gateway):
    gateway.start()
    keys = sorted(["Müller", "M\ueffcller", "M\uefc3\uefbcller", "M\uefee\uefbf\uefbcller"])
    for key in keys:
        gateway.put(key, key.encode())
    assert [gateway.get(key).decode() for key in keys] == keys
    gateway.daemon.wait_settled()
    assert {LATIN_1, "Müller", "M\ueffcller", ".godwit"} == set(os.listdir(gateway.home / "dir2"))
    gateway.daemon.verify("--level", "content")


def without_copy(daemon, group=GROUP):
    return [item["key"] for item in daemon.get_json(group + "/review?kind=no_copy")["items"]]


@pytest.mark.quick
@pytest.mark.sharded
def test_an_unreadable_folder_harms_only_itself(daemon):
    share, copy = daemon.home / "a", daemon.home / "b"
    write_files(share, "alice/a", "bob/b", "carol/c")
    (share / "bob").chmod(0)
    daemon.configure(group=WATCHED).start(under=UNPRIVILEGED)
    eventually(lambda: has_files(copy, "alice/a", "carol/c"))
    eventually(lambda: "1 folder or file cannot be read" in daemon.cli("status", expect=1).stdout)
    assert "no_copy/a/bob/" in daemon.cli("review", expect=1).stdout
    assert "jobs sync" in daemon.cli("review", "drop", "no_copy/a/bob/", "--yes", expect=2).stderr
    (share / "bob").chmod(0o700)
    eventually(lambda: has_files(copy, "bob/b") and "All is well" in daemon.cli("status").stdout)
    write_files(share, "bob/later")
    eventually(lambda: has_files(copy, "bob/later"))
    (share / "bob").chmod(0)
    eventually(lambda: without_copy(daemon) == ["bob/"])
    (share / "bob").chmod(0o700)


@pytest.mark.parametrize("mode, lost, topology", [
    (0, None, None), (0o400, None, None), (0o100, None, "multi_primary"),
    (0, "data", None), (0, "a/.godwit", None)])
def test_an_unreadable_folder_never_looks_deleted(daemon, mode, lost, topology):
    share, copy = daemon.home / "a", daemon.home / "b"
    private = ["bob/1", "bob/2", "bob/deep/3"]
    write_files(share, *private, "bob.txt", "bobby")
    daemon.configure(group=WATCHED, topology=topology).start()
    eventually(lambda: has_files(copy, *private, "bob.txt", "bobby"))
    daemon.wait_settled().stop()
    (share / "bob").chmod(mode)
    shutil.rmtree(daemon.home / lost) if lost else (share / "bobby").unlink()
    write_files(share, "zoe")
    daemon.start(under=UNPRIVILEGED)
    eventually(lambda: has_files(copy, "zoe") and without_copy(daemon))
    eventually(lambda: lost or not (copy / "bobby").exists())
    if not topology:
        repair = daemon.cli("jobs", "repair", "b", "--delete", expect=None)
        assert repair.returncode != 0 and "bob" in repair.stdout + repair.stderr
    assert has_files(copy, *private) and daemon.status()["removals_held"] == 0
    (share / "bob").chmod(0o700)
    eventually(lambda: daemon.cli("jobs", "sync"))
    assert not without_copy(daemon)
    assert has_files(copy, *private) and has_files(share, *private)


def test_an_unreadable_file_is_listed(daemon):
    write_files(daemon.home / "a", "private", "public")
    (daemon.home / "a/private").chmod(0)
    daemon.configure().start(under=UNPRIVILEGED)
    eventually(lambda: has_files(daemon.home / "b", "public"))
    eventually(lambda: "private" in daemon.cli("review", expect=1).stdout)
    daemon.cli("status", expect=1)


@pytest.mark.sharded
def test_links_and_special_files_are_counted_across_a_restart(daemon):
    share = daemon.home / "a"
    write_files(share, "docs/a")
    (share / "docs" / LATIN_1).symlink_to("a")
    os.mkfifo(share / "pipe")
    daemon.configure()
    for _ in range(2):
        daemon.start().wait_settled()
        eventually(lambda: "no copy of 2 names" in daemon.cli("status").stdout)
        assert without_copy(daemon) == ["docs/M\ueffcller", "pipe"]
        assert "a symbolic link" in daemon.cli("review", "--kind", "no_copy", expect=1).stdout
        daemon.cli("review")
        daemon.stop()


def test_every_node_counts_links_and_paths_that_are_too_long(make_daemon):
    regions = Regions(make_daemon)
    share = regions["sgp1"].home / "sgp1-documents"
    deep = (LATIN_1 + "x" * 240 + "/") * 5
    write_files(share, deep + "1", deep + "2")
    (share / "link").symlink_to("nowhere")
    for region in regions.daemons:
        regions.launch(region)
    other = regions["nyc3"].wait_ready()
    eventually(lambda: [other.status(REGIONS_GROUP)[n] for n in ("left_out", "unreadable")] == [1, 1])
    assert without_copy(other, REGIONS_GROUP) == [deep.replace("\udcfc", "\ueffc"), "link"]


def test_a_group_without_a_primary_counts_an_object_that_its_service_refuses(daemon):
    with FakeS3() as service:
        write_files(daemon.home / "files", "private", "public")
        daemon.godwit("sync", "files", service.url(), env=CREDENTIALS)
        service.rules.append(lambda request: request.path.endswith("/private") and refuse(403, "AccessDenied"))
        stores = {"a": service.url(), "b": f"file://{daemon.home}/b"}
        daemon.configure(stores=stores, topology="multi_primary").start(env=CREDENTIALS)
        eventually(lambda: has_files(daemon.home / "b", "public"))
        # The group adopts the object from the listing, so the other store has a hole.
        eventually(lambda: [item["key"] for item in daemon.get_json(f"{GROUP}/review?kind=dead_letter")["items"]]
                   == ["private"])
        daemon.cli("status", expect=1)
