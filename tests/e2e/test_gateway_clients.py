"""Real S3 clients against the gateway: Debian's versions, and recent ones from conda-forge."""
import hashlib
import pathlib
import re
import shutil
import ssl
import subprocess

import pytest

from support.daemon import SLOW_PRIMARY_TOLERANCE, make_certificate
from support.fake_s3 import CREDENTIALS, FakeS3
from support.gateway import KEY, MIB, SECRET, noise
from support.relay import Relay
from support.wait import eventually

pytestmark = [pytest.mark.tools, pytest.mark.ceph]

HERE = pathlib.Path(__file__).resolve().parent
CLIENT_TIMEOUT = 600
LARGE = noise(11 * MIB + 1)
TREE = {"empty": b"", "a b+c&é%20.txt": b"odd", "deep/er/small": noise(4096), "deep/large": LARGE}

BOTO3_SCRIPT = """
import os, sys, boto3, boto3.s3.transfer
s3 = boto3.client("s3", endpoint_url=sys.argv[1])
config = boto3.s3.transfer.TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)
for folder, _, names in os.walk("tree"):
    for name in names:
        path = os.path.join(folder, name)
        s3.upload_file(path, "bucket", "boto3/" + path.removeprefix("tree/"), Config=config)
paginator = s3.get_paginator("list_objects_v2")
for page in paginator.paginate(Bucket="bucket", Prefix="boto3/", MaxKeys=2):
    for entry in page["Contents"]:
        path = entry["Key"].replace("boto3", "back/tree", 1)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        s3.download_file("bucket", entry["Key"], path, Config=config)
"""

PYARROW_SCRIPT = """
import sys, pyarrow, pyarrow.dataset, pyarrow.fs
s3 = pyarrow.fs.S3FileSystem(endpoint_override=sys.argv[1], region="us-east-1")
table = pyarrow.table({"n": range(100), "year": [2025, 2026] * 50})
for _ in range(2):
    pyarrow.dataset.write_dataset(table, "bucket/sales", filesystem=s3, format="parquet",
                                  partitioning=["year"], existing_data_behavior="delete_matching")
stored = pyarrow.dataset.dataset("bucket/sales", filesystem=s3, partitioning=["year"])
assert stored.to_table().sort_by("n").to_pydict() == table.to_pydict()
s3.delete_file("bucket/sales/2025/part-0.parquet")
"""

PYARROW_RENAME_SCRIPT = """
import os, sys, pyarrow.fs
once = pyarrow.fs.AwsStandardS3RetryStrategy(max_attempts=1)
s3 = pyarrow.fs.S3FileSystem(endpoint_override=sys.argv[1], region="us-east-1", retry_strategy=once)
data = os.urandom(22_000_000)
with s3.open_output_stream("bucket/new") as file:
    for start in range(0, len(data), 1 << 20):
        file.write(data[start:start + (1 << 20)])
s3.move("bucket/new", "bucket/table")
assert s3.open_input_stream("bucket/table").read() == data
"""


def write_tree(root, files=TREE):
    for name, body in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(body)


def digests_of(root):
    return {str(path.relative_to(root)): hashlib.md5(path.read_bytes()).hexdigest()
            for path in root.rglob("*") if path.is_file()}


def credentials_of(cluster):
    return {"AWS_ACCESS_KEY_ID": cluster.access_key, "AWS_SECRET_ACCESS_KEY": cluster.secret_key}


class Clients:
    """Runs the client programs of one directory in `home`, with the gateway's credentials."""

    def __init__(self, directory, home):
        self.directory, self.home = directory, home
        self.environment = {
            "PATH": f"{directory}:/usr/bin:/bin", "HOME": str(home), "LANG": "C.UTF-8",
            "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET,
            "AWS_DEFAULT_REGION": "us-east-1", "AWS_EC2_METADATA_DISABLED": "true",
            "RESTIC_PASSWORD": "secret"}

    def require(self, program):
        if not shutil.which(program, path=self.environment["PATH"]):
            pytest.skip(f"{program} is not installed in {self.directory}")

    def run(self, *command, succeeds=True, **variables):
        """Runs a command and returns its output."""
        self.require(command[0])
        done = subprocess.run(command, cwd=self.home, env={**self.environment, **variables},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=CLIENT_TIMEOUT, check=False)
        assert (done.returncode == 0) == succeeds, f"{command}\n{done.stdout}"
        return done.stdout


@pytest.fixture
def debian(tmp_path):
    return Clients("/usr/bin", tmp_path)


@pytest.fixture
def recent(build, tmp_path):
    directory = build / "recent-clients"
    code = subprocess.run([HERE / "install_recent_clients.sh", directory], check=False).returncode
    if code == 77:
        pytest.skip("needs micromamba to install recent S3 clients")
    assert code == 0, "could not install recent S3 clients"
    return Clients(directory / "bin", tmp_path)


# Each of these functions uploads tree/ under the client's name and downloads it to back/tree/.

def ca_option(gateway, option):
    return [f"{option}={gateway.certificate}"] if gateway.certificate else []


def round_trip_aws(run, gateway):
    aws = ["aws", "--endpoint-url", gateway.endpoint, *ca_option(gateway, "--ca-bundle"), "s3"]
    run(*aws, "sync", "tree", "s3://bucket/moved")
    run(*aws, "mv", "--recursive", "s3://bucket/moved", "s3://bucket/aws")
    run(*aws, "sync", "s3://bucket/aws", "back/tree")
    assert run(*aws, "sync", "tree", "s3://bucket/aws") == ""


def round_trip_boto3(run, gateway):
    variables = {"AWS_CA_BUNDLE": str(gateway.certificate)} if gateway.certificate else {}
    run("python3", "-c", BOTO3_SCRIPT, gateway.endpoint, **variables)


def round_trip_s3cmd(run, gateway):
    host = f"127.0.0.1:{gateway.port}"
    s3cmd = ["s3cmd", f"--host={host}", f"--host-bucket={host}", "--multipart-chunk-size-mb=5",
             "--ssl" if gateway.certificate else "--no-ssl", *ca_option(gateway, "--ca-certs")]
    run(*s3cmd, "sync", "tree/", "s3://bucket/s3cmd/")
    (gateway.home / "back/tree").mkdir(parents=True)
    run(*s3cmd, "sync", "s3://bucket/s3cmd/", "back/tree/")


def round_trip_rclone(run, gateway):
    rclone = ["rclone", "--s3-provider=Other", "--s3-env-auth", f"--s3-endpoint={gateway.endpoint}",
              "--s3-upload-cutoff=5M", "--retries=1", "--low-level-retries=1",
              *ca_option(gateway, "--ca-cert")]
    run(*rclone, "sync", "tree", ":s3:bucket/rclone")
    run(*rclone, "check", "tree", ":s3:bucket/rclone")
    run(*rclone, "sync", ":s3:bucket/rclone", "back/tree")


def round_trip_restic(run, gateway):
    restic = ["restic", "-r", f"s3:{gateway.endpoint}/bucket/restic",
              *ca_option(gateway, "--cacert")]
    (gateway.home / "forgotten").write_bytes(noise(MIB))
    for command in ("init", "backup forgotten", "backup tree",
                    "forget --keep-last 1 --group-by host --prune", "check --read-data",
                    "restore latest --target back"):
        run(*restic, *command.split())


ROUND_TRIPS = {"aws": round_trip_aws, "boto3": round_trip_boto3, "s3cmd": round_trip_s3cmd,
               "rclone": round_trip_rclone, "restic": round_trip_restic}


@pytest.mark.parametrize("client", ROUND_TRIPS)
@pytest.mark.parametrize("versions, scheme, gateway", [
    ("debian", "http", "ceph"), ("debian", "https", "rocks-to-ceph"),
    ("recent", "http", "dir-to-ceph"), ("recent", "https", "ceph")], indirect=["gateway"])
def test_a_client_round_trips_a_tree(request, gateway, tmp_path, client, versions, scheme):
    clients = request.getfixturevalue(versions)
    gateway.start(group='mode = "semi_sync"\n', tls=scheme == "https")
    write_tree(tmp_path / "tree")
    ROUND_TRIPS[client](clients.run, gateway)
    assert digests_of(tmp_path / "back/tree") == digests_of(tmp_path / "tree")
    gateway.daemon.wait_settled()
    listing = gateway.list_store("ceph")
    assert gateway.list_store("dir") == gateway.list_store("rocks") == listing
    assert {key.partition("/")[0] for key in listing} == {client}
    if client != "restic":
        key = f"{client}/deep/large"
        assert listing[key].endswith(("-2", "-3")), "the client used a multipart upload"
        gateway.assert_replicated(key, LARGE, f'"{listing[key]}"')
    assert "s3 request" not in gateway.daemon.log()


def test_recent_clients_cannot_upload_to_ceph_directly_over_https(recent, ceph, tmp_path):
    """Control for the previous test: the same uploads fail without the gateway."""
    certificate, key = make_certificate(tmp_path, "s3")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificate, key)
    bucket = ceph.a.new_bucket("direct")
    (tmp_path / "small").write_bytes(noise(4096))
    with Relay(ceph.a.endpoint, tls=tls) as relay:
        recent.environment.update(credentials_of(ceph.a), AWS_CA_BUNDLE=str(certificate),
                                  AWS_MAX_ATTEMPTS="1", AWS_ENDPOINT_URL=relay.endpoint)
        recent.run("aws", "s3", "ls", bucket)
        recent.run("aws", "s3", "cp", "small", f"s3://{bucket}", succeeds=False)
        script = ('import boto3; boto3.client("s3")'
                  f'.put_object(Bucket="{bucket}", Key="k", Body=b"1")')
        recent.run("python3", "-c", script, succeeds=False)
    assert "Contents" not in ceph.a.client.list_objects(Bucket=bucket)


def test_the_examples_in_the_s3_guide_work(recent, gateway, godwit, ceph, tmp_path):
    """Runs each code block of docs/guides/s3.md, with only paths and ports replaced."""
    def blocks(language):
        return re.findall(f"```{language}\n(.*?)```", page, re.DOTALL)

    page = (HERE.parents[1] / "docs/guides/s3.md").read_text(encoding="utf-8")
    page = re.sub("/etc/godwit|/var/lib|/srv", str(tmp_path), page)
    page = page.replace(":9000", f":{gateway.port}")
    page = page.replace("s3://backups?endpoint=https://s3.sgp1.example.com",
                        ceph.a.url(ceph.a.new_bucket("guide")))
    daemon = gateway.daemon
    subprocess.run(["bash", "-ec", blocks("console")[0].replace("$ ", "")], check=True)
    daemon.write_config(f'{blocks("toml")[0]}[api]\nlisten = "127.0.0.1:{daemon.port}"\n')
    assert "backups = group backups" in godwit("config", "check").stdout
    daemon.start().cli("failover", "--pause")
    write_tree(tmp_path / "photos")
    output = recent.run("bash", "-ec", "".join(blocks("sh")) + 'python3 -c "$0"',
                        blocks("python")[0])
    presigned = output.splitlines()[-1].partition(f":{gateway.port}")[2]
    assert gateway.send("GET", presigned) == (200, b"mine")
    daemon.wait_settled("/api/v1/groups/backups")
    recent.run(*re.search("`(restic -r .*?)`", page)[1].split())
    assert digests_of(tmp_path / "DIR/photos") == digests_of(tmp_path / "photos")


def test_a_backup_survives_the_loss_of_the_primary_and_each_store_restores_it(
        debian, gateway, godwit, ceph, tmp_path):
    debian.require("restic")
    gateway.use_ceph(ceph.b)
    bucket = gateway.ceph_bucket
    write_tree(tmp_path / "tree", {str(number): noise(5 * MIB, number) for number in range(24)})
    restic = ["restic", "-r", f"s3:{gateway.endpoint}/bucket"]
    # Other tests share the Ceph cluster, so a relay simulates its crash.
    with Relay(ceph.b.endpoint) as relay:
        gateway.stores["ceph"] = f"s3://{bucket}?endpoint={relay.endpoint}"
        gateway.start("ceph", failover=True, group=SLOW_PRIMARY_TOLERANCE + (
            'mode = "semi_sync"\nlate_write_window = "2s"\nhealth_check_interval = "1s"\n'))
        debian.run(*restic, "init")
        with subprocess.Popen([*restic, "backup", "--limit-upload=16384", "tree"], cwd=tmp_path,
                              env=debian.environment, text=True, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT) as backup:
            try:
                eventually(lambda: any(tmp_path.glob("dir/data/*/*")))
                relay.cut()
                assert backup.poll() is None, "the backup finished before the primary was lost"
                eventually(lambda: gateway.daemon.status()["primary"] != "ceph")
                relay.heal()
                output = backup.communicate(timeout=CLIENT_TIMEOUT)[0]
            finally:
                backup.kill()
        assert backup.returncode == 0, output
        assert "no errors were found" in debian.run(*restic, "check", "--read-data")
        assert gateway.daemon.wait_settled().stop() == 0

    godwit("cp", gateway.stores["rocks"], tmp_path / "rocks-copy")
    for number, repository in enumerate((f"s3:{ceph.b.endpoint}/{bucket}", "dir", "rocks-copy")):
        debian.run("restic", "-r", repository, "--no-lock", "--no-cache", "restore", "latest",
                   "--target", f"back-{number}", **credentials_of(ceph.b))
        assert digests_of(tmp_path / f"back-{number}/tree") == digests_of(tmp_path / "tree")


@pytest.mark.parametrize("versioning", [False, True])
def test_pyarrow_outlasts_slow_replication(gateway, recent, monkeypatch, versioning):
    """The AWS SDK for C++ gives up on a request that moves less than a byte per second."""
    for name, value in CREDENTIALS.items():
        monkeypatch.setenv(name, value) if value else monkeypatch.delenv(name, raising=False)
    with FakeS3() as s3, Relay(s3.endpoint, bytes_per_second=2_000_000) as link:
        gateway.stores = {"dir": gateway.stores["dir"],
                          "far": f"s3://bucket?endpoint={link.endpoint}"}
        gateway.start(group='mode = "semi_sync"\n')
        if versioning:
            gateway.s3.put_bucket_versioning(Bucket="bucket",
                                             VersioningConfiguration={"Status": "Enabled"})
        recent.run("python3", "-c", PYARROW_RENAME_SCRIPT, gateway.endpoint)


def test_pyarrow_writes_a_partitioned_dataset(gateway, recent):
    recent.run("python3", "-c", PYARROW_SCRIPT, gateway.start().endpoint)
    for store in gateway.stores:
        assert list(gateway.list_store(store)) == [
            "sales/", "sales/2025/", "sales/2026/", "sales/2026/part-0.parquet"]
