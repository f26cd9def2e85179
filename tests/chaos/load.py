"""Clients that write, remove and read, and remember each answer."""
import collections
import http.client
import json
import random
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

from checker import TARGETS, Operation
from cluster import GROUP, NAMES

CLIENTS = 6
# Few keys are hot. Most are written once or so in a round: no later write makes good what is lost.
HOT = [f"hot/{number:02}" for number in range(50)]
COLD = [f"cold/{number:03}" for number in range(200)]
SIZES = (10, 100, 1000, 5000, 60_000)
ENOUGH = {"async": 0, "semi_sync": 1, "sync": TARGETS}  # of them must have a write


def make_body(name, size):
    """A value's name, and filler that follows from it, so that a body that was cut or mixed shows."""
    filler = zlib.crc32(name.encode()).to_bytes(4, "little") * (size // 4 + 1)
    return f"{name};{size};".encode() + filler[:size]


def name_of(body):
    """The name of the value in a body; None: there is no body."""
    if body is None:
        return None
    parts = body.split(b";", 2)
    if len(parts) == 3 and parts[1].isdigit():
        name = parts[0].decode(errors="replace")
        if make_body(name, int(parts[1])) == body:
            return name
    return f"damaged {body[:40]!r} of {len(body)} bytes"


class Load:
    """Runs in a `with` block, or until `stop`. What was answered is in `history`, by key."""

    def __init__(self, cluster, seed, reads, client):
        """`reads`: how many of 100 calls are reads. `client`: the class."""
        self.cluster, self.reads, self.history = cluster, reads, collections.defaultdict(list)
        self.counts = collections.Counter()
        self.changed, self.client = threading.Condition(), client
        self.active, self.held, self.ending = 0, 0, False
        self.names = [f"{seed}-{number}" for number in range(CLIENTS)]

    def __enter__(self):
        self.pool = ThreadPoolExecutor(CLIENTS)
        self.clients = [self.pool.submit(self.run, name) for name in self.names]

    def __exit__(self, *_):
        self.stop()
        for client in self.clients:
            client.result()

    def stop(self):
        """Begins nothing more, and does not wait."""
        with self.changed:
            self.ending = True
            self.changed.notify_all()

    def hold(self, patience):
        """Lets no client begin anything; True when none waits for an answer any more."""
        with self.changed:
            self.held += 1
            return self.changed.wait_for(lambda: self.active == 0, patience)

    def go_on(self):
        with self.changed:
            self.held -= 1
            self.changed.notify_all()

    def record(self, key, operation):
        with self.changed:
            self.history[key].append(operation)

    def run(self, name):
        client = self.client(self, name)
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.ending or not self.held)
                if self.ending:
                    return
                self.active += 1
            try:
                client.act()
            finally:
                with self.changed:
                    self.active -= 1
                    self.changed.notify_all()
            time.sleep(client.chance.uniform(0, 0.02))


class Client:
    """Sends one request at a time, on one connection to each daemon."""

    def __init__(self, load, name):
        self.load, self.cluster, self.name = load, load.cluster, name
        self.chance, self.connections, self.puts = random.Random(name), {}, 0
        self.clone = None  # asks this daemon alone

    def act(self):
        try:
            self.choose()
        except ConnectionRefusedError:
            time.sleep(0.05)

    def choose(self):
        key = self.chance.choice(COLD if self.chance.random() < 0.2 else HOT)
        if self.chance.randrange(100) < self.load.reads:
            self.read(key)
        elif self.chance.random() < 0.15:
            self.remove(key)
        else:
            self.put(key)

    def ask(self, method, key, query, body=None, store=NAMES[0]):
        """(begin, end, answer); answer is None where there was none. `store`: its daemon is asked.
        ConnectionRefusedError: nothing was sent."""
        daemon = self.clone or self.cluster.daemon_of(store)
        if daemon not in self.connections:
            self.connections[daemon] = daemon.connect()
        begin = self.cluster.now()
        try:
            answer = daemon.ask(method, f"{GROUP}/objects/{key}?{query}", body,
                                connection=self.connections[daemon])
        except (OSError, http.client.HTTPException):
            self.connections.pop(daemon).close()
            answer = None
        return begin, self.cluster.now(), answer

    def found(self, answer):
        """Headers and body, None for no object, of an answer to a read; None where it tells nothing."""
        if answer is None:
            return None
        status, headers, body = answer
        if status == 404 and b'"not_found"' in body:
            body = None
        elif status != 200:
            self.load.counts["reads refused"] += 1
            return None
        self.load.counts["reads"] += 1
        return headers, body

    def read(self, key):
        preference = self.chance.choice(["primary"] * 5 + ["any", "secondary", "nearest"])
        begin, end, answer = self.ask("GET", key, f"preference={preference}&timeout=5s")
        found = self.found(answer)
        if found is None:
            return
        headers, body = found
        note = {"preference": preference, "from": headers.get("x-godwit-from")}
        self.load.record(key, Operation("read", name_of(body), begin, end,
                                        strict=preference == "primary", note=note))

    def put(self, key):
        self.puts += 1
        name = f"{self.name}-{self.puts}"
        body = make_body(name, self.chance.choice(SIZES))
        self.change(key, "PUT", name, body, if_absent=self.chance.random() < 0.1)

    def remove(self, key):
        self.change(key, "DELETE", None, None, if_absent=False)

    def change(self, key, method, name, body, if_absent):
        mode = self.chance.choice(list(ENOUGH))
        query = f"mode={mode}&timeout={self.chance.choice(['3s', '10s', '15s'])}"
        begin, end, answer = self.ask(method, key, query + "&expected=absent" * if_absent, body)
        outcome, targets, note = judge(answer)
        copies = sum(target["ack"] == "acknowledged" for target in targets)
        self.load.counts[f"writes {outcome}"] += 1
        self.load.record(key, Operation("put" if name else "remove", name, begin, end, outcome,
                                        copies=copies, note={"mode": mode, **note}))
        if if_absent and outcome == "done":
            self.load.record(key, Operation("read", None, begin, end, note={"by": "expected=absent"}))
        if answer and answer[0] == 200 and lacks_acknowledgements(mode, targets, note):
            self.cluster.violation(f"{mode} was acknowledged with too few targets: {key} {answer[2]}")


def judge(answer):
    """What became of a change: its outcome, what each target said, and a note."""
    if answer is None:
        return "unknown", [], {"answer": "none"}
    status, _, body = answer
    try:
        said = json.loads(body)
    except ValueError:
        return "unknown", [], {"answer": status}
    if status == 200:
        note = {"version": said["version"]}
        return "done", said["targets"], note | ({"superseded": "yes"} if said["superseded"] else {})
    error = said.get("error", {})
    outcome = {"applied": "done", "not_applied": "refused"}.get(error.get("outcome"), "unknown")
    targets = (said.get("receipt") or {}).get("targets", [])
    return outcome, targets, {"answer": status, "code": error.get("code"),
                              "message": error.get("message")}


def lacks_acknowledgements(mode, targets, note):
    """A target that is excluded (paused, or lost for long) counts for `sync` only."""
    counted = [target["ack"] for target in targets]
    enough = ENOUGH[mode] - (counted.count("excluded") if mode == "sync" else 0)
    return "superseded" not in note and counted.count("acknowledged") < enough
