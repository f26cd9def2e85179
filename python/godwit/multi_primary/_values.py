"""Converts between Python values and object bodies."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ..errors import InvalidArgumentError

_BYTES = {"godwit-type": "bytes"}


def pack(value: Any) -> tuple[bytes, Mapping[str, str]]:
    """Returns the body and metadata from which `unpack` recovers an equal value.

    Equal strings, numbers and lists have equal bodies.
    """
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value), _BYTES
    data = value.to_dict() if hasattr(value, "to_dict") else value
    _check(data)
    try:
        return json.dumps(data, ensure_ascii=False, separators=(",", ":")).encode(), {}
    except ValueError as error:  # a lone surrogate, or an integer with too many digits
        raise InvalidArgumentError(f"the value cannot be written as JSON: {error}") from error


def unpack(body: bytes, metadata: Mapping[str, str]) -> Any:
    """Reverses `pack`. An object from another writer is parsed as JSON if possible."""
    if _BYTES.items() <= metadata.items():
        return body
    try:
        return json.loads(body)
    except ValueError:
        return body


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
