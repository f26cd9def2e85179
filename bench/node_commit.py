#!/usr/bin/env python3
"""Measures the latency of a 4 KiB semi_sync PUT with one daemon per region, on directories.

The regions are 230 ms apart. The PUTs go to distinct keys, and then to one key.
Usage: node_commit.py PATH/TO/godwit PATH/TO/relay [SECONDS]
"""
import contextlib
import os
import pathlib
import re
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from s3_lab import serving

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support import daemon, regions  # noqa: E402
from support.ports import release_ports  # noqa: E402

ROUND_TRIP_MS = 230
PUTS_PER_SECOND = 20
BODY = os.urandom(4096)


class DistantRegions(regions.Regions):
    """Regions whose nodes reach each other on the ports that `route(port)` returns."""

    def __init__(self, make_daemon, route):
        super().__init__(make_daemon)
        self._route = route

    def launch(self, region):
        super().launch(region, lambda config: re.sub(
            r"(?<=http://127\.0\.0\.1:)\d+", lambda port: self._route(port[0]), config))


@contextlib.contextmanager
def daemon_factory(binary):
    """Yields `make_daemon(name)`, and the stack that cleans up after the daemons."""
    with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as cleanup:
        cleanup.callback(release_ports)
        yield lambda name: cleanup.enter_context(daemon.Daemon(binary, home, name)), cleanup


def paced_puts(nodes, key_of, seconds):
    """Starts PUTS_PER_SECOND writes a second. Returns their latencies and the number of failures."""
    def put(number):
        begun = time.monotonic()
        status = nodes.put("sgp1", key_of(number), BODY)
        return time.monotonic() - begun, status

    start, puts = time.monotonic(), []
    with ThreadPoolExecutor(256) as pool:
        for number in range(int(seconds * PUTS_PER_SECOND)):
            time.sleep(max(0, start + number / PUTS_PER_SECOND - time.monotonic()))
            puts.append(pool.submit(put, number))
    latencies, statuses = zip(*(each.result() for each in puts))
    return sorted(latencies), sum(status != 200 for status in statuses)


def measure_latency(binary, relay, seconds):
    with daemon_factory(binary) as (make_daemon, cleanup):
        def route(port):
            return str(cleanup.enter_context(
                serving(relay, "--to", f"127.0.0.1:{port}", "--rtt-ms", ROUND_TRIP_MS)))

        nodes = DistantRegions(make_daemon, route).start()
        paced_puts(nodes, "warm-up{}".format, 2)  # Opens the connections between the nodes.
        for name, key_of in ("distinct keys", "key{}".format), ("one key", lambda _: "hot"):
            latencies, failures = paced_puts(nodes, key_of, seconds)
            trips = [latency * 1000 / ROUND_TRIP_MS for latency in latencies]
            print(f"{name:14} p50 {statistics.median(trips):.2f} round trips (target 1.15), "
                  f"max {trips[-1]:.2f}; {failures} of {len(trips)} PUTs failed", flush=True)


def main(binary, relay, seconds=5):
    binary = os.path.abspath(binary)
    measure_latency(binary, relay, float(seconds))


if __name__ == "__main__":
    main(*sys.argv[1:])
