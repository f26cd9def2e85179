"""Clients that write continuously and record every acknowledged commit.

with Writer(url) as writer:
    ...  # inject a fault
writer.lost(found), writer.by_two_servers()
"""

import itertools
import select
import threading
import time
from dataclasses import dataclass


@dataclass
class Commit:
    """The id of a row whose commit a server acknowledged."""

    id: int
    server: str
    begun: float
    acknowledged: float


class Writer:
    """Runs `clients` threads per URL, each of which inserts one id per transaction.

    A client reconnects after an error. Like a connection pool, it does not use a session that the
    server has closed.
    """

    def __init__(self, *urls, clients=4, pause=0.005):
        self.pause = pause
        self.commits = []
        self.broken, self.refused = [], []  # Transactions that failed after and before sending.
        self.ids = itertools.count(int(time.time() * 1000) * 1000)
        self.is_over = threading.Event()
        self.threads = [
            threading.Thread(target=self.write, args=(url,)) for url in urls for _ in range(clients)
        ]

    def write(self, url):
        import psycopg2  # Imported late, so that pytest can collect the tests without it.

        session = None
        while not self.is_over.wait(self.pause):
            begun = time.monotonic()
            if session is not None and select.select([session], [], [], 0)[0]:
                session.close()
                session = None
            try:
                if session is None:
                    session = psycopg2.connect(url)
                    session.autocommit = True
                    begun = time.monotonic()
                with session.cursor() as cursor:
                    number = next(self.ids)
                    cursor.execute(
                        "insert into t values (%s) returning host(inet_server_addr())", (number,)
                    )
                    self.commits.append(
                        Commit(number, cursor.fetchone()[0], begun, time.monotonic())
                    )
            except psycopg2.Error as error:
                failed = self.refused if session is None else self.broken
                failed.append((begun, time.monotonic(), str(error).strip()))
                if session is not None:
                    session.close()
                session = None
        if session is not None:
            session.close()

    def first_after(self, moment):
        """Returns the first commit that began after `moment`, or None."""
        return min(
            (each for each in list(self.commits) if each.begun > moment),
            key=lambda each: each.acknowledged,
            default=None,
        )

    def longest_pause(self):
        """Returns the longest time between two commits, in seconds."""
        times = sorted(each.acknowledged for each in self.commits)
        return max((later - earlier for earlier, later in itertools.pairwise(times)), default=0)

    def rate(self):
        """Returns the commits per second, excluding the longest pause."""
        times = [each.acknowledged for each in self.commits]
        return len(times) / (max(times) - min(times) - self.longest_pause())

    def lost(self, found):
        """Returns the acknowledged ids that are not in `found`."""
        return sorted({each.id for each in self.commits} - set(found))

    def by_two_servers(self):
        """Returns the commits that a server began after another server had taken over."""
        first = {}
        for each in sorted(self.commits, key=lambda commit: commit.acknowledged):
            first.setdefault(each.server, each.acknowledged)
        return [
            each
            for each in self.commits
            if any(each.begun > start > first[each.server] for start in first.values())
        ]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()
