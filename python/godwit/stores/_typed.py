"""Turns saved JSON back into instances of a program's own classes."""

from __future__ import annotations

import dataclasses
import functools
import types
from collections.abc import Callable, Mapping, Sequence
from datetime import date, time
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints
from uuid import UUID

from ..errors import InvalidArgumentError

_UNIONS = (Union, getattr(types, "UnionType", Union))
_MISMATCH = (TypeError, ValueError, LookupError, ArithmeticError)
_hints_of: Callable[..., dict[str, Any]] = functools.lru_cache(get_type_hints)


def check_item_type(kind: Any) -> None:
    is_class = isinstance(kind, type)
    if kind in (None, bytes) or (is_class and (dataclasses.is_dataclass(kind) or hasattr(kind, "from_dict"))):
        return
    raise InvalidArgumentError(
        f"{kind!r} is not an item type: pass a dataclass, a class with from_dict(), or bytes"
    )


def restore(kind: type, id: str, saved: Mapping[str, Any] | bytes) -> Any:
    """Returns the item as a `kind`. Raises InvalidArgumentError if the saved data does not fit."""
    try:
        return _convert(kind, saved if isinstance(saved, bytes) else dict(saved))
    except _MISMATCH as error:
        raise InvalidArgumentError(f"the item '{id}' is not a valid {kind.__name__}: {error}") from error


def _expect(kind: Any, value: Any) -> Any:
    if not isinstance(value, kind):
        raise TypeError(f"expected {kind.__name__}, found {type(value).__name__}")
    return value


def _convert(kind: Any, value: Any) -> Any:
    """Converts a JSON value to the type that the annotation `kind` names."""
    origin, arguments = get_origin(kind) or kind, get_args(kind)
    if origin in _UNIONS:
        return _convert_to_first(arguments, value)
    if origin is Literal and value not in arguments:
        raise ValueError(f"{value!r} is not one of {arguments}")
    if kind is Any or not isinstance(origin, type):
        return value
    if factory := getattr(origin, "from_dict", None):
        return factory(_expect(dict, value))
    if dataclasses.is_dataclass(origin):
        return _convert_fields(origin, _expect(dict, value))
    if issubclass(origin, (date, time)):
        return origin.fromisoformat(_expect(str, value).replace("Z", "+00:00"))
    if issubclass(origin, (Enum, Decimal, PurePath, UUID)):
        return origin(value)
    if origin is float and isinstance(value, int):
        return float(value)
    if issubclass(origin, Mapping):
        keys, values = arguments or (Any, Any)
        pairs = _expect(dict, value).items()  # JSON has turned the keys into strings
        return {keys(key) if keys in (int, float) else _convert(keys, key): _convert(values, each) for key, each in pairs}
    if origin is tuple and arguments and arguments[-1] is not ...:
        if len(_expect(list, value)) != len(arguments):
            raise ValueError(f"expected {len(arguments)} elements, found {len(value)}")
        return tuple(map(_convert, arguments, value))
    if origin in (list, tuple, Sequence):
        elements = [_convert(arguments[0] if arguments else Any, each) for each in _expect(list, value)]
        return tuple(elements) if origin is tuple else elements
    return _expect(origin, value)


def _convert_to_first(kinds: Sequence[Any], value: Any) -> Any:
    if type(value) in kinds:
        return value
    problems = []
    for kind in kinds:
        try:
            return _convert(kind, value)
        except _MISMATCH as error:
            problems.append(str(error))
    raise ValueError("; ".join(problems))


def _convert_fields(kind: type, data: Mapping[str, Any]) -> Any:
    """Builds a dataclass. Ignores unknown members, which a newer program may have saved."""
    values = {}
    for field in dataclasses.fields(kind):
        if field.name in data:
            try:
                values[field] = _convert(_hints_of(kind)[field.name], data[field.name])
            except _MISMATCH as error:
                raise ValueError(f"{field.name}: {error}") from error
    item = kind(**{field.name: value for field, value in values.items() if field.init})
    for field, value in values.items():
        if not field.init:
            object.__setattr__(item, field.name, value)
    return item


def as_json(value: Any) -> Any:
    """Converts the common types of a dataclass's fields that JSON lacks."""
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, (Decimal, PurePath, UUID)):
        return str(value)
    raise TypeError(f"a field contains a {type(value).__name__}")
