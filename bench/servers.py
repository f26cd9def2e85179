#!/usr/bin/env python3
"""Benchmarks godwit on one directory store against MinIO, Garage and SeaweedFS, and prints Markdown.

Requires bench/s3_load from godwit's build, and `minio`, `garage` and `weed` in PATH
(micromamba create -p DIR -c conda-forge minio-server garage seaweedfs). The data goes to $TMPDIR.

Each server keeps one copy and has its default durability: godwit and MinIO sync a PUT to the disk
before they respond, while Garage and SeaweedFS do not. The servers take turns, so that background
load affects all equally. Figures are medians of the rounds after a warm-up. An incorrect response
aborts the run; a missed target does not.
"""
import argparse
import concurrent.futures
import contextlib
import hashlib
import html
import http.client
import itertools
import os
import re
import shutil
import socket
import ssl
import statistics
import subprocess
import tempfile
import time
import urllib.parse

from s3_lab import Cpu, Signer, free_ports, running, running_seaweedfs, share_of_busy_cores, table, wait_for

KEY, SECRET = "GK" + os.urandom(12).hex(), os.urandom(32).hex()  # Garage requires this format
SMALL, LARGE = 4096, 64 << 20
CLIENTS, LARGE_CLIENTS = 16, 4
REQUESTS = 2000  # small requests per turn
PAGE, FOLDERS, BATCH = 1000, 500, 50_000
# Seconds after a turn that still count toward its CPU time, because servers keep working after
# they respond.
REST = 0.1
LAYOUTS = {"flat": lambda number: f"k{number:08}", "nested": lambda number: f"d{number % FOLDERS:03}/k{number:08}"}


class Server:
    """A running server with the bucket `bench`. `certificates` is a directory, or None for plain HTTP."""

    def __init__(self, home, port, process, certificates=None):
        self.home, self.port, self.pid = home, port, process.pid
        self.tls = certificates and ssl.create_default_context(cafile=f"{certificates}/public.crt")

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.port), 300)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.tls.wrap_socket(connection, server_hostname="127.0.0.1") if self.tls else connection

    def request(self, method, target="", body=b"", connection=None):
        """Returns the response's ETag and body. Raises OSError unless the request succeeds."""
        with contextlib.nullcontext(connection) if connection else self.connect() as stream:
            stream.sendall(Signer(self.port, KEY, SECRET).head(method, f"/bench{target}", len(body)))
            stream.sendall(body)
            with http.client.HTTPResponse(stream, method=method) as response:
                response.begin()
                text = response.read().decode()
        if response.status not in (200, 204):
            raise OSError(f"{method} {target}: {response.status} {text}")
        return response.getheader("ETag", "").strip('"'), text

    def prepare(self, method, keys, size):
        """Signs a request per key, and returns a function that sends the requests."""
        signer = Signer(self.port, KEY, SECRET)
        heads = b"".join(signer.head(method, f"/bench/{key}", size) for key in keys)
        sent, received = (size, 0) if method == "PUT" else (0, size)
        # All bodies differ, because Garage stores equal blocks only once.
        write(f"{self.home}/bodies", os.urandom(sent * len(keys) + 1))
        command = [f"{os.path.dirname(ARGS.godwit)}/bench/s3_load",
                   *map(str, (self.port, CLIENTS, 3600, f"{self.home}/bodies", sent, received))]
        return lambda: subprocess.run(command, input=heads, stdout=subprocess.DEVNULL, check=True)

    def cpu_of(self, work):
        before = Cpu([self.pid])
        work()
        time.sleep(REST)
        return before.seconds_since()


def write(path, content):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(content)


# Servers.

@contextlib.contextmanager
def godwit(home, certificates=None, binary=None):
    api, port = free_ports(2)
    tls = f'certificate_file = "{certificates}/public.crt"\nkey_file = "{certificates}/private.key"\n'
    config = (f'[node]\ndata_dir = "{home}/data"\n[api]\nlisten = "127.0.0.1:{api}"\n'
              f'[stores.disk]\nurl = "file://{home}/objects"\n[groups.g]\nprimary = "disk"\ntargets = []\n'
              f'[s3]\nlisten = "127.0.0.1:{port}"\n{tls if certificates else ""}'
              f'[s3.buckets.bench]\ngroup = "g"\n[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\n')
    config += "".join(f'{right} = ["bench"]\n' for right in ("read", "write", "delete", "list"))
    write(f"{home}/godwit.toml", config.encode())
    os.mkdir(f"{home}/objects")
    with running([binary or ARGS.godwit, "run", "-c", f"{home}/godwit.toml"], home) as process:
        yield Server(home, port, process, certificates)


@contextlib.contextmanager
def minio(home, certificates=None):
    port, = free_ports(1)
    settings = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    command = ["minio", "server", "--quiet", f"--address=127.0.0.1:{port}",
               f"--certs-dir={certificates or f'{home}/certs'}", f"{home}/objects"]
    with running(command, home, env={**os.environ, **settings, "HOME": home}) as process:
        server = Server(home, port, process, certificates)
        wait_for("MinIO creates a bucket", lambda: server.request("PUT"))
        yield server


@contextlib.contextmanager
def garage(home):
    rpc, port = free_ports(2)
    write(f"{home}/garage.toml",
          (f'metadata_dir = "{home}/meta"\ndata_dir = "{home}/objects"\nreplication_factor = 1\n'
           f'rpc_bind_addr = "127.0.0.1:{rpc}"\nrpc_public_addr = "127.0.0.1:{rpc}"\nrpc_secret = "{SECRET}"\n'
           f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{port}"\n').encode())
    program = ["garage", "-c", f"{home}/garage.toml"]

    def admin(words, check=True):
        return subprocess.run(program + words.split(), capture_output=True, text=True, check=check)
    # By default Garage logs every request, which the other servers do not.
    with running([*program, "server"], home, env={**os.environ, "RUST_LOG": "warn"}) as process:
        wait_for("Garage responds", lambda: admin("status", check=False).returncode == 0)
        admin(f"layout assign -z here -c 100G {admin('node id -q').stdout[:16]}")
        admin("layout apply --version 1")
        admin(f"key import --yes {KEY} {SECRET}")
        admin("bucket create bench")
        admin(f"bucket allow --read --write bench --key {KEY}")
        yield Server(home, port, process)


@contextlib.contextmanager
def seaweedfs(home):
    with running_seaweedfs("weed", home, KEY, SECRET) as (port, process):
        server = Server(home, port, process)
        wait_for("SeaweedFS creates a bucket", lambda: server.request("PUT"))
        yield server


SERVERS = {"godwit": godwit, "MinIO": minio, "Garage": garage, "SeaweedFS": seaweedfs,
           "baseline": lambda *arguments: godwit(*arguments, binary=ARGS.baseline)}
PROGRAMS = {"MinIO": "minio", "Garage": "garage", "SeaweedFS": "weed"}


@contextlib.contextmanager
def started(names, *certificates):
    """Starts the named servers, and yields them by name once they accept writes."""
    with contextlib.ExitStack() as stack:
        servers = {}
        for name in names:
            home = stack.enter_context(tempfile.TemporaryDirectory(prefix="godwit-bench."))
            server = servers[name] = stack.enter_context(SERVERS[name](home, *certificates))
            # SeaweedFS fails some PUTs while creating its first volumes.
            wait_for(f"{name} accepts writes", lambda: [server.request("PUT", "/first", b"x") for _ in range(50)])
        yield servers


# Workloads. Each yields rows of the table.

def compare(servers, turn):
    """Returns the median of `turn(server, round)` by server name. The order rotates each round."""
    names, found = list(servers), {name: [] for name in servers}
    for number in range(ARGS.rounds + 1):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            os.sync()  # no server should wait for another server's dirty pages
            found[name].append(turn(servers[name], number))
    return {name: statistics.median(figures[1:]) for name, figures in found.items()}


def row(what, found, unit, rivals, limit):
    """Formats `found`, which is in seconds. The target is `limit` times the best of `rivals`."""
    scale, digits = {"µs": (1e6, 0), "ms": (1e3, 1), "s": (1, 2)}[unit]
    cells = [f"{scale * found[name]:,.{digits}f} {unit}" if name in found else "" for name in ["godwit", *ARGS.peers]]
    best = min((name for name in rivals if name in found), key=found.get, default=None)
    if best is None:
        return [what, *cells, "not measured"]
    share = found["godwit"] / found[best]
    return [what, *cells, f"≤ {limit:g} × {best}: {'met' if share <= limit else '**missed**'} ({share:.2f})"]


def small_requests(servers):
    for method, rivals, limit in ("PUT", PROGRAMS, 0.25), ("GET", PROGRAMS, 0.25), ("HEAD", ["Garage"], 1):
        def turn(server, number):
            keys = [f"small/{LAYOUTS['nested'](number * REQUESTS + each)}" for each in range(REQUESTS)]
            return server.cpu_of(server.prepare(method, keys, SMALL)) / REQUESTS
        yield row(f"{method} 4 KiB: CPU", compare(servers, turn), "µs", rivals, limit)


def list_all(server, folder):
    count, resume = 0, ""
    with server.connect() as connection:
        while resume is not None:
            _, page = server.request("GET", f"?{resume}list-type=2&prefix={folder}%2F", connection=connection)
            count += page.count("<Key>")
            token = re.search("<NextContinuationToken>([^<]+)", page)
            resume = token and f"continuation-token={urllib.parse.quote(html.unescape(token[1]), safe='')}&"
    if count != ARGS.keys:
        raise OSError(f"a listing returned {count} of {ARGS.keys} keys")


def listings(servers):
    for layout, key_of in LAYOUTS.items():
        for server, first in itertools.product(servers.values(), range(0, ARGS.keys, BATCH)):
            numbers = range(first, min(first + BATCH, ARGS.keys))
            server.prepare("PUT", [f"{layout}/{key_of(number)}" for number in numbers], 1)()
        found = compare(servers, lambda server, _: server.cpu_of(lambda: list_all(server, layout)) * PAGE / ARGS.keys)
        yield row(f"A page of {PAGE:,} of {ARGS.keys:,} keys, {layout}: CPU", found, "ms", ["Garage"], 0.25)


def large_puts(servers, suffix=""):
    noise = memoryview(os.urandom(LARGE + LARGE_CLIENTS * (ARGS.rounds + 1)))
    # Each body starts at another offset, so no two blocks are equal.
    bodies = [noise[offset:offset + LARGE] for offset in range(len(noise) - LARGE)]
    md5s = [hashlib.md5(body).hexdigest() for body in bodies]

    def turn(server, number):
        def put(index):
            if server.request("PUT", f"/large/{index}", bodies[index])[0] != md5s[index]:
                raise OSError("the ETag of a PUT is not the body's MD5")
        indexes = range(number * LARGE_CLIENTS, (number + 1) * LARGE_CLIENTS)
        begin = time.monotonic()
        with concurrent.futures.ThreadPoolExecutor(LARGE_CLIENTS) as clients:
            list(clients.map(put, indexes))
        seconds = time.monotonic() - begin
        for index in indexes:
            server.request("DELETE", f"/large/{index}")
        return seconds
    yield row(f"Four concurrent PUTs of 64 MiB{suffix}: time", compare(servers, turn), "s", ["MinIO"], 1)


def tls_puts(servers):
    """Starts a second godwit and a second MinIO, both with a certificate."""
    with tempfile.TemporaryDirectory() as certificates:
        subprocess.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -addext subjectAltName=IP:127.0.0.1 "
                       "-keyout private.key -out public.crt".split(), cwd=certificates, capture_output=True, check=True)
        with started([name for name in servers if name in ("godwit", "MinIO")], certificates) as secured:
            yield from large_puts(secured, ", TLS")


WORKLOADS = {"small": small_requests, "list": listings, "large": large_puts, "tls": tls_puts}


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("godwit", type=os.path.abspath, help="the release binary")
    parser.add_argument("--keys", type=int, default=10_000, help="keys in each listed layout (%(default)s)")
    parser.add_argument("--rounds", type=int, default=3, help="rounds after the warm-up (%(default)s)")
    parser.add_argument("--peers", nargs="*", choices=PROGRAMS, default=list(PROGRAMS), help="default: all")
    parser.add_argument("--baseline", type=os.path.abspath, help="an earlier godwit binary to measure too")
    parser.add_argument("--only", nargs="+", choices=WORKLOADS, default=list(WORKLOADS), help="default: all")
    arguments = parser.parse_args()
    for name in arguments.peers:
        if not shutil.which(PROGRAMS[name]):
            parser.error(f"`{PROGRAMS[name]}` is not in PATH: install it, or choose other --peers")
    if arguments.baseline:
        arguments.peers.append("baseline")
    return arguments


def main():
    print(f"# godwit and other S3 servers\n\n{ARGS.rounds} rounds. {os.cpu_count()} cores for clients and servers "
          f"together; {100 * share_of_busy_cores():.0f} % of them were busy before the run.\n", flush=True)
    with started(["godwit", *ARGS.peers]) as servers:
        table(["Workload", *servers, "Target"], [each for name in ARGS.only for each in WORKLOADS[name](servers)])


if __name__ == "__main__":
    ARGS = parse_arguments()
    main()
