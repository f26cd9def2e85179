"""Tests `godwit.multi_primary`, and compares it with the textbook MultiMasterDB in GUIDE."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path
from unittest import mock

import pytest

from godwit import GodwitError, InvalidArgumentError
from godwit.multi_primary import MultiMasterDB
from godwit.stores import get_store
from support.wait import eventually

# Code from a third-party guide, unchanged except for indentation and the missing import.
GUIDE = '''
import time

class MultiMasterDB:
    """Simple last-writer-wins conflict resolution"""

    def __init__(self, nodes):
        self.nodes = nodes

    def write(self, key, value, timestamp=None):
        if timestamp is None:
            timestamp = time.time()

        # Write to all nodes
        for node in self.nodes:
            node.put(key, value, timestamp)

    def read(self, key):
        # Read from all and pick latest
        latest = None
        latest_value = None
        for node in self.nodes:
            value, ts = node.get(key)
            if ts and (latest is None or ts > latest):
                latest = ts
                latest_value = value
        return latest_value
'''
IMPORT = "from godwit.multi_primary import MultiMasterDB"
PROGRAM = """
db = MultiMasterDB(nodes)
db.write("user:1", {"name": "Ada"})
db.write("user:1", {"name": "Ada", "city": "London"})
db.write("greeting", "hello", timestamp=1700000000.5)
db.write("greeting", "good morning", 1700000001)
values_read = [db.read("user:1"), db.read("greeting"), db.read("nobody")]
"""


class Node:
    """A node with the interface that the class in GUIDE expects."""

    def __init__(self):
        self.data = {}
        self.is_dead = False

    def put(self, key, value, timestamp):
        self.check_alive()
        if timestamp > self.get(key)[1]:
            self.data[key] = value, timestamp

    def get(self, key):
        self.check_alive()
        return self.data.get(key, (None, 0))

    def check_alive(self):
        if self.is_dead:
            raise ConnectionError("the node is dead")


@pytest.fixture
def open_db(home, cleanup):
    """Returns a function that opens a database on the given nodes, or on three directories."""

    def open_db(*nodes, **options):
        db = MultiMasterDB(
            nodes or [f"{home}/{name}" for name in ("sgp1", "nyc3", "fra1")], **options
        )
        cleanup.callback(db.close, 0)
        return db

    return open_db


def on_disk(home, key):
    """Returns the content of `key` in each directory, or None, without going through godwit."""

    def read(file):
        with contextlib.suppress(FileNotFoundError):
            return file.read_text()

    return [read(home / name / key) for name in ("sgp1", "nyc3", "fra1")]


def run_program(definition, nodes=None):
    names = {"nodes": nodes or [Node(), Node(), Node()]}
    exec(compile(definition + PROGRAM, "guide", "exec"), names)
    return names


def make_conflict(db, home):
    """Writes one key in two partitioned regions, and returns the losing write."""
    db.write("k", "common")
    eventually(lambda: on_disk(home, "k") == ['"common"'] * 3)
    db.pause("fra1")
    db.write("k", "from frankfurt", region="fra1")
    db.write("k", "from singapore", region="sgp1")
    db.resume("fra1")
    eventually(lambda: on_disk(home, "k") == ['"from singapore"'] * 3)
    eventually(lambda: len(db.conflicts()) == 1)
    return db.conflicts()[0]


def test_guide_program_runs_on_minio(minio_nodes, cleanup):
    names = run_program(IMPORT, minio_nodes)
    cleanup.callback(names["db"].close, 0)
    assert names["values_read"] == run_program(GUIDE)["values_read"]


# Custom nodes that have only put() and get().


def test_guide_program_gives_the_same_results_with_godwit(cleanup):
    ours, theirs = run_program(IMPORT), run_program(GUIDE)
    cleanup.callback(ours["db"].close)
    assert ours["values_read"] == theirs["values_read"]
    for our_node, their_node in zip(ours["nodes"], theirs["nodes"]):
        eventually(lambda: our_node.get("greeting")[0] == their_node.get("greeting")[0])


# Elements: B1 B8 B9 B10
def test_dead_node_is_tolerated_and_catches_up(open_db):
    nodes = [Node(), Node(), Node()]
    db = open_db(*nodes)
    db.write("k", 1)
    nodes[0].is_dead = True
    receipt = db.write("k", 2)
    assert (receipt.applied, len(receipt.nodes), len(receipt.pending)) == (True, 1, 2)
    assert db.read("k") == 2
    db.delete("gone")
    nodes[0].is_dead = False
    eventually(lambda: [node.get("k")[0] for node in nodes] == [2, 2, 2])


def test_put_get_nodes_support_delete_list_and_reopen():
    nodes = [Node(), Node()]
    with MultiMasterDB(nodes) as db:
        db.write("a", None)
        db.write("b", b"\xff")
        db.write("c", "1")
        db.delete("c")
        assert (db.keys(), db.read("c")) == (["a", "b"], None)
    with MultiMasterDB(reversed(nodes)) as db:
        assert (db.keys(), db.read("b"), db.read("c")) == (["a", "b"], b"\xff", None)
        assert db.write("d", 1).nodes == ("node2",)
    assert [node.get("c")[0] for node in nodes] == [None, None]


# Writes.


def test_values_round_trip(open_db):
    db = open_db()
    texts = ("", "ü", "12", b"", b"12", b"\xff\x00")
    for value in (0, 1.5, False, None, [], [1, [2]], {"a": {"b": None}}, *texts):
        db.write("k", value)
        assert (db.read("k"), type(db.read("k"))) == (value, type(value))
    assert db.read("never written") is None
    with pytest.raises(InvalidArgumentError, match="a tuple cannot be stored losslessly"):
        db.write("k", (1, 2))
    with pytest.raises(InvalidArgumentError, match="a set cannot be stored losslessly"):
        db.write("k", [{1}])
    with pytest.raises(InvalidArgumentError, match="must be a str"):
        db.write("k", {1: 2})


async def test_calls_can_be_awaited(open_db):
    db = open_db()
    assert (await db.write_async("k", 1)).applied
    assert (await db.read_async("k"), await db.keys_async()) == (1, ["k"])
    assert (await db.stop()).drained


def test_late_write_does_not_replace_a_newer_write(open_db):
    db = open_db()
    assert db.write("k", "first", timestamp=0).applied
    assert db.read("k") == "first"
    now = time.time()
    db.write("k", "newer", timestamp=now)
    assert not db.write("k", "late", timestamp=now - 5).applied
    assert not db.write("k", "tie", timestamp=now).applied
    assert db.read("k") == "newer"
    db.write("k", "newest")
    assert not db.write("k", "late", timestamp=now).applied
    assert db.read("k") == "newest"


def test_invalid_timestamps_are_refused(open_db):
    db = open_db()
    with pytest.raises(InvalidArgumentError, match="in the future"):
        db.write("k", 1, timestamp=time.time() * 1000)
    with pytest.raises(InvalidArgumentError, match="before 1970"):
        db.write("k", 1, timestamp=-1)
    with pytest.raises(InvalidArgumentError, match=r"as returned by time.time\(\)"):
        db.write("k", 1, timestamp="now")


def test_read_your_writes_across_regions(open_db):
    db = open_db()
    for i in range(30):
        receipt = db.write("k", i, region=("sgp1", "nyc3", "fra1")[i % 3])
        assert receipt.nodes == (("sgp1", "nyc3", "fra1")[i % 3],)
        assert db.read("k") == i
    db.delete("k")
    assert db.read("k") is None
    with pytest.raises(InvalidArgumentError, match=r"did you mean 'nyc3'\?"):
        db.write("k", 1, region="nyc")


def test_node_catches_up_on_writes_and_deletes_after_its_disk_returns(home, open_db):
    db = open_db()
    db.write("old", 1)
    eventually(lambda: on_disk(home, "old") == ["1"] * 3)
    os.rename(f"{home}/sgp1", f"{home}/unplugged")
    assert (db.read("old"), db.write("new", 2).applied) == (1, True)
    db.delete("old")
    assert (db.read("old"), db.read("new"), db.keys()) == (None, 2, ["new"])
    eventually(lambda: db.status()["sgp1"]["health"] != "healthy")
    assert not db.status()["sgp1"]["has_all"]
    os.rename(f"{home}/unplugged", f"{home}/sgp1")
    eventually(lambda: (on_disk(home, "old"), on_disk(home, "new")) == ([None] * 3, ["2"] * 3))
    eventually(lambda: db.status()["sgp1"]["has_all"])


@pytest.mark.slow  # This test waits for one of godwit's built-in timeouts.
def test_hung_node_does_not_block_calls(home, open_db):
    with socket.create_server(("127.0.0.1", 0)) as hole:
        url = f"s3://results?region=r&endpoint=http://127.0.0.1:{hole.getsockname()[1]}"
        keys = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}
        with mock.patch.dict(os.environ, keys):
            # A new node lists nothing until it has met another.
            db = open_db(url, f"{home}/disk", f"{home}/second")
            assert set(db.write("k", 1).pending) - {"second"} == {"results"}
            assert (db.read("k"), db.keys(), db.conflicts()) == (1, ["k"], [])
            db.close(0)


def test_error_lists_each_node_when_all_are_dead(open_db):
    nodes = [Node(), Node()]
    db = open_db(*nodes)
    db.write("k", 1)
    eventually(lambda: all(node["has_all"] for node in db.status().values()))
    for node in nodes:
        node.is_dead = True
    for call in (lambda: db.write("k", 2), lambda: db.read("k")):
        with pytest.raises(GodwitError) as caught:
            call()
        assert str(caught.value).count("the node is dead") == 2


# Conflicts.


def test_conflict_loser_is_listed_and_can_be_restored(home, open_db):
    db = open_db()
    before = time.time()
    lost = make_conflict(db, home)
    assert (lost.key, lost.node) == ("k", "fra1")
    assert before - 1 < lost.timestamp < time.time() + 1
    db.restore(lost)
    assert db.read("k") == "from frankfurt"
    eventually(lambda: on_disk(home, "k") == ['"from frankfurt"'] * 3)
    (replaced,) = db.conflicts()  # The restore keeps the version that it replaces.
    assert replaced.node == "sgp1"


def test_conflict_loser_can_be_dropped(home, open_db):
    db = open_db()
    db.drop(make_conflict(db, home))
    assert (db.conflicts(), db.read("k")) == ([], "from singapore")


def test_timestamp_tie_has_the_same_winner_everywhere(home, open_db):
    db = open_db()
    now = time.time()
    db.pause("fra1")
    # db.write() would route both writes to the node that last wrote the key.
    engine = db._group().engine
    engine.put("k", b'"va"', region="sgp1", time=now)
    engine.put("k", b'"vb"', region="fra1", time=now)
    db.resume("fra1")
    eventually(lambda: len(set(on_disk(home, "k"))) == 1)
    eventually(lambda: all(node["has_all"] for node in db.status().values()))
    winner = db.read("k")
    db.close()
    again = open_db(*(f"{home}/{name}" for name in ("fra1", "nyc3", "sgp1")))
    assert again.read("k") == winner


# Restarts.


def test_acknowledged_writes_survive_sigkill(home, open_db):
    program = """if True:
        import sys
        from godwit.multi_primary import MultiMasterDB
        db = MultiMasterDB(sys.argv[1:])
        db.write("removed", 1)
        db.delete("removed")
        i = 0
        while True:
            db.write(f"k{i % 50}", i)
            print(i, flush=True)
            i += 1
    """
    nodes = [f"{home}/{name}" for name in ("sgp1", "nyc3", "fra1")]
    command = [sys.executable, "-c", program, *nodes]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        for line in child.stdout:
            if int(line) == 200:
                break
        child.send_signal(signal.SIGKILL)
        last = int((line + child.stdout.read()).split("\n")[-2])
    db = open_db()
    assert db.read("removed") is None
    for i in range(last - 48, last + 1):  # The outcome of write last + 1 is unknown.
        assert db.read(f"k{i % 50}") == i
    eventually(lambda: all(node["has_all"] for node in db.status().values()))
    assert on_disk(home, f"k{last % 50}") == [str(last)] * 3


def test_nodes_can_be_reordered_and_added(home, open_db):
    with MultiMasterDB([f"{home}/sgp1", f"{home}/nyc3"]) as db:
        db.write("k", 1)
    db = open_db(*(f"{home}/{name}" for name in ("fra1", "nyc3", "sgp1")))
    assert db.read("k") == 1
    eventually(lambda: on_disk(home, "k") == ["1"] * 3)


def test_directories_can_be_moved_and_one_replaced(home):
    names = ("sgp1", "nyc3", "fra1")
    with MultiMasterDB([f"{home}/project/{name}" for name in names]) as db:
        db.write("k", 1)
    os.rename(f"{home}/project", f"{home}/renamed")
    with MultiMasterDB([f"{home}/renamed/{name}" for name in names]) as db:
        assert db.read("k") == 1
    shutil.rmtree(f"{home}/renamed/sgp1")
    with MultiMasterDB([f"{home}/renamed/{name}" for name in names]) as db:
        assert db.read("k") == 1


def test_copied_directory_is_refused(home, open_db):
    with MultiMasterDB([f"{home}/project/sgp1"]) as db:
        db.write("k", 1)
    shutil.copytree(f"{home}/project", f"{home}/copy")
    db = open_db(f"{home}/copy/sgp1")
    with pytest.raises(GodwitError, match="belongs to the group"):
        db.write("k", 2)


def test_close_does_not_wait_for_an_unreachable_node(home, open_db):
    with open_db() as db:
        db.write("k", 1)
    os.rename(f"{home}/fra1", f"{home}/unplugged")
    db = open_db()
    db.write("k", 2)
    assert db.close().backlogs["fra1"] == 1


def test_closed_database_reopens_on_the_next_call(open_db):
    db = open_db()
    db.write("k", 1)
    db.close()
    db.close()
    assert db.read("k") == 1


# Node configuration.


def test_every_kind_of_store_can_be_a_node(home):
    rocks = get_store("rocksdb", path=f"{home}/rocks")
    nodes = {"disk": f"{home}/disk", "memory": get_store("memory"), "rocks": rocks}
    with MultiMasterDB(nodes, region="memory") as db:
        assert db.write("k", {"a": 1}).nodes == ("memory",)
    assert Path(home, "disk", "k").read_text() == '{"a":1}'


def test_configuration_errors_are_named():
    with pytest.raises(InvalidArgumentError, match="at least one node is required"):
        MultiMasterDB([])
    with pytest.raises(InvalidArgumentError, match="nodes must be a list"):
        MultiMasterDB("/srv/one")
    with pytest.raises(InvalidArgumentError, match="two nodes would be called 'data'"):
        MultiMasterDB(["/a/data", "/b/data"])
    with pytest.raises(InvalidArgumentError, match="is not a store"):
        MultiMasterDB([object()])
    with pytest.raises(InvalidArgumentError, match=r"did you mean 'sgp1'\?"):
        MultiMasterDB(["/a/sgp1"], region="sgp")
