"""Shows that the checker of versions and locks finds each kind of violation."""
import pytest

from chaos.locked_versions import Event, check_versions
from support.linearizability import Outcome

LOCK, DELETE = Event("lock", "1"), Event("delete", "1", start=5)
IN_DOUBT = Event("delete", "1", Outcome.UNKNOWN)
REFUSED = Event("delete", "1", Outcome.NOT_APPLIED)


@pytest.mark.parametrize("events, final, label", [
    ([LOCK, REFUSED], {"1": "a"}, None),
    ([IN_DOUBT], {"1": "a"}, None),
    ([IN_DOUBT], {}, None),
    ([DELETE, Event("read", "1", end=6)], {}, None),
    ([DELETE, Event("read", "1", end=4)], {}, "version lost"),
    ([REFUSED], {}, "version lost"),
    ([IN_DOUBT], {"1": "b"}, "version lost"),
    ([Event("create", None, value="b")], {"1": "a"}, "version lost"),
    ([IN_DOUBT, LOCK], {}, "locked version removed"),
    ([LOCK, DELETE], {"1": "a"}, "locked version removed"),
    ([DELETE], {"1": "a"}, "deleted version returned"),
])
def test_check_versions(events, final, label):
    violations = check_versions([Event("create", "1", value="a"), *events], final)
    assert [each.partition(":")[0] for each in violations] == [label] * bool(label)
