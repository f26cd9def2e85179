"""Checks the guarantees of a group with a primary on real daemons, with default timeouts.

  G1  each key is linearizable, including conditional writes and deletes
  G2  a failed write takes effect before the next acknowledged write of its key, or never

Each round starts a new cluster and takes about 20 seconds, or 70 if a write to a bucket is left in
doubt. The seed chooses every setting that the command line leaves open. Any eight consecutive seeds
cover one daemon and three daemons, with no latency (half of the rounds), 70 ms and 230 ms.

examples:
  python3 tests/chaos guarantees GODWIT --rounds 150 --jobs 4
  python3 tests/chaos guarantees GODWIT --rounds 100 --jobs 4 --partial
  python3 tests/chaos guarantees GODWIT --rounds 60 --jobs 4 --versions
  python3 tests/chaos guarantees GODWIT --rounds 100 --jobs 4 --protections
  python3 tests/chaos guarantees GODWIT --rounds 100 --jobs 4 --witness
  python3 tests/chaos guarantees GODWIT --rounds 1 --seed 17 -v
  python3 tests/chaos guarantees GODWIT --daemons 3 --mode sync --plan 2:stop:7

exit codes: 0 passed, 1 found a violation, 2 the test itself failed
"""
import argparse
import collections
import dataclasses
import os
import pathlib
import random
import shutil
import tempfile
import traceback
from concurrent.futures import ProcessPoolExecutor, as_completed

from chaos import runner
from chaos.cluster import NAMES, Clock, Cluster
from chaos.guarantees import GuaranteesRound, prefill
from chaos.locked_versions import VersionsRound
from chaos.protections import ProtectionsRound
from support.linearizability import Outcome
from support.sick_disk import SickDisk

LOAD_SECONDS = 13  # The load of --protections ends with the last fault instead.
RECOVERY_SECONDS = 100  # Longer than the default late_write_window plus a health check interval.
ROUND_TRIPS = (0, 70, 0, 230)  # Milliseconds.
SKEWS = (-240, -20, 20, 240)  # Seconds. The gateway rejects signatures that are 15 minutes off.
# The faults of random plans. A repeated name is more likely.
NODE_FAULTS = ("down", "down", "stop", "stop", "stop", "cut_off", "cut_off")
SINGLE_DAEMON_FAULTS = ("kill", "stop")
STORE_FAULTS = {"file": ("primary_gone", "primary_unmounted", "primary_wiped", "target_gone"),
                "s3": ("primary_s3_down", "primary_s3_down", "primary_s3_hang", "target_s3_down")}
# The faults of --witness. None destroys a store, which may hold the only copy of a write.
WITNESS_FAULTS = (*NODE_FAULTS, "link_cut", "link_cut", "strand", "one_way", "coordinator_killed",
                  "primary_gone", "target_gone")
# The faults of --partial.
PARTIAL_NODE_FAULTS = ("data_hung", "one_way", "one_way")
PARTIAL_STORE_FAULTS = {
    "file": ("data_hung", *(f"{side}_disk_{name}" for side in ("primary", "target")
                            for name in SickDisk.FAULTS)),
    "s3": tuple(f"{side}_s3_{name}" for side in ("primary", "target")
                for name in ("stall", "lost", "error", "limit", "quota"))}


@dataclasses.dataclass(frozen=True)
class Scenario:
    """The settings of one round."""

    seed: int
    daemons: int  # Two daemons have a witness, and three have etcd.
    mode: str
    plan: list  # Of (start, fault, seconds).
    round_trip: int = 0  # Milliseconds.
    stores: str = "file"
    skews: tuple = ()  # How many seconds each daemon's clock is ahead.
    is_prefilled: bool = False
    has_direct_writer: bool = False
    has_sick_disks: bool = False
    has_versions: bool = False
    has_protections: bool = False
    has_databases: bool = False

    def __str__(self):
        words = [f"seed {self.seed:<3}", "1 daemon " if self.daemons == 1 else f"{self.daemons} daemons",
                 f"{self.mode:9} {self.stores:4} {self.round_trip:3} ms",
                 runner.format_plan(self.plan)]
        words += ["skew " + "/".join(map(str, self.skews))] if self.skews else []
        words += ["prefilled"] * self.is_prefilled + ["direct writer"] * self.has_direct_writer
        return "  ".join(words)


@dataclasses.dataclass
class Report:
    verdict: str  # "passed", "FAILED" (a violation) or "ERROR" (the test itself failed).
    text: str  # One line, followed by the details unless the round passed.
    labels: frozenset = frozenset()  # The kinds of violations, such as "G1".
    operations: int = 0


def choose_scenario(seed, options):
    """Returns the Scenario of a seed, with the settings that the command line fixes."""
    rng = random.Random(f"{seed} scenario")
    if options.witness:
        return choose_witness_scenario(seed, rng, options)
    if options.protections:
        return choose_protections_scenario(seed, rng, options)
    daemons = options.daemons or (1, 3)[seed % 2]
    round_trip = options.round_trip
    if round_trip is None:
        round_trip = ROUND_TRIPS[seed // 2 % len(ROUND_TRIPS)]
    stores = "s3" if daemons == 1 and round_trip else "file"  # A directory cannot be remote.
    faults = [*(NODE_FAULTS if daemons == 3 else SINGLE_DAEMON_FAULTS), *STORE_FAULTS[stores]]
    if options.partial:
        faults = [*(PARTIAL_NODE_FAULTS if daemons == 3 else ()), *PARTIAL_STORE_FAULTS[stores]]
    plan = options.plan or choose_plan(rng, faults)
    # A daemon preloads either the library that skews its clock or the one for disk faults.
    has_skew = daemons == 3 and rng.random() < 0.5 and Clock.is_installed() and not options.partial
    # A prefilled object has only one copy at first, and with detect_changes an emptied store may be
    # the work of a direct writer.
    is_emptied = any(name in ("primary_wiped", "primary_unmounted") for _, name, _ in plan)
    # In a bucket with object lock, a direct overwrite is archived and reverted by design.
    may_write_directly = stores == "file" and not is_emptied and not options.versions
    return Scenario(seed, daemons, options.mode or rng.choice(["sync", "semi_sync"]), plan,
                    round_trip, stores, tuple(rng.sample(SKEWS, 3)) if has_skew else (),
                    is_prefilled=rng.random() < 0.3 and not is_emptied,
                    has_direct_writer=rng.random() < 0.3 and may_write_directly,
                    has_sick_disks=options.partial, has_versions=options.versions)


def with_databases(scenario):
    """Puts each catalog in a PostgreSQL server of its own, and adds a fault of one server."""
    rng = random.Random(f"{scenario.seed} databases")
    fault = (round(rng.uniform(1, 6), 1), rng.choice(["database_down", "database_frozen"]),
             round(rng.uniform(1, 8), 1))
    return dataclasses.replace(scenario, has_databases=True, plan=[*scenario.plan, fault])


def choose_protections_scenario(seed, rng, options):
    """Odd seeds use async mode. No fault destroys a store, which would lose async writes."""
    daemons = options.daemons or (1 if seed // 2 % 5 == 4 else 3)
    mode = options.mode or ("async" if seed % 2 else rng.choice(["sync", *["semi_sync"] * 3]))
    faults = (*NODE_FAULTS, *["strand"] * 16) if daemons == 3 else ("kill", "target_gone")
    plan = options.plan or choose_plan(rng, [*faults, "primary_gone"])
    round_trip = rng.choice([0, 70]) if options.round_trip is None else options.round_trip
    has_skew = daemons == 3 and rng.random() < 0.3 and Clock.is_installed()
    return Scenario(seed, daemons, mode, plan, round_trip if daemons == 3 else 0,
                    skews=tuple(rng.sample(SKEWS, 3)) if has_skew else (), has_protections=True)


def choose_witness_scenario(seed, rng, options):
    plan = options.plan or choose_plan(rng, WITNESS_FAULTS)
    round_trip = rng.choice(ROUND_TRIPS) if options.round_trip is None else options.round_trip
    has_skew = rng.random() < 0.3 and Clock.is_installed()
    return Scenario(seed, 2, options.mode or rng.choice(["sync", "semi_sync"]), plan, round_trip,
                    skews=tuple(rng.sample(SKEWS, 2)) if has_skew else (),
                    has_versions=options.versions, has_protections=options.protections)


def choose_plan(rng, faults):
    """Returns a fault that lasts long enough for a failover, and often a second, shorter fault."""
    first = rng.choice(faults)
    plan = [(round(rng.uniform(1, 3), 1), first, round(rng.uniform(6, 8), 1))]
    if rng.random() < 0.5:
        # semi_sync tolerates the loss of only one store.
        second = rng.choice([name for name in faults if name != "primary_wiped"])
        plan.append((round(rng.uniform(4, 8), 1), second, round(rng.uniform(1, 5), 1)))
    return plan


def make_cluster(scenario, godwit, home, is_verbose):
    group = f'mode = "{scenario.mode}"\n'
    group += 'detect_changes = "inotify"\n' * scenario.has_direct_writer
    options = runner.parse_options(
        [godwit, "--gateway", "--keep-versions=0", f"--seed={scenario.seed}", f"--group={group}",
         f"--stores={scenario.stores}", f"--round-trip={scenario.round_trip}",
         f"--load={0 if scenario.has_protections else LOAD_SECONDS}",
         f"--recovery={RECOVERY_SECONDS}",
         *["--nodes"] * (scenario.daemons > 1), *["--verbose"] * is_verbose])
    options.guarantees, options.direct_writer = True, scenario.has_direct_writer
    options.plan, options.home, options.sick_disks = scenario.plan, home, scenario.has_sick_disks
    options.new_buckets, options.witness = scenario.has_protections, scenario.daemons == 2
    options.databases = scenario.has_databases
    cluster = Cluster(options)
    for daemon, skew in zip(cluster.daemons, scenario.skews):
        daemon.environment = Clock.skewed(skew)
    return cluster


def run_round(scenario, godwit, directory=None, is_verbose=False):
    """Runs one round and returns its Report. Keeps the logs and the stores unless it passed."""
    home = tempfile.mkdtemp(prefix=f"godwit-guarantees-{scenario.seed}.", dir=directory)
    cluster = make_cluster(scenario, godwit, home, is_verbose)
    try:
        initial = prefill(cluster.stores[NAMES[0]]) if scenario.is_prefilled else {}
        if not cluster.start():
            raise RuntimeError("the daemons did not start")
        kind = VersionsRound if scenario.has_versions else GuaranteesRound
        kind = ProtectionsRound if scenario.has_protections else kind
        round_ = kind(cluster, scenario.seed, scenario.plan, initial)
        round_.run()
        report = report_round(scenario, round_)
    except Exception:
        report = Report("ERROR", f"ERROR   {scenario}\n{traceback.format_exc()}")
    finally:
        cluster.close()
    if report.verdict == "passed":
        shutil.rmtree(home)
    else:
        pathlib.Path(home, "report.txt").write_text(report.text, encoding="utf-8")
        report.text += f"\nThe report, the logs and the stores are in {home}"
    return report


def report_round(scenario, round_):
    cluster, outcomes = round_.cluster, round_.outcomes()
    status = cluster.status() or {}
    verdict = "FAILED" if cluster.violations else "passed"
    lines = [f"{verdict}  {scenario}  in {cluster.now():.0f} s; {outcomes.total()} operations, "
             f"{outcomes[Outcome.UNKNOWN]} failed; epoch {status.get('epoch', 'unknown')}"]
    for message, history in cluster.violations:
        lines.append("\n    ".join(["\n" + message, *history]))
    if cluster.violations:
        lines.append("\n    ".join(["\nEvents:", *cluster.events]))
    known = ("G1", "G2", "unreadable", "diverged", "direct write lost", "version lost",
             "locked version removed", "deleted version returned", "deleted subject returned",
             "subject lost", "object lock lost", "no single latest version")
    labels = {message.partition(":")[0] for message, _ in cluster.violations}
    return Report(verdict, "\n".join(lines),
                  frozenset(label if label in known else "other" for label in labels),
                  outcomes.total())


def main(arguments):
    options = parse_options(arguments)
    reports = []
    pool = ProcessPoolExecutor(options.jobs)
    try:
        scenarios = [choose_scenario(options.seed + i, options) for i in range(options.rounds)]
        if options.databases:
            scenarios = map(with_databases, scenarios)
        seeds = {pool.submit(run_round, each, options.godwit, options.dir, options.verbose):
                 each.seed for each in scenarios}
        for done in as_completed(seeds):
            reports.append(done.result())
            print(reports[-1].text, flush=True)
            if reports[-1].verdict != "passed":
                print(f"To repeat this round, add: --rounds 1 --seed {seeds[done]}\n", flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    verdicts = collections.Counter(report.verdict for report in reports)
    labels = collections.Counter(label for report in reports for label in report.labels)
    kinds = ", ".join(f"{label}: {count}" for label, count in sorted(labels.items()))
    print(f"{len(reports)} rounds, {sum(report.operations for report in reports)} operations: "
          f"{verdicts['passed']} passed, {verdicts['FAILED']} failed"
          f"{f' ({kinds})' if kinds else ''}, {verdicts['ERROR']} errors of the test itself")
    return 1 if verdicts["FAILED"] else 2 if verdicts["ERROR"] else 0


def parse_options(arguments):
    description, _, examples = __doc__.partition("examples:")
    parser = argparse.ArgumentParser(prog="python3 tests/chaos guarantees", description=description,
                                     epilog="examples:" + examples,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("godwit", type=os.path.abspath, help="path of the godwit binary")
    add("--rounds", type=int, default=8, metavar="N")
    add("--jobs", type=int, default=1, metavar="N", help="number of concurrent rounds")
    add("--seed", type=int, default=1, metavar="N", help="first seed; each round adds 1")
    add("--partial", action="store_true",
        help="inject hung, slow, failing, full and throttling stores, and one-way partitions")
    add("--versions", action="store_true",
        help="check S3 versioning and object lock instead of G1 and G2")
    add("--protections", action="store_true",
        help="check buckets, versions, locks and access keys; half of the rounds use async mode")
    add("--witness", action="store_true",
        help="use two sites, a witness in MinIO, and on_insufficient_acks = degrade")
    add("--databases", action="store_true",
        help="keep the catalogs in PostgreSQL, and also crash or freeze one database")
    add("--daemons", type=int, choices=(1, 3), help="three daemons also run etcd")
    add("--mode", choices=("sync", "semi_sync", "async"), help="async needs --protections")
    add("--round-trip", type=int, metavar="MS", help="latency between the regions")
    add("--plan", type=runner.parse_plan, metavar="START:FAULT:SECONDS,...")
    add("--dir", metavar="DIR", help="parent of the temporary directories")
    add("-v", "--verbose", action="store_true", help="print events as they occur")
    options = parser.parse_args(arguments)
    if options.mode == "async" and not options.protections:
        parser.error("--mode async needs --protections")
    if options.witness and (options.partial or options.daemons):
        parser.error("--witness excludes --partial and --daemons")
    return options
