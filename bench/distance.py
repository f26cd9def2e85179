#!/usr/bin/env python3
"""Measures requests and background work across a delayed link, and prints two Markdown tables.

Requests go to the node "far", 100 ms from the primary's node "near". Each figure is the median
duration of a request, divided by the round trip. A commit takes one more round trip.

  leased      reads in semi_sync mode, where the only target holds a read lease
  stale       reads with max_staleness
  reads       reads in async mode, which ask the primary
  writes      writes in semi_sync mode
  revocation  the time until the far node refuses a revoked access key

Background work runs on directories, and on the in-memory S3 server fast_s3. "Cores" is the CPU time
of the daemons per second. The machine also runs the relays, the S3 server and the client.

  to-node     a backlog of 4 KiB objects goes to the far node
  to-s3       the same backlog goes to an S3 store 100 ms away
  adoption    the first scan of a bucket 20 ms away
  lifecycle   a lifecycle rule deletes all objects of a store 20 ms away
  expiry      keep_versions expires older versions in such a store
  tombstones  the longest PUT after the removal of a target that has missed many deletes
  idle        the traffic between idle nodes
  replicated-put
              the CPU time of three nearby nodes per semi_sync PUT of 16 clients, and of one store

The memory is the peak of the largest daemon, including the setup. An incorrect response aborts the
run; a missed target does not.
"""
import argparse
import contextlib
import os
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
from s3_lab import Cpu, Signer, peak_memory, serving, share_of_busy_cores, table

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import GROUP, Daemon  # noqa: E402
from support.gateway import KEY, KEY_SECTION, SECRET, client_of  # noqa: E402
from support.hooks import require_hook  # noqa: E402
from support.ports import release_ports, reserve_port  # noqa: E402
from support.relay import Relay  # noqa: E402
from support.wait import eventually  # noqa: E402

FAR_MS, CLOUD_MS = 100, 20  # The round trips to another region, and to a hosted store.
MAX_MEMORY_MIB = 512
REPETITIONS = 9
CLIENTS = 64
IDLE_SECONDS = 10
TIMEOUT = 600  # Seconds.
BODY = os.urandom(4096)
OBJECT = {"Bucket": "plain", "Key": "object"}
SEMI_SYNC = 'mode = "semi_sync"\n'
CLUSTER_SECRET = f'cluster_secret = "{"c" * 64}"\n'
TOKEN = "t" * 32
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "none", "AWS_SECRET_ACCESS_KEY": "none"}
ENVIRONMENT = {**CREDENTIALS, "GODWIT_TEST_LIFECYCLE_DAY": "2s"}


class Node(Daemon):
    """A daemon with an S3 endpoint, whose buckets are in the group `g`."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.token, self.s3_port = TOKEN, reserve_port()
        self.endpoint = f"http://127.0.0.1:{self.s3_port}"
        self.s3 = client_of(self.endpoint, max_pool_connections=CLIENTS)
        self.s3_section = (f'[s3]\nlisten = "127.0.0.1:{self.s3_port}"\nnew_buckets_in = "g"\n'
                           f"{KEY_SECTION}")

    def call(self, method, path, body=None):
        status, response = self.request(method, path, body, {"Content-Type": "application/json"})
        assert status < 300, (path, status, response)

    def create_key(self, name):
        self.call("POST", "/api/v1/keys", {"name": name, "secret": SECRET})


class Lab(contextlib.ExitStack):
    """The daemons, stores and links of one case."""

    def __init__(self, options):
        super().__init__()
        self.build, self.scale, self.nodes = options.build.resolve(), options.scale, []
        self.home = pathlib.Path(tempfile.mkdtemp(dir=options.directory))
        self.callback(release_ports)
        self.binary, self.store_port = self.build / "godwit", None

    def scaled(self, count):
        return max(1, round(count * self.scale))

    def delay(self, port, round_trip_ms=FAR_MS):
        """Returns a port that leads to `port` through a delayed link."""
        return self.enter_context(serving(self.build / "tests/support/relay", "--to",
                                          f"127.0.0.1:{port}", "--rtt-ms", round_trip_ms))

    def start_store(self, round_trip_ms):
        """Starts the S3 server, and returns the URL of its bucket "store"."""
        self.store_port = self.enter_context(serving(self.build / "bench/fast_s3"))
        port = self.delay(self.store_port, round_trip_ms) if round_trip_ms else self.store_port
        return f"s3://store?endpoint=http://127.0.0.1:{port}"

    def count_stored(self, prefix):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self.store_port}/store?count={prefix}") as response:
            return int(response.read())

    def add_node(self, name):
        self.nodes.append(self.enter_context(Node(self.binary, self.home, name)))
        return self.nodes[-1]

    def start_single(self, stores, group="", node=None):
        """Starts a daemon, or else the stopped `node`, with `stores`. The first is the primary."""
        node = node or self.add_node("single")
        node.configure(stores=stores, failover=True, group=group, node=CLUSTER_SECRET,
                       api=f'operate_token = "{TOKEN}"\n', extra=node.s3_section)
        return node.start(env=ENVIRONMENT)

    def start_nodes(self, group="", route=None, targets=("far",), url_of=None):
        """Starts the node "near" and one per target. They reach each other at `route(port)`.

        `url_of(name)` returns the URL of a node's store. The default is a directory.
        """
        nodes, shared = [self.add_node(name) for name in ("near", *targets)], ""
        for node in nodes:
            port = reserve_port()
            url = url_of(node.name) if url_of else f"file://{self.home / node.name}"
            shared += (f'[nodes.{node.name}]\nlisten = "127.0.0.1:{port}"\n'
                       f'url = "http://127.0.0.1:{(route or self.delay)(port)}"\n'
                       f'[stores.{node.name}]\nnode = "{node.name}"\n'
                       f'url = "{url}"\n')
        listed = ", ".join(f'{{ store = "{name}" }}' for name in targets)
        shared += (f'[groups.g]\nprimary = "near"\ntargets = [{listed}]\n'
                   f'nodes_token = "{"n" * 32}"\n{group}')
        for node in nodes:
            own = node.base_config(CLUSTER_SECRET, f'operate_token = "{TOKEN}"\n')
            node.write_config(own + node.s3_section + shared)
            node.launch("--node", node.name, env=CREDENTIALS)
        for node in nodes:
            eventually(lambda node=node: node.request("GET", "/readyz")[0] == 200, ignoring=[OSError])
        nodes[0].wait_settled()
        return nodes

    def fill(self, port, paths, size=len(BODY), clients=CLIENTS):
        """Puts `size` bytes to each path of the S3 server at `port`."""
        bodies = self.home / "bodies"
        bodies.write_bytes(BODY)
        signer = Signer(port, KEY, SECRET)
        arguments = port, clients, TIMEOUT, bodies, size, 0
        subprocess.run([self.build / "bench/s3_load", *map(str, arguments)], check=True,
                       input=b"".join(signer.head("PUT", path, size) for path in paths),
                       stdout=subprocess.DEVNULL)

    def cpu(self):
        return Cpu([node.process.pid for node in self.nodes])

    def memory(self):
        mib = max(peak_memory(node.process.pid) for node in self.nodes)
        return f"{mib:.0f} MiB" + (": missed" if mib >= MAX_MEMORY_MIB else "")


def paths_in(bucket, count):
    return (f"/{bucket}/{number // 1000:04}/{number:08}" for number in range(count))


def concurrently(function, items, threads=CLIENTS):
    with ThreadPoolExecutor(threads) as pool:
        list(pool.map(function, items))


def seconds_of(function, *arguments, **parameters):
    began = time.monotonic()
    function(*arguments, **parameters)
    return time.monotonic() - began


def verdict(target, is_met):
    return f"{target}: {'met' if is_met else 'missed'}"


# Requests. Each case yields rows of a name, a result and a target.

def round_trips(name, target, request, prepare=dict):
    """Returns the row for `request(**prepare())`."""
    seconds = statistics.median(seconds_of(request, **prepare()) for _ in range(REPETITIONS))
    trips = seconds * 1000 / FAR_MS
    return name, f"{trips:.1f} round trips", verdict(target, round(trips) <= target)


def far_client(lab, group=""):
    """Returns a client of the far node, which has OBJECT and the empty bucket "versioned"."""
    near, far = lab.start_nodes(group)
    for bucket in "plain", "versioned":
        far.s3.create_bucket(Bucket=bucket)
    far.s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    near.s3.put_object(**OBJECT, Body=BODY)
    near.wait_settled()
    time.sleep(2)  # The far node learns that the object is committed.
    return far.s3


def object_reads(s3, suffix, target):
    def get():
        assert s3.get_object(**OBJECT)["Body"].read() == BODY

    yield round_trips("GET" + suffix, target, get)
    yield round_trips("HEAD" + suffix, target, lambda: s3.head_object(**OBJECT))


def leased(lab):
    yield from object_reads(far_client(lab, SEMI_SYNC), " with a read lease", 0)


def stale(lab):
    s3, suffix = far_client(lab, 'max_staleness = "5s"\n'), " with `max_staleness`"
    yield from object_reads(s3, suffix, 0)
    yield round_trips("ListObjectsV2" + suffix, 0, lambda: s3.list_objects_v2(Bucket="plain"))


def reads(lab):
    s3 = far_client(lab)
    s3.put_object(Bucket="versioned", Key="object", Body=BODY)
    upload = {**OBJECT, "UploadId": s3.create_multipart_upload(**OBJECT)["UploadId"]}
    yield from object_reads(s3, "", 1)
    yield round_trips("ListObjectsV2", 1, lambda: s3.list_objects_v2(Bucket="plain"))
    yield round_trips("ListObjectVersions", 1, lambda: s3.list_object_versions(Bucket="versioned"))
    yield round_trips("ListBuckets", 1, s3.list_buckets)
    yield round_trips("ListParts", 1, lambda: s3.list_parts(**upload))
    yield round_trips("GetObjectTagging", 1, lambda: s3.get_object_tagging(**OBJECT))


def writes(lab):
    s3 = far_client(lab, SEMI_SYNC)
    for bucket, suffix in ("plain", ""), ("versioned", ", versioned"):
        def put(bucket=bucket):
            s3.put_object(Bucket=bucket, Key="object", Body=BODY)
            return {"Bucket": bucket, "Key": "object"}

        yield round_trips("PUT" + suffix, 2, put)
        yield round_trips("DELETE" + suffix, 2, s3.delete_object, put)

    def create():
        return {**OBJECT, "UploadId": s3.create_multipart_upload(**OBJECT)["UploadId"]}

    def upload_part(**upload):
        etag = s3.upload_part(**upload, PartNumber=1, Body=BODY)["ETag"]
        return {**upload, "MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}}

    yield round_trips("CreateMultipartUpload", 2, create)
    yield round_trips("UploadPart", 2, upload_part, create)
    yield round_trips("CompleteMultipartUpload", 2, s3.complete_multipart_upload,
                      lambda: upload_part(**create()))


def revocation(lab):
    count = lab.scaled(10_000)
    near, far = lab.start_nodes()
    names = [f"user{number}" for number in range(count)]
    concurrently(near.create_key, names, 2 * CLIENTS)
    leaked = client_of(far.endpoint, names[-1])

    def is_accepted():
        try:
            leaked.list_buckets()
        except botocore.exceptions.ClientError as error:
            assert error.response["Error"]["Code"] == "InvalidAccessKeyId", error.response
            return False
        return True

    def revoke():
        near.call("DELETE", f"/api/v1/keys/{names[-1]}")
        eventually(lambda: not is_accepted(), interval=0.01)

    eventually(is_accepted)
    seconds = seconds_of(revoke)
    yield f"Revoking one of {count:,} keys", f"{seconds:.2f} s", verdict("1 s", seconds <= 1)


# Background work. Each case yields rows of a name, a result and a target.

def rate(lab, name, target, count, is_done):
    """Returns the row for work on `count` objects that has just begun."""
    cpu, began = lab.cpu(), time.monotonic()
    busy = share_of_busy_cores(lambda: eventually(is_done, timeout=TIMEOUT))
    seconds = time.monotonic() - began
    result = (f"{count / seconds:,.0f} a second, {cpu.seconds_since() / seconds:.1f} cores; "
              f"the machine is {busy:.0%} busy")
    return name, result, verdict(f"{target:,}", count / seconds >= target)


def backlog(lab, name, target, primary):
    """Returns the row for the objects that were written while the target "far" was paused."""
    def has_caught_up():
        return primary.status()["targets"][0]["caught_up"]

    count = lab.scaled(30_000)
    primary.s3.create_bucket(Bucket="plain")
    primary.wait_settled().call("POST", f"{GROUP}/targets/far/pause")
    lab.fill(primary.s3_port, paths_in("plain", count))
    eventually(lambda: not has_caught_up())
    primary.call("POST", f"{GROUP}/targets/far/resume")
    row = rate(lab, f"{count:,} objects of 4 KiB to {name} {FAR_MS} ms away", target, count,
               has_caught_up)
    copied = (lab.count_stored("plain/0") if lab.store_port
              else len(list(lab.home.glob("far/plain/*/*"))))
    assert copied == count, f"the target has {copied} of {count} objects"
    return row


def to_node(lab):
    yield backlog(lab, "a node", 5000, lab.start_nodes()[0])


def to_s3(lab):
    stores = {"near": f"file://{lab.home}/near", "far": lab.start_store(FAR_MS)}
    yield backlog(lab, "an S3 store", 3000, lab.start_single(stores))


def first_copy(lab):
    """Both times include the start of the process."""
    count, url, source = lab.scaled(2000), lab.start_store(FAR_MS), lab.home / "near"
    (source / "plain").mkdir(parents=True)
    for number in range(count):
        (source / "plain" / f"{number:06}").write_bytes(BODY)
    command = [lab.binary, "sync", source, url.replace("store?", "store/synced/?")]
    by_sync = seconds_of(subprocess.run, command, check=True, capture_output=True, env=CREDENTIALS)

    def replicate():
        lab.start_single({"near": f"file://{source}", "far": url})
        eventually(lambda: lab.count_stored("plain/0") == count, timeout=TIMEOUT)
    by_daemon = seconds_of(replicate)
    yield (f"First copy of {count:,} objects of 4 KiB to an S3 store {FAR_MS} ms away", f"{by_daemon:.1f} s",
           verdict(f"{by_sync:.1f} s, as `godwit sync`", by_daemon <= by_sync))


def adoption(lab):
    count, store = lab.scaled(100_000), lab.start_store(CLOUD_MS)
    lab.fill(lab.store_port, paths_in("store/plain", count), size=16)
    node = lab.start_single({"store": store})
    adopted = node.get_json(f"{GROUP}/usage")["objects"]
    yield rate(lab, f"Adopting {count:,} objects {CLOUD_MS} ms away", 10_000, count - adopted,
               lambda: node.get_json(f"{GROUP}/usage")["objects"] == count)


def deletion_rate(lab, name, prefix, count):
    """Returns the row for the deletion of the `count` objects below `prefix`, once it begins."""
    eventually(lambda: lab.count_stored(prefix) < count, interval=0.01)
    return rate(lab, f"{name} {CLOUD_MS} ms away", 2000, lab.count_stored(prefix),
                lambda: lab.count_stored(prefix) == 0)


def lifecycle(lab):
    require_hook(lab.build / "godwit", "GODWIT_TEST_LIFECYCLE_DAY")
    count, node = lab.scaled(10_000), lab.start_single({"store": lab.start_store(CLOUD_MS)})
    node.s3.create_bucket(Bucket="plain")
    lab.fill(node.s3_port, paths_in("plain", count), size=16)
    time.sleep(4)  # All objects become more than one test day old.
    rule = {"Filter": {"Prefix": ""}, "Status": "Enabled", "Expiration": {"Days": 1}}
    node.s3.put_bucket_lifecycle_configuration(Bucket="plain",
                                               LifecycleConfiguration={"Rules": [rule]})
    yield deletion_rate(lab, f"Lifecycle expiry of {count:,} objects", "plain/0", count)


def expiry(lab):
    count, stores = lab.scaled(10_000), {"store": lab.start_store(CLOUD_MS)}
    node = lab.start_single(stores, 'keep_versions = "1h"\n')
    node.s3.create_bucket(Bucket="plain")
    for _ in range(2):
        lab.fill(node.s3_port, paths_in("plain", count), size=16)
    eventually(lambda: lab.count_stored(".godwit/bodies/") == count, timeout=TIMEOUT)
    node.stop()
    time.sleep(1)
    lab.start_single(stores, 'keep_versions = "1s"\n', node)
    yield deletion_rate(lab, f"Expiry of {count:,} older versions", ".godwit/bodies/", count)


def tombstones(lab):
    count = lab.scaled(100_000)
    down = f"s3://down?endpoint=http://127.0.0.1:{reserve_port()}"
    node = lab.start_single({"store": lab.start_store(0), "down": down})
    node.s3.create_bucket(Bucket="plain")

    def delete(first):
        keys = [{"Key": f"{number:08}"} for number in range(first, min(first + 1000, count))]
        response = node.s3.delete_objects(Bucket="plain", Delete={"Objects": keys, "Quiet": True})
        assert "Errors" not in response, response

    concurrently(delete, range(0, count, 1000), 8)
    node.call("DELETE", f"{GROUP}/targets/down")
    # No status shows the tombstones. The daemon drops them every five seconds, for up to four.
    longest, end = 0, time.monotonic() + 15
    while time.monotonic() < end:
        longest = max(longest, seconds_of(node.put, "plain/probe") * 1000)
    yield (f"The longest PUT while {count:,} tombstones are dropped", f"{longest:.0f} ms",
           verdict("50 ms", longest <= 50))


def idle(lab):
    count, relays = lab.scaled(400), []

    def route(port):
        relays.append(lab.enter_context(Relay(port, round_trip=FAR_MS / 1000)))
        return relays[-1].port

    def kilobytes_per_second():
        near.wait_settled()
        time.sleep(3)  # The last changes and their acknowledgements arrive.
        before = sum(relay.delivered_bytes for relay in relays)
        time.sleep(IDLE_SECONDS)
        return (sum(relay.delivered_bytes for relay in relays) - before) / IDLE_SECONDS / 1000

    near, _ = lab.start_nodes(route=route)
    empty = kilobytes_per_second()
    names = [f"team-{number}" for number in range(count)]
    concurrently(lambda name: near.s3.create_bucket(Bucket=name), names)
    concurrently(near.create_key, names)
    full = kilobytes_per_second()
    yield (f"Idle traffic with {count} buckets and {count} keys", f"{full:.1f} KB/s",
           verdict(f"as with none, {empty:.1f} KB/s", full <= 1.25 * empty))


def replicated_put(lab):
    count = lab.scaled(8_000)

    def microseconds_per_put(nodes):
        nodes[0].s3.create_bucket(Bucket="plain")
        cpu = Cpu([node.process.pid for node in nodes])
        lab.fill(nodes[0].s3_port, paths_in("plain", count), clients=16)
        nodes[0].wait_settled()
        return cpu.seconds_since() / count * 1e6

    one = microseconds_per_put([lab.start_single({"store": f"file://{lab.home}/single"})])
    three = microseconds_per_put(lab.start_nodes(SEMI_SYNC, lambda port: port, ("b", "c")))
    yield ("CPU per PUT of 4 KiB, until three nodes have the object",
           f"{three:,.0f} µs, {three / one:.1f} times one store's {one:.0f} µs",
           verdict("4 times", three <= 4 * one))


TABLES = {f"Request at a node {FAR_MS} ms from the primary": [leased, stale, reads, writes, revocation],
          "Background work": [to_node, to_s3, first_copy, adoption, lifecycle, expiry, tombstones,
                              idle, replicated_put]}


def name_of(case):
    return case.__name__.replace("_", "-")


def run(case, options):
    """Returns the rows of `case`, each with the peak memory so far."""
    print(f"running {name_of(case)}", file=sys.stderr, flush=True)
    with Lab(options) as lab:
        try:
            return [(*row, lab.memory()) for row in case(lab)]
        except Exception:
            for node in lab.nodes:
                print(f"{node.name} logged:\n{node.log()[-2000:]}", file=sys.stderr)
            raise


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default="build/release",
                        help="the directory with godwit, fast_s3, s3_load and relay")
    parser.add_argument("--scale", type=float, default=1,
                        help="a factor for the numbers of objects, keys and buckets")
    names = [name_of(case) for cases in TABLES.values() for case in cases]
    parser.add_argument("--cases", nargs="+", choices=names, default=names, metavar="CASE")
    options = parser.parse_args()
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))  # For the relay's sockets.
    print(f"{share_of_busy_cores():.0%} of {os.cpu_count()} cores were busy before the run.\n")
    # Files are deleted only at the end, because ext4 then creates files slowly for minutes.
    with tempfile.TemporaryDirectory() as options.directory:
        for title, cases in TABLES.items():
            rows = [row for case in cases if name_of(case) in options.cases
                    for row in run(case, options)]
            if rows:
                table([title, "Result", "Target", "Peak memory"], rows)


if __name__ == "__main__":
    main()
