#!/usr/bin/env python3
"""Histories of stores that all take writes, short enough to be judged by eye. Times are seconds."""
import unittest

from causality import Excuses, check
from checker import Operation


def put(value, store, begin, end, **more):
    return Operation("put", value, begin, end, store=store, **more)


def remove(store, begin, end, **more):
    return Operation("remove", None, begin, end, store=store, **more)


def read(value, store, begin, end, **more):
    return Operation("read", value, begin, end, store=store, **more)


def last(value):
    return read(value, None, 90, 91, final=True)


class Causality(unittest.TestCase):
    def expect(self, history, *whats, kept=(), **excuses):
        for order in (history, history[::-1]):
            found = check(order, kept, Excuses(**excuses))
            self.assertEqual(sorted(each.what.split(":")[0] for each in found), sorted(whats))

    def test_at_its_own_store_a_write_replaces_what_was_there(self):
        history = [put("x", "a", 0, 1), put("y", "a", 2, 3)]
        self.expect([*history, read("y", "a", 4, 5), last("y")])
        self.expect([*history, read("x", "a", 4, 5)], "stale")
        self.expect([*history, last("x")], "stale")

    def test_another_store_may_show_it_later(self):
        self.expect([put("x", "a", 0, 1), put("y", "a", 2, 3), read("x", "b", 4, 5), last("y")])
        self.expect([put("x", "a", 0, 1), read(None, "b", 4, 5), last("x")])

    def test_but_not_to_who_asks_for_the_new_value(self):
        history = [put("x", "a", 0, 1), put("y", "a", 2, 3)]
        self.expect([*history, read("x", "b", 4, 5, at_least="y")], "stale")
        self.expect([*history, read("y", "b", 4, 5, at_least="x")])

    def test_a_store_that_has_shown_a_value_replaces_it(self):
        history = [put("x", "a", 0, 1), read("x", "b", 2, 3), put("y", "b", 4, 5)]
        self.expect([*history, last("y")])
        self.expect([*history, last("x")], "stale")

    def test_what_was_removed_must_not_come_back(self):
        history = [put("x", "a", 0, 1), remove("a", 2, 3)]
        self.expect([*history, last(None)])
        self.expect([*history, last("x")], "stale")

    def test_what_nobody_has_removed_must_not_go(self):
        self.expect([put("x", "a", 0, 1), read(None, "a", 2, 3)], "lost")
        self.expect([put("x", "a", 0, 1), last(None)], "lost")
        self.expect([remove("a", 0, 1), put("x", "a", 2, 3), last(None)], "lost")
        self.expect([put("x", "a", 0, 5), put("y", "b", 0, 5), last(None)], "lost")

    def test_a_removal_elsewhere_explains_it_if_it_can_have_known_the_value(self):
        history = [put("x", "a", 2, 3), remove("b", 4, 5), last(None)]
        self.expect(history)
        self.expect(history, "lost", pauses=(("a", 1, 6),))
        self.expect(history, "lost", pauses=(("b", 1, 6),))
        self.expect(history, pauses=(("c", 1, 6), ("a", 4, 6)))

    def test_the_loser_of_a_conflict_is_kept(self):
        history = [put("x", "a", 2, 3), put("y", "b", 4, 5), last("y")]
        self.expect(history)
        self.expect(history, "lost", pauses=(("a", 1, 6),))
        self.expect(history, kept={"x"}, pauses=(("a", 1, 6),))
        self.expect(history, pauses=(("a", 1, 6),), emptied=7)

    def test_a_refused_write_has_no_effect_and_explains_nothing(self):
        self.expect([put("x", "a", 0, 1, outcome="refused"), last("x")], "a refused write took effect")
        self.expect([put("x", "a", 0, 1), remove("a", 2, 3, outcome="refused"), last(None)], "lost")

    def test_a_write_of_unknown_outcome_has_taken_effect_before_the_next_one_or_never(self):
        unknown = put("x", "a", 0, 1, outcome="unknown")
        self.expect([unknown, last("x")])
        self.expect([unknown, last(None)])
        self.expect([unknown, put("y", "a", 2, 3), last("y")])
        self.expect([unknown, put("y", "a", 2, 3), last("x")], "stale")

    def test_a_restored_data_dir_may_undo_removals(self):
        history = [put("x", "a", 0, 1), put("y", "a", 2, 3), remove("a", 4, 5), last("x")]
        self.expect(history, "stale")
        self.expect(history, restored=6)
        self.expect([put("x", "a", 0, 1), put("y", "a", 2, 3), last("x")], "stale", restored=6)

    def test_what_nobody_wrote_and_what_is_not_written_yet(self):
        self.expect([read("z", "a", 0, 1)], "read a value that nobody has written")
        self.expect([read("x", "a", 0, 1), put("x", "a", 2, 3)], "read a value before it was written")


if __name__ == "__main__":
    unittest.main()
