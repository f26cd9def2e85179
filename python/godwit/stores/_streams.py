"""File objects for reading and writing objects of any size."""

from __future__ import annotations

import atexit
import contextvars
import io
import threading
from collections.abc import Callable, Coroutine, Iterator
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any

from .._engine import awaitable, cancellable
from .._native import Cancellation
from ..errors import ConflictError, GodwitError, InvalidArgumentError

if TYPE_CHECKING:
    from typing_extensions import Self

_READ_AHEAD = 4 << 20
_LARGEST_READ = 64 << 20  # bytes per request
_WRITE_BUFFER = 1 << 20
_POLL = 0.05  # seconds between a blocked writer's checks for cancellation

Fetch = Callable[[int, int], bytes]  # (offset, size) -> bytes
Upload = Callable[[bytes, Callable[[int], bytes]], object]  # (first byte, read)


class _Ranges(io.RawIOBase):
    """Reads an object with one request per call."""

    def __init__(self, name: str, size: int, fetch: Fetch) -> None:
        self.name, self._size, self._fetch, self._position = name, size, fetch, 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        position = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: self._size}[whence]
        if position < 0:
            raise OSError(f"cannot seek to {position}, before the start of '{self.name}'")
        self._position = position
        return position

    def readinto(self, into: Any) -> int:
        piece = self._next(len(into))
        into[: len(piece)] = piece
        return len(piece)

    def readall(self) -> bytes:
        return b"".join(iter(lambda: self._next(_LARGEST_READ), b""))

    def _next(self, most: int) -> bytes:
        size = min(most, _LARGEST_READ, self._size - self._position)
        piece = self._fetch(self._position, size) if size > 0 else b""
        self._position += len(piece)
        return piece


class Reader(io.BufferedReader):
    """A seekable binary file with the content of one object; see `Store.reader`.

    Reads ahead by 4 MiB. If the object is replaced meanwhile, a read raises `ConflictError` rather
    than mixing two versions.
    """

    def __init__(self, name: str, size: int, fetch: Fetch) -> None:
        super().__init__(_Ranges(name, size, fetch), max(1, min(size, _READ_AHEAD)))

    def read(self, size: int | None = -1) -> bytes:
        return super().read(size)

    read_async = awaitable(read)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        self.close()


def replaced(id: str) -> ConflictError:
    return ConflictError(f"'{id}' was replaced while it was being read: open it again")


class _Channel:
    """Passes bytes to an upload, which runs on its own thread from the first full buffer on."""

    def __init__(self, upload: Upload) -> None:
        self._upload = upload
        self._changed = threading.Condition()
        self._buffer = bytearray()
        self._thread: threading.Thread | None = None
        self._has_begun = self._is_complete = self._has_ended = False
        self._error: BaseException | None = None

    def send(self, data: memoryview) -> None:
        with self._changed:
            for start in range(0, len(data), _WRITE_BUFFER):
                self._wait(lambda: len(self._buffer) < _WRITE_BUFFER)
                self._buffer += data[start : start + _WRITE_BUFFER]
                self._changed.notify_all()

    def commit(self) -> None:
        with self._changed:
            self._is_complete = True
            self._changed.notify_all()
            self._wait(lambda: self._has_ended)

    def abort(self) -> None:
        with self._changed:
            self._error = self._error or GodwitError("the write was aborted")
            self._changed.notify_all()

    def _wait(self, is_done: Callable[[], bool]) -> None:
        try:
            while not self._error and not is_done():
                self._start()
                self._changed.wait(_POLL)
                Cancellation.check()
        except BaseException:  # The object would lack a part of this write.
            self.abort()
            raise
        if self._error:
            raise self._error

    def _start(self) -> None:
        if self._thread is None:
            first = bytes(self._buffer[:1])
            caller = contextvars.copy_context()  # has the current span
            self._thread = threading.Thread(
                target=caller.run, args=[self._run, first], name="godwit-upload", daemon=True
            )
            self._thread.start()

    def _run(self, first: bytes) -> None:
        error = None
        try:
            self._upload(first, self._read)
        except BaseException as raised:  # re-raised in the writing thread
            error = raised
        atexit.unregister(self.abort)
        with self._changed:
            self._error, self._has_ended = self._error or error, True
            self._changed.notify_all()

    def _read(self, most: int) -> bytes:
        with self._changed:
            if not self._has_begun:
                # The store is open by now, so this handler runs before its close, which would wait.
                atexit.register(self.abort)
                self._has_begun = True
            self._changed.wait_for(lambda: self._buffer or self._is_complete or self._error)
            if self._error:
                raise GodwitError("the write was aborted")
            piece = bytes(self._buffer[:most])
            del self._buffer[:most]
            self._changed.notify_all()
            return piece


class Writer(io.BufferedIOBase):
    """A binary file that replaces one object atomically; see `Store.writer`.

    The object appears at the normal end of the file's outermost `with` block, which raises the
    errors of `save`. Nothing is stored after an exception in a block, after `abort`, or after a
    write that failed or was cancelled. Use outside a block raises `InvalidArgumentError`.
    """

    def __init__(self, name: str, upload: Upload) -> None:
        self.name = name
        self._channel = _Channel(upload)
        self._position = 0
        self._blocks = 0  # the depth of `with` blocks
        self._unfinished: set[object] = set()  # a token for each write that has not succeeded

    def writable(self) -> bool:
        self._check_in_block()  # Wrappers ask before they buffer anything.
        return True

    def tell(self) -> int:
        return self._position

    def write(self, data: Any) -> int:
        """Appends bytes. Blocks while the store is behind, and raises if the upload has failed."""
        self._check_in_block()
        self._unfinished.add(token := object())
        view = memoryview(data).cast("B")
        self._channel.send(view)
        self._position += len(view)
        self._unfinished.remove(token)
        return len(view)

    def write_async(self, data: Any) -> Coroutine[Any, Any, int]:
        """Like `write`, but does not block the event loop, and can be cancelled."""
        # The write counts from now on, as a task can be cancelled before its coroutine starts.
        self._unfinished.add(token := object())

        async def run() -> int:
            size = await cancellable(partial(self.write, data))
            self._unfinished.remove(token)
            return size

        return run()

    def close(self) -> None:
        """Has no effect, because a wrapper closes its file even after an exception."""
        if not self.closed:
            self._check_in_block()

    def abort(self) -> None:
        """Discards the data, and closes the file."""
        self._channel.abort()
        super().close()

    def _check_in_block(self) -> None:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        if not self._blocks:
            raise InvalidArgumentError(
                f"the writer of '{self.name}' works only in its own block: use `with store.writer(id) as file:`"
            )

    @contextmanager
    def _leaving(self, has_failed: bool) -> Iterator[bool]:
        """Ends a block, and yields whether to commit."""
        self._blocks -= 1
        if has_failed:
            self._channel.abort()
        if self._blocks:
            yield False
            return
        try:
            is_wanted = not has_failed and not self.closed
            if is_wanted and self._unfinished:
                raise GodwitError(f"'{self.name}' was not stored, as a write failed, was cancelled or was not awaited")
            yield is_wanted
        finally:
            self.abort()  # A committed object stays.

    def __del__(self) -> None:
        self.abort()

    def __enter__(self) -> Self:
        super().__enter__()  # refuses a closed file
        self._blocks += 1
        return self

    def __exit__(self, kind: object, *error: object) -> None:
        with self._leaving(kind is not None) as commits:
            if commits:
                self._channel.commit()

    async def __aenter__(self) -> Self:
        return self.__enter__()

    async def __aexit__(self, kind: object, *error: object) -> None:
        with self._leaving(kind is not None) as commits:
            if commits:
                await cancellable(self._channel.commit)
