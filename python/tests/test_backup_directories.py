"""Tests the environment variables, the failback and the metrics of `godwit.backup` on directories."""

import asyncio
import json
import re

import pytest

from godwit import GodwitError, InvalidArgumentError
from godwit.backup import ReplicationManager
from godwit.prometheus import Collector
from support.wait import eventually

QUERIED = {"lag_seconds": 0, "queue_size": 0, "success": 1, "total": 1}


@pytest.fixture(autouse=True)
def variables(home, monkeypatch):
    for role, region in (("PRIMARY", "sgp1"), ("SECONDARY", "nyc3")):
        (home / region).mkdir()
        monkeypatch.setenv(f"{role}_ENDPOINT", f"file://{home}")
        monkeypatch.setenv(f"{role}_BUCKET", region)
        monkeypatch.setenv(f"{role}_REGION", region)


@pytest.fixture
def manager(variables):
    """A manager that has replicated the backup "before"."""
    async def replicate():
        await manager.primary_client.upload(b"1", "before")
        await manager.sync_all_backups()

    manager = ReplicationManager()
    manager._config["health_check_interval"] = 0.2
    asyncio.run(replicate())
    yield manager
    asyncio.run(manager.stop(0))


# Elements: C14 C23
def test_variables_fill_in_omitted_arguments(monkeypatch):
    for name, value in (("MAX_WORKERS", "7"), ("LAG_THRESHOLD", "1.5"), ("RETRY_MAX", "2")):
        monkeypatch.setenv(f"REPLICATION_{name}", value)
    config = ReplicationManager()._config
    (target,) = config["targets"]
    assert (target["workers"], config["max_replication_lag"], target["max_retry_attempts"]) == (7, 1.5, 2)
    assert ReplicationManager(max_concurrent_replications=3).max_concurrent_replications == 3


@pytest.mark.parametrize("name, value", [
    ("SECONDARY_BUCKET", ""), ("DO_SPACES_KEY", "alone"), ("REPLICATION_MAX_WORKERS", "1.5"),
    ("REPLICATION_LAG_THRESHOLD", "nan"), ("REPLICATION_RETRY_MAX", "0"),
])
def test_an_invalid_variable_is_named(monkeypatch, name, value):
    monkeypatch.delenv("DO_SPACES_SECRET", raising=False)
    monkeypatch.setenv(name, value)
    with pytest.raises(InvalidArgumentError, match=name):
        ReplicationManager()


@pytest.mark.parametrize("regions", [("sgp1", "nyc3"), ("same", "same")], ids=["two_regions", "one_region"])
async def test_the_stores_keep_their_names_if_the_variables_are_swapped(home, monkeypatch, regions):
    places = list(zip(("sgp1", "nyc3"), regions))
    for key, order in (("before", places), ("after", places[::-1])):
        for role, (bucket, region) in zip(("PRIMARY", "SECONDARY"), order):
            monkeypatch.setenv(f"{role}_BUCKET", bucket)
            monkeypatch.setenv(f"{role}_REGION", region)
        manager = ReplicationManager()
        try:
            if key == "after":
                await manager.failback()
            await manager.replicate_backup(await manager.primary_client.upload(b"1", key))
        finally:
            await manager.stop()
        assert await manager.secondary_client.download(key) == b"1"


@pytest.mark.slow  # This test waits for one of godwit's built-in timeouts.
@pytest.mark.parametrize("fails_over", [False, True])
async def test_reverse_sync_keeps_the_roles_in_an_outage_and_works_right_after_it(manager, home, fails_over):
    def is_outage_known():
        group = json.loads(manager._store().status())
        return "unhealthy" in (group["primary_health"], group["targets"][0]["health"])

    (home / "sgp1").rename(home / "away")
    if fails_over:
        await manager.failover()
    active = await manager.active_client()
    await manager.secondary_client.upload(b"2", "during")
    eventually(is_outage_known)
    with pytest.raises(GodwitError):
        await manager.reverse_sync_backups()
    assert await manager.active_client() is active

    (home / "away").rename(home / "sgp1")
    counts = await manager.reverse_sync_backups()
    assert (counts["total"], counts["failed"]) == (2, 0)
    assert await manager.active_client() is manager.primary_client
    assert await manager.primary_client.download("during") == b"2"
    assert (await manager.verify_replication())["is_consistent"]
    assert await manager.review() == []


# Elements: C22
async def test_metrics_have_the_queried_series_and_never_restart_the_manager(manager):
    def queried():
        series = re.findall(r"^genesis_replication_(\w+)\{.*\} (\S+)$", manager.prometheus_metrics(), re.MULTILINE)
        return {name: float(value) for name, value in series}

    eventually(lambda: queried() == QUERIED)
    await manager.stop()
    assert manager.prometheus_metrics() == ""


# Elements: C21
async def test_kpis_are_measured_and_judged(manager):
    report = await manager.get_kpis()
    assert report["all_met"] and report["success_rate_percent"]["value"] == 100
    manager._store().pause("nyc3")
    manager._store().put("waiting", b"1")
    report = await manager.get_kpis(queue=0)
    assert (report["all_met"], report["queue"]["met"], report["queue"]["value"]) == (False, False, 1)


@pytest.mark.tools
def test_the_collector_keeps_all_names_and_merges_groups(manager, open_store, directory):
    import prometheus_client

    store = open_store(directory("copy"))
    registry = prometheus_client.CollectorRegistry(auto_describe=True)
    registry.register(Collector(manager, store))
    assert store._keeper.opened is None
    text = prometheus_client.generate_latest(registry).decode()
    assert set(re.findall(r"^genesis_replication_(\w+)", text, re.MULTILINE)) == set(QUERIED)
    assert text.count("# TYPE godwit_writes_total counter") == 1
    assert text.count("\ngodwit_writes_total{") == text.count("\ngodwit_write_seconds_count{") == 2
