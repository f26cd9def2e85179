#!/usr/bin/python3
"""Runs two sites under mixed requests and failovers, and checks that memory and descriptors level.

The sites come from `godwit init --nodes`, with TLS and MinIO as the witness. Clients at both sites
use a fixed set of keys in a plain and a versioned bucket, and check every body that they read.
A failover freezes the primary's process until the other site has taken over, so that both processes
live through the whole run.

A resource is level if its median in the last quarter of the run exceeds that in the third quarter
by at most 5 % (memory) or 16 (descriptors, threads). The exit code is 1 if a check fails.
"""
import argparse
import collections
import contextlib
import http.client
import os
import pathlib
import random
import re
import socket
import statistics
import sys
import tempfile
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

from s3_lab import Signer, peak_memory, table

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support import sites  # noqa: E402
from support.daemon import CONNECTION_ERRORS, Daemon  # noqa: E402
from support.minio import Minio  # noqa: E402
from support.wait import eventually  # noqa: E402

CLIENTS, FOLDERS = 8, 100
MAX_MEMORY = 128  # MiB per node
SAMPLES, REPORTS = 720, 12  # per run
NOISE = os.urandom(2 << 20)
# The relative frequencies of body sizes, and of the methods of Client.
SIZES = {100: 300, 4096: 680, 100_000: 19, 1 << 20: 1}
MIX = {"get": 400, "head": 250, "put": 220, "delete": 90, "list": 20, "version": 15, "upload": 5}
Sample = collections.namedtuple("Sample", "memory descriptors threads")


class Client:
    """Sends one request at a time to `site`. No other client writes its keys."""

    def __init__(self, number, site):
        self.number, self.site, self.random = number, site, random.Random(number)
        self.secret, self.connection = sites.admin_secret(site.home), None
        self.served = self.failed = 0
        # The CRCs that each key may have, or None for no object. A failed write leaves several.
        self.possible = collections.defaultdict(lambda: {None})

    def run(self, keys, rate, stop):
        begin = time.monotonic()
        while not stop.wait(begin + self.served / rate - time.monotonic()):
            number = self.random.randrange(keys)
            try:
                getattr(self, self.choose(MIX))(f"d{number % FOLDERS}/{self.number}-{number}")
            except CONNECTION_ERRORS:
                self.failed += 1
                self.connection = None
                stop.wait(0.1)

    def choose(self, frequencies):
        return self.random.choices(list(frequencies), frequencies.values())[0]

    def request(self, method, target, body=b"", statuses=(200, 204)):
        if not self.connection:
            plain = socket.create_connection((self.site.host, 9000), 120)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.connection = self.site.tls.wrap_socket(plain, server_hostname=self.site.host)
        self.connection.sendall(Signer(9000, "admin", self.secret).head(method, target, len(body)) + body)
        with http.client.HTTPResponse(self.connection, method=method) as response:
            response.begin()
            content = response.read()
        if response.status == 503 or (method == "POST" and response.status == 200 and b"<Error>" in content):
            raise ConnectionError(content)
        assert response.status in statuses, (method, target, response.status, content)
        if self.random.random() < 0.005:  # Connections come and go.
            self.connection = None
        self.served += 1
        return response, content

    def body(self):
        offset = self.random.randrange(1 << 20)
        return NOISE[offset:offset + self.choose(SIZES)]

    @contextlib.contextmanager
    def writing(self, key, body):
        state = body and zlib.crc32(body)
        self.possible[key].add(state)
        yield body
        self.possible[key] = {state}

    def get(self, key):
        response, body = self.request("GET", f"/plain/{key}", statuses=(200, 404))
        state = zlib.crc32(body) if response.status == 200 else None
        assert state in self.possible[key], f"{key} has the CRC {state}, not one of {self.possible[key]}"

    def head(self, key):
        self.request("HEAD", f"/plain/{key}", statuses={404 if state is None else 200 for state in self.possible[key]})

    def put(self, key):
        with self.writing(key, self.body()) as body:
            self.request("PUT", f"/plain/{key}", body)

    def delete(self, key):
        with self.writing(key, None):
            self.request("DELETE", f"/plain/{key}")

    def list(self, key):
        self.request("GET", f"/plain?list-type=2&prefix={key.split('/')[0]}%2F")

    def version(self, key):
        """Writes two versions and a delete marker, and deletes those three in a random order."""
        steps = ("PUT", self.body()), ("PUT", self.body()), ("DELETE", b"")
        versions = [self.request(method, f"/versioned/{key}", body)[0].getheader("x-amz-version-id")
                    for method, body in steps]
        for version in self.random.sample(versions, len(versions)):
            self.request("DELETE", f"/versioned/{key}?versionId={version}")

    def upload(self, key):
        upload = re.search("<UploadId>([^<]+)", self.request("POST", f"/plain/{key}?uploads=")[1].decode())[1]
        with self.writing(key, self.body()) as body:
            etag = self.request("PUT", f"/plain/{key}?partNumber=1&uploadId={upload}", body)[0].getheader("ETag")
            self.request("POST", f"/plain/{key}?uploadId={upload}",
                         f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
                         "</CompleteMultipartUpload>".encode())


def start_sites(stack, binary):
    home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="godwit-soak.")))
    witness = Minio(home)
    stack.callback(witness.kill)
    nodes = sites.place(*(stack.enter_context(Daemon(binary, home, name)) for name in "ab"))
    sites.init(nodes, "--witness", witness.store_url, env=sites.witness_keys(witness))
    config = home / "godwit.toml"
    config.write_text(config.read_text().replace(
        "[groups.main]\n", '[groups.main]\nfailover_cooldown = "1s"\nmax_failovers_per_day = 1000\n'))
    sites.start(*nodes)
    stack.push(lambda error, *_: error and print(*(node.log()[-3000:] for node in nodes), sep="\n", file=sys.stderr))
    sites.wait_in_sync(nodes)
    s3 = sites.client_at(nodes[0])
    for bucket in "plain", "versioned":
        s3.create_bucket(Bucket=bucket)
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    return nodes


def fail_over(nodes):
    old, new = nodes if nodes[0].status(sites.MAIN)["primary"] == nodes[0].name else reversed(nodes)
    with old.frozen():
        eventually(lambda: new.status(sites.MAIN)["primary"] == new.name, interval=0.5)
        time.sleep(2)  # The former primary misses some writes.
    eventually(lambda: new.status(sites.MAIN)["targets"][0]["standing"] == "in_sync", interval=0.5)


def sample_of(node):
    assert node.is_running(), f"{node.name} has exited"
    pid = node.process.pid
    return Sample(peak_memory(pid, "VmRSS"), *(len(os.listdir(f"/proc/{pid}/{name}")) for name in ("fd", "task")))


def soak(nodes, clients, options):
    """Returns the samples by node, and the number of failovers."""
    samples, failovers, stop = {node: [] for node in nodes}, 0, threading.Event()
    rate = 1.02 * options.requests / options.seconds / CLIENTS
    with ThreadPoolExecutor(CLIENTS) as threads, contextlib.ExitStack() as stack:
        stack.callback(stop.set)
        runs = [threads.submit(client.run, options.keys // CLIENTS, rate, stop) for client in clients]
        begin = time.monotonic()
        for number in range(1, SAMPLES + 1):
            now = number * options.seconds / SAMPLES
            time.sleep(max(0, begin + now - time.monotonic()))
            if any(run.done() for run in runs):
                break
            if now > (failovers + 0.5) * options.failover_seconds:
                fail_over(nodes)
                failovers += 1
            for node in nodes:
                samples[node].append(sample_of(node))
            if number % (SAMPLES // REPORTS) == 0:
                print(f"{now:.0f} s: {sum(client.served for client in clients):,} requests",
                      *("{:.0f} MiB, {} descriptors, {} threads".format(*each[-1]) for each in samples.values()),
                      sep="; ", file=sys.stderr)
    for run in runs:
        run.result()
    return samples, failovers


def resource_checks(node, samples):
    """Yields the name, the result and the success of each check."""
    for resource, values in zip(("MiB of memory", "descriptors", "threads"), zip(*samples)):
        quarters = [statistics.median(values[at:at + SAMPLES // 4]) for at in range(0, SAMPLES, SAMPLES // 4)]
        limit = 1.05 * quarters[2] if "memory" in resource else quarters[2] + 16
        yield f"{node.name}: {resource}, by quarter", ", ".join(f"{each:.0f}" for each in quarters), quarters[3] <= limit
    peak = peak_memory(node.process.pid)
    yield f"{node.name}: peak memory", f"{peak:.0f} MiB", peak <= MAX_MEMORY


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default="build/release/godwit")
    for name, default, meaning in (("seconds", 3600, "duration"), ("requests", 1_000_000, "in the whole run"),
                                   ("failover-seconds", 600, "time between failovers"), ("keys", 8000, "per bucket")):
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{meaning} (%(default)s)")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        nodes = start_sites(stack, options.binary)
        clients = [Client(number, nodes[number % 2]) for number in range(CLIENTS)]
        samples, failovers = soak(nodes, clients, options)
        served, failed = sum(client.served for client in clients), sum(client.failed for client in clients)
        checks = [check for node in nodes for check in resource_checks(node, samples[node])]
        checks.append((f"requests, with {failovers} failovers", f"{served:,} served, {failed:,} failed",
                       served >= options.requests and failed <= served / 100))
        table(["Check", "Result", "Verdict"],
              [(name, result, "passed" if has_passed else "**failed**") for name, result, has_passed in checks])
        for client in clients:
            client.connection = None
            for key in client.possible:
                client.get(key)
        print("Every key has its last acknowledged write.")
    return 0 if all(has_passed for *_, has_passed in checks) else 1


if __name__ == "__main__":
    sys.exit(main())
