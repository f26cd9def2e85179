"""Two sites with TLS and a twentieth of a core each. Needs root and an optimised build.

The test is slow, so pytest collects this file only if it is named: `scripts/test starvation`.
"""
import concurrent.futures
import contextlib
import os
import pathlib

import pytest

from support.daemon import CONNECTION_ERRORS
from support.sites import MAIN, init, launch, place, start, wait_in_sync, witness_keys
from support.wait import eventually

CGROUPS = pathlib.Path("/sys/fs/cgroup")


@contextlib.contextmanager
def starved(site):
    """Limits a running daemon to 5 ms of CPU in every 100 ms, and kills it after the block."""
    is_v1 = (CGROUPS / "cpu").exists()
    group = (CGROUPS / "cpu" if is_v1 else CGROUPS) / f"godwit-test-{site.process.pid}"
    group.mkdir()
    try:
        (group / ("cpu.cfs_quota_us" if is_v1 else "cpu.max")).write_text("5000")
        (group / "cgroup.procs").write_text(str(site.process.pid))
        yield
    finally:
        site.kill()
        group.rmdir()


@pytest.mark.skipif(not os.access(CGROUPS, os.W_OK), reason="needs the right to create cgroups")
def test_a_starved_site_rejoins(make_daemon, minio):
    def write(site, key):
        eventually(lambda: site.request("PUT", f"{MAIN}/objects/docs/{key}", b"x")[0] == 200)

    def fill(writer):
        with contextlib.closing(a.connect()) as connection:
            for number in range(100):
                # Small objects open the window of copies, and each large one needs a connection.
                body = bytes(100 if number < 60 else 300_000)
                connection.request("PUT", f"{MAIN}/objects/docs/{writer}-{number}", body, a.authorization())
                response = connection.getresponse()
                text = response.read()
                assert response.status == 200, text

    def has_rejoined():
        [target] = a.status(MAIN)["targets"]
        errors.add(target.get("last_error"))
        return target["standing"] == "in_sync" and target["caught_up"]

    a, b = sites = place(make_daemon("a"), make_daemon("b"))
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b)
    write(a, "first")
    wait_in_sync(sites)
    b.kill()
    write(a, "without-b")
    with concurrent.futures.ThreadPoolExecutor(12) as writers:
        list(writers.map(fill, range(12)))

    errors = set()
    launch(b)
    with starved(a), starved(b):
        eventually(has_rejoined, timeout=600, interval=3, ignoring=CONNECTION_ERRORS)
        write(b, "after")
    assert "no connection within" not in f"{errors} {b.log()}", "TLS handshakes have timed out"
