"""What waits for a person, of a replicated store."""

import shutil
import unittest
import unittest.mock
from pathlib import Path

from godwit import NotFoundError
from godwit.stores.replication import ReplicaTarget, ReviewKind
from test_stores import StoresTest


class Review(StoresTest):
    def setUp(self):
        super().setUp()
        self.copy = Path(self.home, "copy")
        self.store = self.open(ReplicaTarget("copy", self.copy, "r", retry_delay_seconds=0.01))
        self.store.full_sync()

    def lose(self, id):
        """What others write to a target loses against the group's write."""
        (self.copy / id).write_bytes(b"theirs")
        self.store.save(b"ours", id=id)
        self.wait_for(lambda: (self.copy / id).exists() and (self.copy / id).read_bytes() == b"ours")

    def test_the_loser_of_a_conflict_is_restored_and_what_it_replaces_is_dropped(self):
        self.lose("k")
        (lost,) = self.store.review()
        self.assertEqual((lost.kind, lost.key, lost.region, lost.size), (ReviewKind.CONFLICT, "k", "r", 6))
        self.assertEqual(self.store.review("dead_letter"), [])
        self.store.resolve(lost, "restore")
        self.assertEqual(self.store.get("k"), b"theirs")
        (replaced,) = self.store.review(ReviewKind.CONFLICT)
        self.assertEqual(replaced.size, 4)
        self.store.resolve(replaced.id, "drop")
        self.assertEqual((self.store.review(), self.store.get("k")), ([], b"theirs"))
        self.assertRaises(NotFoundError, self.store.resolve, replaced, "drop")

    def test_a_dead_letter_is_tried_again(self):
        (self.copy / "k").mkdir()
        (self.copy / "k" / "in-the-way").write_bytes(b"theirs")
        self.store.save(b"ours", id="k")
        self.wait_for(self.store.review)
        (dead,) = self.store.review(store="copy")
        self.assertEqual((dead.kind, dead.key, dead.store), (ReviewKind.DEAD_LETTER, "k", "copy"))
        self.assertTrue(dead.reason)
        shutil.rmtree(self.copy / "k")
        self.store.resolve(dead, "retry")
        self.assertEqual((self.store.review(), (self.copy / "k").read_bytes()), ([], b"ours"))

    def test_more_items_than_a_page(self):
        for id in "abcde":
            self.lose(id)
        with unittest.mock.patch("godwit._review._PAGE", 2):
            self.assertEqual(sorted(item.key for item in self.store.review()), list("abcde"))

    def test_a_store_that_does_not_answer_is_named(self):
        self.copy.rename(f"{self.home}/gone")
        self.copy.write_bytes(b"")
        with self.assertLogs("godwit", "WARNING") as logged:
            self.store.review()
        self.assertIn("no answer from copy", "".join(logged.output))

    def test_mistakes_name_the_nearest_word(self):
        self.assert_says("did you mean 'conflict'", self.store.review, "conflicts")
        self.assert_says("retry", self.store.resolve, "dead_letter/copy/k", "retyr")


if __name__ == "__main__":
    unittest.main()
