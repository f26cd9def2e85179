"""With a daemon per region, a target acknowledges only the writes that its store holds."""
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.cores import IS_ON_LOG, old_core_only
from support.daemon import SLOW_PRIMARY_TOLERANCE
from support.plain_files import only_older_version
from support.regions import REGIONS, Regions
from support.wait import eventually

# A lease that does not expire while the targets are frozen.
NO_FAILOVER = 'failover_detection_window = "20s"\n' + SLOW_PRIMARY_TOLERANCE


@pytest.fixture
def regions(make_daemon):
    return Regions(make_daemon)


@old_core_only("on the log, an overwrite has no plain file before its commit")
def test_a_write_that_the_primary_loses_is_pushed_or_fails(regions):
    regions.start(group=NO_FAILOVER)
    store = regions["sgp1"].home / "sgp1-documents"
    bodies = {"small": b"second", "large": bytes(1 << 20)}
    for key in bodies:
        assert regions.put("sgp1", f"{key}?mode=sync", b"first") == 200
    with ThreadPoolExecutor() as pool, regions["nyc3"].frozen(), regions["fra1"].frozen():
        puts = {key: pool.submit(regions.put, "sgp1", key, body) for key, body in bodies.items()}
        for key, body in bodies.items():
            eventually(lambda: (store / key).read_bytes() == body)
            (store / key).unlink()
    assert {key: put.result() for key, put in puts.items()} == {"small": 200, "large": 504}
    eventually(lambda: regions.get("sgp1", "small") == b"second")


@pytest.mark.quick
def test_a_key_that_the_targets_reject_is_neither_acknowledged_nor_at_risk(regions):
    for region in reversed(REGIONS):
        regions.launch(region, lambda config: (
            config.replace("file://", "rocksdb://") if region == "sgp1"
            else re.sub(r'(file://[^"]*)', r"\1?escape_keys=no", config)
        ).replace("[api]", NO_FAILOVER + "[api]"))
    regions.wait_healthy()
    key = "x" * 300  # Too long for a file name.
    status, body = regions.request("sgp1", "PUT", f"/objects/{key}", b"precious")
    if IS_ON_LOG:  # A target keeps the body under a name of its own.
        assert status == 200, body
        acknowledged = [each["target"] for each in json.loads(body)["targets"] if each["ack"] == "acknowledged"]
        store = regions[acknowledged[0]].home / f"{acknowledged[0]}-documents"
        assert only_older_version(store).read_bytes() == b"precious"
        return
    assert status != 200 and b"exceeds 255 bytes" in body, body
    status, read = regions.request("sgp1", "GET", f"/objects/{key}")
    assert status == 404, read
