"""Keeps docs/reference/combinations.md equal to what `godwit config check` rejects."""
import itertools
import json
import pathlib
import re

from support.daemon import write_private

PAGE = pathlib.Path(__file__).parents[2] / "docs/reference/combinations.md"
TOKEN = "the-token-of-the-nodes"

# The arguments of config_with() that turn each feature on. Two values of one argument are
# alternatives, not a combination.
FEATURES = {
    "`multi_primary`": {"topology": "multi_primary"},
    "`leaderless`": {"topology": "leaderless"},
    "a daemon per region": {"sites": True},
    "several stores per node": {"sites": True, "vault": True},
    "standby nodes": {"sites": True, "standby": True, "etcd": ["http://etcd:2379"]},
    "etcd": {"sites": True, "etcd": ["http://etcd:2379"]},
    "a witness": {"sites": True, "coordinator": "s3://witness"},
    "shards": {"shards": 4},
    "several groups": {"second": {}},
    "locations": {"second": {}, "locations": True},
    "a group with other `shards`": {"second": {"shards": 1}},
    "a group with another `nodes_token` or etcd": {"sites": True, "second": {"nodes_token": 2 * TOKEN}},
    "a second store with a `node`": {"sites": True, "second": {}, "pinned": True},
    "`[s3.buckets]`": {"buckets": True},
    "a directory store": {"url": "/srv/{}"},
    "a RocksDB store": {"url": "rocksdb:///srv/{}"},
    "a PostgreSQL store": {"url": "postgres://db/{}"},
    "a catalog in PostgreSQL": {"catalog": True},
    "`sync`": {"mode": "sync"},
    "`semi_sync`": {"mode": "semi_sync"},
    "`min_sync_replicas` above 1": {"mode": "semi_sync", "min_sync_replicas": 2},
    "`degrade`": {"on_insufficient_acks": "degrade"},
    "`primary_wins`": {"conflict_resolution": "primary_wins"},
    "`secondary` reads": {"read_preference": "secondary"},
    "`keep_versions`": {"keep_versions": "1d"},
    "`detect_changes`": {"detect_changes": "scan"},
}


def table(name, **keys):
    return f"[{name}]\n" + "".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items() if value)


def config_with(*, sites=False, standby=False, vault=False, second=None, locations=False,
                pinned=False, buckets=False, url="s3://objects-{}", catalog=False, **settings):
    text = ""
    for node in "abcd"[:sites * (3 + standby)]:
        text += table(f"nodes.{node}", url=f"http://{node}:7071", region=standby and node in "ad" and "fra")
        settings["nodes_token"] = TOKEN
    groups = {"g": {}} if second is None else {"g": {}, "h": second}
    if buckets and locations:
        groups["i"] = {}
    for group, own in groups.items():
        stores = {f"{group}{number}": node for number, node in enumerate("abc" + "a" * vault)}
        for store, node in stores.items():
            is_shared = standby and node == "a" and not (pinned and group == "h")
            text += table(f"stores.{store}", url=url.format(store), region=is_shared and "fra",
                          node=sites and not is_shared and node,
                          catalog=(catalog or is_shared) and "postgres://db/godwit")
        text += table(f"groups.{group}", **{**settings, **own})
        primary, *targets = stores
        entries = ", ".join(f'{{ store = "{store}" }}' for store in targets)
        text += (f"replicas = {json.dumps(list(stores))}\n" if "topology" in settings else
                 f'primary = "{primary}"\ntargets = [{entries}]\n')
    text += table("s3", new_buckets_in=["g", "h"] if locations else not buckets and "g")
    text += table("s3.keys.admin", secret_key="the-secret-of-the-admin", all=["*"])
    return text + buckets * table("s3.buckets.photos", group=max(groups))


def documented_pairs():
    rows = re.findall(r"(?m)^\| (.+?) \| (.+?) \| .+\. \|$", PAGE.read_text())
    return {tuple(sorted(pair)) for row in rows
            for pair in itertools.product(*(cell.split(", ") for cell in row))}


def test_the_table_lists_exactly_the_rejected_pairs(godwit):
    rejected = {}
    for pair in itertools.combinations_with_replacement(sorted(FEATURES), 2):
        first, second = (FEATURES[name] for name in pair)
        if first | second != second | first:
            continue
        write_private(godwit.home / "godwit.toml", config_with(**first | second))
        run = godwit("config", "check", expect=(0, 2))
        if run.returncode:
            rejected[pair] = run.stderr
    documented = documented_pairs()
    assert {pair: rejected.get(pair, "accepted") for pair in rejected.keys() ^ documented} == {}
