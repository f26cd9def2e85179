"""Lists and restores older versions of overwritten or deleted objects."""

from __future__ import annotations

import time
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from . import errors
from ._review import moment_of
from .errors import GodwitError, InvalidArgumentError

if TYPE_CHECKING:
    from . import _native

_PAGE = 1000


@dataclass(frozen=True)
class ObjectVersion:
    """A version of a key: either the current version or a version retained by `keep_versions`."""

    key: str
    id: str  # identifies the version; the same in every region
    size: int  # in bytes
    written: datetime
    replaced: datetime | None  # when overwritten or deleted; None for the current version


@dataclass(frozen=True)
class RestoreStep:
    """The action that a restore takes for one key."""

    key: str
    version: ObjectVersion | None  # the version to restore; None if the key is to be deleted


def seconds_to_keep(keep_versions: timedelta | None) -> float:
    """Validates `keep_versions` and converts the period to seconds. None becomes 0."""
    if keep_versions is None:
        return 0
    if not isinstance(keep_versions, timedelta) or keep_versions < timedelta(0):
        raise InvalidArgumentError(f"keep_versions is {keep_versions!r}: pass a duration such as timedelta(days=30)")
    return keep_versions.total_seconds()


def versions(engine: _native.ReplicatedStore, key: str) -> list[ObjectVersion]:
    return [_version_of(version) for version in engine.versions(key)]


def selection(
    key: str | None, prefix: str | None, at: datetime | timedelta | None, version: ObjectVersion | str | None
) -> _native.RestoreOptions:
    """Validates the arguments and returns the engine's restore options.

    A relative `at` is converted to an absolute time here, so that all pages use the same time.
    """
    if (key is None) == (prefix is None):
        raise InvalidArgumentError('pass either a key or prefix=; prefix="" selects all keys')
    if at is not None and not isinstance(at, (datetime, timedelta)):
        raise InvalidArgumentError(f"at is {at!r}: pass a datetime, or an age such as timedelta(hours=2)")
    if isinstance(at, timedelta):
        at = moment_of(time.time()) - abs(at)
    return {
        "key": key or prefix or "",
        "is_prefix": prefix is not None,
        "at": None if at is None else at.timestamp(),
        "version": version.id if isinstance(version, ObjectVersion) else version or "",
    }


def restore(
    engine: _native.ReplicatedStore, selected: _native.RestoreOptions, *, remove_newer: bool, dry_run: bool
) -> list[RestoreStep]:
    """Runs all pages of a restore. Failures are raised after every key has been attempted."""
    options = selected.copy()
    options.update({"remove_newer": remove_newer, "dry_run": dry_run, "most": _PAGE})
    steps: list[_native.RestoreStep] = []
    while True:
        report = engine.restore(options)
        steps += report["steps"]
        if not report["next"]:
            break
        options["start_after"] = report["next"]
    failed = {step["key"]: step["error"] for step in steps if step["error"]}
    if failed:
        raise _error_of(failed, len(steps))
    return [RestoreStep(step["key"], _version_of(step["version"]) if step["version"] else None) for step in steps]


def _error_of(failed: dict[str, GodwitError], total: int) -> GodwitError:
    key, first = next(iter(failed.items()))
    if total == 1:
        return first
    text = f"{len(failed)} of {total} keys were not restored; the first is '{key}': {first}"
    return errors.make(
        first.code, text, first.hint, first.retry, first.outcome, first.reason, first.service_code
    )


def _version_of(version: _native.ObjectVersion) -> ObjectVersion:
    replaced = None if version["replaced"] is None else moment_of(version["replaced"])
    return ObjectVersion(version["key"], version["id"], version["size"], moment_of(version["written"]), replaced)
