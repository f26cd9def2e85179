"""A connected library and the CLI give the same answers, at either of two nodes with four shards."""

import json

import pytest
from godwit import _native

from support.daemon import NO_SPURIOUS_FAILOVER
from support.ports import reserve_port
from support.sharded import bucket_in
from support.wait import eventually

KEYS = sorted(f"{bucket_in(shard, 4)}/k" for shard in range(4))


class Site:
    """One node, as the CLI and a connected library see it."""

    def __init__(self, daemon, cleanup):
        self.daemon = daemon
        self.library = _native.ReplicatedStore.connect(
            daemons=[daemon.url], group="g", token="", ca_file="", region="", call_timeout=60
        )
        cleanup.callback(self.library.close, 0)

    def cli(self, *arguments):
        output = self.daemon.cli(*arguments, "--json", expect=(0, 1, 3)).stdout
        return [json.loads(line) for line in output.splitlines()]


@pytest.fixture
def sites(make_daemon, home, cleanup):
    """The sites a and b. Only b knows of a conflict in each shard."""
    daemons, shared = [make_daemon(name) for name in "ab"], ""
    for name in "ab":
        address = f"127.0.0.1:{reserve_port()}"
        shared += f'[nodes.{name}]\nurl = "http://{address}"\nlisten = "{address}"\n'
        shared += f'[stores.{name}]\nnode = "{name}"\nurl = "{home / name}"\n'
    shared += f"""[groups.g]
        primary = "a"
        targets = [{{ store = "b" }}]
        shards = 4
        keep_versions = "1h"
        nodes_token = "the-token-of-the-nodes"
        {NO_SPURIOUS_FAILOVER}"""
    for daemon in daemons:
        daemon.write_config(daemon.base_config(f'name = "{daemon.name}"\n') + shared).launch()
    for daemon in daemons:
        daemon.wait_ready()
    for daemon in daemons:
        daemon.wait_settled()
    for key in KEYS:
        (home / "b" / key).parent.mkdir()
        (home / "b" / key).write_text("theirs")
        daemons[0].put(key, b"ours")
    eventually(lambda: daemons[1].status()["conflicts"] == 4)
    return [Site(daemon, cleanup) for daemon in daemons]


def agreed(sites, of_library, of_cli):
    """Waits until both interfaces give one answer at both sites, and returns that answer."""

    def ask():
        answers = [of_library(site.library) for site in sites] + [of_cli(site.cli) for site in sites]
        assert answers == answers[:1] * len(answers)
        return answers

    return eventually(ask)[0]


def fields(items, *names):
    items = [json.loads(item) if isinstance(item, str) else item for item in items]
    return [tuple(item.get(name) for name in names) for item in items]


def review(sites):
    return agreed(
        sites,
        lambda library: fields(library.review()["items"], "key", "store", "id"),
        lambda cli: fields(cli("review"), "key", "store", "id"),
    )


def test_status_events_and_review_cover_all_nodes(sites):
    assert agreed(
        sites,
        lambda library: fields([library.status()], "primary", "conflicts"),
        lambda cli: fields(cli("status"), "primary", "conflicts"),
    ) == [("a", 4)]
    # Prometheus sums the nodes' metrics, so only the primary counts a conflict.
    for site, count in zip(sites, (4, 0)):
        assert f'godwit_conflicts{{group="g"}} {count}\n' in site.daemon.request("GET", "/metrics")[1].decode()
    # The primary has a copy of each review item.
    assert sorted(item[:2] for item in review(sites)) == [(key, "a") for key in KEYS]
    events = agreed(
        sites,
        lambda library: sorted(fields(library.events(), "number", "event", "key"), key=str),
        lambda cli: sorted(fields(cli("status", "--events"), "number", "event", "key"), key=str),
    )
    assert {key for _, _, key in events} >= set(KEYS)
    assert {event["node"] for event in sites[0].cli("status", "--events")} == {"a", "b"}


def test_status_needs_attention_at_both_sites_until_either_resolves_the_problem(sites):
    a, b = sites
    for site in sites:
        assert "4 conflicts need review" in site.daemon.cli("status", expect=1).stdout
    (key, _, first), *others = review(sites)
    a.library.resolve(first, "restore")
    assert a.daemon.cli("cat", f"g:{key}").stdout == "theirs"
    assert set(others) <= set(review(sites))
    a.daemon.cli("review", "drop", "--all", "--yes")
    assert review(sites) == []
    for site in sites:
        eventually(lambda: "All is well" in site.daemon.cli("status").stdout)

    with b.daemon.frozen():
        assert json.loads(a.library.status())["primary"] == "a"
        assert a.library.review()["skipped"] == ["b"]
        assert "The node of b is unreachable" in a.daemon.cli("status", "--events").stdout


def test_versions_come_from_the_primary_while_a_target_is_paused(sites):
    a, b = sites
    b.library.pause("b")
    a.daemon.put(KEYS[0], b"only at a")
    assert agreed(
        sites,
        lambda library: fields(library.versions(KEYS[0]), "size"),
        lambda cli: fields(cli("ls", "--versions", f"g:{KEYS[0]}"), "size"),
    ) == [(9,), (4,)]
    a.library.resume("b")
    eventually(lambda: (b.daemon.home / "b" / KEYS[0]).read_text() == "only at a")

    a.daemon.kill()
    assert fields(b.library.versions(KEYS[0]), "size")[0] == (9,)
    assert fields(b.cli("ls", "--versions", f"g:{KEYS[0]}"), "size")[0] == (9,)
    assert "The primary a is unreachable" in b.daemon.cli("ls", "--versions", f"g:{KEYS[0]}").stderr


def test_listings_plans_and_changes_cover_all_shards_and_are_audited(sites):
    a, b = sites
    assert agreed(
        sites,
        lambda library: fields(library.list(), "key", "size"),
        lambda cli: fields(cli("ls", "-r", "g:"), "key", "size"),
    ) == [(key, 4) for key in KEYS]
    b.library.remove(KEYS[1])
    b.library.put(KEYS[2], b"from a library")
    b.library.move_primary("switchover", "b", dry_run=True)
    eventually(lambda: b.library.move_primary("switchover", "b"), ignoring=Exception)
    assert agreed(
        sites,
        lambda library: fields([library.status()], "primary"),
        lambda cli: fields(cli("status"), "primary"),
    ) == [("b",)]

    def audit(*arguments):
        return fields(a.cli("audit", *arguments)[:-1], "operation", "node", "address", "error")

    assert audit(KEYS[1])[:-1] == [("library remove", "b", "127.0.0.1", None)]
    assert audit(KEYS[2])[:-1] == [("library put", "b", "127.0.0.1", None)]
    # Each shard has moved once.
    assert audit("--kind", "admin").count(("library move_primary", "b", "127.0.0.1", None)) == 4

    # The target's node runs this job in its four shards.
    b.cli("jobs", "verify", "a")
    assert fields(a.cli("jobs", "list"), "id", "at", "state") == [(1, None, "completed")]
    assert fields(b.cli("jobs", "list"), "id", "at", "state") == [(1, "g/a", "completed")]
