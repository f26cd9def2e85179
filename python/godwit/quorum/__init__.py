"""A leaderless key-value database with read and write quorums.

    with LeaderlessDB(["/srv/sgp1", "/srv/nyc3", "/srv/fra1"], r=2, w=2) as db:
        db.write("plan", {"steps": 3})
        db.read("plan")["steps"]
"""

from ._db import LeaderlessDB

__all__ = ["LeaderlessDB"]
