"""Read-your-writes routing and accurate lag reporting for existing PostgreSQL servers.

    from godwit.postgres import Cluster

    db = Cluster("postgres://a,b,c/shop")
    db.write("insert into orders values (%s, %s)", (1, "tea"))
    db.read("select * from orders")         # served by a standby that has the insert
"""

from ._cluster import Cluster, LostWriteError, Transaction, Written
from ._guide import PrimaryDatabase, ReplicaPool, check_replication_health

__all__ = [
    "Cluster",
    "LostWriteError",
    "PrimaryDatabase",
    "ReplicaPool",
    "Transaction",
    "Written",
    "check_replication_health",
]
