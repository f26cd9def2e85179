"""PostgreSQL servers that you run already: reads from the standbys that are never older than your own writes,
and lag that tells the truth.

    from godwit.postgres import Cluster

    db = Cluster("postgres://a,b,c/shop")
    db.write("insert into orders values (%s, %s)", (1, "tea"))
    db.read("select * from orders")         # from a standby that has it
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
