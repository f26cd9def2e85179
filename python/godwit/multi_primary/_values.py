"""Converts between Python values and object bodies."""

from __future__ import annotations

import dataclasses
import json
from collections.abc import Iterable, Mapping
from typing import Any

from ..errors import InvalidArgumentError
from ..stores._items import Item, is_dataclass_instance

_BYTES = {"godwit-type": "bytes"}
_RECORD = {"godwit-type": "record"}


def pack(value: Any) -> tuple[bytes, Mapping[str, str]]:
    """Returns the body and metadata from which `unpack` recovers an equal value.

    Equal strings, numbers and lists have equal bodies. A record, which is a dataclass or an object
    with a `timestamp` attribute, is recovered as an `Item` with the same attributes.
    """
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value), _BYTES
    has_timestamp = hasattr(value, "timestamp") and not callable(value.timestamp)
    is_record = has_timestamp or is_dataclass_instance(value) or isinstance(value, Item)
    data = _attributes(value) if is_record or hasattr(value, "to_dict") else value
    if has_timestamp:
        data = {"timestamp": value.timestamp, **data}  # It may be a property.
    _check(data)
    try:
        return json.dumps(data, ensure_ascii=False, separators=(",", ":")).encode(), _RECORD if is_record else {}
    except ValueError as error:  # a lone surrogate, or an integer with too many digits
        raise InvalidArgumentError(f"the value cannot be written as JSON: {error}") from error


def unpack(body: bytes, metadata: Mapping[str, str]) -> Any:
    """Reverses `pack`. An object from another writer is parsed as JSON if possible."""
    if _BYTES.items() <= metadata.items():
        return body
    try:
        value = json.loads(body)
    except ValueError:
        return body
    return Item(value) if _RECORD.items() <= metadata.items() and isinstance(value, dict) else value


def _attributes(value: Any) -> Any:
    if hasattr(value, "to_dict"):
        return value.to_dict()
    if is_dataclass_instance(value):
        return dataclasses.asdict(value)
    if hasattr(value, "_asdict"):  # a named tuple
        return value._asdict()
    if hasattr(value, "__dict__") and not hasattr(value, "__slots__") and not isinstance(value, Iterable):
        return vars(value)
    raise InvalidArgumentError(f"a {type(value).__name__} cannot be stored losslessly: give it a to_dict() method")


def _check(value: Any) -> None:
    """Raises if `value` would not survive a JSON round trip."""
    if value is None or isinstance(value, (str, int, float)):
        return
    if isinstance(value, dict):
        for key, member in value.items():
            if not isinstance(key, str):
                raise InvalidArgumentError(f"the key {key!r} of a dict in the value must be a str")
            _check(member)
    elif isinstance(value, list):
        for member in value:
            _check(member)
    else:
        raise InvalidArgumentError(
            f"a {type(value).__name__} cannot be stored losslessly: a value must be bytes or consist of dicts, "
            "lists, strings, numbers, True, False and None"
        )
