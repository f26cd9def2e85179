"""`godwit init --nodes` with several nodes per region, as docs/guides/scaling.md shows."""
import contextlib
import secrets
import subprocess
import tomllib

import boto3
import botocore.config
import pytest

from support import etcd
from support.daemon import CONNECTION_ERRORS
from support.minio import Minio
from support.plain_files import installed
from support.postgres import Servers
from support.sharded import bucket_in
from support.wait import DEFAULT_TIMEOUT, eventually

MAIN = "/api/v1/groups/main"
NODES = "--nodes fra/a=h1,fra/b=h2,nyc=h3,sgp=h4"
CATALOG = "--catalog postgres://db/godwit"


@pytest.fixture
def cleanup():
    with contextlib.ExitStack() as stack:
        yield stack


def start_etcd(home, cleanup):
    for path in home.glob("*/etcd.env"):
        variables = dict(line.split("=", 1) for line in path.read_text().splitlines())
        with path.with_suffix(".log").open("wb") as log:
            member = subprocess.Popen([etcd.program()], env=variables, stdout=log, stderr=log)
        cleanup.enter_context(member)
        cleanup.callback(member.kill)


def client_at(node):
    config = botocore.config.Config(proxies={}, read_timeout=DEFAULT_TIMEOUT)
    return boto3.client("s3", endpoint_url=f"https://{node.host}:9000", config=config,
                        verify=str(node.home / "ca.pem"), region_name="us-east-1",
                        aws_access_key_id="admin",
                        aws_secret_access_key=(node.home / "secrets/s3_secret").read_text().strip())


@pytest.mark.databases
@pytest.mark.etcd
@pytest.mark.tools
@pytest.mark.parametrize("command", ["init", "recover"])
def test_the_generated_files_replicate_a_write_through_a_non_owner(cleanup, make_daemon, command):
    names = ("fra/fra-1", "fra/fra-2", "nyc", "sgp")
    nodes = [make_daemon(name.removeprefix("fra/")) for name in names]
    network = f"127.{1 + secrets.randbelow(250)}.{secrets.randbelow(250)}"
    for number, node in enumerate(nodes, start=1):
        node.host, node.port = f"{network}.{number}", 7070
    home, fra = nodes[0].home, nodes[:2]
    minio = Minio(home)
    cleanup.callback(minio.kill)
    database = cleanup.enter_context(Servers("a"))["a"]
    env = {"no_proxy": "*", "AWS_ACCESS_KEY_ID": Minio.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": Minio.SECRET_KEY}
    old_keys = [f"{bucket_in(shard, 2, 'old')}/k" for shard in range(2) if command == "recover"]
    if old_keys:
        old = make_daemon("old")
        old.write_config(f'{old.base_config()}[stores.fra]\nurl = "{minio.store_url}"\n'
                         '[groups.main]\nprimary = "fra"\nshards = 2\n').start(env=env)
        for key in old_keys:
            old.put(key, b"old", MAIN)
        assert old.stop() == 0
    nodes[0].godwit(
        command, "--nodes", ",".join(f"{name}={node.host}" for name, node in zip(names, nodes)),
        "--new-secret" if old_keys else "--shards=2",
        "--catalog", f"postgres://postgres@127.0.0.1:{database.port}/postgres",
        minio.store_url, "nyc/objects", "sgp/objects", env=env)
    start_etcd(home, cleanup)
    for node in nodes:
        node.trust(home / "ca.pem")
        node.token = (home / "secrets/api_token").read_text().strip()
        node.launch("--node", node.name, env=env)
    for node in nodes:
        node.wait_ready()

    def settled_owners():
        status = fra[0].status(MAIN)
        owners = [shard["owner"] for shard in status["shards"]]
        assert set(owners) == {"fra-1", "fra-2"}, status
        assert [target["caught_up"] for target in status["targets"]] == [True, True], status
        return owners

    for shard, owner in enumerate(eventually(settled_owners, ignoring=CONNECTION_ERRORS)):
        (s3,) = [client_at(node) for node in fra if node.name != owner]
        bucket = bucket_in(shard, 2)
        s3.create_bucket(Bucket=bucket)
        s3.put_object(Bucket=bucket, Key="bird", Body=b"godwit")
        for node in nodes[2:]:
            eventually((home / node.name / "objects" / bucket / "bird").exists)
        for node in nodes:
            assert client_at(node).get_object(Bucket=bucket, Key="bird")["Body"].read() == b"godwit"
    for key in old_keys:
        assert fra[1].request("GET", f"{MAIN}/objects/{key}") == (200, b"old")
        installed(home / "nyc/objects" / key, b"old")


@pytest.mark.parametrize("nodes, members, mode", [
    ("fra/a=h1,fra/b=h2,nyc/c=h3,nyc/d=h4,sgp/e=h5", "ace", "semi_sync"),
    ("fra/a=h1,fra/b=h2,fra/c=h3,fra/d=h4", "abc", "async")])
@pytest.mark.quick
def test_each_region_gets_a_store_and_a_catalog_and_etcd_is_spread(godwit, nodes, members, mode):
    godwit("init", "--nodes", nodes, "--catalog", "postgres://1.{region},2.{region}/godwit",
           "s3://objects-{region}")
    assert {path.parent.name for path in godwit.home.glob("*/etcd.env")} == set(members)
    config = tomllib.loads((godwit.home / "godwit.toml").read_text())
    assert config["groups"]["main"]["mode"] == mode
    for name, store in config["stores"].items():
        assert store["url"].startswith(f"s3://objects-{name}")
        assert (store["region"], store["catalog"]) == (name, f"postgres://1.{name},2.{name}/godwit")


@pytest.mark.parametrize("arguments, message", [
    (f"{NODES} s3://{{region}}", "need a shared catalog"),
    (f"{NODES} {CATALOG} /objects", "S3 or Azure"),
    (f"{NODES} {CATALOG} s3://{{node}}", "write {region}"),
    (f"{NODES} {CATALOG} s3://{{region}}/nas", "is not a folder"),
    (f"{NODES} {CATALOG} s3://one", "would share the store"),
    (f"{NODES} {CATALOG} s3://one s3://two", "one STORE per region"),
    (f"{NODES} {CATALOG} {CATALOG} s3://{{region}}", "once per REGION"),
    (f"{NODES} {CATALOG} --witness s3://witness s3://{{region}}", "instead of a witness"),
    (f"{NODES} {CATALOG} --shards 65 s3://{{region}}", "--shards"),
    (f"{NODES} --catalog postgres://user:secret@db/godwit s3://{{region}}", "password"),
    (f"{NODES},fra=h5 {CATALOG} s3://{{region}}", "outside that region"),
    (f"--nodes fra/a=h1,fra/b=h2,nyc=h3 {CATALOG} s3://{{region}}", "add --etcd")])
def test_init_rejects_regions_that_cannot_work(godwit, arguments, message):
    assert message in godwit("init", *arguments.split(), expect=2).stderr
    assert not (godwit.home / "godwit.toml").exists()
