"""Tests listing and restoring older versions of items."""

from datetime import datetime, timedelta, timezone
from unittest import mock

import pytest

import godwit
from godwit import GodwitError, InvalidArgumentError, NotFoundError
from helpers import distinct_time
from support.plain_files import installed, older_versions
from support.wait import eventually

MONTH = timedelta(days=30)


@pytest.fixture
def copy(directory):
    return directory("copy")


@pytest.fixture
def store(home, copy):
    store = godwit.open(f"{home}/first", {"copy": copy}, mode="sync", keep_versions=MONTH)
    yield store
    store.close(0)


def test_overwritten_item_is_restored_in_every_store(store, copy):
    before = distinct_time()
    store.save({"id": "k", "count": 1})
    store.save(b"oops", id="k")
    current, older = store.versions("k")
    assert (current.size, current.replaced) == (4, None)
    assert older.written <= older.replaced
    assert before <= older.written <= distinct_time()
    (step,) = store.restore("k", version=older)
    assert (step.key, step.version) == ("k", older)
    assert [each.get("k") for each in (store, copy)] == [{"id": "k", "count": 1}] * 2
    assert [each.id for each in store.versions("k")[1:]] == [current.id, older.id]
    assert (store.list_ids(), copy.list_ids()) == (["k"], ["k"])


def test_bytes_that_look_like_json_are_restored_as_bytes(store):
    store.save(b'{"id": "k"}', id="k")
    store.delete("k")
    store.restore("k", version=store.versions("k")[0].id)
    assert store.get("k") == b'{"id": "k"}'


def test_restoring_at_the_time_of_a_version_selects_that_version(store):
    for i in range(20):
        store.save(b"%d" % i, id="k")
        distinct_time()
    for version in store.versions("k")[1:]:
        (step,) = store.restore("k", at=version.written, dry_run=True)
        assert step.version == version


def test_prefix_is_restored_to_an_earlier_time(store, copy):
    for id in ("a/changed", "a/deleted", "a/same", "b"):
        store.save(b"old", id=id)
    before = distinct_time()
    for id in ("a/changed", "a/later", "b"):
        store.save(b"new", id=id)
    store.delete("a/deleted")
    plan = store.restore(prefix="a/", at=before, remove_newer=True, dry_run=True)
    assert [(step.key, step.version is None) for step in plan] == [
        ("a/later", True),
        ("a/changed", False),
        ("a/deleted", False),
    ]
    assert store.get("a/changed") == b"new"
    age = datetime.now(timezone.utc) - before
    assert store.restore(prefix="", at=age + timedelta(hours=1)) == []
    assert store.restore(prefix="a/", at=before, remove_newer=True) == plan
    assert {id: copy.get(id) for id in copy.list_ids()} == {
        "a/changed": b"old",
        "a/deleted": b"old",
        "a/same": b"old",
        "b": b"new",
    }


def test_restore_spans_several_pages(store):
    ids = list("abcde")
    for id in ids:
        store.save(b"old", id=id)
    before = distinct_time()
    for id in ids:
        store.save(b"new", id=id)
    with mock.patch("godwit._versions._PAGE", 2):
        assert [step.key for step in store.restore(prefix="", at=before)] == ids
    assert {store.get(id) for id in ids} == {b"old"}


def test_failed_key_is_reported_and_other_keys_are_restored(home, store):
    bodies = {id: id.encode() * 100_000 for id in ("a", "b")}  # Too large for a segment of the log.
    for id, body in bodies.items():
        store.save(body, id=id)
    before = distinct_time()
    for id in bodies:
        store.delete(id)
    for name in ("first", "copy"):
        eventually(lambda: not any((home / name / id).exists() for id in bodies))
        for path in older_versions(home / name):
            if path.read_bytes() == bodies["a"]:
                path.unlink()
    with pytest.raises(GodwitError, match="1 of 2 keys were not restored; the first is 'a'"):
        store.restore(prefix="", at=before)
    installed(home / "copy/b", bodies["b"])


def test_restore_usage_errors_suggest_a_fix(open_store, directory, store):
    store.save(b"one", id="k")
    with pytest.raises(InvalidArgumentError, match="prefix="):
        store.restore(at=MONTH)
    with pytest.raises(InvalidArgumentError, match="prefix="):
        store.restore("k", prefix="k", at=MONTH)
    with pytest.raises(InvalidArgumentError, match=r"timedelta\(hours=2\)"):
        store.restore("k", at="2h")
    with pytest.raises(InvalidArgumentError, match="version"):
        store.restore("k")
    with pytest.raises(NotFoundError) as missing:
        store.restore("k", at=timedelta(hours=1))
    assert missing.value.reason == "no_such_version"
    assert store.versions("none") == []
    with pytest.raises(InvalidArgumentError, match=r"timedelta\(days=30\)"):
        open_store(keep_versions="30d")
    with pytest.raises(GodwitError, match="keep_versions"):
        open_store(directory("t")).restore("k", at=MONTH)
