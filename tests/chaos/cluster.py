"""A group of three stores, the daemon that serves it or one for each, and the log of what happened to them."""
import contextlib
import glob
import http.client
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor

from etcd_server import Etcd
from links import Link, free_port
from older_versions import OlderVersions
from stores import BucketStore, DirectoryStore, read_tree

NAMES = ("a", "b", "c")
KINDS = {"file": ("file",) * 3, "rocksdb": ("rocksdb",) * 3, "s3": ("s3",) * 3,
         "mixed": ("file", "rocksdb", "file"), "each": ("file", "rocksdb", "s3")}
GROUP = "/api/v1/groups/g"
SMALL_DISK = 200 << 20  # bytes

CONFIG = """[node]
data_dir = "{data}"
{region}
[api]
listen = "127.0.0.1:{port}"
{stores}
[groups.g]
{members}
late_write_window = "{window}s"
call_timeout = "20s"
health_check_interval_seconds = 1
health_check_timeout = "2s"
failover_cooldown = "1s"
failover_most_per_day = 100000
{group}
"""
PRIMARY = """primary = "{primary}"
targets = [{targets}]"""
PRIMARIES = """topology = "{topology}"
replicas = [{replicas}]"""
NODES = """
nodes_listen = "127.0.0.1:{link}"
nodes_token = "secret"
"""
STORE = """[stores.{name}]
url = "{url}"
"""
KEYS = """access_key = "key"
secret_key = "secret"
"""
GATEWAY = """[s3]
listen = "127.0.0.1:{port}"
[s3.buckets.bucket]
group = "g"
[s3.keys.key]
secret_key = "secret"
read = ["bucket"]
write = ["bucket"]
delete = ["bucket"]
list = ["bucket"]
"""


def gateway_mode(options):
    """The group's mode under --gateway, where no receipt says which stores have a write."""
    if options.topology == "primary_replica":
        return "semi_sync"  # with async any write may be lost with its primary
    # One daemon chooses among several primaries, and does not say which: so all must have the write.
    return "sync" if options.topology == "multi_primary" and not options.nodes else "async"


class Cluster:
    """`options`: those of the command line."""

    def __init__(self, options):
        self.options, self.home, self.began = options, options.home, time.monotonic()
        self.events, self.violations = [], []
        self.volumes = {name: self.make_volume(name) for name in (*NAMES, "data")}
        self.stores = {name: self.make_store(name, kind)
                       for name, kind in zip(NAMES, KINDS[options.stores])}
        self.primary = "a"
        self.etags = {}  # of all values that were sent to the S3 endpoint: their names, by ETag
        self.versions = OlderVersions(options.keep_versions)
        self.etcd = Etcd(self.home) if options.nodes and options.topology == "primary_replica" else None
        self.links = {}  # by who asks, and the port that answers
        shares = [[store] for store in self.stores.values()] if options.nodes else [[*self.stores.values()]]
        self.daemons = [self.make_daemon(share) for share in shares]
        if options.port:
            self.daemons[0].port = options.port
        for daemon in self.daemons:
            daemon.write_config()

    def close(self):
        for daemon in self.daemons:
            daemon.terminate()
        if self.etcd:
            self.etcd.kill()
        for link in self.links.values():
            link.refuse()
        for store in self.stores.values():
            store.close()
        if self.options.small_disks:
            for volume in self.volumes.values():
                subprocess.run(["umount", "-l", volume], check=False)

    def start(self, patience):
        """Whether all run. None is ready before the others answer it."""
        with ThreadPoolExecutor(len(self.daemons)) as pool:
            return all(pool.map(lambda daemon: daemon.start(patience), self.daemons))

    def daemon_of(self, store):
        """The one that serves the store of that name."""
        return next(daemon for daemon in self.daemons if store in daemon.names)

    def may_happen(self, fault):
        planned = [name for _, name, _ in self.options.plan]
        return fault in (planned or self.options.faults)

    def url(self, daemon, other=None):
        """By which a daemon reaches another one; None: etcd."""
        port = other.link if other else self.etcd.port
        if self.may_happen("cut_off"):
            def is_cut():
                return "nodes" in daemon.cut_from | other.cut_from if other else "etcd" in daemon.cut_from
            if (daemon, port) not in self.links:
                self.links[daemon, port] = Link(port, is_cut)
            port = self.links[daemon, port].port
        return f"http://127.0.0.1:{port}"

    def links_to(self, daemon):
        return [link for link in list(self.links.values()) if link.to == daemon.link]

    def make_volume(self, name):
        volume = os.path.join(self.home, name)
        os.makedirs(volume)
        if self.options.small_disks:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK}", "tmpfs", volume], check=True)
        return volume

    def make_store(self, name, kind):
        if kind == "s3":
            return BucketStore(name, f"{self.options.seed} {name}", latest=self.options.window / 2)
        return DirectoryStore(kind, name, self.volumes[name])

    def make_daemon(self, stores):
        name = "".join(store.name for store in stores)
        return Daemon(self, stores, os.path.join(self.home, f"daemon-{name}"),
                      os.path.join(self.volumes["data"], f"data-{name}"))

    # What happened.

    def now(self):
        return time.monotonic() - self.began

    def log(self, text):
        self.events.append(f"{self.now():8.3f}  {text}")
        if self.options.verbose:
            print(self.events[-1], flush=True)

    def violation(self, what, history=()):
        self.violations.append((what, history))

    def value_of(self, etag):
        return self.etags.get(etag.strip('"'), f"of the ETag {etag}")

    def check_etag(self, where, value, etag):
        """It must be the one that S3 makes of the bytes and parts which were sent."""
        if self.value_of(etag or "") != value:
            right = [each for each, name in list(self.etags.items()) if name == value]
            self.violation(f"{where}: {value} has the ETag {etag}, and was written with {right}")

    # What is there.

    def status(self, patience=10):
        """The group's, or None where a daemon does not serve it or knows another primary.
        `targets` has what each daemon says."""
        statuses = [daemon.status(patience) for daemon in self.daemons]
        if None in statuses:
            return None
        self.primary = max(statuses, key=lambda each: each["epoch"])["primary"]
        if any(each["primary"] != self.primary for each in statuses):
            return None
        return {**statuses[0], "in_doubt": sum(each["in_doubt"] for each in statuses),
                "targets": [target for each in statuses for target in each["targets"]]}

    def read_store(self, name, key):
        """What a store holds: looked up beside the daemon, but where only that can read it."""
        if self.stores[name].kind != "rocksdb":
            return self.stores[name].read(key)
        code, _, body = self.daemon_of(name).ask("GET", f"{GROUP}/objects/{key}?from={name}")
        if code not in (200, 404):
            raise OSError(f"{name} does not show {key}: {body}")
        return body if code == 200 else None

    def read_below(self, name, prefix):
        """The bodies of a store's objects, by the rest of their keys. Of a database: from a copy of it."""
        store, daemon = self.stores[name], self.daemon_of(name)
        if store.kind != "rocksdb":
            return store.read_below(prefix)
        with tempfile.TemporaryDirectory(dir=self.home) as home:
            with daemon.lock, daemon.stopped():
                shutil.copytree(store.path, f"{home}/copy")
            subprocess.run([self.options.godwit, "-q", "sync", f"rocksdb://{home}/copy//{prefix}",
                            f"file://{home}/objects?fsync=never"], check=True, env={"HOME": home})
            return read_tree(f"{home}/objects")


class Daemon:
    """`godwit run`. Whoever ends it on purpose holds `lock` until it runs again."""

    def __init__(self, cluster, stores, home, data_dir):
        """`stores`: those that it serves. `home`: a new directory for its config and log."""
        self.cluster, self.stores, self.names = cluster, stores, [store.name for store in stores]
        self.home, self.data_dir = home, data_dir
        os.makedirs(home)
        self.port, self.link, self.s3_port = free_port(), free_port(), free_port()
        self.mode = tomllib.loads(cluster.options.group).get("mode", gateway_mode(cluster.options))
        self.clock = Clock(self.home) if cluster.may_happen("clock") else None
        self.process, self.lock = None, threading.Lock()
        self.ended = []  # when, on purpose
        self.cut_from = set()  # "nodes", "etcd"

    def __str__(self):
        return f"the daemon of {', '.join(self.names)}"

    def write_config(self):
        """With the primary of today: where the data_dir is new the daemon insists on that."""
        options = self.cluster.options
        primary = NAMES[0] if options.nodes else self.cluster.primary
        if options.topology == "primary_replica":
            targets = ", ".join(f"{{ {self.replica(name)}, sync_timeout_seconds = 5 }}"
                                for name in NAMES if name != primary)
            members = PRIMARY.format(primary=primary, targets=targets)
            if primary not in self.names:
                members += f'\nprimary_node = "{self.cluster.url(self, self.cluster.daemon_of(primary))}"'
            if self.cluster.etcd:
                members += f'\netcd = ["{self.cluster.url(self)}"]'
        else:
            replicas = ", ".join(f"{{ {self.replica(name)} }}" for name in NAMES)
            members = PRIMARIES.format(topology=options.topology, replicas=replicas)
        members += f'\nkeep_versions = "{options.keep_versions}s"' if options.keep_versions else ""
        members += NODES.format(link=self.link) if options.nodes else ""
        group, region = options.group, ""
        if options.gateway:
            group = re.sub(r"(?m)^\s*mode\s*=.*", "", group) + f'\nmode = "{self.mode}"\n'
            group += GATEWAY.format(port=self.s3_port)
            region = f'region = "{self.names[-1]}"'  # Of one store of each kind, the bucket takes the uploads.
        stores = "".join(STORE.format(name=store.name, url=store.url)
                         + (KEYS if store.kind == "s3" else "") for store in self.stores)
        with open(os.path.join(self.home, "godwit.toml"), "w", encoding="utf-8") as file:
            file.write(CONFIG.format(data=self.data_dir, port=self.port, stores=stores, members=members,
                                     window=options.window, group=group, region=region))

    def replica(self, name):
        if name in self.names:
            return f'store = "{name}"'
        return f'name = "{name}", node = "{self.cluster.url(self, self.cluster.daemon_of(name))}"'

    # What it says.

    def ask(self, method, path, body=None, patience=40, connection=None, headers=()):
        """Status, headers in lower case, and body; OSError or HTTPException without an answer."""
        used = connection or self.connect(patience)
        try:
            used.request(method, path, json.dumps(body) if isinstance(body, dict) else body, dict(headers))
            answer = used.getresponse()
            return answer.status, {name.lower(): value for name, value in answer.getheaders()}, answer.read()
        finally:
            if connection is None:
                used.close()

    def connect(self, patience=40, port=None):
        connection = http.client.HTTPConnection("127.0.0.1", port or self.port, timeout=patience)
        try:
            connection.connect()
        except ConnectionResetError as error:  # It was killed in the handshake: nothing was sent either.
            raise ConnectionRefusedError from error
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def status(self, patience):
        try:
            code, _, body = self.ask("GET", GROUP, patience=patience)
        except (OSError, http.client.HTTPException):
            return None
        status = json.loads(body) if code == 200 else {}
        return status if status.get("open") else None

    def is_ready(self):
        try:
            return self.ask("GET", "/readyz", patience=2)[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    # Its process.

    def start(self, patience=90):
        """Until it is ready. One that ends instead is started again; False if that does not help."""
        deadline = time.monotonic() + patience
        while time.monotonic() < deadline:
            if not self.is_running():
                self.launch()
            while self.is_running() and time.monotonic() < deadline:
                if self.is_ready():
                    return True
                time.sleep(0.05)
            if not self.is_running():
                self.cluster.log(f"{self} did not start: exit code {self.process.returncode}")
                time.sleep(0.5)
        return False

    def launch(self):
        for link in self.cluster.links_to(self):
            link.listen()
        environment = {**os.environ, "HOME": self.home}
        if self.clock:
            environment.update(self.clock.environment)
        with open(os.path.join(self.home, "daemon.log"), "ab") as log:
            self.process = subprocess.Popen(
                [self.cluster.options.godwit, "run", "-c", os.path.join(self.home, "godwit.toml")],
                stdout=log, stderr=log, cwd=self.home, env=environment)

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        self.process.send_signal(number)

    @contextlib.contextmanager
    def stopped(self):
        self.signal(signal.SIGSTOP)
        yield
        self.signal(signal.SIGCONT)

    def kill(self):
        self.ended.append(self.cluster.now())
        self.signal(signal.SIGKILL)
        self.process.wait()
        for link in self.cluster.links_to(self):
            link.refuse()

    def terminate(self, patience=60):
        """Its exit code."""
        if self.process is None:
            return None
        self.ended.append(self.cluster.now())
        self.signal(signal.SIGTERM)
        try:
            return self.process.wait(patience)
        except subprocess.TimeoutExpired:
            self.kill()
            return "none: it hung"


class Clock:
    """Steps the time of day of the daemon alone, by libfaketime."""

    LIBRARY = "/usr/lib/*/faketime/libfaketimeMT.so.1"

    def __init__(self, home):
        self.path = os.path.join(home, "clock")
        self.step(0)
        self.environment = {
            "LD_PRELOAD": glob.glob(self.LIBRARY)[0], "FAKETIME_TIMESTAMP_FILE": self.path,
            "FAKETIME_NO_CACHE": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}

    @classmethod
    def is_installed(cls):
        return bool(glob.glob(cls.LIBRARY))

    def step(self, seconds):
        with open(self.path + ".new", "w", encoding="utf-8") as file:
            file.write(f"{seconds:+d}\n")
        os.rename(self.path + ".new", self.path)
