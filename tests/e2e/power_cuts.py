"""Power cuts under load, with one directory store and `data_dir` on real ext4 and XFS. Needs root.

A cut kills the daemon and shuts the file system down without flushing its journal, which drops all
unsynced changes. Blocks that have reached the loop device survive, so a disk's cache is not tested.

The test is slow, so pytest collects this file only if it is named: `scripts/test power_cuts`.
"""
import concurrent.futures
import dataclasses
import fcntl
import itertools
import math
import os
import random
import shutil
import signal
import struct
import subprocess
import threading

import botocore.exceptions
import pytest

from support.daemon import paths_below
from support.gateway import MIB, client_of, noise
from support.wait import eventually

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a file system")

FS_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2
# By default, ext4 writes a file's data before a rename over another file, which hides a missing sync.
MOUNT_OPTIONS = {"ext4": "loop,noauto_da_alloc", "xfs": "loop"}
BUCKETS = ("plain", "versioned")
CLIENTS, KEYS_PER_CLIENT, MAX_VERSIONS = 4, 6, 3
SIZES = (100, 4096, 4096, 60_000, 70_000, 300_000)  # The log holds bodies of up to 64 KiB inline.
serials = itertools.count(1)


class Disk:
    """A file system in an image file, mounted at `path`."""

    def __init__(self, home, kind):
        self.image, self.path, self.kind = home / "disk.img", home / "disk", kind
        self.path.mkdir()
        subprocess.run(["truncate", "--size=4G", self.image], check=True)
        subprocess.run([f"mkfs.{kind}", "-q", self.image], check=True)
        self.mount()

    def mount(self):
        subprocess.run(["mount", "-o", MOUNT_OPTIONS[self.kind], self.image, self.path], check=True)

    def cut_power(self):
        """Drops all unsynced changes. Every later operation fails until remount()."""
        root = os.open(self.path, os.O_RDONLY)
        fcntl.ioctl(root, FS_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
        os.close(root)

    def remount(self):
        subprocess.run(["umount", self.path], check=True)
        self.mount()


@pytest.fixture(params=MOUNT_OPTIONS)
def disk(request, tmp_path):
    result = Disk(tmp_path, request.param)
    yield result
    subprocess.run(["umount", "--lazy", result.path], check=True)


def make_body(path, serial, size):
    header = f"{path} {serial} {size}\n".encode()
    return header + noise(size - len(header), serial)


def serial_of(path, body):
    """Returns the serial number of a body. Asserts that the body is whole and belongs to `path`."""
    fields = body[:100].partition(b"\n")[0].split()
    is_whole = (len(fields) == 3 and fields[1].isdigit() and fields[2] == b"%d" % len(body)
                and body == make_body(path, int(fields[1]), len(body)))
    assert is_whole, f"{path} is damaged: {len(body)} bytes that begin with {body[:60]}"
    return int(fields[1])


def plain_files(store):
    """Returns the serial number of each file outside .godwit. Asserts that every file is whole."""
    paths = [str(path.relative_to(store)) for path in paths_below(store) if path.is_file()]
    return {path: serial_of(path, (store / path).read_bytes())
            for path in paths if not path.startswith(".godwit/")}


@dataclasses.dataclass
class Key:
    """The expected state of a key with one writer. A value is a serial number, or None if deleted."""

    bucket: str
    name: str
    value: int | None = None
    versions: dict = dataclasses.field(default_factory=dict)  # Values by version ID, oldest first.
    writing: tuple = ()  # The value of the write in flight, if any.
    removing: str | None = None  # The ID of the version whose delete is in flight.

    @property
    def path(self):
        return f"{self.bucket}/{self.name}"

    @property
    def address(self):
        return {"Bucket": self.bucket, "Key": self.name}

    def change(self, s3):
        """Runs a random operation, and records its effect once the daemon has acknowledged it."""
        if len(self.versions) > MAX_VERSIONS:
            self.removing = next(iter(self.versions))
            s3.delete_object(**self.address, VersionId=self.removing)
            del self.versions[self.removing]
            self.removing = None
            return
        [operation] = random.choices(["put", "delete", "upload"], [75, 20, 5])
        value = None if operation == "delete" else next(serials)
        self.writing = (value,)
        if operation == "put":
            response = s3.put_object(**self.address, Body=make_body(self.path, value, random.choice(SIZES)))
        elif operation == "delete":
            response = s3.delete_object(**self.address)
        else:
            response = self.upload(s3, make_body(self.path, value, random.choice([70_000, 6 * MIB])))
        self.value, self.writing = value, ()
        if self.bucket == "versioned":
            self.versions[response["VersionId"]] = value

    def upload(self, s3, body):
        upload = {**self.address, "UploadId": s3.create_multipart_upload(**self.address)["UploadId"]}
        parts = []
        for number, offset in enumerate(range(0, len(body), 5 * MIB), 1):
            part = s3.upload_part(**upload, PartNumber=number, Body=body[offset:offset + 5 * MIB])
            parts.append({"PartNumber": number, "ETag": part["ETag"]})
        return s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    def read(self, s3, **version):
        try:
            return serial_of(self.path, s3.get_object(**self.address, **version)["Body"].read())
        except s3.exceptions.NoSuchKey:
            return None

    def check(self, s3):
        """Asserts that no acknowledged change is lost, and adopts the outcome of the one in flight."""
        value = self.read(s3)
        assert value in (self.value, *self.writing), f"read {value}, but expected {self}"
        if self.bucket == "versioned":
            listing = s3.list_object_versions(Bucket=self.bucket, Prefix=self.name)
            found = {each["VersionId"]: None for each in listing.get("DeleteMarkers", [])}
            for each in listing.get("Versions", []):
                found[each["VersionId"]] = self.read(s3, VersionId=each["VersionId"])
            if self.removing not in found:
                self.versions.pop(self.removing, None)
            if self.writing == (value,) and (added := found.keys() - self.versions.keys()):
                self.versions[added.pop()] = value
            assert found == self.versions, self
            assert value == next(reversed(self.versions.values()), None), self
        self.value, self.writing, self.removing = value, (), None


def cut_under_load(gateway, disk, keys):
    """Cuts the power after a random number of acknowledged changes, and mounts the disk again."""
    is_due, is_cut = threading.Event(), threading.Event()
    changes, goal = itertools.count(1), random.randint(1, 200)

    def write(s3, own_keys):
        try:
            while True:
                random.choice(own_keys).change(s3)
                if next(changes) == goal:
                    threading.Timer(random.uniform(0, 0.2), is_due.set).start()
        except botocore.exceptions.BotoCoreError:  # An error response is a ClientError, and fails the test.
            if not is_cut.is_set():
                raise
        finally:
            is_due.set()

    clients = [client_of(gateway.endpoint) for _ in range(CLIENTS)]
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        writers = [pool.submit(write, s3, keys[n::CLIENTS]) for n, s3 in enumerate(clients)]
        try:
            is_due.wait()
        finally:
            is_cut.set()
            # The signal comes first, because a real cut does not let the daemon react to I/O errors.
            gateway.daemon.send_signal(signal.SIGKILL)
        disk.cut_power()
    gateway.daemon.wait_exit()
    for writer in writers:
        writer.result()
    disk.remount()


def start(gateway):
    s3 = gateway.start(s3='new_buckets_in = "g"\n').s3
    eventually(lambda: gateway.daemon.request("GET", "/readyz")[0] == 200)
    return s3


def test_a_cut_drops_unsynced_data(disk):
    """The control: without this loss, the other test would prove nothing."""
    body = noise(100_000)
    (disk.path / "synced").write_bytes(body)
    (disk.path / "unsynced").write_bytes(body)
    subprocess.run(["sync", disk.path / "synced", disk.path], check=True)
    (disk.path / "synced").rename(disk.path / "renamed")
    disk.cut_power()
    disk.remount()
    assert [path.name for path in disk.path.glob("*ed") if path.read_bytes() == body] == ["synced"]


@pytest.mark.parametrize("data_dir", ["kept", "deleted"])
def test_power_cuts_lose_no_acknowledged_write(disk, gateway, data_dir, pytestconfig):
    daemon, store = gateway.daemon, disk.path / "store"
    gateway.stores, daemon.data_dir = {"dir": f"file://{store}"}, disk.path / "data"
    keys = [Key(bucket, f"folder-{number % 5}/key-{number:03}")
            for bucket in BUCKETS for number in range(CLIENTS * KEYS_PER_CLIENT)]
    s3 = start(gateway)
    for bucket in BUCKETS:
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})

    cuts = math.ceil(pytestconfig.getoption("power_cuts") / 4)  # This test has four variants.
    for remaining in reversed(range(cuts)):
        cut_under_load(gateway, disk, keys)
        plain_files(store)
        if data_dir == "deleted":
            shutil.rmtree(daemon.data_dir)

        s3 = start(gateway)
        for key in keys:
            key.check(s3)
        expected = {key.path: key.value for key in keys if key.value}
        assert expected.keys() == {f"{bucket}/{each['Key']}" for bucket in BUCKETS
                                   for each in s3.list_objects_v2(Bucket=bucket).get("Contents", [])}

        # Every second cut hits the process that has recovered from the previous cut.
        if remaining % 2 == 0:
            assert daemon.stop() == 0
            assert plain_files(store) == expected
            start(gateway)
