"""Conflict-free replicated data types (CRDTs): values that converge under concurrent updates.

    visits = GCounter()
    visits.increment("sgp1")
    visits.merge(other)          # another writer's state; commutative and idempotent
    visits.value()

Each type is constructed from a plain dict and serialized by `to_dict()`, so a database can store
the value. See `godwit.multi_primary.MultiMasterDB.merge`.

Source: Shapiro, Preguica, Baquero, Zawirski: "A comprehensive study of Convergent and Commutative
Replicated Data Types", INRIA 2011.
"""

from ._types import GCounter, GSet, LWWRegister, Max, Min, MVRegister, ORSet, PNCounter, State

__all__ = ["GCounter", "GSet", "LWWRegister", "MVRegister", "Max", "Min", "ORSet", "PNCounter", "State"]
