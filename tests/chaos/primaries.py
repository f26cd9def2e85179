"""Rounds of groups without a primary: all stores take writes."""
import urllib.parse

from causality import Excuses, check
from checker import Operation
from cluster import NAMES
from load import Client, judge, name_of
from rounds import Round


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

    def check_history(self):
        excuses = Excuses(tuple(self.pauses), self.emptied, self.restored)
        kept = self.losers()
        self.load.counts["losers kept"] = len(kept)
        for key, history in self.load.history.items():
            for each in check(history, {value for of, value in kept if of == key}, excuses)[:1]:
                self.cluster.violation(f"{key}: {each.what}\n  read   {each.read}\n  other  {each.other}",
                                       self.story(key))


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


class LeaderlessRound(Round):
    """All stores together are one register for each key."""
    client, claim = QuorumClient, PrimariesRound.claim
