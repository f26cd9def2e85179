"""Shows that the checker of protections finds each kind of violation, and accepts every doubt."""
import math

import pytest

from chaos.locked_versions import Event
from chaos.protections import State, check_subject
from support.linearizability import Outcome

GONE, EMPTY = State(exists=False), State(exists=True)
ONE = State(True, True, (("1", "a"),), ("a",), "a")
OVERTAKEN = State(True, True, (("2", "b"), ("1", "a")), ("b",), "b")
PUT = "create bucket, create 1 a"


def history_of(text):
    """Parses sequential requests. `?` marks a failure, and `??` a request without a response."""
    for start, request in enumerate(text.split(", ")):
        action, is_named, value = request.rstrip("?").partition(" 1")
        if action == "create b":
            action, value = "create", "b"
        yield Event(action, "1" if is_named else None,
                    Outcome.UNKNOWN if "?" in request else Outcome.OK,
                    ONE.versions if action == "list" else value.strip(), start,
                    math.inf if "??" in request else start + 0.5)


@pytest.mark.parametrize("requests, final, is_async, label", [
    ("create key, revoke?", GONE, False, None),
    ("create key, revoke?", EMPTY, False, None),
    ("create key, revoke??, allow", GONE, False, None),
    ("create key, revoke?, allow", GONE, False, "subject lost"),
    ("create key, revoke, allow?", EMPTY, True, "deleted subject returned"),
    ("create key, revoke, allow", EMPTY, True, "deleted subject returned"),
    ("create bucket, delete bucket?", State(True, False), False, "object lock lost"),
    (f"{PUT}, delete bucket", GONE, True, None),
    (f"{PUT}, delete bucket", GONE, False, "version lost"),
    (f"{PUT}, lock 1, delete bucket?", GONE, True, "locked version removed"),
    (f"{PUT}, delete bucket, create bucket", ONE, True, "deleted version returned"),
    ("create bucket, create 1 a?, delete bucket, create bucket", ONE, True, "G2"),
    (f"{PUT}, create b?", OVERTAKEN, True, None),
    ("create bucket, create b?, create 1 a", OVERTAKEN, True, "G2"),
    ("create bucket, create b??, create 1 a, list", OVERTAKEN, False, None),
    (f"{PUT}, delete 1?, list", EMPTY, False, "G2"),
    (PUT, ONE._replace(current=None), True, "no single latest version"),
])
def test_check_subject(requests, final, is_async, label):
    violations = check_subject(list(history_of(requests)), final, is_async)
    assert [each.partition(":")[0] for each in violations] == [label] * bool(label)


def test_only_an_async_failover_may_set_a_version_aside_and_never_a_locked_one():
    def labels(requests, is_async, set_aside):
        violations = check_subject(list(history_of(requests)), EMPTY, is_async, set_aside)
        return [each.partition(":")[0] for each in violations]

    assert labels(PUT, True, {"a"}) == []
    assert labels(PUT, True, {"b"}) == labels(PUT, False, {"a"}) == ["version lost"]
    assert labels(f"{PUT}, lock 1", True, {"a"}) == ["locked version removed"]
