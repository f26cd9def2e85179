"""Converts values between Python and SQL. Placeholders follow psycopg2: `%s`, `%(name)s`."""

from __future__ import annotations

import contextlib
import datetime
import json
import math
import re
import sys
import uuid
from collections.abc import Callable, Mapping, Sequence
from decimal import Decimal
from importlib import import_module
from typing import Any, Union

from ..errors import InvalidArgumentError

Parameters = Union[Sequence[Any], Mapping[str, Any], None]  # `|` on types needs Python 3.10
_PLACEHOLDER = re.compile(r"%(?:(?P<percent>%)|\((?P<name>[^)]*)\)s|(?P<next>s)|(?P<odd>.?))", re.DOTALL)


def render(query: str, parameters: Parameters) -> str:
    """Substitutes the parameters as literals. Without parameters, even `%` is left unchanged."""
    if not parameters:
        return query
    by_name = parameters if isinstance(parameters, Mapping) else None
    in_turn = iter(() if by_name is not None else parameters)
    missing = object()

    def literal_of(found: re.Match[str]) -> str:
        if found["percent"]:
            return "%"
        if found["odd"] is not None:
            raise InvalidArgumentError(f"'%{found['odd']}' in a query with parameters: write a literal % as %%")
        if found["name"] is not None:
            value = (by_name or {}).get(found["name"], missing)
        else:
            value = next(in_turn, missing)
        if value is missing:
            raise InvalidArgumentError(f"there is no parameter for '{found[0]}' of the query")
        return literal(value)

    text = _PLACEHOLDER.sub(literal_of, query)
    if next(in_turn, missing) is not missing:
        raise InvalidArgumentError("the query has fewer placeholders than parameters")
    return text


def literal(value: Any) -> str:
    """Returns `value` as a quoted SQL literal, whose type does not depend on `search_path`."""
    if value is None:
        return "NULL"
    if isinstance(value, bool):
        return "true" if value else "false"
    for kind, write in _LITERALS:
        if isinstance(value, kind) and not _has_own_adapter(value, kind):
            return write(value)
    return _adapted(value)


def _has_own_adapter(value: Any, base: type | tuple[type, ...]) -> bool:
    """Returns True if the program has registered a psycopg2 adapter for this subclass of `base`."""
    if type(value) in (base if isinstance(base, tuple) else (base,)):
        return False
    extensions = sys.modules.get("psycopg2.extensions")
    return extensions is not None and (type(value), extensions.ISQLQuote) in extensions.adapters


def _adapted(value: Any) -> str:
    """Returns the literal of a psycopg2 adapter, such as `Json`, or of a type that has an adapter."""
    kind = type(value).__name__
    # A program that uses adapters has already imported psycopg2.
    psycopg2 = sys.modules.get("psycopg2")
    if psycopg2 is None:
        raise InvalidArgumentError(f"a parameter must not be of type {kind}")
    extensions, extras = psycopg2.extensions, import_module("psycopg2.extras")
    try:
        adapter = value if hasattr(value, "getquoted") else extensions.adapt(value)
    except psycopg2.ProgrammingError:
        raise InvalidArgumentError(f"a parameter must not be of type {kind}") from None
    method = type(adapter).getquoted
    if method is extras.Json.getquoted:
        return _quoted(adapter.dumps(adapter.adapted))
    if method is extras.Inet.getquoted:
        return _quoted(str(adapter.addr)) + "::pg_catalog.inet"
    if method is extensions.Binary.getquoted:
        return "NULL" if adapter.adapted is None else literal(bytes(adapter.adapted))
    if method is extensions.QuotedString.getquoted:
        text = adapter.adapted
        return _quoted(text.decode() if isinstance(text, bytes) else text)
    if method is extensions.AsIs.getquoted:
        return "NULL" if adapter.adapted is None else str(adapter.adapted)
    # Without a connection of its own, psycopg2 guesses the encoding and the meaning of backslashes.
    with contextlib.suppress(UnicodeError):
        quoted = adapter.getquoted()
        sql: str = quoted if isinstance(quoted, str) else quoted.decode("ascii")
        if "\\" not in sql:
            return sql
    raise InvalidArgumentError(f"a parameter of type {kind} must be ASCII without backslashes; pass a str instead")


def _quoted(text: str) -> str:
    if "\0" in text:
        raise InvalidArgumentError("PostgreSQL cannot store text that contains a NUL character")
    text = text.replace("'", "''")
    # The E'' syntax is independent of standard_conforming_strings.
    return " E'" + text.replace("\\", "\\\\") + "'" if "\\" in text else f"'{text}'"


def _number(value: float | Decimal) -> str:
    # Convert to the base type first, because a subclass may override its string form.
    if isinstance(value, int):
        text = str(int(value))
    elif isinstance(value, float):
        text = repr(float(value))
        if not math.isfinite(value):
            return f"'{text}'::pg_catalog.float8"
    else:
        text = str(Decimal(value))
        if not value.is_finite():
            return f"'{text.replace('sN', 'N')}'::pg_catalog.numeric"
    return f" {text}" if text.startswith("-") else text  # "--" would begin a comment


def _interval(value: datetime.timedelta) -> str:
    return f"'{value.days} days {value.seconds}.{value.microseconds:06} seconds'::pg_catalog.interval"


def _array(values: list[Any]) -> str:
    return "ARRAY[" + ", ".join(map(literal, values)) + "]" if values else "'{}'"


# The first match wins. Order matters, because a datetime is also a date.
_LITERALS: list[tuple[type | tuple[type, ...], Callable[[Any], str]]] = [
    ((int, float, Decimal), _number),
    (str, _quoted),
    ((bytes, bytearray, memoryview), lambda value: f" E'\\\\x{bytes(value).hex()}'::pg_catalog.bytea"),
    (
        datetime.datetime,
        lambda value: f"'{value.isoformat()}'::pg_catalog.timestamp" + ("tz" if value.tzinfo else ""),
    ),
    (datetime.date, lambda value: f"'{value.isoformat()}'::pg_catalog.date"),
    (
        datetime.time,
        lambda value: f"'{value.isoformat()}'::pg_catalog.time" + ("tz" if value.tzinfo else ""),
    ),
    (datetime.timedelta, _interval),
    (uuid.UUID, lambda value: f"'{value}'::pg_catalog.uuid"),
    (tuple, lambda value: "(" + ", ".join(map(literal, value)) + ")" if value else "(NULL)"),
    (list, _array),
    (dict, lambda value: _quoted(json.dumps(value))),
]

_PERIOD = re.compile(
    r"P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?"
)
_DAYS_OF_YEAR, _DAYS_OF_MONTH = 365, 30


def _read_interval(text: str) -> datetime.timedelta:
    """Parses an ISO 8601 interval. As in psycopg2, a month is 30 days and a year is 365."""
    found = _PERIOD.fullmatch(text)
    years, months, days, hours, minutes, seconds = (float(part or 0) for part in found.groups()) if found else [0.0] * 6
    return datetime.timedelta(
        days=years * _DAYS_OF_YEAR + months * _DAYS_OF_MONTH + days,
        hours=hours,
        minutes=minutes,
        seconds=seconds,
    )


def _in_full(moment: str) -> str:
    """Pads fractions (`.5`) and offsets (`+00`), which Python before 3.11 cannot parse."""
    moment = re.sub(r"\.(\d+)", lambda part: f".{part[1]:0<6}", moment)
    return re.sub(r"(:.*[+-]\d\d)$", r"\1:00", moment)


def _read_moment(kind: Any) -> Callable[[str], Any]:
    def read(text: str) -> Any:
        try:
            return kind.fromisoformat(_in_full(text))
        except ValueError:  # infinity, or a year outside Python's range
            return text

    return read


# Parsers by type OID. Values of other types are returned unchanged.
_READERS: dict[int, Callable[[str], Any]] = {
    17: lambda text: bytes.fromhex(text[2:]),
    114: json.loads,
    1082: _read_moment(datetime.date),
    1083: _read_moment(datetime.time),
    1114: _read_moment(datetime.datetime),
    1184: _read_moment(datetime.datetime),
    1186: _read_interval,
    1266: _read_moment(datetime.time),
    1700: Decimal,
    3802: json.loads,
}
# Maps each array type OID to its element type OID.
_ARRAYS = {1000: 16, 1005: 21, 1007: 23, 1016: 20, 1009: 25, 1015: 25, 1021: 700, 1022: 701, 1231: 1700}
_ELEMENTS: dict[int, Callable[[str], Any]] = {
    16: lambda text: text == "t",
    20: int,
    21: int,
    23: int,
    25: str,
    700: float,
    701: float,
    1700: Decimal,
}
_ELEMENT = re.compile(r'"((?:[^"\\]|\\.)*)"|([^,{}"]+)|([{}])', re.DOTALL)


def _read_array(text: str, read: Callable[[str], Any]) -> Any:
    lists: list[list[Any]] = [[]]
    for quoted, plain, brace in _ELEMENT.findall(text[text.find("{") :]):
        if brace == "{":
            lists.append([])
        elif brace == "}":
            done = lists.pop()
            lists[-1].append(done)
        elif plain:
            lists[-1].append(None if plain == "NULL" else read(plain))
        else:
            lists[-1].append(read(re.sub(r"\\(.)", r"\1", quoted, flags=re.DOTALL)))
    return lists[0][0]


def _reader(oid: int) -> Callable[[str], Any] | None:
    if oid in _ARRAYS:
        element = _ELEMENTS[_ARRAYS[oid]]
        return lambda text: _read_array(text, element)
    return _READERS.get(oid)


def read_rows(rows: list[tuple[Any, ...]], columns: list[tuple[str, int]]) -> list[tuple[Any, ...]]:
    """Converts the values in `rows` to Python types."""
    readers = [_reader(oid) for _, oid in columns]
    if not any(readers):
        return rows
    return [
        tuple(
            read(value) if read and value is not None else value
            for read, value in zip(readers, row)
        )
        for row in rows
    ]
