"""A round that checks S3 versioning and object lock: `python3 tests/chaos guarantees --versions`.

An acknowledged version exists until a client deletes it by ID. No client releases a lock, so a
version with an acknowledged lock exists at the end, and no delete of that version succeeds.
"""
import base64
import dataclasses
import hashlib
import re
from concurrent.futures import ThreadPoolExecutor

from chaos.cluster import NAMES
from chaos.faults import send_command
from chaos.gateway_clients import REFUSALS, GatewayClient, field
from chaos.guarantees import SIZES, UPLOAD_SHARE, GuaranteesRound, outcome_of
from chaos.load import make_body, name_of
from support.linearizability import ANY, Kind, Outcome
from support.wait import eventually

KEYS = [f"hot-{number}" for number in range(8)]  # Half of these keys are among the prefilled keys.
UNTIL = "2100-01-01T00:00:00Z"
LOCK_HEADERS = (
    {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": UNTIL},
    {"x-amz-object-lock-legal-hold": "ON"})
LOCK_DOCUMENTS = {
    "retention": f"<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>{UNTIL}</RetainUntilDate>"
                 "</Retention>",
    "legal-hold": "<LegalHold><Status>ON</Status></LegalHold>"}
BUCKET_SETTINGS = {
    "versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    "object-lock": "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"
                   "</ObjectLockConfiguration>"}
MARKER = "a delete marker"


@dataclasses.dataclass(frozen=True)
class Event:
    """One request that concerns a version."""

    action: str  # "create", "lock", "delete" or "read".
    id: str | None  # None if the response to a create has no ID.
    outcome: Outcome = Outcome.OK
    value: str | None = None  # The value that was created or read; None for an absent version.
    start: float = -1
    end: float = -1
    note: str = ""

    def __str__(self):
        return (f"{self.start:.3f}..{self.end:.3f} {self.action} {self.id} {self.value or ''} "
                f"{self.outcome.name} {self.note}")


def acknowledged(history, action):
    return [each for each in history if each.action == action and each.outcome is Outcome.OK]


def check_versions(history, final):
    """Yields the violations in the Events of one key. `final` has the remaining values by ID."""
    for created in acknowledged(history, "create"):
        if created.id is None:  # A slow completion sends its headers before it knows the ID.
            if created.value not in final.values():
                yield f"version lost: {created}"
            continue
        events = [each for each in history if each.id == created.id]
        attempts = [each.start for each in events
                    if each.action == "delete" and each.outcome is not Outcome.NOT_APPLIED]
        is_deleted, value = acknowledged(events, "delete"), final.get(created.id)
        if acknowledged(events, "lock") and (is_deleted or value is None):
            yield f"locked version removed: {created}"
        elif is_deleted and value is not None:
            yield f"deleted version returned: {created}"
        elif value != created.value and (value is not None or not attempts):
            yield f"version lost: {created} has become {value}"
        for read in acknowledged(events, "read"):
            may_be_absent = read.value is None and any(start < read.end for start in attempts)
            if read.value != created.value and not may_be_absent:
                yield f"version lost: {read} should have returned {created.value}"


class VersionsClient(GatewayClient):
    """A paced client that stays in one region, and acts on the recent versions of all clients."""

    count, max_pause = 4 * len(NAMES), 0.6
    # A lock that races with the delete of its version fails with InvalidRequest.
    refusals = {*REFUSALS, "AccessDenied", "InvalidRequest", "NoSuchVersion"}

    def __init__(self, load, name):
        super().__init__(load, name)
        self.home = self.cluster.names[int(name.rpartition("-")[2]) % len(self.cluster.names)]

    def region(self, _key):
        return self.home

    def choose(self):
        key, dice = self.rng.choice(KEYS), self.rng.random()
        with self.load.changed:
            recent = [each for each in acknowledged(self.load.history[key], "create") if each.id]
        version = recent and self.rng.choice(recent[-3:])
        if dice < 0.35 or not version:
            self.put(key)
        elif dice < 0.45:
            self.finish("create", key, self.send(self.home, "DELETE", key), value=MARKER)
        elif dice < 0.7 or version.value == MARKER:
            self.delete_version(key, version.id)
        elif dice < 0.85:
            name, document = self.rng.choice(list(LOCK_DOCUMENTS.items()))
            sent = self.put_document(key, {name: "", "versionId": version.id}, document)
            self.finish("lock", key, sent, version.id)
        else:
            self.read_version(key, version.id)

    def put(self, key):
        self.puts += 1
        value = f"{self.name}-{self.puts}"
        body, lock = make_body(value, self.rng.choice(SIZES)), {}
        if upload := self.rng.random() < UPLOAD_SHARE and self.send_parts(self.home, key, [body]):
            sent = self.send(self.home, "POST", key, *upload)
        else:
            lock = self.rng.choice([{}, {}, {}, *LOCK_HEADERS])
            sent = self.send(self.home, "PUT", key, (), body, lock)
        self.finish("create", key, sent, value=value)
        if lock:
            self.finish("lock", key, sent)

    def put_document(self, key, query, document):
        digest = base64.b64encode(hashlib.md5(document.encode()).digest()).decode()
        return self.send(self.home, "PUT", key, query, document, {"content-md5": digest})

    def delete_version(self, key, version_id):
        sent = self.send(self.home, "DELETE", key, {"versionId": version_id},
                         headers={"x-amz-bypass-governance-retention": "true"})
        return self.finish("delete", key, sent, version_id)

    def read_version(self, key, version_id):
        sent = self.send(self.home, "GET", key, {"versionId": version_id})
        value = name_of(sent[2][2]) if sent[2] and sent[2][0] == 200 else None
        return self.finish("read", key, sent, version_id, value)

    def list_versions(self):
        """Returns (key, ID, is a marker, is the latest) for all versions, in the listed order."""
        versions, query = [], {"versions": "", "prefix": "hot-", "max-keys": 50}
        while True:
            response = self.send(self.home, "GET", "", query)[2]
            assert response and response[0] == 200, response
            body = response[2]
            versions += [(field("Key", row), field("VersionId", row), kind == b"DeleteMarker",
                          field("IsLatest", row) == "true")
                         for kind, row in re.findall(rb"<(Version|DeleteMarker)>(.*?)</\1>", body)]
            if field("IsTruncated", body) != "true":
                return versions
            query["key-marker"], query["version-id-marker"] = versions[-1][:2]

    def finish(self, action, key, sent, version_id=None, value=None):
        """Records and returns the Event for the result of send()."""
        start, end, response = sent
        status, headers, body = response or (None, {}, b"")
        outcome = outcome_of(Kind.GET if action == "read" else Kind.PUT, ANY, response)
        if action == "read" and status == 404:
            outcome = Outcome.OK
        note = "" if outcome is Outcome.OK else f": {status} {field('Message', body)}"
        event = Event(action, version_id or headers.get("x-amz-version-id"), outcome, value,
                      start, end, f"at {self.home}{note}")
        self.load.record(key, event)
        return event


class VersionsRound(GuaranteesRound):
    client = VersionsClient

    def __init__(self, cluster, seed, plan, initial):
        super().__init__(cluster, seed, plan, {})
        for key in initial.keys() & KEYS:
            self.load.record(key, Event("create", "null", value=initial[key], note="prefilled"))
        self.final = {}  # The remaining values, by key and ID.

    def run(self):
        client = self.client(self.load, "setup-0")
        for name, document in BUCKET_SETTINGS.items():
            def is_applied(name=name, document=document):
                response = client.put_document("", {name: ""}, document)[2]
                assert response and response[0] == 200, response
                return True

            eventually(is_applied, interval=0.2)
        super().run()

    def until_decided(self, request, *arguments):
        """Repeats a request until its outcome is known, and returns the last Event."""
        def attempt():
            event = request(*arguments)
            assert event.outcome is not Outcome.UNKNOWN, event
            return event

        return eventually(attempt, timeout=self.options.recovery, interval=0.2)

    def check_final_values(self):
        """Makes each region the primary in turn, so that its own catalog serves the listing."""
        listings = {}
        for name in sorted(self.cluster.names, key=lambda name: name != self.cluster.primary):
            eventually(lambda name=name: self.promote(name), timeout=self.options.recovery,
                       interval=0.2)
            client = self.client(self.load, f"final-{NAMES.index(name)}")
            [listings[name]] = eventually(lambda client=client: [client.list_versions()])
        with ThreadPoolExecutor(len(KEYS)) as pool:
            list(pool.map(lambda key: self.check_key(key, listings), KEYS))

    def promote(self, name):
        """Returns true if the store is the primary, and otherwise requests a switchover."""
        if self.cluster.status() and self.cluster.primary == name:
            return True
        send_command(self.cluster.daemon_of(name), "switchover", {"dry_run": False, "to": name})
        return False

    def check_key(self, key, listings):
        """Reads each version, checks all stores for its data, and attacks each lock once more."""
        client = self.client(self.load, f"final-{NAMES.index(self.cluster.primary)}")
        by_region = {name: [row for row in rows if row[0] == key]
                     for name, rows in listings.items()}
        listed = by_region[self.cluster.primary]
        if any(rows != listed for rows in by_region.values()):
            self.cluster.violation(f"diverged: the regions list {by_region}",
                                   self.format_history(key))
        final = self.final[key] = {
            id_: MARKER if is_marker else self.until_decided(client.read_version, key, id_).value
            for _, id_, is_marker, _ in listed}
        latest = [final[id_] for _, id_, _, is_latest in listed if is_latest]
        if len(latest) != bool(listed):
            self.cluster.violation(f"no single latest version: {listed}", self.format_history(key))
        current = latest[0] if latest and latest[0] != MARKER else None
        self.wait_for_stores("diverged", key, current, self.format_history(key))
        for name, store in self.cluster.stores.items():
            older = map(name_of, store.read_prefix(".godwit/bodies/").values())
            if missing := set(final.values()) - {MARKER, current or MARKER, *older}:
                self.cluster.violation(f"diverged: {name} lacks {missing} of {key}",
                                       self.format_history(key))
        for id_ in {lock.id for lock in acknowledged(self.load.history[key], "lock")}:
            self.until_decided(client.delete_version, key, id_)

    def check_history(self):
        for key, final in self.final.items():
            for violation in check_versions(self.load.history[key], final):
                self.cluster.violation(f"{violation} ({key})", self.format_history(key))
