#!/usr/bin/env python3
"""Benchmarks the PostgreSQL proxy against HAProxy and PgBouncer.

Measures `pgbench -S` with 8 clients, and the memory of 5,000 idle sessions.

    pg_proxy.py PATH/TO/pg_proxy_bench [SECONDS [ROUNDS]]

`scripts/bench pg-proxy` builds and runs the benchmark. Requires `apt install haproxy pgbouncer`.
"""
import contextlib
import os
import re
import shutil
import socket
import statistics
import struct
import subprocess
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from support.ports import reserve_port  # noqa: E402
from support.postgres import PROGRAMS, Servers, own_user, wait_for  # noqa: E402

IDLE = 5000
CLIENTS = 8
HAPROXY = """
global
  maxconn 6000
defaults
  mode tcp
  timeout connect 5s
  timeout client 1h
  timeout server 1h
listen leader
  bind 127.0.0.1:{port}
  server a 127.0.0.1:{server}
"""
PGBOUNCER = """
[databases]
* = host=127.0.0.1 port={server} user=postgres
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = any
pool_mode = session
max_client_conn = 6000
default_pool_size = 20
log_connections = 0
log_disconnections = 0
"""


class Proxy:
    """A proxy under test, and its process."""

    def __init__(self, name, command, settings=""):
        self.name, self.command, self.settings = name, command, settings
        self.port, self.process = reserve_port(), None

    @contextlib.contextmanager
    def running(self, lab, server):
        path = f"{lab}/{self.name}.conf"
        with open(path, "w") as file:
            file.write(self.settings.format(port=self.port, server=server))
        words = [word.format(path=path, port=self.port, server=server) for word in self.command]
        with open(f"{lab}/{self.name}.log", "w") as log:
            self.process = subprocess.Popen(words, stdout=log, stderr=log, cwd="/", **own_user())
        try:
            wait_for(f"{self.name} listens", lambda: socket.create_connection(("127.0.0.1", self.port)).close()
                     or True)
            yield self
        finally:
            self.process.terminate()
            self.process.wait()

    def cpu_seconds(self):
        with open(f"/proc/{self.process.pid}/stat") as stat:
            fields = stat.read().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def resident(self):
        with open(f"/proc/{self.process.pid}/status") as status:
            return int(re.search(r"VmRSS:\s+(\d+)", status.read())[1]) * 1024


def pgbench(port, seconds, *more):
    """Runs pgbench and returns transactions per second."""
    done = subprocess.run([f"{PROGRAMS}/pgbench", "-n", "-S", "-c", str(CLIENTS), "-j", "2", "-T", str(seconds),
                           *more, "-h", "127.0.0.1", "-p", str(port), "-U", "postgres", "postgres"],
                          capture_output=True, text=True, check=False)
    if done.returncode:
        raise AssertionError(done.stderr)
    return float(re.search(r"tps = ([\d.]+)", done.stdout)[1])


def measure_rates(server, proxies, seconds, rounds):
    """Measures the proxies in turns, so that background load affects all equally."""
    rates = {"no proxy": []} | {proxy.name: [] for proxy in proxies}
    cpu = {}
    for _ in range(rounds):
        rates["no proxy"].append(pgbench(server.port, seconds))
        for proxy in proxies:
            before = proxy.cpu_seconds()
            rates[proxy.name].append(pgbench(proxy.port, seconds))
            spent = (proxy.cpu_seconds() - before) / (rates[proxy.name][-1] * seconds)
            cpu.setdefault(proxy.name, []).append(spent * 1e6)
    print(f"pgbench -S, {CLIENTS} clients, median of {rounds} x {seconds} s:")
    for name, each in rates.items():
        spent = f", {statistics.median(cpu[name]):5.1f} us of CPU each" if name in cpu else ""
        print(f"  {name:10} {statistics.median(each):8.0f} transactions/s{spent}")
    for proxy in proxies:
        rate = pgbench(proxy.port, seconds, "-C")
        print(f"  {proxy.name:10} {rate:8.0f} transactions/s with a new session for each")


class SilentServer:
    """Accepts connections and never responds, so that thousands of sessions need no PostgreSQL."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=1000)
        self.port = self.listener.getsockname()[1]
        self.sessions = []
        self.thread = threading.Thread(target=self.take_all)
        self.thread.start()

    def take_all(self):
        with contextlib.suppress(OSError):
            while True:
                self.sessions.append(self.listener.accept()[0])

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        for each in [self.listener, *self.sessions]:
            each.close()


def start_session(port):
    client = socket.create_connection(("127.0.0.1", port))
    body = struct.pack("!i", 3 << 16) + b"user\0postgres\0database\0postgres\0\0"
    client.sendall(struct.pack("!i", len(body) + 4) + body)
    return client


def measure_memory(lab, make_proxies, server):
    print(f"{IDLE} idle sessions:")
    for make in make_proxies:
        proxy = make()
        # PgBouncer logs in to PostgreSQL itself, so the stub SilentServer cannot stand in. The real
        # server suffices, because PgBouncer's idle clients hold no server session.
        is_pooler = proxy.name == "pgbouncer"
        silent = SilentServer()
        clients = []
        with proxy.running(lab, server.port if is_pooler else silent.port):
            before = proxy.resident()
            for _ in range(IDLE):
                clients.append(start_session(proxy.port))
                if is_pooler:
                    clients[-1].recv(4096)
            if not is_pooler:
                wait_for("all sessions reach the server", lambda: len(silent.sessions) >= IDLE)
            each = (proxy.resident() - before) / IDLE / 1024
            print(f"  {proxy.name:10} {each:5.1f} KiB each")
            for client in clients:
                client.close()
        silent.close()


def main():
    program = os.path.realpath(sys.argv[1])
    seconds = int(sys.argv[2]) if len(sys.argv) > 2 else 5
    rounds = int(sys.argv[3]) if len(sys.argv) > 3 else 5
    makers = [lambda: Proxy("godwit", [program, "{port}", "{server}"])]
    for name, settings, command in [("haproxy", HAPROXY, ["haproxy", "-db", "-f", "{path}"]),
                                    ("pgbouncer", PGBOUNCER, ["pgbouncer", "{path}"])]:
        if shutil.which(name):
            makers.append(lambda n=name, c=command, s=settings: Proxy(n, c, s))
        else:
            print(f"{name} is not installed; skipping")
    with Servers("a", segment_mb=16) as servers, contextlib.ExitStack() as running:
        server = servers["a"]
        os.chmod(servers.lab, 0o777)
        # The proxy connects from a non-loopback address, which pg_hba.conf must therefore allow.
        with open(f"{server.directory}/pg_hba.conf", "a") as file:
            file.write("host all all samehost trust\n")
        server.configure()
        subprocess.run([f"{PROGRAMS}/pgbench", "-i", "-q", "-s", "10", "-h", "127.0.0.1", "-p", str(server.port),
                        "-U", "postgres", "postgres"], capture_output=True, check=True)
        proxies = [running.enter_context(make().running(servers.lab, server.port)) for make in makers]
        measure_rates(server, proxies, seconds, rounds)
        running.close()
        measure_memory(servers.lab, makers, server)
    Servers.forget()


if __name__ == "__main__":
    main()
