"""TLS connections to S3: each failure is reported in one line that names the remedy."""
import shutil
import ssl
import subprocess

import pytest

from support.commands import assert_error
from support.daemon import make_certificate

NEW_KEY = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]


class Authority:
    """A private CA whose certificate is `path`."""

    def __init__(self, home):
        self.home, self.path = home, home / "ca.pem"
        self.openssl("req", "-x509", *NEW_KEY, "-keyout", "ca.key", "-out", self.path,
                     "-days", "4", "-subj", "/CN=godwit test CA")

    def openssl(self, *arguments):
        """Runs OpenSSL two days in the past, so that it can issue an expired certificate."""
        subprocess.run(["faketime", "-f", "-2d", "openssl", *arguments], check=True,
                       capture_output=True, cwd=self.home)

    def issue(self, name, alt_names="IP:127.0.0.1", days="4"):
        """Creates NAME.crt and NAME.key, and returns the path of NAME.pem, which holds both."""
        self.openssl("req", *NEW_KEY, "-keyout", f"{name}.key", "-out", "csr", "-subj", "/CN=x")
        (self.home / "extensions").write_text(f"subjectAltName={alt_names}")
        self.openssl("x509", "-req", "-in", "csr", "-CA", self.path, "-CAkey", "ca.key",
                     "-days", days, "-extfile", "extensions", "-out", f"{name}.crt")
        both = self.home / f"{name}.pem"
        both.write_text("".join(both.with_suffix(end).read_text() for end in (".crt", ".key")))
        return both


@pytest.fixture
def ca(tmp_path):
    return Authority(tmp_path)


@pytest.fixture
def serve(ca, make_fake_s3):
    """Starts a fake S3 with a certificate from the CA. The options go to Authority.issue()."""
    def start(require_client_certificate=False, **options):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(ca.issue("server", **options))
        if require_client_certificate:
            tls.verify_mode = ssl.CERT_REQUIRED
            tls.load_verify_locations(ca.path)
        return make_fake_s3(tls=tls)

    return start


@pytest.fixture
def ls(godwit, ca, fake_credentials):
    """Lists a bucket over HTTPS. Expects success, or an error with the phrases in `error`."""
    def run(server, options="", *, error=(), ca_option=True, host="127.0.0.1", env=None):
        arguments = ["--ca-file", ca.path] if ca_option else []
        url = f"s3://bucket/?endpoint=https://{host}:{server.port}{options}"
        done = godwit(*arguments, "ls", url, env=env, expect=(2, 4) if error else 0)
        if error:
            assert_error(done, *error)
        else:
            assert done.stderr == ""

    return run


@pytest.mark.quick
def test_every_way_to_trust_a_ca_works(ca, serve, ls, tmp_path):
    server = serve()
    ls(server)
    ls(server, f"&ca_file={ca.path}", ca_option=False)
    ls(server, ca_option=False, env={"AWS_CA_BUNDLE": ca.path})
    unrelated, _ = make_certificate(tmp_path, "unrelated")
    ls(server, env={"AWS_CA_BUNDLE": unrelated})  # --ca-file takes precedence.
    directory = tmp_path / "trusted"
    directory.mkdir()
    shutil.copy(ca.path, directory)
    ca.openssl("rehash", directory)
    ls(server, f"&ca_dir={directory}", ca_option=False)


def test_unknown_ca(serve, ls):
    ls(serve(), ca_option=False, error=["certificate", "--ca-file"])


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_certificate_for_another_host(serve, ls, host):
    ls(serve(alt_names="DNS:other.example,IP:127.0.0.2"), host=host,
       error=["mismatch", "use one of them in the endpoint's URL"])


def test_expired_certificate(serve, ls):
    ls(serve(days="1"), error=["expired", "renew the server's certificate"])


def test_server_without_tls(make_fake_s3, ls):
    ls(make_fake_s3(), error=["plain http"])


def test_server_that_requires_a_client_certificate(ca, serve, ls, tmp_path):
    server = serve(require_client_certificate=True)
    ls(server, error=["does it require a client certificate?"])
    ls(server, f"&client_cert={ca.issue('client')}")
    ls(server, f"&client_cert={tmp_path}/client.crt&client_key={tmp_path}/client.key")


def test_missing_files(serve, ls):
    server = serve()
    ls(server, "&ca_file=/none.pem", error=["none.pem"])
    ls(server, "&ca_dir=/none", error=["/none", "rehash"])
    ls(server, "&client_cert=/none.pem", error=["none.pem"])
    ls(server, "&client_key=/none.pem", error=["client_cert"])
