"""What `godwit.postgres` promises, held against three real servers while things go wrong with them.

run.sh BUILD [NAME]... runs it, in a network of its own where that is allowed.
"""
import contextlib
import datetime
import decimal
import os
import shutil
import subprocess
import threading
import time
import unittest

from godwit.errors import GodwitError, InvalidArgumentError, NetworkError
from godwit.postgres import Cluster, LostWriteError, _cluster

from servers import Servers, wait_for

INSERT = "insert into t values (%s, %s)"
# The row, and whether a standby has answered.
LOOK = "select v, pg_is_in_recovery() from t where i = %s"


def tearDownModule():
    Servers.forget()


def server_of(cluster, server):
    return next(each for each in cluster.health()["servers"] if each["name"].endswith(f":{server.port}"))


class Case(unittest.TestCase):
    """Each test has new servers, and a cluster that knows them."""

    durable = False
    options = {}

    def setUp(self):
        # The servers of all tests are copies of one cluster, so that this thread's last write would count.
        _cluster._own_writes.set({})
        self.servers = self.enterContext(Servers(durable=self.durable))
        self.a, self.b, self.c = (self.servers[name] for name in "abc")
        self.cluster = self.enterContext(Cluster(*self.servers.urls, **self.options))
        self.next = 0

    def write(self, cluster=None, **options):
        self.next += 1
        return (cluster or self.cluster).write(INSERT, (self.next, str(self.next)), **options)

    def write_and_read(self, times):
        """Each write is there when it is read back. Returns the share that standbys answered."""
        by_standbys = 0
        for _ in range(times):
            self.write()
            rows = self.cluster.read(LOOK, (self.next,))
            self.assertEqual([row[0] for row in rows], [str(self.next)], "a stale read")
            by_standbys += rows[0][1]
        return by_standbys / times

    def wait_for(self, what, condition, seconds=30):
        return wait_for(what, condition, seconds)

    def status(self, server):
        return server_of(self.cluster, server)

    def stop_following(self):
        """What is written from now on reaches no standby."""
        for standby in (self.b, self.c):
            standby.configure(primary_conninfo="")
        self.wait_for("nobody follows", lambda: self.a.sql("select count(*) from pg_stat_replication") == "0")

    def replace_primary(self, by):
        """`by` is promoted, and takes writes."""
        by.promote()
        self.wait_for("the new primary is found",
                      lambda: self.cluster.health()["primary"].endswith(f":{by.port}"))


class Calm(Case):
    def test_a_write_is_read_back_from_the_standbys(self):
        stop = threading.Event()

        def keep_busy(first):
            with Cluster(self.a.url) as own:
                while not stop.is_set():
                    first += 1
                    own.write(INSERT, (first, "other"))

        others = [threading.Thread(target=keep_busy, args=(1_000_000 * n,)) for n in (1, 2, 3)]
        for each in others:
            each.start()
        try:
            share = self.write_and_read(500)
        finally:
            stop.set()
            for each in others:
                each.join()
        self.assertGreater(share, 0.5)  # on a busy machine; bench/postgres.py measures

    def test_lag_is_0_while_nobody_writes_and_grows_while_replay_stands_still(self):
        self.write_and_read(3)
        self.wait_for("no lag", lambda: self.cluster.lag() == 0)
        time.sleep(1.5)
        self.assertEqual(self.cluster.lag(), 0)
        self.assertTrue(self.cluster.is_synchronized(max_lag=0.5))

        self.b.sql("select pg_wal_replay_pause()")
        begun = time.monotonic()
        self.write_and_read(20)
        time.sleep(1)
        self.write_and_read(20)
        lag, most = self.status(self.b)["lag_ms"] / 1000, time.monotonic() - begun
        self.assertGreater(lag, 0.9)
        self.assertLess(lag, most + 0.3)
        self.assertFalse(self.cluster.is_synchronized(max_lag=0.5))
        self.assertEqual(self.cluster.read("select count(*) from t", max_lag=0.5), [(self.next,)])
        self.b.sql("select pg_wal_replay_resume()")
        self.wait_for("it has caught up", lambda: self.cluster.is_synchronized(max_lag=0.1))

    def test_one_server_tells_who_follows_it(self):
        with Cluster(self.a.url) as cluster:
            self.wait_for("both follow", lambda: [
                each["name"] for each in cluster.health()["servers"][1:]] == ["b", "c"])
            self.write(cluster)
            self.wait_for("both have it", lambda: cluster.lag() == 0)
            self.c.stop()
            self.wait_for("c is missed", lambda: any(
                each["name"] == "c" and each["health"] == "unhealthy" for each in cluster.health()["servers"]))
            self.assertFalse(cluster.is_synchronized(max_lag=60))

    def test_what_is_wrong_with_a_call_is_said(self):
        for call, text in [
            (lambda: self.cluster.read("insert into t values (0, '')"), "(25006).*write()"),
            (lambda: self.cluster.read("select 1", token="nonsense"), "'nonsense' is no token"),
            (lambda: self.cluster.read("select 1", token="12345-1-100"), "of cluster 12345"),
            (lambda: self.cluster.write("selct 1"), "syntax error"),
            (lambda: self.cluster.write("begin"), "transaction()"),
            (lambda: Cluster(), "no server is named"),
            (lambda: Cluster("no=such").health(), "no connection string.*such"),
        ]:
            with self.subTest(text), self.assertRaisesRegex(InvalidArgumentError, text) as caught:
                call()
            self.assertEqual(caught.exception.outcome, "not_applied")
        self.assertEqual(self.cluster.read("select count(*) from t"), [(0,)])

    def test_a_transaction_is_done_as_a_whole_or_not_at_all(self):
        def pay(transaction):
            transaction.run(INSERT, (1, "paid"))
            return transaction.run("select count(*) from t")[0][0]

        self.assertEqual(self.cluster.transaction(pay), 1)
        self.assertEqual(self.cluster.read(LOOK, (1,))[0][0], "paid")

        def fail_late(transaction):
            transaction.run(INSERT, (2, "never"))
            raise KeyError("the caller's own")

        def hide_a_failure(transaction):
            transaction.run(INSERT, (3, "never"))
            with contextlib.suppress(GodwitError):
                transaction.run(INSERT, (1, "there already"))

        with self.assertRaises(KeyError):
            self.cluster.transaction(fail_late)
        with self.assertRaisesRegex(GodwitError, "had failed") as caught:
            self.cluster.transaction(hide_a_failure)
        self.assertEqual(caught.exception.outcome, "not_applied")
        self.assertEqual(self.cluster.read("select count(*) from t"), [(1,)])

    def test_values_come_back_as_they_went(self):
        utc = datetime.timezone.utc
        for value in ["", "O'Brien", "a\\'b\\\\", "100 %s %%", "ünï\n--;", 0, -7, 2**62, -1.5, 0.25, True, None, b"\0\xff'",
                      decimal.Decimal("-1.10"), datetime.date(2026, 12, 23), datetime.timedelta(days=-2, seconds=5),
                      datetime.datetime(2026, 12, 23, 1, 2, 3, 4, utc), [1, -2, 3], ["a", 'b"c', "d,e{}", "\\"], {"a": [1]}]:
            with self.subTest(value):
                cast = {str: "::text", dict: "::jsonb"}.get(type(value), "")
                self.assertEqual(self.cluster.read(f"select %s{cast}, -%s", (value, -1)), [(value, 1)])
                old = self.cluster.transaction(lambda t, v=value, c=cast: (
                    t.run("set local standard_conforming_strings = off"), t.run(f"select %s{c}", (v,)))[1])
                self.assertEqual(old, [(value,)])
        for parameters in ((), (1, 2), {"b": 1}, (object(),), ("\0",)):
            with self.subTest(parameters), self.assertRaises(InvalidArgumentError):
                self.cluster.read("select %s, %(a)s" if isinstance(parameters, dict) else "select %s", parameters)

    def test_a_constraint_that_is_checked_at_the_commit_fails_the_write(self):
        self.cluster.write("create table late (i int unique deferrable initially deferred)")
        self.cluster.write("insert into late values (1)")
        with self.assertRaisesRegex(GodwitError, "duplicate key") as caught:
            self.cluster.write("insert into late values (1)")
        self.assertEqual(caught.exception.outcome, "not_applied")
        self.assertEqual(self.cluster.read("select count(*) from late"), [(1,)])


class Refused(Case):
    """Servers that answer, and cannot be used."""

    def test_each_server_and_its_role_is_named(self):
        with self.assertRaises(NetworkError) as caught, Cluster(self.b.url, self.c.url) as standbys:
            self.assertEqual(standbys.read("select 1"), [(1,)])
            standbys.write("select 1")
        for server in (self.b, self.c):
            self.assertIn(f"127.0.0.1:{server.port} is a standby", str(caught.exception))

    def test_another_cluster_is_refused(self):
        with Servers("a", segment_mb=16) as others:
            with self.assertRaisesRegex(InvalidArgumentError, f"different clusters.*{self.a.port}.*{others['a'].port}"):
                Cluster(self.a.url, others["a"].url).health()

    def test_a_password_that_is_wrong_and_full_servers_degrade_only_that_server(self):
        with open(f"{self.b.directory}/pg_hba.conf", "w") as file:
            file.write("host all postgres all trust\nhost replication all all trust\nhost all all all scram-sha-256\n")
        self.b.configure()
        urls = [url.replace("user=postgres", "user=app") + " password=wrong" for url in self.servers.urls]
        with Cluster(*urls) as cluster:
            self.wait_for("b refuses", lambda: server_of(cluster, self.b)["health"] == "degraded")
            self.assertIn("password authentication failed", server_of(cluster, self.b)["why"])
            cluster.write(INSERT, (1, "x"))
            self.assertEqual(cluster.read(LOOK, (1,))[0][0], "x")
        self.cluster.close()  # its sessions would take places, and leave them
        self.c.configure(max_connections=61, superuser_reserved_connections=58)
        self.c.stop()
        self.c.start()
        held = []
        self.addCleanup(lambda: [(each.kill(), each.wait()) for each in held])

        def fill():
            held.append(subprocess.Popen(["psql", urls[2], "-c", "select pg_sleep(60)"],
                                         stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            return self.c.sql("select count(*) from pg_stat_activity where wait_event = 'PgSleep'") == "3"

        self.wait_for("c is full", fill)
        with Cluster(*urls) as cluster:
            self.wait_for("c refuses", lambda: server_of(cluster, self.c)["health"] == "degraded")
            self.assertIn("connection slots", server_of(cluster, self.c)["why"])
            self.assertEqual(cluster.read("select 1"), [(1,)])


class Faults(Case):
    durable = True

    def test_a_standby_that_dies_is_passed_over_and_comes_back(self):
        self.write_and_read(20)
        self.b.kill()
        self.write_and_read(100)
        self.wait_for("it is out", lambda: self.status(self.b)["health"] == "unhealthy")
        self.assertFalse(self.cluster.is_synchronized(max_lag=60))
        self.b.start()
        self.wait_for("it is back", lambda: self.cluster.is_synchronized(max_lag=1))
        self.write_and_read(20)

    def test_a_server_that_freezes_holds_up_no_read(self):
        self.b.freeze()
        begun = time.monotonic()
        self.write_and_read(50)
        self.assertLess(time.monotonic() - begun, 20)
        self.wait_for("it is out", lambda: self.status(self.b)["health"] == "unhealthy")
        self.b.thaw()
        self.wait_for("it is back", lambda: self.status(self.b)["health"] == "healthy")

        self.a.freeze()
        with self.assertRaises(NetworkError) as caught:
            self.write(timeout=1)
        self.assertIn(caught.exception.outcome, ("unknown", "not_applied"))
        self.assertEqual(self.cluster.read("select count(*) from t", token=""), [(50,)])
        self.a.thaw()
        self.write_and_read(5)

    def test_a_failover_loses_no_write_in_silence(self):
        self.write_and_read(20)
        kept = self.write().token
        self.write()  # the token may lie a little behind its write, up to the next one
        self.wait_for("the standbys have it", lambda: all(
            each.sql("select max(i) from t") == str(self.next) for each in (self.b, self.c)))
        self.stop_following()
        lost = self.write().token
        self.a.kill()
        # Nobody takes writes; reads go on, and none claims to have what is gone.
        self.assertEqual(self.cluster.read("select max(i) from t", token=kept), [(self.next - 1,)])
        self.replace_primary(self.b)
        self.assertEqual(self.cluster.read("select max(i) from t", token=kept), [(self.next - 1,)])
        with self.assertRaises(LostWriteError):  # it was this thread's last write, which is told once
            self.cluster.read("select 1")
        self.cluster.read("select 1")
        with self.assertRaisesRegex(LostWriteError, "lost: the failover from timeline 1"):
            self.cluster.read("select 1", token=lost)
        self.write_and_read(20)

        self.c.follow(self.b)
        self.c.stop()
        self.c.start()
        self.wait_for("c follows", lambda: self.status(self.c)["lag_ms"] == 0)
        self.write_and_read(20)

        self.a.start()  # the former primary, which knows of nothing
        self.wait_for("an alarm", lambda: self.cluster.health()["alarms"])
        with self.assertRaisesRegex(GodwitError, f"two servers are primary: .*{self.a.port}.*{self.b.port}") as caught:
            self.write()
        self.assertEqual(caught.exception.outcome, "not_applied")
        self.a.stop()
        self.wait_for("no alarm", lambda: not self.cluster.health()["alarms"])
        self.write_and_read(5)

    def test_commits_that_only_the_primary_has_outlive_its_restart(self):
        self.write_and_read(5)
        self.stop_following()
        token = self.write().token
        self.a.kill()
        self.a.start()
        self.assertEqual(self.cluster.read("select max(i) from t", token=token), [(self.next,)])
        self.b.follow(self.a)
        self.c.follow(self.a)
        self.wait_for("all have it", lambda: self.cluster.is_synchronized(max_lag=0.5))
        self.write_and_read(20)

    def test_a_commit_that_did_not_wait_for_its_standby_is_no_success(self):
        self.a.configure(synchronous_standby_names="ANY 1 (b, c)")
        self.wait_for("it holds", lambda: self.a.sql("show synchronous_standby_names") != "")
        self.write_and_read(5)
        self.b.freeze()
        self.c.freeze()
        for how in ("pg_cancel_backend", "pg_terminate_backend"):
            with self.subTest(how):
                caught = []

                def write():
                    try:
                        self.write(timeout=20)
                    except GodwitError as error:
                        caught.append(error)

                writer = threading.Thread(target=write)
                writer.start()
                self.wait_for("it waits", lambda h=how: self.a.sql(
                    f"select count({h}(pid)) from pg_stat_activity where wait_event = 'SyncRep'") == "1")
                writer.join()
                self.assertEqual([error.outcome for error in caught], ["unknown"])
        self.b.thaw()
        self.c.thaw()
        self.write_and_read(5)


@unittest.skipUnless(os.environ.get("GODWIT_OWN_NETWORK") and shutil.which("nft"), "needs a network of its own")
class Cuts(Case):
    def cut(self, *rules):
        for line in ("add table ip cut", "add chain ip cut out { type filter hook output priority 0; }",
                     *(f"add rule ip cut out {rule} drop" for rule in rules)):
            subprocess.run(["nft", *line.split()], check=True)
        self.addCleanup(self.mend)

    def mend(self):
        subprocess.run(["nft", "delete", "table", "ip", "cut"], stderr=subprocess.DEVNULL, check=False)

    def test_a_server_that_is_cut_off_is_passed_over(self):
        self.write_and_read(20)
        self.cut(f"tcp dport {self.b.port}", f"tcp sport {self.b.port}")
        begun = time.monotonic()
        self.write_and_read(50)
        self.assertLess(time.monotonic() - begun, 20)
        self.assertEqual(self.status(self.b)["health"], "unhealthy")
        self.mend()
        self.wait_for("it is back", lambda: self.cluster.is_synchronized(max_lag=1))

    def test_a_standby_that_hears_nothing_of_its_primary_lags(self):
        self.a.configure(listen_addresses="127.0.0.1,127.0.0.2")
        self.a.stop()
        self.a.start()
        self.b.configure(primary_conninfo=f"host=127.0.0.2 port={self.a.port} user=postgres application_name=b")
        self.write_and_read(5)
        self.wait_for("b follows", lambda: self.a.sql(
            "select count(*) from pg_stat_replication where application_name = 'b'") == "1" and self.cluster.lag() == 0)
        self.cut("ip daddr 127.0.0.2", "ip saddr 127.0.0.2")
        self.write_and_read(20)
        time.sleep(1)
        self.write_and_read(5)
        self.assertGreater(self.status(self.b)["lag_ms"], 900)
        self.assertEqual(self.status(self.c)["health"], "healthy")
        self.mend()
        self.wait_for("it has caught up", lambda: self.cluster.is_synchronized(max_lag=1))


if __name__ == "__main__":
    unittest.main()
