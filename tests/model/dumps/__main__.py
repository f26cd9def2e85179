"""Checks the model of catalog dumps, and checks that every mutant is caught.

    python3 tests/model/dumps [RUNS] [SEED]

The mutants use fixed seeds. Exits with 1 if a check fails.
"""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

import runner  # noqa: E402
from dumps.history import History, Violation  # noqa: E402
from dumps.mutants import MUTANTS  # noqa: E402
from dumps.protocol import Process  # noqa: E402

MUTANT_SEEDS = range(1, 2000)


def first_failure(protocol, seeds):
    """Returns the first violation, or None."""
    for seed in seeds:
        try:
            History(seed, protocol).run()
        except Violation as violation:
            return f"seed {seed}: {violation}"
    return None


def main():
    seeds = runner.parse_seeds(__doc__, default_runs=500)
    return runner.run(f"{len(seeds)} random histories", [first_failure(Process, seeds)], MUTANTS,
                      lambda mutant: first_failure(mutant.protocol, MUTANT_SEEDS))


if __name__ == "__main__":
    sys.exit(main())
