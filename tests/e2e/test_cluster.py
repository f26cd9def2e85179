"""Regions that share the output of `godwit init --nodes`, as docs/guides/primary-nodes.md shows."""
import contextlib
import http.client
import itertools
import json
import re
import secrets
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import boto3
import botocore.config
import pytest

from support import etcd
from support.commands import unwrapped
from support.daemon import NO_SPURIOUS_FAILOVER, block_key
from support.gateway import KEY_SECTION
from support.plain_files import installed
from support.wait import DEFAULT_TIMEOUT, eventually

REGIONS = ("sgp1", "nyc3", "fra1")
MAIN = "/api/v1/groups/main"
# Keeps a daemon that is starved of CPU from losing its lease or its links.
TOLERANT = NO_SPURIOUS_FAILOVER + 'failover_detection_window = "30s"\nhealth_check_timeout = "30s"\n'


class Cluster:
    """Nodes on loopback addresses of their own, so that all can use the default ports."""

    def __init__(self, make_daemon, cleanup):
        self.nodes = {name: make_daemon(name) for name in (*REGIONS, "syd1")}
        network = f"127.{1 + secrets.randbelow(250)}.{secrets.randbelow(250)}"
        for number, node in enumerate(self.nodes.values(), start=1):
            node.host, node.port = f"{network}.{number}", 7070
        self.home, self.godwit = self["sgp1"].home, self["sgp1"].godwit
        self.config = self.home / "godwit.toml"
        self.primary = "sgp1"
        self._cleanup = cleanup

    def __getitem__(self, name):
        return self.nodes[name]

    def init(self, *options):
        nodes = ",".join(f"{name}={self[name].host}" for name in REGIONS)
        self.godwit("init", "--nodes", nodes, "{node}/objects", *options)
        return self

    def edit(self, old, new):
        assert old in self.config.read_text()
        self.config.write_text(self.config.read_text().replace(old, new))

    def start(self, settings=TOLERANT):
        self.edit("[groups.main]\n", "[groups.main]\n" + settings)
        for path in self.home.glob("*/etcd.env"):
            variables = dict(line.split("=", 1) for line in path.read_text().splitlines())
            try:
                program = etcd.program()
            except etcd.EtcdUnavailable as error:
                pytest.skip(str(error))
            with path.with_suffix(".log").open("wb") as log:
                member = subprocess.Popen([program], env=variables, stdout=log, stderr=log)
            self._cleanup.enter_context(member)
            self._cleanup.callback(member.kill)
        self.launch(*REGIONS)
        self.wait_for(REGIONS)
        self.cli("nyc3", "bucket", "create", "docs")

    def launch(self, *names, until="/readyz"):
        for name in names:
            self[name].trust(self.home / "ca.pem")
            self[name].token = self.secret("api_token")
            self[name].launch("--node", name, env={"no_proxy": "*"})
        for name in names:
            self[name].wait_ready(until)

    def secret(self, name):
        return (self.home / "secrets" / name).read_text().strip()

    def cli(self, name, *arguments, **options):
        return self.godwit(*arguments, env={"GODWIT_NODE": name}, **options).stdout

    def s3(self, name):
        """Returns a client that never retries, so that it reports every failure."""
        config = botocore.config.Config(retries={"total_max_attempts": 1}, proxies={},
                                        read_timeout=DEFAULT_TIMEOUT)
        client = boto3.client("s3", endpoint_url=f"https://{self[name].host}:9000", config=config,
                              verify=str(self.home / "ca.pem"), region_name="us-east-1",
                              aws_access_key_id="admin",
                              aws_secret_access_key=self.secret("s3_secret"))
        eventually(lambda: client.head_bucket(Bucket="docs"), ignoring=(client.exceptions.ClientError,))
        return client

    def targets(self, name):
        return {target["name"]: target for target in self[name].status(MAIN)["targets"]}

    def wait_for(self, names):
        """Waits until exactly these nodes form a healthy group in which all have caught up."""
        primary = self.primary

        def is_settled():
            for name in names:
                status = self[name].status(MAIN)
                if primary:
                    assert (status["primary"], status["primary_health"]) == (primary, "healthy"), status
                    assert status["etcd_members"], status
                states = {each["name"]: (each["caught_up"], each["health"]) for each in status["targets"]}
                assert states == dict.fromkeys(set(names) - {primary}, (True, "healthy")), status
            return True

        eventually(is_settled)

    def switch_to(self, name):
        self.cli("nyc3", *(["switchover", "--back"] if name == "sgp1" else ["switchover", name]), "--yes")
        self.primary = name
        self.wait_for([name for name, node in self.nodes.items() if node.is_running()])

    def wait_logged(self, names, message):
        eventually(lambda: all(message in self[name].log() for name in names))

    def drop(self, name):
        """Deletes a region from the config."""
        parts = rf'\[(nodes|stores)\.{name}\]\n(.+\n)+|{{ store = "{name}" }},?'
        self.config.write_text(re.sub(parts, "", self.config.read_text()))

    def configure_syd1(self):
        host = self["syd1"].host
        printed = self.godwit("config", "certificate", f"syd1={host}").stdout
        tables = printed[printed.index("[nodes."):].replace("STORE", "syd1/objects")
        self.edit("[groups.main]", tables + "[groups.main]")
        self.edit("[nodes.syd1]", f'[nodes.syd1]\napi_listen = "{host}:7070"\ns3_listen = "{host}:9000"')
        if self.primary:
            self.edit('{ store = "fra1" }', '{ store = "fra1" }, { store = "syd1" }')
        else:
            self.edit('"nyc3", "fra1"]', '"nyc3", "fra1", "syd1"]')


@pytest.fixture
def cluster(make_daemon):
    with contextlib.ExitStack() as cleanup:
        yield Cluster(make_daemon, cleanup)


@contextlib.contextmanager
def s3_load(cluster):
    """Writes, reads and lists through each region, and raises the first failure.

    Yields a function that waits for more requests in each region and returns the keys written.
    """
    stopped, written = threading.Event(), {name: [] for name in REGIONS}

    def work(name, client):
        for number in itertools.count():
            key = f"{name}/{number}.txt"
            client.put_object(Bucket="docs", Key=key, Body=key.encode())
            assert client.get_object(Bucket="docs", Key=key)["Body"].read() == key.encode()
            assert client.list_objects_v2(Bucket="docs", Prefix=key)["KeyCount"] == 1
            written[name].append(key)
            if stopped.wait(0.02):
                return

    def progress():
        goals = {name: len(keys) + 3 for name, keys in written.items()}
        eventually(lambda: any(worker.done() for worker in workers)
                   or all(len(written[name]) >= goal for name, goal in goals.items()))
        return sum(written.values(), [])

    clients = {name: cluster.s3(name) for name in REGIONS}
    with ThreadPoolExecutor(len(REGIONS)) as pool:
        workers = [pool.submit(work, *each) for each in clients.items()]
        try:
            yield progress
        finally:
            stopped.set()
            for worker in workers:
                worker.result()


@pytest.mark.quick
def test_run_needs_a_node_and_config_check_covers_all(cluster):
    godwit = cluster.init().godwit
    assert "--node NAME" in godwit("run", expect=2).stderr
    assert "did you mean 'nyc3'" in godwit("run", "--node", "nyc", expect=2).stderr
    checked = godwit("config", "check")
    assert (checked.stdout.count("group main:"), checked.stderr) == (3, "")


@pytest.mark.parametrize("nodes, message", [
    ("a=h:7071,b=h:7071", "port 7071"), ("a=h:7081,b=h", "port 7081"), ("a=h:7070,b=g", "port 7070"),
    ("a=h:2379,b=g,c=f", "port 2379"), ("a=localhost,b=127.0.0.1", "port 7071"),
    ("all=h,b=g", "is reserved"), ("a=127.0.0.1,b=g", "mixes loopback"),
    ("a=h:0,b=g", "is not NAME=HOST"), ("a=0.0.0.0,b=g", "is not NAME=HOST")])
def test_init_rejects_addresses_that_cannot_work(cluster, nodes, message):
    assert message in cluster.godwit("init", "--nodes", nodes, "{node}/objects", expect=2).stderr
    assert not (cluster.home / "ca.key").exists()


def test_init_keeps_the_key_of_another_ca(cluster):
    (cluster.home / "ca.key").write_text("mine")
    refused = cluster.godwit("init", "--nodes", "a=h,b=g", "/objects", expect=None)
    assert (cluster.home / "ca.key").read_text() == "mine"
    assert "ca.key exists without ca.pem" in refused.stderr


@pytest.mark.etcd
def test_the_generated_cluster_survives_the_loss_of_its_primary(cluster):
    cluster.init().start(TOLERANT.replace("enable_failover = false\n", ""))
    client = cluster.s3("fra1")
    client.put_object(Bucket="docs", Key="before", Body=b"1")
    # A region that was added but never started must not block the failover.
    cluster.configure_syd1()
    cluster.cli("nyc3", "config", "reload", "--all")
    cluster["sgp1"].kill()
    eventually(lambda: client.put_object(Bucket="docs", Key="after", Body=b"2"),
               ignoring=(client.exceptions.ClientError,))
    assert client.get_object(Bucket="docs", Key="before")["Body"].read() == b"1"
    assert {"sgp1", "syd1"} <= set(cluster["fra1"].get_json(MAIN + "/review")["skipped"])


@pytest.mark.parametrize("kind", [pytest.param("semi_sync", marks=pytest.mark.etcd),
                                  pytest.param("sync", marks=pytest.mark.etcd), "multi_primary"])
def test_a_region_is_added_and_removed_without_a_failed_request(cluster, kind):
    if kind == "multi_primary":
        cluster.init("--etcd", "http://unused").edit('etcd = ["http://unused"]', "")
        cluster.edit('primary = "sgp1"\ntargets = [{ store = "nyc3" }, { store = "fra1" }]',
                     'topology = "multi_primary"\nreplicas = ["sgp1", "nyc3", "fra1"]')
        cluster.primary = None
    else:
        cluster.init("--mode", kind)
    cluster.start()
    three_regions = cluster.config.read_text()
    with s3_load(cluster) as progress:
        progress()
        cluster.configure_syd1()
        cluster.cli("nyc3", "config", "reload", "--all")
        progress()
        cluster.launch("syd1")
        cluster.wait_logged(REGIONS, "a store has joined the group")
        keys = progress()
        eventually(lambda: all((cluster.home / "syd1/objects/docs" / key).exists() for key in keys))

        cluster.config.write_text(three_regions)
        cluster.cli("fra1", "config", "reload", "--all")
        cluster.wait_logged(REGIONS, "a store has left the group")
        progress()
        cluster["syd1"].kill()
        keys = progress()
    cluster.wait_for(REGIONS)
    for name in REGIONS:
        for key in keys:
            installed(cluster.home / name / "objects/docs" / key, key.encode())
    assert cluster["fra1"].stop() == 0


@pytest.mark.etcd
def test_a_store_acknowledges_until_no_node_lists_it(cluster):
    def acknowledgers():
        status, body = cluster["sgp1"].request("PUT", MAIN + "/objects/docs/key", b"1")
        assert status == 200, body
        return {each["target"] for each in json.loads(body)["targets"] if each["ack"] == "acknowledged"}

    cluster.init("--mode", "sync").start()
    three_regions = cluster.config.read_text()
    cluster.configure_syd1()
    cluster.cli("sgp1", "config", "reload")
    cluster.cli("nyc3", "config", "reload")
    cluster.launch("syd1")
    # The group's state lists the store for fra1, which counts it as unreachable.
    eventually(lambda: acknowledgers() == {"nyc3", "fra1", "syd1"})
    eventually(lambda: cluster.targets("fra1").get("syd1", {}).get("health") == "unhealthy")
    cluster.cli("fra1", "config", "reload")
    cluster.wait_for(cluster.nodes)
    eventually(lambda: acknowledgers() == {"nyc3", "fra1", "syd1"})

    cluster.switch_to("syd1")
    cluster.config.write_text(three_regions)
    assert "'syd1' is the primary" in cluster.cli("nyc3", "config", "reload", expect=3)
    cluster.switch_to("sgp1")
    cluster.cli("nyc3", "config", "reload")
    assert "syd1" in acknowledgers()
    assert "leaving" in str(cluster.targets("nyc3")["syd1"])
    cluster["syd1"].kill()
    cluster.cli("nyc3", "config", "reload", "--all")
    cluster.wait_for(REGIONS)
    assert acknowledgers() == {"nyc3", "fra1"}


@pytest.mark.etcd
def test_a_sync_group_keeps_its_last_target_until_the_replacement_joins(cluster):
    cluster.init("--mode", "sync").start()
    cluster.configure_syd1()
    cluster.drop("nyc3")
    cluster.drop("fra1")
    cluster.cli("sgp1", "config", "reload")
    status, body = cluster["sgp1"].request("PUT", MAIN + "/objects/docs/key", b"1")
    assert status == 200 and b'"acknowledged"' in body
    cluster.launch("syd1")
    cluster.wait_logged(["sgp1"], "a store has left the group")
    cluster.wait_for(["sgp1", "syd1"])


@pytest.mark.etcd
def test_the_first_primary_is_retired_while_the_primary_settings_differ(cluster):
    cluster.init().start()
    cluster.edit('primary = "sgp1"', 'primary = "nyc3"')
    cluster.edit('{ store = "nyc3" }', '{ store = "sgp1" }')
    assert "godwit switchover nyc3" in cluster.cli("fra1", "config", "reload", expect=3)
    cluster["fra1"].kill()
    cluster.launch("fra1", until="/healthz")  # A node that its peers refuse is not ready.
    eventually(lambda: "primary is 'nyc3' here" in unwrapped(cluster.cli("fra1", "status", expect=1)))

    cluster.cli("sgp1", "switchover", "nyc3", "--yes")
    cluster.primary = "nyc3"
    cluster.wait_for(REGIONS)
    cluster.drop("sgp1")
    assert "'sgp1' stays in the group" in cluster.cli("nyc3", "config", "reload", "--all")
    cluster.wait_for(["nyc3", "fra1"])
    cluster["sgp1"].kill()
    cluster["fra1"].put("docs/key", group=MAIN)
    assert cluster["nyc3"].status(MAIN)["configured_primary"] == "nyc3"


@pytest.mark.etcd
def test_every_admin_command_works_through_a_target(cluster):
    def cli(*arguments, **options):
        return cluster.cli("nyc3", *arguments, **options)

    cluster.init("--keep-versions", "1d")
    cluster.edit("[node]", f'[log]\naccess_file = "{cluster.home}/{{node}}/access.log"\n[node]')
    cluster.edit('store = "fra1" }', 'store = "fra1", max_retry_attempts = 1 }')
    cluster.start()
    nyc3, at_fra1 = cluster["nyc3"], cluster.home / "fra1/objects"
    for command in ("targets", "status --events", "doctor --drill", "bucket list", "key list",
                    "config reload --all",
                    "failover --pause", "failover --resume", "failover --history"):
        cli(*command.split())
    assert "fra1" in cli("doctor", "--at", "fra1", expect=(0, 1, 3))

    # Commands that run on the primary's node.
    for body in (b"old", b"new"):
        nyc3.put("docs/key", body, MAIN)
    old = nyc3.get_json(MAIN + "/versions?key=docs/key")["versions"][-1]["id"]
    assert old in cli("ls", "--versions", "main:docs/key")
    cli("restore", "main:docs/key", "--version", old, "--yes")
    assert cli("cat", "main:docs/key") == "old"
    cli("prune", "versions", "--prefix", "main:docs/", "--before", "0s", "--yes")
    assert old not in cli("ls", "--versions", "main:docs/key")
    assert nyc3.request("POST", MAIN + "/replicate", {"key": "docs/key"})[0] == 202

    # Commands that run on another target's node.
    cluster.wait_for(REGIONS)
    (at_fra1 / "docs/key").unlink()
    assert "docs/key" in cli("jobs", "verify", "fra1", expect=1)
    cli("jobs", "repair")
    assert (at_fra1 / "docs/key").read_text() == "old"
    assert cli("jobs", "sync").count("sync of main") == 3
    assert "1@main/fra1" in cli("jobs")
    cancelled = cluster.godwit("jobs", "cancel", "1@main/fra1", "--node", "nyc3", expect=None)
    assert "job 1 has ended" in cancelled.stderr
    assert nyc3.request("PUT", MAIN + "/targets/fra1/workers", {"workers": 2})[0] == 204
    for pauser in ("nyc3", "fra1"):
        cluster.cli(pauser, "targets", "pause", "fra1")
        eventually(lambda: cluster.targets("fra1")["fra1"]["state"] == "paused")
        cli("targets", "resume", "fra1")
        eventually(lambda: all(cluster.targets(name)["fra1"]["state"] == "active" for name in REGIONS))
    cluster.wait_for(REGIONS)
    assert "its daemon" not in unwrapped(cli("status", expect=(0, 1)))

    cluster.switch_to("fra1")
    cluster.switch_to("sgp1")
    eventually(lambda: {event["node"] for event in nyc3.get_json(MAIN + "/events?at=all")["events"]}
               == set(REGIONS))

    # The key stays blocked, so the retry reports the error of the other node's store.
    shutil.rmtree(at_fra1 / ".godwit/escaped", ignore_errors=True)
    block_key(at_fra1, "docs/blocked")
    nyc3.put("docs/blocked", group=MAIN)
    eventually(lambda: f"{at_fra1}: put" in cluster.godwit(
        "review", "retry", "docs/blocked", "--node", "nyc3", expect=None).stderr)

    # Both nodes log a forwarded request under one ID, and the receiver names the first node.
    def last_purge(name):
        lines = (cluster.home / name / "access.log").read_text().split("\n")[:-1]
        return [json.loads(line) for line in lines if "/purge" in line][-1]

    eventually(lambda: last_purge("sgp1")["request_id"] == last_purge("nyc3")["request_id"],
               ignoring=(IndexError,))
    assert last_purge("sgp1")["key"] == "operate token via nyc3"

    def field(number, value):
        """Encodes a short field of Protocol Buffers."""
        return bytes([number << 3 | 2, len(value)]) + value

    def administer(target, permit=b""):
        envelope = b"\0" * 5 + b"\3GET" + bytes([len(target)]) + target.encode() + b"\0" * 5  # http/envelope.cc
        # A frame with a Sender and a Forwarded<EnvelopeCall> of primary/nodes/wire.h.
        arguments = field(1, field(1, b"fra1")) + field(2, field(1, field(1, envelope)) + field(4, permit))
        body = b"+%08d" % len(arguments) + arguments
        with contextlib.closing(http.client.HTTPSConnection(nyc3.host, 7071, context=nyc3.tls)) as link:
            link.request("POST", "/main/nyc3/admin", body,
                         {"Authorization": "Bearer " + cluster.secret("nodes_token"),
                          "X-Godwit-Protocol": "1-999", "X-Godwit-From": "fra1"})
            return link.getresponse().read()

    # The nodes' token authorizes only forwardable routes, and only for its own group.
    nyc3.tls.load_cert_chain(cluster.home / "fra1/node.pem")
    # A permit has a deadline on the receiver's clock, whose process each response names.
    process = re.search(rb"(?s)nyc3\x12.(\x08[\x80-\xff]*.)", administer("/"))[1]
    permit = b"\x08\x01" + field(2, process + b"\x10" + b"\xff" * 8 + b"\x0f")
    for target in ("/api/v1/keys", "/api/v1/groups/other/review", "/.call/buckets", "/.call/review"):
        assert b"cannot be forwarded" in administer(target, permit)


def test_link_names_the_node_if_the_s3_endpoint_listens_on_all_addresses(daemon):
    daemon.write_config(f"""[node]
data_dir = "{daemon.home}/data"
[nodes]
a = {{ url = "http://a.example:7071" }}
[api]
listen = "127.0.0.1:{daemon.port}"
[stores]
one = {{ node = "a", url = "{daemon.home}/one" }}
two = {{ node = "a", url = "{daemon.home}/two" }}
[groups.g]
primary = "one"
targets = [{{ store = "two" }}]
[s3]
listen = "0.0.0.0:0"
new_buckets_in = "g"
{KEY_SECTION}""").start("--node", "a")
    daemon.put("docs/k", b"1")
    url = daemon.get_json("/api/v1/node")["s3"]["url"]
    assert url.startswith("http://a.example:")
    assert daemon.godwit("bucket", "link", "g:docs/k", "--node", "a").stdout.startswith(f"{url}/docs/k?")
