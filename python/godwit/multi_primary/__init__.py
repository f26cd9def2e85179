"""A key-value database in which every node accepts writes.

    with MultiMasterDB(["/srv/sgp1", "s3://results?region=us-west-2"]) as db:
        db.write("plan", {"steps": 3})
        db.read("plan")["steps"]
"""

from ._db import Conflict, MultiMasterDB, NodeStatus, WriteReceipt

__all__ = ["Conflict", "MultiMasterDB", "NodeStatus", "WriteReceipt"]
