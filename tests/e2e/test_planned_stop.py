"""A planned stop loses no acknowledged write, with shards and in a region of several nodes."""
import contextlib
import signal

import pytest

from support.daemon import CONNECTION_ERRORS, GROUP
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.regions import REGIONS, Regions
from support.sharded import ShardedGroup, bucket_in
from support.wait import eventually

pytestmark = pytest.mark.slow
KEYS = [f"{bucket_in(shard, 2)}/backlog" for shard in range(2)]
BODY = b"backlog" * 20_000  # Is too large to travel inside the log.
# A starved daemon keeps its role, and no target falls behind by itself.
SETTINGS = 'failover_check_timeout = "10s"\nfailover_detection_window = "20s"\nmax_failover_lag = "1h"\n'


def delay_backlog(request):
    return request.method == "PUT" and request.body == BODY and refuse(503, "SlowDown")


def assert_no_failover(target, group=GROUP):
    """Waits until `target` has decided for both shards."""
    eventually(lambda: target.log().count("the primary was stopped") >= 2
               or target.status(group).get("last_failover"))
    assert not target.status(group).get("last_failover")


def assert_served(node, group=GROUP):
    for key in KEYS:
        eventually(lambda: node.request("GET", f"{group}/objects/{key}") == (200, BODY),
                   ignoring=CONNECTION_ERRORS)


@pytest.mark.parametrize("mode, is_killed", [("sync", False), ("async", True)])
def test_no_shard_fails_over_until_the_targets_have_caught_up(make_daemon, etcd, mode, is_killed):
    group = "/api/v1/groups/documents"
    regions = Regions(make_daemon)
    regions.env = dict.fromkeys(REGIONS, CREDENTIALS)
    primary, target = regions["sgp1"], regions["nyc3"]
    with FakeS3() as nyc3, FakeS3() as fra1:
        def edit(region):
            if server := {"nyc3": nyc3, "fra1": fra1}.get(region):
                return lambda text: text.replace(f"file://{primary.home}/{region}-documents", server.url())
            return lambda text: text.replace("[node]\n", f'[node]\ndrain_timeout = "{600 if is_killed else 1}s"\n')

        regions.start(etcd, f'mode = "{mode}"\nshards = 2\n{SETTINGS}', edit=edit)
        for server in (nyc3, fra1):
            server.rules.append(delay_backlog)
        with contextlib.closing(primary.connect()) as upload:
            if is_killed:  # An unfinished upload keeps the daemon in the first step of its drain.
                upload.request("PUT", f"{group}/objects/slow/k", b"x", {"Content-Length": "2"})
            for key in KEYS:
                primary.put(f"{key}?mode=async", BODY, group=group)
            primary.send_signal(signal.SIGTERM)
            if is_killed:
                eventually(lambda: primary.log().count("automatic failover waits") == 2)
                primary.kill()
            primary.wait_exit()
        for server in (nyc3, fra1):
            server.rules.clear()
        assert_no_failover(target, group)

        primary.start()
        eventually(lambda: primary.log().count("automatic failover no longer waits") == 2)
        primary.kill()
        assert_served(target, group)


@pytest.mark.databases
@pytest.mark.usefixtures("postgres_servers")
@pytest.mark.parametrize("last_signal", [signal.SIGTERM, signal.SIGKILL], ids=["stops", "dies"])
def test_the_next_owner_of_a_shard_continues_the_stop(build, tmp_path, monkeypatch, last_signal):
    for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"):
        monkeypatch.setenv(name, CREDENTIALS[name])
    with FakeS3() as store, ShardedGroup(build / "godwit", tmp_path, shards=2,
                                         group=f'mode = "semi_sync"\n{SETTINGS}') as group:
        first, second, target = group.nodes
        for node in group.nodes:
            config = group.config_of(node).replace(f'"{tmp_path / "nyc"}"', f'"{store.url()}"')
            node.write_config(config.replace("[node]\n", '[node]\ndrain_timeout = "1s"\n'))
        first.launch()
        target.launch()
        group.wait_settled()
        store.rules.append(delay_backlog)
        for key in KEYS:
            first.put(f"{key}?mode=async", BODY)
        second.start()
        eventually(lambda: second in group.owners())
        assert first.stop() == 0
        eventually(lambda: group.owners() == [second] * 2 and second.status()["primary_health"] == "healthy")
        second.stop(last_signal)
        store.rules.clear()
        assert_no_failover(target)

        first.start()
        assert_served(target)
        group.check_logs()
