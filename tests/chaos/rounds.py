"""A round: run the load and the faults, wait for recovery, then check all recorded responses."""
import contextlib
import json
import math
import random
import re
import threading
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from chaos.checker import Operation, check
from chaos.cluster import NAMES
from chaos.faults import FAULTS, send_command
from chaos.load import COLD, HOT, Client, Load, name_of
from chaos.older_versions import Snapshot
from support.daemon import GROUP
from support.wait import eventually

DETECTION_TIME = 4  # Seconds for several health checks, which detect a replaced store.
INSTALL_TIME = 60  # Seconds until the bodies of applied writes are in their final places.
SWEEP_TIME = 20  # Seconds from the start of a sweep until all expired versions are deleted.


class Round:
    client = Client
    claim = {}  # Extra Operation fields for the reads that check_claims() records.

    def __init__(self, cluster, seed, plan, initial):
        """`plan` is a list of (start, fault, seconds). `initial` holds the value of each key."""
        self.cluster, self.options, self.plan = cluster, cluster.options, plan
        self.rng = random.Random(f"{seed} round")
        # Reads help the daemon to detect faults, so some rounds have no reads.
        self.reads = self.options.reads
        if self.reads is None:
            self.reads = self.rng.choice([0, 40])
        self.seed, self.load = seed, Load(cluster, seed, self.reads, self.client)
        for store in cluster.stores.values():
            store.quiesce = self.quiesce
        # Effects of the faults, which the checks take into account.
        self.lost = set()               # See checker.check.
        self.replaced = set()           # Stores whose contents were temporarily replaced.
        self.last_replaced = -math.inf  # When the last store fault ended.
        self.paused = set()
        self.rolled_back = -math.inf    # When a data_dir was rolled back.
        self.restored = -math.inf       # When a data_dir was rolled back while targets lagged.
        self.emptied = -math.inf        # When a store may have lost data that only it held.
        self.recovered = math.inf       # When the group was in sync after the last fault.
        self.pauses = []                # See causality.Excuses.
        self.quiesce_lock, self.is_quiesced = threading.RLock(), False
        self.faulty_stores, self.lock = set(), threading.Lock()
        for key, value in initial.items():
            if value is not None:
                before = cluster.now()
                self.load.record(key, Operation("put", value, before, before,
                                                details={"by": "last round"}))

    def run(self):
        """Runs the round and returns the final value of each key."""
        # The load stops early at random, so that some faults end on an idle group.
        end = self.cluster.now() + self.options.load
        last_write = end - self.options.load * self.rng.uniform(0, 0.5)
        with ThreadPoolExecutor(len(self.plan)) as pool, self.load:
            faults = [pool.submit(self.inject, number, *each)
                      for number, each in enumerate(self.plan)]
            while self.cluster.now() < end or not all(fault.done() for fault in faults):
                time.sleep(self.rng.uniform(0.7, 1.7))
                self.check_daemons_live()
                self.check_claims()
                if self.cluster.now() > last_write:
                    self.load.stop()
        for fault in faults:
            fault.result()  # Raises any exception from the fault's own code.
        for name in self.paused:
            send_command(self.cluster.daemon_of(name), f"targets/{name}/resume")
        self.wait_for_recovery()
        values = self.check_stores()
        self.check_history()
        if self.options.gateway:
            self.check_etags(values)
        if self.options.keep_versions:
            self.check_versions(values)
        return values

    def inject(self, number, start, name, seconds):
        time.sleep(start)
        FAULTS[name].run(self, seconds, random.Random(f"{self.seed} fault {number}"))

    @contextlib.contextmanager
    def claim_store(self, name):
        """Reserves a store for one fault. Yields False if a fault already affects any store."""
        with self.lock:
            claimed = not self.faulty_stores
            if claimed:
                self.faulty_stores.add(name)
        try:
            yield claimed
        finally:
            if claimed:
                self.faulty_stores.discard(name)

    @contextlib.contextmanager
    def quiesce(self):
        """Pauses the clients and waits until all stores have caught up. Reentrant."""
        with self.quiesce_lock:
            if self.is_quiesced:
                yield
                return
            try:
                self.load.hold(timeout=60)
                self.wait_until_quiesced()
                self.is_quiesced, self.emptied = True, self.cluster.now()
                yield
            finally:
                self.is_quiesced = False
                self.load.release()

    def wait_until_quiesced(self, *, check_daemons=False):
        """Waits until all stores have caught up. Records a violation on timeout."""
        def all_caught_up():
            if check_daemons:
                self.check_daemons_live()
            status = self.cluster.status()
            assert status and is_settled(status, self.cluster.names), json.dumps(status)
            return True

        try:
            eventually(all_caught_up, timeout=self.options.recovery, interval=0.1)
        except AssertionError as error:
            self.cluster.violation(str(error))

    def check_daemons_live(self):
        for daemon in self.cluster.daemons:
            if not daemon.lock.acquire(blocking=False):
                continue  # A fault has stopped this daemon on purpose.
            try:
                if not daemon.node.is_running():
                    self.cluster.violation(
                        f"{daemon} crashed with exit code {daemon.node.process.returncode}")
                    daemon.start()
            finally:
                daemon.lock.release()

    def check_claims(self):
        """Pauses the clients and reads each target that the daemon reports as caught up."""
        if self.load.hold(timeout=2.5):
            begin = self.cluster.now()
            status = self.cluster.status(timeout=3)
            for name in self.caught_up(status) if status else ():
                store = self.cluster.stores[name]
                keys = [] if store.kind == "rocksdb" else HOT + COLD
                contents = {key: store.read(key) for key in keys}
                if name in self.replaced:  # A fault may have started during the reads above.
                    continue
                for key, body in contents.items():
                    self.load.record(key, Operation(
                        "read", name_of(body), begin, self.cluster.now(),
                        **self.claim, store=name, details={"in": name, "claimed": "caught up"}))
        self.load.release()

    def caught_up(self, status):
        targets = [] if status["in_doubt"] else status["targets"]
        lagging = {target["name"] for target in targets
                  if not target["caught_up"] or target["lag_ms"] or target["tasks"]}
        return sorted({target["name"] for target in targets} - lagging)

    def wait_for_recovery(self):
        """Waits until the group has recovered without help from an operator.

        First waits for in-flight writes that a restored data_dir has no record of, and gives the
        daemon time to detect a replaced store.
        """
        quiet = max(self.rolled_back + self.options.window, self.last_replaced) + DETECTION_TIME
        time.sleep(max(0, quiet - self.cluster.now()))
        begin = self.cluster.now()
        self.wait_until_quiesced(check_daemons=True)
        self.recovered = self.cluster.now()
        self.cluster.log(f"waited {self.cluster.now() - begin:.1f} s for recovery")

    def check_stores(self):
        """Checks that all stores and the daemons agree, and returns the value of each key."""
        values, different = {}, []
        for number, key in enumerate(HOT + COLD):
            begin = self.cluster.now()
            daemon = self.cluster.daemons[number % len(self.cluster.daemons)]
            status, _, body = daemon.request("GET", f"{GROUP}/objects/{key}")
            value = {200: name_of(body), 404: None}.get(status, f"error {body}")
            values[key] = value
            self.load.record(key, Operation("read", value, begin, self.cluster.now(), final=True,
                                            details={"by": "the final check"}))
            self.wait_for_primary(key, value)
            contents = {name: name_of(self.cluster.read_store(name, key))
                        for name in self.cluster.stores}
            if set(contents.values()) != {value}:
                different.append((
                    key, f"{key}: the daemon reads {value}, the stores have {contents}"))
        if different:
            key, first = different[0]
            self.cluster.violation(
                f"all targets are reported as caught up, but {len(different)} keys differ; {first}",
                self.format_history(key))
        for store in self.cluster.stores.values():
            unexpected = [] if store.kind != "file" else [
                name for name in store.files() if not re.fullmatch(r"(hot|cold)/\d+", name)]
            if unexpected:
                self.cluster.violation(f"{store.name} has unexpected files: {unexpected[:5]}")
        return values

    def wait_for_primary(self, key, value):
        """Waits for the primary's own plain object, about which `caught_up` says nothing."""

    def check_etags(self, values):
        """Checks the ETags in every store, including stores that served no S3 client."""
        for name in NAMES:
            _, _, page = self.cluster.daemon_of(name).request("GET", f"{GROUP}/objects?from={name}")
            listed = {each["key"]: each["etag"] for each in json.loads(page)["objects"]}
            for key, value in values.items():
                if value:
                    self.cluster.check_etag(f"{key} in {name}", value, listed.get(key))

    def check_history(self):
        lost = self.lost | ({"catalog"} if self.restored > -math.inf else set())
        set_aside = self.set_aside() if "primary" in lost and self.may_have_conflicts() else None
        for key, history in self.load.history.items():
            violations, excused = check(history, lost, set_aside)
            if excused:
                self.load.counts["reads excused by a loss"] += excused
            violations = [each for each in violations
                          if not self.is_from_replaced_store(each.read)]
            for each in violations[:1]:
                self.report_violation(key, each)

    def report_violation(self, key, violation):
        self.cluster.violation(
            f"{key}: {violation.message}\n  read   {violation.read}\n  other  {violation.other}",
            self.format_history(key))

    def is_from_replaced_store(self, read):
        """Returns true if a read may have come from a replaced target.

        The daemon detects a replaced target at the next health check, not on every read.
        """
        # The response does not name the store ("from" is None) if the object was not found.
        return (not read.strict and "preference" in read.details and bool(self.replaced)
                and read.details["from"] in {None, *self.replaced})

    def spares(self, store):
        """Returns (key, value, size) of the store's bodies that are not under their keys' names."""
        histories = [*self.load.history.items(), *self.cluster.versions.changes.items()]
        keys = {each.value: key for key, history in histories for each in history if each.kind == "put"}
        bodies = self.cluster.read_prefix(store, ".godwit/bodies/").values()
        return {(keys[value], value, len(body)) for body in bodies if (value := name_of(body)) in keys}

    def review_items(self):
        """Returns (key, size) of the archived puts."""
        found = set()
        for daemon in self.cluster.daemons:
            after = ""
            while items := daemon.node.get_json(f"{GROUP}/review?limit=1000&start_after={after}")["items"]:
                found |= {(item["key"], item["size"]) for item in items
                          if item["kind"] in ("conflict", "set_aside") and item["size"]}
                after = urllib.parse.quote(items[-1]["id"], safe="")
        return found

    def losers(self):
        """Returns (key, value) of the spares that have the key and the size of a review item."""
        items, losers = self.review_items(), set()

        def all_have_spares():
            matches = {(key, value, size) for store in NAMES for key, value, size in self.spares(store)
                       if (key, size) in items}
            losers.update((key, value) for key, value, _ in matches)
            return items == {(key, size) for key, _, size in matches}

        # A small body leaves the log a moment later. A failover can leave an item without a body.
        with contextlib.suppress(AssertionError):
            eventually(lambda: not items or all_have_spares(), timeout=INSTALL_TIME, interval=0.5)
        return losers

    def set_aside(self):
        """Returns the archived values, and those whose archive a fault may have destroyed."""
        return {value for _, value in self.losers()} | {
            each.value for history in self.load.history.values() for each in history
            if each.kind == "put" and each.begin < self.emptied}

    def listed_versions(self, store):
        """Returns (key, value) of the older versions that the daemon lists, and reads from `store`."""
        node, found = self.cluster.daemon_of(store).node, set()
        for key in HOT + COLD:
            for version in node.get_json(f"{GROUP}/versions?key={key}")["versions"]:
                if "replaced" in version:
                    query = urllib.parse.urlencode({"version": version["id"], "from": store})
                    status, body = node.request("GET", f"{GROUP}/objects/{key}?{query}")
                    if status == 200:
                        found.add((key, name_of(body)))
        return found

    def older_versions(self, store, values, losers):
        """Returns (key, value) of the listed versions, and of the replaced puts that still take space."""
        versions = self.cluster.versions
        acknowledged = {(key, each.value) for key, changes in versions.changes.items()
                        for each in changes if each.outcome == "done"}
        replaced = acknowledged - set(values.items()) - losers - versions.losers
        return self.listed_versions(store) | (replaced & {each[:2] for each in self.spares(store)})

    def snapshot(self, values, losers=frozenset()):
        begin = self.cluster.now()
        older = {store: self.older_versions(store, values, losers) for store in NAMES}
        if self.options.topology != "primary_replica":  # Each store keeps only what it has replaced.
            older = {"any store": set().union(*older.values())}
        snapshot = Snapshot(begin, self.cluster.now(), values, older, losers)
        self.cluster.versions.observe(snapshot)
        return snapshot

    def may_have_conflicts(self):
        return True

    def check_versions(self, values):
        versions = self.cluster.versions
        versions.add(self.load.history)
        if self.may_have_conflicts():
            versions.losers_lost = max(versions.losers_lost, self.emptied)
        snapshot = self.snapshot(values, self.losers())
        self.load.counts["older versions due"] = len(versions.due(snapshot))
        self.report_versions([*versions.lost(snapshot), *versions.unexpected(snapshot)])
        self.check_expiry(snapshot)

    def check_expiry(self, snapshot):
        """Checks that the next sweep deletes expired versions. A fault may have prevented the last
        sweep.
        """
        since = snapshot.begin
        overdue = [*self.cluster.versions.overdue(snapshot, since)]

        def is_swept():
            overdue[:] = self.cluster.versions.overdue(self.snapshot(snapshot.current), since)
            return not overdue

        if overdue:
            with contextlib.suppress(AssertionError):
                timeout = self.options.keep_versions / 10 + SWEEP_TIME
                eventually(is_swept, timeout=timeout, interval=2)
        self.report_versions(overdue)

    def check_all_versions_expire(self, values):
        """After the last round, waits out the retention period and checks that no version remains.
        """
        if self.options.keep_versions:
            time.sleep(self.options.keep_versions)
            self.check_expiry(self.snapshot(values))

    def report_versions(self, problems):
        for key, message in problems[:1]:
            lines = sorted(self.cluster.versions.changes[key], key=lambda each: each.begin)
            for store in NAMES:
                kept = sorted(value for of, value, _ in self.spares(store) if of == key)
                lines.append(f"{store} keeps {', '.join(kept)}")
            self.cluster.violation(f"{len(problems)} older versions are wrong; {key}: {message}",
                                   [*map(str, lines)])

    def format_history(self, key):
        return [str(each) for each in sorted(self.load.history[key], key=lambda each: each.begin)]


class RoamingClient(Client):
    """Sends each request to a random daemon of a group with a primary."""

    def request(self, method, key, query, body=None, store=None):
        return super().request(method, key, query, body, self.rng.choice(NAMES))


class PrimaryRound(Round):
    """A round for a group with a primary."""
    client, claim = RoamingClient, {"strict": False}

    def run(self):
        self.epoch = self.cluster.status()["epoch"]
        return super().run()

    def check_history(self):
        status = self.cluster.status()
        self.load.counts["moves"] = status["epoch"] - self.epoch if status else 0
        if self.options.nodes and self.load.counts["moves"]:
            self.lost.add("primary")
        super().check_history()

    def wait_for_primary(self, key, value):
        with contextlib.suppress(AssertionError):  # The caller reports the difference.
            eventually(lambda: name_of(self.cluster.read_store(self.cluster.primary, key)) == value,
                       timeout=max(0, self.recovered + INSTALL_TIME - self.cluster.now()))

    def may_have_conflicts(self):
        return self.load.counts["moves"] > 0 or self.rolled_back > -math.inf


def is_settled(status, names):
    stores = {target["name"] for target in status["targets"]} | {status["primary"]} - {"", None}
    return not status["in_doubt"] and len(stores) == len(names) and all(
        target["caught_up"] and not target["lag_ms"] and target["state"] == "active"
        and target["standing"] == "in_sync" for target in status["targets"])
