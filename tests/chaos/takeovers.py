"""Checks G1 and G2 while the nodes of a region take shards over, with default timeouts.

Ten consecutive seeds (0 to 9, 10 to 19, ...) share one cluster, and cover every fault.
Exit codes: 0 passed, 1 found a violation, 2 the test itself failed.
"""
import argparse
import collections
import contextlib
import http.client
import itertools
import os
import random
import re
import shutil
import signal
import tempfile
import time
import traceback
import urllib.parse
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor

from chaos.cluster import SECRET_KEY
from chaos.events import check_events
from chaos.gateway_clients import REFUSALS, field, sign
from chaos.guarantees import RegisterClient
from chaos.load import Load, name_of
from chaos.stores import read_file
from support.daemon import CONNECTION_ERRORS
from support.gateway import client_of
from support.linearizability import Kind, Outcome, check_failed_writes, check_linearizable
from support.minio import Minio
from support.relay import Relay
from support.sharded import ShardedGroup
from support.wait import eventually
from support.webhook import Webhook, rule, subscribe

SINGLE_NODE_FAULTS = ("kill", "freeze", "terminate", "cut_from_etcd", "lose_port")
FAULTS = (*SINGLE_NODE_FAULTS, "freeze", "two_owners", "etcd", "database", "region")
ROTATION = 1.5  # Seconds until a new key replaces the older of a shard's two hot keys.
RECOVERY = 100  # Seconds. Longer than late_write_window plus a health check interval.


def wait(check):
    return eventually(check, timeout=RECOVERY, interval=0.3, ignoring=CONNECTION_ERRORS)


class ShardClient(RegisterClient):
    """Uses one shard through random nodes. Its keys have the form BUCKET/NAME."""

    count, max_pause = 12, 0.8

    def choose(self):
        cluster, dice = self.cluster, self.rng.random()
        self.home = self.rng.choice([name for name in cluster.names if name not in cluster.avoided])
        seed, number = self.name.split("-")
        stem = f"{cluster.buckets[int(number) % cluster.shards]}/{seed}-"
        oldest = int((cluster.now() - self.began) / ROTATION)
        key = f"{stem}{oldest + self.rng.randrange(2)}"
        if self.failed_key and dice < 0.7:  # This write must prevail over the failed write (G2).
            self.update(self.failed_key, Kind.PUT)
        elif dice < 0.1:
            self.read(f"{stem}{self.rng.randrange(oldest + 1)}")
        elif dice < 0.4:
            self.read(key)
        elif dice < 0.8:
            self.update(key, Kind.PUT if dice < 0.7 else Kind.DELETE)
        else:
            self.update_conditionally(key)

    def send(self, region, method, key, query=(), body=None, headers=()):
        host = f"127.0.0.1:{self.cluster.nodes[self.cluster.names.index(region)].s3_port}"
        query = urllib.parse.urlencode(sorted(dict(query).items()))
        headers = sign(method, f"/{key}", query, {"host": host, **dict(headers)})
        start = self.cluster.now()
        try:
            with contextlib.closing(http.client.HTTPConnection(host, timeout=40)) as connection:
                connection.request(method, f"/{key}?{query}".rstrip("?"), body, headers)
                response = connection.getresponse()
                status, body = response.status, response.read()
        except ConnectionRefusedError:
            raise  # Nothing was sent, so act() records no operation.
        except CONNECTION_ERRORS:
            return start, self.cluster.now(), None
        if "x-godwit-absent" in response.headers:  # A conditional delete has found no object.
            status, body = 404, b"<Code>NoSuchKey</Code>"
        if 300 <= status < 500 and field("Code", body) not in REFUSALS:
            self.cluster.violation(f"{region} refused {method} {key} at {start:.2f}: {body}")
        return start, self.cluster.now(), (status, response.headers, body)


class TakeoverCluster(ShardedGroup):
    """Three nodes in fra, and one or two other regions. `number` chooses the settings."""

    def __init__(self, binary, home, number, is_verbose=False):
        self.mode = ("semi_sync", "sync", "semi_sync", "async", "sync")[number % 5]
        self.round_trip, self.has_versions = (0, 70, 0, 230)[number % 4], number % 3 == 1
        self.relays, self.avoided, self.buckets = {}, (), []
        self.violations, self.events = [], []
        self.is_verbose, self.began = is_verbose, time.monotonic()
        self.webhook, self.has_events = Webhook(), number % 3 != 0
        self.webhook.accepts = lambda record: random.random() < 0.9
        super().__init__(
            binary, home, nodes=3, others=("nyc",) if number % 3 == 2 else ("nyc", "sgp"),
            group=f'mode = "{self.mode}"\nfailover_cooldown = "1s"\nmax_failovers_per_day = 1000',
            extra=f'[s3.keys.key]\nsecret_key = "{SECRET_KEY}"\nall = ["*"]\n{self.webhook.section}')
        self.enter_context(self.webhook)
        self.names = [node.name for node in self.nodes]
        self.store = client_of(self.minio.url, Minio.ACCESS_KEY, Minio.SECRET_KEY)
        # GatewayClient reads these attributes of a Cluster.
        self.options = argparse.Namespace(topology="primary_replica")
        self.daemons, self.may_inject = [self], FAULTS.__contains__

    def __str__(self):
        return (f"{self.mode:9} {len(self.others) + 1} regions {self.round_trip:3} ms"
                + " versioned" * self.has_versions + " events" * self.has_events)

    def url_of(self, node, seen_from):
        """Puts a relay before each node of fra, between that node and etcd, and between distant regions."""
        url = super().url_of(node, seen_from)
        is_near = node is seen_from or seen_from in self.fra and node in (None, *self.fra)
        # Other regions read an owner's URL from etcd, so a node of fra announces its relay. Tunnels
        # within fra therefore have the latency too.
        round_trip = self.round_trip if node in self.fra or not is_near else 0
        if not round_trip and (node or seen_from) not in self.fra:
            return url
        link = node or ("etcd", seen_from)
        if link not in self.relays:
            self.relays[link] = self.enter_context(Relay(url, round_trip=round_trip / 1000))
        return self.relays[link].endpoint

    def start(self):
        for node in self.nodes:
            node.launch()
        self.wait_settled(interval=0.4)
        self.buckets, s3 = self.create_buckets(), self.fra[0].s3()
        for bucket in self.buckets * self.has_versions:
            s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        for bucket in self.buckets * self.has_events:
            subscribe(s3, bucket, rule())
            for client in (node.s3() for node in self.others):
                wait(lambda: "QueueConfigurations" in
                     client.get_bucket_notification_configuration(Bucket=bucket))
        return self

    def now(self):
        return time.monotonic() - self.began

    def log(self, text):
        self.events.append(f"{self.now():.2f} ({time.strftime('%T', time.gmtime())}) {text}")
        if self.is_verbose:
            print(self.events[-1], flush=True)

    def violation(self, message, history=()):
        lines = map(str, sorted(history, key=lambda operation: operation.start))
        self.violations.append("\n    ".join([message, *lines]))

    def wait_for_shards(self, node, condition):
        """Waits until `node` reports that every shard is served and satisfies `condition`."""
        def served_shards():
            shards = node.status()["shards"]
            assert all(shard["primary"] and condition(shard) for shard in shards), shards
            return shards

        return wait(served_shards)

    def epochs(self):
        return [shard["epoch"] for shard in self.wait_for_shards(self.fra[0], bool)]

    def inject(self, fault, rng):
        """Injects a fault and ends it. Returns the nodes that need a restart."""
        victim, second, survivor = rng.sample(self.fra, 3)  # Each node owns a shard.

        def wait_for_takeover(*lost):
            self.avoided = [node.name for node in lost if fault not in ("cut_from_etcd", "lose_port")]
            names = [node.name for node in lost]
            self.wait_for_shards(survivor, lambda shard: shard["owner"] not in names)
            self.log(f"the shards of {', '.join(names)} were taken over")
            time.sleep(1)
            self.avoided = ()
            time.sleep(0.4)  # Queues requests at a frozen owner, whose cache is now stale.

        stopped = {"kill": [victim], "two_owners": [second], "region": self.fra}.get(fault, [])
        for node in stopped:
            node.kill()
        if fault == "kill":
            wait_for_takeover(victim)
        elif fault in ("freeze", "two_owners"):
            with victim.frozen():
                wait_for_takeover(victim, *stopped)
        elif fault == "terminate":
            victim.send_signal(signal.SIGTERM)
            wait(lambda: not victim.is_running())
            assert victim.wait_exit() == 0, f"{victim.name} failed to stop cleanly"
            wait_for_takeover(victim)
            stopped = [victim]
        elif fault in ("cut_from_etcd", "lose_port"):
            relay = self.relays[victim if fault == "lose_port" else ("etcd", victim)]
            rng.choice([relay.cut, relay.hang])()
            wait_for_takeover(victim)
            relay.heal()
        elif fault == "region":
            self.wait_for_shards(self.others[0], lambda shard: shard["primary"] != "fra")
            time.sleep(1.5)
        else:
            server = self.etcd if fault == "etcd" else self.database
            server.kill() if fault == "etcd" else server.stop(signal.SIGQUIT)
            time.sleep(rng.uniform(0, 4))
            server.start()
        return stopped

    def recover(self):
        """Waits until the shards are balanced, and fra is the healthy primary of each shard.

        Does not wait for `caught_up`, which a write in doubt delays by late_write_window.
        """
        def has_recovered():
            status = self.fra[0].status()
            shards = status["shards"]
            assert status["primary_health"] == "healthy", status
            assert {shard["owner"] for shard in shards} == {node.name for node in self.fra}, shards
            if all(shard["primary"] == "fra" for shard in shards):
                return True
            self.log("switching back")
            self.fra[0].run("switchover", "--back", "--yes")
            return False

        wait(has_recovered)

    def stored_values(self, key):
        bodies = {node.name: read_file(self.home / node.name / key) for node in self.others}
        try:
            bodies["fra"] = self.store.get_object(Bucket=Minio.BUCKET, Key=key)["Body"].read()
        except self.store.exceptions.NoSuchKey:
            bodies["fra"] = None
        return {name: name_of(body) for name, body in bodies.items()}

    def check_final_values(self, load):
        """Reads every key, and waits until every store holds the value that was read."""
        def check(number, key):
            def stores_agree():
                read = ShardClient(load, f"final-{number}").read(key)
                stored = self.stored_values(key)
                assert read.outcome is Outcome.OK, f"unreadable: {read}"
                assert set(stored.values()) == {read.value}, f"diverged: {read}, but {stored}"
                return True

            wait(stores_agree)

        with ThreadPoolExecutor(8) as pool:
            list(pool.map(check, itertools.count(), list(load.history)))

    def has_delivered_events(self):
        for node in self.nodes:
            metrics = node.request("GET", "/metrics")[1].decode()
            waiting = re.findall(r"(?m)^godwit_s3_events_waiting{.*} [^0].*", metrics)
            assert not waiting, f"undelivered events at {node.name}: {waiting}"
        return True

    def run_round(self, seed, fault):
        """Returns a one-line summary. Adds to `violations`."""
        self.began, self.events, rng = time.monotonic(), [], random.Random(seed)
        load = Load(self, seed, None, ShardClient)
        before = after = self.epochs()
        try:
            with load:
                time.sleep(rng.uniform(1, 2))
                self.log(f"seed {seed}: {fault} begins")
                for node in self.inject(fault, rng):
                    node.launch()
                self.log(f"{fault} has ended")
                time.sleep(2)  # The load continues while the shards are balanced again.
            self.recover()
            self.log("the group has recovered")
            after = self.epochs()
            self.check_final_values(load)
            if self.has_events:
                wait(self.has_delivered_events)
                for key, history in load.history.items():
                    records = self.webhook.events_of(*key.split("/"))
                    for problem in check_events(records, history, self.mode == "async" and after != before):
                        self.violation(f"events: {problem}", history)
            self.check_logs()
        except AssertionError as error:
            self.violation(str(error))
        for node in self.nodes:
            if not node.is_running():
                self.violation(f"{node.name} has exited with {node.process.returncode}")
        if fault in SINGLE_NODE_FAULTS and after != before:
            self.violation(f"the fault of one node changed the epochs from {before} to {after}")
        if self.mode != "async" or after == before:  # A failover may lose async writes.
            for history in load.history.values():
                for found in [*check_linearizable(history), *check_failed_writes(history)[:1]]:
                    self.violation(str(found), history)
        outcomes = [each.outcome for history in load.history.values() for each in history]
        return (f"seed {seed:<3} {fault:13} {self}  in {self.now():.0f} s; {len(outcomes)} "
                f"operations, {outcomes.count(Outcome.UNKNOWN)} failed; epochs {after}")


def run_rounds(godwit, seeds, is_verbose):
    """Runs seeds that share a cluster, which is replaced after a failure. Returns the verdicts."""
    number, verdicts = seeds[0] // len(FAULTS), []
    faults = random.Random(number).sample(FAULTS, len(FAULTS))
    while remaining := seeds[len(verdicts):]:
        home = tempfile.mkdtemp(prefix=f"godwit-takeovers-{remaining[0]}.")
        try:
            with TakeoverCluster(godwit, home, number, is_verbose) as cluster:
                cluster.start()
                for seed in remaining:
                    summary = cluster.run_round(seed, faults[seed % len(FAULTS)])
                    verdicts.append("FAILED" if cluster.violations else "passed")
                    print(f"{verdicts[-1]}  {summary}", flush=True)
                    if cluster.violations:
                        print(*cluster.violations, *cluster.events, sep="\n")
                        break
        except Exception:
            verdicts.append("ERROR")
            traceback.print_exc()
        if verdicts[-1] == "passed":
            shutil.rmtree(home)
        else:
            print(f"The logs and the stores are in {home}", flush=True)
    return verdicts


def main(arguments):
    parser = argparse.ArgumentParser(prog="python3 tests/chaos takeovers", description=__doc__)
    add = parser.add_argument
    add("godwit", type=os.path.abspath, help="path of the godwit binary")
    add("--rounds", type=int, default=10, metavar="N")
    add("--jobs", type=int, default=1, metavar="N", help="number of concurrent clusters")
    add("--seed", type=int, default=0, metavar="N", help="first seed; each round adds 1")
    add("-v", "--verbose", action="store_true", help="print events as they occur")
    options = parser.parse_args(arguments)
    seeds = range(options.seed, options.seed + options.rounds)
    pool = ProcessPoolExecutor(options.jobs)
    try:
        runs = [pool.submit(run_rounds, options.godwit, list(batch), options.verbose)
                for _, batch in itertools.groupby(seeds, lambda seed: seed // len(FAULTS))]
        verdicts = collections.Counter(verdict for run in runs for verdict in run.result())
    finally:
        pool.shutdown(cancel_futures=True)
    print(f"{options.rounds} rounds: {verdicts['passed']} passed, {verdicts['FAILED']} failed, "
          f"{verdicts['ERROR']} errors of the test itself")
    return 1 if verdicts["FAILED"] else 2 if verdicts["ERROR"] else 0
