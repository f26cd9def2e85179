"""Tests `godwit.crdt`: the types themselves, and merging them in databases."""

import itertools
import pickle
import random
import threading

import pytest

from godwit import GodwitError, InvalidArgumentError
from godwit.crdt import GCounter, GSet, LWWRegister, Max, Min, MVRegister, ORSet, PNCounter
from godwit.multi_primary import MultiMasterDB
from godwit.quorum import LeaderlessDB
from support.wait import eventually

GUIDE = '''
class GCounter:
    """Grow-only counter CRDT"""

    def __init__(self):
        self.counts = {}  # node_id -> count

    def increment(self, node_id):
        self.counts[node_id] = self.counts.get(node_id, 0) + 1

    def value(self):
        return sum(self.counts.values())

    def merge(self, other):
        for node_id, count in other.counts.items():
            self.counts[node_id] = max(
                self.counts.get(node_id, 0),
                count
            )
'''
PROGRAM = """
one, two = GCounter(), GCounter()
one.increment("a")
one.increment("a")
two.increment("b")
one.merge(two)
two.merge(one)
two.merge(one)
results = [one.value(), two.value(), two.counts]
"""


# One random update for each type.
CHANGES = {
    GCounter: lambda state, writer, rng: state.increment(writer, rng.randrange(3)),
    PNCounter: lambda state, writer, rng: rng.choice([state.increment, state.decrement])(writer),
    GSet: lambda state, writer, rng: state.add(rng.choice([1, "1", [1], None])),
    ORSet: lambda state, writer, rng: rng.choice([state.add, state.add, state.remove])(
        rng.randrange(3)
    ),
    LWWRegister: lambda state, writer, rng: state.set(rng.random(), writer, rng.randrange(5)),
    MVRegister: lambda state, writer, rng: state.set(rng.random()),
    Max: lambda state, writer, rng: state.set(rng.random()),
    Min: lambda state, writer, rng: state.set(rng.random()),
}


@pytest.fixture
def nodes(home):
    return [f"{home}/{name}" for name in ("sgp1", "nyc3", "fra1")]


def test_guide_program_gives_the_same_results_with_godwit():
    theirs, ours = {}, {}
    exec(GUIDE + PROGRAM, theirs)
    exec("from godwit.crdt import GCounter" + PROGRAM, ours)
    assert ours["results"] == theirs["results"]


# Elements: B11
@pytest.mark.parametrize("kind", CHANGES)
def test_merge_order_does_not_matter(kind):
    for seed in range(30):
        rng = random.Random(f"{kind} {seed}")
        writers = [kind() for _ in range(3)]
        for _ in range(12):
            number = rng.randrange(3)
            CHANGES[kind](writers[number], f"w{number}", rng)
            if rng.random() < 0.3:
                writers[number].merge(rng.choice(writers))
        results = []
        for order in itertools.permutations(writers):
            merged = kind(order[0].to_dict())
            for other in (*order[1:], *order):  # The repetition checks idempotence.
                merged.merge(other)
            results.append(merged.value())
        assert results == results[:1] * 6, seed


def test_counter_and_extremum_values():
    counter = PNCounter()
    counter.increment("a", 5)
    counter.decrement("b", 7)
    assert counter.value() == -2
    with pytest.raises(InvalidArgumentError):
        counter.increment("a", -1)
    greatest, smallest = Max(), Min()
    for number in (3, -4, 2.5):
        greatest.set(number)
        smallest.set(number)
    assert (greatest.value(), smallest.value(), Min().value()) == (3, -4, None)
    with pytest.raises(InvalidArgumentError):
        GCounter({"steps": 3})


def test_concurrent_add_wins_over_remove():
    one = ORSet()
    one.add("x")
    two = ORSet(one.to_dict())
    one.remove("x")
    two.add("x")
    one.merge(two)
    assert (one.value(), "x" in one) == (["x"], True)
    one.remove("x")
    one.merge(two)
    assert (one.value(), "x" in one) == ([], False)


def test_registers_keep_the_latest_or_all_concurrent_values():
    one, two = LWWRegister(), LWWRegister()
    one.set("early", "a", timestamp=1)
    two.set("late", "b", timestamp=2)
    two.merge(one)
    one.merge(two)
    assert (one.value(), two.value()) == ("late", "late")
    one, two = MVRegister(), MVRegister()
    one.set("here")
    two.set("there")
    one.merge(two)
    assert sorted(one.value()) == ["here", "there"]
    one.set("both")
    two.merge(one)
    assert two.value() == ["both"]


def test_values_keep_their_order_and_precision_or_are_refused():
    register, elements = LWWRegister(), GSet()
    register.set({"steps": [3, 1, 1], "id": 2**63 + 1}, "a")
    elements.add([2, 1])
    assert pickle.loads(pickle.dumps(register)).value() == {"steps": [3, 1, 1], "id": 2**63 + 1}
    assert GSet(elements.to_dict()).value() == [[2, 1]]
    for value in (2**64, float("nan"), {1}, "\ud800"):
        with pytest.raises(InvalidArgumentError):
            elements.add(value)


def test_partitioned_regions_lose_no_update(nodes):
    with MultiMasterDB(nodes, merges=True) as db:
        for region in ("sgp1", "nyc3", "fra1"):
            db.pause(region)
        for region in ("sgp1", "nyc3", "fra1"):
            visits = GCounter()
            visits.increment(region, 2)
            db.merge("visits", visits, region=region)
        for region in ("sgp1", "nyc3", "fra1"):
            db.resume(region)
        eventually(lambda: GCounter(db.read("visits")).value() == 6)


def test_concurrent_writers_lose_no_update(nodes):
    with LeaderlessDB(nodes, merges=True) as db:

        def count(name):
            visits = GCounter()
            for _ in range(20):
                visits.increment(name)
                visits = db.merge("visits", visits)

        writers = [threading.Thread(target=count, args=(f"w{number}",)) for number in range(4)]
        for writer in writers:
            writer.start()
        for writer in writers:
            writer.join()
        assert GCounter(db.read("visits")).value() == 80


def test_merge_fails_unless_enabled(nodes):
    with MultiMasterDB(nodes) as db, pytest.raises(GodwitError) as caught:
        db.merge("visits", GCounter())
    assert "merging is not enabled" in str(caught.value)
