"""The command line and the report that the models with mutants share. See README.md."""
import argparse


def parse_seeds(description, default_runs):
    """Returns the seeds that the arguments `[RUNS] [SEED]` select."""
    parser = argparse.ArgumentParser(description=description.splitlines()[0])
    parser.add_argument("runs", nargs="?", type=int, default=default_runs, help="random histories")
    parser.add_argument("seed", nargs="?", type=int, default=1, help="the first seed")
    arguments = parser.parse_args()
    return range(arguments.seed, arguments.seed + arguments.runs)


def run_histories(description, model, mutants):
    """Checks the mutants' scripts and random histories in every setup. Returns the exit status.

    `model` is a module with `SETUPS`, `random_history`, `failure_of` and `shorten`.
    """
    seeds = parse_seeds(description, default_runs=1000)
    scripts = [mutant.history for mutant in mutants]
    histories = scripts + [model.random_history(seed, scripts) for seed in seeds]

    def first_failure(setup):
        for history in histories:
            if model.failure_of(history, setup):
                shortest = model.shorten(history, setup)
                return f"{setup}: {shortest}: {model.failure_of(shortest, setup)}"
        return None

    return run(
        f"{len(seeds)} random histories and {len(scripts)} scripts in {len(model.SETUPS)} setups",
        [first_failure(setup) for setup in model.SETUPS],
        mutants, lambda mutant: model.failure_of(mutant.history, mutant.setup, mutant.protocol))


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
