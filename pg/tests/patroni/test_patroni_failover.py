"""Injects each fault once into a Patroni cluster behind godwit. trials.py repeats and measures."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import trials
from godwit.errors import GodwitError
from godwit.postgres import Cluster
from lab import Lab
from support.wait import DEFAULT_TIMEOUT

pytestmark = pytest.mark.patroni

# The shortest lease that Patroni allows.
SHORT_LEASE = {"ttl": 20, "loop_wait": 5, "retry_timeout": 5}


@pytest.fixture(scope="class")
def lab(request):
    """The cluster that the tests of a class share. Each test must leave the cluster healthy."""
    with Lab(**request.cls.options) as lab:
        lab.start_godwit(*request.cls.godwit_machines)
        yield lab


def check(lab, fault, leader_changes=None, **options):
    """Asserts that no acknowledged id is lost, and that two servers never both acknowledge."""
    try:
        outcome = trials.attempt(lab, fault, **options)
    finally:
        lab.recover()
    assert (outcome.lost, outcome.by_two) == ([], []), lab.logs()
    assert leader_changes in (None, outcome.has_moved), lab.logs()


@pytest.mark.xdist_group("patroni-proof")
class TestProofOfDeath:
    """The lease lasts an hour, so a failover shows that godwit proved the leader dead."""

    options = {"ttl": 3600}
    godwit_machines = ["proxy"]

    def test_dead_machine_is_replaced(self, lab):
        check(lab, trials.kill_machine, leader_changes=True)

    def test_dead_postgres_with_a_live_patroni_is_recovered(self, lab):
        check(lab, trials.kill_postgres)

    def test_silent_machine_is_replaced_after_fencing(self, lab):
        lab.start_godwit("proxy", fence_command=trials.fence_command(lab))
        try:
            check(lab, trials.silence_machine, leader_changes=True)
        finally:
            lab.start_godwit("proxy")

    def test_refused_connections_cause_no_failover(self, lab):
        check(lab, trials.refuse_new_connections, leader_changes=False)

    def test_stall_causes_no_failover(self, lab):
        check(lab, trials.stall, leader_changes=False)

    def test_leader_with_local_commits_restarts_and_keeps_them(self, lab):
        leader = lab.leader()
        lab.sql(leader, "alter system set synchronous_commit = local")
        lab.sql(leader, "select pg_reload_conf()")
        try:
            check(lab, trials.crash_with_lagging_standbys, leader_changes=False)
        finally:
            lab.sql(leader, "alter system reset synchronous_commit")
            lab.sql(leader, "select pg_reload_conf()")


@pytest.mark.xdist_group("patroni-lease")
class TestLeaseExpiry:
    """A silent leader is not provably dead, so these faults last until its lease expires.

    Clients write on both sides of each partition.
    """

    options = SHORT_LEASE
    godwit_machines = ["proxy", "a", "b", "c"]

    def test_clients_continue_without_etcd(self, lab):
        check(lab, trials.lose_etcd, leader_changes=False, seconds=25)

    def test_partitioned_leader_stops_acknowledging(self, lab):
        check(lab, trials.cut_off_leader, leader_changes=True)

    def test_leader_partitioned_with_one_standby(self, lab):
        check(lab, trials.cut_off_leader_with_standby)

    def test_leader_partitioned_from_etcd_only(self, lab):
        check(lab, trials.cut_off_leader_from_etcd)

    def test_former_leader_with_a_frozen_patroni_gets_no_clients(self, lab):
        check(lab, trials.freeze_patroni, leader_changes=True)


@pytest.mark.xdist_group("patroni-asynchronous")
class TestAsynchronousReplication:
    """Without synchronous standbys, only the proxy keeps a former leader from acknowledging."""

    options = {**SHORT_LEASE, "synchronous": "off"}
    godwit_machines = ["proxy"]

    def test_former_leader_with_a_frozen_patroni_gets_no_clients(self, lab):
        check(lab, trials.freeze_patroni, leader_changes=True)

    def test_crashed_leader_restarts_and_keeps_commits_that_no_standby_has(self, lab):
        check(lab, trials.crash_with_lagging_standbys, leader_changes=False)

    def test_resumed_proxy_forwards_nothing_to_the_former_leader(self, lab):
        check(lab, trials.freeze_proxy, leader_changes=True)


def test_commit_without_a_standby_has_an_unknown_outcome():
    """`godwit.postgres` connects directly to the servers."""
    waiting = "from pg_stat_activity where wait_event = 'SyncRep'"
    with Lab() as lab, Cluster(*(lab.url(name) for name in "abc")) as cluster:
        cluster.write("insert into t values (1)")
        interruptions = [
            lambda: lab.sql("a", f"select pg_cancel_backend(pid) {waiting}"),
            lambda: lab.kill_postgres("a"),
        ]
        for row, interrupt in enumerate(interruptions, 2):
            lab.cut_off("a")
            with ThreadPoolExecutor() as pool:
                write = pool.submit(
                    cluster.write, "insert into t values (%s)", (row,), timeout=DEFAULT_TIMEOUT
                )
                lab.wait_for(
                    "the commit waits", lambda: lab.sql("a", f"select count(*) {waiting}") == "1"
                )
                interrupt()
            with pytest.raises(GodwitError) as caught:
                write.result()
            assert caught.value.outcome == "unknown"
            lab.recover()
            lab.wait_until_healthy()
