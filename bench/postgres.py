#!/usr/bin/env python3
"""Benchmarks PostgreSQL standby reads through godwit against libpq, HAProxy and pgpool-II.

    postgres.py PATH/TO/postgres_bench [COUNT]

`scripts/bench postgres` builds and runs the benchmark.
"""
import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from support.ports import reserve_port  # noqa: E402
from support.postgres import Servers, own_user, wait_for  # noqa: E402

HAPROXY = """
defaults
  mode tcp
  timeout connect 5s
  timeout client 1h
  timeout server 1h
listen standbys
  bind 127.0.0.1:{port}
  balance roundrobin
  server b 127.0.0.1:{b} check
  server c 127.0.0.1:{c} check
"""
PGPOOL = """
backend_clustering_mode = 'streaming_replication'
listen_addresses = '127.0.0.1'
port = {port}
pcp_port = {pcp}
unix_socket_directories = '{lab}'
pcp_socket_dir = '{lab}'
pid_file_name = '{lab}/pgpool.pid'
logdir = '{lab}'
num_init_children = 8
load_balance_mode = on
sr_check_period = 10
sr_check_user = 'postgres'
sr_check_database = 'postgres'
backend_hostname0 = '127.0.0.1'
backend_port0 = {a}
backend_weight0 = 0
backend_hostname1 = '127.0.0.1'
backend_port1 = {b}
backend_weight1 = 1
backend_hostname2 = '127.0.0.1'
backend_port2 = {c}
backend_weight2 = 1
"""


@contextlib.contextmanager
def proxy(servers, name, settings, command):
    """Runs a proxy and yields its URL, or None if the proxy is not installed."""
    if not shutil.which(name):
        print(f"{name} is not installed; skipping")
        yield None
        return
    port, lab = reserve_port(), servers.lab
    ports = {each: servers[each].port for each in "abc"}
    with open(f"{lab}/{name}.conf", "w") as file:
        file.write(settings.format(port=port, pcp=reserve_port(), lab=lab, **ports))
    with open(f"{lab}/{name}.log", "w") as log:
        process = subprocess.Popen([word.format(lab=lab) for word in command], stdout=log, stderr=log,
                                   cwd="/", **own_user())
    url = f"host=127.0.0.1 port={port} user=postgres dbname=postgres"
    try:
        wait_for(f"{name} responds", lambda: subprocess.run(
            ["psql", url, "-qAtc", "select 1"], capture_output=True, check=True))
        yield url
    finally:
        process.terminate()
        process.wait()


def main():
    program = sys.argv[1]
    count = sys.argv[2] if len(sys.argv) > 2 else "100000"
    with Servers(segment_mb=16) as servers, contextlib.ExitStack() as proxies:
        os.chmod(servers.lab, 0o777)
        ports = ",".join(str(server.port) for server in servers.servers.values())
        everybody = f"host=127.0.0.1,127.0.0.1,127.0.0.1 port={ports} user=postgres dbname=postgres"
        peers = []
        for name, settings, command in [
            ("haproxy", HAPROXY, ["haproxy", "-db", "-f", "{lab}/haproxy.conf"]),
            ("pgpool", PGPOOL, ["pgpool", "-n", "-f", "{lab}/pgpool.conf"]),
        ]:
            if url := proxies.enter_context(proxy(servers, name, settings, command)):
                peers.append(f"{name}={url}")
        for words in (["reads", "5000", servers["b"].url, everybody],
                      ["read-back", count, servers["a"].url, everybody, *peers],
                      ["behind", servers["a"].url, everybody, servers["b"].url]):
            subprocess.run([program, *words], check=True)
    Servers.forget()


if __name__ == "__main__":
    main()
