"""A delete at a new primary hides a write that only the former primary has seen."""
import json

from support.regions import REGIONS, Regions
from support.wait import eventually

TARGETS = REGIONS[1:]


def test_a_deleted_key_stays_deleted_when_the_former_primary_returns(make_daemon, monkeypatch):
    monkeypatch.setenv("GODWIT_TEST_LOSS_PAUSE", "0s")
    regions = Regions(make_daemon).start()
    for region in TARGETS:
        regions[region].kill()
    for key in ("deleted", "untouched"):
        assert regions.put("sgp1", f"{key}?mode=async", b"stranded") == 200
    regions["sgp1"].kill()
    for region in TARGETS:
        regions.launch(region)
    eventually(lambda: "sgp1 -> fra1 done" in regions.cli("nyc3", "failover", "fra1", "--yes"))
    eventually(lambda: regions.request("nyc3", "DELETE", "/objects/deleted")[0] == 200)

    regions.launch("sgp1")
    regions.wait_healthy()
    assert {regions.get(region, key) for region in REGIONS for key in ("deleted", "untouched")} == {404}
    review = json.loads(regions.request("nyc3", "GET", "/review")[1])
    assert [item["key"] for item in review["items"]] == ["deleted", "untouched"]

    # Only the new primary's store holds the set-aside writes, but any node restores them.
    output = regions.cli("nyc3", "review", "restore", "--all")
    assert [regions.get("sgp1", key) for key in ("deleted", "untouched")] == [404, b"stranded"], output
    assert regions.put("fra1", "deleted", b"newer") == 200
    output = regions.cli("nyc3", "review", "overwrite", review["items"][0]["id"], "--yes")
    assert [regions.get(region, "deleted") for region in REGIONS] == [b"stranded"] * 3, output
    assert review["items"][0]["id"] not in regions.cli("sgp1", "review", "--json")
    assert "replaced write" in regions.cli("fra1", "review")
