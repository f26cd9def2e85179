"""Summarises a run of scripts/test: summarize_tests.py RESULTS_FOLDER [STAGE].

Each step leaves its exit code in STEP.exit, and a test runner also leaves a JUnit report in
STEP.xml. Prints the skipped tests, the end of each failure's output, and the totals. Exits with 1 if
any step failed. A subfolder holds the results of a run in another root file system.

In those roots, a skipped test counts as a failure: the README's command must install whatever its
tests need.
"""
import collections
import dataclasses
import pathlib
import re
import sys
from xml.etree import ElementTree

FAILURE_LINES = 40


@dataclasses.dataclass
class Summary:
    passed: int = 0
    failed: list = dataclasses.field(default_factory=list)  # (name, output)
    skipped: list = dataclasses.field(default_factory=list)  # (name, reason)

    def add_case(self, name, case):
        """Adds a JUnit <testcase>. A GoogleTest program counts once for each of its tests."""
        output = case.findtext("system-out") or ""
        problems = case.findall("failure") + case.findall("error")
        if problems:
            details = "\n".join(each.text or each.get("message", "") for each in problems)
            self.failed.append((name, f"{output}\n{details}"))
        elif (skipped := case.find("skipped")) is not None:
            reason = skipped.get("message", "")
            # CTest reports a missing program as skipped.
            (self.failed if reason.startswith("Unable to find") else self.skipped).append((name, reason))
        elif totals := dict(re.findall(r"^\[  (PASSED|SKIPPED) +\] (\d+) test", output, re.M)):
            passed, skipped = int(totals["PASSED"]), int(totals.get("SKIPPED", 0))
            self.passed += passed
            self.skipped += skipped * [(name, "GTEST_SKIP; run the program to see the reasons")]
            if passed + skipped == 0:
                self.failed.append((name, "The filter matches no test."))
        else:
            self.passed += 1

    def add_step(self, step, exit_file):
        """Adds the tests of a step. A step that failed without a failed test counts as a failure."""
        report = exit_file.with_suffix(".xml")
        code = int(exit_file.read_text())
        failures_before = len(self.failed)
        if report.exists():
            for case in ElementTree.parse(report).iter("testcase"):
                parts = dict.fromkeys([case.get("classname"), case.get("name")])
                self.add_case(f"{step}: {'.'.join(filter(None, parts))}", case)
        elif code == 0 and not step.endswith("-build"):
            self.passed += 1
        if code != 0 and len(self.failed) == failures_before:
            self.failed.append((step, f"The step exited with {code}. Its log is above."))

    def fail_skipped(self):
        """Turns the tests that were skipped so far into failures."""
        self.failed += [(name, f"The test was skipped: {reason}") for name, reason in self.skipped]
        self.skipped.clear()


def main():
    summary = Summary()
    results = pathlib.Path(sys.argv[1])
    stage = sys.argv[2] if sys.argv[2:] else "*"
    for exit_file in sorted(results.glob(f"{stage}/*.exit")):
        summary.add_step(f"{exit_file.parent.name}/{exit_file.stem}", exit_file)
    summary.fail_skipped()
    for exit_file in sorted(results.glob(f"{stage}-*.exit")):
        summary.add_step(exit_file.stem, exit_file)
    for (name, reason), count in collections.Counter(summary.skipped).items():
        print(f"SKIPPED [{count}] {name}: {reason}")
    for name, output in summary.failed:
        print(f"\nFAILED {name}", *output.strip().splitlines()[-FAILURE_LINES:], sep="\n    ")
    print(f"{summary.passed} passed, {len(summary.failed)} failed, {len(summary.skipped)} skipped")
    return 1 if summary.failed or not summary.passed else 0


if __name__ == "__main__":
    sys.exit(main())
