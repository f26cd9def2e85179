"""Clients of the S3 gateway, for --gateway.

S3 responses do not list the stores that hold a write, and S3 requests name neither a replication
mode nor a store. The clients infer:

  the outcome   2xx is done, 4xx is refused, anything else is unknown. No request is retried.
  the copies    as many as the group's mode guarantees (cluster.gateway_mode)
  the store     known only if the daemon serves a single store
"""
import dataclasses
import hashlib
import hmac
import http.client
import math
import re
import time
import urllib.parse

from chaos.checker import Operation
from chaos.cluster import NAMES, SECRET_KEY
from chaos.load import REQUIRED_ACKS, HOT, Client, make_body, name_of
from chaos.primaries import LeaderlessRound, MultiPrimaryRound, writers
from chaos.rounds import PrimaryRound

MIN_PART_SIZE = 5 << 20  # Minimum size of every part except the last, in bytes.
# All requests are valid, so any other 4xx error is a violation.
REFUSALS = {"NoSuchKey", "NoSuchUpload", "PreconditionFailed", "RequestTimeTooSkewed",
            "RequestTimeout"}


def sign(method, path, query, headers, access_key="key"):
    """Returns `headers` with a SigV4 signature. Requires lower-case names and a sorted `query`."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/us-east-1/s3/aws4_request"
    headers = {**headers, "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
    headers = dict(sorted(headers.items()))
    names = ";".join(headers)
    request = "\n".join([method, path, query, *map(":".join, headers.items()), "", names,
                         "UNSIGNED-PAYLOAD"])
    text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(request.encode()).hexdigest()])
    key = f"AWS4{SECRET_KEY}".encode()
    for each in [*scope.split("/"), text]:
        key = hmac.digest(key, each.encode(), "sha256")
    return {**headers, "authorization":
            f"AWS4-HMAC-SHA256 Credential={access_key}/{scope}, SignedHeaders={names}, "
            f"Signature={key.hex()}"}


def etag_of(body):
    return hashlib.md5(body).hexdigest()


def etag_of_parts(parts):
    return f"{etag_of(b''.join(hashlib.md5(part).digest() for part in parts))}-{len(parts)}"


def field(name, xml):
    """Returns the text of the first XML element with this name, without quotes, or None."""
    found = re.search(f"<{name}>(.*?)</{name}>".encode(), xml)
    return found and re.sub('"|&quot;|&#34;', "", found[1].decode())


def classify(response):
    """Returns the outcome of a change, and details."""
    if response is None:
        return "unknown", {"response": "none"}
    status, _, body = response
    # A slow completion starts with status 200, and may still fail.
    if status < 300 and b"<Error>" not in body:
        return "done", {}
    details = {"response": status, "code": field("Code", body), "message": field("Message", body)}
    return "refused" if 400 <= status < 500 else "unknown", details


class GatewayClient(Client):
    """A client for groups that behave as one register per key. Uses any daemon."""

    bucket, refusals = "bucket", REFUSALS

    def __init__(self, load, name):
        super().__init__(load, name)
        options, mode = self.cluster.options, self.cluster.daemons[0].mode
        self.has_primary = options.topology == "primary_replica"
        self.has_conditions = self.has_primary or not options.nodes
        self.copies = REQUIRED_ACKS[mode]
        if options.topology == "leaderless":
            self.copies = len(NAMES) // 2
        if mode == "sync" and self.cluster.may_inject("pause"):
            self.copies = 0  # Writes do not wait for a paused target.
        self.seen = {}  # By key: the value and ETag of this client's last read.

    def region(self, _key):
        """Returns the store whose daemon receives a change."""
        return self.rng.choice(NAMES)

    def record(self, key, operation, _region):
        self.load.record(key, operation)

    def send(self, region, method, key, query=(), body=None, headers=()):
        """Sends a signed request. Returns and raises the same as Client.request."""
        daemon = self.clone or self.cluster.daemon_of(region)
        path = f"/{self.bucket}/{key}"
        query = urllib.parse.urlencode(sorted(dict(query).items()))
        headers = sign(method, path, query,
                       {"host": f"127.0.0.1:{daemon.s3_port}", **dict(headers)})
        if daemon not in self.connections:
            self.connections[daemon] = daemon.connect(port=daemon.s3_port)
        begin = self.cluster.now()
        try:
            response = daemon.request(method, f"{path}?{query}".rstrip("?"), body,
                                connection=self.connections[daemon], headers=headers)
        except (OSError, http.client.HTTPException):
            self.connections.pop(daemon).close()
            return begin, self.cluster.now(), None
        if "x-godwit-absent" in response[1]:  # A conditional delete has found no object.
            response = 404, response[1], b"<Error><Code>NoSuchKey</Code></Error>"
        status, _, body = response
        # A failover of an async group can lose the latest parts of an upload.
        refusals = self.refusals if self.copies else {*self.refusals, "InvalidPart"}
        if status == 501 or 300 <= status < 500 and field("Code", body) not in refusals:
            self.cluster.violation(f"the valid request {method} {path}?{query} was refused: {body}")
        return begin, self.cluster.now(), response

    def read(self, key):
        region = self.rng.choice(NAMES)
        if self.rng.random() < 0.03:
            self.list(region)
            return
        begin, end, response = self.send(region, "GET", key)
        status, headers, body = response or (None, {}, b"")
        if status != 200 and field("Code", body) != "NoSuchKey":
            self.load.counts["reads refused"] += 1
            return
        self.load.counts["reads"] += 1
        value = name_of(body) if status == 200 else None
        self.record(key, Operation("read", value, begin, end, strict=self.has_primary), region)
        if value:
            self.cluster.check_etag(f"GET {key} at {end:.3f}", value, headers.get("etag"))
            self.seen[key] = value, headers.get("etag", "")

    def list(self, region):
        """Lists ten keys, and records a read of each key. The ETags identify the values."""
        prefix = self.rng.choice(HOT)[:-1]
        begin, end, response = self.send(region, "GET", "", {"list-type": 2, "prefix": prefix})
        if response is None or response[0] != 200:
            self.load.counts["lists refused"] += 1
            return
        self.load.counts["lists"] += 1
        if not self.has_primary:
            # A listing comes from one store and may lack recent writes (docs/reference/multi-primary.md).
            begin = -math.inf
        listed = {field("Key", row): field("ETag", row)
                  for row in response[2].split(b"<Contents>")[1:]}
        for key in {*listed, *(key for key in HOT if key.startswith(prefix))}:
            value = self.cluster.value_of(listed[key]) if key in listed else None
            self.load.record(key, Operation("read", value, begin, end, strict=False,
                                            details={"by": "a listing"}))

    def put(self, key):
        if self.rng.random() > 0.005:
            super().put(key)
            return
        self.puts += 1
        name = f"{self.name}-{self.puts}"
        body = make_body(name, MIN_PART_SIZE + 1000)
        self.write(key, name, body, parts=[body[:MIN_PART_SIZE], body[MIN_PART_SIZE:]])

    def change(self, key, method, name, body, if_absent):
        parts = [body] if name and self.rng.random() < 0.25 else []
        condition, expected = {}, None
        if self.has_conditions and if_absent:
            condition = {"if-none-match": "*"}
        elif self.has_conditions and key in self.seen and self.rng.random() < 0.2:
            expected, etag = self.seen.pop(key)
            condition = {"if-match": etag}
        self.write(key, name, body, parts, (condition, expected))

    def write(self, key, name, body, parts, expects=({}, None)):
        """Puts an object, or removes the object if `name` is None.

        `expects` holds the precondition header and the value that the precondition requires.
        """
        region, (condition, expected) = self.region(key), expects
        if name:
            self.cluster.etags[etag_of_parts(parts) if parts else etag_of(body)] = name
        if not parts:
            method = "PUT" if name else "DELETE"
            begin, end, response = self.send(region, method, key, (), body, condition)
        elif upload := self.send_parts(region, key, parts):
            begin, end, response = self.send(region, "POST", key, *upload, condition)
        else:
            self.load.counts["uploads abandoned"] += 1  # Never completed, so no read may see it.
            return
        outcome, details = classify(response)
        kind = f"{len(parts)}-part uploads" if parts else "puts" if name else "removals"
        self.load.counts[f"{kind} {outcome}"] += 1
        details = {"at": region, "parts": len(parts), **condition, **details}
        self.record(key, Operation("put" if name else "remove", name, begin, end, outcome,
                                   copies=self.copies if outcome == "done" else 0,
                                   details=details), region)
        if name and outcome == "done":
            etag = field("ETag", response[2]) if parts else response[1].get("etag")
            self.cluster.check_etag(f"the write of {key}", name, etag)
        if condition and outcome == "done":
            self.load.counts["conditions held"] += 1
            self.record(key, Operation("read", expected, begin, end, strict=self.has_primary,
                                       details={"by": "a condition"}), region)

    def send_parts(self, region, key, parts):
        """Uploads the parts. Returns the query and body of the completion, or None on failure."""
        response = self.send(region, "POST", key, {"uploads": ""})[2]
        if classify(response)[0] != "done":
            return None
        upload, rows = {"uploadId": field("UploadId", response[2])}, ""
        for number, part in enumerate(parts, 1):
            if self.has_primary:  # Any daemon accepts any part.
                region = self.region(key)
            response = self.send(region, "PUT", key, {**upload, "partNumber": number}, part)[2]
            if classify(response)[0] != "done":
                return None
            rows += (f"<Part><PartNumber>{number}</PartNumber>"
                     f'<ETag>"{etag_of(part)}"</ETag></Part>')
        return upload, f"<CompleteMultipartUpload>{rows}</CompleteMultipartUpload>"


class RegionGatewayClient(GatewayClient):
    """A client for multi_primary with --nodes, where the daemon determines the store."""

    def region(self, key):
        return self.clone.names[0] if self.clone else self.rng.choice(writers(key))

    def record(self, key, operation, region):
        details = {"at": region, **operation.details}
        self.load.record(key, dataclasses.replace(operation, store=region, details=details))


class GatewayPrimaryRound(PrimaryRound):
    client = GatewayClient


class GatewayRegionsRound(MultiPrimaryRound):
    client = RegionGatewayClient


class GatewayRegisterRound(LeaderlessRound):
    """For leaderless, and for multi_primary under one daemon, where writes wait for all stores."""
    client = GatewayClient


def gateway_round(options):
    """Returns the Round class for these options."""
    if options.topology == "primary_replica":
        return GatewayPrimaryRound
    if options.topology == "multi_primary" and options.nodes:
        return GatewayRegionsRound
    return GatewayRegisterRound
