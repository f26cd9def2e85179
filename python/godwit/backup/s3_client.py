"""A client for a bucket of backups."""

from __future__ import annotations

import hashlib
import os
import tempfile
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from .._engine import Lazy, cancellable
from .._native import Store
from .._s3 import s3_url
from ..errors import GodwitError, InvalidArgumentError, NotFoundError
from .metadata import BackupMetadata

if TYPE_CHECKING:
    from .._native import ObjectInfo, StoreSpec

Progress = Callable[[int], object]

_HEADS_AT_ONCE = 16
_SHA256_DIGITS = 64
_PIECE = 1 << 20  # bytes read from a file at a time


def _sha256_of(file: BinaryIO) -> str:
    digest = hashlib.sha256()
    while piece := file.read(_PIECE):
        digest.update(piece)
    return digest.hexdigest()


class S3Client:
    """A client for an existing bucket. The constructor performs no I/O.

    Files may be of any size; content passed as bytes is held entirely in memory. Without explicit
    keys, credentials come from the environment, `~/.aws` or the instance metadata, as in the AWS
    tools. `GODWIT_S3_ENDPOINT_<REGION>` overrides `endpoint_url` (see `godwit._s3`).

    With the endpoint `file:///PATH`, the bucket is the directory `/PATH/<bucket_name>`.
    """

    def __init__(
        self,
        endpoint_url: str | None = None,
        access_key: str | None = None,
        secret_key: str | None = None,
        bucket_name: str = "",
        region: str = "us-east-1",
    ) -> None:
        self.bucket_name = bucket_name
        self.region = region
        if endpoint_url and endpoint_url.startswith("file://"):
            url = f"{endpoint_url.removesuffix('/')}/{bucket_name}"
        else:
            url = s3_url(bucket_name, region, endpoint=endpoint_url or "")
        self.url = url
        keys = {"access_key": access_key, "secret_key": secret_key}
        self._secrets = secrets = {name: key for name, key in keys.items() if key}
        self._store = Lazy(lambda stack: stack.enter_context(closing(Store(url, secrets))))
        self._listed: dict[str, ObjectInfo] = {}

    def __repr__(self) -> str:
        return f"<S3Client {self.bucket_name} in {self.region}>"

    def spec(self, name: str) -> StoreSpec:
        """Returns the spec for using this bucket as a store in a replicated group."""
        return {"name": name, "url": self.url, "region": self.region, "secrets": self._secrets}

    async def upload(
        self,
        source: str | os.PathLike[str] | bytes,
        key: str,
        metadata: Mapping[str, str] | None = None,
        progress: Progress | None = None,
    ) -> BackupMetadata:
        """Uploads a file or bytes, and stores the SHA-256 checksum in the object's metadata.

        For a file, `progress` is called on another thread with the number of bytes transferred.
        """

        if not isinstance(source, (str, os.PathLike, bytes)):  # open() would accept an int
            raise InvalidArgumentError(f"a {type(source).__name__} is neither a path nor bytes")

        def run() -> BackupMetadata:
            if isinstance(source, bytes):
                checksum, size = hashlib.sha256(source).hexdigest(), len(source)
                self._store().put(key, source, {**(metadata or {}), "checksum": checksum})
            else:
                with open(source, "rb") as file:
                    checksum = _sha256_of(file)
                    size = file.tell()
                noted = {**(metadata or {}), "checksum": checksum}
                self._store().upload(os.fspath(source), key, noted, progress)
            return BackupMetadata(key, size, checksum, metadata=metadata or {})

        return await cancellable(run)

    async def download_to(
        self, key: str, path: str | os.PathLike[str], progress: Progress | None = None
    ) -> None:
        """Downloads an object and atomically replaces `path`. Raises the errors of `download`."""

        def run() -> None:
            checksum = self._store().head(key)["metadata"].get("checksum", "")
            with tempfile.TemporaryDirectory(prefix=".godwit-", dir=Path(path).parent) as beside:
                whole = Path(beside, "whole")
                self._store().download(key, str(whole), progress)
                with open(whole, "rb") as file:
                    self._check(key, checksum, _sha256_of(file))
                whole.replace(os.fspath(path))

        await cancellable(run)

    async def download(self, key: str) -> bytes:
        """Returns the content. Raises `NotFoundError`, or `GodwitError` on a checksum mismatch."""

        def run() -> bytes:
            body, info = self._store().get(key)
            checksum = info["metadata"].get("checksum", "")
            self._check(key, checksum, hashlib.sha256(body).hexdigest())
            return body

        return await cancellable(run)

    def _check(self, key: str, noted: str, found: str) -> None:
        # Other tools may store a different kind of checksum under the same metadata key.
        if len(noted) == _SHA256_DIGITS and noted != found:
            raise GodwitError(f"{self.url}: '{key}' is damaged: checksum mismatch")

    async def delete(self, key: str) -> None:
        """Deletes an object. Succeeds if the object does not exist."""
        await cancellable(lambda: self._store().remove(key))

    async def list_backups(self) -> list[ObjectInfo]:
        """Returns all backups. `metadata["checksum"]` falls back to the ETag if none was stored.

        Costs one listing, plus one HEAD per backup that is new or changed since the last call.
        """
        return await cancellable(self._list)

    def _list(self) -> list[ObjectInfo]:
        listed: list[ObjectInfo] = []
        while page := self._store().list(start_after=listed[-1]["key"] if listed else ""):
            listed += page
        with ThreadPoolExecutor(_HEADS_AT_ONCE) as pool:
            found = [info for info in pool.map(self._with_metadata, listed) if info]
        self._listed = {info["key"]: info for info in found}
        return found

    def _with_metadata(self, listed: ObjectInfo) -> ObjectInfo | None:
        known = self._listed.get(listed["key"])
        if known and (known["etag"], known["modified"]) == (listed["etag"], listed["modified"]):
            return known
        try:
            metadata = self._store().head(listed["key"])["metadata"]
        except NotFoundError:
            return None  # deleted since the listing
        listed["metadata"] = {"checksum": listed["etag"], **metadata}
        return listed
