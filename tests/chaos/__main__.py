"""Runs the real daemon under load, hurts it and its stores, and checks every answer.

Each round: clients write, remove and read, while faults happen. Then the faults end; the
daemon must say by itself, within --recovery seconds, that every target has everything; and all answers
must fit together:
  no acknowledged write is lost, and nothing that was removed comes back
  a refused write has no effect, and bodies are whole
  reads of the primary are linearizable, key by key; other reads show all that was acknowledged
  a target that is said to be caught up is
  the daemon does not die, and starts again
  what was overwritten or removed is kept for --keep-versions seconds in every store, and no longer
Where all stores take writes, reads show what their store knows, and what loses a conflict is kept.

examples:
  python3 tests/chaos build/release/godwit                        ten random rounds on directories
  python3 tests/chaos build/release/godwit --stores s3 --seed 7   the same on S3 services, other chances
  python3 tests/chaos build/release/godwit --topology multi_primary
                                                  a directory, a RocksDB and a bucket take writes
  python3 tests/chaos build/release/godwit --topology multi_primary --nodes
                                                  the same, and each has a daemon of its own
  python3 tests/chaos build/release/godwit --nodes                a primary, three daemons and etcd
  python3 tests/chaos build/release/godwit --gateway              the clients use the S3 endpoint
  python3 tests/chaos build/release/godwit --plan 3:kill:1,5:target_gone:4
                                                  at 3 s kill -9; at 5 s a target is away for 4 s
  python3 tests/chaos build/release/godwit --suite                the fixed plans of scripts/test

exit codes: 0 all is well, 1 a violation, 2 the test itself could not go on
"""
import argparse
import os
import random
import shlex
import shutil
import signal
import sys
import tempfile
import traceback

from cluster import KINDS, Cluster
from faults import FAULTS
from gateway_clients import gateway_round
from primaries import LeaderlessRound, PrimariesRound
from rounds import PrimaryRound

# What --suite runs. Most of these have once been the end of acknowledged writes.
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
SHORT = "--rounds 1 --load 6 --window 6 --reads 40 --keep-versions 0"


def main():
    options = parse_options(sys.argv[1:])
    if not options.suite:
        return run(options)
    return max(run(parse_options([*sys.argv[1:], *SHORT.split(), *each.split()])) for each in SUITE)


def run(options):
    """All rounds. Returns the exit code."""
    possible = [name for name, fault in FAULTS.items() if fault.fits(options)]
    options.faults = options.faults or possible
    wrong = {*options.faults, *(name for _, name, _ in options.plan)} - {*possible}
    if wrong:
        print(f"chaos: {wrong.pop()} cannot happen here; these can: {' '.join(possible)}", file=sys.stderr)
        return 2
    seeds, is_well = list(range(options.seed, options.seed + options.rounds)), True
    while seeds:
        is_well = run_cluster(options, seeds) and is_well
    return 0 if is_well else 1


def run_cluster(options, seeds):
    """Takes one seed after the other, until a round is violated. Whether none was."""
    options.home = tempfile.mkdtemp(prefix="godwit-chaos.", dir=options.dir)
    cluster, values, keep = Cluster(options), {}, True
    kind = {"primary_replica": PrimaryRound, "multi_primary": PrimariesRound, "leaderless": LeaderlessRound}
    round_class = gateway_round(options) if options.gateway else kind[options.topology]
    try:
        if not cluster.start(patience=90):
            raise RuntimeError("the daemon does not start")
        while seeds and not cluster.violations:
            seed, begin = seeds.pop(0), cluster.now()
            plan = options.plan or random_plan(options, random.Random(f"{seed} plan"))
            this = round_class(cluster, seed, plan, values)
            values = this.run()
            if not seeds and not cluster.violations:
                this.outwait_versions(values)
            report(this, cluster.now() - begin)
        keep = options.keep or bool(cluster.violations)
    finally:
        cluster.close()
        if keep:
            print(f"The stores, each data_dir and each daemon.log are in {options.home}", flush=True)
        else:
            shutil.rmtree(options.home)
    return not cluster.violations


def report(this, seconds):
    options, events, violations = this.options, this.cluster.events, this.cluster.violations
    plan = ",".join(f"{start:g}:{name}:{length:g}" for start, name, length in this.plan)
    counts = ", ".join(f"{count} {what}" for what, count in sorted(this.load.counts.items()))
    print(f"{'VIOLATED' if violations else 'well'}  {options.stores} {plan}  in {seconds:.0f} s; {counts}",
          flush=True)
    if not violations:
        return
    for what, story in violations[:5]:
        print("\n" + what, *story[-40:], sep="\n    ")
    print(f"\n{len(violations)} violations. What happened:", *events[-40:], sep="\n    ")
    again = ["python3", os.path.dirname(__file__), options.godwit, "--rounds", 1, "--seed", this.seed,
             "--plan", plan, "--topology", options.topology, "--stores", options.stores, "--reads", this.reads,
             "--load", options.load, "--window", options.window, "--keep-versions", options.keep_versions]
    again += ["--group", options.group] if options.group else []
    again += ["--small-disks"] if options.small_disks else []
    again += ["--nodes"] if options.nodes else []
    again += ["--gateway"] if options.gateway else []
    print("Once more:", shlex.join(map(str, again)), "\n", flush=True)


def random_plan(options, chance):
    """One to four faults, some of which overlap."""
    plan, start = [], 0.3
    for _ in range(chance.choice([1, 2, 2, 3, 3, 4])):
        start += chance.uniform(0, options.load / 3)
        seconds = chance.choice([0.3, 1.5, 4, 6, 9]) * chance.uniform(0.5, 1.5)
        plan.append((round(start, 1), chance.choice(options.faults), round(seconds, 1)))
    return plan


def parse_plan(text):
    """START:FAULT[:SECONDS],..."""
    plan = []
    for each in text.split(","):
        start, name, seconds = (each.split(":") + ["3"])[:3]
        plan.append((float(start), name, float(seconds)))
    return plan


def parse_options(arguments):
    about, _, examples = __doc__.partition("examples:")
    parser = argparse.ArgumentParser(prog="python3 tests/chaos", description=about,
                                     epilog="examples:" + examples,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("godwit", type=os.path.abspath, help="the program")
    add("--suite", action="store_true", help="the fixed plans of scripts/test")
    add("--rounds", type=int, default=10, metavar="N")
    add("--seed", type=int, default=1, metavar="N", help="of the first round; the next has the next one")
    add("--topology", choices=["primary_replica", "multi_primary", "leaderless"], default="primary_replica")
    add("--nodes", action="store_true", help="a daemon for each store; with a primary also etcd")
    add("--gateway", action="store_true", help="the clients speak S3, and upload in parts too")
    add("--keep-versions", type=int, default=40, metavar="SECONDS", help="keep_versions of the group; 0: none")
    add("--stores", choices=KINDS, help="else file; without a primary one of each")
    add("--plan", type=parse_plan, default=[], metavar="START:FAULT:SECONDS,...",
        help="what happens in each round, instead of chance")
    add("--faults", type=lambda text: text.split(","), default=[], metavar="FAULT,...",
        help="chance takes these: " + " ".join(FAULTS))
    add("--reads", type=int, metavar="PERCENT", help="of all calls; else 0 or 40, by chance")
    add("--load", type=float, default=12, metavar="SECONDS", help="how long clients write")
    add("--window", type=float, default=10, metavar="SECONDS", help="late_write_window of the group")
    add("--recovery", type=float, default=100, metavar="SECONDS", help="within which all must be well again")
    add("--group", default="", metavar="LINES", help="more of [groups.g], as 'mode = \"sync\"'")
    add("--small-disks", action="store_true", help="stores on tmpfs, which can be full; needs root")
    add("--dir", metavar="DIR", help="where a directory for each run is made")
    add("--port", type=int, help="of the first daemon; else one that is free")
    add("--keep", action="store_true", help="keep that directory also where all is well")
    add("-v", "--verbose", action="store_true", help="tell what happens as it happens")
    options = parser.parse_args(arguments)
    options.stores = options.stores or ("file" if options.topology == "primary_replica" else "each")
    return options


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))  # so that the daemon is ended too
    try:
        sys.exit(main())
    except Exception:
        traceback.print_exc()
        sys.exit(2)
