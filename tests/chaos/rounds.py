"""One round: load and faults, then all is healed, and every answer is checked."""
import contextlib
import http.client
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

LOOKS = 4  # seconds in which a store is looked at a few times, and noticed to be another place


class Round:
    client, claim = Client, {"strict": False}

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
        self.lost = set()       # "primary", "journal": see checker.check
        self.replaced = set()   # stores that were another place for a while
        self.last_replaced = 0  # when the last of them was well again
        self.paused = set()
        self.set_back = -math.inf  # when the data_dir was
        self.restored = -math.inf  # the same, while targets lacked something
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
        self.wait_healed()
        values = self.check_stores()
        self.check_history()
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

    def at_rest(self):
        """A block in which a store may lose what it alone has."""
        return contextlib.nullcontext()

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
        targets = status["targets"]
        behind = {target["name"] for target in targets
                  if not target["caught_up"] or target["lag_ms"] or target["tasks"]}
        return sorted({target["name"] for target in targets} - behind)

    def wait_healed(self):
        """By itself, but for dead letters, which an operator would redrive."""
        if self.replaced:
            time.sleep(max(0, self.last_replaced + LOOKS - self.cluster.now()))
        begin, redriven = self.cluster.now(), False
        while self.cluster.now() < begin + self.options.heal:
            self.check_daemons_live()
            status = self.cluster.status()
            if status and is_healed(status):
                self.cluster.log(f"healed after {self.cluster.now() - begin:.1f} s")
                return
            if status and not redriven and self.cluster.now() > begin + self.options.window + 15:
                redriven = self.redrive(status)
            time.sleep(0.3)
        self.cluster.violation(f"not healed in {self.options.heal} s: {json.dumps(status)}")

    def redrive(self, status):
        having = [each for each in status["targets"] if each["dead_letters"]]
        for name, count in {each["name"]: each["dead_letters"] for each in having}.items():
            self.cluster.log(f"dead letters of {name}: {count}")
            path = f"{GROUP}/targets/{name}/dead-letters/redrive"
            self.cluster.daemon_of(name).ask("POST", path, {"all": True})
        return bool(having)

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

    def check_history(self):
        lost = self.lost - ({"primary"} if "inline" in self.options.group else set())
        for key, history in self.load.history.items():
            violations, excused = check(history, lost)
            if excused:
                self.load.counts["reads of what a loss may change"] += excused
            violations = [each for each in violations if not self.is_from_replaced(each.read)]
            for each in violations[:1]:
                self.cluster.violation(f"{key}: {each.what}\n  read   {each.read}\n  other  {each.other}",
                                       self.story(key))

    def is_from_replaced(self, read):
        """That a target is another place is noticed at the next look at it, not at each read."""
        return (not read.strict and "preference" in read.note and bool(self.replaced)
                and read.note["from"] in {None, *self.replaced})  # None: who found nothing is not told

    def story(self, key):
        return [str(each) for each in sorted(self.load.history[key], key=lambda each: each.begin)]


def is_healed(status):
    stores = {target["name"] for target in status["targets"]} | {status["primary"]} - {"", None}
    return not status["unsettled"] and len(stores) == len(NAMES) and all(
        target["caught_up"] and not target["lag_ms"] and target["state"] == "active"
        for target in status["targets"])
