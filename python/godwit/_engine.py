"""How the package uses what the C++ module opens: once, in one process, and without blocking a loop."""

from __future__ import annotations

import asyncio
import atexit
import os
import threading
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Generic, TypeVar

from .errors import GodwitError

T = TypeVar("T")


def state_dir(name: str) -> str:
    """Where a group keeps its catalogs if nobody says where."""
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return str(Path(state, "godwit", name))


def interruptible(call: Callable[[], T]) -> T:
    """What `call` returns. Ctrl-C ends the wait for it, not the call."""
    if threading.current_thread() is not threading.main_thread():
        return call()
    answer: Future[T] = Future()

    def done(result: Any, error: BaseException | None) -> None:
        answer.set_exception(error) if error else answer.set_result(result)

    _begin(call, done)
    return answer.result()


def _begin(call: Callable[[], Any], done: Callable[[Any, BaseException | None], None]) -> None:
    """Calls on a thread that nobody waits for at the end of the program."""

    def run() -> None:
        try:
            result = call()
        except BaseException as error:  # is raised where it is waited for
            done(None, error)
        else:
            done(result, None)

    threading.Thread(target=run, name="godwit-call", daemon=True).start()


class _Inbox:
    """Brings answers to the event loop that waits for them: many with one wake-up."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = weakref.ref(loop)
        self._answers: list[tuple[asyncio.Future[Any], Any, Any]] = []
        self._is_coming = False

    def put(self, answer: asyncio.Future[Any], result: Any, error: Any) -> None:
        """On any thread."""
        self._answers.append((answer, result, error))
        loop = self._loop()
        if self._is_coming or loop is None:
            return
        self._is_coming = True
        with suppress(RuntimeError):  # the loop was closed meanwhile
            loop.call_soon_threadsafe(self._deliver)

    def _deliver(self) -> None:
        self._is_coming = False
        answers, self._answers = self._answers, []
        for answer, result, error in answers:
            if answer.done():  # who was cancelled waits no longer
                continue
            if error is None:
                answer.set_result(result)
            else:
                answer.set_exception(error)


_inboxes: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _Inbox] = weakref.WeakKeyDictionary()


def answered(start: Callable[[Callable[[Any, Any], None]], None]) -> asyncio.Future[Any]:
    """The result of a call that `start` begins, and that calls `done(result, error)` on any thread.

    Who is cancelled waits no longer; the call goes on.
    """
    loop = asyncio.get_running_loop()
    inbox = _inboxes.get(loop) or _inboxes.setdefault(loop, _Inbox(loop))
    answer: asyncio.Future[Any] = loop.create_future()
    start(partial(inbox.put, answer))
    return answer


class Lazy(Generic[T]):
    """Something of the C++ module that is opened at its first use, and again at the first one after
    `close`; it is closed when the program ends, at the latest. Any thread may call.

    `open` is given a stack, where it puts what closes it. It may take a minute: Ctrl-C, or who cancels
    it, ends the wait for it.
    """

    def __init__(self, open: Callable[[ExitStack], T]) -> None:
        self.opened: T | None = None
        self._open = open
        self._lock = threading.Lock()
        self._closing = ExitStack()
        self._process = os.getpid()
        self._was_left = False  # while it opens, by who had it opened
        self._is_unwanted = False  # it was closed after that

    async def awaited(self) -> T:
        """The same as a call, without blocking the loop."""
        if self.opened is not None:
            return self.opened
        with self._leaving():
            opened: T = await answered(partial(_begin, self._now))
            return opened

    def __call__(self) -> T:
        if self.opened is not None:
            return self.opened
        with self._leaving():
            return interruptible(self._now)

    @contextmanager
    def _leaving(self) -> Iterator[None]:
        """Notes who goes away before it is open."""
        try:
            yield
        except (KeyboardInterrupt, asyncio.CancelledError):
            self._was_left = self._lock.locked()
            raise

    def _now(self) -> T:
        with self._lock:
            if self.opened is None:
                self._was_left = self._is_unwanted = False
                with ExitStack() as closing:
                    opened = self._open(closing)
                    self._was_left = False
                    if self._is_unwanted:
                        raise GodwitError("the store was closed while it was being opened")
                    self._closing = closing.pop_all()
                self._process = os.getpid()
                self.opened = opened
                atexit.register(self.close)
            return self.opened

    def close(self) -> None:
        if self._process != os.getpid():
            return  # it is the parent's, who goes on with it
        if self._was_left:  # it closes as soon as it is open
            self._is_unwanted = True
            return
        with self._lock:
            self.opened = None
            atexit.unregister(self.close)
            self._closing.close()
