"""Clients and rounds for groups without a primary, in which every store accepts writes."""
import urllib.parse

from chaos.causality import Excuses, check
from chaos.checker import Operation
from chaos.cluster import NAMES
from chaos.load import Client, classify, name_of
from chaos.rounds import Round


def writers(key):
    """Returns the stores that may write a key: either one store or all stores."""
    number = int(key.partition("/")[2]) % (len(NAMES) + 1)
    return NAMES[number:number + 1] or NAMES


class RegionClient(Client):
    """Writes through any region. Reads from a chosen store, or with a minimum version."""

    def __init__(self, load, name):
        super().__init__(load, name)
        self.written = {}  # By key: the value and version of this client's last put.

    def read(self, key):
        value, version = self.written.get(key, (None, None))
        region = self.rng.choice(NAMES)
        if version and self.rng.random() < 0.5:
            query = f"at_least={urllib.parse.quote(version)}"
        else:
            value, query = None, f"from={region}"
        begin, end, response = self.request("GET", key, f"{query}&timeout=5s", store=region)
        found = self.found(response)
        if found is None:
            return
        headers, body = found
        store = headers.get("x-godwit-from", region if value is None else "")
        self.load.record(key, Operation("read", name_of(body), begin, end, store=store,
                                        at_least=value,
                                        details={"from": store, "at_least": value}))

    def change(self, key, method, name, body, if_absent):
        store = self.rng.choice(writers(key))
        query = f"region={store}&timeout={self.rng.choice(['3s', '10s', '15s'])}"
        # A cloned daemon is killed later, so its writes must wait until all stores hold them.
        if self.clone:
            query += "&mode=sync"
        query += "&expected=absent" * if_absent
        begin, end, response = self.request(method, key, query, body, store)
        outcome, _, details = classify(response)
        if self.clone and outcome == "done" and response[0] >= 300:
            outcome = "unknown"  # Too few other stores received the write.
        self.load.counts[f"writes {outcome}"] += 1
        self.load.record(key, Operation("put" if name else "remove", name, begin, end, outcome,
                                        store=store, details={"at": store, **details}))
        if if_absent and outcome == "done":
            self.load.record(key, Operation("read", None, begin, end, store=store,
                                            details={"from": store, "by": "expected=absent"}))
        if "version" in details:
            self.written[key] = (name, details["version"] if name else None)


class MultiPrimaryRound(Round):
    client, claim = RegionClient, {"final": True}

    def check_history(self):
        excuses = Excuses(tuple(self.pauses), self.emptied, self.restored)
        kept = self.losers()
        self.load.counts["losers kept"] = len(kept)
        for key, history in self.load.history.items():
            for each in check(history, {value for of, value in kept if of == key}, excuses)[:1]:
                self.report_violation(key, each)


class QuorumClient(Client):
    """Expects each read to reflect all writes acknowledged earlier, in any region.

    Nothing is guaranteed about a write that is still in flight (docs/reference/multi-primary.md).
    """

    def read(self, key):
        region = self.rng.choice(NAMES)
        begin, end, response = self.request("GET", key, f"region={region}&timeout=5s", store=region)
        found = self.found(response)
        if found is not None:
            headers, body = found
            self.load.record(key, Operation("read", name_of(body), begin, end, strict=False,
                                            details={"from": headers.get("x-godwit-from")}))

    def change(self, key, method, name, body, if_absent):
        region = self.rng.choice(NAMES)
        query = f"region={region}&timeout={self.rng.choice(['3s', '10s', '15s'])}"
        begin, end, response = self.request(method, key, query, body, region)
        outcome, targets, details = classify(response)
        copies = sum(target["ack"] == "acknowledged" for target in targets)
        self.load.counts[f"writes {outcome}"] += 1
        # A write without a quorum is not undone, so later reads may or may not see it.
        is_certain = outcome == "refused" or copies > len(NAMES) // 2
        self.load.record(key, Operation("put" if name else "remove", name, begin, end,
                                        outcome if is_certain else "unknown",
                                        copies=copies - 1, details=details))


class LeaderlessRound(Round):
    """Checks that all stores together behave as one register per key."""
    client, claim = QuorumClient, MultiPrimaryRound.claim
