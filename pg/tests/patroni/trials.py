"""Faults of a Patroni cluster, and measurements of their effect on clients.

Under run.sh, `trials.py FAULT [COUNT] [OPTION]...` injects a fault COUNT times while clients write
through godwit, or through HAProxy with `--with haproxy`. FAULT is a function in this file. Prints
each trial and then the clients' waiting times. Exits with 1 if an acknowledged id is lost, or if
two servers acknowledged writes concurrently.
"""

import argparse
import os
import random
import signal
import subprocess
import sys
import time
from dataclasses import dataclass

from lab import ADDRESSES, SCOPE, Lab
from writer import Writer

# Faults. A sleep here is the duration of the fault. attempt() recovers the cluster afterwards.


def kill_machine(lab, leader, _):
    """Kills Patroni and PostgreSQL together. The machine's address then refuses connections."""
    lab.kill_machine(leader)


def kill_postgres(lab, leader, _):
    """Kills only PostgreSQL. Patroni survives and reports the failure."""
    lab.kill_postgres(leader)


def crash_with_lagging_standbys(lab, leader, writer):
    """Kills PostgreSQL after 100 commits that no standby has. Needs asynchronous commits."""
    for pid in lab.sql(leader, "select pid from pg_stat_replication").split():
        os.kill(int(pid), signal.SIGSTOP)
    before = len(writer.commits)
    lab.wait_for("100 commits", lambda: len(writer.commits) > before + 100)
    lab.freeze(leader, "postgres")
    lab.kill_postgres(leader)


def refuse_new_connections(lab, leader, writer, seconds=5):
    lab.refuse_new_connections(leader)
    time.sleep(seconds)
    wait_for_commit(lab, writer)
    lab.heal()


def stall(lab, leader, _):
    """Suspends the whole machine for up to five seconds."""
    lab.freeze(leader)
    time.sleep(random.uniform(0.1, 5))
    lab.thaw(leader)


def lose_etcd(lab, _, writer, seconds=60):
    """Suspends etcd. Patroni's failsafe mode keeps the leader, and clients continue to write."""
    lab.freeze("etcd")
    time.sleep(seconds)
    wait_for_commit(lab, writer)
    lab.thaw("etcd")


def silence_machine(lab, leader, _):
    """Partitions the leader, and kills it when godwit runs `fence_command`."""
    lab.cut_off(leader)
    lab.wait_for("a request to fence it", lambda: os.path.exists(f"{lab.directory}/fence"))
    lab.kill_machine(leader)
    open(f"{lab.directory}/fenced", "w").close()


def fence_command(lab):
    """Returns a fence command that exits once `silence_machine` has killed the machine."""
    request, done = f"{lab.directory}/fence", f"{lab.directory}/fenced"
    return f"touch {request}; until test -e {done}; do sleep 0.02; done; true"


def cut_off_leader(lab, leader, _):
    lab.cut_off(leader)
    wait_for_another(lab, leader)


def cut_off_leader_with_standby(lab, leader, _):
    """Partitions the leader and one standby from etcd and from the other standby.

    Neither side can lead: the leader has no etcd, and the other standby has no quorum.
    """
    lab.cut_off(leader, next(name for name in "abc" if name != leader))
    time.sleep(lab.dynamic["ttl"] + 5)
    lab.heal()


def cut_off_leader_from_etcd(lab, leader, _):
    """Partitions the leader from etcd only. Patroni's failsafe mode keeps the leader."""
    lab.cut_off(leader, of=["etcd"])
    time.sleep(lab.dynamic["ttl"] + 5)
    lab.heal()


def freeze_patroni(lab, leader, _):
    """Suspends Patroni on the leader, whose PostgreSQL accepts writes throughout the failover."""
    lab.freeze(leader, "patroni")
    wait_for_another(lab, leader)


def freeze_proxy(lab, leader, _):
    """Suspends the proxy until after a failover, while the former leader still accepts writes."""
    lab.freeze("proxy")
    lab.freeze(leader, "patroni")
    wait_for_another(lab, leader)
    lab.thaw("proxy")


def switch_over(lab, *_):
    """Runs `godwit-pg switchover` on a leader that has settled. Patroni chooses the successor."""
    time.sleep(15)
    done = subprocess.run(
        [
            os.environ["GODWIT"],
            "switchover",
            "--etcd",
            f"http://{ADDRESSES['etcd']}:2379",
            "--scope",
            SCOPE,
            "--yes",
        ],
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr


def wait_for_commit(lab, writer):
    """Waits for a commit that begins after this call, and returns the commit."""
    now = time.monotonic()
    return lab.wait_for("a commit", lambda: writer.first_after(now))


def wait_for_another(lab, leader):
    lab.wait_for(
        "another leader", lambda: lab.leader() not in ("", leader), 60 + 3 * lab.dynamic["ttl"]
    )


@dataclass
class Outcome:
    """What the clients observed during one trial."""

    seconds: float  # time from the end of the fault to the first commit that began after it
    pause: float  # the longest time without a commit
    lost: list  # acknowledged ids that are gone
    by_two: list  # commits that a former leader acknowledged after its successor's first commit
    has_moved: bool  # the leader has changed
    broken: int  # transactions that failed after they were sent
    refused: int  # transactions that failed because no server accepted the session
    rate: float  # commits per second, excluding the pause

    def __str__(self):
        return (
            f"{self.seconds:.2f} s, longest pause {self.pause:.2f} s, {len(self.lost)} lost, "
            f"{len(self.by_two)} by two, {self.broken} broken, {self.refused} refused, "
            f"{self.rate:.0f} commits/s, "
            f"{'another leader' if self.has_moved else 'the same leader'}"
        )


def attempt(lab, fault, clients=4, **options):
    """Injects a fault while clients write, and returns the Outcome.

    Clients use the machine `proxy`, and also the leader's machine if godwit runs there.
    """
    leader = lab.leader()
    ports = {"proxy", *({leader} & lab.nodes.keys())}
    with Writer(*(lab.url(name, 5000) for name in ports), clients=clients) as writer:
        lab.wait_for("clients write", lambda: len(writer.commits) > 100)
        fault(lab, leader, writer, **options)
        done = time.monotonic()
        seconds = wait_for_commit(lab, writer).acknowledged - done
        lab.recover()
        lab.wait_until_healthy()
    return Outcome(
        seconds,
        writer.longest_pause(),
        writer.lost(lab.ids()),
        writer.by_two_servers(),
        lab.leader() != leader,
        len(writer.broken),
        len(writer.refused),
        writer.rate(),
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fault")
    parser.add_argument("count", type=int, nargs="?", default=1)
    parser.add_argument("--with", dest="proxy", choices=["godwit", "haproxy"], default="godwit")
    parser.add_argument("--version", type=int, default=4)
    parser.add_argument("--synchronous", default="quorum")
    parser.add_argument("--ttl", type=int, default=30)
    parser.add_argument("--clients", type=int, default=4)
    options = parser.parse_args()
    outcomes = []
    with Lab(options.version, options.synchronous, durable=True, ttl=options.ttl) as lab:
        if options.proxy == "haproxy":
            lab.start_haproxy()
        else:
            # For partitions and freezes, also run godwit on each member, so that clients write on
            # both sides of the fault.
            lab.start_godwit(
                "proxy", *("abc" if options.fault.startswith(("cut_off", "freeze")) else "")
            )
        for number in range(1, options.count + 1):
            outcomes.append(attempt(lab, globals()[options.fault], options.clients))
            print(f"{options.fault} {number}: {outcomes[-1]}", flush=True)
    seconds = sorted(each.seconds for each in outcomes)
    lost, by_two = (
        sum(len(getattr(each, what)) for each in outcomes) for what in ("lost", "by_two")
    )
    print(
        f"{options.fault} with {options.proxy}, {len(outcomes)} times: "
        f"p50 {percentile(seconds, 50):.2f} s, "
        f"p99 {percentile(seconds, 99):.2f} s, "
        f"longest pause {max(each.pause for each in outcomes):.2f} s, "
        f"{lost} lost, {by_two} by two, {sum(each.refused for each in outcomes)} refused, "
        f"{sum(each.has_moved for each in outcomes)} times another leader"
    )
    return 1 if lost or by_two else 0


def percentile(ordered, percent):
    return ordered[min(len(ordered) - 1, len(ordered) * percent // 100)]


if __name__ == "__main__":
    sys.exit(main())
