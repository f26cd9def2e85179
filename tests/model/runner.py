"""The command line and the report of a model with mutants. See README.md."""
import argparse


def parse_seeds(description, default_runs):
    """Returns the seeds that the arguments `[RUNS] [SEED]` select."""
    parser = argparse.ArgumentParser(description=description.splitlines()[0])
    parser.add_argument("runs", nargs="?", type=int, default=default_runs, help="random histories")
    parser.add_argument("seed", nargs="?", type=int, default=1, help="the first seed")
    arguments = parser.parse_args()
    return range(arguments.seed, arguments.seed + arguments.runs)


def run(subject, failures, mutants, catch):
    """Reports the protocol's `failures`, and runs the mutants. Returns the exit status.

    `subject` says what was checked. A mutant has the fields `rule` and `protocol`, and
    `catch(mutant)` returns the failure that exposes the mutant, or None.
    """
    failures = [failure for failure in failures if failure]
    for failure in failures:
        print(f"FAILED: {failure}")
    print(f"{subject}: {len(failures)} failures")
    survivors = 0
    for mutant in mutants:
        failure = catch(mutant)
        survivors += failure is None
        print(f"rule {mutant.rule}, {mutant.protocol.__name__}: {failure or 'SURVIVED'}")
    print(f"{len(mutants)} mutants: {survivors} survived")
    return 1 if failures or survivors else 0
