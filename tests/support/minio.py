"""A real MinIO server on loopback, whose only bucket serves as a witness."""
import os
import pathlib
import subprocess
import threading
import urllib.request

from support.ports import reserve_port
from support.tools import find_tool
from support.wait import eventually


class Minio:
    """A running server that keeps its data and its log in `home`. Has the interface of Etcd."""

    BUCKET, ACCESS_KEY, SECRET_KEY = "witness", "witness", "the-secret-of-the-witness"

    def __init__(self, home, environment=None):
        self.environment = environment or {}
        self.home, self.port, self.process = pathlib.Path(home), reserve_port(), None
        self.url = f"http://127.0.0.1:{self.port}"
        self.store_url = f"s3://{self.BUCKET}?endpoint={self.url}"
        self.lock = threading.Lock()  # A thread that kills the server holds this until the restart.
        (self.home / "minio" / self.BUCKET).mkdir(parents=True)
        self.start()

    def start(self):
        """Starts the server, also after kill(), and waits until it accepts writes."""
        program = find_tool("minio")
        if not program:
            raise RuntimeError("minio is missing: install micromamba, then run scripts/setup")
        settings = {"MINIO_ROOT_USER": self.ACCESS_KEY, "MINIO_ROOT_PASSWORD": self.SECRET_KEY,
                    "MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "HOME": str(self.home)}
        with (self.home / "minio.log").open("ab") as log:
            self.process = subprocess.Popen(
                [program, "server", f"--address=127.0.0.1:{self.port}", self.home / "minio"],
                env={**os.environ, **settings, **self.environment}, stdout=log, stderr=log)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def is_healthy():
            if self.process.poll() is not None:
                raise RuntimeError(f"minio exited: see {self.home}/minio.log")
            opener.open(self.url + "/minio/health/cluster", timeout=10).close()
            return True

        try:
            eventually(is_healthy, ignoring=(OSError,))
        except BaseException:
            self.kill()
            raise

    def kill(self):
        self.process.kill()
        self.process.wait()
