"""Holds the work of common requests, so that no feature erodes it.

A count of system calls is the minimum of sequential requests, because background work only adds calls. On a busy
machine, the periodic checks of the store coincide with most requests.
`scripts/bench servers --only calls bytes` counts every call, with concurrent clients.
"""
import collections
import os
import re
import subprocess
import time

import pytest

from support.callgrind import profile_requests, work_in
from support.gateway import MIB, Gateway, client_of, noise
from support.wait import eventually
from support.work import bytes_written_for_version

KEYS = [f"folder/{number}" for number in range(24)]
# The numbers of these calls depend on timers, the scheduler, the network and the allocator.
UNSTEADY_CALLS = "/futex|poll|timerfd|clock|gettime|statfs|sched_|recv|map$|madvise|mprotect|brk"
SLACK = 2  # On a slow machine, every request also checks the free space.


@pytest.fixture
def gateway(daemon):
    file_system = subprocess.check_output(["stat", "-f", "-c", "%T", daemon.home], text=True)
    kernel = [int(number) for number in re.findall(r"\d+", os.uname().release)[:2]]
    if not file_system.startswith(("ext", "xfs", "btrfs")) or kernel < [6, 5]:
        pytest.skip("the counts are those of ext4, XFS or btrfs on Linux 6.5 or later")
    gateway = Gateway(daemon)
    gateway.stores = {"dir": gateway.stores["dir"]}
    gateway.configure(group="", s3='new_buckets_in = "g"\n')
    gateway.s3 = client_of(gateway.endpoint)
    return gateway


def enable_versioning(s3):
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})


def is_quiet(trace):
    size = trace.stat().st_size
    time.sleep(0.2)  # The installer starts its work within 150 ms.
    return trace.stat().st_size == size


def calls_of(trace, request):
    """Calls `request` for each key, and returns an undisturbed request's system calls by name."""
    eventually(lambda: is_quiet(trace))  # The installs of earlier writes could outlast all requests.
    start = trace.stat().st_size
    for key in KEYS:
        request(key)
    between_responses = trace.read_text()[start:].split('"HTTP/1.1 2')[1:-1]
    assert len(between_responses) >= len(KEYS) - 2
    calls = [re.findall(r"(?m)^\d+ +(\w+)\(", text) for text in between_responses]
    return +collections.Counter({name: min(each.count(name) for each in calls)
                                 for name in set().union(*calls)})


@pytest.mark.tools
def test_small_requests_keep_their_numbers_of_system_calls(gateway):
    trace, s3 = gateway.home / "trace", gateway.s3
    gateway.daemon.start(under=("strace", "-D", "-f", "-e", f"trace=!{UNSTEADY_CALLS}", "-o", trace))
    s3.create_bucket(Bucket="bucket")
    gateway.put("folder/stays")

    def put(key):
        gateway.put(key, noise(4096))

    def delete(key):
        s3.delete_object(Bucket="bucket", Key=key)

    def check(request, expected, fsyncs=0):
        calls = calls_of(trace, request)
        assert calls.total() <= expected + SLACK, calls
        assert calls["fsync"] + calls["fdatasync"] <= fsyncs, calls

    check(put, 16, fsyncs=1)
    check(gateway.get, 13)
    calls_of(trace, gateway.get)  # The first read may have come too early to be remembered.
    check(gateway.get, 9)
    check(gateway.head, 4)
    check(delete, 12, fsyncs=1)
    enable_versioning(s3)
    check(put, 16, fsyncs=1)
    check(put, 16, fsyncs=1)
    check(delete, 14, fsyncs=1)


@pytest.mark.release
def test_small_requests_keep_their_numbers_of_instructions_and_allocations(build, tmp_path):
    """The limits of the writes are above their targets (decision 89), and vary with the batches."""
    if build.name != "release":
        pytest.skip("the counts are those of the release build")
    limits = {"PUT": (620_000, 720), "HEAD": (105_000, 120), "GET": (210_000, 275), "DELETE": (540_000, 720)}
    for method, profile in profile_requests(build / "godwit", tmp_path, requests=800):
        work, (instructions, allocations) = work_in(profile, 800), limits[method]
        assert instructions / 2 < work.instructions <= instructions, (method, work)
        assert allocations / 2 < work.allocations <= allocations, (method, work)


@pytest.mark.parametrize("is_versioned", [False, True])
def test_an_object_of_4_kib_takes_one_inode_and_one_block(gateway, is_versioned):
    store = gateway.home / "dir"
    gateway.daemon.start()
    gateway.s3.create_bucket(Bucket="bucket")
    if is_versioned:
        enable_versioning(gateway.s3)
    for key in KEYS:
        gateway.put(key, noise(4096))
    eventually(lambda: all((store / "bucket" / key).exists() for key in KEYS))
    gateway.daemon.stop()

    files = [path for path in store.rglob("*") if path.is_file()]
    objects = [path for path in files if not path.is_relative_to(store / ".godwit")]
    assert [path.stat().st_blocks * 512 for path in objects if path.stat().st_size > 0] == [4096] * len(KEYS)
    assert len(files) - len(KEYS) < 12, "the log's files are shared by all objects"


def test_an_upload_is_written_twice_and_its_version_is_never_copied(gateway):
    gateway.daemon.start()
    gateway.s3.create_bucket(Bucket="bucket")
    enable_versioning(gateway.s3)
    written = bytes_written_for_version(gateway.daemon.process.pid, gateway.home / "dir", gateway.s3,
                                        "bucket", noise(5 * MIB), 3)
    assert 15 * MIB <= written["upload"] <= 2.1 * 15 * MIB  # The install joins the parts.
    assert written["delete"] < MIB
    assert written["undelete"] < MIB
