"""Azurite, Microsoft's emulator of Azure Storage, and the fixtures that start it."""
import base64
import contextlib
import hmac
import os
import pathlib
import secrets
import subprocess
import urllib.parse
import urllib.request

import pytest

from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT, eventually


class Azurite:
    """A running Blob service with one account, in memory. Its log is in `home`."""

    ACCOUNT, KEY = "tester", base64.b64encode(b"the key of the tests").decode()

    def __init__(self, program, home):
        port = reserve_port()
        self.endpoint = f"http://127.0.0.1:{port}/{self.ACCOUNT}"
        self.options = f"account={self.ACCOUNT}&endpoint={self.endpoint}"
        with (home / "azurite.log").open("ab") as log:
            self.process = subprocess.Popen(
                [program, "--blobHost", "127.0.0.1", "--blobPort", str(port), "--silent",
                 "--blobKeepAliveTimeout", "120", "--inMemoryPersistence", "--disableTelemetry"],
                env={**os.environ, "AZURITE_ACCOUNTS": f"{self.ACCOUNT}:{self.KEY}"},
                cwd=home, stdout=log, stderr=log)

    def sas_token(self):
        """Returns an account SAS that may read, write, delete and list."""
        fields = {"sp": "rwdlc", "ss": "b", "srt": "co", "st": "", "se": "2100-01-01T00:00:00Z",
                  "sip": "", "spr": "", "sv": "2019-12-12"}
        text = "\n".join([self.ACCOUNT, *fields.values(), ""])
        signature = hmac.digest(base64.b64decode(self.KEY), text.encode(), "sha256")
        query = {name: value for name, value in fields.items() if value}
        return urllib.parse.urlencode({**query, "sig": base64.b64encode(signature)})

    def request(self, method, path, query=""):
        """Sends a request without a body, and returns the response's body."""
        if self.process.poll() is not None:
            raise RuntimeError("Azurite has exited: see azurite.log")
        url = f"{self.endpoint}/{path}?{query}{self.sas_token()}"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        request = urllib.request.Request(url, method=method)
        with opener.open(request, timeout=DEFAULT_TIMEOUT) as response:
            return response.read()

    def new_container(self):
        """Creates a container and returns its name."""
        name = f"c{secrets.token_hex(8)}"
        self.request("PUT", name, "restype=container&")
        return name


@pytest.fixture(scope="session")
def azurite_program():
    """The program that scripts/setup installs. Using this fixture adds the marker `tools`."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    program = pathlib.Path(cache, "godwit/azurite/node_modules/.bin/azurite-blob")
    return program if program.exists() else pytest.skip("Azurite is missing: run scripts/setup")


@pytest.fixture
def azurite(azurite_program, tmp_path):
    """A running Azurite for this test."""
    server = Azurite(azurite_program, tmp_path)
    with server.process, contextlib.ExitStack() as stack:
        stack.callback(server.process.kill)
        eventually(server.new_container, ignoring=(OSError,))
        yield server
