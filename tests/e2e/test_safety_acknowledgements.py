"""With a daemon per region, a target acknowledges only the writes that its store holds."""
import json
import re

import pytest

from support.daemon import SLOW_PRIMARY_TOLERANCE
from support.plain_files import only_older_version
from support.regions import REGIONS, Regions

# A lease that does not expire while the targets are frozen.
NO_FAILOVER = 'failover_detection_window = "20s"\n' + SLOW_PRIMARY_TOLERANCE


@pytest.fixture
def regions(make_daemon):
    return Regions(make_daemon)


@pytest.mark.quick
def test_a_target_that_rejects_a_name_holds_the_acknowledged_body(regions):
    for region in reversed(REGIONS):
        regions.launch(region, lambda config: (
            config.replace("file://", "rocksdb://") if region == "sgp1"
            else re.sub(r'(file://[^"]*)', r"\1?escape_keys=no", config)
        ).replace("[api]", NO_FAILOVER + "[api]"))
    regions.wait_healthy()
    key = "x" * 300  # Too long for a file name.
    status, body = regions.request("sgp1", "PUT", f"/objects/{key}", b"precious")
    # A target keeps the body under a name of its own.
    assert status == 200, body
    acknowledged = [each["target"] for each in json.loads(body)["targets"] if each["ack"] == "acknowledged"]
    store = regions[acknowledged[0]].home / f"{acknowledged[0]}-documents"
    assert only_older_version(store).read_bytes() == b"precious"
