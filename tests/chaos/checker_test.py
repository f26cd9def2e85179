#!/usr/bin/env python3
"""The checker on histories that are short enough to be judged by eye. Times are seconds."""
import unittest

from checker import Operation, check


def put(value, begin, end, **more):
    return Operation("put", value, begin, end, **more)


def remove(begin, end, **more):
    return Operation("remove", None, begin, end, **more)


def read(value, begin, end, **more):
    return Operation("read", value, begin, end, **more)


class Checker(unittest.TestCase):
    def expect(self, history, *whats, lost=(), excused=0):
        for order in (history, history[::-1]):
            violations, count = check(order, lost)
            found = sorted(each.what.split(":")[0] for each in violations)
            self.assertEqual(found, sorted(whats))
            self.assertEqual(count, excused)

    def test_reads_of_the_last_value_are_right(self):
        self.expect([put("x", 0, 1), read("x", 2, 3), put("y", 4, 5), read("y", 6, 7),
                     remove(8, 9), read(None, 10, 11)])

    def test_during_a_write_both_values_are_right(self):
        self.expect([put("x", 0, 1), put("y", 2, 5), read("x", 3, 4), read("y", 3, 4)])

    def test_an_older_value_is_stale(self):
        self.expect([put("x", 0, 1), put("y", 2, 3), read("x", 4, 5)], "stale")

    def test_a_removed_value_must_not_come_back(self):
        self.expect([put("x", 0, 1), remove(2, 3), read("x", 4, 5)], "stale")

    def test_an_acknowledged_value_must_not_go(self):
        self.expect([put("x", 0, 1), read(None, 2, 3)], "lost")
        self.expect([remove(0, 1), put("x", 2, 3), read(None, 4, 5)], "lost")

    def test_nothing_is_right_before_the_first_write_and_during_it(self):
        self.expect([read(None, 0, 1), put("x", 2, 5), read(None, 3, 4)])

    def test_a_refused_write_has_no_effect(self):
        self.expect([put("x", 0, 1, outcome="refused"), read("x", 2, 3)], "a refused write took effect")
        self.expect([put("x", 0, 1), remove(2, 3, outcome="refused"), read(None, 4, 5)], "lost")
        self.expect([put("x", 0, 1, outcome="refused", copies=0), read("x", 2, 3)],
                    "a refused write took effect", lost={"primary"})

    def test_a_write_of_unknown_outcome_may_take_effect_late_or_never(self):
        unknown = put("y", 2, 3, outcome="unknown")
        self.expect([put("x", 0, 1), unknown, read("x", 4, 5), read("y", 6, 7)])
        self.expect([put("x", 0, 1), unknown, read("x", 4, 5)])
        self.expect([put("x", 0, 1), remove(2, 3, outcome="unknown"), read(None, 4, 5)])

    def test_a_late_write_must_not_come_over_a_newer_one_that_was_read(self):
        unknown = put("x", 0, 1, outcome="unknown")
        self.expect([unknown, put("y", 2, 3), read("y", 4, 5), read("x", 6, 7)])  # it took effect at 5.5
        self.expect([unknown, read("x", 1, 2), put("y", 3, 4), read("x", 5, 6)], "stale")

    def test_values_must_not_take_turns(self):
        both = [put("x", 0, 9), put("y", 0, 9)]
        self.expect([*both, read("x", 1, 2), read("y", 3, 4)])
        self.expect([*both, read("x", 1, 2), read("y", 3, 4), read("x", 5, 6)],
                    "stale", "stale")  # either read is wrong beside the other

    def test_what_nobody_wrote_and_what_is_not_written_yet(self):
        self.expect([read("z", 0, 1)], "read a value that nobody has written")
        self.expect([read("x", 0, 1), put("x", 2, 3)], "read a value before it was written")

    def test_a_weak_read_must_show_what_was_acknowledged_but_may_lag_behind_other_reads(self):
        def weak(value, begin, end):
            return read(value, begin, end, strict=False)
        self.expect([put("x", 0, 1), put("y", 2, 3), weak("x", 4, 5)], "stale")
        self.expect([put("x", 0, 1), put("y", 2, 9), read("y", 3, 4), weak("x", 5, 6)])

    def test_a_lost_primary_takes_along_only_what_no_target_has_and_only_until_it_is_back(self):
        alone = put("y", 2, 3, copies=0)
        history = [put("x", 0, 1), alone, read("x", 4, 5)]
        self.expect(history, "stale")
        self.expect(history, lost={"primary"}, excused=1)
        self.expect([*history, read("y", 6, 7, final=True)], lost={"primary"}, excused=1)
        self.expect([put("x", 0, 1), alone, read("x", 4, 5, final=True)], "stale", lost={"primary"})
        self.expect([put("x", 0, 1), put("y", 2, 3), read("x", 4, 5)], "stale", lost={"primary"})
        self.expect([alone, read(None, 4, 5)], lost={"primary"}, excused=1)
        self.expect([put("x", 0, 1), alone, read(None, 4, 5)], "lost", lost={"primary"})

    def test_a_put_that_only_a_lost_node_had_outlives_a_removal_and_no_put(self):
        alone, back = put("x", 0, 1, copies=0), read("x", 8, 9, final=True)
        self.expect([alone, put("y", 2, 3), remove(4, 5), back], lost={"node"}, excused=1)
        self.expect([alone, remove(2, 3), put("y", 4, 5), back], "stale", lost={"node"})
        self.expect([put("x", 0, 1, copies=1), remove(2, 3), back], "stale", lost={"node"})

    def test_a_lost_catalog_undoes_removals_that_a_target_had_not_heard_of(self):
        def history(copies):
            return [put("x", 0, 1), remove(2, 3, copies=copies), read("x", 4, 5, final=True)]
        self.expect(history(copies=1), "stale")
        self.expect(history(copies=1), lost={"catalog"}, excused=1)
        self.expect(history(copies=2), "stale", lost={"catalog"})
        self.expect([put("x", 0, 1), put("y", 2, 3, copies=0), read("x", 4, 5)], "stale", lost={"catalog"})


if __name__ == "__main__":
    unittest.main()
