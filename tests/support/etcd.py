"""A real etcd server on loopback.

With tests/ in PYTHONPATH, `python3 -m support.etcd COMMAND...` runs a command while an etcd server
is up, and passes the server's URL in $GODWIT_ETCD.
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import urllib.request

from support.ports import reserve_port
from support.wait import eventually

_DOWNLOAD_SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "pg/tests/patroni/get_patroni.sh"


class EtcdUnavailable(Exception):
    """etcd is not installed and could not be downloaded."""


def program():
    """Returns the path of the installed etcd, or else unpacks Debian's package."""
    if installed := shutil.which("etcd"):
        return installed
    directory = os.environ.get("GODWIT_PATRONI",
                               os.path.join(tempfile.gettempdir(), "godwit-patroni"))
    unpacked = os.path.join(directory, "etcd/usr/bin/etcd")
    if not os.path.exists(unpacked):
        subprocess.run([_DOWNLOAD_SCRIPT, directory], check=False)
    if not os.path.exists(unpacked):
        raise EtcdUnavailable("etcd is missing: install the package etcd-server")
    return unpacked


class Etcd:
    """A running single-member cluster that keeps its data and its log in `home`."""

    def __init__(self, home):
        self.home, self.port, self.peer_port = home, reserve_port(), reserve_port()
        self.url, self.process = f"http://127.0.0.1:{self.port}", None
        self.lock = threading.Lock()  # A thread that kills the server holds this until the restart.
        self.start()

    def start(self):
        """Starts the server, also after kill(), and waits until it is healthy."""
        log_path = os.path.join(self.home, "etcd.log")
        with open(log_path, "ab") as log:
            self.process = subprocess.Popen(
                [program(), "--data-dir", os.path.join(self.home, "etcd"),
                 "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
                 "--listen-peer-urls", f"http://127.0.0.1:{self.peer_port}"],
                stdout=log, stderr=log)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def is_healthy():
            if self.process.poll() is not None:
                raise RuntimeError(f"etcd exited with {self.process.returncode}: see {log_path}")
            opener.open(self.url + "/health", timeout=10).close()
            return True

        try:
            eventually(is_healthy, ignoring=(OSError,))
        except BaseException:
            self.kill()
            raise

    def kill(self):
        self.process.kill()
        self.process.wait()


def main():
    with tempfile.TemporaryDirectory() as home:
        etcd = Etcd(home)
        try:
            return subprocess.call(sys.argv[1:], env={**os.environ, "GODWIT_ETCD": etcd.url})
        finally:
            etcd.kill()


if __name__ == "__main__":
    sys.exit(main())
