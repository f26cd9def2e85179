"""A real etcd on loopback. `etcd_server.py COMMAND...` runs a command beside one, whose URL is $GODWIT_ETCD."""
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from links import free_port

GET = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e", "patroni", "get_patroni.sh")


def program():
    """The one that is installed; else Debian's, unpacked."""
    if shutil.which("etcd"):
        return "etcd"
    directory = os.environ.get("GODWIT_PATRONI", os.path.join(tempfile.gettempdir(), "godwit-patroni"))
    subprocess.run([GET, directory], check=True)
    return os.path.join(directory, "etcd/usr/bin/etcd")


class Etcd:
    def __init__(self, home):
        self.home, self.port, self.peer_port = home, free_port(), free_port()
        self.url, self.process = f"http://127.0.0.1:{self.port}", None
        self.lock = threading.Lock()  # who ends it holds this until it runs again
        self.start()

    def start(self):
        with open(os.path.join(self.home, "etcd.log"), "ab") as log:
            self.process = subprocess.Popen(
                [program(), "--data-dir", os.path.join(self.home, "etcd"), "--listen-client-urls", self.url,
                 "--advertise-client-urls", self.url, "--listen-peer-urls", f"http://127.0.0.1:{self.peer_port}"],
                stdout=log, stderr=log)
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for _ in range(600):
            try:
                direct.open(self.url + "/health", timeout=2).close()
                return
            except OSError:
                time.sleep(0.1)
        self.kill()
        raise RuntimeError(f"etcd does not start: see {self.home}/etcd.log")

    def kill(self):
        self.process.kill()
        self.process.wait()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        etcd = Etcd(scratch)
        try:
            sys.exit(subprocess.call(sys.argv[1:], env={**os.environ, "GODWIT_ETCD": etcd.url}))
        finally:
            etcd.kill()
