"""Direct access to the stores of a group, bypassing the daemon, to inject faults and check data."""
import contextlib
import ctypes
import hashlib
import os
import random
import re
import shutil
import subprocess
import threading
import time

from support import fake_s3
from support.memory_s3 import Object
from support.relay import Relay

SLOW_BYTES_PER_SECOND = 1_000_000
MAX_REQUESTS_PER_SECOND = 40


class DirectoryStore:
    """A `file:` or `rocksdb:` store, whose directory can be moved aside or replaced."""

    def __init__(self, kind, name, volume, disk=None):
        """`disk` is the SickDisk of the daemons, if they have one."""
        self.kind, self.name, self.volume, self.disk = kind, name, volume, disk
        self.path = os.path.join(volume, "store")
        self.aside = os.path.join(volume, "aside")
        self.data = self.path  # Current location of the files that the daemon wrote.
        self.url = f"{kind}://{self.path}"
        os.makedirs(self.path)

    def close(self):
        pass

    def read(self, key):
        is_path = all(name not in ("", ".", "..") and len(name) < 256 for name in key.split("/"))
        body = read_file(os.path.join(self.data, key)) if is_path else None
        return read_file(os.path.join(self.data, escaped_name(key))) if body is None else body

    def write(self, key, body):
        """Replaces a top-level file atomically, as rsync does."""
        incoming = os.path.join(self.volume, "incoming")
        with open(incoming, "wb") as file:
            file.write(body)
        os.rename(incoming, os.path.join(self.data, key))

    def read_prefix(self, prefix):
        return read_tree(os.path.join(self.data, prefix))

    def move_aside(self):
        os.rename(self.path, self.aside)
        self.data = self.aside

    def replace(self, create):
        """Atomically replaces the directory with the result of `create(path)`, as a mount does."""
        create(self.aside)
        exchange(self.path, self.aside)
        self.data = self.aside

    def move_back(self):
        """Undoes move_aside() or replace(), even if the daemon has recreated the directory."""
        try:
            exchange(self.path, self.aside)
            # Keep the replacement for debugging. The daemon may also still have files open there.
            os.rename(self.aside, os.path.join(self.volume, f"replaced.{time.monotonic_ns()}"))
        except FileNotFoundError:
            os.rename(self.aside, self.path)
        self.data = self.path

    def wipe(self):
        """Empties the directory almost instantly, starting with the marker."""
        lost = os.path.join(self.volume, f"wiped.{time.monotonic_ns()}")
        os.mkdir(lost)
        for name in sorted(os.listdir(self.path), key=lambda name: name != ".godwit"):
            with contextlib.suppress(FileNotFoundError):  # The daemon has just deleted the file.
                os.rename(os.path.join(self.path, name), os.path.join(lost, name))

    def empty(self):
        for entry in os.scandir(self.path):
            if entry.is_dir():
                shutil.rmtree(entry.path, ignore_errors=True)
            else:
                os.unlink(entry.path)

    def back_up(self):
        # cp fails if the daemon deletes a file during the copy.
        subprocess.run(["cp", "-a", self.path, self.aside], check=False)

    def strip_backup(self):
        """Removes godwit's metadata (extended attributes) from the backup."""
        for folder, _, names in os.walk(self.aside):
            for path in (os.path.join(folder, name) for name in names):
                for attribute in os.listxattr(path):
                    os.removexattr(path, attribute)

    def restore_backup(self):
        self.move_back()

    def restore_backup_in_place(self):
        """Keeps the directory itself, because a running daemon refuses any other directory."""
        self.wipe()
        for name in sorted(os.listdir(self.aside), key=lambda name: name == ".godwit"):
            source, destination = os.path.join(self.aside, name), os.path.join(self.path, name)
            try:
                os.rename(source, destination)
            except OSError:  # The daemon has created the folder again.
                exchange(source, destination)
        shutil.rmtree(self.aside, ignore_errors=True)

    def files(self):
        """Yields the relative paths of all files outside .godwit."""
        for folder, folders, names in os.walk(self.path):
            if folder == self.path and ".godwit" in folders:
                folders.remove(".godwit")
            yield from (os.path.relpath(os.path.join(folder, name), self.path) for name in names)


class BucketStore:
    """A bucket in a FakeS3. set_fault() selects one of FAULTS:

    hang   no response until the fault ends; then the request is executed and the connection closed
    stall  like `hang`, but only for writes, as on a stalled disk
    lost   half of the writes are executed, but their responses are dropped
    late   half of the writes are executed up to `max_delay` seconds after the connection closes
    error  half of the requests get SlowDown (no effect) or InternalError (may have an effect)
    slow   each connection transfers SLOW_BYTES_PER_SECOND
    limit  requests beyond MAX_REQUESTS_PER_SECOND get SlowDown
    quota  puts get QuotaExceeded, while reads and deletes work
    """

    FAULTS = ("hang", "stall", "lost", "late", "error", "slow", "limit", "quota")

    def __init__(self, name, seed, max_delay, round_trip=None):
        """With a `round_trip`, in seconds, the daemon reaches the bucket through `relay`."""
        self.kind, self.name, self.max_delay = "s3", name, max_delay
        self.rng = random.Random(seed)
        self.fault, self.not_hanging = None, threading.Event()
        self.s3, self.limit = fake_s3.FakeS3(), fake_s3.RateLimit(MAX_REQUESTS_PER_SECOND)
        self.s3.rules.append(self.choose_fault)
        self.bucket, self.backup = self.s3.memory.buckets["bucket"], {}
        self.relay = None if round_trip is None else Relay(self.s3.port, round_trip=round_trip)
        endpoint = (self.relay or self.s3).endpoint
        self.url = f"s3://bucket?endpoint={endpoint}&region=x&addressing=path"

    def close(self):
        self.set_fault(None)
        if self.relay:
            self.relay.close()
        self.s3.close()

    def set_fault(self, name):
        if name in ("hang", "stall"):
            self.not_hanging.clear()
        else:
            self.not_hanging.set()
        self.fault = name
        self.s3.bytes_per_second = SLOW_BYTES_PER_SECOND if name == "slow" else None

    def choose_fault(self, request):
        self.s3.requests.clear()  # The log is unused here, and would grow without limit.
        fault, is_write = self.fault, request.method in ("PUT", "DELETE", "POST")
        if fault == "hang" or (fault == "stall" and is_write):
            return fake_s3.hold_until(self.not_hanging, then=fake_s3.drop_response)
        if fault == "limit":
            return self.limit(request)
        if fault == "quota" and request.method == "PUT":
            return fake_s3.refuse(403, "QuotaExceeded")
        if self.rng.random() >= 0.5:
            return None
        if fault == "lost" and is_write:
            return fake_s3.drop_response
        if fault == "late" and is_write:
            return fake_s3.execute_late(self.rng.uniform(0.2, self.max_delay))
        if fault == "error":
            if self.rng.random() < 0.5:
                return fake_s3.refuse(503, "SlowDown")
            fail = self.rng.choice([fake_s3.refuse, fake_s3.fail_after_executing])
            return fail(500, "InternalError")
        return None

    def read(self, key):
        found = self.bucket.objects.get(key) or self.bucket.objects.get(escaped_name(key))
        return found and found.body

    def write(self, key, body):
        with self.s3.memory.lock:
            self.bucket.objects[key] = Object(body)

    def read_prefix(self, prefix):
        with self.s3.memory.lock:
            return {key.removeprefix(prefix): found.body
                    for key, found in self.bucket.objects.items() if key.startswith(prefix)}

    def empty(self):
        with self.s3.memory.lock:
            self.bucket.objects = {}

    def back_up(self):
        with self.s3.memory.lock:
            self.backup = dict(self.bucket.objects)

    def strip_backup(self):
        """Removes all metadata from the backup, as a round trip through a disk does."""
        self.backup = {key: Object(old.body, etag=old.etag) for key, old in self.backup.items()}

    def restore_backup(self):
        with self.s3.memory.lock:
            self.bucket.objects = self.backup

    restore_backup_in_place = restore_backup


def escaped_name(key):
    """Returns the name that src/store/escaping/escaped_name.h defines for a key."""
    raw = key.encode()
    segments = re.findall(rb"[^/]{0,79}/|[^/]{1,80}", raw[:120])
    digest = hashlib.sha256(raw).hexdigest() if len(raw) > 120 else ""
    return f".godwit/escaped/{'/'.join(segment.hex() for segment in segments)}-{digest}"


def read_file(path):
    """Returns the contents of a file, or None if the file does not exist."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except (FileNotFoundError, NotADirectoryError, IsADirectoryError):
        return None


def read_tree(root):
    """Returns the contents of all files under `root` and outside .godwit, by relative path."""
    paths = [os.path.join(folder, name) for folder, _, names in os.walk(root) for name in names]
    bodies = {os.path.relpath(path, root): read_file(path) for path in paths}
    return {key: body for key, body in bodies.items()
            if body is not None and not key.startswith(".godwit/")}


def exchange(first, second):
    """Atomically swaps two paths. Raises FileNotFoundError if either path does not exist."""
    at_fdcwd, rename_exchange = -100, 2
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.renameat2(at_fdcwd, first.encode(), at_fdcwd, second.encode(), rename_exchange):
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), first, None, second)
