"""The exceptions that godwit raises.

All derive from `GodwitError`. The subclasses also derive from the matching built-in exceptions.
"""

from __future__ import annotations


class GodwitError(Exception):
    """Base class of all godwit errors.

    `code` classifies the error, for example "unavailable". `hint` suggests a remedy. `retry` is
    True if the same call may succeed later. `outcome` reports whether a failed write took effect:
    "not_applied", "applied" or "unknown".
    """

    code: str = "internal"
    hint: str = ""
    retry: bool = False
    outcome: str = "not_applied"


class InvalidArgumentError(GodwitError, ValueError):
    """An argument is invalid, so retrying cannot succeed."""

    code = "invalid_argument"


class NotFoundError(GodwitError, LookupError):
    """The object does not exist."""

    code = "not_found"


class NetworkError(GodwitError, ConnectionError):
    """A store is unreachable or is throttling requests. Retry later."""

    code = "unavailable"
    retry = True


class TimedOutError(NetworkError, TimeoutError):
    """The operation timed out."""

    code = "timed_out"


_KINDS: dict[str, type[GodwitError]] = {
    "invalid_argument": InvalidArgumentError,
    "not_found": NotFoundError,
    "unavailable": NetworkError,
    "throttled": NetworkError,
    "timed_out": TimedOutError,
}


def make(code: str, text: str, hint: str, retry: bool, outcome: str) -> GodwitError:
    """Builds the exception for an error from the C++ engine. `text` already includes the hint."""
    error = _KINDS.get(code, GodwitError)(text)
    error.code, error.hint, error.retry, error.outcome = code, hint, retry, outcome
    return error
