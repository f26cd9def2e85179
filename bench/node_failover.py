#!/usr/bin/env python3
"""Measures the time from losing the primary's daemon to the next acknowledged write.

Uses three daemons and etcd. Usage: node_failover.py PATH/TO/godwit [COUNT]
"""
import os
import random
import signal
import statistics
import sys
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "tests", "e2e"))
from primary_nodes import Regions  # noqa: E402


def measure(how):
    regions = Regions()
    try:
        regions.begin()
        end = time.monotonic() + random.uniform(1, 2)
        while time.monotonic() < end:
            regions.put("nyc3", "before")
        lost = time.monotonic()
        regions.daemons["sgp1"].process.send_signal(how)
        regions.wait(lambda: regions.put("nyc3", "after") == 200 and regions.status("nyc3")["epoch"] > 1)
        return time.monotonic() - lost
    finally:
        regions.doCleanups()


for name, how in (("killed", signal.SIGKILL), ("silent", signal.SIGSTOP), ("stopped", signal.SIGTERM)):
    seconds = [measure(how) for _ in range(int(sys.argv[1]) if sys.argv[1:] else 10)]
    print(f"{name:8} p50 {statistics.median(seconds):.2f} s, at most {max(seconds):.2f} s, of {len(seconds)}", flush=True)
