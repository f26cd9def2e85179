"""Checks the model of the write path, and checks that every mutant is caught.

    python3 tests/model/write_path [RUNS] [SEED]

RUNS is the number of random histories for each mode. Exits with 1 if a check fails.
"""
import argparse
import pathlib
import sys

sys.dont_write_bytecode = True
MODELS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:1] = [str(MODELS), str(MODELS.parent)]

from write_path.chaos import random_faults  # noqa: E402
from write_path.group import CheckFailed, Group  # noqa: E402
from write_path.mutants import MUTANTS  # noqa: E402
from write_path.protocol import Mode  # noqa: E402

SCRIPT_SEEDS = range(1, 3)
MUTANT_SEEDS = range(1, 101)


def first_failure(scenario, mode, seeds, mutant=None):
    """Runs a scenario with each seed. Returns a description of the first failure, or None."""
    for seed in seeds:
        try:
            scenario(Group(mode, seed, mutant))
        except CheckFailed as failure:
            return f"{scenario.__name__}, {mode.value}, seed {seed}: {failure}"
    return None


def check_protocol(seeds):
    """Returns True if the protocol passes the random histories and every scripted scenario."""
    scenarios = {mutant.scenario: SCRIPT_SEEDS for mutant in MUTANTS} | {random_faults: seeds}
    failures = [failure for scenario in scenarios for mode in Mode
                if (failure := first_failure(scenario, mode, scenarios[scenario]))]
    for failure in failures:
        print(f"FAILED: {failure}")
    print(f"{len(seeds)} random histories and {len(scenarios) - 1} scripts in each mode: "
          f"{len(failures)} failures")
    return not failures


def check_mutants():
    """Returns True if every mutant is caught."""
    survivors = 0
    for rule, replacement, scenario, mode in MUTANTS:
        seeds = MUTANT_SEEDS if scenario is random_faults else SCRIPT_SEEDS
        failure = first_failure(scenario, mode, seeds, replacement)
        survivors += failure is None
        print(f"rule {rule}, {replacement.__name__}: {failure or 'SURVIVED'}")
    print(f"{len(MUTANTS)} mutants: {survivors} survived")
    return survivors == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("runs", nargs="?", type=int, default=20, help="histories for each mode")
    parser.add_argument("seed", nargs="?", type=int, default=1, help="the first seed")
    arguments = parser.parse_args()
    seeds = range(arguments.seed, arguments.seed + arguments.runs)
    return 0 if all([check_protocol(seeds), check_mutants()]) else 1


if __name__ == "__main__":
    sys.exit(main())
