"""The types."""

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
    """What all of them are: a dict that only ever grows, and a join of two."""

    _EMPTY: ClassVar[dict[str, Any]] = {}

    def __init__(self, state: Mapping[str, Any] | None = None) -> None:
        """`state`: of `to_dict`, as a database gives it back; absent: nothing has happened yet."""
        if state is not None and not (isinstance(state, Mapping) and set(state) <= set(self._EMPTY)):
            raise InvalidArgumentError(f"this is no {type(self).__name__}: {state!r}")
        self._state: dict[str, Any] = join(dict(self._EMPTY), dict(state or {}))

    def merge(self, other: Self) -> None:
        """Takes in all that `other` knows."""
        if type(other) is not type(self):
            raise InvalidArgumentError(f"a {type(self).__name__} does not merge with {other!r}")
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
    raise InvalidArgumentError(f"counts are whole, and go up: not by {by!r}")


def _number(number: float) -> float:
    if isinstance(number, (int, float)) and number == number and abs(number) != float("inf"):
        return number
    raise InvalidArgumentError(f"this is no number: {number!r}")


class GCounter(State):
    """Only goes up. Each writer has a name of its own, and counts in its own place."""

    _EMPTY: ClassVar[dict[str, Any]] = {"p": {}}

    @property
    def counts(self) -> dict[str, int]:
        """By writer."""
        counts: dict[str, int] = self._state["p"]
        return counts

    def increment(self, node_id: str, by: int = 1) -> None:
        self.counts[node_id] = self.counts.get(node_id, 0) + _counted(by)

    def value(self) -> int:
        return sum(self.counts.values())


class PNCounter(State):
    """Goes up and down. Writers as of GCounter."""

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
    """The greatest number that anybody has set."""

    _EMPTY: ClassVar[dict[str, Any]] = {"max": None}

    def set(self, number: float) -> None:
        self._state = join(self._state, {"max": _number(number)})

    def value(self) -> float | None:
        number: float | None = self._state["max"]
        return number


class Min(State):
    """The smallest number that anybody has set."""

    _EMPTY: ClassVar[dict[str, Any]] = {"negative": None}

    def set(self, number: float) -> None:
        self._state = join(self._state, {"negative": -_number(number)})

    def value(self) -> float | None:
        number = self._state["negative"]
        return None if number is None else -number


class GSet(State):
    """Elements of JSON; none ever goes."""

    _EMPTY: ClassVar[dict[str, Any]] = {"elements": []}

    def add(self, element: Any) -> None:
        self._state = join(self._state, {"elements": [element]})

    def value(self) -> list[Any]:
        return list(self._state["elements"])

    def __contains__(self, element: object) -> bool:
        return element in self._state["elements"]


class ORSet(State):
    """Elements of JSON that come and go. Of a removal and an addition at once the addition stays, for the
    removal has not seen it. A removal leaves some 40 bytes behind."""

    _EMPTY: ClassVar[dict[str, Any]] = {"added": {}, "removed": []}

    def add(self, element: Any) -> None:
        self._state = join(self._state, {"added": {_text(element): [_tag()]}})

    def remove(self, element: Any) -> None:
        """Fine if it is not there."""
        seen = self._state["added"].get(_text(element), [])
        self._state = join(self._state, {"removed": seen})

    def value(self) -> list[Any]:
        gone = set(self._state["removed"])
        return [json.loads(text) for text, tags in sorted(self._state["added"].items()) if set(tags) - gone]

    def __contains__(self, element: object) -> bool:
        return bool(set(self._state["added"].get(_text(element), ())) - set(self._state["removed"]))


class LWWRegister(State):
    """One value: the latest. Of one moment, that of the writer whose name comes last."""

    _EMPTY: ClassVar[dict[str, Any]] = {"writes": {}}

    def set(self, value: Any, node_id: str, timestamp: float | None = None) -> None:
        """`timestamp`: in seconds since 1970; absent: now."""
        moment = time.time_ns() if timestamp is None else round(timestamp * 1e9)
        self._state = join(self._state, {"writes": {f"{moment:020} {node_id}": value}})
        self._keep_last()

    def merge(self, other: Self) -> None:
        super().merge(other)
        self._keep_last()

    def value(self) -> Any:
        """None: it was never set."""
        writes = self._state["writes"]
        return writes[max(writes)] if writes else None

    def _keep_last(self) -> None:
        writes = self._state["writes"]
        if writes:
            self._state["writes"] = {max(writes): writes[max(writes)]}


class MVRegister(State):
    """One value, or all those that were set at once by writers that had not seen one another."""

    _EMPTY: ClassVar[dict[str, Any]] = {"values": {}, "replaced": []}

    def set(self, value: Any) -> None:
        """Replaces all that is here."""
        replaced = [*self._state["values"], *self._state["replaced"]]
        self._state = join({"values": {_tag(): value}, "replaced": []}, {"replaced": replaced})

    def merge(self, other: Self) -> None:
        super().merge(other)
        gone = set(self._state["replaced"])
        values = self._state["values"]
        self._state["values"] = {tag: value for tag, value in values.items() if tag not in gone}

    def value(self) -> list[Any]:
        """One, where there is no conflict; none, where it was never set."""
        gone = set(self._state["replaced"])
        return [value for tag, value in sorted(self._state["values"].items()) if tag not in gone]


def _tag() -> str:
    """Unlike all others."""
    return uuid.uuid4().hex


def _text(element: Any) -> str:
    return json.dumps(element, ensure_ascii=False, separators=(",", ":"), sort_keys=True)
