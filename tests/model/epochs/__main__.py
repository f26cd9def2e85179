"""Checks the model of the end of an epoch, and checks that every mutant is caught.

    python3 tests/model/epochs [RUNS] [SEED]

RUNS is the number of random histories for each number of stores. Exits with 1 if a check fails.
"""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

import runner  # noqa: E402
from epochs.history import SETUPS, failure_of, random_history, shorten  # noqa: E402
from epochs.mutants import MUTANTS  # noqa: E402


def first_failure(histories, setup):
    """Returns a description of the first history that fails, shortened, or None."""
    for history in histories:
        if failure_of(history, setup):
            shortest = shorten(history, setup)
            return f"{setup}: {shortest}: {failure_of(shortest, setup)}"
    return None


def main():
    seeds = runner.parse_seeds(__doc__, default_runs=1000)
    scripts = [mutant.history for mutant in MUTANTS]
    histories = scripts + [random_history(seed, scripts) for seed in seeds]
    return runner.run(
        f"{len(seeds)} random histories and {len(scripts)} scripts in {len(SETUPS)} setups",
        [first_failure(histories, setup) for setup in SETUPS],
        MUTANTS, lambda mutant: failure_of(mutant.history, mutant.setup, mutant.protocol))


if __name__ == "__main__":
    sys.exit(main())
