"""Two sites as `godwit init --nodes` sets them up, and the HAProxy that it configures."""
import contextlib
import os
import re
import secrets
import shutil
import socket
import subprocess

import boto3
import botocore.config

from support.gateway import client_of
from support.ports import reserve_port
from support.wait import eventually

MAIN = "/api/v1/groups/main"
HAPROXY = shutil.which("haproxy", path=f"{os.environ['PATH']}:/usr/sbin")


def place(*daemons):
    """Gives each daemon a loopback address of its own, with the default ports. Returns them."""
    network = f"127.{1 + secrets.randbelow(250)}.{secrets.randbelow(250)}"
    for number, site in enumerate(daemons, start=1):
        site.host, site.port = f"{network}.{number}", 7070
    return daemons


def nodes_option(sites):
    return "--nodes", ",".join(f"{site.name}={site.host}" for site in sites)


def init(sites, *options, **more):
    return sites[0].godwit("init", *nodes_option(sites), "{node}/objects", *options, **more).stdout


def witness_keys(minio):
    return {"WITNESS_ACCESS_KEY": minio.ACCESS_KEY, "WITNESS_SECRET_KEY": minio.SECRET_KEY}


def launch(*sites, env=None):
    for site in sites:
        site.trust(site.home / "ca.pem")
        site.token = (site.home / "secrets/api_token").read_text().strip()
        site.launch("--node", site.name, env={"no_proxy": "*", **(env or {})})


def start(*sites, env=None):
    launch(*sites, env=env)
    for site in sites:
        site.wait_ready()


def wait_in_sync(sites):
    def is_in_sync():
        for site in sites:
            status = site.status(MAIN)
            [target] = status["targets"]
            assert (target["standing"], target["caught_up"]) == ("in_sync", True), status
            assert site.name != status["primary"] or status["copies_written"] == 2, status
        return True

    eventually(is_in_sync)


def admin_secret(home):
    return (home / "secrets/s3_secret").read_text().strip()


def client_at(site, *key, **config):
    """Returns a client of one site that never retries. The default `key` is 'admin'."""
    key = key or ("admin", admin_secret(site.home))
    return client_of(f"https://{site.host}:9000", *key, verify=str(site.home / "ca.pem"), **config)


class Proxy(contextlib.AbstractContextManager):
    """Runs HAProxy with the haproxy.cfg in `home`, on a free port and as the current user.

    `routes` maps sites to the Relays through which the proxy reaches their S3 ports.
    """

    def __init__(self, home, routes=None):
        self.home, self.port = home, reserve_port()
        text = (home / "haproxy.cfg").read_text().replace(":9443", f":{self.port}")
        for site, relay in (routes or {}).items():
            text = text.replace(f"{site.host}:9000", f"127.0.0.1:{relay.port}")
        (home / "running.cfg").write_text(re.sub(r"(?m)^ +(user|group) haproxy\n", "", text))
        with (home / "haproxy.log").open("wb") as log:
            self._process = subprocess.Popen([HAPROXY, "-db", "-f", home / "running.cfg"],
                                             stdout=log, stderr=log)
        eventually(self._is_listening, ignoring=[OSError])

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()

    def log(self):
        return (self.home / "haproxy.log").read_text()

    def client(self, **config):
        """Returns a boto3 client that has its default timeouts and retries, except for `config`."""
        return boto3.client("s3", "us-east-1", endpoint_url=f"https://localhost:{self.port}",
                            verify=str(self.home / "ca.pem"), aws_access_key_id="admin",
                            aws_secret_access_key=admin_secret(self.home),
                            config=botocore.config.Config(proxies={}, **config))

    def _is_listening(self):
        if self._process.poll() is not None:
            raise RuntimeError(f"haproxy has exited:\n{self.log()}")
        socket.create_connection(("127.0.0.1", self.port)).close()
        return True
