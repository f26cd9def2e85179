"""Rounds of groups on the catalog: all stores take writes, or one does."""
import contextlib
import json
import math
import threading
import time
import urllib.parse

from causality import Excuses, check
from checker import Operation
from cluster import GROUP, NAMES
from load import Client, judge, name_of
from rounds import LOOKS, Round, is_healed


def writers(key):
    """The stores that may write a key: one of them, or all."""
    number = int(key.partition("/")[2]) % (len(NAMES) + 1)
    return NAMES[number:number + 1] or NAMES


class RegionClient(Client):
    """Writes through any region, and reads what a store has, or what has a version at least."""

    def __init__(self, load, name):
        super().__init__(load, name)
        self.written = {}  # by key: the value that this client has put last, and its version

    def read(self, key):
        value, version = self.written.get(key, (None, None))
        place = self.chance.choice(NAMES)
        if version and self.chance.random() < 0.5:
            query = f"at_least={urllib.parse.quote(version)}"
        else:
            value, query = None, f"from={place}"
        begin, end, answer = self.ask("GET", key, f"{query}&timeout=5s", store=place)
        found = self.found(answer)
        if found is None:
            return
        headers, body = found
        store = headers.get("x-godwit-from", place if value is None else "")
        self.load.record(key, Operation("read", name_of(body), begin, end, store=store, at_least=value,
                                        note={"from": store, "at_least": value}))

    def change(self, key, method, name, body, if_absent):
        store = self.chance.choice(writers(key))
        query = f"region={store}&timeout={self.chance.choice(['3s', '10s', '15s'])}"
        if self.clone:  # What a clone alone has, is gone with it.
            query += "&mode=sync"
        begin, end, answer = self.ask(method, key, query + "&expected=absent" * if_absent, body, store)
        outcome, _, note = judge(answer)
        if self.clone and outcome == "done" and answer[0] >= 300:
            outcome = "unknown"  # too few others had it
        self.load.counts[f"writes {outcome}"] += 1
        self.load.record(key, Operation("put" if name else "remove", name, begin, end, outcome,
                                        store=store, note={"at": store, **note}))
        if if_absent and outcome == "done":
            self.load.record(key, Operation("read", None, begin, end, store=store,
                                            note={"from": store, "by": "expected=absent"}))
        if "version" in note:
            self.written[key] = (name, note["version"] if name else None)


class PrimariesRound(Round):
    client, claim = RegionClient, {"final": True}

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.pauses, self.emptied = [], -math.inf
        self.resting, self.is_at_rest = threading.RLock(), False

    def caught_up(self, status):
        return [] if status["unsettled"] else super().caught_up(status)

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
        status, deadline = None, self.cluster.now() + self.options.heal
        while self.cluster.now() < deadline:
            status = self.cluster.status()
            if status and is_healed(status):
                return
            time.sleep(0.1)
        self.cluster.violation(f"no rest in {self.options.heal} s: {json.dumps(status)}")

    def wait_healed(self):
        """Writes that a data_dir does not know of, because it was restored, may land late too."""
        time.sleep(max(0, self.set_back + self.options.window + LOOKS - self.cluster.now()))
        super().wait_healed()

    def check_history(self):
        excuses = Excuses(tuple(self.pauses), self.emptied, self.restored)
        kept = {each["version"] for name in NAMES for each in self.rescued(name)}
        self.load.counts["losers kept"] = len(kept)
        for key, history in self.load.history.items():
            for each in check(history, kept, excuses)[:1]:
                self.cluster.violation(f"{key}: {each.what}\n  read   {each.read}\n  other  {each.other}",
                                       self.story(key))

    def rescued(self, name):
        """What a store keeps of lost conflicts."""
        after = ""
        while True:
            path = f"{GROUP}/targets/{name}/rescued?limit=500&start_after={urllib.parse.quote(after)}"
            status, _, body = self.cluster.daemon_of(name).ask("GET", path)
            if status != 200:
                raise OSError(f"{name} does not tell what it has rescued: {body}")
            page = json.loads(body)["rescued"]
            yield from page
            if not page:
                return
            after = page[-1]["name"]


class QuorumClient(Client):
    """Expects that a read shows what was acknowledged before it, wherever that was written. Of a write
    that is still under way nothing is promised (docs/leaderless.md)."""

    def read(self, key):
        place = self.chance.choice(NAMES)
        begin, end, answer = self.ask("GET", key, f"region={place}&timeout=5s", store=place)
        found = self.found(answer)
        if found is not None:
            headers, body = found
            self.load.record(key, Operation("read", name_of(body), begin, end, strict=False,
                                            note={"from": headers.get("x-godwit-from")}))

    def change(self, key, method, name, body, if_absent):
        place = self.chance.choice(NAMES)
        query = f"region={place}&timeout={self.chance.choice(['3s', '10s', '15s'])}"
        begin, end, answer = self.ask(method, key, query, body, place)
        outcome, targets, note = judge(answer)
        copies = sum(target["ack"] == "acknowledged" for target in targets)
        self.load.counts[f"writes {outcome}"] += 1
        # One that too few stores have stays there, and may be seen or not.
        is_sure = outcome == "refused" or copies > len(NAMES) // 2
        self.load.record(key, Operation("put" if name else "remove", name, begin, end,
                                        outcome if is_sure else "unknown", copies=copies - 1, note=note))


class LeaderlessRound(PrimariesRound):
    """All stores together are one register for each key."""
    client = QuorumClient

    def check_history(self):
        self.lost = {"journal"} if self.restored > -math.inf else set()
        Round.check_history(self)


class RoamingClient(Client):
    """Asks any daemon of a group with a primary."""

    def ask(self, method, key, query, body=None, store=None):
        return super().ask(method, key, query, body, self.chance.choice(NAMES))


class CatalogRound(PrimariesRound):
    """A group with a primary, on the catalog."""
    client, claim = RoamingClient, Round.claim

    def run(self):
        self.epoch = self.cluster.status()["epoch"]
        return super().run()

    def check_history(self):
        status = self.cluster.status()
        self.load.counts["moves"] = status["epoch"] - self.epoch if status else 0
        if self.restored > -math.inf:
            self.lost.add("journal")
        if self.options.nodes and self.load.counts["moves"]:
            self.lost |= {"primary", "node"}
        Round.check_history(self)
