"""oidc-provider, a certified OpenID Connect provider, with keys that the tests can also sign with."""
import json
import os
import pathlib
import socket
import subprocess
import time
import urllib.parse
import urllib.request

import jwt
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from support.ports import reserve_port
from support.wait import eventually

PACKAGE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"),
                       "godwit/oidc-provider/node_modules/oidc-provider/lib/index.js")
SERVICE_ACCOUNT = "system:serviceaccount:prod:app"


def new_rsa_key():
    return rsa.generate_private_key(65537, 2048)


class OidcProvider:
    """A provider whose private `keys`, by key ID, take effect at the next start()."""

    def __init__(self):
        self.port, self.process = reserve_port(), None
        self.issuer = f"http://127.0.0.1:{self.port}"
        # PyJWT omits leading zeros in a JWK, which this EC key does not have.
        self.keys = {"rsa": new_rsa_key(), "ec": ec.derive_private_key(3 << 250, ec.SECP256R1())}

    def start(self, *clients):
        self.close()
        keys = []
        for name, key in self.keys.items():
            kind = jwt.algorithms.ECAlgorithm if name == "ec" else jwt.algorithms.RSAAlgorithm
            keys.append({**json.loads(kind.to_jwk(key)), "kid": name, "use": "sig"})
            keys[-1].pop("key_ops", None)  # The provider rejects PyJWT's value.
        self.process = subprocess.Popen([
            "node", pathlib.Path(__file__).with_name("oidc_provider.mjs"), PACKAGE,
            json.dumps({"port": self.port, "keys": keys, "clients": clients})])
        address = "127.0.0.1", self.port
        eventually(lambda: socket.create_connection(address), ignoring=(OSError,)).close()
        return self

    def close(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def log_in(self, url, name):
        """Submits the provider's forms at `url`, and returns the query of the final redirect."""
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                              urllib.request.HTTPCookieProcessor())
        for form in (None, f"prompt=login&login={name}&password=any".encode(), b"prompt=consent"):
            with browser.open(url, form) as page:
                url = page.url
        return dict(urllib.parse.parse_qsl(urllib.parse.urlsplit(url).query))

    def section(self, *grants):
        """Returns godwit's config for this provider."""
        return f'[identity."{self.issuer}"]\nclient_id = "godwit"\ngrants = {json.dumps(grants)}\n'

    def token(self, kid="rsa", algorithm="RS256", key=None, header=(), **changes):
        """Returns a token in the format of Kubernetes. A claim that is None is left out."""
        claims = {"iss": self.issuer, "aud": ["godwit"], "sub": SERVICE_ACCOUNT,
                  "nbf": int(time.time()), "exp": time.time() + 600,
                  "kubernetes.io": {"namespace": "prod"}, **changes}
        return jwt.encode({name: value for name, value in claims.items() if value is not None},
                          key or self.keys[kid], algorithm, {"kid": kid, **dict(header)})
