"""String enums with helpful errors for unknown values."""

from __future__ import annotations

import difflib
from collections.abc import Iterable
from enum import Enum
from typing import NoReturn

from .errors import InvalidArgumentError


def unknown(what: str, word: str, known: Iterable[str]) -> InvalidArgumentError:
    """Returns an error that lists the `known` values and suggests the closest match to `word`."""
    near = difflib.get_close_matches(word, known, 1, 0.5)
    guess = f"did you mean '{near[0]}'? " if near else ""
    return InvalidArgumentError(f"{what}: {guess}Valid values: {', '.join(known)}")


class Word(str, Enum):
    """An enum whose members equal their string values: `ReplicationMode.SYNC == "sync"`."""

    @classmethod
    def _missing_(cls, value: object) -> NoReturn:
        raise unknown(f"'{value}' is not a valid {cls.__name__}", str(value), [each.value for each in cls])
