"""Tests of the register checker on short histories. Times are in seconds."""
from chaos.checker import Operation, check


def put(value, begin, end, **more):
    return Operation("put", value, begin, end, **more)


def remove(begin, end, **more):
    return Operation("remove", None, begin, end, **more)


def read(value, begin, end, **more):
    return Operation("read", value, begin, end, **more)


def expect(history, *kinds, lost=(), excused=0):
    """Asserts the kinds of violations in a history, independent of the order of its entries."""
    for ordered in (history, history[::-1]):
        violations, count = check(ordered, lost)
        assert sorted(each.message.split(":")[0] for each in violations) == sorted(kinds)
        assert count == excused


def test_reads_of_the_latest_value_are_valid():
    expect([put("x", 0, 1), read("x", 2, 3), put("y", 4, 5), read("y", 6, 7),
                 remove(8, 9), read(None, 10, 11)])


def test_both_values_are_valid_during_a_write():
    expect([put("x", 0, 1), put("y", 2, 5), read("x", 3, 4), read("y", 3, 4)])


def test_older_value_is_stale():
    expect([put("x", 0, 1), put("y", 2, 3), read("x", 4, 5)], "stale")


def test_removed_value_must_not_reappear():
    expect([put("x", 0, 1), remove(2, 3), read("x", 4, 5)], "stale")


def test_acknowledged_value_must_not_disappear():
    expect([put("x", 0, 1), read(None, 2, 3)], "lost")
    expect([remove(0, 1), put("x", 2, 3), read(None, 4, 5)], "lost")


def test_key_may_be_absent_until_the_first_write_ends():
    expect([read(None, 0, 1), put("x", 2, 5), read(None, 3, 4)])


def test_refused_write_must_have_no_effect():
    expect([put("x", 0, 1, outcome="refused"), read("x", 2, 3)],
           "a refused write took effect")
    expect([put("x", 0, 1), remove(2, 3, outcome="refused"), read(None, 4, 5)], "lost")
    expect([put("x", 0, 1, outcome="refused", copies=0), read("x", 2, 3)],
           "a refused write took effect", lost={"primary"})


def test_write_with_unknown_outcome_may_take_effect_late_or_never():
    unknown = put("y", 2, 3, outcome="unknown")
    expect([put("x", 0, 1), unknown, read("x", 4, 5), read("y", 6, 7)])
    expect([put("x", 0, 1), unknown, read("x", 4, 5)])
    expect([put("x", 0, 1), remove(2, 3, outcome="unknown"), read(None, 4, 5)])


def test_late_write_must_not_take_effect_twice():
    unknown = put("x", 0, 1, outcome="unknown")
    expect([unknown, put("y", 2, 3), read("y", 4, 5), read("x", 6, 7)])  # x took effect at 5.5.
    expect([unknown, read("x", 1, 2), put("y", 3, 4), read("x", 5, 6)], "stale")


def test_values_must_not_alternate():
    both = [put("x", 0, 9), put("y", 0, 9)]
    expect([*both, read("x", 1, 2), read("y", 3, 4)])
    expect([*both, read("x", 1, 2), read("y", 3, 4), read("x", 5, 6)],
           "stale", "stale")  # Each of the last two reads contradicts the other.


def test_value_must_be_written_before_it_is_read():
    expect([read("z", 0, 1)], "read a value that was never written")
    expect([read("x", 0, 1), put("x", 2, 3)], "read a value before it was written")


def test_weak_read_shows_acknowledged_writes_but_may_lag_behind_other_reads():
    def weak(value, begin, end):
        return read(value, begin, end, strict=False)
    expect([put("x", 0, 1), put("y", 2, 3), weak("x", 4, 5)], "stale")
    expect([put("x", 0, 1), put("y", 2, 9), read("y", 3, 4), weak("x", 5, 6)])


def test_lost_primary_excuses_only_unreplicated_writes():
    alone = put("y", 2, 3, copies=0)
    history = [put("x", 0, 1), alone, read("x", 4, 5)]
    expect(history, "stale")
    expect(history, lost={"primary"}, excused=1)
    expect([*history, read("y", 6, 7, final=True)], lost={"primary"}, excused=1)
    expect([put("x", 0, 1), alone, read("x", 4, 5, final=True)], "stale", lost={"primary"})
    expect([put("x", 0, 1), put("y", 2, 3), read("x", 4, 5)], "stale", lost={"primary"})
    expect([alone, read(None, 4, 5)], lost={"primary"}, excused=1)
    expect([put("x", 0, 1), alone, read(None, 4, 5)], "lost", lost={"primary"})


def test_a_put_that_a_failover_has_lost_must_be_set_aside_unless_it_was_replaced():
    def is_legal(*changes, set_aside):
        history = [put("x", 0, 1), *changes, read("x", 8, 9, final=True)]
        return not check(history, {"primary"}, set(set_aside))[0]

    first, second = put("y", 2, 3, copies=0), put("z", 4, 5, copies=0)
    assert is_legal(first, second, set_aside="z")
    assert not is_legal(first, second, set_aside="y")
    assert is_legal(first, remove(4, 5, copies=0), set_aside="")
    assert not is_legal(put("y", 2, 3), set_aside="y")


def test_put_on_a_lost_primary_survives_neither_a_later_removal_nor_a_later_put():
    alone, back = put("x", 0, 1, copies=0), read("x", 8, 9, final=True)
    expect([alone, put("y", 2, 3), remove(4, 5), back], "stale", lost={"primary"})
    expect([alone, remove(2, 3), put("y", 4, 5), back], "stale", lost={"primary"})


def test_lost_catalog_may_undo_an_unreplicated_removal():
    def history(copies):
        return [put("x", 0, 1), remove(2, 3, copies=copies), read("x", 4, 5, final=True)]
    expect(history(copies=1), "stale")
    expect(history(copies=1), lost={"catalog"}, excused=1)
    expect(history(copies=2), "stale", lost={"catalog"})
    expect([put("x", 0, 1), put("y", 2, 3, copies=0), read("x", 4, 5)], "stale",
           lost={"catalog"})
