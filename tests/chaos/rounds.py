"""One round: load and faults, then the faults end, and every answer is checked."""
import contextlib
import json
import math
import random
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from checker import Operation, check
from cluster import GROUP, NAMES
from faults import FAULTS, order
from load import COLD, HOT, Client, Load, name_of
from older_versions import Snapshot

LOOKS = 4  # seconds in which a store is looked at a few times, and found to be not the same
EXPIRY = 20  # seconds from the begin of a sweep until all stores have removed what was overdue


class Round:
    client = Client  # the class of its clients
    claim = {}       # of the reads that check a target which is said to be caught up: see Operation

    def __init__(self, cluster, seed, plan, initial):
        """`plan`: (start, fault, seconds) each. `initial`: the values of all keys, by key."""
        self.cluster, self.options, self.plan = cluster, cluster.options, plan
        self.chance = random.Random(f"{seed} round")
        # Reads notice much; so in some rounds there are none.
        self.reads = self.options.reads if self.options.reads is not None else self.chance.choice([0, 40])
        self.seed, self.load = seed, Load(cluster, seed, self.reads, self.client)
        for store in cluster.stores.values():
            store.at_rest = self.at_rest
        # What the faults did, for a fair judgement.
        self.lost = set()       # see checker.check
        self.replaced = set()   # stores that were not the same for a while
        self.last_replaced = -math.inf  # when the last of them was well again
        self.paused = set()
        self.set_back = -math.inf  # when the data_dir was
        self.restored = -math.inf  # the same, while targets lacked something
        self.emptied = -math.inf   # when a store may have lost what it alone had
        self.pauses = []           # see causality.Excuses
        self.resting, self.is_at_rest = threading.RLock(), False
        self.away, self.lock = set(), threading.Lock()
        for key, value in initial.items():
            if value is not None:
                before = cluster.now()
                self.load.record(key, Operation("put", value, before, before, note={"by": "last round"}))

    def run(self):
        """Returns the values of all keys."""
        # Some faults end when nobody writes any more.
        end = self.cluster.now() + self.options.load
        last_write = end - self.options.load * self.chance.uniform(0, 0.5)
        with ThreadPoolExecutor(len(self.plan)) as pool, self.load:
            faults = [pool.submit(self.inflict, number, *each) for number, each in enumerate(self.plan)]
            while self.cluster.now() < end or not all(fault.done() for fault in faults):
                time.sleep(self.chance.uniform(0.7, 1.7))
                self.check_daemons_live()
                self.check_claims()
                if self.cluster.now() > last_write:
                    self.load.stop()
        for fault in faults:
            fault.result()  # raises what went wrong with the test itself
        for name in self.paused:
            order(self.cluster.daemon_of(name), f"targets/{name}/resume")
        self.wait_for_recovery()
        values = self.check_stores()
        self.check_history()
        if self.options.gateway:
            self.check_etags(values)
        if self.options.keep_versions:
            self.check_versions(values)
        return values

    def inflict(self, number, start, name, seconds):
        time.sleep(start)
        FAULTS[name].run(self, seconds, random.Random(f"{self.seed} fault {number}"))

    @contextlib.contextmanager
    def take_store(self, name):
        """False where another store is away: then this one must stay."""
        with self.lock:
            taken = not self.away
            if taken:
                self.away.add(name)
        try:
            yield taken
        finally:
            if taken:
                self.away.discard(name)

    @contextlib.contextmanager
    def at_rest(self):
        """Clients wait, and all stores have everything. It may be asked for once more within."""
        with self.resting:
            if self.is_at_rest:
                yield
                return
            try:
                self.load.hold(patience=60)
                self.wait_for_rest()
                self.is_at_rest, self.emptied = True, self.cluster.now()
                yield
            finally:
                self.is_at_rest = False
                self.load.go_on()

    def wait_for_rest(self):
        status, deadline = None, self.cluster.now() + self.options.recovery
        while self.cluster.now() < deadline:
            status = self.cluster.status()
            if status and is_at_rest(status):
                return
            time.sleep(0.1)
        self.cluster.violation(f"no rest in {self.options.recovery} s: {json.dumps(status)}")

    def check_daemons_live(self):
        for daemon in self.cluster.daemons:
            if not daemon.lock.acquire(blocking=False):
                continue  # a fault has ended it
            try:
                if not daemon.is_running():
                    self.cluster.violation(f"{daemon} died, exit code {daemon.process.returncode}")
                    daemon.start()
            finally:
                daemon.lock.release()

    def check_claims(self):
        """Has a target that is said to be caught up all that was acknowledged? Clients are held."""
        if self.load.hold(patience=2.5):
            begin = self.cluster.now()
            status = self.cluster.status(patience=3)
            for name in self.caught_up(status) if status else ():
                store = self.cluster.stores[name]
                there = {} if store.kind == "rocksdb" else {key: store.read(key) for key in HOT + COLD}
                if name in self.replaced:  # perhaps while it was read
                    continue
                for key, body in there.items():
                    self.load.record(key, Operation(
                        "read", name_of(body), begin, self.cluster.now(),
                        **self.claim, store=name, note={"in": name, "claimed": "caught up"}))
        self.load.go_on()

    def caught_up(self, status):
        targets = [] if status["in_doubt"] else status["targets"]
        behind = {target["name"] for target in targets
                  if not target["caught_up"] or target["lag_ms"] or target["tasks"]}
        return sorted({target["name"] for target in targets} - behind)

    def wait_for_recovery(self):
        """By itself. Writes that a data_dir does not know of, because it was restored, may land late too."""
        quiet = max(self.set_back + self.options.window, self.last_replaced) + LOOKS
        time.sleep(max(0, quiet - self.cluster.now()))
        begin = self.cluster.now()
        while self.cluster.now() < begin + self.options.recovery:
            self.check_daemons_live()
            status = self.cluster.status()
            if status and is_at_rest(status):
                self.cluster.log(f"recovered after {self.cluster.now() - begin:.1f} s")
                return
            time.sleep(0.3)
        self.cluster.violation(f"not recovered in {self.options.recovery} s: {json.dumps(status)}")

    def check_stores(self):
        """All are the same, and what a daemon reads. Returns that."""
        values, different = {}, []
        for number, key in enumerate(HOT + COLD):
            begin = self.cluster.now()
            daemon = self.cluster.daemons[number % len(self.cluster.daemons)]
            status, _, body = daemon.ask("GET", f"{GROUP}/objects/{key}")
            value = name_of(body) if status == 200 else None if status == 404 else f"error {body}"
            values[key] = value
            self.load.record(key, Operation("read", value, begin, self.cluster.now(), final=True,
                                            note={"by": "the last look"}))
            there = {name: name_of(self.cluster.read_store(name, key)) for name in self.cluster.stores}
            if set(there.values()) != {value}:
                different.append((key, f"{key}: the daemon reads {value}, the stores have {there}"))
        if different:
            key, first = different[0]
            self.cluster.violation(f"all is said to be well, but {len(different)} keys differ; {first}",
                                   self.story(key))
        for store in self.cluster.stores.values():
            strange = [] if store.kind != "file" else [
                name for name in store.files() if not re.fullmatch(r"(hot|cold)/\d+", name)]
            if strange:
                self.cluster.violation(f"{store.name} has files that are no objects: {strange[:5]}")
        return values

    def check_etags(self, values):
        """In each store, also in those that no S3 client has been led to."""
        for name in NAMES:
            _, _, page = self.cluster.daemon_of(name).ask("GET", f"{GROUP}/objects?from={name}")
            listed = {each["key"]: each["etag"] for each in json.loads(page)["objects"]}
            for key, value in values.items():
                if value:
                    self.cluster.check_etag(f"{key} in {name}", value, listed.get(key))

    def check_history(self):
        lost = self.lost | ({"catalog"} if self.restored > -math.inf else set())
        for key, history in self.load.history.items():
            violations, excused = check(history, lost)
            if excused:
                self.load.counts["reads of what a loss may change"] += excused
            violations = [each for each in violations if not self.is_from_replaced(each.read)]
            for each in violations[:1]:
                self.cluster.violation(f"{key}: {each.what}\n  read   {each.read}\n  other  {each.other}",
                                       self.story(key))

    def is_from_replaced(self, read):
        """That a target is not the same any more is found at the next look at it, not at each read."""
        return (not read.strict and "preference" in read.note and bool(self.replaced)
                and read.note["from"] in {None, *self.replaced})  # None: who found nothing is not said

    def losers(self):
        """(key, value) of all that the stores keep of lost conflicts, as .godwit/conflicts/WRITE/KEY."""
        return {(name.partition("/")[2], name_of(body)) for store in NAMES
                for name, body in self.cluster.read_below(store, ".godwit/conflicts/").items()}

    def snapshot(self, values, losers=frozenset()):
        """Older versions are .godwit/versions/KEY/~ID."""
        begin = self.cluster.now()
        older = {store: {(name.rpartition("/")[0], name_of(body)) for name, body in
                         self.cluster.read_below(store, ".godwit/versions/").items()} for store in NAMES}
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
        self.report_versions([*versions.lost(snapshot), *versions.strange(snapshot)])
        self.check_expiry(snapshot)

    def check_expiry(self, snapshot):
        """What is overdue goes at the next sweep: the daemon may have been away at the last one."""
        since = snapshot.begin
        deadline = self.cluster.now() + self.options.keep_versions / 10 + EXPIRY
        while (overdue := [*self.cluster.versions.overdue(snapshot, since)]) and snapshot.begin < deadline:
            time.sleep(2)
            snapshot = self.snapshot(snapshot.current)
        self.report_versions(overdue)

    def outwait_versions(self, values):
        """After the last round: until the time of all older versions is over."""
        if self.options.keep_versions:
            time.sleep(self.options.keep_versions)
            self.check_expiry(self.snapshot(values))

    def report_versions(self, wrong):
        for key, what in wrong[:1]:
            story = sorted(self.cluster.versions.changes[key], key=lambda each: each.begin)
            for store in NAMES:
                kept = self.cluster.read_below(store, f".godwit/versions/{key}/")
                story.append(f"{store} keeps " + ", ".join(f"{name_of(kept[name])} as {name}" for name in sorted(kept)))
            self.cluster.violation(f"{len(wrong)} older versions are wrong; {key}: {what}", [*map(str, story)])

    def story(self, key):
        return [str(each) for each in sorted(self.load.history[key], key=lambda each: each.begin)]


class RoamingClient(Client):
    """Asks any daemon of a group with a primary."""

    def ask(self, method, key, query, body=None, store=None):
        return super().ask(method, key, query, body, self.chance.choice(NAMES))


class PrimaryRound(Round):
    """A group with a primary."""
    client, claim = RoamingClient, {"strict": False}

    def run(self):
        self.epoch = self.cluster.status()["epoch"]
        return super().run()

    def check_history(self):
        status = self.cluster.status()
        self.load.counts["moves"] = status["epoch"] - self.epoch if status else 0
        if self.options.nodes and self.load.counts["moves"]:
            self.lost |= {"primary", "node"}
        super().check_history()

    def may_have_conflicts(self):
        return self.load.counts["moves"] > 0 or self.set_back > -math.inf


def is_at_rest(status):
    stores = {target["name"] for target in status["targets"]} | {status["primary"]} - {"", None}
    return not status["in_doubt"] and len(stores) == len(NAMES) and all(
        target["caught_up"] and not target["lag_ms"] and target["state"] == "active"
        for target in status["targets"])
