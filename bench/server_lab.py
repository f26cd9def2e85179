"""Starts godwit, MinIO, Garage and SeaweedFS, as one node or as several, with the bucket `bench`.

Each function takes an ExitStack, which stops the servers, and an empty directory.
"""
import collections
import contextlib
import http.client
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys

from s3_lab import Signer, free_ports, running, running_seaweedfs, wait_for

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support import etcd, sites  # noqa: E402
from support.daemon import Daemon, write_private  # noqa: E402
from support.tools import find_tool  # noqa: E402
from support.wait import eventually  # noqa: E402

KEY, SECRET = "GK" + os.urandom(12).hex(), os.urandom(32).hex()  # Garage requires this format
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
Response = collections.namedtuple("Response", "headers body")


class Server:
    """The S3 port of one node, and the processes of all nodes.

    `certificates` is a directory, or None for plain HTTP. `settle` waits for replication.
    """

    def __init__(self, port, processes, certificates=None, settle=lambda: None):
        self.port, self.pids, self.settle = port, [process.pid for process in processes], settle
        self.tls = certificates and ssl.create_default_context(cafile=f"{certificates}/public.crt")

    def connect(self):
        connection = socket.create_connection(("127.0.0.1", self.port), 300)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.tls.wrap_socket(connection, server_hostname="127.0.0.1") if self.tls else connection

    def request(self, method, target="", body=b"", connection=None):
        """Returns a Response. Raises OSError unless the request succeeds."""
        with contextlib.nullcontext(connection) if connection else self.connect() as stream:
            stream.sendall(Signer(self.port, KEY, SECRET).head(method, f"/bench{target}", len(body)))
            stream.sendall(body)
            with http.client.HTTPResponse(stream, method=method) as response:
                response.begin()
                content = response.read()
        if response.status not in (200, 204):
            raise OSError(f"{method} {target}: {response.status} {content}")
        return Response(response.headers, content)

    def create_bucket(self):
        wait_for("the server creates a bucket", lambda: self.request("PUT"))
        return self

    def enable_versioning(self):
        self.request("PUT", "?versioning=", VERSIONING)
        return self


def program(name):
    return find_tool(name) or name


def folders(home, count):
    for number in range(count):
        (home / str(number)).mkdir()
        yield home / str(number)


def godwit(binary, stack, home, certificates=None):
    api, port = free_ports(2)
    tls = f'certificate_file = "{certificates}/public.crt"\nkey_file = "{certificates}/private.key"\n'
    write_private(home / "godwit.toml",
                  f'[node]\ndata_dir = "{home}/data"\n[api]\nlisten = "127.0.0.1:{api}"\n'
                  f'[stores.disk]\nurl = "file://{home}/objects"\n[groups.g]\nprimary = "disk"\ntargets = []\n'
                  f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "g"\n{tls if certificates else ""}'
                  f'[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\nall = ["*"]\n')
    (home / "objects").mkdir()
    process = stack.enter_context(running([binary, "run"], home))
    return Server(port, [process], certificates).create_bucket()


def godwit_nodes(binary, count, stack, home):
    """Runs what `godwit init --nodes` generates, including etcd. Only the clients use plain HTTP."""
    nodes = sites.place(*(stack.enter_context(Daemon(binary, home, name)) for name in "abc"[:count]))
    sites.init(nodes)
    port, = free_ports(1)
    config = (home / "godwit.toml").read_text().replace(f"{nodes[0].host}:9000", f"127.0.0.1:{port}")
    config = re.sub(r"(?s)(\[s3\].*?)certificate_file[^\n]*", r"\1", config)
    (home / "godwit.toml").write_text(f'{config}[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\nall = ["*"]\n')
    (home / "godwit.toml").chmod(0o600)
    members = []
    for path in home.glob("*/etcd.env"):
        variables = dict(line.split("=", 1) for line in path.read_text().splitlines())
        members.append(stack.enter_context(running([etcd.program()], path.parent, env=variables)))
    sites.start(*nodes)
    processes = [node.process for node in nodes] + members
    return Server(port, processes, settle=lambda: wait_for_targets(nodes[0])).create_bucket()


def wait_for_targets(primary):
    eventually(lambda: all(target["standing"] == "in_sync" and target["caught_up"]
                           for target in primary.status(sites.MAIN)["targets"]), interval=0.2)


def minio(stack, home, certificates=None):
    port, = free_ports(1)
    settings = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    command = [program("minio"), "server", "--quiet", f"--address=127.0.0.1:{port}",
               f"--certs-dir={certificates or home / 'certs'}", home / "objects"]
    process = stack.enter_context(running(command, home, env={**os.environ, **settings, "HOME": home}))
    return Server(port, [process], certificates).create_bucket()


def minio_pair(stack, home):
    """Runs two MinIOs with synchronous bucket replication, which requires versioning."""
    first, second = (minio(stack, folder).enable_versioning() for folder in folders(home, 2))
    login = f"http://{KEY}:{SECRET}@127.0.0.1"
    subprocess.run([program("mc"), "replicate", "add", "first/bench", "--sync", "--replicate=delete,delete-marker",
                    f"--remote-bucket={login}:{second.port}/bench"], check=True, stdout=subprocess.DEVNULL,
                   env={**os.environ, "HOME": home, "MC_HOST_first": f"{login}:{first.port}"})
    wait_for("MinIO replicates", lambda: first.request("PUT", "/probe", b"x") and second.request("HEAD", "/probe"))
    first.pids += second.pids
    return first


def garage(stack, home, count=1):
    """Runs `count` nodes that each hold a copy. Several nodes use fsync, as godwit always does."""
    def admin(node, words, check=True):
        return subprocess.run([program("garage"), "-c", node / "garage.toml", *words.split()],
                              capture_output=True, text=True, check=check)
    nodes, ports, processes = list(folders(home, count)), free_ports(2 * count), []
    fsync = "metadata_fsync = true\ndata_fsync = true\n" if count > 1 else ""
    for node, port, rpc in zip(nodes, ports, ports[count:]):
        write_private(node / "garage.toml",
                      f'metadata_dir = "{node}/meta"\ndata_dir = "{node}/objects"\nreplication_factor = {count}\n'
                      f'{fsync}rpc_bind_addr = "127.0.0.1:{rpc}"\nrpc_public_addr = "127.0.0.1:{rpc}"\n'
                      f'rpc_secret = "{SECRET}"\n'
                      f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{port}"\n')
        # By default Garage logs every request, which the other servers do not.
        processes.append(stack.enter_context(running([program("garage"), "-c", "garage.toml", "server"], node,
                                                     env={**os.environ, "RUST_LOG": "warn"})))
        wait_for("Garage responds", lambda node=node: admin(node, "status", check=False).returncode == 0)
        address = admin(node, "node id -q").stdout
        for earlier in nodes[:nodes.index(node)]:
            admin(earlier, f"node connect {address}")
        admin(nodes[0], f"layout assign -z zone{node.name} -c 100G {address[:16]}")
    for words in ("layout apply --version 1", f"key import --yes {KEY} {SECRET}", "bucket create bench",
                  f"bucket allow --read --write bench --key {KEY}"):
        admin(nodes[0], words)
    return Server(ports[0], processes)


def seaweedfs(stack, home):
    port, process = stack.enter_context(running_seaweedfs(program("weed"), home, KEY, SECRET))
    return Server(port, [process]).create_bucket()
