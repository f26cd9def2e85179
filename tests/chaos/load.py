"""Clients that put, remove and read objects through the HTTP API, and record every response."""
import collections
import http.client
import json
import random
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

from chaos.checker import TARGETS, Operation
from chaos.cluster import NAMES
from support.daemon import GROUP

# HOT keys are written often. COLD keys are written about once, so no later write hides a loss.
HOT = [f"hot/{number:02}" for number in range(50)]
COLD = [f"cold/{number:03}" for number in range(200)]
SIZES = (10, 100, 1000, 5000, 60_000)
# Number of targets that must acknowledge a write, by mode.
REQUIRED_ACKS = {"async": 0, "semi_sync": 1, "sync": TARGETS}


def make_body(name, size):
    """Returns a body of the value's name and filler derived from the name, to expose corruption."""
    filler = zlib.crc32(name.encode()).to_bytes(4, "little") * (size // 4 + 1)
    return f"{name};{size};".encode() + filler[:size]


def name_of(body):
    """Returns the name of the value in a body from make_body(), or None if `body` is None."""
    if body is None:
        return None
    parts = body.split(b";", 2)
    if len(parts) == 3 and parts[1].isdigit():
        name = parts[0].decode(errors="replace")
        if make_body(name, int(parts[1])) == body:
            return name
    return f"damaged {body[:40]!r} of {len(body)} bytes"


class Load:
    """Runs clients during a `with` block, or until stop(). `history` holds the operations by key.
    """

    def __init__(self, cluster, seed, reads, client):
        """`reads` is the percentage of reads. `client` is the client class."""
        self.cluster, self.reads, self.history = cluster, reads, collections.defaultdict(list)
        self.counts = collections.Counter()
        self.changed, self.client = threading.Condition(), client
        self.active, self.held, self.ending = 0, 0, False
        self.names = [f"{seed}-{number}" for number in range(client.count)]

    def __enter__(self):
        self.pool = ThreadPoolExecutor(len(self.names))
        self.clients = [self.pool.submit(self.run, name) for name in self.names]

    def __exit__(self, *_):
        self.stop()
        for client in self.clients:
            client.result()

    def stop(self):
        """Tells the clients to stop after their current request. Does not wait."""
        with self.changed:
            self.ending = True
            self.changed.notify_all()

    def hold(self, timeout):
        """Blocks new requests until release(). Returns true if all requests ended in time."""
        with self.changed:
            self.held += 1
            return self.changed.wait_for(lambda: self.active == 0, timeout)

    def release(self):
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
            time.sleep(client.rng.uniform(0, client.max_pause))


class Client:
    """Sends one request at a time, and keeps one connection to each daemon."""

    count = 6  # Number of concurrent clients.
    max_pause = 0.02  # Seconds between two requests of a client.

    def __init__(self, load, name):
        self.load, self.cluster, self.name = load, load.cluster, name
        self.rng, self.connections, self.puts = random.Random(name), {}, 0
        self.clone = None  # If set, the client uses only this daemon.

    def act(self):
        try:
            self.choose()
        except ConnectionRefusedError:
            time.sleep(0.05)

    def choose(self):
        key = self.rng.choice(COLD if self.rng.random() < 0.2 else HOT)
        if self.rng.randrange(100) < self.load.reads:
            self.read(key)
        elif self.rng.random() < 0.15:
            self.remove(key)
        else:
            self.put(key)

    def request(self, method, key, query, body=None, store=NAMES[0]):
        """Sends a request to the daemon that serves `store`, and returns (begin, end, response).

        The response is None if the connection failed. Raises ConnectionRefusedError if nothing was
        sent.
        """
        daemon = self.clone or self.cluster.daemon_of(store)
        if daemon not in self.connections:
            self.connections[daemon] = daemon.connect()
        begin = self.cluster.now()
        try:
            response = daemon.request(method, f"{GROUP}/objects/{key}?{query}", body,
                                connection=self.connections[daemon])
        except (OSError, http.client.HTTPException):
            self.connections.pop(daemon).close()
            response = None
        return begin, self.cluster.now(), response

    def found(self, response):
        """Returns (headers, body) of a read, or None if it failed. An absent object has no body."""
        if response is None:
            return None
        status, headers, body = response
        if status == 404 and b'"not_found"' in body:
            body = None
        elif status != 200:
            self.load.counts["reads refused"] += 1
            return None
        self.load.counts["reads"] += 1
        return headers, body

    def read(self, key):
        preference = self.rng.choice(["primary"] * 5 + ["any", "secondary", "nearest"])
        begin, end, response = self.request("GET", key, f"preference={preference}&timeout=5s")
        found = self.found(response)
        if found is None:
            return
        headers, body = found
        details = {"preference": preference, "from": headers.get("x-godwit-from")}
        self.load.record(key, Operation("read", name_of(body), begin, end,
                                        strict=preference == "primary", details=details))

    def put(self, key):
        self.puts += 1
        name = f"{self.name}-{self.puts}"
        body = make_body(name, self.rng.choice(SIZES))
        self.change(key, "PUT", name, body, if_absent=self.rng.random() < 0.1)

    def remove(self, key):
        self.change(key, "DELETE", None, None, if_absent=False)

    def change(self, key, method, name, body, if_absent):
        mode = self.rng.choice(list(REQUIRED_ACKS))
        query = f"mode={mode}&timeout={self.rng.choice(['3s', '10s', '15s'])}"
        query += "&expected=absent" * if_absent
        begin, end, response = self.request(method, key, query, body)
        outcome, targets, details = classify(response)
        copies = sum(target["ack"] == "acknowledged" for target in targets)
        self.load.counts[f"writes {outcome}"] += 1
        self.load.record(key, Operation("put" if name else "remove", name, begin, end, outcome,
                                        copies=copies, details={"mode": mode, **details}))
        if if_absent and outcome == "done":
            self.load.record(key, Operation("read", None, begin, end,
                                            details={"by": "expected=absent"}))
        if response and response[0] == 200 and lacks_acknowledgements(mode, targets, details):
            self.cluster.violation(
                f"{mode} was acknowledged with too few targets: {key} {response[2]}")


def classify(response):
    """Returns the outcome of a change, the acknowledgements of the targets, and details."""
    if response is None:
        return "unknown", [], {"response": "none"}
    status, _, body = response
    try:
        parsed = json.loads(body)
    except ValueError:
        return "unknown", [], {"response": status}
    if status == 200:
        details = {"version": parsed["version"]}
        if parsed["superseded"]:
            details["superseded"] = "yes"
        return "done", parsed["targets"], details
    error = parsed.get("error", {})
    outcome = {"applied": "done", "not_applied": "refused"}.get(error.get("outcome"), "unknown")
    targets = (parsed.get("receipt") or {}).get("targets", [])
    return outcome, targets, {"response": status, "code": error.get("code"),
                              "message": error.get("message")}


def lacks_acknowledgements(mode, targets, details):
    """Returns true if too few targets acknowledged a write.

    Only `sync` lowers its requirement for an excluded (paused or long unreachable) target.
    """
    counted = [target["ack"] for target in targets]
    required = REQUIRED_ACKS[mode] - (counted.count("excluded") if mode == "sync" else 0)
    return "superseded" not in details and counted.count("acknowledged") < required
