#!/usr/bin/python3
"""Measures replication across a narrow link, and prints a Markdown table.

The sites come from `godwit init --nodes`, with TLS, default settings and a directory each. Their
links have a round trip of 100 ms, and carry 20 Mbit/s in each direction. The client and the witness
are next to the primary. Each row starts new sites.

The exit code is 1 if a row has missed a target. The row `fsyncs` needs strace.
"""
import argparse
import contextlib
import itertools
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from s3_lab import table
from two_sites import MIB, ROUND_TRIP, seconds_of

# The import of two_sites has added the folder `tests` to the path.
from support.daemon import Daemon
from support.linked_sites import BUCKET, MBIT, S3_ERRORS, LinkedSites
from support.relay import Relay, Wire
from support.wait import eventually

RATE = 20 * MBIT
KIB = 1 << 10
SLOW_SYNC = 0.1  # In seconds, like all times.


@contextlib.contextmanager
def running_sites(mode=None, names="ab", **options):
    """Yields LinkedSites that are in sync, and their daemons."""
    with contextlib.ExitStack() as stack:
        home = stack.enter_context(tempfile.TemporaryDirectory())
        daemons = [stack.enter_context(Daemon(ARGS.build / "godwit", home, name)) for name in names]
        lab = stack.enter_context(LinkedSites(daemons, ROUND_TRIP))
        yield lab.start(mode, **options).limit(RATE), *daemons


def enable_versioning(s3):
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})


def median_seconds(request, count=5):
    """Returns the median time of `request(number)`."""
    return statistics.median(seconds_of(lambda: request(number)) for number in range(count))


# Each measurement returns its figures by label.

def reads_during_a_put():
    def slowest_until(has_ended):
        times = []
        while not has_ended():
            times += seconds_of(lab.keys, site=a), seconds_of(lab.s3[a].head_object, Bucket=BUCKET, Key="video")
            time.sleep(0.1)
        return 1000 * max(times)

    with running_sites() as (lab, a, _), ThreadPoolExecutor() as pool:
        lab.put(a, "video")
        body, end = os.urandom(24 * MIB), time.monotonic() + 5
        idle = slowest_until(lambda: time.monotonic() > end)
        upload = pool.submit(lab.put, a, "video", body)
        busy = slowest_until(upload.done)
        upload.result()
        return {"slowest, in ms more than without the PUT": busy - idle}


def put_from_a_slow_client():
    body = os.urandom(48 * MIB)
    with running_sites() as (lab, a, _), Relay(f"https://{a.host}:9000", wires=(Wire(RATE), Wire(RATE))) as link:
        began = time.monotonic()
        with lab.begin_put(a, "large", len(body), through=link) as upload:
            upload.send(body)
            assert upload.getresponse().status == 200
        return {"48 MiB": (time.monotonic() - began) / (len(body) / RATE)}


@contextlib.contextmanager
def slow_syncs(site):
    """Delays each fsync of a daemon by SLOW_SYNC during the block."""
    calls = "fsync,fdatasync"
    with subprocess.Popen(["strace", "-f", "-o", os.devnull, "-p", str(site.process.pid), "-e", f"trace={calls}",
                           "-e", f"inject={calls}:delay_exit={round(SLOW_SYNC * 1e6)}"],
                          stderr=subprocess.PIPE, text=True) as strace:
        try:
            assert "attached" in (line := strace.stderr.readline()), line
            yield
        finally:
            strace.send_signal(signal.SIGINT)
            strace.communicate()


def fsyncs_in_series():
    """Divides the time that slow fsyncs at both sites add to a request by the delay of one fsync."""
    def measure(folder):
        def put(bucket, size):
            return lambda number: lab.put(a, f"{folder}/{size}-{number}", os.urandom(size), bucket)

        for number in range(5):
            put(BUCKET, 4 * KIB)(number)
        return {"PUT of 4 KiB": median_seconds(put("plain", 4 * KIB)),
                "PUT of 100 KiB": median_seconds(put("plain", 100 * KIB)),
                "overwrite of 100 KiB": median_seconds(put("plain", 100 * KIB)),
                "versioned overwrite": median_seconds(put(BUCKET, 4 * KIB)),
                "versioned delete": median_seconds(
                    lambda number: lab.s3[a].delete_object(Bucket=BUCKET, Key=f"{folder}/{4 * KIB}-{number}"))}

    with running_sites(witness=False) as (lab, a, b):
        lab.s3[a].create_bucket(Bucket="plain")
        enable_versioning(lab.s3[a])
        fast = measure("fast")
        with slow_syncs(a), slow_syncs(b):
            slow = measure("slow")
            assert lab.target_at(a)["standing"] == "in_sync", "the writes no longer wait for the target"
        return {label: (slow[label] - fast[label]) / SLOW_SYNC for label in fast}


def bytes_on_the_link():
    """Counts both directions, with TLS and heartbeats, while eight clients write."""
    figures = {}
    with running_sites() as (lab, a, b), ThreadPoolExecutor(8) as clients:
        for size in 17 * KIB, 64 * KIB, 200 * KIB, 2 * MIB:
            keys = [f"{size}/{number}" for number in range(max(8, 6 * MIB // size))]
            counters = lab.count_bytes(a, b), lab.count_bytes(b, a)
            list(clients.map(lambda key, size=size: lab.put(a, key, os.urandom(size)), keys))
            lab.wait_in_sync()
            figures[f"{size // KIB} KiB"] = sum(count() for count in counters) / (len(keys) * size)
    return figures


def round_trips():
    def begin_upload(key):
        upload = {"Bucket": BUCKET, "Key": key}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        parts = [{"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
                 for number, body in enumerate((os.urandom(5 * MIB), b"end"), start=1)]
        return {**upload, "MultipartUpload": {"Parts": parts}}

    with running_sites() as (lab, a, _):
        s3 = lab.s3[a]
        enable_versioning(s3)
        uploads = [begin_upload(f"upload-{number}") for number in range(3)]
        versions = [lab.put(a, f"k{number}")["VersionId"] for number in range(5)]
        lab.wait_in_sync()
        times = {
            "completion": median_seconds(lambda number: s3.complete_multipart_upload(**uploads[number]), len(uploads)),
            "overwrite": median_seconds(lambda number: lab.put(a, f"k{number}", os.urandom(4 * KIB))),
            "delete": median_seconds(lambda number: s3.delete_object(Bucket=BUCKET, Key=f"k{number}")),
            "delete of a version": median_seconds(
                lambda number: s3.delete_object(Bucket=BUCKET, Key=f"k{number}", VersionId=versions[number]))}
        return {label: seconds / ROUND_TRIP for label, seconds in times.items()}


def age_of_a_recovery_point():
    """Loses the primary 20 s into the copy of a large object, and finds the oldest lost write."""
    with running_sites("async") as (lab, a, b):
        lab.s3[a].create_bucket(Bucket="video")
        lab.wait_in_sync().put(a, "film", os.urandom(128 * MIB), "video")
        acknowledged, end = {}, time.monotonic() + 20
        while time.monotonic() < end:
            time.sleep(0.1)
            lab.put(a, key := f"order-{len(acknowledged)}", os.urandom(2 * KIB))
            acknowledged[key] = time.monotonic()
        lost_at = time.monotonic()
        lab.lose(a)
        lab.promote(b)
        lost = acknowledged.keys() - lab.keys(b)
        return {"after 20 s": max((lost_at - acknowledged[key] for key in lost), default=0)}


def files_after_an_overload():
    """An installed file hides what a store has received but not applied, so the link's bytes count too."""
    keys, body = [f"{number:04}" for number in range(1500)], os.urandom(32 * KIB)
    with running_sites("async") as (lab, a, b), ThreadPoolExecutor(4) as clients:
        sent = lab.count_bytes(a, b)
        list(clients.map(lambda key: lab.put(a, key, body), keys))
        eventually(lambda: sent() > 0.7 * len(keys) * len(body))
        lab.lose(a)
        arrived = lab.count_arrived(b, keys)
        assert 0 < arrived < len(keys), "the clients are too slow to overload the link"
        lab.promote(b)
        served = len(lab.keys(b))
        return {"of the target's files": 100 * served / arrived,
                "of the bytes on the link": 100 * served * len(body) / sent()}


def pause_after_a_lost_target():
    """Loses each target in turn, because either can be the synchronous one."""
    def slowest_put(size):
        return max(seconds_of(lab.put, site=a, key=next(keys), body=os.urandom(size)) for _ in range(5))

    def silence(site):
        for relay in lab.relays_of(site):
            relay.hang()

    figures, keys = {}, map(str, itertools.count())
    with running_sites("semi_sync", "abc") as (lab, a, *targets):
        for size, (fault, lose) in itertools.product((4 * KIB, 100 * KIB), (("killed", lab.lose), ("silent", silence))):
            pauses = []
            for target in targets:
                normal = median_seconds(lambda _: lab.put(a, next(keys), os.urandom(size)))
                lose(target)
                pauses.append(slowest_put(size) - normal)
                lab.lose(target)
                lab.launch(target)
                lab.wait_in_sync()
            figures[f"{fault}, {size // KIB} KiB"] = max(pauses)
    return figures


def at_most(limit, margin=0):
    """Returns a target's text and its test. `margin` allows for the noise and the work beside the count."""
    return f"at most {limit}", lambda figure: figure <= limit + margin


ROWS = {
    "reads": ("A listing or read during a large PUT", reads_during_a_put, at_most(0, margin=100)),
    "slow-client": ("A PUT from an equally slow client, in times one link", put_from_a_slow_client, at_most(1.2)),
    "fsyncs": ("Fsyncs in series", fsyncs_in_series, at_most(2, margin=0.5)),
    "bytes": ("Bytes on the link per byte written", bytes_on_the_link, at_most(1.15)),
    "round-trips": ("Round trips of a write with versioning", round_trips, at_most(1, margin=0.5)),
    "recovery-point": ("Age of a recovery point beside a huge upload, in s", age_of_a_recovery_point, at_most(2)),
    "overload": ("Files served after a failover under overload, in %", files_after_an_overload,
                 ("at least 95", lambda figure: figure >= 95)),
    "lost-target": ("Pause after the loss of one of two targets, in s", pause_after_a_lost_target, at_most(1.5)),
}


def run(name):
    """Runs one row of ROWS, and returns its lines of the table."""
    work, measure, (target, is_met) = ROWS[name]
    try:
        figures = measure()
    except (AssertionError, OSError, RuntimeError, *S3_ERRORS) as error:
        print(f"{name} has failed: {error!r}", file=sys.stderr)
        return [[name, work, "-", target, "failed"]]
    print(f"{name}: {figures}", file=sys.stderr, flush=True)
    return [[name, f"{work}: {label}", f"{figure:.2f}", target, "met" if is_met(figure) else "missed"]
            for label, figure in figures.items()]


def main():
    prefixes = tuple(ARGS.rows or ROWS)
    lines = [line for name in ROWS if name.startswith(prefixes) for line in run(name)]
    if not lines:
        sys.exit(f"no row begins with {' or '.join(prefixes)}")
    table(["Row", "Work", "Result", "Target", "Verdict"], lines)
    return any(line[-1] != "met" for line in lines)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"names or prefixes of: {', '.join(ROWS)}")
    parser.add_argument("--build", type=pathlib.Path, default="build/release")
    ARGS = parser.parse_args()
    sys.exit(main())
