"""Tests the guarantees of `godwit.postgres` on three real servers, with and without faults."""

import contextlib
import ctypes
import datetime
import decimal
import os
import subprocess
import threading
import time

import pytest

from godwit.errors import GodwitError, InvalidArgumentError, NetworkError
from godwit.postgres import Cluster, LostWriteError
from support.postgres import wait_for
from support.programs import require, run
from support.wait import DEFAULT_TIMEOUT, eventually

pytestmark = pytest.mark.databases

INSERT = "insert into t values (%s, %s)"
# Returns the value of a row, and whether a standby served the query.
SELECT = "select v, pg_is_in_recovery() from t where i = %s"
CLONE_NEWNET = 0x40000000


def server_of(cluster, server):
    return next(
        each for each in cluster.health()["servers"] if each["name"].endswith(f":{server.port}")
    )


class Client:
    """The servers `a`, `b` and `c`, and a `cluster` that writes consecutive ids to them."""

    def __init__(self, servers):
        self.servers, self.cluster = servers, Cluster(*servers.urls)
        self.a, self.b, self.c = (servers[name] for name in "abc")
        self.last_id = 0

    def write(self, cluster=None, **options):
        self.last_id += 1
        return (cluster or self.cluster).write(INSERT, (self.last_id, str(self.last_id)), **options)

    def write_and_read(self, times):
        """Checks that each write can be read back. Returns the share of reads from standbys."""
        by_standbys = 0
        for _ in range(times):
            self.write()
            rows = self.cluster.read(SELECT, (self.last_id,))
            if [row[0] for row in rows] != [str(self.last_id)]:
                pytest.fail(f"stale read: {rows}")  # eventually() would retry an AssertionError.
            by_standbys += rows[0][1]
        return by_standbys / times

    def status(self, server):
        return server_of(self.cluster, server)

    def stop_replication(self):
        for standby in (self.b, self.c):
            standby.configure(primary_conninfo="")
        wait_for(
            "no standby streams",
            lambda: self.a.sql("select count(*) from pg_stat_replication") == "0",
        )

    def promote(self, server):
        server.promote()
        wait_for(
            "the new primary is found",
            lambda: self.cluster.health()["primary"].endswith(f":{server.port}"),
        )


@pytest.fixture
def pg(servers):
    client = Client(servers)
    with client.cluster:
        yield client


@pytest.fixture
def durable_pg(start_servers):
    """Like `pg`, with fsync."""
    client = Client(start_servers(durable=True))
    with client.cluster:
        yield client


@pytest.fixture
def private_network():
    """Moves this thread, and the threads and processes it starts, to a new network namespace.

    List this fixture before `pg`, so that the servers start in the namespace.
    """
    require("ip")
    require("nft")
    libc = ctypes.CDLL(None, use_errno=True)
    with open("/proc/thread-self/ns/net", "rb") as original:
        if libc.unshare(CLONE_NEWNET) != 0:
            pytest.skip(f"a network namespace needs root: {os.strerror(ctypes.get_errno())}")
        try:
            run("ip", "link", "set", "lo", "up")
            yield
        finally:
            assert libc.setns(original.fileno(), CLONE_NEWNET) == 0


@contextlib.contextmanager
def dropping_packets(*matches):
    """Drops the packets that match an nftables expression. Requires `private_network`."""
    run("nft", "add table ip cut")
    try:
        run("nft", "add chain ip cut out { type filter hook output priority 0; }")
        for match in matches:
            run("nft", f"add rule ip cut out {match} drop")
        yield
    finally:
        run("nft", "delete table ip cut")


# Healthy servers.


def test_standbys_serve_read_your_writes_under_load(pg):
    stop = threading.Event()

    def write_continuously(first):
        with Cluster(pg.a.url) as own:
            while not stop.is_set():
                first += 1
                own.write(INSERT, (first, "other"))

    others = [threading.Thread(target=write_continuously, args=(1_000_000 * n,)) for n in (1, 2, 3)]
    for each in others:
        each.start()
    try:
        pg.write_and_read(400)
        # The primary serves a read if the standbys are slow. bench/postgres.py measures the share.
        eventually(lambda: pg.write_and_read(100) > 0.5)
    finally:
        stop.set()
        for each in others:
            each.join()


def test_lag_is_zero_when_idle_and_grows_while_replay_is_paused(pg):
    pg.write_and_read(3)
    idle = "select now() - pg_last_xact_replay_timestamp() > interval '3s'"
    wait_for("the last commit is three seconds old", lambda: pg.b.sql(idle) == "t")
    wait_for("no lag", lambda: pg.cluster.lag() == 0)
    wait_for("the standbys are synchronized", lambda: pg.cluster.is_synchronized(max_lag=0.5))

    paused = time.monotonic()
    pg.b.sql("select pg_wal_replay_pause()")
    wait_for(
        "replay pauses", lambda: pg.b.sql("select pg_get_wal_replay_pause_state()") == "paused"
    )
    pg.write_and_read(20)
    wait_for("b lags", lambda: pg.status(pg.b)["lag_ms"] > 900)
    pg.write_and_read(20)
    lag = pg.status(pg.b)["lag_ms"] / 1000
    assert 0.9 < lag < time.monotonic() - paused + 2.5, "the idle time must not count as lag"
    assert not pg.cluster.is_synchronized(max_lag=0.5)
    assert pg.cluster.read("select count(*) from t", max_lag=0.5) == [(pg.last_id,)]
    pg.b.sql("select pg_wal_replay_resume()")
    wait_for("b catches up", lambda: pg.cluster.is_synchronized(max_lag=0.1))


def test_primary_alone_reports_its_standbys(pg):
    with Cluster(pg.a.url) as cluster:
        wait_for(
            "both standbys are listed",
            lambda: [each["name"] for each in cluster.health()["servers"][1:]] == ["b", "c"],
        )
        pg.write(cluster)
        wait_for("both standbys have the write", lambda: cluster.lag() == 0)
        pg.c.stop()
        wait_for(
            "c is unhealthy",
            lambda: any(
                each["name"] == "c" and each["health"] == "unhealthy"
                for each in cluster.health()["servers"]
            ),
        )
        assert not cluster.is_synchronized(max_lag=60)


def test_invalid_calls_are_explained(pg):
    for call, text in [
        (lambda: pg.cluster.read("insert into t values (0, '')"), "(25006).*write()"),
        (lambda: pg.cluster.read("select 1", token="nonsense"), "'nonsense' is not a valid write token"),
        (lambda: pg.cluster.read("select 1", token="12345-1-100"), "belongs to cluster 12345"),
        (lambda: pg.cluster.write("selct 1"), "syntax error"),
        (lambda: pg.cluster.write("begin"), "transaction()"),
        (lambda: Cluster(), "no server specified"),
        (lambda: Cluster("no=such").health(), 'invalid connection string.*"no".*for example'),
    ]:
        with pytest.raises(InvalidArgumentError, match=text) as caught:
            call()
        assert caught.value.outcome == "not_applied"
    assert pg.cluster.read("select count(*) from t") == [(0,)]


def test_transaction_is_atomic(pg):
    def pay(transaction):
        transaction.run(INSERT, (1, "paid"))
        return transaction.run("select count(*) from t")[0][0]

    assert pg.cluster.transaction(pay) == 1
    assert pg.cluster.read(SELECT, (1,))[0][0] == "paid"

    def fail_late(transaction):
        transaction.run(INSERT, (2, "never"))
        raise KeyError("the caller's own")

    def hide_a_failure(transaction):
        transaction.run(INSERT, (3, "never"))
        with contextlib.suppress(GodwitError):
            transaction.run(INSERT, (1, "there already"))

    with pytest.raises(KeyError):
        pg.cluster.transaction(fail_late)
    with pytest.raises(GodwitError, match="one of its statements failed") as caught:
        pg.cluster.transaction(hide_a_failure)
    assert caught.value.outcome == "not_applied"
    assert pg.cluster.read("select count(*) from t") == [(1,)]


def test_values_round_trip(pg):
    utc = datetime.timezone.utc
    for value in [
        "",
        "O'Brien",
        "a\\'b\\\\",
        "100 %s %%",
        "ünï\n--;",
        0,
        -7,
        2**62,
        -1.5,
        0.25,
        True,
        None,
        b"\0\xff'",
        decimal.Decimal("-1.10"),
        datetime.date(2026, 12, 23),
        datetime.timedelta(days=-2, seconds=5),
        datetime.datetime(2026, 12, 23, 1, 2, 3, 4, utc),
        [1, -2, 3],
        ["a", 'b"c', "d,e{}", "\\"],
        {"a": [1]},
    ]:
        cast = {str: "::text", dict: "::jsonb"}.get(type(value), "")
        assert pg.cluster.read(f"select %s{cast}, -%s", (value, -1)) == [(value, 1)]
        old = pg.cluster.transaction(
            lambda t, v=value, c=cast: (
                t.run("set local standard_conforming_strings = off"),
                t.run(f"select %s{c}", (v,)),
            )[1]
        )
        assert old == [(value,)]
    for parameters in ((), (1, 2), {"b": 1}, (object(),), ("\0",)):
        with pytest.raises(InvalidArgumentError):
            pg.cluster.read(
                "select %s, %(a)s" if isinstance(parameters, dict) else "select %s", parameters
            )


def test_deferred_constraint_fails_the_write(pg):
    pg.cluster.write("create table late (i int unique deferrable initially deferred)")
    pg.cluster.write("insert into late values (1)")
    with pytest.raises(GodwitError, match="duplicate key") as caught:
        pg.cluster.write("insert into late values (1)")
    assert caught.value.outcome == "not_applied"
    assert pg.cluster.read("select count(*) from late") == [(1,)]


# Reachable servers that cannot be used.


def test_error_names_each_server_and_its_role(pg):
    with pytest.raises(NetworkError) as caught, Cluster(pg.b.url, pg.c.url) as standbys:
        assert standbys.read("select 1") == [(1,)]
        standbys.write("select 1")
    for server in (pg.b, pg.c):
        assert f"127.0.0.1:{server.port} is a standby" in str(caught.value)


def test_servers_of_different_clusters_are_refused(pg, postgres_servers):
    with postgres_servers("a", segment_mb=16) as others:
        with pytest.raises(
            InvalidArgumentError, match=f"different clusters.*{pg.a.port}.*{others['a'].port}"
        ):
            Cluster(pg.a.url, others["a"].url).health()


def test_wrong_password_or_connection_limit_degrades_only_that_server(pg, cleanup):
    with open(f"{pg.b.directory}/pg_hba.conf", "w") as file:
        file.write(
            "host all postgres all trust\nhost replication all all trust\n"
            "host all all all scram-sha-256\n"
        )
    pg.b.configure()
    urls = [url.replace("user=postgres", "user=app") + " password=wrong" for url in pg.servers.urls]
    with Cluster(*urls) as cluster:
        wait_for("b refuses", lambda: server_of(cluster, pg.b)["health"] == "degraded")
        assert "password authentication failed" in server_of(cluster, pg.b)["why"]
        cluster.write(INSERT, (1, "x"))
        assert cluster.read(SELECT, (1,))[0][0] == "x"
    pg.cluster.close()  # Its sessions would occupy connection slots.
    pg.c.configure(max_connections=61, superuser_reserved_connections=58)
    pg.c.stop()
    pg.c.start()
    held = []
    cleanup.callback(lambda: [(each.kill(), each.wait()) for each in held])

    def fill():
        held.append(
            subprocess.Popen(
                ["psql", urls[2], "-c", "select pg_sleep(3600)"],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )
        )
        return pg.c.sql("select count(*) from pg_stat_activity where wait_event = 'PgSleep'") == "3"

    wait_for("c is full", fill)
    with Cluster(*urls) as cluster:
        wait_for("c refuses", lambda: server_of(cluster, pg.c)["health"] == "degraded")
        assert "connection slots" in server_of(cluster, pg.c)["why"]
        assert cluster.read("select 1") == [(1,)]


# Faults.


def test_dead_standby_is_skipped_and_recovers(durable_pg):
    pg = durable_pg
    pg.write_and_read(20)
    pg.b.kill()
    pg.write_and_read(100)
    wait_for("b is unhealthy", lambda: pg.status(pg.b)["health"] == "unhealthy")
    assert not pg.cluster.is_synchronized(max_lag=60)
    pg.b.start()
    wait_for("b recovers", lambda: pg.cluster.is_synchronized(max_lag=1))
    pg.write_and_read(20)


def test_frozen_server_does_not_block_reads(durable_pg):
    pg = durable_pg
    pg.b.freeze()
    pg.write_and_read(50)
    wait_for("b is unhealthy", lambda: pg.status(pg.b)["health"] == "unhealthy")
    pg.b.thaw()
    wait_for("b recovers", lambda: pg.status(pg.b)["health"] == "healthy")

    pg.a.freeze()
    with pytest.raises(NetworkError) as caught:
        pg.write(timeout=1)
    assert caught.value.outcome in ("unknown", "not_applied")
    assert pg.cluster.read("select count(*) from t", token="", max_lag=3600) == [(50,)]
    pg.a.thaw()
    pg.write_and_read(5)


def test_failover_reports_every_lost_write(durable_pg):
    pg = durable_pg
    pg.write_and_read(20)
    kept = pg.write().token
    pg.write()  # `kept` may point past its own write, so make the standbys replay further WAL.
    wait_for(
        "the standbys have the write",
        lambda: all(each.sql("select max(i) from t") == str(pg.last_id) for each in (pg.b, pg.c)),
    )
    pg.stop_replication()
    lost = pg.write().token
    pg.a.kill()
    # No server accepts writes. Reads continue, and do not include the lost write.
    assert pg.cluster.read("select max(i) from t", token=kept, max_lag=3600) == [(pg.last_id - 1,)]
    pg.promote(pg.b)
    assert pg.cluster.read("select max(i) from t", token=kept) == [(pg.last_id - 1,)]
    with pytest.raises(LostWriteError):  # Reported once, for this thread's last write.
        pg.cluster.read("select 1")
    pg.cluster.read("select 1")
    with pytest.raises(LostWriteError, match="lost: the failover from timeline 1"):
        pg.cluster.read("select 1", token=lost)
    pg.write_and_read(20)

    pg.c.follow(pg.b)
    pg.c.stop()
    pg.c.start()
    wait_for("c follows", lambda: pg.status(pg.c)["lag_ms"] == 0)
    pg.write_and_read(20)

    pg.a.start()  # The former primary does not know about the failover.
    wait_for("an alarm", lambda: pg.cluster.health()["alarms"])
    with pytest.raises(
        GodwitError, match=f"two servers are primary: .*{pg.a.port}.*{pg.b.port}"
    ) as caught:
        pg.write()
    assert caught.value.outcome == "not_applied"
    pg.a.stop()
    wait_for("no alarm", lambda: not pg.cluster.health()["alarms"])
    pg.write_and_read(5)


def test_unreplicated_commits_survive_a_restart_of_the_primary(durable_pg):
    pg = durable_pg
    pg.write_and_read(5)
    pg.stop_replication()
    token = pg.write().token
    pg.a.kill()
    pg.a.start()
    assert pg.cluster.read("select max(i) from t", token=token) == [(pg.last_id,)]
    pg.b.follow(pg.a)
    pg.c.follow(pg.a)
    wait_for("all servers have the write", lambda: pg.cluster.is_synchronized(max_lag=0.5))
    pg.write_and_read(20)


def test_commit_without_a_synchronous_standby_has_an_unknown_outcome(durable_pg):
    pg = durable_pg
    pg.a.configure(synchronous_standby_names="ANY 1 (b, c)")
    wait_for("the setting applies", lambda: pg.a.sql("show synchronous_standby_names") != "")
    pg.write_and_read(5)
    pg.b.freeze()
    pg.c.freeze()
    for how in ("pg_cancel_backend", "pg_terminate_backend"):
        caught = []

        def write():
            try:
                pg.write(timeout=DEFAULT_TIMEOUT)
            except GodwitError as error:
                caught.append(error)

        writer = threading.Thread(target=write)
        writer.start()
        wait_for(
            "the commit waits",
            lambda h=how: (
                pg.a.sql(
                    f"select count({h}(pid)) from pg_stat_activity where wait_event = 'SyncRep'"
                )
                == "1"
            ),
        )
        writer.join()
        assert [error.outcome for error in caught] == ["unknown"]
    pg.b.thaw()
    pg.c.thaw()
    pg.write_and_read(5)


@pytest.mark.parametrize("role", ["postgres", "app"])  # Only the first sees a standby's sender.
def test_cascaded_standby_is_no_fresher_than_its_upstream(a, b, c, role):
    c.follow(b)
    wait_for("c streams from b", lambda: b.sql("select state from pg_stat_replication") == "streaming")
    a.sql("insert into t values (1, '')")
    urls = [each.url.replace("user=postgres", f"user={role}") for each in (b, c)]
    with Cluster(*urls, max_lag=1) as cluster:
        wait_for("the chain is current", lambda: cluster.read("select i from t") == [(1,)]
                 and cluster.lag() == 0)
        assert server_of(cluster, c)["upstream"] == ("" if role == "app" else f"127.0.0.1:{b.port}")
        b.configure(primary_conninfo="")
        wait_for("c is degraded", lambda: f"{b.port} is not streaming" in server_of(cluster, c)["why"])
        assert server_of(cluster, c)["lag_ms"] > 1000
        assert server_of(cluster, b)["why"].startswith("not streaming")
        wait_for("b exceeds max_lag", lambda: server_of(cluster, b)["lag_ms"] > 1000)
        with pytest.raises(NetworkError, match="no standby is within max_lag"):
            cluster.read("select 1")
        assert cluster.read("select i from t", max_lag=3600) == [(1,)]
        b.follow(a)
        wait_for("the chain recovers", lambda: cluster.is_synchronized(max_lag=0.1))


def test_partitioned_standby_is_skipped(private_network, pg):
    pg.write_and_read(20)
    with dropping_packets(f"tcp dport {pg.b.port}", f"tcp sport {pg.b.port}"):
        pg.write_and_read(50)
        wait_for("b is unhealthy", lambda: pg.status(pg.b)["health"] == "unhealthy")
    wait_for("b recovers", lambda: pg.cluster.is_synchronized(max_lag=1))


def test_standby_partitioned_from_the_primary_lags(private_network, pg):
    pg.a.configure(listen_addresses="127.0.0.1,127.0.0.2")
    pg.a.stop()
    pg.a.start()
    pg.b.configure(
        primary_conninfo=f"host=127.0.0.2 port={pg.a.port} user=postgres application_name=b"
    )
    pg.write_and_read(5)
    sender = "select sender_host from pg_stat_wal_receiver"
    wait_for("b streams", lambda: pg.b.sql(sender) == "127.0.0.2" and pg.cluster.lag() == 0)
    with dropping_packets("ip daddr 127.0.0.2", "ip saddr 127.0.0.2"):
        pg.write_and_read(20)
        wait_for("b lags", lambda: pg.status(pg.b)["lag_ms"] > 900)
        pg.write_and_read(5)
        assert pg.status(pg.b)["lag_ms"] > 900
        wait_for("c is healthy", lambda: pg.status(pg.c)["health"] == "healthy")
    wait_for("b catches up", lambda: pg.cluster.is_synchronized(max_lag=1))
