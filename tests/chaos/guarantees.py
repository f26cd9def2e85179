"""A round that checks the guarantees G1 and G2 on the history of S3 clients.

G1: each key is linearizable. G2: a write reported as failed takes effect before the next
acknowledged write of its key, or never. Unlike checker.py, the checks excuse nothing.
"""
import collections
import contextlib
import dataclasses
import math
import random
import time
from concurrent.futures import ThreadPoolExecutor

from chaos.cluster import NAMES
from chaos.gateway_clients import GatewayClient, etag_of, etag_of_parts, field
from chaos.load import make_body, name_of
from chaos.rounds import Round
from support import linearizability
from support.linearizability import ANY, Kind, Outcome
from support.wait import eventually

# The clients write HOT_KEYS keys at a time. Every ROTATION seconds, a new key replaces the oldest
# key. The old key is still read, so no later write hides a lost, reverted or late write.
HOT_KEYS, ROTATION = 4, 2.5
# Every second key is not a valid path, or collides with the path of the preceding key.
ODD_KEYS = ("hot-{}/below", "hot-{}/", "hot-{}/../up", "/hot-{}//x", "hot-{}/" + "long" * 70)
PREFILLED = [*(f"hot-{number}" for number in range(0, 8, 2)),
             *(f"old-{number}" for number in range(40))]
DIRECT = [f"direct-{number}" for number in range(4)]  # Written only past the daemon.
DIRECT_WRITE_INTERVAL = 1  # Seconds.
SIZES = (10, 1000, 4000, 4000, 100_000)
UPLOAD_SHARE = 0.25  # Of the puts.


@dataclasses.dataclass(frozen=True)
class Operation(linearizability.Operation):
    """An operation with a note for the report, such as the daemon and the error message."""

    note: str = ""

    def __str__(self):
        return f"{super().__str__()} {self.note}".rstrip()


def outcome_of(kind, expected, response):
    """Returns the Outcome of a request. `response` is (status, headers, body), or None."""
    if response is None:
        return Outcome.UNKNOWN
    status, _, body = response
    code = field("Code", body) if status >= 300 or kind is Kind.PUT else None
    if status < 300 and code:  # A slow completion sends the status 200 before it fails.
        status = 500
    if status < 300 or kind is Kind.GET and code == "NoSuchKey":
        return Outcome.OK
    if expected != ANY and code in ("PreconditionFailed", "NoSuchKey"):
        return Outcome.CONDITION_FAILED
    return Outcome.NOT_APPLIED if status < 500 else Outcome.UNKNOWN


def hot_key(number):
    if number % 2 == 0:
        return f"hot-{number}"
    return ODD_KEYS[number // 2 % len(ODD_KEYS)].format(number - 1)


def prefill(store):
    """Writes the objects that a store holds before godwit first starts. Returns their values."""
    values = {key: f"initial-{key}" for key in PREFILLED}
    for key, value in values.items():
        store.write(key, make_body(value, 1000))
    return values


class RegisterClient(GatewayClient):
    """A paced S3 client that stays in one region, so a frozen daemon blocks only its own clients.
    """

    count, max_pause = 4 * len(NAMES), 1.0

    def __init__(self, load, name):
        super().__init__(load, name)
        self.home = self.cluster.names[int(name.rpartition("-")[2]) % len(self.cluster.names)]
        self.began = self.cluster.now()
        self.completed_upload = None  # The key, completion request and ETag of the last upload.
        self.failed_key = None  # The key of the last write, if that write failed.

    def choose(self):
        oldest = int((self.cluster.now() - self.began) / ROTATION)
        key, dice = hot_key(oldest + self.rng.randrange(HOT_KEYS)), self.rng.random()
        if self.failed_key:  # Write again, as an application would. This write must prevail (G2).
            self.update(self.failed_key, self.rng.choice([Kind.PUT, Kind.PUT, Kind.DELETE]))
        elif self.completed_upload and self.rng.random() < 0.2:
            self.repeat_completion()
        elif dice < 0.05:
            self.read(self.rng.choice(PREFILLED))
        elif dice < 0.15:
            self.read(hot_key(self.rng.randrange(oldest + 1)))
        elif dice < 0.5:
            self.read(key)
        elif dice < 0.75:
            self.update(key, Kind.PUT)
        elif dice < 0.85:
            self.update(key, Kind.DELETE)
        else:
            self.update_conditionally(key)

    def read(self, key):
        """Returns the recorded Operation."""
        start, end, response = self.send(self.home, "GET", key)
        value = None
        if response and response[0] == 200:
            _, headers, body = response
            value = name_of(body)
            # Other ETags, such as those of prefilled files, may differ between the regions.
            is_s3_etag = headers["etag"].strip('"') in (etag_of(body), etag_of_parts([body]))
            if is_s3_etag and not value.startswith("initial"):
                self.seen[key] = value, headers["etag"]
        return self.finish(Operation(Kind.GET, key, value, start=start, end=end), response)

    def update_conditionally(self, key):
        """Reads a key and replaces the version that was read, or else creates the key."""
        self.read(key)
        if key in self.seen:
            value, etag = self.seen.pop(key)
            kind = self.rng.choice([Kind.PUT, Kind.PUT, Kind.DELETE])
            self.update(key, kind, value, {"if-match": etag})
        else:
            self.update(key, Kind.PUT, None, {"if-none-match": "*"})

    def update(self, key, kind, expected=ANY, headers=()):
        self.puts += 1
        value = f"{self.name}-{self.puts}" if kind is Kind.PUT else None
        body = value and make_body(value, self.rng.choice(SIZES))
        is_upload = body and self.rng.random() < UPLOAD_SHARE
        if completion := is_upload and self.send_parts(self.home, key, [body]):
            time.sleep(self.rng.uniform(0, self.max_pause))  # Lets faults hit open uploads.
            start, end, response = self.complete(key, completion, etag_of_parts([body]), headers)
        else:
            start, end, response = self.send(self.home, kind.name, key, (), body, headers)
        write = self.finish(Operation(kind, key, value, expected, start, end), response)
        self.failed_key = key if write.outcome is Outcome.UNKNOWN else None

    def region(self, _key):
        return self.home

    def complete(self, key, completion, etag, headers=()):
        """Sends a completion, and checks that the upload and its parts still exist."""
        start, end, response = self.send(self.home, "POST", key, *completion, headers)
        body = response[2] if response else b""
        if field("ETag", body) == etag:
            self.completed_upload = key, completion, etag
        elif field("ETag", body) or field("Code", body) in ("NoSuchUpload", "InvalidPart"):
            self.cluster.violation(f"upload lost: {key} at {end:.3f}: {body}")
        return start, end, response

    def repeat_completion(self):
        """Records no operation, so the history check fails if the repetition has any effect."""
        self.complete(*self.completed_upload)
        self.read(self.completed_upload[0])
        self.completed_upload = None

    def finish(self, operation, response):
        """Adds the outcome to an operation, records the operation and returns it."""
        outcome, note = outcome_of(operation.kind, operation.expected, response), f"at {self.home}"
        if response is None:
            operation = dataclasses.replace(operation, end=math.inf)
        elif outcome in (Outcome.UNKNOWN, Outcome.NOT_APPLIED):
            note += f": {response[0]} {field('Message', response[2])}"
        operation = dataclasses.replace(operation, outcome=outcome, note=note)
        self.load.record(operation.key, operation)
        return operation


class GuaranteesRound(Round):
    """Runs one plan on a new cluster. Reports to Cluster.violation, as "LABEL: details"."""

    client = RegisterClient

    def __init__(self, cluster, seed, plan, initial):
        super().__init__(cluster, seed, plan, {})
        for key, value in initial.items():
            self.load.record(key, Operation(Kind.PUT, key, value, start=-2, end=-1,
                                            outcome=Outcome.OK, note="prefilled"))
        self.direct_values = {}  # The last value that the direct writer gave each key.

    def run(self):
        with ThreadPoolExecutor(len(self.plan) + 1) as pool, self.load:
            tasks = [pool.submit(self.inject, number, *each)
                     for number, each in enumerate(self.plan)]
            if self.options.direct_writer:
                tasks.append(pool.submit(self.write_directly))
            time.sleep(self.options.load)
            for task in tasks:
                task.result()
            time.sleep(self.client.max_pause)  # Every client sees the end of the last fault.
        self.wait_until_quiesced(check_daemons=True)
        if not self.cluster.violations:
            self.check_final_values()
            self.check_direct_writes()
        self.check_history()

    def inject(self, number, start, name, seconds):
        time.sleep(start)
        # Updates cluster.primary, which most faults aim at. A status waits a second for a lost node.
        self.cluster.status(timeout=1.5)
        super().inject(number, 0, name, seconds)

    def outcomes(self):
        """Returns the number of operations by Outcome."""
        return collections.Counter(operation.outcome for history in self.load.history.values()
                                   for operation in history)

    def write_directly(self):
        """Writes into the configured primary's store, also while another store is the primary."""
        store, rng = self.cluster.stores[NAMES[0]], random.Random(f"{self.seed} direct")
        for number in range(int(self.options.load / DIRECT_WRITE_INTERVAL)):
            key, value = rng.choice(DIRECT), f"direct-{number}"
            with contextlib.suppress(FileNotFoundError):  # A fault has just moved the directory.
                store.write(key, make_body(value, 1000))
                self.direct_values[key] = value
                self.cluster.log(f"{store.name}: {key}={value} was written directly")
            time.sleep(DIRECT_WRITE_INTERVAL)

    def check_final_values(self):
        """Reads every written key, and checks that every store holds the value that was read."""
        def check(number, key):
            client = self.client(self.load, f"final-{number}")
            read = client.read(key)
            if read.outcome is not Outcome.OK:
                return self.cluster.violation(f"unreadable: {read}", self.format_history(key))
            self.wait_for_stores("diverged", key, read.value, self.format_history(key))

        keys = [key for key, history in self.load.history.items()
                if any(operation.is_write for operation in history)]
        with ThreadPoolExecutor(self.client.count) as pool:
            list(pool.map(check, range(len(keys)), keys))

    def check_direct_writes(self):
        """Checks that the last direct write of each key reaches every store (never reverted)."""
        for key, value in self.direct_values.items():
            self.wait_for_stores("direct write lost", key, value)

    def wait_for_stores(self, label, key, value, history=()):
        def all_hold_value():
            contents = {name: name_of(store.read(key))
                        for name, store in self.cluster.stores.items()}
            assert set(contents.values()) == {value}, f"the stores have {contents}"
            return True

        try:
            # After one timeout, the other keys have had enough time too.
            timeout = 0 if self.cluster.violations else self.options.recovery
            eventually(all_hold_value, timeout=timeout, interval=0.2)
        except AssertionError as error:
            self.cluster.violation(f"{label}: {key} should be {value}: {error}", history)

    def check_history(self):
        for key, history in self.load.history.items():
            for violation in [*linearizability.check_linearizable(history),
                              *linearizability.check_failed_writes(history)[:1]]:
                self.cluster.violation(str(violation), self.format_history(key))

    def format_history(self, key):
        return [str(each) for each in sorted(self.load.history[key], key=lambda each: each.start)]
