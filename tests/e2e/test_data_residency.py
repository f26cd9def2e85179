"""Buckets with a location, on three nodes. Only fra and ams have stores in the group `eu`."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
import pytest

from support.daemon import CONNECTION_ERRORS, GROUP, paths_below
from support.gateway import KEY_SECTION, raises_s3_error
from support.sharded import TOKEN, Node
from support.wait import eventually

ERRORS = (botocore.exceptions.ClientError, *CONNECTION_ERRORS)


@pytest.fixture
def nodes(build, tmp_path, monkeypatch):
    monkeypatch.setenv("GODWIT_TEST_LOSS_PAUSE", "0s")
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(Node(build / "godwit", tmp_path, name))
                 for name in ("fra", "ams", "nyc")]
        shared = "".join(f'[nodes.{node.name}]\nurl = "http://127.0.0.1:{node.peer_port}"\n'
                         for node in nodes)
        groups = {"g": ["nyc", "fra", "ams"], "eu": ["fra", "ams"]}
        for group, names in groups.items():
            for name in names:
                shared += (f'[stores.{group}-{name}]\nnode = "{name}"\n'
                           f'url = "{tmp_path}/{group}-{name}"\n')
            targets = ", ".join(f'{{ store = "{group}-{name}" }}' for name in names[1:])
            shared += (f'[groups.{group}]\nprimary = "{group}-{names[0]}"\ntargets = [{targets}]\n'
                       'mode = "semi_sync"\non_insufficient_acks = "degrade"\n'
                       'nodes_token = "the-token-of-the-nodes"\n')
        for node in nodes:
            own = node.base_config(f'name = "{node.name}"\ncluster_secret = "{"5e" * 32}"\n',
                                   f'operate_token = "{TOKEN}"\n')
            node.write_config(f'{own}{shared}[s3]\nlisten = "127.0.0.1:{node.s3_port}"\n'
                              f'new_buckets_in = ["g", "eu"]\n{KEY_SECTION}').launch()
        for node in nodes:
            eventually(lambda: node.request("GET", "/readyz")[0] == 200, ignoring=ERRORS)
        yield nodes


def create(s3, location, bucket="people", **parameters):
    return s3.create_bucket(
        Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": location}, **parameters)


def holders(home, text):
    """Returns the stores and data directories that have `text` in a file or in its name."""
    found = set()
    for path in (path for place in home.iterdir() for path in paths_below(place)):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            if text in path.name or text.encode() in path.read_bytes():
                found.add(path.relative_to(home).parts[0])
    return found


@pytest.mark.quick
def test_a_bucket_stays_in_its_location(nodes, tmp_path):
    fra, ams, nyc = (node.s3() for node in nodes)
    create(ams, "eu", ObjectLockEnabledForBucket=True)
    nyc.create_bucket(Bucket="world")
    fra.put_object(Bucket="world", Key="k", Body=b"everywhere")
    for s3 in (fra, ams):
        s3.put_object(Bucket="people", Key="resident", Body=b"resident", Tagging="a=resident")
    for s3 in (fra, nyc):
        assert s3.get_bucket_location(Bucket="people")["LocationConstraint"] == "eu"
    upload = ams.create_multipart_upload(Bucket="people", Key="resident")["UploadId"]
    ams.upload_part(Bucket="people", Key="resident", UploadId=upload, PartNumber=1, Body=b"resident")
    ams.copy_object(Bucket="people", Key="k", CopySource="world/k")
    assert [bucket["Name"] for bucket in nyc.list_buckets()["Buckets"]] == ["people", "world"]
    # A node audits the key of a request that it refuses, but must keep none of the data.
    with raises_s3_error(400, "IllegalLocationConstraintException", "'eu'"):
        nyc.put_object(Bucket="people", Key="refused", Body=b"resident")
    for node in nodes:
        assert node.request("PUT", f"{GROUP}/objects/people/refused", b"resident")[0] == 400
    assert nodes[0].request("PUT", "/api/v1/groups/eu/objects/hidden/k", b"1")[0] == 400
    eventually(lambda: fra.head_object(Bucket="people", Key="k")["ReplicationStatus"] == "COMPLETED")
    eventually(lambda: {"g-nyc", "g-fra", "g-ams"} <= holders(tmp_path, "everywhere"))
    eventually(lambda: "data-nyc" in holders(tmp_path, "people/refused"))
    places = holders(tmp_path, "resident")
    assert {"eu-fra", "eu-ams"} <= places
    assert not [place for place in places if "nyc" in place or place.startswith("g-")]

    # The bucket outlives its own primary, and the primary that holds its pointer.
    nodes[0].kill()
    nodes[2].kill()
    eventually(lambda: nodes[1].run("failover", "eu-ams", "--group", "eu", "--yes"))
    eventually(lambda: ams.put_object(Bucket="people", Key="resident"), ignoring=ERRORS)
    assert len(ams.list_object_versions(Bucket="people", Prefix="resident")["Versions"]) == 3
    assert ams.head_object(Bucket="people", Key="resident")["ReplicationStatus"] == "PENDING"


def test_a_name_has_one_location_at_a_time(nodes, tmp_path):
    fra, ams, nyc = (node.s3() for node in nodes)
    with raises_s3_error(400, "InvalidLocationConstraint", "(g, eu)"):
        create(fra, "europe")

    def attempt(s3, location):
        try:
            return create(s3, location) and location
        except s3.exceptions.ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] in (400, 409)
            return None

    with ThreadPoolExecutor(3) as pool:
        for number, locations in enumerate([("eu", "eu"), ("g",), *[("eu", "eu", "g")] * 4, ("eu",)]):
            [winner] = set(pool.map(attempt, (fra, ams, nyc), locations)) - {None}
            with raises_s3_error(409, "BucketAlreadyExists", winner):
                create(fra, "g" if winner == "eu" else "eu")
            eventually(lambda: ams.put_object(Bucket="people", Key=f"k{number}"), ignoring=ERRORS)
            paths = eventually(lambda: list(tmp_path.glob(f"*/people/k{number}")))
            assert {path.parts[-3].partition("-")[0] for path in paths} == {winner}
            with raises_s3_error(409, "BucketNotEmpty"):
                fra.delete_bucket(Bucket="people")
            fra.delete_object(Bucket="people", Key=f"k{number}")
            fra.delete_bucket(Bucket="people")
            assert nyc.list_buckets()["Buckets"] == []
    nodes[0].run("bucket", "create", "people", "--location", "eu")
    assert ams.get_bucket_location(Bucket="people")["LocationConstraint"] == "eu"


def test_the_replication_status_describes_each_version(gateway):
    s3 = gateway.start(group='mode = "async"\n').s3
    s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})

    def status(key, **version):
        return s3.get_object(Bucket="bucket", Key=key, **version)["ReplicationStatus"]

    older = gateway.put("k")["VersionId"]
    gateway.put("k")
    eventually(lambda: status("k") == "COMPLETED")
    assert gateway.daemon.request("POST", f"{GROUP}/targets/rocks/pause")[0] < 300
    gateway.put("new")
    assert [status("new"), status("k"), status("k", VersionId=older)] == [
        "PENDING", "COMPLETED", "COMPLETED"]
    gateway.daemon.request("POST", f"{GROUP}/targets/rocks/resume")
    eventually(lambda: status("new") == "COMPLETED")
