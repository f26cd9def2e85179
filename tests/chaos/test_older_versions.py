"""Tests of the older-versions checker on short histories of one key, with a retention of 100 s."""
from chaos.older_versions import OlderVersions, Snapshot
from chaos.test_checker import put, remove


def given(*history):
    versions = OlderVersions(keep=100)
    versions.add({"k": history})
    return versions


def problems(versions, *, at, current, a="", b=None, losers=""):
    """Observes a snapshot of two stores and returns the kinds of problems found.

    Each character of `a`, `b` and `losers` is a value. Store b defaults to the versions of store a.
    """
    older = {"a": {("k", each) for each in a},
             "b": {("k", each) for each in (a if b is None else b)}}
    snapshot = Snapshot(at, at + 1, {"k": current}, older, {("k", each) for each in losers})
    versions.observe(snapshot)
    found = [*versions.lost(snapshot), *versions.unexpected(snapshot),
             *versions.overdue(snapshot, at)]
    return {message.split(":")[0] for _, message in found}


def test_replaced_and_removed_values_must_be_in_every_store():
    versions = given(put("x", 0, 1), put("y", 2, 3), remove(4, 5))
    assert not problems(versions, at=10, current=None, a="xy")
    assert problems(versions, at=10, current=None, a="x") == {"lost"}
    assert problems(versions, at=10, current=None, a="xy", b="y") == {"lost"}


def test_retention_starts_at_the_replacement():
    versions = given(put("x", 0, 1), put("y", 500, 501))
    assert problems(versions, at=590, current="y") == {"lost"}
    assert not problems(versions, at=600, current="y")


def test_write_with_unknown_outcome_may_replace_a_value_immediately():
    versions = given(put("w", 0, 1, outcome="unknown"), put("x", 2, 3), put("y", 50, 51))
    assert problems(versions, at=90, current="y") == {"lost"}
    assert not problems(versions, at=110, current="y")


def test_conflict_loser_may_be_in_a_single_archive():
    versions = given(put("x", 0, 2), put("y", 1, 3))
    assert not problems(versions, at=10, current="y", losers="x")


def test_emptied_store_excuses_only_conflict_losers():
    versions = given(put("x", 0, 2), put("y", 1, 3), put("z", 6, 7))
    versions.losers_lost = 5
    assert not problems(versions, at=10, current="z", a="y")
    assert problems(versions, at=10, current="z", a="y", b="") == {"lost"}


def test_only_written_values_may_be_kept():
    versions = given(put("x", 0, 1, outcome="refused"), put("y", 2, 3, outcome="unknown"),
                     put("z", 4, 5))
    assert not problems(versions, at=10, current="z", a="y")
    assert problems(versions, at=10, current="z", a="x") == {"unexpected"}
    assert problems(versions, at=10, current="z", a="?") == {"unexpected"}


def test_version_must_expire():
    versions = given(put("x", 0, 1), put("y", 2, 3))
    assert not problems(versions, at=10, current="y", a="x")
    assert not problems(versions, at=110, current="y", a="x")
    assert problems(versions, at=112, current="y", a="", b="x") == {"overdue"}


def test_retention_of_a_copy_restarts_when_the_original_is_replaced():
    versions = given(put("x", 0, 1), put("y", 2, 3, outcome="refused"))
    assert not problems(versions, at=10, current="x", a="x")
    versions.add({"k": [put("z", 200, 201)]})
    assert not problems(versions, at=210, current="z", a="x")
    assert problems(versions, at=312, current="z", a="x") == {"overdue"}


def test_clock_error_moves_both_bounds():
    versions = given(put("x", 0, 1), put("y", 2, 3))
    versions.clock_steps.append((1, 4, 60))
    assert problems(versions, at=10, current="y") == {"lost"}
    assert not problems(versions, at=10, current="y", a="x")
    assert not problems(versions, at=50, current="y")
    assert not problems(versions, at=170, current="y", a="x")
    assert problems(versions, at=172, current="y", a="x") == {"overdue"}


def test_version_times_stay_ahead_after_the_clock_was_ahead():
    versions = given(put("x", 10, 11), put("y", 12, 13))
    versions.clock_steps.append((1, 4, 60))
    assert not problems(versions, at=20, current="y", a="x")
    assert problems(versions, at=100, current="y") == {"lost"}
    assert not problems(versions, at=180, current="y", a="x")


def test_put_carried_into_the_next_round_keeps_its_original_time():
    versions = given(put("x", 0, 1))
    versions.add({"k": [put("x", 20, 20), put("y", 50, 51)]})
    assert problems(versions, at=140, current="y") == {"lost"}
