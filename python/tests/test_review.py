"""Tests ReplicatedStore.review(), which lists conflicts and copies that keep failing."""

import shutil
from unittest import mock

import pytest

from godwit import InvalidArgumentError, NotFoundError
from godwit.stores.replication import ReplicaTarget, ReviewKind
from support.daemon import block_key
from support.wait import eventually


@pytest.fixture
def copy(home):
    return home / "copy"


@pytest.fixture
def store(open_store, copy):
    store = open_store(ReplicaTarget("copy", copy, "r", retry_delay_seconds=0.01))
    store.full_sync()
    return store


def make_conflict(store, file):
    """Writes `file` directly in the target, then overwrites the same key through the store."""
    file.write_bytes(b"theirs")
    store.save(b"ours", id=file.name)
    eventually(lambda: file.read_bytes() == b"ours", ignoring=(FileNotFoundError,))
    eventually(lambda: file.name in [item.key for item in store.review()])


def test_conflict_loser_is_restored_and_the_replaced_version_dropped(store, copy):
    make_conflict(store, copy / "k")
    (lost,) = store.review()
    assert (lost.kind, lost.key, lost.region, lost.size) == (ReviewKind.CONFLICT, "k", "", 6)
    assert store.review("dead_letter") == []
    store.resolve(lost, "restore")
    assert store.get("k") == b"theirs"
    (replaced,) = store.review(ReviewKind.CONFLICT)
    assert replaced.size == 4
    store.resolve(replaced.id, "drop")
    assert (store.review(), store.get("k")) == ([], b"theirs")
    with pytest.raises(NotFoundError):
        store.resolve(replaced, "drop")


def test_dead_letter_can_be_retried(store, copy):
    block_key(copy, "k")
    store.save(b"ours", id="k")
    eventually(store.review)
    (dead,) = store.review(store="copy")
    assert (dead.kind, dead.key, dead.store) == (ReviewKind.DEAD_LETTER, "k", "copy")
    assert dead.reason
    shutil.rmtree(copy / "k")
    store.resolve(dead, "retry")
    assert (store.review(), (copy / "k").read_bytes()) == ([], b"ours")


LARGE = b"x" * 3_000_000  # takes almost an hour at the target's bandwidth


def fail_over_without_a_save(open_store, copy, **options):
    store = open_store(ReplicaTarget("copy", copy, "r", bandwidth="1KiB"), **options)
    store.full_sync()
    store.save(LARGE, id="k")
    assert store.move_primary("failover", "copy")["at_risk"] == ["k"]
    return store


def test_failback_waits_until_a_lost_save_is_replayed(open_store, copy):
    store = fail_over_without_a_save(open_store, copy)
    store.move_primary(to="primary")
    assert store.get("k") == LARGE
    assert store.review() == []


def test_close_waits_until_a_lost_save_is_replayed(open_store, home, copy):
    fail_over_without_a_save(open_store, copy).close()
    assert (copy / "k").read_bytes() == (home / "primary/k").read_bytes() == LARGE


def test_lost_save_can_wait_for_review_instead(open_store, copy, monkeypatch):
    monkeypatch.setenv("GODWIT_TEST_LOSS_PAUSE", "0s")
    store = fail_over_without_a_save(open_store, copy, diverged_writes="review")
    (item,) = eventually(store.review)
    assert (item.kind, item.operation, store.exists("k")) == (ReviewKind.SET_ASIDE, "put", False)
    store.resolve(item, "restore")
    assert store.get("k") == LARGE


def test_review_spans_several_pages(store, copy):
    for id in "abcde":
        make_conflict(store, copy / id)
    with mock.patch("godwit._review._PAGE", 2):
        assert sorted(item.key for item in store.review()) == list("abcde")


def test_misspelled_kind_or_action_gets_a_suggestion(store):
    with pytest.raises(InvalidArgumentError, match="did you mean 'conflict'"):
        store.review("conflicts")
    with pytest.raises(InvalidArgumentError, match="retry"):
        store.resolve("dead_letter/copy/k", "retyr")
