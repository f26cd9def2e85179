"""The CRDT classes: bindings of godwit/crdt.h that convert between Python values and JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from .. import _native
from ..errors import InvalidArgumentError

if TYPE_CHECKING:
    from typing_extensions import Self


class State:
    """Base class of the CRDTs. Elements and values are JSON values, with numbers of 64 bits."""

    _KIND: ClassVar[Any]

    def __init__(self, state: Mapping[str, Any] | None = None) -> None:
        """Loads `state`, a result of `to_dict`. Without `state`, creates an empty value."""
        self._native = self._KIND(_text({} if state is None else state))

    def merge(self, other: Self) -> None:
        """Merges the state of `other` into this value."""
        if type(other) is not type(self):
            raise InvalidArgumentError(f"a {type(self).__name__} cannot be merged with {other!r}")
        self._native.merge(other._native)

    def to_dict(self) -> dict[str, Any]:
        """Returns a copy of the state."""
        state: dict[str, Any] = json.loads(self._native.to_json())
        return state

    def value(self) -> Any:
        """Returns the current number or value, or None if none was ever set."""
        return json.loads(self._native.value())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, State) and type(self) is type(other) and self.to_dict() == other.to_dict()

    def __hash__(self) -> int:
        raise TypeError(f"a {type(self).__name__} changes")

    def __reduce__(self) -> tuple[type[Self], tuple[dict[str, Any]]]:
        return type(self), (self.to_dict(),)

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.to_dict()!r})"


class GCounter(State):
    """A grow-only counter. Each writer increments its own count, under a unique `node_id`."""

    _KIND = _native.GCounter

    @property
    def counts(self) -> dict[str, int]:
        """A copy of each writer's count."""
        return dict(self._native.counts())

    def increment(self, node_id: str, by: int = 1) -> None:
        self._native.increment(_node(node_id), _counted(by))

    def value(self) -> int:
        return int(self._native.value())


class PNCounter(State):
    """A counter that can be incremented and decremented. Each writer needs a unique `node_id`."""

    _KIND = _native.PNCounter

    def increment(self, node_id: str, by: int = 1) -> None:
        self._native.increment(_node(node_id), _counted(by))

    def decrement(self, node_id: str, by: int = 1) -> None:
        self._native.decrement(_node(node_id), _counted(by))

    def value(self) -> int:
        return int(self._native.value())


class Max(State):
    """The greatest number that any writer has set."""

    _KIND = _native.Max

    def set(self, number: float) -> None:
        self._native.set(_text(number))


class Min(State):
    """The smallest number that any writer has set."""

    _KIND = _native.Min

    def set(self, number: float) -> None:
        self._native.set(_text(number))


class GSet(State):
    """A grow-only set of JSON values."""

    _KIND = _native.GSet

    def add(self, element: Any) -> None:
        self._native.add(_text(element))

    def value(self) -> list[Any]:
        return [*map(json.loads, self._native.value())]

    def __contains__(self, element: object) -> bool:
        return bool(self._native.contains(_text(element)))


class ORSet(State):
    """An observed-remove set of JSON values.

    An addition wins over a concurrent removal. A removed element leaves a tombstone of its own size
    plus about 80 bytes.
    """

    _KIND = _native.ORSet

    def add(self, element: Any) -> None:
        self._native.add(_text(element))

    def remove(self, element: Any) -> None:
        """Removes `element`. Does nothing if the element is absent."""
        self._native.remove(_text(element))

    def value(self) -> list[Any]:
        return [*map(json.loads, self._native.value())]

    def __contains__(self, element: object) -> bool:
        return bool(self._native.contains(_text(element)))


class LWWRegister(State):
    """A last-writer-wins register. On equal timestamps, the greatest `node_id` wins."""

    _KIND = _native.LWWRegister

    def set(self, value: Any, node_id: str, timestamp: float | None = None) -> None:
        """Sets the value. `timestamp` is Unix time in seconds and defaults to now."""
        self._native.set(_text(value), _node(node_id), timestamp)


class MVRegister(State):
    """A multi-value register, which keeps all concurrently written values."""

    _KIND = _native.MVRegister

    def set(self, value: Any) -> None:
        """Replaces all values that this copy has seen."""
        self._native.set(_text(value))

    def value(self) -> list[Any]:
        """Returns the distinct concurrent values: one without a conflict, none if never set."""
        return [*map(json.loads, self._native.value())]


def _node(node_id: str | int) -> str:
    if isinstance(node_id, (str, int)):
        return str(node_id)
    raise InvalidArgumentError(f"a node_id must be a str or an int, not {node_id!r}")


def _counted(by: int) -> int:
    if isinstance(by, int) and 0 <= by < 1 << 63:
        return by
    raise InvalidArgumentError(f"a count must change by a non-negative integer below 2**63, not {by!r}")


def _exact(digits: str) -> int:
    if not -(1 << 63) <= int(digits) < 1 << 64:
        raise ValueError(f"{digits} has more than 64 bits")
    return int(digits)


def _text(value: Any) -> str:
    try:
        text = json.dumps(dict(value) if isinstance(value, Mapping) else value, allow_nan=False)
        json.loads(text, parse_int=_exact)
    except (TypeError, ValueError) as error:
        raise InvalidArgumentError(f"a CRDT holds only JSON values: {error}") from error
    return text
