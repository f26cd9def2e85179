"""Checks the model of cuts, and checks that every mutant is caught.

    python3 tests/model/cuts [RUNS] [SEED]

RUNS is the number of random histories for each mode and number of stores. Exits with 1 if a check
fails.
"""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

import runner  # noqa: E402
from cuts import history  # noqa: E402
from cuts.mutants import MUTANTS  # noqa: E402

if __name__ == "__main__":
    sys.exit(runner.run_histories(__doc__, history, MUTANTS))
