"""Replicates the items of one store to other stores, for example in other regions.

    config = ReplicationConfig(
        mode=ReplicationMode.SEMI_SYNC,
        targets=[ReplicaTarget("west", get_store("s3", bucket="west"), region="us-west-2")],
    )
    with ReplicatedStore(get_store("s3", bucket="east"), config) as store:
        store.save({"run_id": "r1"})
"""

from .base import *  # noqa: F403
from .base import __all__ as __all__
