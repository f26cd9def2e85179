"""Background writers that record which writes a daemon acknowledged."""
import itertools
import threading
import uuid

from support.daemon import CONNECTION_ERRORS, GROUP
from support.wait import DEFAULT_TIMEOUT, eventually


class WriteLoad:
    """A context manager whose threads write objects until the block ends or the daemon dies.

    Each thread overwrites its own 50 keys. Read the attributes only after the block has ended.
    `query` is appended to the URL of each write, such as "?timeout=5m".
    """

    def __init__(self, daemon, threads=4, timeout=DEFAULT_TIMEOUT, query=""):
        self.acknowledged = {}  # Key -> the last acknowledged body.
        self.in_doubt = {}  # Key -> later bodies whose outcome is unknown.
        self.errors = []  # The bodies of all error responses.
        self.threads = [threading.Thread(target=self._write, args=(n,)) for n in range(threads)]
        self._daemon, self._timeout, self._query = daemon, timeout, query
        self._successes = [0] * threads
        self._stopping = threading.Event()

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self.threads:
            thread.join()

    def wait_for_writes(self, count=40):
        """Waits until the daemon has acknowledged `count` more writes."""
        goal = sum(self._successes) + count
        eventually(lambda: sum(self._successes) >= goal)

    def update_allowed(self, allowed):
        """Updates `allowed`, which maps each key to the bodies it may have after earlier loads."""
        for key, body in self.acknowledged.items():
            allowed[key] = [body]
        for key, bodies in self.in_doubt.items():
            if key in allowed:
                allowed[key] += bodies
        return allowed

    def _write(self, number):
        for sequence in itertools.count():
            if self._stopping.is_set():
                return
            key, body = f"load/{number}-{sequence % 50}", f"{uuid.uuid4()} ".encode() * 40
            self.in_doubt.setdefault(key, []).append(body)
            try:
                status, response = self._daemon.request(
                    "PUT", f"{GROUP}/objects/{key}{self._query}", body, timeout=self._timeout)
            except CONNECTION_ERRORS:
                return
            if status == 200:
                self.acknowledged[key], self.in_doubt[key] = body, []
                self._successes[number] += 1
            else:
                self.errors.append(response)
