"""A group with shards, whose region fra has several nodes on real PostgreSQL, etcd and MinIO."""
import contextlib
import itertools
import pathlib
import zlib

from support.daemon import CONNECTION_ERRORS, Daemon, crash_report_in
from support.etcd import Etcd
from support.gateway import KEY, SECRET, client_of
from support.minio import Minio
from support.ports import reserve_port
from support.postgres import Servers
from support.wait import eventually

TOKEN = "the-token-of-the-operator"


def shard_of(bucket, shards):
    return zlib.crc32(bucket.encode()) % shards


def bucket_in(shard, shards, stem="bucket"):
    """Returns the name of a bucket that belongs to `shard`."""
    names = (f"{stem}-{number}" for number in itertools.count())
    return next(name for name in names if shard_of(name, shards) == shard)


class Node(Daemon):
    def __init__(self, binary, home, name):
        super().__init__(binary, home, name)
        self.token, self.peer_port, self.s3_port = TOKEN, reserve_port(), reserve_port()
        self.endpoint = f"http://127.0.0.1:{self.s3_port}"

    def s3(self, *credentials, **config):
        return client_of(self.endpoint, *credentials, **config)

    def run(self, *arguments, **options):
        """Runs a command with this node's config. Returns its standard output."""
        return self.godwit("-c", self.config_path, *arguments, **options).stdout


class ShardedGroup(contextlib.ExitStack):
    """The group `g`. Its primary, fra, is a bucket that `nodes` daemons share.

    Each name in `others` is a region with one daemon and a directory. `catalog` replaces the
    group's own PostgreSQL server. `group` has lines for the group, and `extra` more tables. The
    attributes take effect at the next configure().
    """

    def __init__(self, binary, home, *, nodes=2, shards=4, others=("nyc",), group="", extra="",
                 catalog=None):
        super().__init__()
        self.home, self.shards, self.group, self.extra = pathlib.Path(home), shards, group, extra
        with contextlib.ExitStack() as started:
            self.etcd = Etcd(home)
            started.callback(self.etcd.kill)
            self.minio = Minio(home)
            started.callback(self.minio.kill)
            self.database = None if catalog else started.enter_context(Servers("a"))["a"]
            self.enter_context(started.pop_all())
        self.catalog = catalog or f"postgres://postgres@127.0.0.1:{self.database.port}/postgres"
        self.store_url = self.minio.store_url
        self.location_url = None  # If set, the store of a second group, `eu`, which stays in fra.
        self.fra = [Node(binary, home, f"fra-{number + 1}") for number in range(nodes)]
        self.others = [Node(binary, home, name) for name in others]
        self.nodes = [self.enter_context(node) for node in self.fra + self.others]
        self.configure()

    def configure(self):
        for node in self.nodes:
            node.write_config(self.config_of(node))

    def url_of(self, node, seen_from):
        """Returns where one node reaches another, or etcd if `node` is None."""
        return f"http://127.0.0.1:{node.peer_port}" if node else self.etcd.url

    def config_of(self, own):
        text = own.base_config(f'name = "{own.name}"\ncluster_secret = "{"5e" * 32}"\n',
                               f'operate_token = "{TOKEN}"\n')
        for node in self.nodes:
            text += (f'[nodes.{node.name}]\nurl = "{self.url_of(node, own)}"\n'
                     f'listen = "127.0.0.1:{node.peer_port}"\n')
            text += ('region = "fra"\n' if node in self.fra else
                     f'[stores.{node.name}]\nnode = "{node.name}"\nurl = "{self.home / node.name}"\n')
        targets = ", ".join(f'{{ store = "{node.name}" }}' for node in self.others)
        groups = {"g": ("fra", self.store_url, f"targets = [{targets}]\n{self.group}")}
        if self.location_url:
            groups["eu"] = ("eu-fra", self.location_url, "")
        for name, (store, url, settings) in groups.items():
            text += f"""
            [stores.{store}]
            region = "fra"
            url = "{url}"
            access_key = "{Minio.ACCESS_KEY}"
            secret_key = "{Minio.SECRET_KEY}"
            catalog = "{self.catalog}"
            [groups.{name}]
            primary = "{store}"
            shards = {self.shards}
            nodes_token = "the-token-of-the-nodes"
            etcd = ["{self.url_of(None, own)}"]
            {settings}"""
        return text + f"""
            [s3]
            listen = "127.0.0.1:{own.s3_port}"
            new_buckets_in = {list(groups)}
            [s3.keys.{KEY}]
            secret_key = "{SECRET}"
            all = ["*"]
            {self.extra}
            """

    def start(self):
        for node in self.nodes:
            node.launch()
        self.wait_settled()
        return self

    def running(self):
        return [node for node in self.fra if node.is_running()]

    def owners(self):
        """Returns the node that owns each shard in fra, or None."""
        by_name = {node.name: node for node in self.fra}
        return [by_name.get(shard["owner"]) for shard in self.running()[0].status()["shards"]]

    def wait_settled(self, **options):
        """Waits until the shards are spread evenly, and all targets have caught up."""
        def is_settled():
            owners = self.owners()
            counts = [owners.count(node) for node in self.running()]
            assert sum(counts) == self.shards and max(counts) - min(counts) <= 1, counts
            for node in filter(Node.is_running, self.nodes):
                status = node.status()
                assert status["primary_health"] == "healthy", status
                assert all(target["caught_up"] for target in status["targets"]), status
            return True

        eventually(is_settled, ignoring=CONNECTION_ERRORS, **options)

    def create_buckets(self):
        """Creates one bucket in each shard, and returns the names."""
        names, s3 = [bucket_in(shard, self.shards) for shard in range(self.shards)], self.fra[0].s3()
        for name in names:
            s3.create_bucket(Bucket=name)
        return names

    def check_logs(self):
        for node in self.nodes:
            for path in node.log_paths:
                assert not crash_report_in(path.read_text(errors="replace")), path
