"""Reads the environment variables that also configure `godwit run` without a file."""

from __future__ import annotations

import math
import os
from typing import TypeVar

from ..errors import InvalidArgumentError
from .s3_client import S3Client

_N = TypeVar("_N", int, float)


def client(role: str) -> S3Client:
    """Returns the client that the variables of `role`, "PRIMARY" or "SECONDARY", describe."""
    for name in (f"{role}_BUCKET", f"{role}_REGION"):
        if not os.environ.get(name):
            raise InvalidArgumentError(f"${name} is empty: set it, or pass {role.lower()}_client=")
    key, secret = os.environ.get("DO_SPACES_KEY"), os.environ.get("DO_SPACES_SECRET")
    if bool(key) != bool(secret):
        raise InvalidArgumentError("only one of $DO_SPACES_KEY and $DO_SPACES_SECRET is set: set both, or neither")
    endpoint = os.environ.get(f"{role}_ENDPOINT")
    return S3Client(endpoint, key, secret, os.environ[f"{role}_BUCKET"], os.environ[f"{role}_REGION"])


def number(name: str, default: _N) -> _N:
    """Returns the variable `name` in the type of `default`, or `default` if it is unset or empty."""
    text = os.environ.get(name)
    if not text:
        return default
    kind = "integer" if isinstance(default, int) else "number"
    invalid = InvalidArgumentError(f"${name} is '{text}', but must be a positive {kind}")
    try:
        value = type(default)(text)
    except ValueError:
        raise invalid from None
    if not 0 < value < math.inf:
        raise invalid
    return value
