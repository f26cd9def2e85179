"""Older versions of the items of a replicated store."""

import time
import unittest
import unittest.mock
from datetime import datetime, timedelta, timezone
from pathlib import Path

import godwit
from godwit import GodwitError, NotFoundError
from test_stores import StoresTest

MONTH = timedelta(days=30)


def moment():
    """One that no write shares: versions count milliseconds."""
    time.sleep(0.005)
    now = datetime.now(timezone.utc)
    time.sleep(0.005)
    return now


class Versions(StoresTest):
    def setUp(self):
        super().setUp()
        self.copy = self.directory("copy")
        self.store = godwit.open(f"{self.home}/first", {"copy": self.copy}, mode="sync", keep_versions=MONTH)
        self.addCleanup(self.store.close, 0)

    def test_an_overwritten_item_comes_back_in_every_store(self):
        self.store.save({"id": "k", "count": 1})
        self.store.save(b"oops", id="k")
        current, older = self.store.versions("k")
        self.assertEqual((current.size, current.replaced), (4, None))
        self.assertLessEqual(older.written, older.replaced)
        self.assertLess(abs(older.written - datetime.now(timezone.utc)), timedelta(minutes=1))
        (step,) = self.store.restore("k", version=older)
        self.assertEqual((step.key, step.version), ("k", older))
        self.assertEqual([store.get("k") for store in (self.store, self.copy)], [{"id": "k", "count": 1}] * 2)
        self.assertEqual([each.id for each in self.store.versions("k")[1:]], [current.id, older.id])
        self.assertEqual((self.store.list_ids(), self.copy.list_ids()), (["k"], ["k"]))

    def test_bytes_that_look_like_an_item_come_back_as_bytes(self):
        self.store.save(b'{"id": "k"}', id="k")
        self.store.delete("k")
        self.store.restore("k", version=self.store.versions("k")[0].id)
        self.assertEqual(self.store.get("k"), b'{"id": "k"}')

    def test_the_time_of_a_version_names_that_version(self):
        for i in range(20):
            self.store.save(b"%d" % i, id="k")
            moment()
        for version in self.store.versions("k")[1:]:
            (step,) = self.store.restore("k", at=version.written, dry_run=True)
            self.assertEqual(step.version, version)

    def test_a_folder_is_made_what_it_was(self):
        for id in ("a/changed", "a/deleted", "a/same", "b"):
            self.store.save(b"old", id=id)
        before = moment()
        for id in ("a/changed", "a/later", "b"):
            self.store.save(b"new", id=id)
        self.store.delete("a/deleted")
        plan = self.store.restore(prefix="a/", at=before, remove_newer=True, dry_run=True)
        self.assertEqual([(step.key, step.version is None) for step in plan],
                         [("a/later", True), ("a/changed", False), ("a/deleted", False)])
        self.assertEqual(self.store.get("a/changed"), b"new")
        age = datetime.now(timezone.utc) - before
        self.assertEqual(self.store.restore(prefix="", at=age + timedelta(hours=1)), [])
        self.assertEqual(self.store.restore(prefix="a/", at=before, remove_newer=True), plan)
        self.assertEqual({id: self.copy.get(id) for id in self.copy.list_ids()},
                         {"a/changed": b"old", "a/deleted": b"old", "a/same": b"old", "b": b"new"})

    def test_more_keys_than_one_call_restores(self):
        ids = list("abcde")
        for id in ids:
            self.store.save(b"old", id=id)
        before = moment()
        for id in ids:
            self.store.save(b"new", id=id)
        with unittest.mock.patch("godwit._versions._PAGE", 2):
            self.assertEqual([step.key for step in self.store.restore(prefix="", at=before)], ids)
        self.assertEqual({self.store.get(id) for id in ids}, {b"old"})

    def test_a_key_that_fails_is_raised_and_holds_up_no_other(self):
        for id in ("a", "b"):
            self.store.save(b"old", id=id)
        before = moment()
        for id in ("a", "b"):
            self.store.delete(id)
        self.store.save(b"no file can have the name of its folder", id="a/in-the-way")
        self.assert_says("1 of 2 keys were not restored; the first is 'a'", self.store.restore, prefix="", at=before,
                         error=GodwitError)
        self.assertEqual(Path(self.home, "copy/b").read_bytes(), b"old")

    def test_mistakes_say_what_is_wanted(self):
        self.store.save(b"one", id="k")
        self.assert_says("prefix=", self.store.restore, at=MONTH)
        self.assert_says("prefix=", self.store.restore, "k", prefix="k", at=MONTH)
        self.assert_says("timedelta(hours=2)", self.store.restore, "k", at="2h")
        self.assert_says("version", self.store.restore, "k")
        self.assertRaises(NotFoundError, self.store.restore, "k", at=timedelta(hours=1))
        self.assertEqual(self.store.versions("none"), [])
        self.assert_says("timedelta(days=30)", self.open, keep_versions="30d")
        self.assert_says("keep_versions", self.open(self.directory("t")).restore, "k", at=MONTH, error=GodwitError)


if __name__ == "__main__":
    unittest.main()
