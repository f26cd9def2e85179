"""What goes wrong with a cluster, and what its clients see of it.

trials.py FAULT [COUNT] [--with haproxy] [--version 3] [--synchronous off] [--ttl SECONDS] [--clients N]: does it COUNT
times while clients write through godwit, or through HAProxy, which leaves all else to Patroni. Prints each
trial, then how long clients waited; exits 1 when an acknowledged id is gone, or two servers acknowledged at
once. FAULT is a function of this file. run.sh runs this.
"""
import argparse
import os
import random
import subprocess
import sys
import time
from dataclasses import dataclass

from lab import ADDRESSES, SCOPE, Lab
from writer import Writer

# Faults. Each returns when it is done, and what it leaves behind is recovered from afterwards.


def kill_machine(lab, leader, _):
    """Agent and server at once; the machine's address refuses connections."""
    lab.kill_machine(leader)


def kill_postgres(lab, leader, _):
    """Patroni lives, and says so."""
    lab.kill_postgres(leader)


def refuse_new_connections(lab, leader, writer, seconds=5):
    lab.refuse_new_connections(leader)
    time.sleep(seconds)
    wait_for_commit(lab, writer)
    lab.heal()


def stall(lab, leader, _):
    """The whole machine stands still for a while."""
    lab.freeze(leader)
    time.sleep(random.uniform(0.1, 5))
    lab.thaw(leader)


def lose_etcd(lab, _, writer, seconds=60):
    """Patroni's failsafe mode keeps the leader, and clients go on."""
    lab.freeze("etcd")
    time.sleep(seconds)
    wait_for_commit(lab, writer)
    lab.thaw("etcd")


def silence_machine(lab, leader, _):
    """Whoever asks its power switch (`fence_command`) may know that it is dead."""
    lab.cut_off(leader)
    lab.wait_for("a request to fence it", lambda: os.path.exists(f"{lab.directory}/fence"))
    lab.kill_machine(leader)
    open(f"{lab.directory}/fenced", "w").close()


def fence_command(lab):
    """Returns when `silence_machine` has killed the machine."""
    return f"touch {lab.directory}/fence; until test -e {lab.directory}/fenced; do sleep 0.02; done; true"


def cut_off_leader(lab, leader, _):
    lab.cut_off(leader)
    wait_for_another(lab, leader)


def cut_off_leader_with_standby(lab, leader, _):
    """Neither side may lead: the leader has no etcd, and the other standby no second one to ask."""
    lab.cut_off(leader, next(name for name in "abc" if name != leader))
    time.sleep(lab.dynamic["ttl"] + 5)
    lab.heal()


def cut_off_leader_from_etcd(lab, leader, _):
    """All members still reach each other, so that Patroni's failsafe mode keeps the leader."""
    lab.cut_off(leader, of=["etcd"])
    time.sleep(lab.dynamic["ttl"] + 5)
    lab.heal()


def freeze_patroni(lab, leader, _):
    """Its PostgreSQL goes on as if it led, while another one is promoted."""
    lab.freeze(leader, "patroni")
    wait_for_another(lab, leader)


def freeze_proxy(lab, leader, _):
    """It wakes when its leader leads no more, but takes writes as ever."""
    lab.freeze("proxy")
    lab.freeze(leader, "patroni")
    wait_for_another(lab, leader)
    lab.thaw("proxy")


def switch_over(lab, *_):
    """`godwit pg switchover`, which lets Patroni choose. The leader is no new one."""
    time.sleep(15)
    done = subprocess.run([os.environ["GODWIT"], "pg", "switchover", "--etcd", f"http://{ADDRESSES['etcd']}:2379",
                           "--scope", SCOPE, "--yes"], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def wait_for_commit(lab, writer):
    """Returns the first that begins from now on."""
    now = time.monotonic()
    return lab.wait_for("a commit", lambda: writer.first_after(now))


def wait_for_another(lab, leader):
    lab.wait_for("another leader", lambda: lab.leader() not in ("", leader),
                 60 + 3 * lab.dynamic["ttl"])


@dataclass
class Outcome:
    """What clients have seen."""

    seconds: float  # from the end of the fault to the first commit that began after it
    pause: float    # the longest time without a commit
    lost: list      # acknowledged ids that are gone
    by_two: list    # acknowledged by a former leader after the next one had acknowledged others
    has_moved: bool  # another one leads
    broken: int      # transactions that failed after they were sent
    refused: int     # the same before, because nobody took the session
    rate: float      # commits a second, beside the pause

    def __str__(self):
        return (f"{self.seconds:.2f} s, longest pause {self.pause:.2f} s, {len(self.lost)} lost, "
                f"{len(self.by_two)} by two, {self.broken} broken, {self.refused} refused, "
                f"{self.rate:.0f} commits/s, {'another leader' if self.has_moved else 'the same leader'}")


def attempt(lab, fault, clients=4, **options):
    """Does it while clients write through the proxy, and through the leader's own where godwit runs there."""
    leader = lab.leader()
    ports = {"proxy", *({leader} & lab.nodes.keys())}
    with Writer(*(lab.url(name, 5000) for name in ports), clients=clients) as writer:
        lab.wait_for("clients write", lambda: len(writer.commits) > 100)
        fault(lab, leader, writer, **options)
        done = time.monotonic()
        seconds = wait_for_commit(lab, writer).acknowledged - done
        lab.recover()
        lab.wait_until_healthy()
    return Outcome(seconds, writer.longest_pause(), writer.lost(lab.ids()), writer.by_two_servers(),
                   lab.leader() != leader, len(writer.broken), len(writer.refused), writer.rate())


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
            # Clients write on both sides of a cut.
            lab.start_godwit("proxy", *("abc" if options.fault.startswith(("cut_off", "freeze")) else ""))
        for number in range(1, options.count + 1):
            outcomes.append(attempt(lab, globals()[options.fault], options.clients))
            print(f"{options.fault} {number}: {outcomes[-1]}", flush=True)
    seconds = sorted(each.seconds for each in outcomes)
    lost, by_two = (sum(len(getattr(each, what)) for each in outcomes) for what in ("lost", "by_two"))
    print(f"{options.fault} with {options.proxy}, {len(outcomes)} times: p50 {percentile(seconds, 50):.2f} s, "
          f"p99 {percentile(seconds, 99):.2f} s, longest pause {max(each.pause for each in outcomes):.2f} s, "
          f"{lost} lost, {by_two} by two, {sum(each.refused for each in outcomes)} refused, "
          f"{sum(each.has_moved for each in outcomes)} times another leader")
    return 1 if lost or by_two else 0


def percentile(ordered, percent):
    return ordered[min(len(ordered) - 1, len(ordered) * percent // 100)]


if __name__ == "__main__":
    sys.exit(main())
