"""Shards, and regions of several nodes (docs/guides/scaling.md)."""
import contextlib
import http.client
import json
import shutil
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
import pytest

from support import relay
from support.commands import unwrapped
from support.daemon import GROUP, paths_below
from support.fake_s3 import FakeS3, refuse
from support.gateway import KEY, SECRET, client_of, noise, raises_s3_error
from support.minio import Minio
from support.plain_files import installed
from support.ports import reserve_port
from support.relay import Relay
from support.sharded import TOKEN, Node, ShardedGroup, bucket_in
from support.trap import Trap
from support.wait import eventually

S3_ERRORS = (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError)
BUCKETS = [bucket_in(shard, 4) for shard in range(4)]
SEMI_SYNC = 'mode = "semi_sync"'


def read(s3, bucket, key="k"):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()


def write_everywhere(s3, body, buckets=BUCKETS):
    for bucket in buckets:
        eventually(lambda: s3.put_object(Bucket=bucket, Key="k", Body=body), ignoring=S3_ERRORS)


# Four shards on one node.

def configure(node, shards=4, settings=""):
    return node.configure(
        stores={name: node.home / name for name in "ab"}, api=f'operate_token = "{TOKEN}"\n',
        node=f'cluster_secret = "{"5e" * 32}"\n',
        group=f'{SEMI_SYNC}\nshards = {shards}\nkeep_versions = "1d"\n{settings}',
        extra=f'[s3]\nlisten = "127.0.0.1:{node.s3_port}"\nnew_buckets_in = "g"\n'
              f'[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\nall = ["*"]\n')


@pytest.fixture
def node(build, tmp_path):
    with Node(build / "godwit", tmp_path, "one") as node:
        s3 = configure(node).start().s3()
        for bucket in BUCKETS:
            s3.create_bucket(Bucket=bucket)
        write_everywhere(s3, b"1")
        node.wait_settled()
        yield node
        assert node.stop() == 0, node.log()


def check_s3_across_shards(node):
    s3, (first, second, *_) = node.s3(), BUCKETS
    assert [each["Name"] for each in s3.list_buckets()["Buckets"]] == sorted(BUCKETS)
    s3.put_bucket_versioning(Bucket=first, VersioningConfiguration={"Status": "Enabled"})
    body = noise(6 << 20)
    old = s3.put_object(Bucket=first, Key="big", Body=body, Metadata={"a": "b"}, Tagging="t=1")
    s3.put_object(Bucket=first, Key="big", Body=b"new")
    source = {"Bucket": first, "Key": "big", "VersionId": old["VersionId"]}
    for bucket in BUCKETS[1:]:
        copied = s3.copy_object(Bucket=bucket, Key="copy", CopySource=source)
        assert copied["CopySourceVersionId"] == old["VersionId"]
        assert read(s3, bucket, "copy") == body
        assert s3.head_object(Bucket=bucket, Key="copy")["Metadata"] == {"a": "b"}
        assert s3.get_object_tagging(Bucket=bucket, Key="copy")["TagSet"][0]["Key"] == "t"
    upload = {"Bucket": second, "Key": "part"}
    upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
    part = s3.upload_part_copy(**upload, PartNumber=1, CopySource=source, CopySourceRange="bytes=3-9")
    parts = [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    assert read(s3, second, "part") == body[3:10]
    with raises_s3_error(404, "NoSuchKey"):
        s3.copy_object(Bucket=second, Key="copy", CopySource=f"{first}/missing")

    secret = json.loads(node.request("POST", "/api/v1/keys", {"name": "tenant"})[1])["secret"]
    node.request("POST", "/api/v1/keys/tenant/allow", {"pattern": second, "rights": "read,write"})
    tenant = node.s3("tenant", secret)
    write_everywhere(tenant, b"2", [second])
    with raises_s3_error(403, "AccessDenied"):
        tenant.copy_object(Bucket=second, Key="stolen", CopySource=f"{first}/big")
    assert node.request("DELETE", "/api/v1/keys/tenant")[0] == 204

    def is_revoked():
        try:
            read(tenant, second)
        except botocore.exceptions.ClientError as error:
            return error.response["Error"]["Code"] == "InvalidAccessKeyId"
        return False

    eventually(is_revoked)


@pytest.mark.quick
def test_buckets_copies_and_access_keys_span_the_shards(node):
    check_s3_across_shards(node)
    installed(node.home / "b" / BUCKETS[3] / "k", b"1")


def test_a_change_of_an_access_key_applies_to_every_shard_at_once(node):
    secret = json.loads(node.request("POST", "/api/v1/keys", {"name": "tenant"})[1])["secret"]
    tenant = node.s3("tenant", secret)
    for bucket in BUCKETS * 3:
        grant = {"pattern": bucket, "rights": "read"}
        node.request("POST", "/api/v1/keys/tenant/allow", grant)
        assert read(tenant, bucket) == b"1"
        node.request("POST", "/api/v1/keys/tenant/deny", grant)
        with raises_s3_error(403, "AccessDenied"):
            read(tenant, bucket)
    node.request("DELETE", "/api/v1/keys/tenant")
    for bucket in BUCKETS:
        with raises_s3_error(403, "InvalidAccessKeyId"):
            read(tenant, bucket)


def test_commands_present_one_group(node):
    assert "shards in this region: 0 1 2 3 on " in node.run("status")
    keys, page = [], {"more": True}
    while page["more"]:
        page = node.get_json(f"{GROUP}/objects?limit=3&start_after={''.join(keys[-1:])}")
        keys += [each["key"] for each in page["objects"]]
    assert keys == sorted(f"{bucket}/{key}" for bucket in BUCKETS for key in ("", "k"))
    assert node.run("cat", f"g:{BUCKETS[2]}/k") == "1"
    assert node.get_json(f"{GROUP}/usage")["bytes"] == 4
    assert 'godwit_shard_open{shard="3"} 1' in node.request("GET", "/metrics")[1].decode()

    def run_job(**request):
        path = f"/api/v1/jobs/{json.loads(node.request('POST', f'{GROUP}/jobs', request)[1])['id']}"
        eventually(lambda: node.get_json(path)["state"] != "running")
        return node.get_json(path)

    assert run_job(kind="drill")["report"]["result"] == "proven"
    eventually(lambda: run_job(kind="verify", target="b")["all_well"])  # once no write is in flight
    (node.home / "b" / BUCKETS[2] / "k").unlink()
    assert not run_job(kind="verify", target="b")["all_well"]
    run_job(kind="repair", target="b")
    node.run("switchover", "--yes")
    assert {shard["primary"] for shard in node.status()["shards"]} == {"b"}

    s3, page = node.s3(), {"next": ""}
    for bucket in BUCKETS:
        s3.delete_object(Bucket=bucket, Key="k")
    for _ in BUCKETS:
        request = {"dry_run": False, "prefix": "bucket", "start_after": page["next"]}
        page = json.loads(node.request("POST", f"{GROUP}/undelete", request)[1])
    assert not page["next"] and {read(s3, bucket) for bucket in BUCKETS} == {b"1"}


def test_one_failover_counts_as_one(node):
    node.run("failover", "--yes")
    assert node.get_json(f"{GROUP}/metrics")["failovers"] == 1
    assert b'godwit_failovers_total{group="g"} 1\n' in node.request("GET", "/metrics")[1]
    eventually(lambda: node.log().count(" primary_moved ") == 4)
    events = [each["event"] for each in node.get_json(f"{GROUP}/events")["events"]]
    assert events.count("failover_triggered") == events.count("primary_moved") == 1


@pytest.mark.sharded
def test_a_reload_applies_what_it_can_and_repeats_its_refusals(daemon):
    def reload():
        report = json.loads(daemon.request("POST", "/api/v1/reload")[1])
        return report["applied"], [each["key"] for each in report["refused"]]

    daemon.configure(stores={name: daemon.home / name for name in "ab"}).start()
    daemon.data_dir = daemon.home / "moved"
    daemon.configure(stores={name: daemon.home / name for name in "abc"}, group='mode = "sync"\n')
    refused = ["groups.g.mode", "node.data_dir"]
    assert reload() == (["groups.g.targets.c.store", "stores.c.url"], refused)
    assert reload() == ([], refused)
    for bucket in BUCKETS:
        daemon.put(f"{bucket}/k")
        eventually((daemon.home / "c" / bucket / "k").exists)


def test_all_shards_fail_back_unless_an_operator_keeps_the_primary(node):
    def primaries():
        return {shard["primary"] for shard in node.status()["shards"]}

    assert node.stop() == 0
    configure(node, settings='failback = "auto"\nfailover_cooldown = "1s"\n').start().wait_settled()
    node.run("failover", "--yes")
    eventually(lambda: primaries() == {"a"} and not node.status()["attention"])

    node.run("failover", "--pause")
    node.run("failover", "--yes")
    assert node.status()["failback"]["wait_ms"] == 2000
    assert "b stays the primary" in node.run("switchover", "b", "--yes")
    assert "failback" not in node.status() and primaries() == {"b"}


def test_another_number_of_shards_is_refused_and_changes_nothing(node):
    assert node.stop() == 0
    files = lambda: {path for name in ("a", "b", node.data_dir) for path in (node.home / name).rglob("*")}
    before = files()
    for shards in (2, 1):
        assert configure(node, shards).launch().wait_exit() != 0
        assert f"was created with shards = 4, not {shards}" in node.log()
        assert files() == before
    assert read(configure(node).start().s3(), BUCKETS[1]) == b"1"


@pytest.mark.sharded
def test_several_groups_share_the_port_for_other_nodes(make_daemon, tmp_path):
    daemons = [make_daemon(name) for name in "ab"]
    shared = "".join(f'[nodes.{name}]\nurl = "http://127.0.0.1:{reserve_port()}"\n' for name in "ab")
    for group in "gh":
        shared += "".join(f'[stores.{group}{name}]\nnode = "{name}"\nurl = "{tmp_path}/{group}{name}"\n'
                          for name in "ab")
        shared += (f'[groups.{group}]\nprimary = "{group}a"\ntargets = [{{ store = "{group}b" }}]\n'
                   f'{SEMI_SYNC}\nnodes_token = "the-token-of-the-group-{group}"\n')
    for daemon in daemons:
        daemon.write_config(daemon.base_config(f'name = "{daemon.name}"\n') + shared).launch()
    for group in "gh":
        daemons[1].wait_ready().wait_settled(f"/api/v1/groups/{group}")
        daemons[1].put("k", group.encode(), f"/api/v1/groups/{group}")
        eventually(lambda: (tmp_path / f"{group}b/k").read_text() == group, ignoring=[OSError])
    assert [daemon.stop() for daemon in daemons] == [0, 0]


class TrappedRegion:
    """Starts a group of one shard, with a Trap in front of each node and of fra's store."""

    def __init__(self, group):
        self.traps = {node: group.enter_context(Trap(node.peer_port)) for node in group.nodes}
        self.store = group.enter_context(Trap(group.minio.url))
        group.url_of = lambda node, _: self.traps[node].endpoint if node else group.etcd.url
        group.store_url = group.store_url.replace(group.minio.url, self.store.endpoint)
        group.configure()
        (self.bucket,), (self.owner,) = group.start().create_buckets(), group.owners()
        (self.proxy,) = set(group.fra) - {self.owner}
        self.s3, self.clients = self.proxy.s3(), group.enter_context(ThreadPoolExecutor())
        self.put("source", b"failed")  # The proxy learns the owner's clock.

    def put(self, key, body):
        self.s3.put_object(Bucket=self.bucket, Key=key, Body=body)

    @contextlib.contextmanager
    def held_tunnel(self, marker, write):
        """Runs `write`, and holds its tunnel at `marker`. Yields the request and the future."""
        self.traps[self.owner].arm(marker)
        result = self.clients.submit(write)
        with self.traps[self.owner].caught() as request:
            yield request, result

    @contextlib.contextmanager
    def stalled_upload(self, key, body):
        """Uploads an object through the proxy, whose last byte waits for the end of the block."""
        with contextlib.closing(self.proxy.connect()) as connection:
            headers = {**self.proxy.authorization(), "Content-Length": len(body)}
            connection.request("PUT", f"{GROUP}/objects/{self.bucket}/{key}", body[:-1], headers)
            yield
            connection.send(body[-1:])
            assert connection.getresponse().status == 200
        assert read(self.s3, self.bucket, key) == body

    def overwrite_after_failure(self, result, key):
        assert "503" in str(result.exception()) or "ServiceUnavailable" in str(result.exception())
        self.put(key, b"later")

    def overtaken(self, keys):
        """Returns the keys that no longer hold the write of overwrite_after_failure()."""
        path = f"{GROUP}/objects/{self.bucket}"
        return [key for key in keys if self.proxy.request("GET", f"{path}/{key}")[1] != b"later"]


def check_commands_across_nodes(group):
    first, abroad = group.fra[0], group.others[0]
    with contextlib.closing(first.connect()) as connection:
        connection.request("GET", "/api/v1/events?writes=false", headers=first.authorization())
        with connection.getresponse() as events:
            eventually(lambda: abroad.run("switchover", "nyc", "--yes"))
            assert b"event: primary_moved\n" in events
    write_everywhere(first.s3(), b"1")
    for node in group.nodes:
        assert [each["name"] for each in node.get_json("/api/v1/buckets")["buckets"]] == sorted(BUCKETS)
        assert len(node.get_json(f"{GROUP}/objects")["objects"]) == 8
        assert node.get_json(f"{GROUP}/review") == {"items": [], "skipped": []}
        assert node.get_json(f"{GROUP}/deleted?start_after=2:")["next"] == "3:"
    assert len({shard["owner"] for shard in abroad.get_json(f"{GROUP}?at=fra")["shards"]}) == 2
    for action in ("pause", "resume"):
        assert abroad.request("POST", f"{GROUP}/targets/fra/{action}?at=fra")[0] == 204
    for node in group.nodes:
        found = node.get_json(f"{GROUP}/audit")
        assert {each["node"]: "error" in each for each in found["nodes"]} == {
            "fra-1": False, "fra-2": False, "nyc": False}
        assert [(each["operation"], each["node"]) for each in found["records"] if each["kind"] == "admin"][:2] == [
            ("POST targets/resume", "nyc"), ("POST targets/pause", "nyc")]
        puts = {each["key"] for each in found["records"] if each["operation"] == "PutObject"}
        assert puts == {f"{bucket}/k" for bucket in BUCKETS}
    eventually(lambda: first.run("switchover", "--back", "--yes"))
    group.wait_settled()


@pytest.mark.databases
@pytest.mark.usefixtures("postgres_servers")
class TestSeveralNodes:
    @pytest.fixture
    def make_group(self, build, tmp_path):
        with contextlib.ExitStack() as groups:
            def make(**options):
                group = groups.enter_context(ShardedGroup(build / "godwit", tmp_path, **options))
                groups.callback(group.check_logs)
                return group

            yield make

    def test_every_node_serves_every_request(self, make_group):
        group = make_group(group=SEMI_SYNC).start()
        group.create_buckets()
        check_commands_across_nodes(group)
        for node in group.nodes:
            check_s3_across_shards(node)
        group.extra = f'[s3.keys.new]\nsecret_key = "{SECRET}"\nall = ["*"]\n'
        group.configure()
        assert "fra-2: s3.keys.new" in group.fra[0].run("config", "reload", "--all")
        write_everywhere(group.fra[0].s3("new"), b"3")
        assert [node.stop() for node in group.nodes] == [0, 0, 0]

    @pytest.mark.parametrize("others", [("nyc",), ()], ids=["two regions", "one region"])
    def test_a_takeover_needs_no_epoch_and_no_scan(self, make_group, others):
        group = make_group(others=others, group=SEMI_SYNC * len(others)).start()
        group.create_buckets()
        victim, survivor = group.fra
        store = client_of(group.minio.url, Minio.ACCESS_KEY, Minio.SECRET_KEY)
        for bucket in BUCKETS:  # A scan would import these objects.
            store.put_object(Bucket=Minio.BUCKET, Key=f"{bucket}/unscanned", Body=b"x")
        s3 = group.nodes[-1].s3()
        for fault in (signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM):
            write_everywhere(victim.s3(), b"old")
            victim.send_signal(fault)
            write_everywhere(s3, fault.name.encode())
            if fault == signal.SIGSTOP:
                victim.send_signal(signal.SIGCONT)
            else:
                assert victim.wait_exit() in (0, -signal.SIGKILL)
                eventually(lambda: "fra-1 cannot take shards" in survivor.run("status", expect=None))
                eventually(lambda: b'{kind="node_unhealthy"' in survivor.request("GET", "/metrics")[1])
                eventually(lambda: "[node_unhealthy]" in survivor.run("doctor", "--no-probe", expect=None))
                shutil.rmtree(victim.data_dir)
                victim.start()
            for bucket in BUCKETS:
                body = eventually(lambda: read(victim.s3(), bucket), ignoring=S3_ERRORS)
                assert body == fault.name.encode()
            group.wait_settled()
        assert survivor.status()["epoch"] == 1
        assert {s3.list_objects_v2(Bucket=bucket)["KeyCount"] for bucket in BUCKETS} == {1}

    def test_a_location_survives_a_takeover_with_its_reloaded_settings(self, make_group):
        group = make_group(shards=2, group=SEMI_SYNC)
        group.location_url = group.store_url.replace("?", "/eu/?")
        group.store_url = group.store_url.replace("?", "/all/?")
        group.configure()
        (victim, survivor), (abroad,) = group.start().fra, group.others
        buckets = [bucket_in(shard, 2, "people") for shard in range(2)]
        for bucket in buckets:
            victim.s3().create_bucket(Bucket=bucket, CreateBucketConfiguration={"LocationConstraint": "eu"})
        write_everywhere(victim.s3(), b"private", buckets)
        group.extra = f'[s3.keys.new]\nsecret_key = "{SECRET}"\nall = ["*"]\n'
        group.group += '\nkeep_versions = "1d"'
        group.configure()
        survivor.write_config(
            group.config_of(survivor).replace("targets = [", 'targets = [{ store = "typo" }, ') +
            f'[stores.typo]\nregion = "fra"\nurl = "{group.store_url.replace("/all/", "/typo/")}"\n'
            f'catalog = "{group.catalog}_missing"\n')
        refused = json.loads(survivor.request("POST", "/api/v1/reload")[1])["refused"]
        assert [each["key"] for each in refused] == ["groups.g.keep_versions", "groups.g.targets.typo.store"]
        victim.kill()
        for bucket in buckets:
            assert eventually(lambda: read(survivor.s3("new"), bucket), ignoring=S3_ERRORS) == b"private"
        group.wait_settled()
        assert survivor.status()["keep_versions_ms"] == 0  # That change needs a restart.
        assert survivor.status("/api/v1/groups/eu")["epoch"] == 1
        assert [each["Name"] for each in abroad.s3().list_buckets()["Buckets"]] == sorted(buckets)
        with raises_s3_error(400, "IllegalLocationConstraintException"):
            read(abroad.s3(), buckets[1])
        assert "k" not in {path.name for path in paths_below(group.home / "nyc")}

    def test_the_loss_of_the_whole_region_is_a_failover(self, make_group):
        group = make_group(group=f'{SEMI_SYNC}\non_insufficient_acks = "degrade"').start()
        group.create_buckets()
        group.wait_settled()
        for node in group.fra:
            node.kill()
        write_everywhere(group.others[0].s3(), b"written in nyc")
        group.fra[1].launch()
        group.wait_settled()
        # The plan fails until heartbeats have reported fra's store in every shard.
        eventually(lambda: group.fra[1].run("switchover", "--back"))
        group.fra[1].run("switchover", "--back", "--yes")
        assert {shard["primary"] for shard in group.fra[1].status()["shards"]} == {"fra"}
        assert read(group.fra[1].s3(), BUCKETS[3]) == b"written in nyc"

    def test_a_delayed_tunnel_does_not_run_in_a_later_tenure(self, make_group, monkeypatch):
        delayed, forward = [], relay._Link.add
        monkeypatch.setattr(relay._Link, "add", lambda link, data: (
            delayed.append(data) if data.startswith(b"DELETE /.tunnel") else forward(link, data)))
        group = make_group(shards=2, others=())
        links = {node: group.enter_context(Relay(node.peer_port)).endpoint for node in group.fra}
        group.url_of = lambda node, _: links.get(node, group.etcd.url)
        group.configure()
        bucket = group.start().create_buckets()[1]
        proxy, owner = group.owners()
        with owner.frozen():
            with raises_s3_error(503, "ServiceUnavailable"):
                proxy.s3().delete_object(Bucket=bucket, Key="k")
            write_everywhere(proxy.s3(), b"later", [bucket])
        group.wait_settled()
        with socket.create_connection(("127.0.0.1", group.owners()[1].peer_port)) as connection:
            connection.sendall(delayed[0])
            with http.client.HTTPResponse(connection) as response:
                response.begin()
                assert response.status == 421
                assert b"permit" not in response.read()  # An extension would delay a proxy's retry.
        assert read(proxy.s3(), bucket) == b"later"

    def test_the_problems_of_a_silent_shard_do_not_end(self, make_group):
        group = make_group(shards=1, others=()).start()
        group.create_buckets()
        (owner,) = group.owners()
        (other,) = set(group.fra) - {owner}
        eventually(lambda: "problem_began group=g problem=one_copy" in other.log())
        group.etcd.kill()
        eventually(lambda: "problem=shard_unhealthy" in other.log().partition("problem=one_copy")[2])
        assert "problem_ended group=g problem=one_copy" not in other.log()

    def test_a_write_that_is_delayed_in_a_broken_tunnel_never_overtakes(self, make_group):
        region = TrappedRegion(make_group(shards=1, others=()))
        s3, bucket = region.s3, region.bucket
        upload = {"Bucket": bucket, "Key": "completion"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"failed")["ETag"]}
        writes = {
            "head": (b"DELETE /.tunnel", lambda: s3.delete_object(Bucket=bucket, Key="head")),
            "body": (b"last bytes", lambda: region.put("body", b"first and last bytes")),
            "api": (b"PUT /.tunnel", lambda: region.proxy.put(f"{bucket}/api")),
            "completion": (b"</CompleteMultipartUpload>", lambda: s3.complete_multipart_upload(
                **upload, MultipartUpload={"Parts": [part]}))}
        with contextlib.ExitStack() as stack:
            held = {key: stack.enter_context(region.held_tunnel(*writes[key])) for key in writes}
            for key, (request, result) in held.items():
                request.disconnect_sender()
                region.overwrite_after_failure(result, key)
                request.deliver()
                request.discard_response()
        assert region.overtaken(writes) == []

    def test_slow_uploads_outlast_their_first_permits(self, make_group):
        region = TrappedRegion(make_group(shards=1, others=()))
        delete = lambda: region.s3.delete_object(Bucket=region.bucket, Key="k")
        with (region.stalled_upload("buffered", noise(1 << 20)),
              region.stalled_upload("streamed", noise(9 << 20))):
            for _ in range(2):  # The expiry of two later permits also outlasts an extension.
                with region.held_tunnel(b"DELETE /.tunnel", delete) as (request, result):
                    request.disconnect_sender()
                    assert result.exception()

    def test_a_write_that_is_delayed_at_the_owner_never_overtakes(self, make_group):
        region = TrappedRegion(make_group(shards=1, others=()))
        source = f"{region.bucket}/source"
        copy = lambda: region.s3.copy_object(Bucket=region.bucket, Key="k", CopySource=source)
        region.store.arm(source.encode())
        with region.held_tunnel(b"PUT /.tunnel", copy) as (request, result):
            request.deliver()
            with region.store.caught() as read_of_source:
                request.disconnect_sender()
                region.overwrite_after_failure(result, "k")
                read_of_source.deliver()
            request.discard_response()
        assert region.overtaken(["k"]) == []

    def test_a_write_that_the_owner_has_forwarded_never_overtakes(self, make_group):
        group = make_group(shards=1, group=SEMI_SYNC)
        region = TrappedRegion(group)
        group.wait_settled()
        eventually(lambda: region.owner.run("switchover"))
        region.owner.run("switchover", "--yes")
        group.wait_settled()
        region.put("large", noise(9 << 20))  # This write needs more time than a first permit has.
        primary = region.traps[group.others[0]]
        # The owner forwards a put as a single write, and DeleteObjects as a whole request.
        writes = {
            "single": (b"failed put", lambda: region.put("single", b"failed put" * 50_000)),
            "whole": (b"</Delete>", lambda: region.s3.delete_objects(
                Bucket=region.bucket, Delete={"Objects": [{"Key": "whole"}]}))}
        for key, (marker, write) in writes.items():
            primary.arm(marker)
            with region.held_tunnel(marker, write) as (request, result):
                request.deliver()
            with primary.caught() as forwarded:
                request.lose_response()
                forwarded.disconnect_sender()
                region.overwrite_after_failure(result, key)
                forwarded.deliver()
                forwarded.discard_response()
        assert region.overtaken(writes) == []

    def test_a_node_that_loses_the_database_leaves_its_shards_to_another(self, make_group):
        group = make_group(group=SEMI_SYNC)
        victim, survivor = group.fra
        link = group.enter_context(Relay(group.database.port))
        victim.write_config(group.config_of(victim).replace(f":{group.database.port}/", f":{link.port}/"))
        group.start().create_buckets()
        survivor.request("POST", f"{GROUP}/jobs", {"kind": "drill"})
        eventually(lambda: survivor.get_json("/api/v1/jobs/1")["state"] == "completed")
        link.cut()
        write_everywhere(victim.s3(), b"1")
        assert set(group.owners()) == {survivor} and survivor.status()["epoch"] == 1
        assert not survivor.get_json("/api/v1/jobs")["jobs"][0]["all_well"]
        link.heal()
        group.wait_settled()

    def test_an_owner_that_loses_the_store_leaves_its_shards_to_another(self, make_group):
        group = make_group(shards=2, group=f'{SEMI_SYNC}\non_insufficient_acks = "degrade"')
        victim, survivor = group.fra
        # The nodes must share the store's URL, so the store tells them apart by their access keys.
        store = group.enter_context(FakeS3())
        group.store_url = store.url()
        group.configure()
        victim.write_config(group.config_of(victim).replace(f'"{Minio.ACCESS_KEY}"', '"victim"'))
        buckets = group.start().create_buckets()
        store.rules.append(lambda request: "=victim/" in request.headers["authorization"]
                           and refuse(500, "InternalError"))
        write_everywhere(victim.s3(), b"1", buckets)
        assert set(group.owners()) == {survivor}
        # The role visits nyc if only nyc has received the write that failed.
        eventually(lambda: {shard["primary"] for shard in survivor.status()["shards"]} == {"fra"})
        assert survivor.status()["epoch"] == 1 or "last_failover" not in survivor.status()
        store.rules.clear()
        group.wait_settled()

        store.rules.append(lambda _: refuse(500, "InternalError"))
        write_everywhere(victim.s3(), b"2", buckets)
        assert set(group.owners()) == {victim, survivor} and victim.status()["primary"] == "nyc"

    def test_an_owner_that_loses_its_port_leaves_its_shards_and_is_not_ready(self, make_group):
        group = make_group(shards=2, others=())
        victim, survivor = group.fra
        links = {node: group.enter_context(Relay(node.peer_port)) for node in group.fra}
        group.url_of = lambda node, _: links[node].endpoint if node else group.etcd.url
        group.configure()
        buckets = group.start().create_buckets()
        readiness = lambda: [node.request("GET", "/readyz")[0] for node in group.fra]
        links[victim].cut()
        for node in (survivor, victim):
            write_everywhere(node.s3(), b"1", buckets)
        assert set(group.owners()) == {survivor}
        eventually(lambda: readiness() == [503, 200])
        links[victim].heal()
        eventually(lambda: readiness() == [200, 200])

    def test_a_region_that_stops_as_a_whole_replicates_its_last_writes(self, make_group):
        group = make_group().start()
        group.create_buckets()
        with group.others[0].frozen():
            write_everywhere(group.fra[0].s3(), b"last")
            for node in group.fra:
                node.send_signal(signal.SIGTERM)
            eventually(lambda: all("stopping" in node.log() for node in group.fra))
        assert [node.wait_exit() for node in group.fra] == [0, 0]
        for bucket in BUCKETS:
            installed(group.home / "nyc" / bucket / "k", b"last")

    def test_status_explains_an_outage_of_etcd(self, make_group):
        group = make_group(nodes=1, shards=1, others=()).start()
        buckets, (node,) = group.create_buckets(), group.fra
        group.etcd.kill()
        eventually(lambda: "check etcd" in unwrapped(node.run("status", expect=1)))
        assert node.request("GET", "/readyz")[0] == 503
        group.etcd.start()
        write_everywhere(node.s3(), b"1", buckets)

    def test_an_unreachable_database_or_a_foreign_catalog_is_refused(self, make_group):
        group = make_group(nodes=1, others=()).start()
        (node,) = group.fra
        assert node.stop() == 0
        group.store_url = group.store_url.replace("?", "/other/?")
        group.configure()
        assert node.launch().wait_exit() != 0 and "belongs to the store" in node.log()
        group.database.stop()
        assert node.launch().wait_exit() != 0 and "fra: catalog: " in node.log()
