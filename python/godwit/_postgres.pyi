"""Type stubs for the internal C++ module `_postgres`, used by `godwit.postgres`.

All calls are thread-safe and release the GIL while waiting. Times are in seconds. Rows are tuples
of None, bool, int, float and str. Columns are (name, type OID) pairs.
"""

from collections.abc import Callable, Sequence
from typing import Any

Rows = tuple[list[tuple[Any, ...]], list[tuple[str, int]], int]

class Transaction:
    def run(self, sql: str) -> Rows: ...

class Cluster:
    def __init__(
        self,
        servers: Sequence[str],
        max_lag: float,
        timeout: float,
        max_connections: int,
        check_interval: float,
    ) -> None: ...
    def write(
        self, sql: str, timeout: float = 0.0
    ) -> tuple[list[tuple[Any, ...]], list[tuple[str, int]], int, str]: ...
    def read(
        self, sql: str, token: str = "", max_lag: float | None = None, timeout: float = 0.0
    ) -> Rows: ...
    def transaction(self, work: Callable[[Transaction], object], timeout: float = 0.0) -> str: ...
    def identifier(self) -> str: ...
    def health(self) -> str: ...
    def lag(self) -> float | None: ...
    def is_synchronized(self, max_lag: float) -> bool: ...
