"""Helpers for native objects: lazy opening, fork safety, Ctrl-C and asyncio integration."""

from __future__ import annotations

import asyncio
import atexit
import contextvars
import multiprocessing.util
import os
import signal
import threading
import weakref
from collections.abc import Callable, Coroutine, Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, suppress
from functools import partial, wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from . import _native
from .errors import GodwitError

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

S = TypeVar("S")
T = TypeVar("T")

_MOST_THREADS = 256  # of `cancellable`, per event loop; further calls wait for their turn


def state_dir(name: str) -> str:
    """Returns the default directory for godwit's own state of the group `name`."""
    state = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return str(Path(state, "godwit", name))


def interruptible(call: Callable[[], T]) -> T:
    """Returns the result of `call`. Ctrl-C interrupts the wait, but the call keeps running."""
    if threading.current_thread() is not threading.main_thread():
        return call()
    answer: Future[T] = Future()

    def done(result: Any, error: BaseException | None) -> None:
        answer.set_exception(error) if error else answer.set_result(result)

    _begin(call, done)
    return answer.result()


def _begin(call: Callable[[], Any], done: Callable[[Any, BaseException | None], None]) -> None:
    """Runs `call` on a daemon thread and passes the result or exception to `done`."""

    def run() -> None:
        try:
            result = call()
        except BaseException as error:  # re-raised in the waiting caller
            done(None, error)
        else:
            done(result, None)

    caller = contextvars.copy_context()  # has the current span
    threading.Thread(target=caller.run, args=[run], name="godwit-call", daemon=True).start()


class _Inbox:
    """Delivers results from other threads to an event loop, batching them per wake-up."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = weakref.ref(loop)
        self._answers: list[tuple[asyncio.Future[Any], Any, Any]] = []
        self._is_coming = False
        self.threads = asyncio.Semaphore(_MOST_THREADS)

    def put(self, answer: asyncio.Future[Any], result: Any, error: Any) -> None:
        """Queues a result or error for the future `answer`. Thread-safe."""
        self._answers.append((answer, result, error))
        loop = self._loop()
        if self._is_coming or loop is None:
            return
        self._is_coming = True
        with suppress(RuntimeError):  # the loop has been closed
            loop.call_soon_threadsafe(self._deliver)

    def _deliver(self) -> None:
        self._is_coming = False
        answers, self._answers = self._answers, []
        for answer, result, error in answers:
            if answer.done():  # the waiter was cancelled
                continue
            if error is None:
                answer.set_result(result)
            elif isinstance(error, StopIteration):  # A future refuses it; see PEP 479.
                replacement = RuntimeError("the call raised StopIteration")
                replacement.__cause__ = error
                answer.set_exception(replacement)
            else:
                answer.set_exception(error)


_inboxes: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, _Inbox] = weakref.WeakKeyDictionary()


def _inbox() -> _Inbox:
    loop = asyncio.get_running_loop()
    if loop not in _inboxes:
        for ended in [other for other in list(_inboxes) if other.is_closed()]:
            _inboxes.pop(ended, None)  # A semaphore can keep its loop alive.
        _inboxes[loop] = _Inbox(loop)
    return _inboxes[loop]


def answered(start: Callable[[Callable[[Any, Any], None]], None]) -> asyncio.Future[Any]:
    """Returns a future for the operation that `start(done)` begins.

    The operation calls `done(result, error)` on any thread. Cancelling the future does not cancel
    the operation.
    """
    answer: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
    start(partial(_inbox().put, answer))
    return answer


async def in_background(call: Callable[[], T]) -> T:
    """Returns the result of `call`, which runs on a thread that does not delay the program's exit."""
    result: T = await answered(partial(_begin, call))
    return result


async def cancellable(call: Callable[[], T]) -> T:
    """Like `in_background`, but bounds the threads, and passes the task's cancellation to `call`.

    After a cancellation, `call` ends at its next native call, or in its current one if that waits.
    """
    threads, cancellation = _inbox().threads, _native.Cancellation()

    def run() -> T:
        cancellation.bind()
        return call()

    def release(ended: asyncio.Future[T]) -> None:
        threads.release()
        ended.exception()  # Nobody awaits the error of a cancelled call.

    await threads.acquire()
    try:
        answer: asyncio.Future[T] = answered(partial(_begin, run))
    except BaseException:
        threads.release()
        raise
    answer.add_done_callback(release)
    try:
        await asyncio.wait([answer])
    finally:
        cancellation.cancel()
    return answer.result()


def awaitable(method: Callable[Concatenate[S, P], T]) -> Callable[Concatenate[S, P], Coroutine[Any, Any, T]]:
    """Derives a coroutine method from a blocking method: `save_async = awaitable(save)`."""
    name = method.__name__

    @wraps(method)
    async def twin(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        for lazy in [each for each in vars(self).values() if isinstance(each, Lazy)]:
            await lazy.awaited()  # Other calls share the open, so this call must not cancel it.
        return await cancellable(partial(getattr(self, name), *args, **kwargs))

    twin.__name__, twin.__qualname__ = f"{name}_async", f"{method.__qualname__}_async"
    twin.__doc__ = f"Like `{name}`, but does not block the event loop, and can be cancelled."
    return cast("Callable[Concatenate[S, P], Coroutine[Any, Any, T]]", twin)


class _SigtermWatch:
    """Makes SIGTERM close the stores before it ends a worker.

    The normal end of `with multiprocessing.Pool()` sends that signal, and waits for the workers.
    """

    def __init__(self) -> None:
        self._process: int | None = None  # the process that is being watched
        self._lock = threading.Lock()
        self._has_closed = False

    def start(self) -> None:
        """Begins to watch this process, unless the signal already has a handler."""
        if (pipe := _native.defer_sigterm()) is not None:
            self._lock, self._has_closed, self._process = threading.Lock(), False, os.getpid()
            threading.Thread(target=self._watch, args=[pipe], name="godwit-sigterm", daemon=True).start()

    def finish(self) -> None:
        """Closes the stores at exit, and keeps the watching thread out of native code afterwards.

        The interpreter's shutdown unwinds daemon threads, which aborts the process in native code.
        """
        if self._process == os.getpid():
            with self._lock:
                self._close_once()

    def _watch(self, pipe: int) -> None:
        os.read(pipe, 1)
        with self._lock:
            try:
                self._close_once()
            finally:
                os.kill(os.getpid(), signal.SIGTERM)

    def _close_once(self) -> None:
        if not self._has_closed:
            self._has_closed = True
            _native.close_all()


_sigterm_watch = _SigtermWatch()
atexit.register(_sigterm_watch.finish)  # runs after the handlers that may still use a store

_lazies: weakref.WeakSet[Lazy[Any]] = weakref.WeakSet()
_unshareable: weakref.WeakSet[ExitStack] = weakref.WeakSet()
_inherited: list[object] = []  # objects of the parent process, which must not be cleaned up


def bind_to_process(closing: ExitStack) -> None:
    """Declares that the object that is being opened lives in memory, so a forked child cannot use it."""
    _unshareable.add(closing)


def _begin_child() -> None:
    for lazy in _lazies:
        lazy._leave_parent()


os.register_at_fork(after_in_child=_begin_child)


class Lazy(Generic[T]):
    """A native object that is opened on first use, and reopened on first use after `close`.

    The object is closed at program exit at the latest. A forked child opens its own. Thread-safe.

    `open` registers its cleanup on the given ExitStack. Opening may take a minute; Ctrl-C or task
    cancellation interrupts the wait.
    """

    def __init__(self, open: Callable[[ExitStack], T]) -> None:
        self.current: T | None = None  # see `opened`
        self.was_closed = False  # at least once
        self._open = open
        self._lock = threading.Lock()
        self._closing = ExitStack()
        self._process = os.getpid()
        self._was_left = False  # the caller stopped waiting while the open was in progress
        self._is_unwanted = False  # close() was called during such an abandoned open
        self._is_shareable = True
        self._is_inherited = False  # open in the parent process, and not yet in this process
        _lazies.add(self)

    @property
    def opened(self) -> T | None:
        """The object if it is open. Unlike `current`, opens an object that was open before a fork."""
        return self() if self._is_inherited else self.current

    def _leave_parent(self) -> None:
        self._lock = threading.Lock()
        if self.current is not None and not self._is_shareable:
            return  # the native object refuses each call
        _inherited.append((self.current, self._closing))
        self._is_inherited |= self.current is not None
        self.current, self._closing, self._was_left = None, ExitStack(), False
        self._process = os.getpid()

    async def awaited(self) -> T:
        """Returns the opened object without blocking the event loop."""
        if self.current is not None:
            return self.current
        with self._leaving():
            return await in_background(self._now)

    def __call__(self) -> T:
        if self.current is not None:
            return self.current
        with self._leaving():
            return interruptible(self._now)

    def unless_closed(self) -> T | None:
        """Returns the object, and opens it if necessary, but never reopens it after `close`."""
        return self.opened if self.was_closed else self()

    @contextmanager
    def _leaving(self) -> Iterator[None]:
        """Records that the caller was interrupted while the open was in progress."""
        try:
            yield
        except (KeyboardInterrupt, asyncio.CancelledError):
            self._was_left = self._lock.locked()
            raise

    def _now(self) -> T:
        with self._lock:
            if self.current is None:
                self._was_left = self._is_unwanted = False
                self._is_inherited = False  # `_open` may read `opened`
                with ExitStack() as closing:
                    opened = self._open(closing)
                    self._was_left = False
                    if self._is_unwanted:
                        raise GodwitError("the store was closed while it was being opened")
                    if multiprocessing.parent_process():  # A forked worker skips `atexit`.
                        at_end = multiprocessing.util.Finalize(None, self.close, exitpriority=0)
                        closing.callback(at_end.cancel)
                        _sigterm_watch.start()
                    self._is_shareable = closing not in _unshareable
                    self._closing = closing.pop_all()
                self._process = os.getpid()
                self.current = opened
                atexit.register(self.close)
            return self.current

    def close(self) -> None:
        if self._process != os.getpid():
            return  # forked child: the parent still uses the object
        if self._was_left:  # _now() closes the object as soon as the open finishes
            self._is_unwanted = True
            return
        with self._lock:
            self.current, self._is_inherited, self.was_closed = None, False, True
            atexit.unregister(self.close)
            self._closing.close()
