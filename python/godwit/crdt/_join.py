"""The join of two JSON values, equivalent to the engine's `join` merger."""

from __future__ import annotations

import json
from typing import Any


def join(one: Any, other: Any) -> Any:
    """Returns the least upper bound of two JSON values.

    Objects are joined member by member, arrays are treated as sets, and the greater of two numbers
    or strings wins.
    """
    rank, other_rank = _rank(one), _rank(other)
    if rank != other_rank:
        return _settled(one if rank > other_rank else other)
    if isinstance(one, dict):
        names = {**one, **other}
        return {
            name: join(one[name], other[name]) if name in one and name in other else _settled(names[name])
            for name in names
        }
    if isinstance(one, list):
        elements = {_text(each): each for each in map(_settled, [*one, *other])}
        return [elements[text] for text in sorted(elements)]
    return max(one, other) if rank > 0 and one != other else one


def _settled(value: Any) -> Any:
    """Returns the canonical form of `value`, which a join with itself leaves unchanged."""
    return join(value, type(value)()) if isinstance(value, (dict, list)) else value


def _text(value: Any) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"), sort_keys=True)


def _rank(value: Any) -> int:
    if value is None or isinstance(value, bool):
        return 0 if value is None else 1 + value
    if isinstance(value, (int, float)):
        return 3
    for rank, kind in enumerate((str, list, dict), 4):
        if isinstance(value, kind):
            return rank
    raise TypeError(f"a {type(value).__name__} cannot be merged: only JSON types are supported")
