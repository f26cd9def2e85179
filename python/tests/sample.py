"""A sample user program, which must pass `mypy --strict`."""

import asyncio
from dataclasses import dataclass
from datetime import timedelta

import godwit
from godwit import postgres
from godwit.backup import BackupManager, ReplicationManager, S3Client
from godwit.multi_primary import MultiMasterDB
from godwit.stores import get_store
from godwit.stores.replication import (
    ReadPreference,
    ReplicaHealth,
    ReplicatedStore,
    ReplicationConfig,
    ReplicationMode,
    ReplicaTarget,
)


def save_everywhere(items: list[dict[str, object]]) -> list[str]:
    config = ReplicationConfig(
        mode=ReplicationMode.SEMI_SYNC,
        targets=[ReplicaTarget("west", get_store("s3", bucket="west"), region="us-west-2", priority=2)],
        read_preference=ReadPreference.NEAREST,
    )
    with ReplicatedStore(get_store("filesystem", path="/srv/results"), config) as store:
        ids = [store.save(item) for item in items]
        for target in config.targets:
            if target.health is ReplicaHealth.UNHEALTHY:
                print(target.name, target.replication_lag_ms)
        return ids


def undo(folder: str) -> list[str]:
    with godwit.open("one", {"two": "two"}, keep_versions=timedelta(days=30)) as store:
        for item in store.review("dead_letter"):
            store.resolve(item, "retry")
        store.restore("plan", version=store.versions("plan")[1])
        return [step.key for step in store.restore(prefix=folder, at=timedelta(hours=2))]


@dataclass
class Order:
    id: str
    total: int


async def typed(store: godwit.ReplicatedStore[Order]) -> int:
    """Strict mode reports an ignored error that does not occur, so these lines prove the hints."""
    await store.save_async({"id": "o1"})  # type: ignore[arg-type]
    await store.count_async(limit=3)  # type: ignore[call-arg]
    (await store.update_async("o1", lambda order: order)).totl  # type: ignore[attr-defined]
    get_store("memory", item_type=Order).get("o1").totl  # type: ignore[attr-defined]
    ReplicatedStore("one", item_type=Order).get("o1").totl  # type: ignore[attr-defined]
    return sum(order.total for order in await store.query_async(godwit.StoreQuery(limit=3)))


def write_late(nodes: dict[str, str]) -> list[str]:
    with MultiMasterDB(nodes, region="sgp1") as db:
        receipt = db.write("plan", {"steps": 3}, timestamp=1_700_000_000)
        lagging = [name for name, node in db.status().items() if not node["has_all"]]
        return lagging if receipt.applied else [lost.key for lost in db.conflicts()]


def order(what: str) -> int:
    db = postgres.Cluster("postgres://a,b,c/shop")
    token = db.write("insert into orders values (%s)", (what,)).token
    rows = db.read("select * from orders", token=token, max_lag=1)
    return len(rows) + db.transaction(lambda t: len(t.run("select 1")))


async def back_up(path: str) -> int:
    primary = S3Client(bucket_name="backups-sgp1", region="sgp1")
    manager = ReplicationManager(primary, S3Client(bucket_name="backups-nyc3", region="nyc3"))
    status = await manager.replicate_backup(await BackupManager(primary).create_backup(path))
    await status.wait(timeout=60)
    return status.size_bytes


def main() -> None:
    with godwit.open("one", {"two": "two"}) as store:
        store.save({"run_id": "r1"})
    try:
        asyncio.run(back_up("accounts.db"))
    except godwit.NetworkError as error:
        print(error.hint, error.retry, error.outcome)


if __name__ == "__main__":
    main()
