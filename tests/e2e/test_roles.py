"""The credential sources of docs/guides/aws-credentials.md, against MinIO's STS."""
import base64
import hashlib
import hmac
import http.server
import json
import threading
import time

import pytest

from support.commands import assert_error, write_file

CLIENT, CLIENT_SECRET = b"godwit", b"the-secret-of-the-client"


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=")


def identity_token(secret):
    claims = {"sub": "pod", "aud": CLIENT.decode(), "exp": int(time.time()) + 3600}
    parts = ({"alg": "HS256", "kid": CLIENT.decode()}, claims)
    signed = b".".join(encoded(json.dumps(part).encode()) for part in parts)
    return signed + b"." + encoded(hmac.digest(secret, signed, "sha256"))


class OpenIdProvider(http.server.BaseHTTPRequestHandler):
    """Publishes no keys. MinIO then verifies tokens with the client's secret."""

    def do_GET(self):
        self.send_response_only(200)
        self.end_headers()
        url = f"http://127.0.0.1:{self.server.server_port}"
        self.wfile.write(json.dumps({"issuer": url, "jwks_uri": url, "keys": []}).encode())


@pytest.fixture
def openid(monkeypatch):
    """Makes a MinIO server that starts later accept web identities."""
    with http.server.HTTPServer(("127.0.0.1", 0), OpenIdProvider) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for name, value in {"CONFIG_URL": f"http://127.0.0.1:{server.server_port}",
                            "CLIENT_ID": CLIENT.decode(), "CLIENT_SECRET": CLIENT_SECRET.decode(),
                            "ROLE_POLICY": "readwrite"}.items():
            monkeypatch.setenv("MINIO_IDENTITY_OPENID_" + name, value)
        yield
        server.shutdown()


def test_each_source_signs_requests_or_explains_its_failure(godwit, openid, minio):
    keys = {"Version": 1, "AccessKeyId": minio.ACCESS_KEY, "SecretAccessKey": minio.SECRET_KEY,
            "Expiration": "2100-01-01T00:00:00+00:00"}
    write_file(godwit.home / "keys.json", json.dumps(keys).encode())
    write_file(godwit.home / ".aws/config", b"""
[profile process]
credential_process = echo a warning >&2; cat keys.json
[profile broken]
credential_process = cat keys.json; echo log in first >&2; false
[profile role]
role_arn = arn:aws:iam::111122223333:role/any
source_profile = process
""")
    write_file(godwit.home / "token", identity_token(CLIENT_SECRET))
    write_file(godwit.home / "forged", identity_token(b"another secret"))
    role = "arn:minio:iam:::role/" + encoded(hashlib.sha1(CLIENT).digest()).decode()

    def put(expect=0, **variables):
        unset = dict.fromkeys(("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_CONFIG_FILE"))
        return godwit("cp", "keys.json", minio.store_url.replace("?", "/k?"), expect=expect,
                      env={**unset, "AWS_ENDPOINT_URL_STS": minio.url, **variables})

    put(AWS_PROFILE="process")
    put(AWS_PROFILE="role")
    put(AWS_ROLE_ARN=role, AWS_WEB_IDENTITY_TOKEN_FILE=godwit.home / "token")
    refused = put(None, AWS_ROLE_ARN=role, AWS_WEB_IDENTITY_TOKEN_FILE=godwit.home / "forged")
    assert_error(refused, "assuming " + role, "STS at")
    failed = put(None, AWS_PROFILE="broken")
    assert_error(failed, "credential_process of profile 'broken'", "log in first")
    assert minio.SECRET_KEY not in failed.stderr
