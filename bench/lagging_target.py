#!/usr/bin/env python3
"""Measures the cost and the lag of replication to one target, and prints a Markdown table.

Each case runs two nodes: the primary "near", and the target "far".

  billed      the PUT, COPY and POST requests at an async target's store, per put of a backup tool.
              Segments and checkpoints count; deletes are free. The tool makes ten requests a second.
  hot-keys    the lag while eight keys are overwritten all the time, on a 100 ms link with room
  catch-up    the peak memory while a paused target catches up with --changes changes: half are
              new keys, a quarter overwrites and a quarter deletes
  throughput  async puts of 4 KiB between directories, until the target holds them all
  semi-sync   the store requests and the round trips of a write while the target is in sync

The last two cases compare with --baseline. Wrong data aborts the run; a missed target does not.
"""
import argparse
import collections
import os
import pathlib
import statistics
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import distance
from cost import Proxy
from distance import FAR_MS, MAX_MEMORY_MIB, SEMI_SYNC, name_of, paths_in, seconds_of, verdict
from s3_lab import peak_memory, share_of_busy_cores, table

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import GROUP  # noqa: E402
from support.gateway import client_of  # noqa: E402
from support.wait import eventually  # noqa: E402

ASYNC = 'mode = "async"\n'
KIB = 1024
PACKS_PER_BACKUP = 20
HOT_KEYS = 8
POLLED = "/.godwit/group", "/.godwit/checkpoints/"
TIMEOUT = 3600  # Seconds.


class Lab(distance.Lab):
    """Two nodes that run `binary`, with the bucket "plain"."""

    def __init__(self, options, binary=None):
        super().__init__(options)
        self.binary = binary or options.binary or self.binary
        self.near, self.proxies = None, {}

    def start(self, mode, *, url_of=None, round_trip_ms=FAR_MS):
        def route(port):
            return self.delay(port, round_trip_ms) if round_trip_ms else port

        self.near = self.start_nodes(mode, route, url_of=url_of)[0]
        self.near.s3.create_bucket(Bucket="plain")
        self.settle()

    def memory_store(self, _):
        """Starts an S3 server. The target's server starts last, so count_stored() refers to it."""
        return self.start_store(round_trip_ms=0)

    def counted_store(self, name):
        """Starts an S3 server whose requests are recorded in `proxies[name]`."""
        self.memory_store(name)
        self.proxies[name] = proxy = self.enter_context(Proxy(self.store_port))
        self.callback(proxy.shutdown)
        return f"s3://store?endpoint=http://127.0.0.1:{proxy.server_port}"

    def take_requests(self, name):
        """Returns the requests to a counted store since the previous call."""
        requests, self.proxies[name].requests = self.proxies[name].requests, []
        return requests

    def count_objects(self):
        """Returns the number of objects in the target's S3 server, without the bucket's folder."""
        return self.count_stored("plain/") - 1

    def target(self):
        return self.near.status()["targets"][0]

    def settle(self, has_arrived=lambda: True):
        """Waits until the target reports that it is in sync, and `has_arrived()` confirms it."""
        def is_settled():
            target = self.target()
            return target["caught_up"] and target["standing"] == "in_sync" and has_arrived()

        eventually(is_settled, timeout=TIMEOUT, ignoring=[FileNotFoundError], interval=0.1)

    def write(self, key, body):
        """Puts an object, or deletes it if `body` is None."""
        if body is None:
            self.near.s3.delete_object(Bucket="plain", Key=key)
        else:
            self.near.s3.put_object(Bucket="plain", Key=key, Body=body)

    def put_all(self, paths, size):
        for batch in batches(paths, 50_000):  # The signatures of a longer batch could expire.
            self.fill(self.near.s3_port, batch, size)


def batches(items, size):
    return (items[start:start + size] for start in range(0, len(items), size))


def paced(items, per_second):
    began = time.monotonic()
    for number, item in enumerate(items):
        time.sleep(max(0, began + number / per_second - time.monotonic()))
        yield item


def backup(number):
    """Yields the keys and bodies of one backup, and the deletes that prune the previous backup."""
    yield f"locks/{number}", os.urandom(200)
    for pack in range(PACKS_PER_BACKUP):
        yield f"packs/{number}-{pack}", os.urandom(256 * KIB)
    yield "index", os.urandom(4 * KIB)
    yield f"snapshots/{number}", os.urandom(200)
    if number:
        yield f"snapshots/{number - 1}", None
        for pack in range(PACKS_PER_BACKUP):
            yield f"packs/{number - 1}-{pack}", None
    yield f"locks/{number}", None


# Each case yields rows of a name, a result and a target.

def billed(options):
    with Lab(options) as lab:
        lab.start(ASYNC, url_of=lab.counted_store)
        lab.take_requests("far")
        writes = [write for number in range(1 + lab.scaled(9)) for write in backup(number)]
        for write in paced(writes, per_second=10):
            lab.write(*write)
        remaining = sum(body is not None for body in dict(writes).values())
        lab.settle(lambda: lab.count_objects() == remaining)
        count = sum(request.method in ("PUT", "POST") and "?delete" not in request.path
                    for request in lab.take_requests("far"))
    puts = sum(body is not None for _, body in writes)
    yield ("Billed writes per put at a target for backups",
           f"{count / puts:.2f} ({count} for {puts} puts)", verdict("1.25", count <= 1.25 * puts))


def sample_lag(lab, size):
    """Overwrites the hot keys. Returns samples of the observed and the reported lag, in seconds.

    The observed lag is the age of the oldest acknowledged write that the target's files lack.
    """
    filler, acknowledged = os.urandom(size - 8), []  # The time of each write, by number.

    def write(number):
        lab.write(f"{size}/{number % HOT_KEYS}", number.to_bytes(8, "big") + filler)
        acknowledged.append(time.monotonic())

    def stored_number(key):
        with (lab.home / f"far/plain/{size}/{key}").open("rb") as file:
            return int.from_bytes(file.read(8), "big")

    def first_missing():
        return min(map(stored_number, range(HOT_KEYS))) + HOT_KEYS

    def keep_writing():
        for number in paced(range(lab.scaled(600)), per_second=20):
            write(HOT_KEYS + number)

    for key in range(HOT_KEYS):
        write(key)
    lab.settle(lambda: first_missing() == HOT_KEYS)
    observed, reported = [], []
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(keep_writing)

        def sample():
            is_done, missing = writer.done(), acknowledged[first_missing():]
            observed.append(time.monotonic() - missing[0] if missing else 0)
            if (lag_ms := lab.target()["lag_ms"]) is not None:
                reported.append(lag_ms / 1000)
            return is_done and not missing

        eventually(sample, timeout=TIMEOUT)
        writer.result()
    return observed, reported


def hot_keys(options):
    with Lab(options) as lab:
        lab.start(ASYNC)
        for kib in 1, 256:
            observed, reported = sample_lag(lab, kib * KIB)
            yield (f"Lag with 20 overwrites of {kib} KiB a second",
                   f"median {statistics.median(observed):.2f} s, maximum {max(observed):.2f} s; "
                   f"status reports up to {max(reported):.2f} s",
                   verdict("2 s", max(observed + reported) < 2))


def catch_up(options):
    quarter, old_size, new_size = max(1, options.changes // 4), 16, 256
    overwritten, deleted, new = (list(paths_in(f"plain/{name}", count)) for name, count in [
        ("overwritten", quarter), ("deleted", quarter), ("new", 2 * quarter)])
    with Lab(options) as lab:
        lab.start(ASYNC, url_of=lab.memory_store, round_trip_ms=0)
        lab.put_all(overwritten + deleted, old_size)
        lab.settle(lambda: lab.count_objects() == 2 * quarter)
        lab.near.call("POST", f"{GROUP}/targets/far/pause")
        lab.put_all(new + overwritten, new_size)
        for batch in batches(deleted, 1000):
            keys = [{"Key": path.removeprefix("/plain/")} for path in batch]
            response = lab.near.s3.delete_objects(Bucket="plain",
                                                  Delete={"Objects": keys, "Quiet": True})
            assert not response.get("Errors"), response
        before = [peak_memory(node.process.pid) for node in lab.nodes]
        lab.near.call("POST", f"{GROUP}/targets/far/resume")
        seconds = seconds_of(lambda: lab.settle(lambda: lab.count_stored("plain/deleted/") == 0))
        assert lab.count_objects() == 3 * quarter
        store = client_of(f"http://127.0.0.1:{lab.store_port}")
        for path in overwritten[::-1000]:
            assert store.head_object(Bucket="store", Key=path[1:])["ContentLength"] == new_size, path
        for role, node, earlier in zip(("primary", "target"), lab.nodes, before):
            mib = peak_memory(node.process.pid)
            yield (f"Peak memory of the {role} in a catch-up of {4 * quarter:,} changes",
                   f"{mib:.0f} MiB ({earlier:.0f} MiB before); took {seconds:.0f} s",
                   verdict(f"{MAX_MEMORY_MIB} MiB", mib < MAX_MEMORY_MIB))


def compare(options, measure, *, runs, digits, target, is_met):
    """Yields a row with the medians of each figure of `measure(lab)`. The binaries take turns."""
    binaries = [options.binary, options.baseline] if options.baseline else [options.binary]
    figures = collections.defaultdict(lambda: [[] for _ in binaries])
    for run in range(runs):
        for index, binary in list(enumerate(binaries))[::-1 if run % 2 else 1]:
            with Lab(options, binary) as lab:
                for name, figure in measure(lab):
                    figures[name][index].append(figure)
    for name, samples in figures.items():
        medians = [statistics.median(each) for each in samples]
        yield (name, "; baseline ".join(f"{median:,.{digits}f}" for median in medians),
               verdict(target, is_met(*medians)) if options.baseline else "no baseline")


def async_rates(lab):
    lab.start(ASYNC, round_trip_ms=0)
    paths = list(paths_in("plain", lab.scaled(20_000)))
    copies = [lab.home / f"far{path}" for path in paths]
    for name, size in ("new keys", 4 * KIB), ("overwrites", 4 * KIB - 1):
        began = time.monotonic()
        lab.put_all(paths, size)
        acknowledged = time.monotonic() - began
        lab.settle(lambda size=size: all(copy.stat().st_size == size for copy in reversed(copies)))
        replicated = time.monotonic() - began
        yield f"async {name} acknowledged a second", len(paths) / acknowledged
        yield f"async {name} replicated a second", len(paths) / replicated


def throughput(options):
    return compare(options, async_rates, runs=options.runs, digits=0, target="90 % of the baseline",
                   is_met=lambda rate, baseline: rate >= 0.9 * baseline)


def semi_sync_costs(lab):
    def count_requests():
        """Omits the periodic reads, whose number depends only on the elapsed time."""
        return sum(request.method not in ("GET", "HEAD") or not any(each in request.path for each in POLLED)
                   for name in lab.proxies for request in lab.take_requests(name))

    lab.start(SEMI_SYNC, url_of=lab.counted_store)
    lab.write("warm-up", b"")
    keys = [str(number) for number in range(lab.scaled(50))]
    for name, body in ("put", b"old"), ("overwrite", b"new"), ("delete", None):
        count_requests()
        seconds = [seconds_of(lambda: lab.write(key, body)) for key in keys]
        lab.settle()
        yield f"Store requests per semi_sync {name}", count_requests() / len(keys)
        yield f"Round trips per semi_sync {name}", min(seconds) * 1000 / FAR_MS


def semi_sync(options):
    # The margin allows for timing noise, and for checkpoints.
    return compare(options, semi_sync_costs, runs=1, digits=2, target="the baseline + 0.1",
                   is_met=lambda cost, baseline: cost <= baseline + 0.1)


CASES = {name_of(case): case for case in (billed, hot_keys, catch_up, throughput, semi_sync)}


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=pathlib.Path, default="build/release",
                        help="the directory with godwit, fast_s3, s3_load and relay")
    parser.add_argument("--binary", help="the godwit program to measure (default: that of --build)")
    parser.add_argument("--baseline", help="a godwit program to compare with")
    parser.add_argument("--changes", type=int, default=1_000_000, help="the size of the catch-up")
    parser.add_argument("--scale", type=float, default=1,
                        help="a factor for the number of writes in the other cases")
    parser.add_argument("--runs", type=int, default=3, help="the repetitions of the case throughput")
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="CASE")
    options = parser.parse_args()
    print(f"{share_of_busy_cores():.0%} of {os.cpu_count()} cores were busy before the run.\n")
    rows = []
    # Files are deleted only at the end, because ext4 then creates files slowly for minutes.
    with tempfile.TemporaryDirectory() as options.directory:
        try:
            for name in options.cases:
                print(f"running {name}", file=sys.stderr, flush=True)
                rows += CASES[name](options)
        finally:
            table(["Measurement", "Result", "Target"], rows)


if __name__ == "__main__":
    main()
