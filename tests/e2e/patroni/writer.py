"""Clients that write without end, and an account of what they were promised.

    with Writer(url) as writer:
        ...                                   # something goes wrong
    writer.lost(found), writer.by_two_servers()
"""
import itertools
import select
import threading
import time
from dataclasses import dataclass

import psycopg2


@dataclass
class Commit:
    """An acknowledged id."""

    id: int
    server: str
    begun: float
    acknowledged: float


class Writer:
    """Some clients of each url. A client sends one id after the other, each a transaction, and begins a new
    session after an error. As pools do, it sends nothing by a session that the server has ended meanwhile."""

    def __init__(self, *urls, clients=4, pause=0.005):
        self.pause = pause
        self.commits = []
        self.broken, self.refused = [], []  # what transactions failed of that were sent, and that were not
        self.ids = itertools.count(int(time.time() * 1000) * 1000)
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(url,)) for url in urls for _ in range(clients)]

    def write(self, url):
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
                    cursor.execute("insert into t values (%s) returning host(inet_server_addr())", (number,))
                    self.commits.append(Commit(number, cursor.fetchone()[0], begun, time.monotonic()))
            except psycopg2.Error as error:
                failed = self.refused if session is None else self.broken
                failed.append((begun, time.monotonic(), str(error).strip()))
                if session is not None:
                    session.close()
                session = None
        if session is not None:
            session.close()

    def first_after(self, moment):
        """The first commit that began after that; None: there is none yet."""
        return min((each for each in list(self.commits) if each.begun > moment),
                   key=lambda each: each.acknowledged, default=None)

    def longest_pause(self):
        """Seconds between two commits."""
        times = sorted(each.acknowledged for each in self.commits)
        return max((later - earlier for earlier, later in itertools.pairwise(times)), default=0)

    def rate(self):
        """Commits a second, the longest pause left out."""
        times = [each.acknowledged for each in self.commits]
        return len(times) / (max(times) - min(times) - self.longest_pause())

    def lost(self, found):
        """Acknowledged ids that are not among `found`."""
        return sorted({each.id for each in self.commits} - set(found))

    def by_two_servers(self):
        """Commits of a server that began after another one had taken over: it should not have answered."""
        first = {}
        for each in sorted(self.commits, key=lambda commit: commit.acknowledged):
            first.setdefault(each.server, each.acknowledged)
        return [each for each in self.commits
                if any(each.begun > start > first[each.server] for start in first.values())]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()
