"""The CRDT classes."""

from __future__ import annotations

import json
import time
import uuid
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from ..errors import InvalidArgumentError
from ._join import join

if TYPE_CHECKING:
    from typing_extensions import Self


class State:
    """Base class of the CRDTs: a monotonically growing dict that is merged by `join`."""

    _EMPTY: ClassVar[dict[str, Any]] = {}

    def __init__(self, state: Mapping[str, Any] | None = None) -> None:
        """Loads `state`, a result of `to_dict`. Without `state`, creates an empty value."""
        if state is not None and not (isinstance(state, Mapping) and set(state) <= set(self._EMPTY)):
            raise InvalidArgumentError(f"invalid {type(self).__name__} state: {state!r}")
        self._state: dict[str, Any] = join(dict(self._EMPTY), dict(state or {}))

    def merge(self, other: Self) -> None:
        """Merges the state of `other` into this value."""
        if type(other) is not type(self):
            raise InvalidArgumentError(f"a {type(self).__name__} cannot be merged with {other!r}")
        self._state = join(self._state, other._state)

    def to_dict(self) -> dict[str, Any]:
        return self._state

    def value(self) -> Any:
        raise NotImplementedError

    def __eq__(self, other: object) -> bool:
        return type(self) is type(other) and self._state == other._state  # type: ignore[attr-defined]

    def __hash__(self) -> int:
        raise TypeError(f"a {type(self).__name__} changes")

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self._state!r})"


def _counted(by: int) -> int:
    if isinstance(by, int) and by >= 0:
        return by
    raise InvalidArgumentError(f"a count must change by a non-negative integer, not {by!r}")


def _number(number: float) -> float:
    if isinstance(number, (int, float)) and number == number and abs(number) != float("inf"):
        return number
    raise InvalidArgumentError(f"not a valid number: {number!r}")


class GCounter(State):
    """A grow-only counter. Each writer increments its own count, under a unique `node_id`."""

    _EMPTY: ClassVar[dict[str, Any]] = {"p": {}}

    @property
    def counts(self) -> dict[str, int]:
        """The count of each writer."""
        counts: dict[str, int] = self._state["p"]
        return counts

    def increment(self, node_id: str, by: int = 1) -> None:
        self.counts[node_id] = self.counts.get(node_id, 0) + _counted(by)

    def value(self) -> int:
        return sum(self.counts.values())


class PNCounter(State):
    """A counter that can be incremented and decremented. Each writer needs a unique `node_id`."""

    _EMPTY: ClassVar[dict[str, Any]] = {"p": {}, "n": {}}

    def increment(self, node_id: str, by: int = 1) -> None:
        self._add("p", node_id, by)

    def decrement(self, node_id: str, by: int = 1) -> None:
        self._add("n", node_id, by)

    def value(self) -> int:
        up, down = (sum(self._state[side].values()) for side in ("p", "n"))
        return int(up - down)

    def _add(self, side: str, node_id: str, by: int) -> None:
        counts = self._state[side]
        counts[node_id] = counts.get(node_id, 0) + _counted(by)


class Max(State):
    """The greatest number that any writer has set."""

    _EMPTY: ClassVar[dict[str, Any]] = {"max": None}

    def set(self, number: float) -> None:
        self._state = join(self._state, {"max": _number(number)})

    def value(self) -> float | None:
        number: float | None = self._state["max"]
        return number


class Min(State):
    """The smallest number that any writer has set."""

    _EMPTY: ClassVar[dict[str, Any]] = {"negative": None}

    def set(self, number: float) -> None:
        self._state = join(self._state, {"negative": -_number(number)})

    def value(self) -> float | None:
        number = self._state["negative"]
        return None if number is None else -number


class GSet(State):
    """A grow-only set of JSON values."""

    _EMPTY: ClassVar[dict[str, Any]] = {"elements": []}

    def add(self, element: Any) -> None:
        self._state = join(self._state, {"elements": [element]})

    def value(self) -> list[Any]:
        return list(self._state["elements"])

    def __contains__(self, element: object) -> bool:
        return element in self._state["elements"]


class ORSet(State):
    """An observed-remove set of JSON values.

    An addition wins over a concurrent removal. Each removal leaves a tombstone of about 40 bytes.
    """

    _EMPTY: ClassVar[dict[str, Any]] = {"added": {}, "removed": []}

    def add(self, element: Any) -> None:
        self._state = join(self._state, {"added": {_text(element): [_tag()]}})

    def remove(self, element: Any) -> None:
        """Removes `element`. Does nothing if the element is absent."""
        seen = self._state["added"].get(_text(element), [])
        self._state = join(self._state, {"removed": seen})

    def value(self) -> list[Any]:
        gone = set(self._state["removed"])
        return [json.loads(text) for text, tags in sorted(self._state["added"].items()) if set(tags) - gone]

    def __contains__(self, element: object) -> bool:
        return bool(set(self._state["added"].get(_text(element), ())) - set(self._state["removed"]))


class LWWRegister(State):
    """A last-writer-wins register. On equal timestamps, the greatest `node_id` wins."""

    _EMPTY: ClassVar[dict[str, Any]] = {"writes": {}}

    def set(self, value: Any, node_id: str, timestamp: float | None = None) -> None:
        """Sets the value. `timestamp` is Unix time in seconds and defaults to now."""
        moment = time.time_ns() if timestamp is None else round(timestamp * 1e9)
        self._state = join(self._state, {"writes": {f"{moment:020} {node_id}": value}})
        self._keep_last()

    def merge(self, other: Self) -> None:
        super().merge(other)
        self._keep_last()

    def value(self) -> Any:
        """Returns the latest value, or None if the register was never set."""
        writes = self._state["writes"]
        return writes[max(writes)] if writes else None

    def _keep_last(self) -> None:
        writes = self._state["writes"]
        if writes:
            self._state["writes"] = {max(writes): writes[max(writes)]}


class MVRegister(State):
    """A multi-value register, which keeps all concurrently written values."""

    _EMPTY: ClassVar[dict[str, Any]] = {"values": {}, "replaced": []}

    def set(self, value: Any) -> None:
        """Replaces all values that this copy has seen."""
        replaced = [*self._state["values"], *self._state["replaced"]]
        self._state = join({"values": {_tag(): value}, "replaced": []}, {"replaced": replaced})

    def merge(self, other: Self) -> None:
        super().merge(other)
        gone = set(self._state["replaced"])
        values = self._state["values"]
        self._state["values"] = {tag: value for tag, value in values.items() if tag not in gone}

    def value(self) -> list[Any]:
        """Returns the concurrent values: one without a conflict, none if never set."""
        gone = set(self._state["replaced"])
        return [value for tag, value in sorted(self._state["values"].items()) if tag not in gone]


def _tag() -> str:
    """Returns a globally unique tag."""
    return uuid.uuid4().hex


def _text(element: Any) -> str:
    return json.dumps(element, ensure_ascii=False, separators=(",", ":"), sort_keys=True)
