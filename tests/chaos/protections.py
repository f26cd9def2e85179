"""A round that checks buckets, versions, locks and access keys: `guarantees --protections`.

Each client works on one *subject* at a time: an access key, or a bucket with object lock and one
key. After a failed request, the client makes a few more changes in another region, and then leaves
the subject, so that no later change hides a late effect. A 4xx response proves nothing, because a
node's copy of the settings can be stale.
"""
import contextlib
import dataclasses
import http.client
import json
import math
import re
import time
from typing import NamedTuple

from chaos.cluster import GROUP, NAMES, SECRET_KEY
from chaos.gateway_clients import etag_of, field, sign
from chaos.guarantees import GuaranteesRound
from chaos.load import make_body
from chaos.locked_versions import (LOCK_DOCUMENTS, MARKER, VersionsClient, VersionsRound,
                                   acknowledged, check_versions)
from support.linearizability import Outcome
from support.wait import eventually

KEY = "object"
MAX_REQUESTS = 12  # For one subject, unless a request fails.
SETTINGS_DELAY = 15  # Seconds until every node has refreshed its settings, on a busy machine too.
# Whether the subject exists after an action, and the actions that need the subject to exist.
EXISTS_AFTER = {"create bucket": True, "delete bucket": False, "create key": True, "revoke": False,
                "create": True, "allow": True}
NEEDS_SUBJECT = ("create", "allow")


class State(NamedTuple):
    """What a region reports about a subject."""

    exists: bool
    has_object_lock: bool = True  # Also True for an access key, and for an absent bucket.
    versions: tuple = ()  # Of (ID, ETag or MARKER), in the listed order.
    latest: tuple = ()  # The values that the listing marks as the latest.
    current: str | None = None  # The ETag of the body that a GET returns.


def attempted(history, action):
    return [each for each in history
            if each.action == action and each.outcome is not Outcome.NOT_APPLIED]


def may_exist(history):
    """Returns the possible answers to whether the subject exists after these Events."""
    changes = [each for each in history if each.action in EXISTS_AFTER]
    done = [each for each in changes if each.outcome is Outcome.OK]
    since = done[-1].start if done else -math.inf
    return {bool(done) and EXISTS_AFTER[done[-1].action],
            *(EXISTS_AFTER[each.action] for each in changes if each.end > since
              and each.outcome is Outcome.UNKNOWN and each.action not in NEEDS_SUBJECT)}


def check_existence(history, final):
    for index, event in enumerate(history):
        needs_subject = event.action in NEEDS_SUBJECT and event.outcome is Outcome.OK
        if needs_subject and True not in may_exist(history[:index]):
            yield f"deleted subject returned: {event}"
    if final.exists not in may_exist(history):
        yield ("deleted subject returned: it exists at the end" if final.exists
               else "subject lost: it is absent at the end")


def implied_deletes(history):
    """Yields an Event for each version that the deletion of its bucket may have discarded."""
    for deletion in attempted(history, "delete bucket"):
        for created in acknowledged(history, "create"):
            if created.start < deletion.end:
                yield dataclasses.replace(deletion, action="delete", id=created.id)


def voided_versions(history, set_aside):
    """Yields a delete of unknown outcome for each version that a failover may have set aside."""
    for created in acknowledged(history, "create"):
        if created.value in set_aside:
            yield dataclasses.replace(created, action="delete", outcome=Outcome.UNKNOWN)


def check_failed_puts(history, final):
    values = dict(final.versions)
    for failed in attempted(history, "create"):
        if failed.outcome is Outcome.OK or failed.value not in set(values.values()) - {MARKER}:
            continue
        if any(failed.end < each.start for each in acknowledged(history, "delete bucket")):
            yield f"G2: {failed} has outlived its bucket"
        elif failed.value == final.current and any(
                failed.end < each.start and each.id in values
                for each in acknowledged(history, "create")):
            yield f"G2: {failed} has overtaken a later write"


def check_subject(history, final, is_async, set_aside=()):
    """Yields the violations in the Events of one client on one subject, given its final State.

    `set_aside` has the values in the conflict archives.
    """
    yield from check_existence(history, final)
    created = acknowledged(history, "create")
    if not final.has_object_lock or any(each.id in (None, "null") for each in created):
        yield "object lock lost: the bucket has no object lock, or has stored a null version"
    # An async primary may delete a bucket without knowing of an acknowledged version.
    deletes = [*implied_deletes(history), *voided_versions(history, set_aside)] if is_async else []
    yield from check_versions([*history, *deletes], dict(final.versions))
    yield from check_failed_puts(history, final)
    newest = tuple(value for _, value in final.versions[:1])
    if final.latest != newest or (final.current or MARKER) != (*newest, MARKER)[0]:
        yield f"no single latest version: {final}"
    # The client lists directly after an acknowledged put, which has ended every doubt (G2).
    if not is_async and all(each.end < math.inf for each in history):
        for listing in acknowledged(history, "list"):
            if listing.value != final.versions:
                yield f"G2: the versions have changed since {listing}"


class ProtectionsClient(VersionsClient):
    count, max_pause = 4 * len(NAMES), 0.5

    def __init__(self, load, name):
        super().__init__(load, name)
        self.subject, self.subjects = None, 0
        self.change = None  # The method that makes the next change of the subject.
        self.remaining = 0  # Requests until the client leaves the subject.

    def choose(self):
        if self.remaining == 0:
            self.next_subject()
        try:
            outcome = self.change().outcome
        except ConnectionRefusedError:
            outcome = Outcome.UNKNOWN
        if outcome is Outcome.UNKNOWN:
            self.home = self.rng.choice([name for name in self.cluster.names if name != self.home])
            self.remaining = self.rng.randint(1, 3)
        else:
            self.remaining -= 1
        if self.remaining == 0 and self.change == self.change_versions and self.rng.random() < 0.5:
            self.put_and_list()

    def next_subject(self):
        self.subjects += 1
        kind, self.change = self.rng.choice([
            ("bucket", self.change_versions), ("bucket", self.change_versions),
            ("bucket", self.change_bucket), ("key", self.change_access_key)])
        self.subject, self.remaining = f"{kind}-{self.name}-{self.subjects}", MAX_REQUESTS
        # Only the clients of a primary that is cut off can leave writes behind.
        self.home = self.rng.choice([*self.cluster.names, *[self.cluster.primary] * 3])

    def history(self):
        with self.load.changed:
            return list(self.load.history[self.subject])

    def live_versions(self):
        deleted = {each.id for each in acknowledged(self.history(), "delete")}
        return [each for each in acknowledged(self.history(), "create")
                if each.id and each.id not in deleted]

    def change_versions(self):
        versions, dice = self.live_versions()[-2:], self.rng.random()
        if may_exist(self.history()) != {True}:
            return self.create_bucket()
        if dice < 0.3 or not versions:
            return self.put_version()
        if dice < 0.45:
            return self.note("create", self.send_to("DELETE", KEY), value=MARKER)
        version = self.rng.choice(versions)
        if dice < 0.8 or version.value == MARKER:
            return self.remove_version(version)
        name, document = self.rng.choice(list(LOCK_DOCUMENTS.items()))
        sent = self.put_document(KEY, {name: "", "versionId": version.id}, document)
        return self.note("lock", sent, version.id)

    def change_bucket(self):
        versions, dice = self.live_versions(), self.rng.random()
        if not self.rng.choice(sorted(may_exist(self.history()))):
            return self.create_bucket()
        if versions and dice < 0.7:
            return self.remove_version(versions[-1])
        if not versions and dice < 0.4:
            return self.put_version()
        return self.note("delete bucket", self.send_to("DELETE"))

    def change_access_key(self):
        exists, path = self.rng.choice(sorted(may_exist(self.history()))), f"/{self.subject}"
        if not exists and self.rng.random() < 0.5:
            return self.call("create key", "POST", "", {"name": self.subject, "secret": SECRET_KEY})
        if exists and self.rng.random() < 0.5:
            return self.call("revoke", "DELETE", path)
        rule = {"pattern": f"other-{self.rng.randrange(10**9)}", "rights": "read"}
        return self.call("allow", "POST", f"{path}/allow", rule)

    def create_bucket(self):
        headers = {"x-amz-bucket-object-lock-enabled": "true"}
        return self.note("create bucket", self.send_to("PUT", headers=headers))

    def put_version(self):
        self.puts += 1
        body = make_body(f"{self.name}-{self.puts}", 100)
        return self.note("create", self.send_to("PUT", KEY, body=body), value=etag_of(body))

    def remove_version(self, version):
        sent = self.send_to("DELETE", KEY, {"versionId": version.id})
        return self.note("delete", sent, version.id)

    def put_and_list(self):
        if self.put_version().outcome is Outcome.OK:
            sent = self.send_to("GET", query={"versions": ""})
            self.note("list", sent, value=sent[2] and parse_listing(sent[2][2])[0])

    # Requests.

    refusals = {*VersionsClient.refusals, "NoSuchBucket", "BucketNotEmpty", "OperationAborted",
                "BucketAlreadyOwnedByYou", "ObjectLockConfigurationNotFoundError"}

    @property
    def bucket(self):
        return self.subject

    def send_to(self, method, key="", query=(), body=None, headers=()):
        return self.send(self.home, method, key, query, body, headers)

    def call(self, action, method, path, body=None):
        """Sends a request to the API of access keys."""
        daemon, start, response = self.cluster.daemon_of(self.home), self.cluster.now(), None
        try:
            response = daemon.request(method, f"/api/v1/keys{path}", body)
        except ConnectionRefusedError:
            raise
        except (OSError, http.client.HTTPException):
            pass
        return self.note(action, (start, self.cluster.now(), response))

    def note(self, action, sent, version_id=None, value=None):
        start, end, response = sent
        # G2 does not cover a request without a response.
        sent = start, end if response else math.inf, response
        return self.finish(action, self.subject, sent, version_id, value)

    def observe(self):
        """Returns the subject's State. Raises AssertionError if a request fails."""
        if self.subject.startswith("key-"):
            daemon = self.cluster.daemon_of(self.home)
            # Listing the keys refreshes the node's copy, which may predate the last failed request.
            status, _, body = daemon.request("GET", "/api/v1/keys")
            assert status == 200, body
            headers = sign("GET", "/", "", {"host": f"127.0.0.1:{daemon.s3_port}"}, self.subject)
            with contextlib.closing(daemon.connect(port=daemon.s3_port)) as connection:
                status, _, body = daemon.request("GET", "/", None, connection=connection,
                                                 headers=headers)
            assert status < 500, body
            return State(field("Code", body) != "InvalidAccessKeyId")
        status, listing = self.get(query={"versions": ""})
        if status == 404:
            return State(exists=False)
        lock, (status, body) = self.get(query={"object-lock": ""})[1], self.get(KEY)
        return State(True, field("ObjectLockEnabled", lock) == "Enabled", *parse_listing(listing),
                     etag_of(body) if status == 200 else None)

    def get(self, key="", query=()):
        response = self.send_to("GET", key, query)[2]
        assert response and response[0] in (200, 404), response
        return response[0], response[2]


def parse_listing(body):
    """Returns State.versions and State.latest."""
    rows = [row for _, row in re.findall(rb"<(Version|DeleteMarker)>(.*?)</\1>", body)]
    versions = tuple((field("VersionId", row), field("ETag", row) or MARKER) for row in rows)
    return versions, tuple(value for (_, value), row in zip(versions, rows)
                           if field("IsLatest", row) == "true")


class ProtectionsRound(GuaranteesRound):
    client = ProtectionsClient
    promote, until_decided = VersionsRound.promote, VersionsRound.until_decided

    def check_final_values(self):
        """Makes each region the primary in turn, so that its own catalog is checked."""
        states, self.archived = {}, self.read_review_items()
        for name in sorted(self.cluster.names, key=lambda name: name != self.cluster.primary):
            eventually(lambda name=name: self.promote(name), timeout=self.options.recovery,
                       interval=0.2)
            deadline = self.cluster.now() + SETTINGS_DELAY
            client = self.client(self.load, f"final-{NAMES.index(name)}")
            for subject in [each for each, history in self.load.history.items() if history]:
                states[subject] = self.check(client, subject, states.get(subject), deadline)
            if self.cluster.violations:
                return

    def read_review_items(self):
        """Returns, for each bucket, the spare bodies that have the size of a set-aside write."""
        spares = {body for store in self.cluster.stores.values()
                  for body in store.read_prefix(".godwit/bodies/").values()}
        daemon = self.cluster.daemon_of(self.cluster.primary)
        page = json.loads(daemon.request("GET", f"{GROUP}/review?kind=set_aside&limit=1000")[2])
        values = {}
        for item in page["items"]:
            found = {etag_of(body) for body in spares if len(body) == item["size"]}
            values.setdefault(item["key"].split("/")[0], set()).update(found if item["size"] else {MARKER})
        return values

    def check(self, client, subject, expected, deadline):
        """Returns the subject's State, which must equal any `expected` State of another region."""
        is_async = self.cluster.daemons[0].mode == "async"
        client.subject = subject
        for lock in {each.id: each for each in acknowledged(client.history(), "lock")}.values():
            self.until_decided(client.remove_version, lock)  # The lock must still hold.
        while True:
            [state] = eventually(lambda: [client.observe()], interval=0.2,
                                 timeout=self.options.recovery)
            violations = list(check_subject(self.load.history[subject], state, is_async,
                                            self.archived.get(subject, ())))
            if expected and state != expected:
                violations.append(f"diverged: another region has {expected}")
            if not violations or self.cluster.now() > deadline:
                break
            time.sleep(0.5)
        for violation in violations:
            self.cluster.violation(f"{violation} ({subject})",
                                   [*self.format_history(subject), f"at {client.home}: {state}"])
        return state

    def check_history(self):
        """Does nothing, because the checks need the final State."""
