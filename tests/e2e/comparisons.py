#!/usr/bin/env python3
"""What the real daemon says of writes that went past it: found by a comparison, seen by a scan, held back.

comparisons.py PATH/TO/godwit [unittest arguments].
"""
import json
import os
import re
import threading
import time
import unittest

from daemon import GROUP, EndToEnd


class Faces(EndToEnd):
    """Everywhere where an operator may look."""

    def write(self, text, *names):
        with open(self.path(*names), "w", encoding="utf-8") as file:
            file.write(text)

    def status(self, expect):
        return self.godwit("status", expect=expect).stdout

    def metric(self, daemon, name, target):
        page = daemon.ask("GET", "/metrics")[1].decode()
        return float(re.search(rf'^{name}{{[^}}]*target="{target}"[^}}]*}} (\S+)$', page, re.MULTILINE)[1])

    def target(self, daemon, name):
        return next(each for each in daemon.get(GROUP)["targets"] if each["name"] == name)

    def wait(self, condition, what, patience=30):
        deadline = time.monotonic() + patience
        while time.monotonic() < deadline:
            if condition():
                return
            time.sleep(0.1)
        self.fail(what)


class Compared(Faces):
    def test_what_a_verify_has_found_is_shown_everywhere_until_a_repair_has_mended_it(self):
        self.config()
        daemon = self.start().wait_ready()
        for number in range(203):
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/file{number}", b"x")[0], 200)
        self.wait_settled(daemon)
        for number in range(202):
            for name in "bc":
                os.remove(self.path(name, f"file{number}"))
        first = self.status(expect=0)
        self.assertTrue(first.startswith("All is well.\n"), first)
        self.assertIn("has every write made through godwit", first)
        self.assertNotIn("has everything", first)
        self.godwit("jobs", "verify", expect=1)
        self.check_shown(daemon)
        daemon.stop()
        daemon = self.start().wait_ready()
        self.check_shown(daemon)
        self.godwit("jobs", "repair", "b")
        said = self.status(expect=1)
        self.assertNotIn("g: b differs", said)
        self.assertIn("g: c differs", said)
        self.godwit("jobs", "repair", "c")
        said = self.status(expect=0)
        self.assertTrue(said.startswith("All is well.\n"), said)
        self.assertRegex(said, r"ago: all the same")
        for name in "bc":
            self.assertEqual(self.metric(daemon, "godwit_differing_objects", name), 0)
            self.assertEqual(self.target(daemon, name)["last_comparison"]["differ"], 0)
            self.assertEqual(len(os.listdir(self.path(name))), 204)

    def check_shown(self, daemon):
        said = self.status(expect=1)
        self.assertRegex(said, r"\AATTENTION  g: b differs from the primary in 202 objects "
                               r"\(found by verify \S+ ago\)\n +do: godwit jobs repair b --group g\n")
        self.assertRegex(said, r"ago: 202 differ")
        self.assertNotIn("All is well", said)
        for name in "bc":
            self.assertEqual(self.metric(daemon, "godwit_differing_objects", name), 202)
            last = self.target(daemon, name)["last_comparison"]
            self.assertEqual((last["by"], last["compared"], last["differ"]), ("verify", 203, 202))
        self.assertEqual([each["kind"] for each in daemon.get(GROUP)["attention"]], ["differs"] * 2)
        checks = json.loads(self.godwit("doctor", "--no-probe", "--json", expect=1).stdout)["checks"]
        self.assertEqual(len([each for each in checks if each["id"] == "differs"]), 2)
        self.assertIn("At risk: 202 objects that differed at ", self.godwit("failover").stdout)

    def test_a_repair_believes_two_targets_against_a_primary_that_has_rotted(self):
        self.config()
        daemon = self.start().wait_ready()
        self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/k?mode=sync", b"good data")[0], 200)
        self.wait_settled(daemon)
        before = os.stat(self.path("a", "k"))
        with open(self.path("a", "k"), "r+b") as file:
            file.write(b"BAD")
        os.utime(self.path("a", "k"), ns=(before.st_atime_ns, before.st_mtime_ns))
        self.godwit("jobs", "repair", "--level", "content")
        for name in "abc":
            with open(self.path(name, "k"), "rb") as file:
                self.assertEqual(file.read(), b"good data", name)

    def test_what_others_wrote_to_the_primary_is_missing_at_the_targets_until_a_repair(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.write("behind its back", "a", "file")
        self.assertIn("missing file\n", self.godwit("jobs", "verify", "b", expect=1).stdout)
        self.godwit("jobs", "repair", "b")
        self.assertEqual(self.read("b", "file"), b"behind its back")

    def test_what_others_put_to_a_target_is_shown_too(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.write("theirs", "b", "k")
        self.godwit("jobs", "verify", "b", expect=1)
        self.assertIn("g: b has 1 object that others put there", self.status(expect=1))
        self.assertEqual(self.metric(daemon, "godwit_extra_objects", "b"), 1)
        self.godwit("jobs", "repair", "b", "--delete", "--max-delete", "1")
        self.assertTrue(self.status(expect=0).startswith("All is well.\n"))


class Seen(Faces):
    def test_a_file_that_is_written_all_the_time_lags_and_gets_to_the_targets(self):
        self.config(group='detect_changes = "scan"\nscan_interval = "5s"\n')
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        written = threading.Event()

        def write_on():
            number = 0
            while not written.wait(0.2):
                number += 1
                self.write(f"line {number}", "a", "log")

        writer = threading.Thread(target=write_on)
        writer.start()
        try:
            self.wait(lambda: self.target(daemon, "b")["lag_ms"] > 1000, "it has no lag")
            self.assertIn("others are writing 1 object;", self.status(expect=(0, 1)))
            self.wait(lambda: os.path.exists(self.path("b", "log")), "it never got there")
        finally:
            written.set()
            writer.join()
        self.wait(lambda: self.read("b", "log") == self.read("a", "log"), "the last line is missing")
        self.wait(lambda: self.target(daemon, "b")["lag_ms"] == 0, "it lags still")

    def test_removals_that_are_held_back_are_counted_and_a_person_carries_them_out(self):
        self.config(group='detect_changes = "inotify"\npropagate_removals = true\nmost_removals = 5\n')
        daemon = self.start().wait_ready()
        for number in range(20):
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/k{number}", b"x")[0], 200)
        self.wait_settled(daemon)
        for number in range(20):
            os.remove(self.path("a", f"k{number}"))
        self.wait(lambda: daemon.get(GROUP)["removals_held"] == 15, "15 are held back")
        said = self.status(expect=1)
        self.assertIn("g: 15 removals are held back: others removed more than 5 objects", said)
        self.assertIn("do: godwit review --kind removal --group g", said)
        self.assertIn(b'godwit_removals_held{group="g"} 15\n', daemon.ask("GET", "/metrics")[1])
        self.godwit("jobs", "sync", expect=(0, 3))
        self.assertEqual(daemon.get(GROUP)["removals_held"], 15, "a sync decides nothing")
        self.assertEqual(self.godwit("review", "drop", "--all", "--yes").stdout.count("dropped  removal/a/"), 15)
        self.wait_settled(daemon)
        self.assertTrue(self.status(expect=0).startswith("All is well.\n"))
        self.assertEqual(os.listdir(self.path("b")), [".godwit"])


if __name__ == "__main__":
    unittest.main()
