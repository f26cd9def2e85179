"""A cluster that Patroni manages, behind godwit: each fault once. trials.py does them often, and measures.

run.sh BUILD runs it.
"""
import threading
import unittest

from godwit.errors import GodwitError
from godwit.postgres import Cluster

import trials
from lab import Lab


class Case(unittest.TestCase):
    """Tests of a class share a cluster, which each leaves healthy."""

    options = {}
    nodes = ["proxy"]  # where godwit runs

    @classmethod
    def setUpClass(cls):
        cls.lab = cls.enterClassContext(Lab(**cls.options))
        cls.lab.start_godwit(*cls.nodes)

    def attempt(self, fault, moves=None, **options):
        """No acknowledged id is lost, and never do two servers acknowledge. `moves`: another one leads."""
        self.addCleanup(self.lab.recover)
        outcome = trials.attempt(self.lab, fault, **options)
        self.assertEqual((outcome.lost, outcome.by_two), ([], []), self.lab.logs())
        self.assertIn(moves, (None, outcome.has_moved), self.lab.logs())


class Proof(Case):
    """The leader's lease lasts an hour: whoever takes over sooner does it on proof."""

    options = {"ttl": 3600}

    def test_a_dead_machine_is_replaced(self):
        self.attempt(trials.kill_machine, moves=True)

    def test_a_dead_server_beside_a_living_patroni_is_replaced(self):
        self.attempt(trials.kill_postgres)

    def test_a_silent_machine_is_replaced_when_it_is_fenced(self):
        self.addCleanup(self.lab.start_godwit, "proxy")
        self.lab.start_godwit("proxy", fence_command=trials.fence_command(self.lab))
        self.attempt(trials.silence_machine, moves=True)

    def test_a_firewall_that_refuses_connections_proves_nothing(self):
        self.attempt(trials.refuse_new_connections, moves=False)

    def test_a_stall_proves_nothing(self):
        self.attempt(trials.stall, moves=False)


class Lease(Case):
    """Silence proves nothing, so that these last as long as the lease: the shortest that Patroni allows.
    Clients write on both sides of a cut."""

    options = {"ttl": 20, "loop_wait": 5, "retry_timeout": 5}
    nodes = ["proxy", "a", "b", "c"]

    def test_clients_go_on_without_etcd(self):
        self.attempt(trials.lose_etcd, moves=False, seconds=25)

    def test_a_leader_that_is_cut_off_does_not_acknowledge_beside_the_next_one(self):
        self.attempt(trials.cut_off_leader, moves=True)

    def test_a_leader_that_is_cut_off_with_one_standby(self):
        self.attempt(trials.cut_off_leader_with_standby)

    def test_a_leader_that_is_cut_off_from_etcd_only(self):
        self.attempt(trials.cut_off_leader_from_etcd)

    def test_a_former_leader_whose_patroni_stands_still_gets_no_clients(self):
        self.attempt(trials.freeze_patroni, moves=True)


class Asynchronous(Case):
    """Only the proxy keeps a former leader from acknowledging."""

    options = {**Lease.options, "synchronous": "off"}

    def test_a_former_leader_whose_patroni_stands_still_gets_no_clients(self):
        self.attempt(trials.freeze_patroni, moves=True)

    def test_a_proxy_that_wakes_forwards_nothing_to_a_former_leader(self):
        self.attempt(trials.freeze_proxy, moves=True)


class Pool(unittest.TestCase):
    """`godwit.postgres` with the servers themselves."""

    def test_a_commit_that_no_standby_has_is_no_success(self):
        with Lab() as lab, Cluster(*(lab.url(name) for name in "abc")) as cluster:
            cluster.write("insert into t values (1)")
            for number, end in enumerate([
                    lambda: lab.sql("a", "select pg_cancel_backend(pid) from pg_stat_activity"
                                         " where wait_event = 'SyncRep'"),
                    lambda: lab.kill_postgres("a")], 2):
                with self.subTest(number):
                    lab.cut_off("a")
                    outcomes = []

                    def write(row=number, into=outcomes):
                        try:
                            cluster.write("insert into t values (%s)", (row,), timeout=30)
                            into.append("success")
                        except GodwitError as error:
                            into.append(error.outcome)

                    writer = threading.Thread(target=write)
                    writer.start()
                    lab.wait_for("it waits for a standby", lambda: lab.sql(
                        "a", "select count(*) from pg_stat_activity where wait_event = 'SyncRep'") == "1")
                    end()
                    writer.join()
                    self.assertEqual(outcomes, ["unknown"])
                    lab.recover()
                    lab.wait_until_healthy()


if __name__ == "__main__":
    unittest.main()
