"""Checks every state of the models of members and leases, and that every mutant is caught.

    python3 tests/model/members

Exits with 1 if a check fails.
"""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path[0] = str(pathlib.Path(__file__).resolve().parents[1])

import runner  # noqa: E402
from members.holes import Holes  # noqa: E402
from members.lag import Lag  # noqa: E402
from members.lease import Lease  # noqa: E402
from members.mutants import MUTANTS  # noqa: E402
from members.read_lease import ReadLease  # noqa: E402
from members.search import first_failure, first_violation  # noqa: E402
from members.siblings import Siblings  # noqa: E402
from members.standings import SYNC, Standings  # noqa: E402
from members.undo import Undo  # noqa: E402


def main():
    models = [Lease(stores) for stores in ("ab", "abc")] + [ReadLease(), Lag(), Undo()]
    models += [Holes(degrades) for degrades in (False, True)]
    models += [Standings(stores, ks, degrades)
               for stores, ks in [("ab", (1, SYNC)), ("abc", (1, 2, SYNC)), ("abcd", (1, 2, SYNC))]
               for degrades in (False, True)]
    models += [Siblings("ac b", degrades=False)] + [Siblings(nodes) for nodes in ("ac b", "ac bd", "ac b d")]
    return runner.run(f"all states of {len(models)} setups", map(first_failure, models), MUTANTS,
                      lambda mutant: first_violation(mutant.protocol(*mutant.setup), {}))


if __name__ == "__main__":
    sys.exit(main())
