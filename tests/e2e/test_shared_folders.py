"""Directories that people also edit, copy or spread over several disks."""
import pathlib
import shutil
import socket
import tomllib

import pytest

from support.commands import read_tree, run_tool, summary, write_file
from support.gateway import MIB, noise
from support.recovery import fill, running_recovered
from support.serving import client_for, listen_options, serving, wait_until_well
from support.wait import eventually


def detection_in(config):
    return tomllib.loads(pathlib.Path(config).read_text())["groups"]["main"].get("detect_changes")


@pytest.mark.parametrize("arguments, methods, notice", [
    ("nas b", "inotify, scan", "detection is on"),
    ("nas b --nodes a=h,b=g", "inotify, scan", "detection is on"),
    ("a b --detect-changes scan", "scan", "detection is on"),
    ("nas b --detect-changes off", None, ""), ("a b", None, ""), ("a nas", None, "is a target")])
def test_init_detects_changes_in_a_primary_that_holds_data(godwit, arguments, methods, notice):
    write_file(godwit.home / "nas/docs/budget")
    printed = godwit("init", *arguments.split(), *listen_options()).stderr
    assert detection_in(godwit.home / "godwit.toml") == methods
    assert notice in printed and bool(printed) == bool(notice)


@pytest.mark.parametrize("option, table", [("--listen", "[s3]"), ("--api-listen", "[api]")])
def test_init_notices_a_port_in_use(godwit, option, table):
    with socket.create_server(("127.0.0.1", 0)) as other:
        address = f"127.0.0.1:{other.getsockname()[1]}"
        printed = godwit("init", "a", option, address).stderr
    assert f"{address} is already in use" in printed and table in printed


def test_serve_keeps_edits_renames_and_deletes_after_a_late_mount(godwit):
    nas, arguments = godwit.home / "nas", ("nas", "offsite", *listen_options())
    for name in ("edited", "renamed", "deleted"):
        write_file(nas / "docs" / name, b"old")
    with serving(godwit, *arguments) as access:
        wait_until_well(godwit, access)
        eventually(lambda: read_tree(godwit.home / "offsite") == read_tree(nas))
    nas.rename(godwit.home / "unmounted")
    nas.mkdir()
    with serving(godwit, *arguments):
        eventually(lambda: summary(godwit, "status", expect=None)["primary"] == "offsite")
        (godwit.home / "unmounted").rename(nas)
        (nas / "docs/edited").write_bytes(b"new")
        (nas / "docs/renamed").rename(nas / "docs/moved")
        (nas / "docs/deleted").unlink()
        changed = {"docs/edited": b"new", "docs/moved": b"old"}

        def is_replicated():
            godwit("jobs", "sync", expect=None)
            return changed.items() <= read_tree(godwit.home / "offsite").items()

        eventually(is_replicated, ignoring=(FileNotFoundError,))
    assert read_tree(nas) == changed


def test_a_store_spans_file_systems(gateway, mount_small_disk):
    (gateway.home / "dir").mkdir()
    disk = mount_small_disk("dir/disk", "32m")
    write_file(disk / ".godwit-tmp-1-2", b"left by a crash")
    s3 = gateway.start().s3
    for body in (b"created", b"replaced"):
        gateway.put("disk/new/k", body, ContentType="text/plain")
    parts = [noise(5 * MIB), b"end"]
    gateway.upload("disk/new/parts", parts)
    s3.copy_object(Bucket="bucket", Key="disk/new/k2", CopySource="bucket/disk/new/k")
    files = {"k": b"replaced", "k2": b"replaced", "parts": b"".join(parts)}
    eventually(lambda: read_tree(disk / "new") == files, ignoring=(FileNotFoundError,))
    assert gateway.head("disk/new/k")["ContentType"] == "text/plain"
    assert s3.list_objects_v2(Bucket="bucket")["KeyCount"] == 3
    gateway.daemon.verify("--level", "content")


LARGE = noise(200_000)


def copy_with_cp(godwit):
    """Fills a service, and replaces its primary with a copy that has no times and no attributes."""
    with serving(godwit, "--data-dir", "state", "a", "b", *listen_options()) as access:
        wait_until_well(godwit, access)
        keys = fill(godwit, access)
        client_for(access).put_object(Bucket="books", Key="large", Body=LARGE, ServerSideEncryption="AES256")
    shutil.copy(access["config"], godwit.home / "godwit.toml")
    (godwit.home / "a").rename(godwit.home / "original")
    run_tool(godwit, "cp", "-r", "original", "a")
    return access, keys


@pytest.mark.parametrize("lost", [("state/main", "b"), ("state/main",)], ids=["alone", "with_target"])
def test_a_copied_store_keeps_its_protections(godwit, lost):
    access, keys = copy_with_cp(godwit)
    for folder in lost:
        shutil.rmtree(godwit.home / folder)
    with running_recovered(godwit, access, keys) as s3:
        assert len(s3.list_object_versions(Bucket="books", Prefix="ledger")["Versions"]) == 2
        assert s3.get_object(Bucket="books", Key="large")["Body"].read() == LARGE
