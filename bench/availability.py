#!/usr/bin/env python3
"""Measures what clients see while a store fails partially, and prints one table row per fault.

Each row runs one daemon with default settings and two stores in an in-memory S3 service. Nothing is
asserted. Usage: availability.py PATH/TO/godwit [FAULT...]
"""
import contextlib
import pathlib
import random
import statistics
import sys
import tempfile
import threading
import time
from dataclasses import dataclass

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import GROUP, Daemon  # noqa: E402
from support.fake_s3 import CREDENTIALS, FakeS3, hold_until, refuse  # noqa: E402
from support.relay import Relay  # noqa: E402

BODY = bytes(4096)


@dataclass
class Lab:
    daemon: Daemon
    primary: FakeS3
    link_to_primary: Relay
    target: FakeS3
    ended: threading.Event  # Releases the requests that a fault holds.

    def put(self, key):
        """Returns the latency of one PUT in seconds, and whether the PUT succeeded."""
        begun = time.monotonic()
        status, _ = self.daemon.request("PUT", f"{GROUP}/objects/{key}", BODY)
        return time.monotonic() - begun, status == 200

    def put_for(self, seconds, keys=1000):
        """Sends PUTs one after another. Returns their latencies and the number of failures."""
        results, end = [], time.monotonic() + seconds
        while time.monotonic() < end:
            results.append(self.put(f"key-{len(results) % keys}"))
        return [latency for latency, _ in results], sum(not ok for _, ok in results)

    def time_until_writable(self):
        begun = time.monotonic()
        while not self.put("key")[1]:
            pass
        return f"writes resume after {time.monotonic() - begun:.1f} s"

    def failovers(self):
        return self.daemon.status()["epoch"] - 1


@contextlib.contextmanager
def open_lab(binary):
    with contextlib.ExitStack() as stack:
        home = stack.enter_context(tempfile.TemporaryDirectory(prefix="godwit-bench."))
        primary, target = stack.enter_context(FakeS3()), stack.enter_context(FakeS3())
        link = stack.enter_context(Relay(primary.port))
        daemon = stack.enter_context(Daemon(binary, home))
        stores = {"a": f"s3://bucket?endpoint={link.endpoint}", "b": target.url()}
        daemon.configure(stores=stores, failover=True).start(env=CREDENTIALS).put("first")
        lab = Lab(daemon.wait_settled(), primary, link, target, threading.Event())
        stack.callback(lab.ended.set)
        yield lab


def refused_primary(lab):
    """The primary refuses connections"""
    lab.link_to_primary.cut()
    return lab.time_until_writable()


def hung_primary(lab):
    """The primary's writes hang"""
    lab.primary.rules.append(lambda request: request.method == "PUT" and hold_until(lab.ended))
    return lab.time_until_writable()


def hung_target(lab):
    """A target hangs"""
    def p99():
        return statistics.quantiles(lab.put_for(10)[0], n=100)[-1] * 1000

    before = p99()
    lab.target.rules.append(lambda _request: hold_until(lab.ended))
    return f"p99 latency {p99():.1f} ms, and {before:.1f} ms before the fault"


def slow_primary(lab):
    """The primary needs 3 s per request for a minute"""
    def respond_slowly(execute):
        time.sleep(3)
        return execute()

    lab.primary.rules.append(lambda _request: respond_slowly)
    latencies, failures = lab.put_for(60)
    return f"{lab.failovers()} failovers; {failures} of {len(latencies)} PUTs fail"


def sporadic_errors(lab):
    """1 % of both stores' responses are 500, and clients overwrite 100 keys"""
    rng = random.Random(1)
    for store in (lab.primary, lab.target):
        store.rules.append(lambda _request: rng.random() < 0.01 and refuse(500, "InternalError"))
    latencies, failures = lab.put_for(20, keys=100)
    return f"{failures} of {len(latencies)} PUTs fail; the slowest takes {max(latencies):.1f} s"


def throttling_target(lab):
    """A target allows 40 requests a second"""
    lock, accepted, refused = threading.Lock(), [], []

    def throttle(_request):
        with lock:
            now = time.monotonic()
            is_full = len(accepted) >= 40 and now - accepted[-40] < 1
            (refused if is_full else accepted).append(now)
        return is_full and refuse(503, "SlowDown")

    lab.target.rules.append(throttle)
    for number in range(800):
        lab.put(f"key-{number}")
    lab.daemon.wait_settled()
    rate = len(accepted) / (accepted[-1] - accepted[0])
    share = len(refused) / (len(refused) + len(accepted))
    return f"{rate:.0f} requests a second; {share * 100:.0f} % are refused"


def idle(lab):
    """The group is idle"""
    stores = (lab.primary, lab.target)
    before = [len(store.requests) for store in stores]
    time.sleep(60)
    primary, target = (len(store.requests) - count for store, count in zip(stores, before))
    return f"{primary} requests a minute at the primary, and {target} at a target"


FAULTS = {fault.__name__: fault for fault in (refused_primary, hung_primary, hung_target,
                                              slow_primary, sporadic_errors, throttling_target, idle)}


def main():
    if len(sys.argv) < 2 or not FAULTS.keys() >= set(sys.argv[2:]):
        sys.exit(f"{__doc__}Faults: {', '.join(FAULTS)}")
    for name in sys.argv[2:] or FAULTS:
        with open_lab(sys.argv[1]) as lab:
            print(f"| {FAULTS[name].__doc__} | {FAULTS[name](lab)} |", flush=True)


if __name__ == "__main__":
    main()
