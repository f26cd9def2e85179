"""Makes godwit's errors catchable as psycopg2's classes, if the program has imported psycopg2."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Container, Iterator
from importlib import import_module
from typing import Any

from ..errors import GodwitError, InvalidArgumentError, combined


@contextlib.contextmanager
def as_psycopg2_errors(unchanged: Container[BaseException] = ()) -> Iterator[None]:
    """Replaces a `GodwitError` with one that is also psycopg2's error for the same SQLSTATE.

    The errors in `unchanged` pass through.
    """
    try:
        yield
    except GodwitError as error:
        psycopg2 = sys.modules.get("psycopg2")
        if psycopg2 is None or error in unchanged:
            raise
        raise _convert(psycopg2, error).with_traceback(error.__traceback__) from None


def _convert(psycopg2: Any, error: GodwitError) -> GodwitError:
    state = error.service_code or None
    if state is None:
        is_mistake = isinstance(error, InvalidArgumentError)
        other = psycopg2.ProgrammingError if is_mistake else psycopg2.OperationalError
    else:
        try:
            other = import_module("psycopg2.errors").lookup(state)
        except KeyError:
            other = psycopg2.DatabaseError
    converted = combined(getattr(error, "_own", type(error)), other)(*error.args)
    vars(converted).update(vars(error), pgcode=state, pgerror=str(error))
    return converted
