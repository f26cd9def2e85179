#!/usr/bin/env python3
"""The checker of older versions on short histories of one key. Versions are kept for 100 seconds."""
import unittest

from checker_test import put, remove
from older_versions import OlderVersions, Snapshot


class Versions(unittest.TestCase):
    def given(self, *history):
        self.versions = OlderVersions(keep=100)
        self.versions.add({"k": history})

    def expect(self, *whats, at, current, a="", b=None, losers=""):
        """Each value is one character. `a`, `b`: the older versions of two stores."""
        older = {"a": {("k", each) for each in a}, "b": {("k", each) for each in (a if b is None else b)}}
        snapshot = Snapshot(at, at + 1, {"k": current}, older, {("k", each) for each in losers})
        self.versions.observe(snapshot)
        found = [*self.versions.lost(snapshot), *self.versions.strange(snapshot), *self.versions.overdue(snapshot, at)]
        self.assertEqual({what.split(":")[0] for _, what in found}, {*whats})

    def test_what_was_overwritten_or_removed_is_in_every_store(self):
        self.given(put("x", 0, 1), put("y", 2, 3), remove(4, 5))
        self.expect(at=10, current=None, a="xy")
        self.expect("lost", at=10, current=None, a="x")
        self.expect("lost", at=10, current=None, a="xy", b="y")

    def test_its_time_counts_from_when_it_was_replaced(self):
        self.given(put("x", 0, 1), put("y", 500, 501))
        self.expect("lost", at=590, current="y")
        self.expect(at=600, current="y")

    def test_a_write_without_an_answer_may_have_replaced_it_at_once(self):
        self.given(put("w", 0, 1, outcome="unknown"), put("x", 2, 3), put("y", 50, 51))
        self.expect("lost", at=90, current="y")
        self.expect(at=110, current="y")

    def test_the_loser_of_a_conflict_is_in_one_archive(self):
        self.given(put("x", 0, 2), put("y", 1, 3))
        self.expect(at=10, current="y", losers="x")

    def test_an_emptied_store_takes_only_losers_with_it(self):
        self.given(put("x", 0, 2), put("y", 1, 3), put("z", 6, 7))
        self.versions.losers_lost = 5
        self.expect(at=10, current="z", a="y")
        self.expect("lost", at=10, current="z", a="y", b="")

    def test_only_what_was_written_is_kept(self):
        self.given(put("x", 0, 1, outcome="refused"), put("y", 2, 3, outcome="unknown"), put("z", 4, 5))
        self.expect(at=10, current="z", a="y")
        self.expect("strange", at=10, current="z", a="x")
        self.expect("strange", at=10, current="z", a="?")

    def test_none_outlives_its_time(self):
        self.given(put("x", 0, 1), put("y", 2, 3))
        self.expect(at=10, current="y", a="x")
        self.expect(at=110, current="y", a="x")
        self.expect("overdue", at=112, current="y", a="", b="x")

    def test_the_time_of_a_copy_begins_anew_when_its_original_is_replaced(self):
        self.given(put("x", 0, 1), put("y", 2, 3, outcome="refused"))
        self.expect(at=10, current="x", a="x")
        self.versions.add({"k": [put("z", 200, 201)]})
        self.expect(at=210, current="z", a="x")
        self.expect("overdue", at=312, current="z", a="x")

    def test_a_wrong_clock_moves_both_ends(self):
        self.given(put("x", 0, 1), put("y", 2, 3))
        self.versions.clock_steps.append((1, 4, 60))
        self.expect("lost", at=10, current="y")
        self.expect(at=10, current="y", a="x")
        self.expect(at=50, current="y")
        self.expect(at=170, current="y", a="x")
        self.expect("overdue", at=172, current="y", a="x")

    def test_times_of_versions_stay_ahead_after_a_clock_was(self):
        self.given(put("x", 10, 11), put("y", 12, 13))
        self.versions.clock_steps.append((1, 4, 60))
        self.expect(at=20, current="y", a="x")
        self.expect("lost", at=100, current="y")
        self.expect(at=180, current="y", a="x")

    def test_the_next_round_begins_with_the_same_put(self):
        self.given(put("x", 0, 1))
        self.versions.add({"k": [put("x", 20, 20), put("y", 50, 51)]})
        self.expect("lost", at=140, current="y")


if __name__ == "__main__":
    unittest.main()
