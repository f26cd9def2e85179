"""Tests `godwit.quorum`, and compares it with the textbook LeaderlessDB class in GUIDE."""

import collections
import dataclasses
import time

import pytest

from godwit import InvalidArgumentError, NetworkError
from godwit.quorum import LeaderlessDB

# Code from a third-party guide, unchanged except for indentation.
GUIDE = """
class LeaderlessDB:
    def __init__(self, nodes, r=2, w=2):
        self.nodes = nodes
        self.r = r  # Read quorum
        self.w = w  # Write quorum

    def write(self, key, value):
        # Write to N nodes
        success_count = 0
        for node in self.nodes:
            if node.put(key, value):
                success_count += 1
        return success_count >= self.w

    def read(self, key):
        # Read from R nodes
        values = []
        for node in self.nodes[:self.r]:
            value = node.get(key)
            if value:
                values.append(value)
        # Return most recent (simplified)
        return max(values, key=lambda v: v.timestamp) if values else None
"""
IMPORT = "from godwit.quorum import LeaderlessDB"
PROGRAM = """
db = LeaderlessDB(nodes, r=2, w=2)
acks = [db.write("user:1", "Ada"), db.write("user:1", "Grace"), db.write("greeting", "hello")]
values_read = [db.read("user:1"), db.read("greeting"), db.read("nobody")]
"""


class Record:
    def __init__(self, value):
        self.value = value
        self.timestamp = time.time()


class Node:
    """A node with the interface that the class in GUIDE expects."""

    def __init__(self):
        self.data = {}
        self.is_dead = False

    def put(self, key, value):
        if self.is_dead:
            return False
        self.data[key] = Record(value)
        return True

    def get(self, key):
        if self.is_dead:
            raise ConnectionError("the node is dead")
        return self.data.get(key)


@pytest.fixture
def open_db(home, cleanup):
    """Returns a function that opens a database on the given nodes, or on three directories."""

    def open_db(*nodes, **options):
        db = LeaderlessDB(
            nodes or [f"{home}/{name}" for name in ("sgp1", "nyc3", "fra1")], **options
        )
        cleanup.callback(db.close, 0)
        return db

    return open_db


def run_program(definition, nodes=None):
    names = {"nodes": nodes or [Node(), Node(), Node()]}
    exec(compile(definition + PROGRAM, "guide", "exec"), names)
    return names


def test_guide_program_gives_the_same_results_with_godwit(cleanup):
    ours, theirs = run_program(IMPORT), run_program(GUIDE)
    cleanup.callback(ours["db"].close, 0)
    assert ours["acks"] == theirs["acks"]
    assert ours["values_read"] == [record and record.value for record in theirs["values_read"]]


def test_guide_program_runs_on_minio(minio_nodes, cleanup):
    names = run_program(IMPORT, minio_nodes)
    cleanup.callback(names["db"].close, 0)
    assert names["acks"] == [True] * 3
    assert names["values_read"] == ["Grace", "hello", None]


# Elements: B1 B13 B14 B15
@pytest.mark.parametrize("dead", range(3))
def test_one_dead_node_is_tolerated(open_db, dead):
    nodes = [Node(), Node(), Node()]
    db = open_db(*nodes)
    assert db.write("k", 1)
    nodes[dead].is_dead = True
    assert db.write("k", 0)
    assert db.read("k") == 0
    assert db.delete("k")
    assert db.read("k") is None


# Elements: B13 B14
@pytest.mark.slow  # This test waits for one of godwit's built-in timeouts.
def test_two_dead_nodes_fail_writes_and_reads(open_db):
    nodes = [Node(), Node(), Node()]
    db = open_db(*nodes)
    assert db.write("k", 1)
    nodes[1].is_dead = nodes[2].is_dead = True
    assert not db.write("k", 2)
    with pytest.raises(NetworkError) as caught:
        db.read("k")
    assert caught.match("1 of 2 stores responded|2 stores must respond, but only 1 did")
    nodes[1].is_dead = nodes[2].is_dead = False
    assert db.read("k") == 2


def test_falsy_values_round_trip(open_db):
    db = open_db()
    for value in (0, "", False, [], {}, b"", None, 1.5, {"a": [1]}):
        assert db.write("k", value)
        assert (db.read("k"), type(db.read("k"))) == (value, type(value))
    assert db.keys() == ["k"]


def test_values_with_a_timestamp_keep_their_attributes(open_db):
    db = open_db(Node(), Node(), Node())
    fields = ["value", "timestamp"]
    classes = dataclasses.make_dataclass("Value", fields), collections.namedtuple("Value", fields)
    for value in (Record("Ada"), *(each("Grace", 0) for each in classes)):
        assert db.write("k", value)
        assert db.write("copy", db.read("k"))
        assert (db.read("copy").value, db.read("copy").timestamp) == (value.value, value.timestamp)
    with pytest.raises(InvalidArgumentError, match="a set cannot be stored"):
        db.write("k", Record({1}))


# Elements: B12
def test_weak_or_impossible_quorums_are_refused(open_db):
    nodes = [Node(), Node(), Node()]
    for r, w, words in ((1, 2, "may miss a write"), (0, 3, "from 1 to 3"), (2, 4, "from 1 to 3")):
        with pytest.raises(InvalidArgumentError) as caught:
            LeaderlessDB(nodes, r=r, w=w)
        assert words in str(caught.value)
    assert open_db(*nodes, r=1, w=1, allow_weak_quorum=True).write("k", 1)
