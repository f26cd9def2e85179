"""Tests of the multi-primary checker on short histories. Times are in seconds."""
from chaos.causality import Excuses, check
from chaos.checker import Operation


def put(value, store, begin, end, **more):
    return Operation("put", value, begin, end, store=store, **more)


def remove(store, begin, end, **more):
    return Operation("remove", None, begin, end, store=store, **more)


def read(value, store, begin, end, **more):
    return Operation("read", value, begin, end, store=store, **more)


def last(value):
    return read(value, None, 90, 91, final=True)


def expect(history, *kinds, kept=(), **excuses):
    """Asserts the kinds of violations in a history, independent of the order of its entries."""
    for ordered in (history, history[::-1]):
        violations = check(ordered, kept, Excuses(**excuses))
        assert sorted(each.message.split(":")[0] for each in violations) == sorted(kinds)


def test_write_replaces_the_value_in_its_own_store():
    history = [put("x", "a", 0, 1), put("y", "a", 2, 3)]
    expect([*history, read("y", "a", 4, 5), last("y")])
    expect([*history, read("x", "a", 4, 5)], "stale")
    expect([*history, last("x")], "stale")


def test_other_store_may_lag():
    expect([put("x", "a", 0, 1), put("y", "a", 2, 3), read("x", "b", 4, 5), last("y")])
    expect([put("x", "a", 0, 1), read(None, "b", 4, 5), last("x")])


def test_read_with_a_minimum_version_must_not_lag():
    history = [put("x", "a", 0, 1), put("y", "a", 2, 3)]
    expect([*history, read("x", "b", 4, 5, at_least="y")], "stale")
    expect([*history, read("y", "b", 4, 5, at_least="x")])


def test_write_replaces_a_value_that_its_store_has_returned():
    history = [put("x", "a", 0, 1), read("x", "b", 2, 3), put("y", "b", 4, 5)]
    expect([*history, last("y")])
    expect([*history, last("x")], "stale")


def test_removed_value_must_not_reappear():
    history = [put("x", "a", 0, 1), remove("a", 2, 3)]
    expect([*history, last(None)])
    expect([*history, last("x")], "stale")


def test_value_must_not_disappear_without_a_removal():
    expect([put("x", "a", 0, 1), read(None, "a", 2, 3)], "lost")
    expect([put("x", "a", 0, 1), last(None)], "lost")
    expect([remove("a", 0, 1), put("x", "a", 2, 3), last(None)], "lost")
    expect([put("x", "a", 0, 5), put("y", "b", 0, 5), last(None)], "lost")


def test_removal_in_another_store_applies_only_if_the_value_could_have_arrived():
    history = [put("x", "a", 2, 3), remove("b", 4, 5), last(None)]
    expect(history)
    expect(history, "lost", pauses=(("a", 1, 6),))
    expect(history, "lost", pauses=(("b", 1, 6),))
    expect(history, pauses=(("c", 1, 6), ("a", 4, 6)))


def test_conflict_loser_must_be_archived():
    history = [put("x", "a", 2, 3), put("y", "b", 4, 5), last("y")]
    expect(history)
    expect(history, "lost", pauses=(("a", 1, 6),))
    expect(history, kept={"x"}, pauses=(("a", 1, 6),))
    expect(history, pauses=(("a", 1, 6),), emptied=7)


def test_refused_write_must_have_no_effect():
    expect([put("x", "a", 0, 1, outcome="refused"), last("x")], "a refused write took effect")
    expect([put("x", "a", 0, 1), remove("a", 2, 3, outcome="refused"), last(None)], "lost")


def test_write_with_unknown_outcome_precedes_the_next_write_or_has_no_effect():
    unknown = put("x", "a", 0, 1, outcome="unknown")
    expect([unknown, last("x")])
    expect([unknown, last(None)])
    expect([unknown, put("y", "a", 2, 3), last("y")])
    expect([unknown, put("y", "a", 2, 3), last("x")], "stale")


def test_restored_data_dir_may_undo_removals():
    history = [put("x", "a", 0, 1), put("y", "a", 2, 3), remove("a", 4, 5), last("x")]
    expect(history, "stale")
    expect(history, restored=6)
    expect([put("x", "a", 0, 1), put("y", "a", 2, 3), last("x")], "stale", restored=6)


def test_value_must_be_written_before_it_is_read():
    expect([read("z", "a", 0, 1)], "read a value that was never written")
    expect([read("x", "a", 0, 1), put("x", "a", 2, 3)], "read a value before it was written")
