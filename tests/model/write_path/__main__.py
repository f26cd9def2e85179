"""Checks the model of the write path, and checks that every mutant is caught.

    python3 tests/model/write_path [RUNS] [SEED]

RUNS is the number of random histories for each mode. Exits with 1 if a check fails.
"""
import pathlib
import sys

sys.dont_write_bytecode = True
MODELS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:1] = [str(MODELS), str(MODELS.parent)]

import runner  # noqa: E402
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


def catch(mutant):
    seeds = MUTANT_SEEDS if mutant.scenario is random_faults else SCRIPT_SEEDS
    return first_failure(mutant.scenario, mutant.mode, seeds, mutant.protocol)


def main():
    seeds = runner.parse_seeds(__doc__, default_runs=20)
    scenarios = {mutant.scenario: SCRIPT_SEEDS for mutant in MUTANTS} | {random_faults: seeds}
    return runner.run(
        f"{len(seeds)} random histories and {len(scenarios) - 1} scripts in each mode",
        [first_failure(each, mode, scenarios[each]) for each in scenarios for mode in Mode],
        MUTANTS, catch)


if __name__ == "__main__":
    sys.exit(main())
