"""A bucket of backups."""

from __future__ import annotations

import asyncio
import hashlib
import os
import tempfile
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, BinaryIO

from .._engine import Lazy
from .._native import Store
from .._s3 import s3_url
from ..errors import GodwitError, InvalidArgumentError, NotFoundError
from .metadata import BackupMetadata

if TYPE_CHECKING:
    from .._native import ObjectInfo, TargetSpec

Progress = Callable[[int], object]

_HEADS_AT_ONCE = 16
_SHA256_DIGITS = 64
_PIECE = 1 << 20  # bytes of a file


def _sha256_of(file: BinaryIO) -> str:
    digest = hashlib.sha256()
    while piece := file.read(_PIECE):
        digest.update(piece)
    return digest.hexdigest()


class S3Client:
    """A bucket in a region. Making one asks nobody; the bucket must be there.

    Files may be of any size; what is uploaded or downloaded as bytes is in memory as a whole.
    Without keys it finds them as the AWS tools do: in the environment, `~/.aws`, the instance.
    `GODWIT_S3_ENDPOINT_<REGION>` goes before `endpoint_url` (see `godwit._s3`).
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
        self.url = url = s3_url(bucket_name, region, endpoint=endpoint_url or "")
        keys = {"access_key": access_key, "secret_key": secret_key}
        self._secrets = secrets = {name: key for name, key in keys.items() if key}
        self._store = Lazy(lambda stack: stack.enter_context(closing(Store(url, secrets))))
        self._listed: dict[str, ObjectInfo] = {}

    def __repr__(self) -> str:
        return f"<S3Client {self.bucket_name} in {self.region}>"

    def spec(self, name: str) -> TargetSpec:
        """The same bucket as a store of a replicated group."""
        return {"name": name, "url": self.url, "region": self.region, "secrets": self._secrets}

    async def upload(
        self,
        source: str | os.PathLike[str] | bytes,
        key: str,
        metadata: Mapping[str, str] | None = None,
        progress: Progress | None = None,
    ) -> BackupMetadata:
        """Puts a file, or bytes, and their checksum beside them.

        `progress` is called on another thread with the bytes of the file that have been moved.
        """

        if not isinstance(source, (str, os.PathLike, bytes)):  # open() takes the number of a file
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

        return await asyncio.to_thread(run)

    async def download_to(
        self, key: str, path: str | os.PathLike[str], progress: Progress | None = None
    ) -> None:
        """Writes the content to a file: all of it, or nothing. Raises as `download`."""

        def run() -> None:
            checksum = self._store().head(key)["metadata"].get("checksum", "")
            with tempfile.TemporaryDirectory(prefix=".godwit-", dir=Path(path).parent) as beside:
                whole = Path(beside, "whole")
                self._store().download(key, str(whole), progress)
                with open(whole, "rb") as file:
                    self._check(key, checksum, _sha256_of(file))
                whole.replace(os.fspath(path))

        await asyncio.to_thread(run)

    async def download(self, key: str) -> bytes:
        """The content. Raises `NotFoundError`, and `GodwitError` for one that was damaged."""

        def run() -> bytes:
            body, info = self._store().get(key)
            checksum = info["metadata"].get("checksum", "")
            self._check(key, checksum, hashlib.sha256(body).hexdigest())
            return body

        return await asyncio.to_thread(run)

    def _check(self, key: str, noted: str, found: str) -> None:
        # Other tools may keep another kind of checksum under this name.
        if len(noted) == _SHA256_DIGITS and noted != found:
            raise GodwitError(f"{self.url}: '{key}' is damaged: its checksum is another one")

    async def delete(self, key: str) -> None:
        """Fine when there is none."""
        await asyncio.to_thread(lambda: self._store().remove(key))

    async def list_backups(self) -> list[ObjectInfo]:
        """All backups, each with `metadata["checksum"]`: of one that another tool made, its ETag.

        Costs a listing, and a HEAD for each backup that is new since the last call.
        """
        return await asyncio.to_thread(self._list)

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
            return None  # it was deleted meanwhile
        listed["metadata"] = {"checksum": listed["etag"], **metadata}
        return listed
