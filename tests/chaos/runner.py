"""Runs the real daemon under load, injects faults, and checks every response.

In each round, clients put, remove and read objects while faults occur. After the last fault, the
daemon must report within --recovery seconds that all targets have caught up. The checks are:
  no acknowledged write is lost, and no removed object reappears
  a refused write has no effect, and no body is corrupt
  reads from the primary are linearizable per key; other reads return all acknowledged writes
  a target that is reported as caught up holds all acknowledged writes
  the daemon does not crash, and restarts after being killed
  every store keeps replaced versions for --keep-versions seconds, and then deletes them
In a group without a primary, a read reflects all writes known to its store, and the loser of a
conflict is archived.

examples:
  python3 tests/chaos GODWIT                           ten random rounds on directories
  python3 tests/chaos GODWIT --stores s3 --seed 7      the same on S3, with another seed
  python3 tests/chaos GODWIT --topology multi_primary  a directory, a RocksDB and a bucket
  python3 tests/chaos GODWIT --topology multi_primary --nodes
                                                       the same, with one daemon per store
  python3 tests/chaos GODWIT --nodes                   a primary, three daemons and etcd
  python3 tests/chaos GODWIT --gateway                 the clients use the S3 gateway
  python3 tests/chaos GODWIT --plan 3:kill:1,5:target_gone:4
                                                       kill -9 at 3 s; lose a target at 5 s for 4 s
  python3 tests/chaos GODWIT --suite                   the regression plans
  python3 tests/chaos guarantees GODWIT                linearizability; has its own --help

exit codes: 0 passed, 1 found a violation, 2 the test itself failed
"""
import argparse
import os
import random
import shlex
import shutil
import sys
import tempfile

from chaos.cluster import KINDS, Cluster
from chaos.faults import FAULTS
from chaos.gateway_clients import gateway_round
from chaos.primaries import LeaderlessRound, MultiPrimaryRound
from chaos.rounds import PrimaryRound

# The plans of --suite and test_plans.py. Most of these plans once lost acknowledged writes.
SUITE = [
    "--plan 1:target_unmounted:3",
    "--plan 1:target_set_back:2",
    "--plan 1:kill:0.2,2.5:kill:0.2,4:kill_at_start --stores mixed",
    "--plan 1:boot_emptied:1",
    "--plan 1:boot_unmounted:4",
    "--plan 1:data_restored:3,2:pause:5",
    "--plan 2:primary_gone:0.7,4:primary_gone:0.4 --reads 0",
    "--plan 2:primary_unmounted:2 --reads 0",
    "--plan 0.5:primary_s3_late:7.5 --load 9 --rounds 2 --stores s3 --gateway",
    "--topology multi_primary --plan 1:part:3,2:kill:1",
    "--topology multi_primary --plan 1:store_set_back:2",
    "--topology multi_primary --plan 1:large_object:6,3:kill:1",
    "--topology multi_primary --plan 1:store_s3_late:4,3:data_restored:1",
    "--topology multi_primary --plan 1:restored:2 --stores file",
    "--topology multi_primary --nodes --plan 1:cloned:4,2:kill:1",
    "--topology leaderless --plan 1:store_s3_hang:4,3:kill:1",
    "--plan 1:primary_gone:3,2:kill:1 --keep-versions 20",
    "--nodes --plan 1:cut_off:5",
]
SUITE_DEFAULTS = "--rounds 1 --load 6 --window 6 --reads 40 --keep-versions 0"
ROUND_CLASSES = {"primary_replica": PrimaryRound, "multi_primary": MultiPrimaryRound,
                 "leaderless": LeaderlessRound}


def main(arguments):
    options = parse_options(arguments)
    if not options.suite:
        return run(options)
    return max(run(suite_options(arguments, plan)) for plan in SUITE)


def suite_options(arguments, plan):
    """Returns the options for one entry of SUITE."""
    return parse_options([*arguments, *SUITE_DEFAULTS.split(), *plan.split()])


def run(options):
    """Runs all rounds and returns the exit code."""
    applicable = [name for name, fault in FAULTS.items() if fault.applies(options)]
    options.faults = options.faults or applicable
    invalid = {*options.faults, *(name for _, name, _ in options.plan)} - {*applicable}
    if invalid:
        print(f"chaos: the fault {invalid.pop()} does not apply to these options; choose from: "
              + " ".join(applicable), file=sys.stderr)
        return 2
    seeds, passed = list(range(options.seed, options.seed + options.rounds)), True
    while seeds:
        passed = run_cluster(options, seeds) and passed
    return 0 if passed else 1


def run_cluster(options, seeds):
    """Runs one round per seed on a new cluster, and removes each used seed from `seeds`.

    Returns False as soon as a round has a violation.
    """
    options.home = tempfile.mkdtemp(prefix="godwit-chaos.", dir=options.dir)
    cluster, values, keep = Cluster(options), {}, True
    round_class = gateway_round(options) if options.gateway else ROUND_CLASSES[options.topology]
    try:
        if not cluster.start():
            raise RuntimeError("the daemon did not start")
        while seeds and not cluster.violations:
            seed, begin = seeds.pop(0), cluster.now()
            plan = options.plan or random_plan(options, random.Random(f"{seed} plan"))
            round_ = round_class(cluster, seed, plan, values)
            values = round_.run()
            if not seeds and not cluster.violations:
                round_.check_all_versions_expire(values)
            report(round_, cluster.now() - begin)
        keep = options.keep or bool(cluster.violations)
    finally:
        cluster.close()
        if keep:
            print(f"The stores, data directories and logs are in {options.home}", flush=True)
        else:
            shutil.rmtree(options.home)
    return not cluster.violations


def report(round_, seconds):
    options, events, violations = round_.options, round_.cluster.events, round_.cluster.violations
    plan = format_plan(round_.plan)
    counts = ", ".join(f"{count} {name}" for name, count in sorted(round_.load.counts.items()))
    verdict = "FAILED" if violations else "passed"
    print(f"{verdict}  {options.stores} {plan}  in {seconds:.0f} s; {counts}; "
          f"{max(daemon.memory() for daemon in round_.cluster.daemons) >> 20} MiB", flush=True)
    if not violations:
        return
    for message, history in violations[:5]:
        print("\n" + message, *history[-40:], sep="\n    ")
    print(f"\n{len(violations)} violations. Events:", *events[-40:], sep="\n    ")
    command = ["python3", os.path.dirname(__file__), options.godwit, "--rounds", 1,
               "--seed", round_.seed, "--plan", plan, "--topology", options.topology,
               "--stores", options.stores, "--reads", round_.reads, "--load", options.load,
               "--window", options.window, "--keep-versions", options.keep_versions]
    command += ["--group", options.group] if options.group else []
    command += ["--round-trip", options.round_trip] if options.round_trip else []
    command += ["--small-disks"] if options.small_disks else []
    command += ["--nodes"] if options.nodes else []
    command += ["--gateway"] if options.gateway else []
    print("To repeat this round:", shlex.join(map(str, command)), "\n", flush=True)


def random_plan(options, rng):
    """Returns a plan of one to four faults, which may overlap."""
    plan, start = [], 0.3
    for _ in range(rng.choice([1, 2, 2, 3, 3, 4])):
        start += rng.uniform(0, options.load / 3)
        seconds = rng.choice([0.3, 1.5, 4, 6, 9]) * rng.uniform(0.5, 1.5)
        plan.append((round(start, 1), rng.choice(options.faults), round(seconds, 1)))
    return plan


def format_plan(plan):
    return ",".join(f"{start:g}:{name}:{seconds:g}" for start, name, seconds in plan)


def parse_plan(text):
    """Parses START:FAULT[:SECONDS],... into a list of (start, fault, seconds)."""
    plan = []
    for each in text.split(","):
        start, name, seconds = (each.split(":") + ["3"])[:3]
        plan.append((float(start), name, float(seconds)))
    return plan


def parse_options(arguments):
    description, _, examples = __doc__.partition("examples:")
    parser = argparse.ArgumentParser(prog="python3 tests/chaos", description=description,
                                     epilog="examples:" + examples,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("godwit", type=os.path.abspath, help="path of the godwit binary")
    add("--suite", action="store_true", help="run the regression plans")
    add("--rounds", type=int, default=10, metavar="N")
    add("--seed", type=int, default=1, metavar="N", help="first seed; each round adds 1")
    add("--topology", choices=ROUND_CLASSES, default="primary_replica")
    add("--nodes", action="store_true", help="run one daemon per store, and etcd for a primary")
    add("--gateway", action="store_true", help="use S3 clients, including multipart uploads")
    add("--keep-versions", type=int, default=40, metavar="SECONDS",
        help="the group's keep_versions setting; 0 disables it")
    add("--stores", choices=KINDS, help="default: file with a primary, otherwise one of each kind")
    add("--plan", type=parse_plan, default=[], metavar="START:FAULT:SECONDS,...",
        help="the faults of each round (default: random)")
    add("--faults", type=lambda text: text.split(","), default=[], metavar="FAULT,...",
        help="limit random plans to some of these faults: " + " ".join(FAULTS))
    add("--reads", type=int, metavar="PERCENT", help="share of reads (default: 0 or 40 at random)")
    add("--load", type=float, default=12, metavar="SECONDS", help="how long the clients write")
    add("--window", type=float, default=10, metavar="SECONDS",
        help="the group's late_write_window setting")
    add("--recovery", type=float, default=100, metavar="SECONDS",
        help="time limit for catching up after the last fault")
    add("--group", default="", metavar="LINES",
        help="additional settings for [groups.g], such as 'mode = \"sync\"'")
    add("--round-trip", type=int, default=0, metavar="MS",
        help="latency between the daemons, or between a single daemon and the buckets b and c")
    add("--small-disks", action="store_true",
        help="put the stores on small tmpfs mounts that can fill up; needs root")
    add("--dir", metavar="DIR", help="parent of the temporary directory")
    add("--port", type=int, help="API port of the first daemon (default: a free port)")
    add("--keep", action="store_true", help="keep the temporary directory even after success")
    add("-v", "--verbose", action="store_true", help="print events as they occur")
    # guarantees_runner.py sets these options.
    parser.set_defaults(guarantees=False, new_buckets=False, sick_disks=False, witness=False,
                        databases=False)
    options = parser.parse_args(arguments)
    options.stores = options.stores or ("file" if options.topology == "primary_replica" else "each")
    return options
