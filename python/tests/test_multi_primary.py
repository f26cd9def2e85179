"""`godwit.multi_primary`: what the guide's MultiMasterDB promises, and what it does not keep."""

import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock

from godwit import GodwitError, InvalidArgumentError, get_store
from godwit.multi_primary import MultiMasterDB

# The code of the guide, as it stands there but for its indentation, and what it leaves out to run.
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
shown = [db.read("user:1"), db.read("greeting"), db.read("nobody")]
"""


class Node:
    """As the guide's class wants them."""

    def __init__(self):
        self.data = {}
        self.is_dead = False

    def put(self, key, value, timestamp):
        self.answer()
        if timestamp > self.get(key)[1]:
            self.data[key] = value, timestamp

    def get(self, key):
        self.answer()
        return self.data.get(key, (None, 0))

    def answer(self):
        if self.is_dead:
            raise ConnectionError("the node is dead")


class MultiPrimaryTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.home = scratch.name
        patch = unittest.mock.patch.dict(os.environ, XDG_STATE_HOME=f"{self.home}/state")
        patch.start()
        self.addCleanup(patch.stop)

    def open(self, *nodes, **options):
        db = MultiMasterDB(nodes or [f"{self.home}/{name}" for name in ("sgp1", "nyc3", "fra1")], **options)
        self.addCleanup(db.close, 0)
        return db

    def soon(self, look, wanted):
        deadline = time.monotonic() + 90  # longer than the engine waits for a write that may land late
        while look() != wanted:
            self.assertLess(time.monotonic(), deadline, f"{look()!r} is not {wanted!r}")
            time.sleep(0.02)

    def on_disk(self, key):
        """What each node has of a key, without godwit."""
        files = [pathlib.Path(self.home, name, key) for name in ("sgp1", "nyc3", "fra1")]
        return [file.read_text() if file.exists() else None for file in files]

    def assert_says(self, words, call, *arguments, **options):
        with self.assertRaises(InvalidArgumentError) as caught:
            call(*arguments, **options)
        self.assertIn(words, str(caught.exception))


class Guide(MultiPrimaryTest):
    def run_program(self, beginning):
        names = {"nodes": [Node(), Node(), Node()]}
        exec(compile(beginning + PROGRAM, "guide", "exec"), names)
        if hasattr(names["db"], "close"):
            self.addCleanup(names["db"].close)
        return names

    def test_its_program_does_the_same_with_an_import_in_place_of_the_class(self):
        ours, theirs = self.run_program(IMPORT), self.run_program(GUIDE)
        self.assertEqual(ours["shown"], theirs["shown"])
        for own, other in zip(ours["nodes"], theirs["nodes"]):
            self.soon(lambda: own.get("greeting")[0], other.get("greeting")[0])

    def test_a_dead_node_ends_neither_a_write_nor_a_read_and_gets_all_when_it_is_back(self):
        nodes = [Node(), Node(), Node()]
        db = self.open(*nodes)
        db.write("k", 1)
        nodes[0].is_dead = True
        receipt = db.write("k", 2)
        self.assertEqual((receipt.applied, len(receipt.nodes), len(receipt.pending)), (True, 1, 2))
        self.assertEqual(db.read("k"), 2)
        db.delete("gone")
        nodes[0].is_dead = False
        self.soon(lambda: [node.get("k")[0] for node in nodes], [2, 2, 2])

    def test_such_nodes_can_remove_and_list_and_are_opened_again(self):
        nodes = [Node(), Node()]
        with MultiMasterDB(nodes) as db:
            db.write("a", None)
            db.write("b", b"\xff")
            db.write("c", "1")
            db.delete("c")
            self.assertEqual((db.keys(), db.read("c")), (["a", "b"], None))
        with MultiMasterDB(reversed(nodes)) as db:
            self.assertEqual((db.keys(), db.read("b"), db.read("c")), (["a", "b"], b"\xff", None))
            self.assertEqual(db.write("d", 1).nodes, ("node2",))
        self.assertEqual([node.get("c")[0] for node in nodes], [None, None])


class Writes(MultiPrimaryTest):
    def test_what_is_written_comes_back_equal(self):
        db = self.open()
        texts = ("", "ü", "12", b"", b"12", b"\xff\x00")
        for value in (0, 1.5, False, None, [], [1, [2]], {"a": {"b": None}}, *texts):
            db.write("k", value)
            self.assertEqual((db.read("k"), type(db.read("k"))), (value, type(value)))
        self.assertIsNone(db.read("never written"))
        self.assert_says("a tuple would not come back", db.write, "k", (1, 2))
        self.assert_says("a set would not come back", db.write, "k", [{1}])
        self.assert_says("must be a text", db.write, "k", {1: 2})

    def test_a_late_write_does_not_replace_a_newer_one_and_0_is_a_time(self):
        db = self.open()
        self.assertTrue(db.write("k", "first", timestamp=0).applied)
        self.assertEqual(db.read("k"), "first")
        now = time.time()
        db.write("k", "newer", timestamp=now)
        self.assertFalse(db.write("k", "late", timestamp=now - 5).applied)
        self.assertFalse(db.write("k", "tie", timestamp=now).applied)
        self.assertEqual(db.read("k"), "newer")
        db.write("k", "newest")
        self.assertFalse(db.write("k", "late", timestamp=now).applied)
        self.assertEqual(db.read("k"), "newest")

    def test_times_that_are_none(self):
        db = self.open()
        self.assert_says("in the future", db.write, "k", 1, timestamp=time.time() * 1000)
        self.assert_says("before 1970", db.write, "k", 1, timestamp=-1)
        self.assert_says("as time.time() gives it", db.write, "k", 1, timestamp="now")

    def test_programs_read_what_they_have_written_whatever_the_region(self):
        db = self.open()
        for i in range(30):
            receipt = db.write("k", i, region=("sgp1", "nyc3", "fra1")[i % 3])
            self.assertEqual(receipt.nodes, (("sgp1", "nyc3", "fra1")[i % 3],))
            self.assertEqual(db.read("k"), i)
        db.delete("k")
        self.assertIsNone(db.read("k"))
        self.assert_says("did you mean 'nyc3'?", db.write, "k", 1, region="nyc")

    def test_a_node_without_its_disk_gets_what_it_has_missed_removals_too(self):
        db = self.open()
        db.write("old", 1)
        self.soon(lambda: self.on_disk("old"), ["1"] * 3)
        os.rename(f"{self.home}/sgp1", f"{self.home}/unplugged")
        self.assertEqual((db.read("old"), db.write("new", 2).applied), (1, True))
        db.delete("old")
        self.assertEqual((db.read("old"), db.read("new"), db.keys()), (None, 2, ["new"]))
        self.soon(lambda: db.status()["sgp1"]["health"] == "healthy", False)
        self.assertFalse(db.status()["sgp1"]["has_all"])
        os.rename(f"{self.home}/unplugged", f"{self.home}/sgp1")
        self.soon(lambda: (self.on_disk("old"), self.on_disk("new")), ([None] * 3, ["2"] * 3))
        self.soon(lambda: db.status()["sgp1"]["has_all"], True)

    def test_a_node_that_never_answers_holds_up_nothing(self):
        with socket.create_server(("127.0.0.1", 0)) as hole:
            url = f"s3://results?region=r&endpoint=http://127.0.0.1:{hole.getsockname()[1]}"
            keys = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"}
            with unittest.mock.patch.dict(os.environ, keys):
                db = self.open(url, f"{self.home}/disk")
                begun = time.monotonic()
                self.assertEqual(db.write("k", 1).pending, ("results",))
                self.assertEqual((db.read("k"), db.keys(), db.conflicts()), (1, ["k"], []))
                self.assertLess(time.monotonic() - begun, 10)
                db.close(0)

    def test_without_any_node_a_call_says_what_each_of_them_does(self):
        nodes = [Node(), Node()]
        db = self.open(*nodes)
        db.write("k", 1)
        for node in nodes:
            node.is_dead = True
        for call in (lambda: db.write("k", 2), lambda: db.read("k")):
            with self.assertRaises(GodwitError) as caught:
                call()
            self.assertEqual(str(caught.exception).count("the node is dead"), 2)


class Conflicts(MultiPrimaryTest):
    def conflict(self, db):
        """Two regions write a key while they do not see each other."""
        db.write("k", "common")
        self.soon(lambda: self.on_disk("k"), ['"common"'] * 3)
        db.pause("fra1")
        db.write("k", "from frankfurt", region="fra1")
        db.write("k", "from singapore", region="sgp1")
        db.resume("fra1")
        self.soon(lambda: self.on_disk("k"), ['"from singapore"'] * 3)
        self.soon(lambda: len(db.conflicts()), 1)
        return db.conflicts()[0]

    def test_what_has_lost_is_listed_and_can_be_restored(self):
        db = self.open()
        lost = self.conflict(db)
        self.assertEqual((lost.key, lost.node), ("k", "fra1"))
        self.assertLess(abs(lost.timestamp - time.time()), 60)
        db.restore(lost)
        self.assertEqual(db.read("k"), "from frankfurt")
        self.soon(lambda: self.on_disk("k"), ['"from frankfurt"'] * 3)
        (replaced,) = db.conflicts()  # is kept in its turn
        self.assertEqual(replaced.node, "sgp1")

    def test_what_has_lost_can_be_dropped(self):
        db = self.open()
        db.drop(self.conflict(db))
        self.assertEqual((db.conflicts(), db.read("k")), ([], "from singapore"))

    def test_of_two_writes_of_one_time_the_same_wins_everywhere(self):
        db = self.open()
        now = time.time()
        db.pause("fra1")
        engine = db._group().engine  # by itself, such a write would go where the key was written last
        engine.put("k", b'"va"', region="sgp1", time=now)
        engine.put("k", b'"vb"', region="fra1", time=now)
        db.resume("fra1")
        self.soon(lambda: len(set(self.on_disk("k"))), 1)
        self.soon(lambda: all(node["has_all"] for node in db.status().values()), True)
        shown = db.read("k")
        db.close()
        again = self.open(*(f"{self.home}/{name}" for name in ("fra1", "nyc3", "sgp1")))
        self.assertEqual(again.read("k"), shown)


class Restarts(MultiPrimaryTest):
    def test_nothing_that_was_acknowledged_is_lost_by_a_process_that_is_killed(self):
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
        nodes = [f"{self.home}/{name}" for name in ("sgp1", "nyc3", "fra1")]
        command = [sys.executable, "-c", program, *nodes]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
            for line in child.stdout:
                if int(line) == 200:
                    break
            child.send_signal(signal.SIGKILL)
            last = int((line + child.stdout.read()).split("\n")[-2])
        db = self.open()
        self.assertIsNone(db.read("removed"))
        for i in range(last - 48, last + 1):  # of one more nobody knows
            self.assertEqual(db.read(f"k{i % 50}"), i)
        self.soon(lambda: all(node["has_all"] for node in db.status().values()), True)
        self.assertEqual(self.on_disk(f"k{last % 50}"), [str(last)] * 3)

    def test_nodes_may_stand_in_another_order_and_be_joined_by_others(self):
        with MultiMasterDB([f"{self.home}/sgp1", f"{self.home}/nyc3"]) as db:
            db.write("k", 1)
        db = self.open(*(f"{self.home}/{name}" for name in ("fra1", "nyc3", "sgp1")))
        self.assertEqual(db.read("k"), 1)
        self.soon(lambda: self.on_disk("k"), ["1"] * 3)

    def test_directories_may_be_moved_and_one_disk_be_new(self):
        names = ("sgp1", "nyc3", "fra1")
        with MultiMasterDB([f"{self.home}/project/{name}" for name in names]) as db:
            db.write("k", 1)
        os.rename(f"{self.home}/project", f"{self.home}/renamed")
        with MultiMasterDB([f"{self.home}/renamed/{name}" for name in names]) as db:
            self.assertEqual(db.read("k"), 1)
        shutil.rmtree(f"{self.home}/renamed/sgp1")
        with MultiMasterDB([f"{self.home}/renamed/{name}" for name in names]) as db:
            self.assertEqual(db.read("k"), 1)

    def test_a_copy_is_not_taken_for_what_was_copied(self):
        with MultiMasterDB([f"{self.home}/project/sgp1"]) as db:
            db.write("k", 1)
        shutil.copytree(f"{self.home}/project", f"{self.home}/copy")
        db = self.open(f"{self.home}/copy/sgp1")
        with self.assertRaisesRegex(GodwitError, "belongs to the group"):
            db.write("k", 2)

    def test_a_program_ends_at_once_while_a_node_is_away(self):
        with self.open() as db:
            db.write("k", 1)
        os.rename(f"{self.home}/fra1", f"{self.home}/unplugged")
        began = time.monotonic()
        with self.open() as db:
            db.write("k", 2)
        self.assertLess(time.monotonic() - began, 6)

    def test_a_closed_one_opens_at_its_next_call(self):
        db = self.open()
        db.write("k", 1)
        db.close()
        db.close()
        self.assertEqual(db.read("k"), 1)


class Nodes(MultiPrimaryTest):
    def test_all_kinds_of_stores_are_nodes(self):
        rocks = get_store("rocksdb", path=f"{self.home}/rocks")
        nodes = {"disk": f"{self.home}/disk", "memory": get_store("memory"), "rocks": rocks}
        with MultiMasterDB(nodes, region="memory") as db:
            self.assertEqual(db.write("k", {"a": 1}).nodes, ("memory",))
        self.assertEqual(pathlib.Path(self.home, "disk", "k").read_text(), '{"a":1}')

    def test_mistakes_are_named(self):
        self.assert_says("there are no nodes", MultiMasterDB, [])
        self.assert_says("nodes are a list", MultiMasterDB, "/srv/one")
        self.assert_says("two nodes would be called 'data'", MultiMasterDB, ["/a/data", "/b/data"])
        self.assert_says("is no store", MultiMasterDB, [object()])
        self.assert_says("did you mean 'sgp1'?", MultiMasterDB, ["/a/sgp1"], region="sgp")


if __name__ == "__main__":
    unittest.main()
