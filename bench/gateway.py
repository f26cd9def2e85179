#!/usr/bin/env python3
"""Benchmarks the S3 endpoint against nginx, SeaweedFS and Ceph RGW, and prints Markdown.

    tests/support/with_rgw.sh bench/gateway.py PATH/TO/godwit [proxy|server|memory]...

Requires bench/s3_load and bench/group_bench from the same build, nginx (apt install nginx-light),
and `weed` in PATH (micromamba create -p DIR -c conda-forge seaweedfs). A goal is reported as "not
measured" if the server to compare with is missing.

The servers take turns for GODWIT_BENCH_ROUNDS (7) rounds of GODWIT_BENCH_SECONDS (0.5), so that
background load affects all equally. Rates and latencies are medians of the rounds. CPU and store
requests per request are computed from the totals of all rounds, to include occasional work. An
incorrect response aborts the run; a missed goal does not.
"""
import collections
import contextlib
import functools
import hashlib
import http.client
import itertools
import json
import os
import random
import resource
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.parse
import uuid

from s3_lab import Cpu, Signer, free_ports, running, running_seaweedfs, share_of_busy_cores, table, wait_for

if len(sys.argv) < 2 or "GODWIT_RGW_DIR" not in os.environ:
    sys.exit(__doc__)
GODWIT = os.path.abspath(sys.argv[1])
PROGRAMS = os.path.join(os.path.dirname(GODWIT), "bench")
ROUNDS = int(os.environ.get("GODWIT_BENCH_ROUNDS", "7"))
SECONDS = float(os.environ.get("GODWIT_BENCH_SECONDS", "0.5"))
RGW = os.environ["GODWIT_TEST_S3_A"]
KEY, SECRET = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
LAB = tempfile.mkdtemp(prefix="godwit-bench.", dir=os.environ.get("GODWIT_BENCH_DIR"))
MIB, GIB = 1 << 20, 1 << 30
SMALL, LARGE = 4096, 64 * MIB
CLIENTS, KEYS, IDLE = 16, 1000, 1000
NOISE = random.Random(1).randbytes(4 * MIB)  # random source of bodies, which no server can compress
# Seconds after a server's turn that still count toward its CPU time, because servers keep working
# after they respond.
REST = 0.1

NGINX = """
daemon off;
master_process off;
pid {home}/pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path {home}/body; proxy_temp_path {home}/proxy; fastcgi_temp_path {home}/fastcgi;
  uwsgi_temp_path {home}/uwsgi; scgi_temp_path {home}/scgi;
  upstream rgw {{ server 127.0.0.1:{rgw}; keepalive 32; keepalive_requests 1000000; }}
  server {{
    listen 127.0.0.1:{port};
    keepalive_requests 1000000;
    client_max_body_size 0;
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $http_host;
    proxy_buffering off;
    proxy_request_buffering off;
    # Enlarge nginx's 4 KiB default buffer, which would make the comparison unfair to nginx.
    location / {{ proxy_pass http://rgw; proxy_buffer_size 8k; }}
    location ~ /large {{
      proxy_pass http://rgw; proxy_buffer_size 256k; proxy_buffers 4 256k; client_body_buffer_size 256k;
    }}
  }}
}}
"""

Work = collections.namedtuple("Work", "method size clients")
Turn = collections.namedtuple("Turn", "count seconds p50 p99 sent cpu at_store probes")
goals = []


# Processes.

def field_of(pid, file, name):
    with open(f"/proc/{pid}/{file}") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith(name))


def rgw_pids():
    pids = []
    for name in "rgw", "osd", "mon":
        with open(f"{os.environ['GODWIT_RGW_DIR']}/a/run/{name}.pid") as file:
            pids.append(int(file.read()))
    return pids


def rgw_counters():
    """Returns RGW's performance counters. `put_b` and `get_b` count bytes."""
    with socket.socket(socket.AF_UNIX) as admin:
        admin.connect(f"{os.environ['GODWIT_RGW_DIR']}/a/run/client.rgw.a.asok")
        admin.sendall(b'{"prefix": "perf dump", "logger": "rgw"}\0')
        with admin.makefile("rb") as answer:
            return json.loads(answer.read(int.from_bytes(answer.read(4), "big")))["rgw"]


def open_rgw_log():
    """Opens RGW's log, which has one line per request, positioned at the end."""
    log = open(f"{os.environ['GODWIT_RGW_DIR']}/a/log/client.rgw.a.log", errors="replace")
    log.seek(0, os.SEEK_END)
    return log


# Requests.

@functools.cache
def sha256_of(offset, size):
    """Returns the SHA-256 of the body that s3_load sends."""
    digest = hashlib.sha256()
    while size > 0:
        piece = memoryview(NOISE)[offset:offset + size]
        digest.update(piece)
        offset, size = 0, size - len(piece)
    return digest.hexdigest()


def signed_heads(port, method, paths, size=0):
    """Yields request heads signed with SigV4 and the body's SHA-256, as SDKs do over plain HTTP."""
    signer = Signer(port, KEY, SECRET)
    for number, path in enumerate(paths):
        yield signer.head(method, path, size, sha256_of(number * size % len(NOISE), size))


class WrongAnswer(Exception):
    pass


class Server:
    """A server under test: its port, its bucket, and the processes whose CPU time is counted."""

    def __init__(self, name, port, bucket, pids):
        self.name, self.port, self.bucket, self.pids = name, port, bucket, pids
        self.rgw_bucket = bucket  # the RGW bucket that holds the objects, if any

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.port), 60)

    def ask_on(self, connection, method, path=""):
        """Sends one request without a body, and returns the response's status and length."""
        connection.sendall(next(signed_heads(self.port, method, [f"/{self.bucket}{path}"])))
        with http.client.HTTPResponse(connection, method=method) as answer:
            answer.begin()
            return answer.status, len(answer.read())

    def ask(self, method, path=""):
        with self.connect() as connection:
            return self.ask_on(connection, method, path)[0]

    def prepare(self, work, keys, seconds=600):
        """Signs the requests now, and returns a function that sends them."""
        sent, received = (work.size, 0) if work.method == "PUT" else (0, work.size)
        heads = b"".join(signed_heads(self.port, work.method, (f"/{self.bucket}/{key}" for key in keys), sent))
        command = [f"{PROGRAMS}/s3_load", *map(str, (self.port, work.clients, seconds, f"{LAB}/noise", sent, received))]

        def load():
            done = subprocess.run(command, input=heads, capture_output=True, check=False)
            if done.returncode:
                raise WrongAnswer(f"{self.name}: {done.stderr.decode(errors='replace')}")
            return done.stdout
        return load

    def prepare_turn(self, work, count):
        if work.size == LARGE:
            # Reuse one key, because RGW holds all data in memory and is slow to free overwritten
            # objects.
            keys = ["large"] * count if work.method == "GET" else ["large-put"]
        elif work.method == "GET":
            keys = (f"small/{number % KEYS}" for number in range(count))
        else:
            turn = uuid.uuid4().hex[:8]
            keys = (f"{turn}/{number % 64:02}/{number:08}" for number in range(count))
        return self.prepare(work, keys, 2 * SECONDS)

    def fill(self, count=KEYS):
        self.prepare(Work("PUT", SMALL, CLIENTS), (f"small/{number}" for number in range(count)))()


class Library:
    """Benchmarks the C++ library without a server: 16 writers put to an in-process group."""
    name = "the library"

    def __init__(self, process, rgw_bucket):
        self.process, self.pids, self.rgw_bucket = process, [process.pid], rgw_bucket

    def prepare_turn(self, _work, count):
        def put():
            print(count, file=self.process.stdin, flush=True)
            return self.process.stdout.readline()
        return put


def new_rgw_bucket():
    rgw = Server("RGW", int(RGW.rsplit(":", 1)[1]), f"bench-{uuid.uuid4().hex[:12]}", rgw_pids())
    if rgw.ask("PUT") != 200:
        sys.exit("cannot create a bucket in RGW")
    rgw.url = f"s3://{rgw.bucket}?endpoint={RGW}"
    return rgw


@contextlib.contextmanager
def godwit(urls, mode="async"):
    """Runs a daemon with one group. The first URL is the primary and the rest are targets."""
    home, (api, port) = tempfile.mkdtemp(dir=LAB), free_ports(2)
    config = f'[node]\ndata_dir = "{home}/data"\n[api]\nlisten = "127.0.0.1:{api}"\n'
    config += "".join(f'[stores.s{i}]\nurl = "{url.format(home=home)}"\n' for i, url in enumerate(urls))
    targets = ", ".join(f'{{ store = "s{i}", sync_timeout = "4m" }}' for i in range(1, len(urls)))
    config += (f'[groups.g]\nprimary = "s0"\ntargets = [{targets}]\nmode = "{mode}"\n'
               # RGW shares the cores and may stall for seconds, which must not trigger a failover.
               'failover_check_timeout = "20s"\nfailover_detection_window = "30s"\n'
               f'[s3]\nlisten = "127.0.0.1:{port}"\n[s3.buckets.bench]\ngroup = "g"\n'
               f'[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\n')
    config += "".join(f'{right} = ["bench"]\n' for right in ("read", "write", "delete", "list"))
    with open(os.open(f"{home}/godwit.toml", os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(config)
    with running([GODWIT, "run", "-c", f"{home}/godwit.toml"], home) as process:
        server = Server("godwit", port, "bench", [process.pid])
        server.rgw_bucket = urllib.parse.urlsplit(urls[0]).netloc
        wait_for("godwit accepts writes", lambda: server.ask("PUT", "/first") == 200)
        yield server
    shutil.rmtree(home)


@contextlib.contextmanager
def library(rgw):
    home = tempfile.mkdtemp(dir=LAB)
    with running([f"{PROGRAMS}/group_bench", "turns", rgw.url, home], home, stdin=subprocess.PIPE,
                 stdout=subprocess.PIPE, text=True) as process:
        yield Library(process, rgw.bucket)


@contextlib.contextmanager
def nginx(program, rgw):
    home, (port,) = tempfile.mkdtemp(dir=LAB), free_ports(1)
    with open(f"{home}/nginx.conf", "w") as file:
        file.write(NGINX.format(home=home, port=port, rgw=rgw.port))
    with running([program, "-e", "stderr", "-p", home, "-c", f"{home}/nginx.conf"], home) as process:
        server = Server("nginx", port, rgw.bucket, [process.pid])
        wait_for("nginx responds", lambda: server.ask("HEAD") == 200)
        yield server


@contextlib.contextmanager
def seaweedfs(program):
    with running_seaweedfs(program, tempfile.mkdtemp(dir=LAB), KEY, SECRET) as (port, process):
        server = Server("SeaweedFS", port, "bench", [process.pid])
        wait_for("SeaweedFS creates a bucket", lambda: server.ask("PUT") == 200)
        # SeaweedFS fails some PUTs with status 500 while creating its first volumes.
        wait_for("SeaweedFS accepts writes", lambda: takes_writes(server))
        yield server


def takes_writes(server):
    with contextlib.suppress(WrongAnswer):
        server.fill()
        return True
    return False


def peer(program):
    found = shutil.which(program, path=os.environ["PATH"] + ":/usr/sbin")
    if not found:
        print(f"`{program}` is not installed; skipping.\n")
    return found


# Measurements.

def measure(contender, load):
    with open_rgw_log() as log:
        before = Cpu(contender.pids)
        figures = load().split()
        time.sleep(REST)
        cpu = before.seconds_since()
        asked = [line for line in log if " beast: " in line and f" /{contender.rgw_bucket}" in line]
    # Health checks access .godwit/ on a timer, regardless of load. Count those requests separately.
    written = ("/.godwit/log/", "/.godwit/bodies/")
    probes = sum("/.godwit/" in line and not any(each in line for each in written) for line in asked)
    return Turn(*map(float, figures), cpu, len(asked) - probes, probes)


class Figures:
    """The measurements of one server or library on one workload."""

    def __init__(self, turns):
        self.turns, self.count = turns, sum(turn.count for turn in turns)
        self.rate = statistics.median(turn.count / turn.seconds for turn in turns)
        self.p50 = statistics.median(turn.p50 for turn in turns)
        self.p99 = statistics.median(turn.p99 for turn in turns)
        self.cpu = sum(turn.cpu for turn in turns) / self.count
        self.at_store = sum(turn.at_store for turn in turns) / self.count

    def cells(self):
        each = [1e6 * turn.cpu / turn.count for turn in self.turns]
        return [f"{self.rate:,.{0 if self.rate > 100 else 1}f}", f"{1e3 * self.p50:.2f}", f"{1e3 * self.p99:.2f}",
                f"{1e6 * self.cpu:,.0f} ({min(each):,.0f} to {max(each):,.0f})"]


def compare(work, contenders):
    """Measures each contender on `work`, and returns the results by contender.

    Round 0 is a warm-up, and the order rotates each round.
    """
    turns = {each.name: [] for each in contenders}
    for number in range(ROUNDS + 1):
        first = number % len(contenders)
        for each in contenders[first:] + contenders[:first]:
            own = turns[each.name]
            count = round(SECONDS * own[-1].count / own[-1].seconds) if own else 500 if work.size == SMALL else 1
            own.append(measure(each, each.prepare_turn(work, max(count, work.clients))))
    return {name: Figures(own[1:]) for name, own in turns.items()}


def words_for(work):
    size = "4 KiB" if work.size == SMALL else f"{work.size // MIB} MiB"
    return f"{work.method} {size}, {work.clients} client{'s' * (work.clients > 1)}"


def goal(what, measured=None, target="", is_met=False):
    verdict = "not measured" if measured is None else f"{target}: {'met' if is_met else '**missed**'}"
    goals.append([what, measured or "", verdict])


def judge_requests(what, own, needed):
    probes = sum(turn.probes for turn in own.turns) / sum(turn.seconds + REST for turn in own.turns)
    goal(f"{what}: requests at RGW", f"{own.at_store:.3f} each, and {probes:.1f} probes a second", f"≤ {needed}",
         0 < own.at_store <= needed)


# Cases.

def judge_proxy(work, found):
    what, own, other = words_for(work), found["godwit"], found.get("nginx")
    if work.method == "GET" and not other:
        goal(f"{what}: compared with nginx")
    elif work.method == "GET":
        goal(f"{what}: CPU", f"{own.cpu / other.cpu:.2f} × nginx's", "≤ 1.5", own.cpu <= 1.5 * other.cpu)
        # With many clients, queueing at RGW dominates the latency.
        if work.clients == 1:
            more = [1e3 * (ours.p50 - theirs.p50) for ours, theirs in zip(own.turns, other.turns)]
            within = sum(each <= 0.2 for each in more)
            goal(f"{what}: p50 above nginx's", f"{statistics.median(more):+.2f} ms ({min(more):+.2f} to "
                 f"{max(more):+.2f}; {within} of {ROUNDS} rounds within)", "≤ 0.2", statistics.median(more) <= 0.2)
    if Library.name in found:
        more = 1e6 * (own.cpu - found[Library.name].cpu)
        goal(f"{what}: CPU above the library's", f"{more:+.0f} µs", "≤ 60", more <= 60)
    judge_requests(what, own, 1)


def proxy_case():
    print("## As a proxy for one RGW\n\nThe groups of godwit and of the library have a bucket of RGW as their primary, and no "
          "target. CPU covers only the proxy; in the RGW rows, it covers radosgw, OSD and monitor.\n")
    rgw, behind, rows = new_rgw_bucket(), new_rgw_bucket(), []
    with contextlib.ExitStack() as stack:
        proxies = [stack.enter_context(nginx(program, rgw))] if (program := peer("nginx")) else []
        gateway = stack.enter_context(godwit([behind.url]))
        own_process = stack.enter_context(library(new_rgw_bucket()))
        for server in rgw, gateway:
            server.fill()
            server.prepare(Work("PUT", LARGE, 1), ["large"])()
        small_put = Work("PUT", SMALL, CLIENTS)
        for work in (Work("GET", SMALL, 1), Work("GET", SMALL, CLIENTS), Work("GET", LARGE, 1), small_put,
                     Work("PUT", LARGE, 1)):
            found = compare(work, [rgw, *proxies, gateway] + [own_process] * (work == small_put))
            rows += [[words_for(work), name, *each.cells(), f"{each.at_store:.3f}"] for name, each in found.items()]
            judge_proxy(work, found)
        for server, key in itertools.product((rgw, gateway), ("/large", "/large-put")):
            server.ask("DELETE", key)
    table(["workload", "through", "requests/s", "p50 ms", "p99 ms", "CPU µs each (rounds)", "requests at RGW"], rows)


def server_case():
    print(f"## As the server\n\nEach PUT has a new key; GETs read {KEYS:,} objects, which every server holds in memory.\n")
    table(["server", "setup", "an acknowledged PUT"], [
        ["godwit", "one daemon; a group of one `rocksdb:` store and no target",
         "is on the disk: store and catalog fsync"],
        ["SeaweedFS", "`weed server -filer -s3`: one process, one copy", "is in the page cache: no fsync, its default"],
        ["RGW", "radosgw, one OSD on memstore, a monitor", "is in the OSD's memory only"]])
    rows = []
    with contextlib.ExitStack() as stack:
        servers = [stack.enter_context(godwit(["rocksdb://{home}/objects"])), new_rgw_bucket()]
        if program := peer("weed"):
            servers.append(stack.enter_context(seaweedfs(program)))
        for server in servers:
            server.fill()
        for work in Work("GET", SMALL, CLIENTS), Work("PUT", SMALL, CLIENTS):
            found, what = compare(work, servers), f"`rocksdb:`, {words_for(work)}"
            rows += [[words_for(work), name, *each.cells()] for name, each in found.items()]
            own = found.pop("godwit")
            if not program:
                goal(f"{what}: compared with SeaweedFS")
            name = min(found, key=lambda name: found[name].cpu)
            share = own.cpu / found[name].cpu
            goal(f"{what}: CPU", f"{share:.3f} × {name}'s", "≤ 0.2", share <= 0.2)
            name = max(found, key=lambda name: found[name].rate)
            goal(f"{what}: rate", f"{own.rate / found[name].rate:.2f} × {name}'s", "> 1", own.rate > found[name].rate)
    table(["workload", "server", "requests/s", "p50 ms", "p99 ms", "CPU µs each (rounds)"], rows)


def huge_put(regions, daemon):
    """Returns a table row for one large PUT. The byte counts reveal a resent or spooled body."""
    pid, load = daemon.pids[0], daemon.prepare(Work("PUT", GIB, 1), ["huge"])
    resident, written, before = field_of(pid, "status", "VmRSS"), field_of(pid, "io", "wchar"), rgw_counters()
    turn = measure(daemon, load)
    written, after = field_of(pid, "io", "wchar") - written, rgw_counters()
    peak = field_of(pid, "status", "VmHWM") / 1024
    moved = [turn.sent, after["put_b"] - before["put_b"], after["get_b"] - before["get_b"], written]
    daemon.ask("DELETE", "/huge")
    what = f"PUT 1 GiB to {regions}"
    goal(f"{what}: body", f"{moved[0] / GIB:.2f} × from the client, {moved[1] / GIB:.2f} × to the primary", "once",
         moved[0] == GIB and round(moved[1] / GIB, 2) == 1)
    goal(f"{what}: resident", f"{peak:.1f} MiB", "≤ 64", peak <= 64)
    return [regions, f"{turn.seconds:.1f}", f"{turn.cpu:.1f}", f"{resident / 1024:.1f}", f"{peak:.1f}",
            *(f"{each / GIB:.2f}" for each in moved)]


def idle_connections(daemon):
    daemon.fill(CLIENTS)
    before = field_of(daemon.pids[0], "status", "VmRSS")
    with contextlib.ExitStack() as stack:
        connections = []
        for _ in range(IDLE):
            connections.append(stack.enter_context(daemon.connect()))
            if daemon.ask_on(connections[-1], "GET", "/small/0") != (200, SMALL):
                sys.exit("unexpected response to a GET")
        more = (field_of(daemon.pids[0], "status", "VmRSS") - before) / 1024
        # Check that the connections are still open, because closing them would also save memory.
        if any(daemon.ask_on(each, "GET", "/small/0") != (200, SMALL) for each in connections):
            sys.exit("an idle connection was closed")
    goal(f"{IDLE:,} idle connections, each after a GET", f"{more:.1f} MiB more", "≤ 32", more <= 32)


def memory_case():
    print("## One PUT of 1 GiB to three regions, `sync`\n\nThe first region is the primary. Each row uses a new daemon.\n")
    rows = []
    for regions, third in (("RGW and two directories", "file://{home}/c"),
                           ("RGW, directory, RocksDB", "rocksdb://{home}/c"),
                           ("RGW, directory, RocksDB with `memory=24MiB`", "rocksdb://{home}/c?memory=24MiB")):
        with godwit([new_rgw_bucket().url, "file://{home}/b", third], "sync") as daemon:
            rows.append(huge_put(regions, daemon))
    table(["regions", "s", "CPU-s", "MiB before", "peak MiB", "GiB from the client", "to RGW", "from RGW",
           "to files"], rows)
    with godwit([new_rgw_bucket().url, "file://{home}/b", "rocksdb://{home}/c"], "sync") as daemon:
        idle_connections(daemon)
        work = Work("PUT", SMALL, CLIENTS)
        # Each write should cost one PUT, plus one GET for each target that copies the object.
        turn = measure(daemon, daemon.prepare_turn(work, 500))
        judge_requests(f"{words_for(work)}, three regions, `sync`", Figures([turn]), 3)


CASES = {"proxy": proxy_case, "server": server_case, "memory": memory_case}


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with open(f"{LAB}/noise", "wb") as file:
        file.write(NOISE)
    print(f"# The S3 endpoint\n\n{ROUNDS} rounds of {SECONDS:g} s, over http. {os.cpu_count()} cores for clients and "
          f"servers together; {100 * share_of_busy_cores():.0f} % of them were busy before the run.\n", flush=True)
    for case in sys.argv[2:] or CASES:
        CASES[case]()
    print("## Goals\n")
    table(["", "measured", "target"], goals)


if __name__ == "__main__":
    try:
        main()
    finally:
        shutil.rmtree(LAB)
