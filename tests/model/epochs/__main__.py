"""Checks the model of the end of an epoch, and checks that every mutant is caught.

    python3 tests/model/epochs [RUNS] [SEED]

RUNS is the number of random histories for each mode and number of stores. Exits with 1 if a check
fails.
"""
import argparse
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

from epochs.history import SETUPS, failure_of, random_history, shorten  # noqa: E402
from epochs.mutants import MUTANTS  # noqa: E402


def check_protocol(seeds):
    """Returns True if the protocol passes the mutants' histories, and random variations of them."""
    scripts = [mutant.history for mutant in MUTANTS]
    histories = scripts + [random_history(seed, scripts) for seed in seeds]
    failures = 0
    for setup in SETUPS:
        if failed := next((each for each in histories if failure_of(each, setup)), None):
            failures += 1
            shortest = shorten(failed, setup)
            print(f"FAILED: {setup}: {shortest}: {failure_of(shortest, setup)}")
    print(f"{len(seeds)} random histories and {len(scripts)} scripts in {len(SETUPS)} setups: "
          f"{failures} failures")
    return failures == 0


def check_mutants():
    """Returns True if every mutant is caught."""
    survivors = 0
    for rule, protocol, setup, history in MUTANTS:
        failure = failure_of(history, setup, protocol)
        survivors += failure is None
        print(f"rule {rule}, {protocol.__name__}: {failure or 'SURVIVED'}")
    print(f"{len(MUTANTS)} mutants: {survivors} survived")
    return survivors == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("runs", nargs="?", type=int, default=1000, help="histories for each setup")
    parser.add_argument("seed", nargs="?", type=int, default=1, help="the first seed")
    arguments = parser.parse_args()
    seeds = range(arguments.seed, arguments.seed + arguments.runs)
    return 0 if all([check_protocol(seeds), check_mutants()]) else 1


if __name__ == "__main__":
    sys.exit(main())
