"""Tests of the history checkers, on hand-written histories and against an exhaustive search."""
import dataclasses
import itertools
import math
import random

import pytest

from support.linearizability import (ANY, Kind, Operation, Outcome, SearchLimitExceeded,
                                     check_failed_writes, check_linearizable)

OK, CONDITION_FAILED = Outcome.OK, Outcome.CONDITION_FAILED
NOT_APPLIED, UNKNOWN = Outcome.NOT_APPLIED, Outcome.UNKNOWN


def get(value, start, end, outcome=OK, key="k"):
    return Operation(Kind.GET, key, value, ANY, start, end, outcome)


def put(value, start, end, outcome=OK, expected=ANY, key="k"):
    return Operation(Kind.PUT, key, value, expected, start, end, outcome)


def delete(start, end, outcome=OK, expected=ANY):
    return Operation(Kind.DELETE, "k", None, expected, start, end, outcome)


def cases(histories):
    return pytest.mark.parametrize("history", histories.values(), ids=histories.keys())


@cases({
    "empty": [],
    "sequential": [get(None, 0, 1), put("a", 2, 3), get("a", 4, 5), delete(6, 7), get(None, 8, 9)],
    "reads during a write": [put("a", 0, 9), get(None, 1, 2), get("a", 3, 4)],
    "concurrent writes in either order": [put("a", 0, 3), put("b", 1, 2), get("a", 4, 5)],
    "equal times are concurrent": [put("a", 0, 1), get(None, 1, 2)],
    "independent keys": [put("a", 0, 1), get(None, 2, 3, key="other")],
    "failed read": [put("a", 0, 1), get(None, 2, 3, UNKNOWN)],
    "unknown write never applies": [put("a", 0, 1, UNKNOWN), get(None, 2, 3)],
    "unknown write applies late": [put("a", 0, 1, UNKNOWN), get(None, 2, 3), get("a", 4, 5)],
    "unknown write explains a failed condition": [
        put("a", 0, 1, UNKNOWN), put("b", 2, 3, CONDITION_FAILED, expected=None)],
    "chain of unknown writes": [
        put("a", 0, 1, UNKNOWN), put("b", 2, 3, UNKNOWN, expected="a"), get("b", 4, 5)],
    "one client wins a lock": [
        put("a", 0, 3, expected=None), put("b", 1, 2, CONDITION_FAILED, expected=None)],
})
def test_linearizable_history_is_accepted(history):
    assert check_linearizable(history) == []


@cases({
    "lost write": [put("a", 0, 1), get(None, 2, 3)],
    "stale read": [put("a", 0, 1), put("b", 2, 3), get("a", 4, 5)],
    "read goes back": [put("a", 0, 9, UNKNOWN), get("a", 1, 2), get(None, 3, 4)],
    "read from the future": [put("a", 2, 3, UNKNOWN), get("a", 0, 1)],
    "deleted value returns": [put("a", 0, 1), delete(2, 3), get("a", 4, 5)],
    "refused write applies": [put("a", 0, 1, NOT_APPLIED), get("a", 2, 3)],
    "unknown write applies twice": [
        put("a", 0, 1, UNKNOWN), get("a", 2, 3), put("b", 4, 5), get("a", 6, 7)],
    "two clients win a lock": [put("a", 0, 2, expected=None), put("b", 1, 3, expected=None)],
    "two unknown writes win a lock": [
        put("a", 0, 1, UNKNOWN, expected=None), put("b", 2, 3, UNKNOWN, expected=None),
        get("a", 4, 5), get("b", 6, 7)],
    "condition fails without cause": [put("a", 0, 1), delete(2, 3, CONDITION_FAILED, expected="a")],
})
def test_violation_of_g1_names_the_last_operation(history):
    assert [violation.operation for violation in check_linearizable(history)] == [history[-1]]


@cases({
    "applies before the next write": [put("a", 0, 1, UNKNOWN), get("a", 2, 3), put("b", 4, 5)],
    "concurrent write": [put("a", 0, 3, UNKNOWN), put("b", 2, 4), get("a", 5, 6)],
    "concurrent read": [put("a", 0, 1, UNKNOWN), put("b", 2, 4), get("a", 3, 5)],
    "next write fails too": [put("a", 0, 1, UNKNOWN), put("b", 2, 3, UNKNOWN), get("a", 4, 5)],
    "no response": [put("a", 0, math.inf, UNKNOWN), put("b", 2, 3), get("a", 4, 5)],
    "a later delete explains the read": [
        delete(0, 1, UNKNOWN), put("b", 2, 3), delete(4, 5), get(None, 6, 7)],
})
def test_timely_failed_write_is_accepted(history):
    assert check_failed_writes(history) == []


@cases({
    "put after put": [put("a", 0, 1, UNKNOWN), put("b", 2, 3), get("a", 4, 5)],
    "put after delete": [put("a", 0, 1, UNKNOWN), delete(2, 3), get("a", 4, 5)],
    "delete after put": [delete(0, 1, UNKNOWN), put("b", 2, 3), get(None, 4, 5)],
    "seen by a condition": [put("a", 0, 1, UNKNOWN), put("b", 2, 3), delete(4, 5, expected="a")],
})
def test_late_failed_write_violates_g2_but_not_g1(history):
    assert [violation.operation for violation in check_failed_writes(history)] == [history[-1]]
    assert check_linearizable(history) == []


def test_many_unknown_writes_keep_the_search_small():
    history = [put(f"lost{i}", 0, 1, UNKNOWN) for i in range(50)]
    for i in range(1, 500):
        history += [put(i, 4 * i, 4 * i + 1), get(i, 4 * i + 2, 4 * i + 3)]
    assert check_linearizable([*history, get(1, 2000, 2001)], max_states=5000)


def test_search_stops_at_its_limit():
    history = [put(i, 0, 1) for i in range(20)] + [get("never written", 2, 3)]
    with pytest.raises(SearchLimitExceeded):
        check_linearizable(history, max_states=100)


def is_legal(order):
    """Returns True if `order` respects real time and is a correct run of a register."""
    value = None
    for index, operation in enumerate(order):
        if any(later.outcome is not UNKNOWN and later.end < operation.start
               for later in order[index + 1:]):
            return False
        if not operation.is_write:
            if operation.value != value:
                return False
        elif operation.accepts(value) == (operation.outcome is CONDITION_FAILED):
            return False
        elif operation.accepts(value):
            value = operation.value
    return True


def has_legal_order(history):
    choices = [[[operation], []] if operation.outcome is UNKNOWN else [[operation]]
               for operation in history]
    return any(is_legal(order) for chosen in itertools.product(*choices)
               for order in itertools.permutations(sum(chosen, [])))


def random_operation(rng):
    values, start = [None, "a", "b", "c"], rng.randrange(8)
    end, value = start + rng.randrange(4), rng.choice(values)
    if rng.random() < 0.3:
        return get(value, start, end)
    write = put(value, start, end) if value else delete(start, end)
    if rng.random() < 0.5:
        return dataclasses.replace(write, outcome=rng.choice([OK, UNKNOWN]))
    return dataclasses.replace(write, expected=rng.choice(values),
                               outcome=rng.choice([OK, UNKNOWN, CONDITION_FAILED]))


def test_search_agrees_with_trying_every_order():
    rng = random.Random(1)
    for _ in range(1000):
        history = [random_operation(rng) for _ in range(5)]
        assert (not check_linearizable(history)) == has_legal_order(history), history
