"""The Kubernetes API server."""
import http.client
import json
import ssl
import subprocess
from contextlib import closing

from support.daemon import make_certificate
from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT


class Kubernetes:
    """A real API server. It has no controllers and no nodes, so it runs no pods."""

    def __init__(self, program, etcd, home, *options):
        self.port = reserve_port()
        certificate, key = make_certificate(home, "kubernetes", "rsa:2048")
        self.url, self.certificate = f"https://127.0.0.1:{self.port}", certificate
        self.tls = ssl.create_default_context(cafile=certificate)
        self.helm_options = [f"--kube-apiserver=https://127.0.0.1:{self.port}",
                             "--kube-token=token", f"--kube-ca-file={certificate}"]
        (home / "tokens").write_text("token,admin,admin,system:masters\n")
        self.process = subprocess.Popen([
            program, f"--etcd-servers={etcd.url}", f"--secure-port={self.port}",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none", f"--token-auth-file={home}/tokens",
            f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            f"--service-account-issuer={self.url}", "--disable-admission-plugins=ServiceAccount",
            "--watch-cache=false", *options])

    def close(self):
        self.process.kill()
        self.process.wait()

    def request(self, path, body=None):
        """Sends a GET, or a POST of `body`, which must succeed. Returns the response's body."""
        if self.process.poll() is not None:
            raise RuntimeError(f"kube-apiserver exited with {self.process.returncode}")
        headers = {"Authorization": "Bearer token", "Content-Type": "application/json"}
        with closing(http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls,
                                                 timeout=DEFAULT_TIMEOUT)) as connection:
            connection.request("POST" if body else "GET", path, body and json.dumps(body), headers)
            response = connection.getresponse()
            assert response.status < 300, response.read()
            return response.read()
