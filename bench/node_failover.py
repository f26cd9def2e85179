#!/usr/bin/env python3
"""Measures the time from the loss of the primary's daemon to the next acknowledged write.

Runs three daemons and etcd. Usage: node_failover.py PATH/TO/godwit [COUNT]
"""
import contextlib
import pathlib
import random
import signal
import statistics
import sys
import tempfile
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import Daemon  # noqa: E402
from support.etcd import Etcd  # noqa: E402
from support.ports import release_ports  # noqa: E402
from support.regions import Regions  # noqa: E402
from support.wait import eventually  # noqa: E402

CASES = {"killed": signal.SIGKILL, "silent": signal.SIGSTOP, "stopped": signal.SIGTERM}


def measure(binary, signal_number):
    with tempfile.TemporaryDirectory() as home, contextlib.ExitStack() as cleanup:
        cleanup.callback(release_ports)
        etcd = Etcd(home)
        cleanup.callback(etcd.kill)
        regions = Regions(lambda name: cleanup.enter_context(Daemon(binary, home, name)))
        regions.start(etcd)
        end = time.monotonic() + random.uniform(1, 2)
        while time.monotonic() < end:
            regions.put("nyc3", "before")
        lost = time.monotonic()
        regions["sgp1"].send_signal(signal_number)
        eventually(lambda: regions.put("nyc3", "after") == 200
                   and regions.status("nyc3")["epoch"] > 1, interval=0.02)
        return time.monotonic() - lost


def main(binary, count=10):
    for name, signal_number in CASES.items():
        seconds = [measure(binary, signal_number) for _ in range(int(count))]
        print(f"{name:8} p50 {statistics.median(seconds):.2f} s, max {max(seconds):.2f} s, "
              f"{len(seconds)} runs", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
