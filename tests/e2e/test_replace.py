"""`godwit targets replace`, as the runbook describes it."""
import json

import pytest

from support.daemon import GROUP, NO_SPURIOUS_FAILOVER, break_store, remove_store
from support.ports import reserve_port
from support.wait import eventually

SEMI_SYNC = 'mode = "semi_sync"\nhealth_check_interval = "200ms"\n'


def stores(daemon, names):
    return {name: f"file://{daemon.home / name}" for name in names}


def targets_of(daemon):
    return {target["name"]: target for target in daemon.status()["targets"]}


def put_eventually(daemon, key):
    eventually(lambda: daemon.request("PUT", f"{GROUP}/objects/{key}", b"x")[0] == 200)


def swap_disk(directory):
    remove_store(directory)
    directory.mkdir()


@pytest.fixture(params=["one_daemon", "a_daemon_per_site"])
def pair(request, make_daemon):
    """Starts a semi_sync group of the stores a and b. Returns the daemon that serves a."""
    first = make_daemon("a")
    if request.param == "one_daemon":
        return first.configure(stores=stores(first, "ab"), group=SEMI_SYNC).start().wait_settled()
    sites = {"a": first, "b": make_daemon("b")}
    shared = "".join(f'[nodes.{name}]\nurl = "http://127.0.0.1:{reserve_port()}"\n'
                     f'[stores.{name}]\nnode = "{name}"\nurl = "{url}"\n'
                     for name, url in stores(first, sites).items())
    shared += ('[groups.g]\nprimary = "a"\ntargets = [{ store = "b" }]\n'
               + SEMI_SYNC + NO_SPURIOUS_FAILOVER)
    for name, site in sites.items():
        site.write_config(site.base_config() + shared).launch("--node", name)
    for site in sites.values():
        site.wait_ready()
    return first.wait_settled()


@pytest.mark.quick
def test_one_of_two_disks_is_replaced(pair):
    put_eventually(pair, "before")
    swap_disk(pair.home / "b")
    eventually(lambda: "godwit targets replace b" in pair.cli("status", expect=(0, 1)).stdout)
    assert "is the primary" in pair.cli("targets", "replace", "a", "--yes", expect=None).stderr
    assert "Nothing has changed" in pair.cli("targets", "replace", "b").stdout
    assert not any((pair.home / "b").iterdir())

    assert not json.loads(pair.cli("targets", "replace", "b", "--yes", "--json").stdout)["dry_run"]
    put_eventually(pair, "after")
    eventually(lambda: all((pair.home / "b" / key).exists() for key in ("before", "after")))
    eventually(lambda: pair.cli("switchover", "b", "--yes"))
    assert pair.request("GET", GROUP + "/objects/before") == (200, b"x")


def test_the_disk_of_a_lost_primary_is_replaced_after_a_failover(pair):
    put_eventually(pair, "before")
    eventually(lambda: pair.cli("failover", "b"))  # A heartbeat must report b's store first.
    swap_disk(pair.home / "a")
    pair.cli("failover", "b", "--yes")
    eventually(lambda: pair.cli("targets", "replace", "a", "--yes"))
    put_eventually(pair, "after")
    eventually(lambda: all((pair.home / "a" / key).exists() for key in ("before", "after")))


def test_the_only_available_copy_is_not_replaced(daemon):
    daemon.configure(stores=stores(daemon, "ab"), group=SEMI_SYNC).start().wait_settled()
    daemon.put("key")
    daemon.wait_settled()
    break_store(daemon.home / "a")
    eventually(lambda: "no other available store holds"
               in daemon.cli("targets", "replace", "b", expect=None).stderr)
    assert daemon.cli("targets", "replace", "b", "--yes", expect=None).returncode != 0


def test_a_target_is_replaced_with_another_store(daemon):
    daemon.configure(stores=stores(daemon, "ab"), group=SEMI_SYNC,
                     extra=f'[stores.c]\nurl = "file://{daemon.home}/c"\n').start().wait_settled()
    daemon.put("before")
    break_store(daemon.home / "b")
    for old, new, error in (("a", "c", "is the primary"), ("b", "a", "already in the group")):
        assert error in daemon.cli("targets", "replace", old, "--with", new, expect=None).stderr
    daemon.cli("targets", "replace", "b", "--with", "c")
    assert list(targets_of(daemon)) == ["b"]

    assert "Edit the config" in daemon.cli("targets", "replace", "b", "--with", "c", "--yes").stdout
    put_eventually(daemon, "after")
    eventually(lambda: list(targets_of(daemon)) == ["c"] and (daemon.home / "c/before").exists())
    daemon.configure(stores=stores(daemon, "ac"), group=SEMI_SYNC).cli("config", "reload")
