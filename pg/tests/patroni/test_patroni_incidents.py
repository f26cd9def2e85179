"""The incident record, from real failovers. Each test leaves the shared cluster healthy."""

import itertools
import json
import os
import signal
import subprocess
import urllib.request

import pytest

from lab import ADDRESSES, SCOPE, Lab, value_of
from writer import Writer

pytestmark = [pytest.mark.patroni, pytest.mark.xdist_group("patroni-incidents")]

DAEMONS = ("proxy", "etcd")


@pytest.fixture(scope="module")
def lab():
    with Lab(ttl=20, loop_wait=5, retry_timeout=5, primary_start_timeout=0) as lab:
        lab.start_godwit(*DAEMONS)
        lab.wait_for("the daemons have seen the synchronous standbys",
                     lambda: value_of(lab.range(), "godwit/incidents").get("synchronous_standbys"))
        yield lab


def godwit(lab, *words):
    return subprocess.run([os.environ["GODWIT"], *words, "--config", f"{lab.directory}/proxy.toml"],
                          capture_output=True, text=True, check=False)


def status_at(lab, daemon):
    return json.loads(lab.api(f"/api/v1/postgres/{SCOPE}", daemon)[1])


def wait_for_record(lab, **fields):
    """Returns the latest record, once it has these fields and is the same in every output."""

    def agreed():
        lists = [status_at(lab, daemon)["incidents"] for daemon in DAEMONS]
        lists.append(json.loads(godwit(lab, "status", SCOPE, "--json").stdout)["incidents"])
        lists.append([json.loads(line) for line in godwit(lab, "history", "--json").stdout.splitlines()])
        for record in itertools.chain(*lists):
            del record["when"]  # The text includes the record's age.
        assert all(each == lists[0] for each in lists) and lists[0]
        assert fields.items() <= lists[0][-1].items(), lists[0]
        return lists[0][-1]

    return lab.wait_for(f"a record with {fields}", agreed, 180, interval=1)


def recover(lab):
    lab.recover()
    lab.wait_until_healthy()
    return wait_for_record(lab, state="recent")


def test_a_failover_by_patroni_alone_has_one_record_everywhere_and_after_a_restart(lab):
    with Writer(lab.url("proxy", 5000), clients=1) as writer:
        lab.wait_for("clients write", lambda: len(writer.commits) > 20)
        lab.cut_off("a")  # A silent machine is not provably dead, so its lease expires.
        lab.kill_machine("a")
    record = wait_for_record(lab, id=1, kind="failover", state="open", lossless=True)
    assert not writer.lost(lab.ids())
    assert record["summary"] == f"the primary moved from a to {lab.leader()}"
    assert "The etcd lease of a ended" in record["cause"]
    assert "Start Patroni on a" in record["next_step"]

    status = godwit(lab, "status", SCOPE)
    assert status.returncode == 1
    assert status.stdout.startswith(f"INCIDENT   {SCOPE}: {record['summary']}\n")
    assert f" lost:  {record['lost']}\n" in status.stdout
    lab.wait_for("only symptoms",
                 lambda: {each.get("symptom") for each in status_at(lab, "proxy")["attention"]} == {True})
    assert f'lost="{record["lost"]}"' in lab.api("/metrics")[1]

    lab.start_godwit(*DAEMONS)
    wait_for_record(lab, **{name: record[name] for name in ("id", "began", "cause", "lost")})
    assert recover(lab)["id"] == 1
    lab.wait_for("a healthy status", lambda: godwit(lab, "status", SCOPE).returncode == 0)


def test_a_switchover_loses_nothing(lab):
    lab.wait_for("a switchover", lambda: godwit(lab, "switchover", "--yes").returncode == 0, interval=1)
    lab.wait_until_healthy()
    wait_for_record(lab, id=2, kind="switchover", state="recent", lossless=True)


def test_an_asynchronous_failover_reports_its_loss_and_recovery_point(lab):
    leader = lab.leader()
    lab.dynamic["synchronous_mode"] = False
    request = urllib.request.Request(f"http://{ADDRESSES[leader]}:8008/config",
                                     b'{"synchronous_mode": false}', method="PATCH")
    urllib.request.urlopen(request, timeout=30).close()
    lab.wait_for("asynchronous commits", lambda: not lab.sql(leader, "show synchronous_standby_names"))
    lab.sql(leader, "insert into t values (1)")
    standbys = set("abc") - {leader}
    lab.wait_for("the row", lambda: all(lab.sql(n, "select i from t where i = 1") for n in standbys))
    kept = lab.sql(min(standbys), """select to_char(pg_last_xact_replay_timestamp() at time zone 'UTC',
                                                    'YYYY-MM-DD"T"HH24:MI:SS')""")
    for pid in lab.sql(leader, "select pid from pg_stat_replication").split():
        os.kill(int(pid), signal.SIGSTOP)
    lab.sql(leader, "insert into t values (2)")
    lab.wait_for("the daemons have seen the commit", lambda: all(
        sum(bool(each["lag_bytes"]) for each in status_at(lab, daemon)["servers"]) == 2
        for daemon in DAEMONS))
    lab.kill_machine(leader)

    record = wait_for_record(lab, id=3, kind="failover", state="open", lossless=False)
    assert 2 not in lab.ids()
    assert record["lost"].startswith("At least")
    lab.wait_for("the recovery point", lambda: wait_for_record(lab)["recovery_point"])
    assert wait_for_record(lab)["recovery_point"].startswith(kept)
    assert godwit(lab, "close-incident").stdout == "Incident 3 is closed.\n"
    wait_for_record(lab, id=3, state="recent")
