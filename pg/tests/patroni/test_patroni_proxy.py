"""The proxy of a Patroni cluster whose members, ports and network change while godwit runs."""

import contextlib
import os
import signal
import subprocess
import time

import pytest

from lab import ADDRESSES, ROUTER, SCOPE, Lab, encode
from support.postgres import Servers

pytestmark = [pytest.mark.patroni, pytest.mark.xdist_group("patroni-proxy")]

ONLY_A = [f"host={ADDRESSES['a']} user=postgres"]


@pytest.fixture(scope="module")
def lab():
    """A cluster with Patroni's default settings. `a` stays the leader."""
    with Lab(synchronous="off", failsafe=False) as lab:
        yield lab


def connect(lab, port):
    import psycopg2  # Imported late, so that pytest can collect the tests without it.

    return contextlib.closing(psycopg2.connect(lab.url("proxy", port)))


def wait_for_readers(lab, names):
    """Waits until exactly these members serve the read-only port."""
    def readers():
        return {lab.sql("proxy", "select inet_server_addr()", 5001) for _ in range(4)}

    lab.wait_for(f"readers use {names}", lambda: readers() == {ADDRESSES[name] for name in names})


@contextlib.contextmanager
def suspended(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def test_a_member_that_the_config_lacks_serves_reads_until_it_lags(lab):
    lab.start_godwit("proxy", servers=ONLY_A)
    wait_for_readers(lab, "bc")
    replay = lab.sql("c", "select pid from pg_stat_activity where backend_type = 'startup'")
    with suspended(int(replay)):
        lab.sql("a", "insert into t values (1)")
        wait_for_readers(lab, "b")
    wait_for_readers(lab, "bc")


def test_a_daemon_that_starts_before_the_cluster_and_on_a_busy_port_serves_later(lab):
    lab.start_godwit("proxy", scope="later", wait=False)
    lab.wait_for("a report", lambda: "no Patroni members" in lab.api("/api/v1/doctor")[1])
    for name, key in lab.range().items():
        lab.etcd("kv/put", key=encode(f"/service/later/{name}"), value=key["value"],
                 lease=key.get("lease", 0))
    lab.wait_for("the proxy serves", lambda: lab.sql("proxy", "select 1", 5000))

    machine = lab.machines["proxy"]
    machine.send(signal.SIGKILL)
    lab.wait_for("the port is free", lambda: not machine.processes())
    listen = "import socket, time; s = socket.create_server(('', 5000)); print(); time.sleep(999)"
    with subprocess.Popen([*machine.inside(), "python3", "-uc", listen],
                          stdout=subprocess.PIPE) as squatter:
        squatter.stdout.readline()
        lab.start_godwit("proxy", wait=False)
        lab.wait_for("a report", lambda: "cannot listen" in lab.api("/api/v1/doctor")[1])
        assert lab.api("/readyz")[0] == 503
        assert f'godwit_postgres_served{{cluster="{SCOPE}"}} 0' in lab.api("/metrics")[1]
        squatter.kill()
    lab.wait_for("the proxy serves", lambda: lab.sql("proxy", "select 1", 5000))
    assert lab.api("/readyz")[0] == 200


@pytest.fixture
def stranger():
    """A stopped server of another cluster, which the proxy can reach once the server runs."""
    with Servers("a", segment_mb=2) as other:  # The segment size selects a template of its own.
        other["a"].stop()
        other["a"].configure(listen_addresses=ROUTER)
        with open(f"{other['a'].directory}/pg_hba.conf", "a") as file:
            file.write("host all all all trust\n")
        yield other["a"]


def address_of(server):
    return f"host={ROUTER} port={server.port} user=postgres"


def wait_until_refused(lab):
    """Waits until the proxy reports a wrong cluster, and checks that it routes no client."""
    lab.wait_for("a report", lambda: "wrong_cluster" in lab.api("/readyz")[1])
    for port in (5000, 5001):
        with pytest.raises(OSError, match="no leader"):
            lab.sql("proxy", "select 1", port)


def test_a_scope_of_another_cluster_than_the_servers_gets_no_clients(lab, stranger):
    stranger.start(wait=False)
    lab.wait_for("the server runs", lambda: subprocess.check_output(["pg_isready", "-d", address_of(stranger)]))
    lab.start_godwit("proxy", servers=[address_of(stranger)], leader_timeout="1s", wait=False)
    wait_until_refused(lab)
    stranger.stop()
    lab.wait_for("the server counts as down", lambda: "onnection refused" in lab.api("/api/v1/doctor")[1])
    wait_until_refused(lab)


def test_a_server_of_another_cluster_that_starts_late_ends_the_routing(lab, stranger):
    lab.start_godwit("proxy", servers=[address_of(stranger)], leader_timeout="1s", wait=False)
    lab.wait_for("the proxy serves", lambda: lab.sql("proxy", "select 1", 5000))
    stranger.start(wait=False)
    wait_until_refused(lab)


def test_a_frozen_postmaster_is_reported(lab):
    lab.start_godwit("proxy")
    with open(f"{lab.data('a')}/postmaster.pid") as file, suspended(int(file.readline())):
        lab.wait_for("/readyz fails", lambda: lab.api("/readyz")[0] == 503)
        assert "does not respond to new connections" in lab.api("/api/v1/doctor")[1]
        assert f'godwit_postgres_writable{{cluster="{SCOPE}"}} 0' in lab.api("/metrics")[1]
    lab.wait_for("/readyz recovers", lambda: lab.api("/readyz")[0] == 200)


def test_a_network_gap_of_ten_seconds_cuts_no_session(lab):
    lab.start_godwit("proxy")
    time.sleep(12)  # godwit suspects a crash only when a long-lived connection closes.
    with connect(lab, 5000) as session:
        lab.cut_off("proxy")
        time.sleep(10)
        lab.heal()
        session.cursor().execute("select 1")


def test_the_tags_noloadbalance_and_nofailover_are_obeyed(lab):
    lab.start_godwit("proxy")
    lab.machines["b"].send(signal.SIGKILL, "patroni")
    lab.wait_for("Patroni has ended", lambda: not lab.machines["b"].processes("patroni"))
    lab.start_patroni("b", noloadbalance=True, nofailover=True)
    wait_for_readers(lab, "c")
    switchover = [os.environ["GODWIT"], "switchover", "--to", "b", "--config",
                  f"{lab.directory}/proxy.toml"]
    lab.wait_for("a refusal", lambda: "has the tag nofailover" in subprocess.run(
        switchover, capture_output=True, text=True, check=False).stderr)


def test_sessions_continue_while_patroni_is_paused_and_stopped(lab):
    """Runs last, because it leaves the cluster without Patroni."""
    lab.start_godwit("proxy")
    subprocess.run([os.environ["GODWIT"], "pause", "--config", f"{lab.directory}/proxy.toml"],
                   check=True)
    lab.wait_for("the pause", lambda: '"failover_paused":true' in lab.api("/api/v1/postgres")[1])
    with connect(lab, 5000) as session:
        for name in "abc":
            lab.machines[name].send(signal.SIGKILL, "patroni")
        for lease in {key["lease"] for key in lab.range().values() if "lease" in key}:
            lab.etcd("lease/revoke", ID=lease)  # Saves waiting for the expiry.
        for _ in range(10):  # Longer than the four seconds for which an old report counts.
            session.cursor().execute("select 1")
            time.sleep(0.5)
    assert lab.sql("proxy", "select inet_server_addr()", 5000) == ADDRESSES["a"]
    lab.start_godwit("proxy")  # A new daemon has never seen the members.
    assert lab.sql("proxy", "select inet_server_addr()", 5000) == ADDRESSES["a"]
