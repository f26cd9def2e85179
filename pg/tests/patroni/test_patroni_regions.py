"""Follows pg/docs/regions.md on six machines, while pools in the second region read."""

import contextlib
import ctypes
import itertools
import json
import os
import re
import shlex
import signal
import threading
import time

import pytest

from empty_machines import DOCS, commands_of, empty_site
from godwit.errors import GodwitError
from godwit.postgres import ReplicaPool
from lab import Lab
from support.wait import eventually

pytestmark = pytest.mark.patroni

FIRST = {name: f"10.7.0.{number}" for number, name in enumerate("abc", 1)}
SECOND = {name: f"10.7.1.{number}" for number, name in enumerate("def", 1)}
MAX_LAG = 5
POLL_AGE = 1  # The pool acts on polls, which may be this old.


class Clients:
    """A writer, and readers on the machine d that record how stale each read is."""

    def __init__(self, site):
        self.site = site
        self.login = f"user=postgres passfile={site.directory}/a.etc/godwit/orders.secrets"
        self.ids = itertools.count(1)
        self.commits = {}  # From each id that a current read must see to its time of commit.
        self.served, self.refused, self.stale = {}, {}, []

    @contextlib.contextmanager
    def repeating(self, machine, connect, step):
        """Calls `step` with the result of `connect` in a thread on the machine's network."""
        is_over = threading.Event()

        def run():
            with open(f"/proc/{self.site.machines[machine].holder.pid}/ns/net", "rb") as network:
                assert ctypes.CDLL(None).setns(network.fileno(), 0) == 0
            with contextlib.closing(connect()) as client:
                while not is_over.wait(0.2):
                    step(client)

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()

    def writing(self, machine):
        import psycopg2  # Imported late, so that pytest can collect the tests without it.

        def write(session):
            number = next(self.ids)
            with session, session.cursor() as cursor:
                cursor.execute("insert into t values (%s)", (number,))
            self.commits[number] = time.monotonic()

        url = f"host={self.site.machines[machine].address} port=5000 {self.login}"
        return self.repeating(machine, lambda: psycopg2.connect(url), write)

    def reading(self, name, addresses):
        self.served[name] = self.refused[name] = 0

        def read(cluster):
            due = time.monotonic() - MAX_LAG - POLL_AGE
            needed = max((n for n, at in list(self.commits.items()) if at < due), default=0)
            try:
                [(seen, server)] = cluster.read(
                    "select coalesce(max(i), 0), host(inet_server_addr()) from t", timeout=1)
            except GodwitError:
                self.refused[name] += 1
                return
            self.served[name] += 1
            if seen < needed:
                self.stale.append((name, server, seen, needed))

        url = f"host={','.join(addresses)} {self.login}"
        return self.repeating("d", lambda: ReplicaPool([url], max_lag=MAX_LAG).cluster, read)

    def wait_for_more(self, counts, more):
        before = dict(counts)
        eventually(lambda: all(counts[name] >= before[name] + more for name in counts), timeout=120)


def run_all(site, machines, commands, **options):
    for name in machines:
        for command in commands:
            site.shell(name, command, **options)


def wait_for_status(site, machine, command, condition=lambda status: True, code=0):
    """Waits until `godwit-pg status` exits with `code` and meets the condition."""
    def check():
        output = site.shell(machine, f"{command} --json 2>/dev/null; echo $?", code=None)
        *status, exit_code = output.splitlines()
        assert exit_code == str(code) and condition(json.loads(status[0])), output + site.logs()
        return json.loads(status[0])

    return eventually(check, timeout=300, interval=2)


def all_healthy(status):
    return [each["health"] for each in status["servers"]] == ["healthy"] * 3


def latest_is(kind):
    return lambda status: [each["kind"] for each in status["incidents"][-1:]] == [kind]


def set_up_both_regions(site):
    run_all(site, site.machines, commands_of("failover.md", 1))
    run_all(site, "a", commands_of("failover.md", 2))
    secrets = site.shell("a", "cat /etc/godwit/orders.secrets")
    run_all(site, "bc", commands_of("failover.md", 3) + commands_of("failover.md", 2), stdin=secrets)
    site.wait_for_standbys()
    run_all(site, FIRST, commands_of("failover.md", 4)[:1])

    *admit, add_slot = commands_of("regions.md", 1)
    run_all(site, FIRST, admit)
    site.shell("a", add_slot)
    *set_up, status = commands_of("regions.md", 2)
    assert "copy the other region's secrets" in site.shell("d", set_up[1], code=4)
    run_all(site, SECOND, set_up, stdin=secrets)
    return wait_for_status(site, "d", status, all_healthy)


def check_the_standby_cluster(site, status):
    assert sorted(each["upstream"][:6] for each in status["servers"]) == ["10.7.0", "10.7.1", "10.7.1"]
    eventually(lambda: "All is well" in site.godwit("d", "daemon", "status"), interval=2)
    checks = json.loads(site.godwit("d", "doctor", "orders-dr", "--json"))["checks"]
    assert {each["severity"] for each in checks if each["id"] == "keepalive"} == {"ok"}
    assert 'slot="other_region"' in site.shell("a", "curl -s 127.0.0.1:7432/metrics")
    example = re.search("```python\n(.*?)```", (DOCS / "regions.md").read_text(), re.DOTALL)[1]
    python = f"PYTHONPATH={os.environ['PYTHONPATH']} PGPASSFILE=/etc/godwit/orders-dr.secrets python3"
    assert site.shell("d", f"{python} -B", stdin=example.replace("10.0.", "10.7.")) == "[(True,)]\n"


def test_no_read_exceeds_max_lag_while_the_first_region_is_lost_and_returns():
    with empty_site(FIRST | SECOND) as site, contextlib.ExitStack() as stack:
        clients = Clients(site)

        def sql(machine, text, port=5000, code=0):
            url = f"host={site.machines[machine].address} port={port} {clients.login}"
            return site.shell(machine, shlex.join(["psql", url, "-qAtXc", text]), code).strip()

        check_the_standby_cluster(site, set_up_both_regions(site))
        eventually(lambda: site.godwit("a", "switchover", "--yes"), interval=2)
        sql("a", "create table t (i int primary key)")
        eventually(lambda: sql("d", "select count(*) from t"), interval=1)
        stack.enter_context(clients.reading("second region", SECOND.values()))
        stack.enter_context(clients.reading("both regions", (FIRST | SECOND).values()))

        # The link fails silently, and the first region keeps committing.
        promote, second_status = commands_of("regions.md", 4)
        with clients.writing("a"):
            clients.wait_for_more(clients.served, 20)
            Lab.block("ip saddr 10.7.0.0/24 ip daddr 10.7.1.0/24 drop",
                      "ip saddr 10.7.1.0/24 ip daddr 10.7.0.0/24 drop")
            clients.wait_for_more(clients.refused, 5)
            wait_for_status(site, "d", second_status, latest_is("upstream_lost"), code=1)
            assert site.godwit("d", "daemon", "status", code=1).count(" do: ") == 1
            assert "no leader" in sql("d", "select 1", port=5001, code=2)
        clients.commits.clear()  # The promotion gives up the commits that are missing.
        site.shell("d", promote)
        status = wait_for_status(site, "d", second_status, latest_is("promotion"), code=1)
        assert [each["lossless"] for each in status["incidents"] if each["state"] == "open"] == [False]

        # The first region returns with its primary and its diverged standbys.
        follow, first_status, close = commands_of("regions.md", 5)
        with clients.writing("d"):
            clients.wait_for_more(clients.served, 40)
            Lab.heal()
            clients.wait_for_more(clients.served, 40)
            site.shell("a", follow)
            wait_for_status(site, "a", first_status,
                            lambda status: all_healthy(status) and not status["primary"])
            site.shell("d", close)
            clients.wait_for_more(clients.served, 20)
        rows = sql("d", "select count(*), max(i) from t")

        eventually(lambda: sql("a", "select count(*), max(i) from t") == rows, interval=1)
        demote, promote, close = commands_of("regions.md", 6)
        site.shell("d", demote)
        wait_for_status(site, "d", second_status, lambda status: not status["primary"], code=1)
        site.shell("a", promote)
        wait_for_status(site, "a", first_status, latest_is("promotion"), code=1)
        assert sql("a", "select count(*), max(i) from t") == rows
        with clients.writing("a"):
            wait_for_status(site, "d", second_status, all_healthy)
            clients.wait_for_more(clients.served, 40)
        site.shell("a", close)
        wait_for_status(site, "a", first_status, all_healthy)
        assert clients.stale == []

        # The first region loses power, and begins the second region's timeline when it returns.
        for name, program in itertools.product(FIRST, ("patroni", "postgres")):
            site.machines[name].send(signal.SIGKILL, program)
        site.shell("d", commands_of("regions.md", 4)[0])
        second = wait_for_status(site, "d", second_status, latest_is("promotion"), code=1)
        *wipe, remove, start = commands_of("regions.md", 7)
        with clients.writing("d"):
            clients.wait_for_more(clients.served, 40)
            run_all(site, FIRST, [start])
            first = wait_for_status(site, "a", first_status, all_healthy)
            assert first["servers"][0]["timeline"] >= second["servers"][0]["timeline"]
            run_all(site, FIRST, wipe)
            site.shell("a", remove, stdin="orders\nYes I am aware\n")
            run_all(site, FIRST, [start])
            wait_for_status(site, "a", first_status,
                            lambda status: all_healthy(status) and not status["primary"])
            clients.wait_for_more(clients.served, 20)
        assert clients.stale == []
