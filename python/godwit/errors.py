"""The exceptions that godwit raises.

All derive from `GodwitError`. Each error is also an instance of the matching built-in exception.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any


class GodwitError(Exception):
    """Base class of all godwit errors.

    `code` classifies the error, for example "unavailable". `hint` suggests a remedy. `retry` is
    True if the same call may succeed later. `outcome` reports whether a failed write took effect:
    "not_applied", "applied" or "unknown".

    `reason` names the specific cause, for example "insufficient_acks", or is "none". `service_code`
    is the S3 error code or the SQLSTATE, if any. Decide by these attributes, never by the text.
    """

    code: str = "internal"
    reason: str = "none"
    service_code: str = ""
    hint: str = ""
    retry: bool = False
    outcome: str = "not_applied"


class InvalidArgumentError(GodwitError, ValueError):
    """An argument is invalid, so retrying cannot succeed."""

    code = "invalid_argument"


class NotFoundError(GodwitError, LookupError):
    """The object does not exist."""

    code = "not_found"


class ConflictError(GodwitError):
    """Another writer has changed the item, so a conditional save or a read cannot go on."""

    code = "precondition_failed"
    reason = "condition_failed"


class NetworkError(GodwitError):
    """A store is unreachable or is throttling requests. Retry later. Also a `ConnectionError`."""

    code = "unavailable"
    retry = True
    # No class can derive from both OSError and psycopg2.Error, so these are not base classes.
    _built_in: tuple[type[Exception], ...] = (ConnectionError,)

    def __new__(cls, *args: Any, **_: Any) -> Any:
        kind: Any = cls if hasattr(cls, "_own") else combined(cls, *cls._built_in)
        return super(NetworkError, kind).__new__(kind, *args)


class TimedOutError(NetworkError):
    """The operation timed out. Also a `ConnectionError` and a `TimeoutError`."""

    code = "timed_out"
    _built_in = (ConnectionError, TimeoutError)


def _combine(own: type[GodwitError], *others: type[Exception]) -> type[GodwitError]:
    """Returns a subclass of `own` and `others`, with the name of `own`. Its instances can be pickled."""

    def reduce(error: GodwitError) -> tuple[Any, ...]:
        return _unpickle, (own, others, error.args, vars(error))

    attributes = {"__module__": own.__module__, "__reduce__": reduce, "_own": own}
    attributes.update(pgcode=None, pgerror=None)  # psycopg2's own attributes are read-only
    return type(own.__name__, (own, *others), attributes)


# The explicit type is for mypy 1.0, which does not consider classes hashable.
combined: Callable[..., type[GodwitError]] = functools.cache(_combine)


def _unpickle(own: Any, others: Any, args: tuple[Any, ...], state: dict[str, Any]) -> GodwitError:
    error = combined(own, *others)(*args)
    vars(error).update(state)
    return error


_KINDS: dict[str, type[GodwitError]] = {
    "invalid_argument": InvalidArgumentError,
    "not_found": NotFoundError,
    "unavailable": NetworkError,
    "throttled": NetworkError,
    "timed_out": TimedOutError,
}


def make(
    code: str, text: str, hint: str, retry: bool, outcome: str, reason: str, service_code: str
) -> GodwitError:
    """Builds the exception for an error from the C++ engine. `text` already includes the hint."""
    error = ConflictError(text) if reason == ConflictError.reason else _KINDS.get(code, GodwitError)(text)
    error.code, error.hint, error.retry, error.outcome = code, hint, retry, outcome
    error.reason, error.service_code = reason, service_code
    return error
