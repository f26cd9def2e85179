#!/usr/bin/env python3
"""Measures what the library costs in short jobs and in worker processes, against a real MinIO.

`requests` counts the S3 requests of a job that starts with an empty disk and saves one item.
`socket` compares the CPU time of small calls in the process that owns the data_dir with their CPU
time through its socket, in both processes together. Exits with 1 if a target is missed.
Put the Python package on PYTHONPATH.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import multiprocessing
import os
import pathlib
import statistics
import sys
import tempfile
import time

import godwit

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from cost import Proxy  # noqa: E402
from support.minio import Minio  # noqa: E402

MAX_REQUESTS = 100
MAX_SOCKET_MS = 0.3
CALLS_PER_ROUND = 100
CALLS = {"save": lambda store, id: store.save({"id": id, "passed": True}),
         "get": lambda store, id: store.get(id)}


def open_store(ports, name, data_dir, mode):
    primary, copy = (f"s3://{Minio.BUCKET}/{name}/?endpoint=http://127.0.0.1:{port}" for port in ports)
    return godwit.open(primary, {"copy": copy}, data_dir=data_dir, mode=mode)


def report(what, value, limit):
    print(f"{what}: {value:.4g} (target: at most {limit}{'' if value <= limit else ', MISSED'})")
    return value <= limit


def count_requests(ports, home, options):
    proxies = [Proxy(port) for port in ports]
    counted = [proxy.server_port for proxy in proxies]
    with open_store(counted, "jobs", home / "first", options.mode) as store:
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(store.save, ({"id": f"item-{number}"} for number in range(options.items))))
    met = []
    for run in ("second", "third"):  # The third job starts from the state that a restored job leaves.
        for proxy in proxies:
            proxy.requests.clear()
        with open_store(counted, "jobs", home / run, options.mode) as store:
            store.save({"id": run})
        methods = collections.Counter(each.method for proxy in proxies for each in proxy.requests)
        what = f"requests of the {run} job, with {options.items} items, {dict(methods)}"
        met.append(report(what, methods.total(), MAX_REQUESTS))
    with open_store(counted, "jobs", home / "check", options.mode) as store:
        assert len(store.list_ids()) == options.items + 2
    return all(met)


def cpu_of_round(store, call, prefix):
    """Makes one round of calls, and returns the CPU seconds that this process has used."""
    before = time.process_time()
    for number in range(CALLS_PER_ROUND):
        CALLS[call](store, f"{prefix}-{number}")
    return time.process_time() - before


def run_client(pipe, arguments):
    with open_store(*arguments) as store:
        while task := pipe.recv():
            pipe.send(cpu_of_round(store, *task))


def measure_socket(ports, home, options):
    arguments = ports, "socket", home / "shared", "sync"  # No copy is left for a later round.
    processes = multiprocessing.get_context("spawn")
    pipe, other_end = processes.Pipe()
    met = []
    with open_store(*arguments) as store:
        client = processes.Process(target=run_client, args=(other_end, arguments), daemon=True)
        client.start()
        other_end.close()
        for call in CALLS:
            direct, added = [], []
            for number in range(options.rounds):
                direct.append(cpu_of_round(store, call, f"owner-{number}"))
                before = time.process_time()
                pipe.send((call, f"client-{number}"))
                added.append(pipe.recv() + time.process_time() - before - direct[-1])
            direct_ms, added_ms = (statistics.median(each) * 1000 / CALLS_PER_ROUND for each in (direct, added))
            what = f"CPU ms that the socket adds to a {call} of {direct_ms:.3f} ms"
            met.append(report(what, added_ms, MAX_SOCKET_MS))
        pipe.send(None)
        client.join()
    return all(met)


def main():
    measurements = {"requests": count_requests, "socket": measure_socket}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("measurement", choices=measurements)
    parser.add_argument("--items", type=int, default=10_000, help="for `requests` (default: 10000)")
    parser.add_argument("--mode", default="async", help="for `requests` (default: async)")
    parser.add_argument("--rounds", type=int, default=21, help="for `socket` (default: 21)")
    options = parser.parse_args()
    os.environ.update(AWS_ACCESS_KEY_ID=Minio.ACCESS_KEY, AWS_SECRET_ACCESS_KEY=Minio.SECRET_KEY)
    with contextlib.ExitStack() as stack:
        home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        ports = []
        for name in ("primary", "copy"):
            server = Minio(home / name)
            stack.callback(server.kill)
            ports.append(server.port)
        return 0 if measurements[options.measurement](ports, home, options) else 1


if __name__ == "__main__":
    sys.exit(main())
