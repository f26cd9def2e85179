"""Clients of the S3 endpoint, for --gateway.

S3 has no receipts, and its requests name neither mode nor store. So these clients know only this:

  the outcome   2xx is done, 4xx is refused, all else is unknown. Nothing is sent twice
  the copies    as many as the group's mode promises (cluster.gateway_mode)
  the store     where a daemon has only one
"""
import dataclasses
import hashlib
import hmac
import http.client
import math
import re
import time
import urllib.parse

from checker import Operation
from cluster import NAMES
from load import ENOUGH, HOT, Client, make_body, name_of
from primaries import LeaderlessRound, PrimariesRound, writers
from rounds import PrimaryRound

LEAST_PART = 5 << 20  # bytes, of all parts but the last
# The requests are in order, so any other 4xx is a violation.
REFUSALS = {"NoSuchKey", "NoSuchUpload", "PreconditionFailed", "RequestTimeTooSkewed", "RequestTimeout"}


def sign(method, path, query, headers):
    """`headers` with a signature of version 4. Their names are in lower case; `query` is sorted."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    headers = dict(sorted({**headers, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}.items()))
    names = ";".join(headers)
    request = "\n".join([method, path, query, *map(":".join, headers.items()), "", names, "UNSIGNED-PAYLOAD"])
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
    key = b"AWS4secret"
    for each in [*scope.split("/"), text]:
        key = hmac.digest(key, each.encode(), "sha256")
    return {**headers, "authorization":
            f"AWS4-HMAC-SHA256 Credential=key/{scope}, SignedHeaders={names}, Signature={key.hex()}"}


def etag_of(body):
    return hashlib.md5(body).hexdigest()


def etag_of_parts(parts):
    return f"{etag_of(b''.join(hashlib.md5(part).digest() for part in parts))}-{len(parts)}"


def field(name, xml):
    """The text of the first such element, without quotes; None: there is none."""
    found = re.search(f"<{name}>(.*?)</{name}>".encode(), xml)
    return found and re.sub('"|&quot;|&#34;', "", found[1].decode())


def judge(answer):
    """What became of a change: its outcome, and a note."""
    if answer is None:
        return "unknown", {"answer": "none"}
    status, _, body = answer
    if status < 300 and b"<Error>" not in body:  # A slow completion begins with 200, and may still fail.
        return "done", {}
    note = {"answer": status, "code": field("Code", body), "message": field("Message", body)}
    return "refused" if 400 <= status < 500 else "unknown", note


class GatewayClient(Client):
    """Of a group whose stores together are one register for each key. Asks any daemon."""

    def __init__(self, load, name):
        super().__init__(load, name)
        options, mode = self.cluster.options, self.cluster.daemons[0].mode
        self.has_primary = options.topology == "primary_replica"
        self.has_conditions = self.has_primary or not options.nodes
        self.copies = len(NAMES) // 2 if options.topology == "leaderless" else ENOUGH[mode]
        if mode == "sync" and self.cluster.may_happen("pause"):
            self.copies = 0  # It waits for no target that is paused.
        self.seen = {}  # by key: the value and the ETag that this client has read last

    def place(self, _key):
        """The store whose daemon takes a change."""
        return self.chance.choice(NAMES)

    def record(self, key, operation, _place):
        self.load.record(key, operation)

    def send(self, place, method, key, query=(), body=None, headers=()):
        """As Client.ask."""
        daemon = self.clone or self.cluster.daemon_of(place)
        path, query = f"/bucket/{key}", urllib.parse.urlencode(sorted(dict(query).items()))
        headers = sign(method, path, query, {"host": f"127.0.0.1:{daemon.s3_port}", **dict(headers)})
        if daemon not in self.connections:
            self.connections[daemon] = daemon.connect(port=daemon.s3_port)
        begin = self.cluster.now()
        try:
            answer = daemon.ask(method, f"{path}?{query}".rstrip("?"), body,
                                connection=self.connections[daemon], headers=headers)
        except (OSError, http.client.HTTPException):
            self.connections.pop(daemon).close()
            return begin, self.cluster.now(), None
        if answer[0] == 501 or 300 <= answer[0] < 500 and field("Code", answer[2]) not in REFUSALS:
            self.cluster.violation(f"{method} {path}?{query} is refused for no reason: {answer[2]}")
        return begin, self.cluster.now(), answer

    def read(self, key):
        place = self.chance.choice(NAMES)
        if self.chance.random() < 0.03:
            self.list(place)
            return
        begin, end, answer = self.send(place, "GET", key)
        status, headers, body = answer or (None, {}, b"")
        if status != 200 and field("Code", body) != "NoSuchKey":
            self.load.counts["reads refused"] += 1
            return
        self.load.counts["reads"] += 1
        value = name_of(body) if status == 200 else None
        self.record(key, Operation("read", value, begin, end, strict=self.has_primary), place)
        if value:
            self.cluster.check_etag(f"GET {key} at {end:.3f}", value, headers.get("etag"))
            self.seen[key] = value, headers.get("etag", "")

    def list(self, place):
        """Reads ten keys, whose ETags say which values they have."""
        prefix = self.chance.choice(HOT)[:-1]
        begin, end, answer = self.send(place, "GET", "", {"list-type": 2, "prefix": prefix})
        if answer is None or answer[0] != 200:
            self.load.counts["lists refused"] += 1
            return
        self.load.counts["lists"] += 1
        if not self.has_primary:
            begin = -math.inf  # It is of one store, and may lack the latest writes (docs/leaderless.md).
        listed = {field("Key", row): field("ETag", row) for row in answer[2].split(b"<Contents>")[1:]}
        for key in {*listed, *(key for key in HOT if key.startswith(prefix))}:
            value = self.cluster.value_of(listed[key]) if key in listed else None
            self.load.record(key, Operation("read", value, begin, end, strict=False, note={"by": "a list"}))

    def put(self, key):
        if self.chance.random() > 0.005:
            super().put(key)
            return
        self.puts += 1
        name = f"{self.name}-{self.puts}"
        body = make_body(name, LEAST_PART + 1000)
        self.write(key, name, body, parts=[body[:LEAST_PART], body[LEAST_PART:]])

    def change(self, key, method, name, body, if_absent):
        parts = [body] if name and self.chance.random() < 0.25 else []
        condition, expected = {}, None
        if self.has_conditions and if_absent:
            condition = {"if-none-match": "*"}
        elif self.has_conditions and key in self.seen and self.chance.random() < 0.2:
            expected, etag = self.seen.pop(key)
            condition = {"if-match": etag}
        self.write(key, name, body, parts, (condition, expected))

    def write(self, key, name, body, parts, expects=({}, None)):
        """`name` None: a removal. `expects`: the header of a condition, and the value that it asks for."""
        place, (condition, expected) = self.place(key), expects
        if name:
            self.cluster.etags[etag_of_parts(parts) if parts else etag_of(body)] = name
        if not parts:
            begin, end, answer = self.send(place, "PUT" if name else "DELETE", key, (), body, condition)
        elif upload := self.send_parts(place, key, parts):
            begin, end, answer = self.send(place, "POST", key, *upload, condition)
        else:
            self.load.counts["uploads given up"] += 1  # Nobody has written that value: no read may show it.
            return
        outcome, note = judge(answer)
        kind = f"{len(parts)}-part uploads" if parts else "puts" if name else "removals"
        self.load.counts[f"{kind} {outcome}"] += 1
        self.record(key, Operation("put" if name else "remove", name, begin, end, outcome,
                                   copies=self.copies if outcome == "done" else 0,
                                   note={"at": place, "parts": len(parts), **condition, **note}), place)
        if name and outcome == "done":
            etag = field("ETag", answer[2]) if parts else answer[1].get("etag")
            self.cluster.check_etag(f"the write of {key}", name, etag)
        if condition and outcome == "done":
            self.load.counts["conditions held"] += 1
            self.record(key, Operation("read", expected, begin, end, strict=self.has_primary,
                                       note={"by": "a condition"}), place)

    def send_parts(self, place, key, parts):
        """The query and the body that complete the upload; None where a step has failed."""
        answer = self.send(place, "POST", key, {"uploads": ""})[2]
        if judge(answer)[0] != "done":
            return None
        upload, rows = {"uploadId": field("UploadId", answer[2])}, ""
        for number, part in enumerate(parts, 1):
            if self.has_primary:  # Any daemon takes any request.
                place = self.place(key)
            if judge(self.send(place, "PUT", key, {**upload, "partNumber": number}, part)[2])[0] != "done":
                return None
            rows += f'<Part><PartNumber>{number}</PartNumber><ETag>"{etag_of(part)}"</ETag></Part>'
        return upload, f"<CompleteMultipartUpload>{rows}</CompleteMultipartUpload>"


class RegionGatewayClient(GatewayClient):
    """Of several primaries with a daemon each: it is that daemon's store that answers."""

    def place(self, key):
        return self.clone.names[0] if self.clone else self.chance.choice(writers(key))

    def record(self, key, operation, place):
        self.load.record(key, dataclasses.replace(operation, store=place, note={"at": place, **operation.note}))


class GatewayPrimaryRound(PrimaryRound):
    client = GatewayClient


class GatewayRegionsRound(PrimariesRound):
    client = RegionGatewayClient


class GatewayRegisterRound(LeaderlessRound):
    """Also of several primaries under one daemon, where a write waits for all of them."""
    client = GatewayClient


def gateway_round(options):
    """The class of the rounds."""
    if options.topology == "primary_replica":
        return GatewayPrimaryRound
    return GatewayRegionsRound if options.topology == "multi_primary" and options.nodes else GatewayRegisterRound
