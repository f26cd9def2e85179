#!/usr/bin/env python3
"""Measures what clients see while a store fails partially, and prints one table row per fault.

Each row starts new daemons with default settings. Targets and other daemons are 100 ms away. Besides
the result, a row shows when `status` first reported a problem, the responses of /readyz, and the
first warning in the log. Nothing is asserted. Usage: availability.py PATH/TO/godwit [FAULT...]
"""
import concurrent.futures
import contextlib
import functools
import multiprocessing
import pathlib
import random
import re
import signal
import statistics
import sys
import tempfile
import threading
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import GROUP, Daemon  # noqa: E402
from support.etcd import Etcd  # noqa: E402
from support.fake_s3 import CREDENTIALS, FakeS3, RateLimit, hold_until, refuse  # noqa: E402
from support.regions import GROUP as REGIONS_GROUP  # noqa: E402
from support.regions import Regions, reroute  # noqa: E402
from support.relay import Relay  # noqa: E402
from support.sick_disk import SickDisk  # noqa: E402

BODY = bytes(4096)
ROUND_TRIP = 0.1  # Seconds.
OBSERVATION = 10  # Seconds within which a fault must be reported.


class Lab:
    """A running group, and a client of `daemon`. Leaving `stack` ends the group and its faults."""

    def __init__(self, binary, stack):
        self.binary, self.stack, self.group = binary, stack, GROUP
        self.home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="godwit.")))
        self.disk = SickDisk(self.home)
        self.released = threading.Event()  # Releases the requests that a fault holds.
        self.observed = None  # A future of the result of `observe`.

    def with_buckets(self):
        """Starts one daemon with two buckets, `primary` and `target`."""
        self.primary, self.target = (self.stack.enter_context(FakeS3()) for _ in range(2))
        self.link_to_primary = self.stack.enter_context(Relay(self.primary.port))
        link_to_target = self.stack.enter_context(Relay(self.target.port, round_trip=ROUND_TRIP))
        self.stack.callback(self.released.set)
        return self._start({name: f"s3://bucket?endpoint={link.endpoint}"
                            for name, link in (("a", self.link_to_primary), ("b", link_to_target))})

    def with_directories(self):
        """Starts one daemon with the directories a (the primary) and b."""
        return self._start({name: f"file://{self.home / name}" for name in "ab"})

    def with_regions(self):
        """Starts three daemons and etcd. The client uses the daemon of the primary, sgp1."""
        def through_relays(region):
            def url_for(port):
                relay = self.stack.enter_context(Relay(port, round_trip=ROUND_TRIP))
                if "sgp1" in (region, self.regions.region_at(port)):
                    self.links_of_primary.append(relay)
                return relay.endpoint
            return lambda config: reroute(config, url_for)

        def make_daemon(name):
            daemon = self.stack.enter_context(Daemon(self.binary, self.home, name))
            daemon.launch = functools.partial(daemon.launch, env=self.disk.environment)
            return daemon

        etcd = Etcd(self.home)
        self.stack.callback(etcd.kill)
        self.links_of_primary, self.regions = [], Regions(make_daemon)
        self.regions.start(etcd, edit=through_relays)
        self.daemon, self.group = self.regions["sgp1"], REGIONS_GROUP
        self.daemon.put("first", group=self.group)
        return self

    def _start(self, stores):
        self.daemon = self.stack.enter_context(Daemon(self.binary, self.home))
        # Give the API the default connection limit of the S3 endpoint.
        self.daemon.configure(stores=stores, failover=True, api="max_connections = 2048\n")
        self.daemon.start(env={**CREDENTIALS, **self.disk.environment}).put("first")
        self.daemon.wait_settled()
        return self

    def sicken(self, fault, directory):
        self.stack.enter_context(self.disk.fault(fault, directory))

    def request(self, method, key, daemon=None):
        """Returns the latency of one request in seconds, and its HTTP status."""
        begun = time.monotonic()
        status, _ = (daemon or self.daemon).request(method, f"{self.group}/objects/{key}",
                                                    BODY if method == "PUT" else None)
        return time.monotonic() - begun, status

    def put_for(self, seconds, keys=1000):
        """Sends PUTs one after another. Returns their latencies and the number of failures."""
        results, end = [], time.monotonic() + seconds
        while time.monotonic() < end:
            results.append(self.request("PUT", f"key-{len(results) % keys}"))
        return [latency for latency, _ in results], sum(status != 200 for _, status in results)

    def time_until_writable(self, daemon=None):
        self.begin_fault()
        begun = time.monotonic()
        while self.request("PUT", "key", daemon)[1] != 200:
            pass
        return f"writes resume after {time.monotonic() - begun:.1f} s"

    def p99_with_fault_of_target(self, rule):
        """The target has its own process, so that its work does not hold the client's GIL."""
        def serve_target():
            with FakeS3() as target, Relay(target.port, round_trip=ROUND_TRIP) as link:
                to_parent.send(link.endpoint)
                to_parent.recv()
                target.rules.append(rule)
                signal.pause()

        def p99():
            return statistics.quantiles(self.put_for(OBSERVATION)[0], n=100)[-1] * 1000

        to_target, to_parent = multiprocessing.Pipe()
        process = multiprocessing.get_context("fork").Process(target=serve_target)
        process.start()
        self.stack.callback(process.kill)
        primary = self.stack.enter_context(FakeS3())
        self._start({"a": primary.url(), "b": f"s3://bucket?endpoint={to_target.recv()}"})
        before = p99()
        self.daemon.wait_settled()
        to_target.send("begin the fault")
        self.begin_fault()
        return f"p99 latency {p99():.1f} ms, and {before:.1f} ms before the fault"

    def begin_fault(self):
        """Starts to observe the daemon's reports in the background."""
        pool = self.stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        self.observed = pool.submit(self._observe, time.monotonic(), len(self.daemon.log()))

    def _observe(self, begun, log_size):
        problem, readiness = None, set()
        while time.monotonic() < begun + OBSERVATION:
            readiness.add(self.daemon.request("GET", "/readyz")[0])
            attention = self.daemon.status(self.group)["attention"]
            if attention and not problem:
                problem = f"{attention[0]['kind']} after {time.monotonic() - begun:.1f} s"
            time.sleep(0.25)
        warning = re.search(r"(?im)^.*?\b(?:warn\w*|error)\b(.*)", self.daemon.log()[log_size:])
        return (problem or "no problem", ", ".join(map(str, sorted(readiness))),
                warning[1].strip()[:200] if warning else "nothing")


def refused_primary(lab):
    """The primary refuses connections"""
    lab.with_buckets().link_to_primary.cut()
    return lab.time_until_writable()


def failing_primary(lab):
    """The primary's disk returns EIO"""
    lab.with_directories().sicken("failing", lab.home / "a")
    return lab.time_until_writable()


def hung_primary(lab):
    """The primary's disk hangs"""
    lab.with_directories().sicken("hung", lab.home / "a")
    return lab.time_until_writable()


def hung_data_dir(lab):
    """The primary's data_dir hangs"""
    lab.with_regions().sicken("hung", lab.home / "sgp1-godwit")
    return lab.time_until_writable()


def cut_off_primary(lab):
    """The primary is cut off from its peers"""
    for relay in lab.with_regions().links_of_primary:
        relay.hang()
    return lab.time_until_writable(lab.regions["nyc3"])


def hung_target(lab):
    """A target hangs"""
    return lab.p99_with_fault_of_target(lambda _request: hold_until(lab.released))


def full_target(lab):
    """A target is full"""
    return lab.p99_with_fault_of_target(
        lambda request: request.method == "PUT" and refuse(403, "QuotaExceeded"))


def throttling_target(lab):
    """A target throttles"""
    return lab.p99_with_fault_of_target(RateLimit(40))


def slow_primary(lab):
    """The primary needs 3 s per request for a minute"""
    def respond_slowly(execute):
        time.sleep(3)
        return execute()

    lab.with_buckets().primary.rules.append(lambda _request: respond_slowly)
    lab.begin_fault()
    latencies, failures = lab.put_for(60)
    return f"{lab.daemon.status()['epoch'] - 1} failovers; {failures} of {len(latencies)} PUTs fail"


def sporadic_errors(lab):
    """1 % of both stores' responses are 500, and clients overwrite 100 keys"""
    rng = random.Random(1)
    for store in (lab.with_buckets().primary, lab.target):
        store.rules.append(lambda _request: rng.random() < 0.01 and refuse(500, "InternalError"))
    lab.begin_fault()
    latencies, failures = lab.put_for(20, keys=100)
    return f"{failures} of {len(latencies)} PUTs fail; the slowest takes {max(latencies):.1f} s"


def limited_target(lab):
    """A target allows 40 requests in any second, for 3,000 objects"""
    limit = RateLimit(40)
    lab.with_buckets().target.rules.append(limit)
    lab.begin_fault()
    begun = time.monotonic()
    for number in range(3000):
        lab.request("PUT", f"key-{number}")
    lab.daemon.wait_settled()
    rate = limit.accepted / (time.monotonic() - begun)
    share = limit.refused / (limit.refused + limit.accepted)
    return f"{rate:.0f} requests a second; {share * 100:.0f} % are refused"


def overload(lab):
    """1,000 writers use a disk with 100 ms syncs"""
    def write(number):
        refusals = []
        while time.monotonic() < end:
            latency, status = lab.request("PUT", f"key-{number}")
            if status == 503:
                refusals.append(latency)
        return refusals

    lab.with_directories().sicken("slow", lab.home / "a")
    lab.begin_fault()
    end, reads = time.monotonic() + 15, []
    with concurrent.futures.ThreadPoolExecutor(1000) as writers:
        results = writers.map(write, range(1000))
        while time.monotonic() < end:
            reads.append(lab.request("GET", "first")[0])
            time.sleep(0.05)
        refusals = [latency for result in results for latency in result]
    return (f"{len(refusals)} writes get 503, the slowest after {max(refusals):.1f} s; "
            f"the slowest read takes {max(reads):.2f} s")


def idle(lab):
    """The group has been idle for two minutes"""
    stores, minutes = (lab.with_buckets().primary, lab.target), 5
    time.sleep(120)
    lab.begin_fault()
    before = [len(store.requests) for store in stores]
    time.sleep(60 * minutes)
    primary, target = ((len(store.requests) - count) / minutes
                       for store, count in zip(stores, before))
    return f"{primary:.1f} requests a minute at the primary, and {target:.1f} at a target"


FAULTS = {fault.__name__: fault for fault in (
    refused_primary, failing_primary, hung_primary, hung_data_dir, cut_off_primary, hung_target,
    full_target, throttling_target, slow_primary, sporadic_errors, limited_target, overload, idle)}


def main():
    if len(sys.argv) < 2 or not FAULTS.keys() >= set(sys.argv[2:]):
        sys.exit(f"{__doc__}Faults: {', '.join(FAULTS)}")
    print("| Fault | Result | `status` | `/readyz` | Log |\n|---|---|---|---|---|")
    for name in sys.argv[2:] or FAULTS:
        with contextlib.ExitStack() as stack:
            lab = Lab(sys.argv[1], stack)
            result = FAULTS[name](lab)
            cells = (FAULTS[name].__doc__, result, *lab.observed.result())
            print("|", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
