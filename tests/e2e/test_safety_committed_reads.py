"""Clients of real daemons see only committed writes, and `sync` survives the loss of the primary."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.regions import Regions
from support.wait import eventually


@pytest.fixture
def regions(make_daemon):
    return Regions(make_daemon)


@pytest.mark.quick
def test_a_write_that_a_frozen_target_lacks_is_not_readable(regions):
    regions.start(group='mode = "sync"\n')
    for key in ("plan", "other"):
        eventually(lambda key=key: regions.put("sgp1", key, b"first") == 200)
    with ThreadPoolExecutor(1) as pool, regions["fra1"].frozen():
        pool.submit(regions.put, "sgp1", "plan", b"second")
        # No store shows an uncommitted entry, so a read need not wait for the commit.
        log = regions["nyc3"].home / "nyc3-documents/.godwit/log"
        eventually(lambda: any(b"second" in path.read_bytes() for path in log.iterdir()),
                   ignoring=(FileNotFoundError,))
        for region in ("sgp1", "nyc3"):
            assert regions.get(region, "plan?timeout=1s&preference=nearest") in (503, 504, b"first")
        assert regions.get("nyc3", "other") == b"first"
    eventually(lambda: regions.get("nyc3", "plan") == b"second")


def test_sync_writes_continue_without_the_former_primary(regions, etcd):
    regions.start(etcd, group='mode = "sync"\n')
    eventually(lambda: regions.put("sgp1", "plan", b"first") == 200)
    regions["sgp1"].kill()
    eventually(lambda: regions.put("nyc3", "plan", b"second") == 200)
    assert regions.get("fra1", "plan") == b"second"
