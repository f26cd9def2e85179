#!/usr/bin/env python3
"""Runs many seeds of the swarm simulation, and shrinks those that fail.

examples:
  scripts/swarm                      run the fixed seeds, and compare with expected_failures.txt
  scripts/swarm --fresh 5000         run 5,000 seeds, starting at a random one
  scripts/swarm --seeds 1 200 --without joining,leaving
  scripts/swarm --shrink 17          find the features and faults that seed 17 needs to fail
  scripts/swarm --update             rewrite expected_failures.txt

To replay one seed, run build/release/tests/sim/swarm/godwit_swarm --seed N.

A fixed seed must break exactly the rules under which expected_failures.txt lists it. Any other seed
may break the rules that the file names, but no further rule.

Exits with 0 if all results are as expected, 1 if not, and 2 for a usage error.
"""
import argparse
import dataclasses
import os
import random
import re
import shlex
import subprocess
import sys
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).parent
EXPECTED_FAILURES = HERE / "expected_failures.txt"
COVERAGE_MARKS = HERE / "coverage_marks.txt"
FIRST_SEEDS = range(1, 1001)
CRASH, HANG = "the process crashes", "the process hangs"
NEVER_EXPECTED = {CRASH, HANG, "the history is too complex to check"}
TIMEOUT_SECONDS = 600
# Leaving out an ingredient shifts all latencies, which can hide a race, so try several timings.
TIMINGS, TIMINGS_FOR_EXAMPLES = 16, 4
MAX_SHRUNK_RULES = 5
HEADER = """\
# The fixed seeds that fail today, under the rule that they break. A fix deletes lines of this file.
# Any change of godwit's timing moves some seeds: run `scripts/swarm --update`, and review the diff.
# A new rule, or many more seeds under one rule, means a new defect.
# The fixed seeds are 1 to 1000, and any other seed that is listed here.
# To replay an example, pass its options to build/release/tests/sim/swarm/godwit_swarm.
"""


@dataclasses.dataclass(frozen=True)
class Run:
    """One run of godwit_swarm."""
    seed: int
    arguments: tuple[str, ...]
    group: str
    ingredients: tuple[str, ...]
    rules: frozenset[str]
    marks: frozenset[str]
    trace: str
    output: str

    def describe(self):
        return f"{self.group}: {shlex.join(self.arguments)}"

    def evidence(self, rule):
        """Returns the faults of the run, and the first violation of `rule`."""
        events, *violations = self.output.partition("events:")[2].split("violation: ")
        return events + next((each for each in violations if each.startswith(rule)), self.output[-4000:])


class Simulator:
    def __init__(self, program, jobs, without):
        self.program, self.jobs, self.without = program, jobs, without

    def run(self, seed, only=None, timing=0):
        arguments = ["--seed", str(seed)]
        if timing:
            arguments += ["--timing", str(timing)]
        if only is not None:
            arguments += ["--only", ",".join(only)]
        elif self.without:
            arguments += ["--without", self.without]
        done = subprocess.run(["timeout", str(TIMEOUT_SECONDS), self.program, *arguments], check=False, text=True,
                              errors="replace", stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode == 2 or not done.stdout.startswith("group: "):
            print(done.stdout, end="", file=sys.stderr)
            os._exit(2)  # sys.exit would only end this worker thread

        def values(name):
            return re.findall(f"^{name}: ?(.*)", done.stdout, re.MULTILINE)

        rules = set(values("violation"))
        if done.returncode != (1 if rules else 0):
            rules.add(HANG if done.returncode == 124 else CRASH)  # 124 is the exit code of timeout
        return Run(seed, tuple(arguments), values("group")[0], tuple(filter(None, values("ingredients")[0].split(","))),
                   frozenset(rules), frozenset(mark.partition(" ")[2] for mark in values("mark")),
                   "".join(values("trace")), done.stdout if rules else "")

    def map(self, function, items):
        """Applies `function` to the items in parallel, and shows the progress on a terminal."""
        results = []
        with ThreadPoolExecutor(self.jobs) as pool:
            for result in pool.map(function, items):
                results.append(result)
                if sys.stderr.isatty():
                    print(f"{len(results)} of {len(items)}", end="\r\033[K" if len(results) == len(items) else "\r", file=sys.stderr)
        return results

    def shrink(self, run, rule, timings=TIMINGS):
        """Leaves out each ingredient in turn, and returns the smallest run that still breaks `rule`."""
        for ingredient in reversed(run.ingredients if rule != HANG else ()):
            fewer = [each for each in run.ingredients if each != ingredient]
            attempts = (self.run(run.seed, fewer, timing) for timing in range(timings))
            run = next((attempt for attempt in attempts if rule in attempt.rules), run)
        return run


def read_expected():
    """Returns the expected seeds of each rule, and the comment above each rule."""
    seeds, comments, comment = {}, {}, ""
    for line in EXPECTED_FAILURES.read_text(encoding="utf-8").splitlines():
        if not line or line.startswith("#"):
            comment = comment + line + "\n" if line else ""
            continue
        entry = re.fullmatch(r"(.+): (\d+(?: \d+)*)", line)
        if not entry or entry[1] in seeds or entry[1] in NEVER_EXPECTED:
            print(f"{EXPECTED_FAILURES}: each line needs a new rule of the model, a colon and seeds: {line}", file=sys.stderr)
            sys.exit(2)
        seeds[entry[1]], comments[entry[1]], comment = set(map(int, entry[2].split())), comment, ""
    return seeds, comments


def fixed_seeds():
    """Returns the first seeds, and any further seeds that the expected failures list."""
    return sorted(set(FIRST_SEEDS).union(*read_expected()[0].values()))


def by_rule(runs):
    """Groups the failed runs by rule. The run with the fewest ingredients comes first."""
    failures = defaultdict(list)
    for run in sorted(runs, key=lambda each: len(each.ingredients)):
        for rule in run.rules:
            failures[rule].append(run)
    return dict(sorted(failures.items()))


def print_shrunk(simulator, failures):
    """Shrinks and prints a run for each pair of a rule and a run."""
    for rule, run in failures:
        print(f"shrinking the {len(run.ingredients)} ingredients of seed {run.seed}, "
              f"which can take minutes: {rule}", flush=True)
    for (rule, _), run in zip(failures, simulator.map(lambda pair: simulator.shrink(pair[1], pair[0]), failures)):
        print(f"\n== {rule}\ngroup: {run.group}\nneeds: {', '.join(run.ingredients) or 'nothing'}{run.evidence(rule)}"
              f"replay: {shlex.join([simulator.program, *run.arguments])}")


def update_expected(simulator, runs):
    """Rewrites the file. Keeps the comments, and gives each rule a freshly shrunk example."""
    _, comments = read_expected()
    failures = {rule: failed for rule, failed in by_rule(runs).items() if rule not in NEVER_EXPECTED}
    examples = simulator.map(lambda rule: simulator.shrink(failures[rule][0], rule, TIMINGS_FOR_EXAMPLES), list(failures))
    text = HEADER
    for (rule, failed), example in zip(failures.items(), examples):
        comment = re.sub(r"^# Example, .*\n", "", comments.get(rule, ""), flags=re.MULTILINE)
        seeds = " ".join(map(str, sorted(run.seed for run in failed)))
        text += f"\n{comment}# Example, {example.describe()}\n{rule}: {seeds}\n"
    EXPECTED_FAILURES.write_text(text, encoding="utf-8")


def check(simulator, runs):
    """Compares the runs with the expected failures, and returns the seeds that differ."""
    expected, _ = read_expected()
    exact = set() if simulator.without else {run.seed for run in runs} & set(fixed_seeds())
    wrong, new = set(), []
    for rule, failed in by_rule(runs).items():
        unexpected = [run for run in failed if rule not in expected or run.seed in exact - expected[rule]]
        print(f"{len(failed):5} seeds, {len(unexpected)} unexpected: {rule}", *sorted(run.seed for run in unexpected)[:10])
        wrong |= {run.seed for run in unexpected}
        new += [(rule, run) for run in unexpected[:1]]
    for rule, seeds in expected.items():
        if passing := sorted(run.seed for run in runs if run.seed in seeds & exact and rule not in run.rules):
            print(f"listed, but no longer failing: {rule}:", *passing)
            wrong.update(passing)
    print_shrunk(simulator, sorted(new, key=lambda pair: pair[0] in expected)[:MAX_SHRUNK_RULES])
    if wrong & exact:
        print("If godwit's timing has changed on purpose, run `scripts/swarm --update`, and review the diff.")
    return wrong


def check_simulator(simulator, runs):
    """Returns the faults of the simulation itself: nondeterminism, and paths that no seed takes."""
    problems = [f"seed {run.seed} gives another trace in a second run"
                for run in runs[::100] if simulator.run(run.seed).trace != run.trace]
    if len(runs) >= len(FIRST_SEEDS) and not simulator.without:
        taken = {mark for run in runs for mark in run.marks}
        wanted = COVERAGE_MARKS.read_text(encoding="utf-8").splitlines()
        problems += [f"never taken: {mark}" for mark in wanted if mark not in taken]
    return problems


def parse_arguments():
    summary, _, examples = __doc__.partition("\n\n")
    parser = argparse.ArgumentParser("scripts/swarm", description=summary, epilog=examples, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    action = parser.add_mutually_exclusive_group()
    action.add_argument("--seeds", nargs=2, type=int, metavar=("FIRST", "LAST"), help="run these seeds")
    action.add_argument("--fresh", type=int, metavar="COUNT", help="run seeds from a random start")
    action.add_argument("--shrink", type=int, metavar="SEED", help="shrink each violation of one seed")
    action.add_argument("--update", action="store_true", help="rewrite expected_failures.txt")
    parser.add_argument("--without", metavar="NAMES", help="leave out these features and faults (plan.h)")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="parallel runs (default: one per core)")
    parser.add_argument("--program", default="build/release/tests/sim/swarm/godwit_swarm", help="the simulator")
    options = parser.parse_args()
    options.range = range(options.seeds[0], options.seeds[1] + 1) if options.seeds else fixed_seeds()
    if options.fresh is not None:
        first = random.randrange(FIRST_SEEDS.stop, 10**9)
        options.range = range(first, first + options.fresh)
    if not options.range or options.jobs < 1:
        parser.error("the numbers of seeds and of jobs must be positive")
    if options.update and options.without:
        parser.error("--update needs all features and faults")
    return options


def main():
    options = parse_arguments()
    simulator = Simulator(options.program, options.jobs, options.without)
    if options.shrink is not None:
        run = simulator.run(options.shrink)
        print_shrunk(simulator, [(rule, run) for rule in sorted(run.rules)])
        print(f"seed {run.seed} {'fails' if run.rules else 'passes'}")
        return 1 if run.rules else 0
    read_expected()  # A malformed file should stop the program before the runs.
    begun = time.monotonic()
    runs = simulator.map(simulator.run, options.range)
    print(f"{sum(bool(run.rules) for run in runs)} of {len(runs)} seeds from {options.range[0]} "
          f"break a rule; {time.monotonic() - begun:.0f} s with {options.jobs} jobs", flush=True)
    if options.update:
        update_expected(simulator, runs)
    wrong, problems = check(simulator, runs), check_simulator(simulator, runs)
    print(*problems, f"{len(wrong)} seeds have an unexpected result", sep="\n")
    return 1 if wrong or problems else 0


if __name__ == "__main__":
    sys.exit(main())
