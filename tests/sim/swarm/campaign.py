#!/usr/bin/env python3
"""Runs many seeds of the swarm simulation, and shrinks those that fail.

examples:
  scripts/swarm                      run the 1,000 fixed seeds
  scripts/swarm --fresh 5000         run 5,000 seeds, starting at a random one
  scripts/swarm --seeds 1 200 --without joining,leaving
  scripts/swarm --fresh 3000 --with lost_disks
  scripts/swarm --fresh 1000 --with owners
  scripts/swarm --fresh 500 --with no_primary
  scripts/swarm --fresh 100 --with strict
  scripts/swarm --shrink 17          find the features and faults that seed 17 needs to fail

To replay one seed, run build/release/tests/sim/swarm/godwit_swarm --seed N.

Exits with 0 if all seeds pass, 1 if not, and 2 for a usage error.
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
FIRST_SEEDS = range(1, 1001)
CRASH, HANG = "the process crashes", "the process hangs"
PRIMARY_LOST = "the primary is lost for good"
TIMEOUT_SECONDS = 600
# Leaving out an ingredient shifts all latencies, which can hide a race, so try several timings.
TIMINGS = 16
MAX_SHRUNK_RULES = 5


@dataclasses.dataclass(frozen=True)
class Run:
    """One run of godwit_swarm."""
    seed: int
    arguments: tuple[str, ...]
    group: str
    ingredients: tuple[str, ...]
    rules: frozenset[str]
    marks: frozenset[str]
    exemptions: tuple[tuple[str, ...], ...]  # the name, the count, and the unit with the limit
    trace: str
    output: str

    def describe(self):
        return f"{self.group}: {shlex.join(self.arguments)}"

    def evidence(self, rule):
        """Returns the faults of the run, and the first violation of `rule`."""
        events, *violations = self.output.partition("events:")[2].split("violation: ")
        return events + next((each for each in violations if each.startswith(rule)), self.output[-4000:])


class Simulator:
    def __init__(self, program, jobs, without, required=None):
        self.required = required
        self.program, self.jobs, self.without = program, jobs, without

    def run(self, seed, only=None, timing=0):
        arguments = ["--seed", str(seed)] + (["--with", self.required] if self.required else [])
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
            assertion = re.search(r"\S+ assertion failed: .*", done.stdout)
            crash = assertion[0] if assertion else CRASH
            rules.add(HANG if done.returncode == 124 else crash)  # 124 is the exit code of timeout
        return Run(seed, tuple(arguments), values("group")[0], tuple(filter(None, values("ingredients")[0].split(","))),
                   frozenset(rules), frozenset(mark.partition(" ")[2] for mark in values("mark")),
                   tuple(tuple(line.split(" ", 2)) for line in values("exemption")),
                   "".join(values("trace")), done.stdout if rules else "")

    def run_and_announce(self, seed):
        """Prints a failing seed immediately, so that an interrupted campaign hides no failure."""
        run = self.run(seed)
        if run.rules:
            print(f"seed {seed} fails: {min(run.rules)}", flush=True)
        return run

    def map(self, function, items):
        """Applies `function` to the items in parallel, and shows the progress on a terminal."""
        results = []
        with ThreadPoolExecutor(self.jobs) as pool:
            for result in pool.map(function, items):
                results.append(result)
                if sys.stderr.isatty():
                    print(f"{len(results)} of {len(items)}", end="\r\033[K" if len(results) == len(items) else "\r", file=sys.stderr)
        return results

    def shrink(self, run, rule):
        """Leaves out each ingredient in turn, and returns the smallest run that still breaks `rule`."""
        for ingredient in reversed(run.ingredients if rule != HANG else ()):
            fewer = [each for each in run.ingredients if each != ingredient]
            attempts = (self.run(run.seed, fewer, timing) for timing in range(TIMINGS))
            run = next((attempt for attempt in attempts if rule in attempt.rules), run)
        return run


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


def report(simulator, runs):
    """Prints the failing seeds of each rule, and a shrunk example."""
    failures = by_rule(runs)
    for rule, failed in failures.items():
        print(f"{len(failed):5} seeds: {rule}:", *sorted(run.seed for run in failed)[:10])
    print_shrunk(simulator, [(rule, failed[0]) for rule, failed in failures.items()][:MAX_SHRUNK_RULES])


def print_exemptions(runs):
    """Prints how often the judge has used each exemption (exemptions.cc)."""
    counts = defaultdict(list)
    for run in runs:
        for name, count, text in run.exemptions:
            counts[name, text].append(int(count))
    print("the judge's exemptions:")
    for (name, text), each in counts.items():
        if any(each):
            print(f"{sum(map(bool, each)):5} seeds: {name}, {sum(each)} {text}")
    print("    0 seeds:", ", ".join(name for (name, _), each in counts.items() if not any(each)))


def check_simulator(simulator, runs):
    """Returns the faults of the simulation itself: nondeterminism, and paths that no seed takes."""
    problems = [f"seed {run.seed} gives another trace in a second run"
                for run in runs[::100] if simulator.run(run.seed).trace != run.trace]
    if len(runs) >= len(FIRST_SEEDS) and not simulator.without:
        taken = {mark for run in runs for mark in run.marks}
        name = f"coverage_marks_{simulator.required}.txt" if simulator.required else "coverage_marks.txt"
        wanted = (HERE / name).read_text(encoding="utf-8").splitlines() if (HERE / name).exists() else []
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
    parser.add_argument("--without", metavar="NAMES", help="leave out these features and faults (plan.h)")
    parser.add_argument("--with", dest="required", metavar="NAMES", help="give every run these features and faults")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="parallel runs (default: one per core)")
    parser.add_argument("--program", default="build/release/tests/sim/swarm/godwit_swarm", help="the simulator")
    options = parser.parse_args()
    options.range = range(options.seeds[0], options.seeds[1] + 1) if options.seeds else FIRST_SEEDS
    if options.fresh is not None:
        first = random.randrange(FIRST_SEEDS.stop, 10**9)
        options.range = range(first, first + options.fresh)
    if not options.range or options.jobs < 1:
        parser.error("the numbers of seeds and of jobs must be positive")
    return options


def main():
    options = parse_arguments()
    simulator = Simulator(options.program, options.jobs, options.without, options.required)
    if options.shrink is not None:
        run = simulator.run(options.shrink)
        print_shrunk(simulator, [(rule, run) for rule in sorted(run.rules)])
        print(f"seed {run.seed} {'fails' if run.rules else 'passes'}")
        return 1 if run.rules else 0
    begun = time.monotonic()
    runs = simulator.map(simulator.run_and_announce, options.range)
    print(f"{sum(bool(run.rules) for run in runs)} of {len(runs)} seeds from {options.range[0]} "
          f"break a rule; {time.monotonic() - begun:.0f} s with {options.jobs} jobs", flush=True)
    print(f"{sum(PRIMARY_LOST in run.marks for run in runs)} of {len(runs)} seeds lose the primary for good", flush=True)
    print_exemptions(runs)
    report(simulator, runs)
    problems = check_simulator(simulator, runs)
    for problem in problems:
        print(problem)
    return 1 if problems or any(run.rules for run in runs) else 0


if __name__ == "__main__":
    sys.exit(main())
