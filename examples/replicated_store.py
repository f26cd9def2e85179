"""Replicates a result to three regions, and reads it from a replica.

Directories stand in for the buckets. For a real one, use
`get_store("s3", bucket="primary-bucket", region="us-east-1")`.
"""

from tempfile import TemporaryDirectory

from godwit.stores import get_store
from godwit.stores.replication import ReplicatedStore
from godwit.stores.replication.base import (
    ReadPreference,
    ReplicaTarget,
    ReplicationConfig,
    ReplicationMode,
)

with TemporaryDirectory(prefix="godwit-example-") as lab:
    primary = get_store("filesystem", path=f"{lab}/us-east-1")
    replica1 = get_store("filesystem", path=f"{lab}/us-west-2")
    replica2 = get_store("filesystem", path=f"{lab}/eu-west-1")

    config = ReplicationConfig(
        mode=ReplicationMode.SEMI_SYNC,
        min_sync_replicas=1,  # a write waits for one of the two targets
        targets=[
            ReplicaTarget(name="us-west-2", store=replica1, region="us-west-2", priority=1),
            ReplicaTarget(name="eu-west-1", store=replica2, region="eu-west-1", priority=2),
        ],
        read_preference=ReadPreference.SECONDARY,
        enable_failover=True,
    )

    with ReplicatedStore(primary, config, data_dir=f"{lab}/data") as store:
        store.save({"run_id": "run-1", "passed": True})
        print("Read:", store.get("run-1"))
        print("Primary writes:", store.metrics.writes_to_primary)

    # Closing the store has waited for the remaining copy.
    with replica1, replica2:
        print("us-west-2 holds", replica1.list_ids())
        print("eu-west-1 holds", replica2.list_ids())
