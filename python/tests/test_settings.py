"""Tests that the settings of a replicated store reach the engine and have their effects."""

import pytest

from godwit.stores.replication import (
    ReadPreference,
    ReplicaHealth,
    ReplicaState,
    ReplicaTarget,
    ReplicationMode,
    ReviewKind,
)
from helpers import CustomStore
from support.wait import eventually


class WatchedStore(CustomStore):
    """Counts the reads of the item "r1"."""

    reads = 0

    def get(self, id):
        self.reads += id == "r1"
        return super().get(id)


class ChoosyStore(CustomStore):
    def save(self, item):
        if item.run_id == "r1":
            raise ConnectionError("not this one")
        return super().save(item)


# Elements: A3 A9 A36
def test_a_read_replica_neither_acknowledges_nor_takes_over(open_store, home):
    replica = ReplicaTarget("replica", f"{home}/replica", "r", priority=0, is_read_replica=True)
    standby = ReplicaTarget("standby", f"{home}/standby", "r")
    store = open_store(replica, standby, mode=ReplicationMode.SEMI_SYNC, on_insufficient_acks="degrade")
    store.full_sync()
    store.save(b"1", id="k")
    assert (home / "standby/k").read_bytes() == b"1"
    eventually(lambda: (home / "replica/k").exists())
    (home / "primary").rename(home / "unplugged")
    eventually(lambda: store.metrics.failovers == 1)
    assert store.monitor.get_health_summary()["primary"] == "standby"
    assert store.get("k") == b"1"


# Elements: A7 A23
@pytest.mark.parametrize("preference", ReadPreference)
def test_the_read_preference_selects_the_store(open_store, preference):
    primary, near, far = WatchedStore(), WatchedStore(), WatchedStore()
    targets = ReplicaTarget("far", far, "eu"), ReplicaTarget("near", near, "us")
    store = open_store(*targets, primary=primary, mode="sync", read_preference=preference, region="us")
    store.save({"run_id": "r1"})

    def readers():
        primary.reads = near.reads = far.reads = 0
        for _ in range(4):
            assert store.get("r1") == {"run_id": "r1"}
        return [each.reads > 0 for each in (primary, near, far)]

    expected = {"primary": [True, False, False], "secondary": [False, True, True], "nearest": [False, True, False]}
    eventually(lambda: readers() == expected[preference] if preference in expected else any(readers()))


# Elements: A11 A12
def test_retries_follow_the_delay_and_end_in_a_dead_letter(open_store):
    store = open_store(*(
        ReplicaTarget(name, ChoosyStore(), "r", max_retry_attempts=attempts, retry_delay_seconds=delay)
        for name, attempts, delay in (("hasty", 2, 0.01), ("once", 1, 60), ("patient", 9, 60))
    ))
    store.full_sync()
    store.save({"run_id": "r1"})
    eventually(lambda: {item.store for item in store.review(ReviewKind.DEAD_LETTER)} == {"hasty", "once"})


# Elements: A25 A27 A28 A29
@pytest.mark.parametrize("policy", ["last_write_wins", "primary_wins", "merge", "manual"])
def test_another_programs_earlier_write_to_a_target_is_merged_or_kept_for_review(open_store, home, policy):
    store = open_store(home / "copy", conflict_resolution=policy, merge=lambda a, b: bytes(sorted({*a, *b})))
    store.full_sync()
    (home / "copy/k").write_bytes(b"theirs")
    store.save(b"ours", id="k")
    if policy == "merge":
        eventually(lambda: store.get("k") == b"ehiorstu")
    else:
        eventually(lambda: [item.key for item in store.review(ReviewKind.CONFLICT)] == ["k"])
        assert store.get("k") == b"ours"


# Elements: A14 A15 A16 A18 A19
def test_marks_change_a_target_and_a_sync_records_its_time(open_store, home):
    target = ReplicaTarget("copy", home / "copy", "r")
    target.mark_syncing()
    assert target.state is ReplicaState.SYNCING
    target.mark_unhealthy()
    assert target.health is ReplicaHealth.UNHEALTHY
    target.mark_healthy()
    assert (target.health, target.state) == (ReplicaHealth.HEALTHY, ReplicaState.SYNCING)
    before = target.last_sync_time
    open_store(target).full_sync()
    eventually(lambda: target.last_sync_time not in (None, before))
