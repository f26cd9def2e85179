"""The stores of a group, as the test hurts them and looks at them, beside the daemon."""
import ctypes
import os
import shutil
import subprocess
import time

from s3_service import Object, S3Service


MARKER = ".godwit/group"


class DirectoryStore:
    """`file:` and `rocksdb:`. The directory can be away, and another thing be in its place."""

    def __init__(self, kind, name, volume):
        self.kind, self.name, self.volume = kind, name, volume
        self.path = os.path.join(volume, "store")
        self.aside = os.path.join(volume, "aside")
        self.data = self.path  # where what the daemon wrote is now
        self.url = f"{kind}://{self.path}"
        os.makedirs(self.path)

    def close(self):
        pass

    def read(self, key):
        return read_file(os.path.join(self.data, key))

    def read_below(self, prefix):
        return read_tree(os.path.join(self.data, prefix))

    def take_away(self):
        """Nothing is there."""
        os.rename(self.path, self.aside)
        self.data = self.aside

    def replace(self, make):
        """What `make(path)` makes is there from one moment to the next, as with a mount."""
        make(self.aside)
        exchange(self.path, self.aside)
        self.data = self.aside

    def bring_back(self):
        """The same in the other direction, whatever was made in its place meanwhile."""
        try:
            exchange(self.path, self.aside)
            self.discard_aside()
        except FileNotFoundError:
            os.rename(self.aside, self.path)
        self.data = self.path

    def discard_aside(self):
        """It is kept, for a person to look at; the daemon may still have files open there."""
        os.rename(self.aside, os.path.join(self.volume, f"was.{time.monotonic_ns()}"))

    def empty(self):
        for entry in os.scandir(self.path):
            if entry.is_dir():
                shutil.rmtree(entry.path, ignore_errors=True)
            else:
                os.unlink(entry.path)

    def copy(self):
        subprocess.run(["cp", "-a", self.path, self.aside], check=False)  # files come and go meanwhile

    def has_new_marker(self):
        """Since the copy was made."""
        return read_file(os.path.join(self.aside, MARKER)) != self.read(MARKER)

    def strip_copy(self):
        """It loses what godwit keeps beside the bytes: extended attributes."""
        for folder, _, names in os.walk(self.aside):
            for path in (os.path.join(folder, name) for name in names):
                for attribute in os.listxattr(path):
                    os.removexattr(path, attribute)

    def set_back(self):
        """The copy takes its place."""
        self.bring_back()

    def files(self):
        """The objects' names, and whatever else lies between them."""
        for folder, folders, names in os.walk(self.path):
            if folder == self.path and ".godwit" in folders:
                folders.remove(".godwit")
            yield from (os.path.relpath(os.path.join(folder, name), self.path) for name in names)


class BucketStore:
    """A bucket of a service of our own."""

    def __init__(self, name, seed, latest):
        self.kind, self.name, self.service = "s3", name, S3Service(seed, latest)
        self.copied = {}
        self.url = f"s3://bucket?endpoint={self.service.endpoint}&region=x&addressing=path"

    def close(self):
        self.service.close()

    def read(self, key):
        return self.service.body_of(key)

    def read_below(self, prefix):
        with self.service.lock:
            return {key.removeprefix(prefix): found.body for key, found in self.service.objects.items()
                    if key.startswith(prefix)}

    def empty(self):
        self.service.objects = {}

    def copy(self):
        self.copied = dict(self.service.objects)

    def has_new_marker(self):
        old = self.copied.get(MARKER)
        return (old and old.body) != self.read(MARKER)

    def strip_copy(self):
        """As it comes back from a disk: only the bytes are the same."""
        self.copied = {key: Object(found.body, {}, time.time(), found.etag)
                       for key, found in self.copied.items()}

    def set_back(self):
        self.service.objects = self.copied


def read_file(path):
    """None: there is none."""
    try:
        with open(path, "rb") as file:
            return file.read()
    except (FileNotFoundError, NotADirectoryError):
        return None


def read_tree(root):
    """The bodies of the files below it, by their relative paths."""
    paths = [os.path.join(folder, name) for folder, _, names in os.walk(root) for name in names]
    bodies = {os.path.relpath(path, root): read_file(path) for path in paths}
    return {key: body for key, body in bodies.items() if body is not None and not key.startswith(".godwit/")}


def exchange(one, other):
    """Two names change places in one step."""
    at_fdcwd, rename_exchange = -100, 2
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.renameat2(at_fdcwd, one.encode(), at_fdcwd, other.encode(), rename_exchange):
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code), one, None, other)  # FileNotFoundError where it fits
