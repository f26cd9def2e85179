"""A group of three stores (two with a witness), the daemons that serve the group, and a log of events."""
import glob
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor

from chaos.older_versions import OlderVersions
from chaos.stores import BucketStore, DirectoryStore, read_tree
from support.daemon import CONNECTION_ERRORS, GROUP, is_started
from support.daemon import Daemon as Node
from support.etcd import Etcd
from support.minio import Minio
from support.ports import reserve_port
from support.postgres import Servers
from support.relay import Relay
from support.sick_disk import SickDisk
from support.wait import DEFAULT_TIMEOUT, eventually

NAMES = ("a", "b", "c")
KINDS = {"file": ("file",) * 3, "rocksdb": ("rocksdb",) * 3, "s3": ("s3",) * 3,
         "mixed": ("file", "rocksdb", "file"), "each": ("file", "rocksdb", "s3")}
SMALL_DISK = 200 << 20  # Bytes.

CONFIG = """[node]
data_dir = "{data}"
{node}
[api]
listen = "127.0.0.1:{port}"
{stores}
[groups.g]
{members}
{timeouts}
failover_cooldown = "1s"
max_failovers_per_day = 100000
{group}
"""
SHORT_TIMEOUTS = """late_write_window = "{window}s"
call_timeout = "20s"
health_check_interval = "1s"
health_check_timeout = "2s"
"""
PRIMARY = """primary = "{primary}"
targets = [{targets}]"""
PRIMARIES = """topology = "{topology}"
replicas = {replicas}"""
NODES_TOKEN = """
nodes_token = "the-token-of-the-nodes"
"""
NODE = """[nodes.{name}]
url = "{url}"
"""
KEYS = """access_key = "key"
secret_key = "secret"
"""
WITNESS = """[stores.witness]
url = "s3://{minio.BUCKET}?endpoint={url}"
access_key = "{minio.ACCESS_KEY}"
secret_key = "{minio.SECRET_KEY}"
"""
SECRET_KEY = "the-secret-of-the-key"
GATEWAY = """[s3]
listen = "127.0.0.1:{port}"
{buckets}
[s3.keys.key]
secret_key = "{secret}"
all = ["bucket*"]
"""
ONE_BUCKET = '[s3.buckets.bucket]\ngroup = "g"'
NEW_BUCKETS = 'new_buckets_in = "g"'
CLUSTER_SECRET = f'cluster_secret = "{"5e" * 32}"'


def gateway_mode(options):
    """Returns the replication mode for --gateway, which implies the stores that hold each write."""
    if options.topology == "primary_replica":
        return "semi_sync"  # With async, any write may be lost with the primary.
    # S3 responses do not name the store that took a write, so with one daemon wait for all stores.
    return "sync" if options.topology == "multi_primary" and not options.nodes else "async"


class Cluster:
    """The stores and daemons for a set of command-line options."""

    def __init__(self, options):
        self.options, self.home, self.began = options, options.home, time.monotonic()
        self.events, self.violations = [], []
        self.names = NAMES[:2] if options.witness else NAMES
        self.disk = SickDisk(self.home) if options.sick_disks else None
        self.volumes = {name: self.make_volume(name) for name in (*self.names, "data")}
        self.stores = {name: self.make_store(name, kind)
                       for name, kind in zip(self.names, KINDS[options.stores])}
        self.primary = "a"
        self.etags = {}  # The name of each value sent to the S3 gateway, by ETag.
        self.versions = OlderVersions(options.keep_versions)
        self.coordinator = None
        if options.nodes and options.topology == "primary_replica":
            self.coordinator = (Minio if options.witness else Etcd)(self.home)
        self.databases = {name: Servers("a") for name in self.names if options.databases}
        self.relays = {}  # By (source daemon, destination daemon or None for the coordinator).
        stores = list(self.stores.values())
        shares = [[store] for store in stores] if options.nodes else [stores]
        self.daemons = [self.make_daemon(share) for share in shares]
        if options.port:
            self.daemons[0].node.port = options.port
        for daemon in self.daemons:
            daemon.write_config()

    def close(self):
        for daemon in self.daemons:
            daemon.terminate()
        if self.coordinator:
            self.coordinator.kill()
        for relay in self.relays.values():
            relay.close()
        for store in self.stores.values():
            store.close()
        for servers in self.databases.values():
            servers.__exit__()
            Servers.forget()
        if self.options.small_disks:
            for volume in self.volumes.values():
                subprocess.run(["umount", "-l", volume], check=False)

    def start(self):
        """Starts all daemons concurrently, because each needs the others to become ready.

        Returns true if all daemons became ready.
        """
        with ThreadPoolExecutor(len(self.daemons)) as pool:
            return all(pool.map(Daemon.start, self.daemons))

    def daemon_of(self, store):
        """Returns the daemon that serves the named store."""
        return next(daemon for daemon in self.daemons if store in daemon.names)

    def may_inject(self, fault):
        planned = [name for _, name, _ in self.options.plan]
        return fault in (planned or self.options.faults)

    def url(self, daemon, other=None):
        """Returns the URL at which `daemon` reaches `other`, or the coordinator if `other` is None."""
        port = other.peer_port if other else self.coordinator.port
        if any(map(self.may_inject, ("cut_off", "one_way", "strand", "link_cut"))) \
                or self.options.round_trip:
            if (daemon, other) not in self.relays:
                self.relays[daemon, other] = Relay(port, round_trip=self.options.round_trip / 1000)
            port = self.relays[daemon, other].port
        return f"http://127.0.0.1:{port}"

    def relays_to(self, daemon):
        return [relay for (_, other), relay in list(self.relays.items()) if other is daemon]

    def disconnect(self, daemon, peers):
        """Silently stops all traffic between `daemon` and `peers`.

        `peers` is a subset of {"nodes", "coordinator"}. Replaces the previous setting for this daemon.
        """
        daemon.cut_from = peers
        for (source, other), relay in list(self.relays.items()):
            if other:
                is_cut = "nodes" in source.cut_from | other.cut_from
            else:
                is_cut = "coordinator" in source.cut_from
            if is_cut:
                relay.hang()
            else:
                relay.resume()

    def make_volume(self, name):
        volume = os.path.join(self.home, name)
        os.makedirs(volume)
        if self.options.small_disks:
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={SMALL_DISK}", "tmpfs", volume],
                           check=True)
        return volume

    def make_store(self, name, kind):
        if kind == "s3":
            # A single daemon runs in the first store's region.
            is_remote = not self.options.nodes and name != NAMES[0]
            round_trip = self.options.round_trip / 1000 if is_remote else 0
            return BucketStore(name, f"{self.options.seed} {name}", self.options.window / 2,
                               round_trip if round_trip or self.options.guarantees else None)
        return DirectoryStore(kind, name, self.volumes[name], self.disk)

    def make_daemon(self, stores):
        name = "".join(store.name for store in stores)
        return Daemon(self, stores, os.path.join(self.home, f"daemon-{name}"),
                      os.path.join(self.volumes["data"], f"data-{name}"))

    # Events and violations.

    def now(self):
        return time.monotonic() - self.began

    def log(self, text):
        self.events.append(f"{self.now():8.3f}  {text}")
        if self.options.verbose:
            print(self.events[-1], flush=True)

    def violation(self, message, history=()):
        self.violations.append((message, history))

    def value_of(self, etag):
        return self.etags.get(etag.strip('"'), f"(unknown ETag {etag})")

    def check_etag(self, where, value, etag):
        """Checks that `etag` is the ETag that S3 computes from the uploaded bytes and parts."""
        if self.value_of(etag or "") != value:
            expected = [each for each, name in list(self.etags.items()) if name == value]
            self.violation(f"{where}: {value} has the ETag {etag}, expected {expected}")

    # State of the group.

    def status(self, timeout=10):
        """Returns the group's status, with the `targets` of all daemons combined.

        Returns None if some daemon does not serve the group, or the daemons disagree on the
        primary.
        """
        statuses = [daemon.status(timeout) for daemon in self.daemons]
        if None in statuses:
            return None
        self.primary = max(statuses, key=lambda each: each["epoch"])["primary"]
        if any(each["primary"] != self.primary for each in statuses):
            return None
        return {**statuses[0], "in_doubt": sum(each["in_doubt"] for each in statuses),
                "targets": [target for each in statuses for target in each["targets"]]}

    def read_store(self, name, key):
        """Returns an object's body, or None. Bypasses the daemon, except for RocksDB."""
        if self.stores[name].kind != "rocksdb":
            return self.stores[name].read(key)
        code, _, body = self.daemon_of(name).request("GET", f"{GROUP}/objects/{key}?from={name}")
        if code not in (200, 404):
            raise OSError(f"cannot read {key} from {name}: {body}")
        return body if code == 200 else None

    def read_prefix(self, name, prefix):
        """Returns the bodies under a prefix, by the rest of the key. Reads RocksDB from a copy."""
        store, daemon = self.stores[name], self.daemon_of(name)
        if store.kind != "rocksdb":
            return store.read_prefix(prefix)
        with tempfile.TemporaryDirectory(dir=self.home) as home:
            with daemon.lock, daemon.node.frozen():
                shutil.copytree(store.path, f"{home}/copy")
            subprocess.run([self.options.godwit, "-q", "sync", f"rocksdb://{home}/copy//{prefix}",
                            f"file://{home}/objects?fsync=never"],
                           check=True, env={"HOME": home})
            return read_tree(f"{home}/objects")


class Daemon:
    """One daemon of the cluster.

    `node` controls the process. A fault holds `lock` for as long as it keeps the daemon down.
    """

    def __init__(self, cluster, stores, home, data_dir):
        """Prepares a daemon for `stores`. `home` is a new directory for the config and the log."""
        self.cluster, self.stores, self.names = cluster, stores, [store.name for store in stores]
        self.home, self.data_dir = home, data_dir
        os.makedirs(home)
        self.node = Node(cluster.options.godwit, home)
        self.peer_port, self.s3_port = reserve_port(), reserve_port()
        self.mode = tomllib.loads(cluster.options.group).get("mode", gateway_mode(cluster.options))
        self.clock = Clock(self.home) if cluster.may_inject("clock") else None
        preloaded = self.clock or cluster.disk
        self.environment = preloaded and preloaded.environment
        self.lock = threading.Lock()
        self.stop_times = []  # When the test stopped the process.
        self.cut_from = set()  # See Cluster.disconnect.

    def __str__(self):
        return f"the daemon of {', '.join(self.names)}"

    def write_config(self):
        """Writes the config with the current primary, which a daemon with a new data_dir requires.
        """
        options = self.cluster.options
        primary = NAMES[0] if options.nodes else self.cluster.primary
        if options.topology == "primary_replica":
            timeout = "" if options.guarantees else ', sync_timeout = "5s"'
            targets = ", ".join(f'{{ store = "{name}"{timeout} }}'
                                for name in self.cluster.names if name != primary)
            members = PRIMARY.format(primary=primary, targets=targets)
            if options.witness:
                members += '\ncoordinator = "witness"\non_insufficient_acks = "degrade"'
            elif self.cluster.coordinator:
                members += f'\netcd = ["{self.cluster.url(self)}"]'
        else:
            members = PRIMARIES.format(topology=options.topology, replicas=json.dumps(NAMES))
        members += f'\nkeep_versions = "{options.keep_versions}s"' if options.keep_versions else ""
        members += NODES_TOKEN if options.nodes else ""
        group, node = options.group, f'name = "{self.names[0]}"\n' if options.nodes else ""
        if options.gateway:
            group = re.sub(r"(?m)^\s*mode\s*=.*", "", group) + f'\nmode = "{self.mode}"\n'
            buckets = NEW_BUCKETS if options.new_buckets else ONE_BUCKET
            group += GATEWAY.format(port=self.s3_port, buckets=buckets, secret=SECRET_KEY)
            # Place the daemon in the last store's region, so that multipart uploads go to that
            # store. With one store of each kind, the last store is the S3 bucket.
            node += f'region = "{self.names[-1]}"\n' + CLUSTER_SECRET * options.new_buckets
        stores = "".join(map(self.tables_of, self.cluster.stores.values()))
        if options.witness:
            stores += WITNESS.format(minio=Minio, url=self.cluster.url(self))
        timeouts = "" if options.guarantees else SHORT_TIMEOUTS.format(window=options.window)
        self.node.write_config(CONFIG.format(
            data=self.data_dir, port=self.node.port, stores=stores, members=members,
            timeouts=timeouts, group=group, node=node))

    def tables_of(self, store):
        """Returns the table of a store and, with --nodes, of the node that has the store's name."""
        is_local, text = store.name in self.names, f"[stores.{store.name}]\n"
        if is_local:
            text += f'url = "{store.url}"\n' + (KEYS if store.kind == "s3" else "")
        if servers := self.cluster.databases.get(store.name):
            text += f'catalog = "postgres://postgres@127.0.0.1:{servers["a"].port}/postgres"\n'
        if self.cluster.options.nodes:
            url = (f"http://127.0.0.1:{self.peer_port}" if is_local
                   else self.cluster.url(self, self.cluster.daemon_of(store.name)))
            text += f'node = "{store.name}"\n' + NODE.format(name=store.name, url=url)
        return text

    # Requests.

    def request(self, method, path, body=None, timeout=40, connection=None, headers=()):
        """Returns (status, lower-case headers, body). Raises OSError or HTTPException."""
        used = connection or self.connect(timeout)
        try:
            body = json.dumps(body) if isinstance(body, dict) else body
            token = self.node.authorization() if used.port == self.node.port else {}
            used.request(method, path, body, {**token, **dict(headers)})
            response = used.getresponse()
            fields = {name.lower(): value for name, value in response.getheaders()}
            return response.status, fields, response.read()
        finally:
            if connection is None:
                used.close()

    def connect(self, timeout=40, port=None):
        connection = http.client.HTTPConnection("127.0.0.1", port or self.node.port,
                                                timeout=timeout)
        try:
            connection.connect()
        except ConnectionResetError as error:  # Killed during the handshake, so nothing was sent.
            raise ConnectionRefusedError from error
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection

    def status(self, timeout):
        try:
            code, _, body = self.request("GET", GROUP, timeout=timeout)
        except CONNECTION_ERRORS:
            return None
        status = json.loads(body) if code == 200 else {}
        return status if status.get("open") else None

    def is_ready(self):
        try:
            status, _, body = self.request("GET", "/readyz", timeout=2)
            return is_started(status, body)
        except CONNECTION_ERRORS:
            return False

    def memory(self):
        """Returns the resident memory in bytes, or 0 if the daemon is not running."""
        if not self.node.is_running():
            return 0
        with open(f"/proc/{self.node.process.pid}/statm", encoding="ascii") as pages:
            return int(pages.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    # Process control.

    def start(self, timeout=DEFAULT_TIMEOUT):
        """Starts the daemon, again if it exits, until it is ready. Returns False on timeout."""
        def has_started():
            if self.node.is_running():
                return self.is_ready()
            self.cluster.log(f"{self} did not start: exit code {self.node.process.returncode}")
            time.sleep(0.5)  # Back off, as a service manager would.
            self.launch()
            return False

        if not self.node.is_running():
            self.launch()
        try:
            return eventually(has_started, timeout=timeout)
        except AssertionError:
            return False

    def launch(self):
        for relay in self.cluster.relays_to(self):
            relay.listen()
        self.node.launch(env=self.environment)

    def kill(self):
        self.stop_times.append(self.cluster.now())
        self.node.kill()
        for relay in self.cluster.relays_to(self):
            relay.refuse()

    def terminate(self):
        """Stops the daemon with SIGTERM and returns its exit code."""
        if self.node.process is None:
            return None
        self.stop_times.append(self.cluster.now())
        try:
            return self.node.stop()
        except subprocess.TimeoutExpired:
            self.kill()
            return "no exit code (timeout)"


class Clock:
    """Steps the wall clock of one daemon, using libfaketime."""

    LIBRARY = "/usr/lib/*/faketime/libfaketimeMT.so.1"

    def __init__(self, home):
        self.path = os.path.join(home, "clock")
        self.step(0)
        self.environment = self.preload(FAKETIME_TIMESTAMP_FILE=self.path, FAKETIME_NO_CACHE="1")

    @classmethod
    def skewed(cls, seconds):
        """Returns the environment of a process whose wall clock is constantly `seconds` ahead."""
        return cls.preload(FAKETIME=f"{seconds:+d}")

    @classmethod
    def preload(cls, **settings):
        return {"LD_PRELOAD": glob.glob(cls.LIBRARY)[0], "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                "NO_FAKE_STAT": "1", **settings}

    @classmethod
    def is_installed(cls):
        return bool(glob.glob(cls.LIBRARY))

    def step(self, seconds):
        with open(self.path + ".new", "w", encoding="utf-8") as file:
            file.write(f"{seconds:+d}\n")
        os.rename(self.path + ".new", self.path)
