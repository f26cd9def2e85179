#!/usr/bin/python3
"""Benchmarks godwit on directory stores against MinIO, Garage and SeaweedFS, and prints Markdown.

  small        one node, objects of 4 KiB in 1,000 folders, 16 clients
  versions     the same in a versioned bucket
  large, tls   one node, objects of 64 MiB, 4 clients; without and with TLS
  two-sites    a versioned bucket, against two MinIOs with synchronous replication
  three-nodes  against three Garage nodes with fsync; godwit's CPU time includes etcd
  calls        system calls per request
  bytes        bytes written to a directory
  bills        downloads and requests at hosted stores; takes seven minutes, in the background
  list         listings of --keys keys; runs only when named

scripts/setup installs the peers. The data goes to $TMPDIR. A single node has its default durability:
godwit and MinIO sync a PUT to the disk before they respond, while Garage and SeaweedFS do not. The
servers take turns, so that background load affects all equally. Figures are medians of the rounds.
An incorrect response aborts the run; a missed target does not.
"""
import argparse
import collections
import contextlib
import hashlib
import html
import os
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import server_counts
import server_lab as lab
from s3_lab import Cpu, Signer, markdown, peak_memory, share_of_busy_cores, wait_for

SMALL, CLIENTS, LARGE_CLIENTS = 4096, 16, 4
PAGE, FOLDERS, BATCH = 1000, 1000, 50_000
REPEATED_READS = 3  # per key. A shorter turn would mostly measure the servers' background work.
# Servers keep working after they respond, so a turn lasts until they have used less than a twentieth
# of a core for this many seconds. godwit begins its installs within 0.15 s.
QUIET = 0.2
MAX_MEMORY = 128  # MiB per node
PEERS = {"MinIO": lab.minio, "Garage": lab.garage, "SeaweedFS": lab.seaweedfs}
LAYOUTS = {"flat": lambda number: f"k{number:08}", "nested": lambda number: f"d{number % FOLDERS:03}/k{number:08}"}

# CPU seconds per request, requests per second, seconds, and the peak MiB of the largest process.
Figures = collections.namedtuple("Figures", "cpu rate p99 memory")
# `figures` is by server. The target is `limit` times the CPU time of the best of `rivals`.
Row = collections.namedtuple("Row", "work figures rivals limit")


@contextlib.contextmanager
def started(godwit, peers, **options):
    """Starts godwit and the selected `peers`, and yields them by name once they accept writes."""
    starters = {"godwit": partial(godwit, ARGS.godwit), "baseline": partial(godwit, ARGS.baseline), **peers}
    with contextlib.ExitStack() as stack:
        servers = {}
        for name in filter(starters.get, ARGS.servers):
            home = pathlib.Path(tempfile.mkdtemp(dir=DATA))
            server = servers[name] = starters[name](stack=stack, home=home, **options)
            # SeaweedFS fails some PUTs while creating its first volumes.
            wait_for(f"{name} accepts writes", lambda: [server.request("PUT", "/first", b"x") for _ in range(50)])
            server.settle()
        yield servers


def wait_until_quiet(server):
    for _ in range(50):
        cpu = Cpu(server.pids)
        time.sleep(QUIET)
        if cpu.seconds_since() < QUIET / 20:
            return


def measure(server, work):
    """Runs `work`, which returns the number of its requests, its seconds and its p99."""
    before = Cpu(server.pids)
    count, seconds, p99 = work()
    server.settle()
    wait_until_quiet(server)
    return Figures(before.seconds_since() / count, count / seconds, p99, max(map(peak_memory, server.pids)))


def compare(servers, turn):
    """Returns the median of `turn(server, round)` by server name. The order rotates each round."""
    names, found = list(servers), {name: [] for name in servers}
    for number in range(1, ARGS.rounds + 1):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            os.sync()  # no server should wait for another server's dirty pages
            found[name].append(turn(servers[name], number))
    return {name: Figures(*map(statistics.median, zip(*turns)))._replace(memory=turns[-1].memory)
            for name, turns in found.items()}


def load(server, method, keys, size=SMALL):
    """Sends a request per key with s3_load, and returns the Figures."""
    signer = Signer(server.port, lab.KEY, lab.SECRET)
    heads = b"".join(signer.head(method, f"/bench/{key}", size) for key in keys)
    sent, received = {"PUT": (size, 0), "DELETE": (0, 0)}.get(method, (0, size))
    with tempfile.NamedTemporaryFile(dir="/dev/shm", buffering=0) as bodies:
        bodies.write(os.urandom(sent * len(keys) + 1))  # Garage would store equal blocks only once.
        command = list(map(str, (ARGS.load, server.port, CLIENTS, 3600, bodies.name, sent, received)))

        def work():
            count, seconds, _, p99, _ = map(float, subprocess.check_output(command, input=heads).split())
            return count, seconds, p99
        return measure(server, work)


def small_turn(method, server, number, repeats=1):
    keys = [f"small/{LAYOUTS['nested'](number * ARGS.requests + each)}" for each in range(ARGS.requests)]
    return load(server, method, keys * repeats)


def warm_up(servers):
    """Puts a key into each folder, so that no measured request creates or empties a folder."""
    for server in servers.values():
        small_turn("PUT", server, 0)


def list_turn(folder, expected, server, _):
    def work():
        count, resume, times = 0, "", []
        with server.connect() as connection:
            while resume is not None:
                begin = time.monotonic()
                page = server.request("GET", f"?{resume}list-type=2&prefix={folder}%2F", connection=connection).body
                times.append(time.monotonic() - begin)
                count += page.count(b"<Key>")
                token = re.search("<NextContinuationToken>([^<]+)", page.decode())
                resume = token and f"continuation-token={urllib.parse.quote(html.unescape(token[1]), safe='')}&"
        if count != expected:
            raise OSError(f"a listing returned {count} of {expected} keys")
        return count / PAGE, sum(times), max(times)
    return measure(server, work)


# Workloads. Each yields Rows.

def small():
    with started(lab.godwit, PEERS) as servers:
        def row(method, limit, suffix="", repeats=1, rivals=("MinIO", "SeaweedFS")):
            turn = partial(small_turn, method, repeats=repeats)
            return Row(f"{method} 4 KiB{suffix}", compare(servers, turn), rivals, limit)
        warm_up(servers)
        yield row("PUT", 0.3)
        yield row("GET", 0.2)
        yield row("GET", 0.2, ", read before", REPEATED_READS)
        yield row("HEAD", 0.7, ", read before", REPEATED_READS, ["Garage"])
        turn = partial(list_turn, "small", (ARGS.rounds + 1) * ARGS.requests)
        yield Row(f"List {PAGE:,} keys", compare(servers, turn), PEERS, 0.25)
        yield row("DELETE", 0.35)


def versioned(title, limits, godwit, minio):
    with started(godwit, {"MinIO": minio}) as servers:
        for server in servers.values():
            server.enable_versioning()
        warm_up(servers)
        for work, method, limit in zip(("new key", "overwrite", "delete"), ("PUT", "PUT", "DELETE"), limits):
            yield Row(f"{title} {work}", compare(servers, partial(small_turn, method)), ["MinIO"], limit)


def three_nodes():
    with started(partial(lab.godwit_nodes, count=3), {"Garage": partial(lab.garage, count=3)}) as servers:
        warm_up(servers)
        yield Row("Three nodes: PUT", compare(servers, partial(small_turn, "PUT")), ["Garage"], 0.2)


def listings():
    with started(lab.godwit, PEERS) as servers:
        for layout, key_of in LAYOUTS.items():
            keys = [f"{layout}/{key_of(number)}" for number in range(ARGS.keys)]
            for server in servers.values():
                for first in range(0, ARGS.keys, BATCH):
                    load(server, "PUT", keys[first:first + BATCH], 1)
            figures = compare(servers, partial(list_turn, layout, ARGS.keys))
            yield Row(f"List {PAGE:,} of {ARGS.keys:,} keys, {layout}", figures, PEERS, 0.25)


def large(suffix="", limits=(0.9, 0.8), **options):
    body = os.urandom(ARGS.large_mib << 20)
    etag = f'"{hashlib.md5(body).hexdigest()}"'

    def turn(method, server, _):
        def request(client):
            begin = time.monotonic()
            response = server.request(method, f"/large/{client}", body if method == "PUT" else b"")
            if response.headers["ETag"] != etag or (method == "GET" and response.body != body):
                raise OSError(f"a {method} returned the wrong ETag or body")
            return time.monotonic() - begin

        def work():
            with ThreadPoolExecutor(LARGE_CLIENTS) as clients:
                slowest = max(clients.map(request, range(LARGE_CLIENTS)))
            return LARGE_CLIENTS, slowest, slowest
        return measure(server, work)
    with started(lab.godwit, {"MinIO": lab.minio}, **options) as servers:
        for method, limit in zip(("PUT", "GET"), limits):
            yield Row(f"{method} {ARGS.large_mib} MiB{suffix}", compare(servers, partial(turn, method)), PEERS, limit)


def large_with_tls():
    with tempfile.TemporaryDirectory() as certificates:
        subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -addext subjectAltName=IP:127.0.0.1 "
                       "-keyout private.key -out public.crt".split(), cwd=certificates, capture_output=True, check=True)
        yield from large(", TLS", (None, None), certificates=certificates)


WORKLOADS = {
    "small": small,
    "versions": partial(versioned, "Versioned", (None, 0.6, 0.6), lab.godwit, lab.minio),
    "large": large,
    "tls": large_with_tls,
    "two-sites": partial(versioned, "Two sites:", (0.35, 0.45, 0.45), partial(lab.godwit_nodes, count=2),
                         lab.minio_pair),
    "three-nodes": three_nodes,
    "list": listings,
}


# Output.

def cpu_cells(row):
    own = row.figures["godwit"].cpu
    best, rival = min(((row.figures[name].cpu, name) for name in row.rivals if name in row.figures), default=(0, ""))
    scale, unit = (1e3, "ms") if "MiB" in row.work else (1e6, "µs")
    cells = [f"{scale * row.figures[name].cpu:,.0f} {unit}" if name in row.figures else "" for name in ARGS.servers]
    target = server_counts.verdict(own / best, row.limit) if best and row.limit else ""
    return [row.work, *cells, f"{own / best:.2f} × {rival}" if best else "", target]


def rate_cells(row):
    cells = {name: f"{each.rate:,.{int(each.rate < 100)}f}/s, {1e3 * each.p99:,.0f} ms, {each.memory:.0f} MiB"
             for name, each in row.figures.items()}
    return [row.work, *(cells.get(name, "") for name in ARGS.servers),
            server_counts.verdict(row.figures["godwit"].memory, MAX_MEMORY)]


def tables():
    """Yields the header and the rows of each table."""
    with ThreadPoolExecutor(1) as background, contextlib.ExitStack() as stack:
        counts, daily = [], None
        if "bills" in ARGS.only:
            counts += server_counts.downloads(ARGS.godwit)
            sites = stack.enter_context(server_counts.hosted_sites(ARGS.godwit, "semi_sync"))
            daily = background.submit(server_counts.daily_requests, *sites, ARGS.bill_seconds)
        rows = []
        for row in (each for name in ARGS.only if name in WORKLOADS for each in WORKLOADS[name]()):
            print(time.strftime("%T"), *filter(None, cpu_cells(row)), sep="  ", file=sys.stderr)
            rows.append(row)
        yield ["CPU per request", *ARGS.servers, "Ratio", "Target"], list(map(cpu_cells, rows))
        yield ["Rate, p99, peak memory", *ARGS.servers, "Target, MiB"], list(map(rate_cells, rows))
        if "calls" in ARGS.only:
            with started(lab.godwit, {}) as servers:
                counts += server_counts.system_calls(servers["godwit"], small_turn, ARGS.requests)
        if "bytes" in ARGS.only:
            with started(lab.godwit, {}) as servers:
                counts += server_counts.written_bytes(servers["godwit"], ARGS.version_mib)
        yield ["Count", "godwit", "Target"], counts + ([daily.result()] if daily else [])


def parse_arguments():
    parts = [*WORKLOADS, "calls", "bytes", "bills"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("godwit", type=os.path.abspath, help="the release binary")
    parser.add_argument("--load", help="s3_load (default: that of the same build)")
    parser.add_argument("--only", nargs="+", choices=parts, default=[part for part in parts if part != "list"])
    parser.add_argument("--peers", nargs="*", choices=PEERS, default=list(PEERS), help="default: all")
    parser.add_argument("--baseline", type=os.path.abspath, help="an earlier godwit binary to measure too")
    parser.add_argument("--publish", action="store_true",
                        help="write the measured rows to the benchmark pages, and draw the README's chart")
    for name, default, meaning in (("rounds", 5, "turns of each server in each row"),
                                   ("requests", 1000, "small writes per turn"),
                                   ("keys", 10_000, "keys in each layout of `list`"),
                                   ("large-mib", 64, "size of a large object"),
                                   ("version-mib", 2048, "size of the object of `bytes`"),
                                   ("bill-seconds", 300, "how long `bills` counts requests")):
        parser.add_argument(f"--{name}", type=int, default=default, help=f"{meaning} (%(default)s)")
    arguments = parser.parse_args()
    arguments.load = arguments.load or f"{os.path.dirname(arguments.godwit)}/bench/s3_load"
    arguments.servers = ["godwit", *arguments.peers] + (["baseline"] if arguments.baseline else [])
    if arguments.publish and arguments.servers != ["godwit", *PEERS]:
        parser.error("--publish needs all peers and no baseline")
    return arguments


def main():
    print(f"# godwit and other S3 servers\n\n{ARGS.rounds} rounds. {os.cpu_count()} cores for clients and servers "
          f"together; {100 * share_of_busy_cores():.0f} % of them were busy before the run.\n", flush=True)
    for head, rows in tables():
        if rows:
            print(markdown(head, rows), flush=True)
        if rows and ARGS.publish:
            import plots  # Only this option needs matplotlib.
            plots.publish(head, rows)


if __name__ == "__main__":
    ARGS = parse_arguments()
    # Without a journal, ext4 creates files slowly among recently deleted inodes. So all data stays
    # until the end, and chattr gives each server its own block groups. Other file systems refuse.
    with tempfile.TemporaryDirectory(prefix="godwit-bench.") as DATA:
        subprocess.run(f"chattr +T {DATA}", shell=True, capture_output=True, check=False)
        main()
