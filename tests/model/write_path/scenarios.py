"""Scripted scenarios. Each takes a new Group, and raises CheckFailed if the protocol fails.

The puts of a scenario write "v1", "v2" and so on.
"""
import math

from .group import COORDINATOR, NODES, ROUND_TRIP, require, require_success
from .protocol import (FORWARD_TIMEOUT, LARGE_COPY_TIME, LARGE_KEY, LEASE, NEVER_WRITTEN,
                       UNREACHABLE_AFTER)

ONE_ROUND_TRIP = 1.15 * ROUND_TRIP
FAILOVER_TIME = 7.0


def fail_over(group, successor):
    """Waits until `successor` has replaced the lost primary. No other node reaches etcd."""
    for node in NODES:
        if node != successor:
            group.cut(node, COORDINATOR)
    group.run(FAILOVER_TIME)
    require(group.primary == successor, f"progress: {successor} was not promoted")


def strand_put(group, **condition):
    """Lets the primary apply a put that reaches no target, and then crashes the primary."""
    group.cut(group.primary)
    group.clients.put(group.primary, **condition)
    group.run(0.1)
    group.crash(group.primary)


# Progress.

def distinct_keys(group):
    """A commit takes one round trip."""
    for key in range(10):
        group.clients.put("a", f"k{key}")
        group.run(0.05)
    group.run(2)
    require_success(group.clients.history, ONE_ROUND_TRIP)


def hot_key(group):
    """A key that is written 20 times a second is as fast as any other, also for readers."""
    for _ in range(40):
        group.clients.put("a")
        group.clients.get("a")
        group.run(0.05)
    group.run(2)
    require_success(group.clients.history, ONE_ROUND_TRIP)
    group.check_guarantees()


def large_object(group):
    """An object arrives although it is rewritten four times during each copy."""
    for _ in range(6):
        group.clients.put("a", LARGE_KEY)
        group.run(LARGE_COPY_TIME / 4)
    for name, replica in group.replicas.items():
        require(replica.current(LARGE_KEY) != NEVER_WRITTEN, f"progress: {name} has no version")


def lost_targets(group):
    """A write that cannot commit is refused, so the key stays readable."""
    group.crash("b")
    group.crash("c")
    group.run(UNREACHABLE_AFTER + 0.2)
    group.clients.put("a")
    group.run(0.1)
    group.clients.get("a")
    group.run(1)
    require_success(group.clients.history[-1:])


def lost_primary(group):
    """Reads and conditional writes succeed although the primary dies during a write."""
    group.clients.put("a")
    group.run(0.1)
    group.crash("a")
    group.clients.get("b")
    group.run(UNREACHABLE_AFTER + 0.5)
    group.clients.put("c", expected="v1")
    group.run(FAILOVER_TIME)
    require_success(group.clients.history[1:])
    group.check_guarantees()


# Safety.

def frozen_primary(group):
    """A primary wakes up after a failover, with a failed write in its socket."""
    group.hosts["a"].freeze()
    group.clients.put("b")
    fail_over(group, "c")
    group.clients.put("b")
    group.run(1)
    group.check_guarantees()


def rebooted_primary(group):
    """A write is delayed, and its deadline refers to the primary's clock before a reboot."""
    group.run(30)
    group.network.delays["b", "a"] = FORWARD_TIMEOUT + 2
    group.clients.put("b")
    group.crash("a")
    group.run(0.01)
    group.heal()
    group.run(FORWARD_TIMEOUT + 0.5)
    group.clients.put("a")
    group.check_guarantees()


def reset_connection(group):
    """A connection is reset while a forwarded write is in flight."""
    group.network.delays["b", "a"] = 1
    group.network.resets.add(("b", "a"))
    group.clients.put("b")
    group.run(0.1)
    group.clients.put("a")
    group.check_guarantees()


def lost_response(group):
    """A forwarded write commits, but its response is lost. Other clients read and overwrite it."""
    group.network.delays["a", "b"] = math.inf
    group.clients.put("b")
    group.run(1)
    group.reconnect("a")
    for request in (group.clients.get, group.clients.put):
        request("a")
        group.run(0.5)
    group.check_guarantees()


def refused_copy(group):
    """Both targets refuse a write, and then the primary fails."""
    group.set_refusing("b", "c")
    group.clients.put("a")
    group.run(1)
    group.crash("a")
    group.set_refusing()
    fail_over(group, "b")
    group.clients.get("b")
    group.run(1)
    group.check_guarantees()


def uncommitted_lock(group):
    """A second client finds a lock taken, by a write that a failover then loses."""
    group.cut("a")
    group.clients.put("a", expected=None)
    group.run(0.1)
    group.clients.put("a", expected=None)
    group.run(0.1)
    group.crash("a")
    fail_over(group, "b")
    group.clients.get("b")
    group.run(1)
    group.check_guarantees()


def stranded_put(group):
    """A former primary with a fast clock returns with a failed put of a key deleted since."""
    group.hosts["a"].wall_offset = 3600
    group.cut("a")
    group.clients.put("a")
    fail_over(group, "b")
    group.run(4)
    group.clients.delete("b")
    group.run(1)
    group.check_guarantees()


def restarted_primary(group):
    """A primary restarts with an uncommitted write, serves a read, and fails."""
    strand_put(group)
    group.heal()
    group.set_refusing("b", "c")
    group.run(2)
    group.clients.get("a")
    group.run(1)
    group.crash("a")
    group.set_refusing()
    fail_over(group, "b")
    group.clients.get("b")
    group.run(1)
    group.check_guarantees()


def two_stranded_locks(group):
    """Two primaries in turn grant the same lock and crash. The earlier grant is read first."""
    strand_put(group, expected=None)
    fail_over(group, "b")
    strand_put(group, expected=None)
    group.reconnect("a")
    group.cut("a", "b")
    group.start("a")
    fail_over(group, "a")
    group.clients.get("a")
    group.run(1)
    group.check_guarantees()


def stranded_successor(group):
    """A failed put reaches one target. The next put, acknowledged if `async`, reaches none."""
    group.network.delays["a", "c"] = math.inf
    group.clients.put("c")
    group.run(FORWARD_TIMEOUT + 0.5)
    strand_put(group)
    fail_over(group, "b")
    group.check_guarantees()


def late_copy(group):
    """A copy from an isolated primary arrives after a failover, at a target that has restarted."""
    group.cut("a")
    group.network.delays["a", "c"] = FAILOVER_TIME + 0.7
    group.clients.put("a")
    group.run(0.01)
    group.cut("a")
    fail_over(group, "b")
    group.cut("b", "c")
    group.run(0.5)
    group.crash("c")
    group.start("c")
    del group.network.delays["c", "a"]  # c's ack reaches node a before c's next heartbeat
    group.run(0.6)
    group.clients.get("b")
    group.check_guarantees()


def partitioned_primary(group):
    """A primary loses its targets but not etcd, and serves reads until its lease ends."""
    group.network.round_trip = 0.01
    group.cut("a", "b", "c")
    group.run(LEASE)
    group.clients.put("b")
    for _ in range(10):
        group.run(0.2)
        group.clients.get("a")
    group.check_guarantees()
