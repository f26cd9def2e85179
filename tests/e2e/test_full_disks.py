"""A full disk that holds a store and data_dir can be emptied through godwit."""
import itertools
import shutil

import botocore.exceptions
import pytest

from support.daemon import GROUP
from support.gateway import MIB, b64, noise
from support.plain_files import installed
from support.small_disk import fill_disk
from support.wait import eventually

LARGE = noise(13 * MIB)  # More than deletes may take of the reserve.


@pytest.fixture
def disk(mount_small_disk, gateway):
    """A disk that holds data_dir. The stores are on another disk until `start` moves one."""
    path = mount_small_disk("disk", "96m")
    (path / "data").mkdir(mode=0o700)
    gateway.daemon.data_dir.symlink_to(path / "data")
    return path


def start(gateway, disk, full, scheme="file", options=""):
    gateway.stores = {name: f"file://{gateway.home}/{name}" for name in ("primary", "target")}
    gateway.stores[full] = f"{scheme}://{disk}/objects{options}"
    gateway.start("primary", group='mode = "semi_sync"\n')


def accepts(gateway, key, size):
    try:
        return gateway.put(key, noise(size))
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == "ServiceUnavailable"
        return False


def fill_with_objects(gateway):
    """Writes objects until even a small one is refused, and returns their keys."""
    keys = []
    for size in 4 * MIB, 200_000, 2000:
        for key in (f"{size}/{number}" for number in itertools.count()):
            if not accepts(gateway, key, size):
                break
            keys.append(key)
    return keys


def delete(gateway, key, **parameters):
    return gateway.s3.delete_object(Bucket="bucket", Key=key, **parameters)


@pytest.mark.parametrize("scheme", ["file", "rocksdb"])
def test_objects_leave_room_for_deletes(gateway, disk, scheme):
    start(gateway, disk, "primary", scheme)
    keys = fill_with_objects(gateway)
    assert shutil.disk_usage(disk).free > 4 * MIB
    delete(gateway, keys.pop())
    gateway.crash_and_restart()
    for key in keys[::2]:
        delete(gateway, key)
    eventually(lambda: accepts(gateway, "after", 4 * MIB))
    assert gateway.get(keys[1]) == noise(4 * MIB)


def test_a_full_target_catches_up_once_the_old_objects_are_deleted(gateway, disk):
    gateway.stores = {"primary": f"file://{gateway.home}/primary", "target": f"file://{disk}/objects"}
    gateway.start("primary", group='mode = "async"\n')
    monday, tuesday = LARGE * 4, LARGE[::-1] * 3
    gateway.put("monday", monday)
    gateway.daemon.wait_settled()
    gateway.put("tuesday", tuesday)
    eventually(lambda: gateway.daemon.status()["targets"][0].get("is_full"))
    assert gateway.daemon.status()["targets"][0]["standing"] != "joining"

    delete(gateway, "monday")
    installed(disk / "objects/tuesday", tuesday)
    gateway.daemon.wait_settled().verify("--level", "content")
    eventually(lambda: gateway.daemon.status()["targets"][0]["standing"] != "joining")


@pytest.mark.parametrize("full", ["primary", "target"])
def test_versions_are_deleted_after_another_program_has_filled_the_disk(gateway, disk, full):
    start(gateway, disk, full)
    gateway.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    old = gateway.put("key", LARGE, Metadata={"age": "old"})["VersionId"]
    new = gateway.put("key", LARGE[::-1] * 2)["VersionId"]
    current = installed(disk / "objects/key", LARGE[::-1] * 2)
    gateway.daemon.wait_settled().kill()
    fill_disk(disk)
    gateway.crash_and_restart()

    marker = delete(gateway, "key")["VersionId"]
    eventually(lambda: not current.exists())
    delete(gateway, "key", VersionId=marker)
    assert gateway.get("key") == LARGE[::-1] * 2
    installed(current, LARGE[::-1] * 2)
    delete(gateway, "key", VersionId=new)
    assert gateway.get("key", VersionId=old) == LARGE
    installed(current, LARGE)
    assert gateway.head("key")["Metadata"] == {"age": "old"}
    gateway.daemon.wait_settled().verify("--level", "content")
    delete(gateway, "key", VersionId=old)
    eventually(lambda: accepts(gateway, "after", MIB))


@pytest.mark.parametrize("scheme, full, is_encrypted", [
    ("rocksdb", "primary", False), ("rocksdb", "target", True), ("file", "primary", True)])
def test_a_version_moves_without_room_for_its_data(gateway, disk, scheme, full, is_encrypted):
    keys = gateway.home / "keys"
    keys.touch(mode=0o600)
    keys.write_text(f"one {b64(noise(32))}\n")
    options = f"?compression=zstd&encryption_key_file={keys}" if is_encrypted else ""
    start(gateway, disk, full, scheme, options)
    gateway.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    old = gateway.put("key", LARGE)["VersionId"]
    gateway.crash_and_restart()  # RocksDB turns its log into tables.
    new = gateway.put("key", b"new")["VersionId"]
    if scheme == "file":
        eventually(lambda: (disk / "objects/key").stat().st_size < MIB, ignoring=(FileNotFoundError,))
    gateway.daemon.wait_settled()
    if full == "target":  # The overwrite has copied the large body into RocksDB's log.
        gateway.crash_and_restart().daemon.wait_settled()
    filler = fill_disk(disk)

    delete(gateway, "key", VersionId=new)
    delete(gateway, "key", VersionId=delete(gateway, "key")["VersionId"])
    assert gateway.get("key") == LARGE
    if full == "target":  # An encrypted store copies the bytes, but serves them meanwhile.
        eventually(lambda: gateway.daemon.status()["targets"][0].get("is_full"))
        eventually(lambda: gateway.daemon.request("GET", f"{GROUP}/objects/key?from=target") == (200, LARGE))
        filler.unlink()
    gateway.daemon.wait_settled().verify("--level", "content")
    delete(gateway, "key", VersionId=old)
    assert "Versions" not in gateway.s3.list_object_versions(Bucket="bucket")


@pytest.mark.parametrize("scheme", ["file", "rocksdb"])
def test_a_running_daemon_deletes_after_another_program_has_filled_the_disk(gateway, disk, scheme):
    start(gateway, disk, "primary", scheme)
    gateway.put("key")
    fill_disk(disk)
    for key in *(f"{number:0200}" for number in range(20)), "key":  # Absent keys free no space.
        delete(gateway, key)
    assert gateway.s3.list_objects_v2(Bucket="bucket")["KeyCount"] == 0
