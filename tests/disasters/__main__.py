"""Runs rounds of the disaster suite. Exits with 0 if all pass, 1 if any fails, and 2 if none can run."""
import argparse
import collections
import os
import pathlib
import random
import shutil
import sys
import tempfile
import textwrap
import time
import traceback
from concurrent.futures import ProcessPoolExecutor, as_completed

from disasters.applications import APPLICATIONS
from disasters.rounds import COMBINATIONS, Damage, Plan, Round
from support.daemon import crash_report_in
from support.ports import release_ports

MAX_REPORT_CHARACTERS = 3000


def parse_options():
    parser = argparse.ArgumentParser(prog="python3 -m disasters", description=__doc__)
    parser.add_argument("binary", type=pathlib.Path, help="the godwit program to test")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6),
                        help="the seed of the first round (default: random)")
    parser.add_argument("--rounds", type=int, default=len(COMBINATIONS),
                        help="the number of consecutive seeds (default: one per combination)")
    parser.add_argument("--jobs", type=int, default=4 * len(os.sched_getaffinity(0)),
                        help="the number of concurrent rounds (default: four per core)")
    parser.add_argument("--drain", action="store_true",
                        help="test the suite itself: finish replication before each disaster")
    parser.add_argument("--keep-running", action="store_true",
                        help="let the application write on through the failover; only the log passes")
    options = parser.parse_args()
    if min(options.rounds, options.jobs) < 1:
        parser.error("--rounds and --jobs must be at least 1")
    if missing := [name for name, each in APPLICATIONS.items() if not each.is_installed()]:
        parser.error(f"{', '.join(missing)} not found: "
                     "install micromamba, then run scripts/setup --disasters")
    return options


def play(plan, templates, options):
    """Runs one round, and returns its verdict and a report. Keeps the files of a failed round."""
    home = pathlib.Path(tempfile.mkdtemp(prefix=f"godwit-disaster-{plan.seed}."))
    home.chmod(0o755)  # PostgreSQL may run as another user.
    began = time.monotonic()
    try:
        with Round(plan, options.binary, home) as current:
            verdict, report = "ok", current.run(templates / plan.application, drain=options.drain,
                                                keep_running=options.keep_running)
    except Damage as damage:
        verdict, report = "DAMAGE", str(damage)
    except Exception:
        verdict, report = "ERROR", traceback.format_exc()[-MAX_REPORT_CHARACTERS:]
    release_ports()
    for log in home.glob("*/*.log"):
        if crash := crash_report_in(log.read_text(errors="replace")):
            verdict, report = "ERROR", f"{log}: {crash}"
    if verdict == "ok":
        shutil.rmtree(home)
        return verdict, f"{report}; {time.monotonic() - began:.0f} s"
    repeat = (f"--seed {plan.seed} --rounds 1" + " --drain" * options.drain
              + " --keep-running" * options.keep_running)
    return verdict, (f"{report[:MAX_REPORT_CHARACTERS].rstrip()}\n"
                     f"The stores and logs are in {home}. Repeat with: {repeat}")


def play_all(plans, templates, options):
    """Prints the result of each round as it ends. Returns the seeds by verdict."""
    seeds = collections.defaultdict(list)
    pool = ProcessPoolExecutor(min(options.jobs, len(plans)))
    try:
        rounds = {pool.submit(play, plan, templates, options): plan for plan in plans}
        for finished in as_completed(rounds):
            plan, (verdict, report) = rounds[finished], finished.result()
            seeds[verdict].append(plan.seed)
            print(f"{verdict:6} {plan}: {textwrap.indent(report, ' ' * 9).lstrip()}", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    return seeds


def main():
    options, began = parse_options(), time.monotonic()
    os.umask(0o022)
    plans = [Plan(options.seed + number) for number in range(options.rounds)]
    print(f"Running the seeds {plans[0].seed} to {plans[-1].seed}.", flush=True)
    with tempfile.TemporaryDirectory(prefix="godwit-disaster-templates.") as folder:
        templates = pathlib.Path(folder)
        for name in {plan.application for plan in plans}:
            (templates / name).mkdir()
            APPLICATIONS[name].prepare(templates / name)
        seeds = play_all(plans, templates, options)
    print(f"{len(seeds.pop('ok', []))} of {len(plans)} rounds passed in "
          f"{time.monotonic() - began:.0f} s, with {sum(os.times()[:4]):.0f} s of CPU time.")
    for verdict, failed in seeds.items():
        print(f"Seeds with {verdict}:", *sorted(failed))
    return 1 if seeds else 0


if __name__ == "__main__":
    sys.exit(main())
