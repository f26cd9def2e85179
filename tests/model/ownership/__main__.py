"""Checks the model of a shard's ownership, and checks that every mutant is caught.

    python3 tests/model/ownership [RUNS] [SEED]

The mutants use fixed seeds. Exits with 1 if a check fails.
"""
import pathlib
import sys
from collections import Counter

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

import runner  # noqa: E402
from ownership.mutants import MUTANTS  # noqa: E402
from ownership.protocol import Node  # noqa: E402
from ownership.region import Region, Violation  # noqa: E402

MUTANT_SEEDS = range(1, 2000)


def first_failure(protocol, seeds, counts):
    """Returns the first violation, or None. Adds the completed operations to `counts`."""
    for seed in seeds:
        region = Region(seed, counts)
        try:
            region.run(protocol)
        except Violation as violation:
            return f"seed {seed} at {region.now:.2f} s: {violation}"
    return None


def main():
    seeds, counts = runner.parse_seeds(__doc__, default_runs=300), Counter()
    failure = first_failure(Node, seeds, counts)
    totals = ", ".join(f"{count} {name}" for name, count in sorted(counts.items()))
    return runner.run(f"{len(seeds)} random histories with {totals}", [failure], MUTANTS,
                      lambda mutant: first_failure(mutant.protocol, MUTANT_SEEDS, Counter()))


if __name__ == "__main__":
    sys.exit(main())
