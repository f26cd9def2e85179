"""Buckets, quotas and access keys at run time, and the CLI's object commands on a group."""
import json
import pathlib
import re
import shutil
import subprocess
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from support.daemon import GROUP, break_store
from support.gateway import KEY, client_of, etag_of, raises_s3_error
from support.plain_files import installed
from support.ports import reserve_port
from support.regions import REGIONS, Regions
from support.wait import eventually

CLUSTER_SECRET = 'cluster_secret = "the secret of the cluster"\n'
OPTIONS = {"s3": 'new_buckets_in = "g"\n', "node": CLUSTER_SECRET}


def command(daemon, line, **options):
    """Runs a command with --json. Returns the printed objects, or the message of a failure."""
    done = daemon.godwit(*line.split(), "--json", "--config", daemon.config_path, **options)
    if done.returncode:
        return done.stdout + done.stderr
    return [json.loads(text) for text in done.stdout.splitlines()]


def error_of(call, **parameters):
    """Returns the S3 error code of a call, or None."""
    try:
        call(**parameters)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


@pytest.fixture
def cli(gateway):
    """Starts the gateway with the bucket `bucket`, and returns command() for its daemon."""
    gateway.start(**OPTIONS)
    command(gateway.daemon, "bucket create bucket")
    return lambda line, **options: command(gateway.daemon, line, **options)


def test_existing_folders_are_buckets_and_outlive_their_last_object(gateway):
    for path in ("bucket/k", "Not_A_Bucket/k", "file"):
        (gateway.home / "dir" / path).parent.mkdir(parents=True, exist_ok=True)
        (gateway.home / "dir" / path).write_text("old")
    gateway.start(**OPTIONS)
    buckets = command(gateway.daemon, "bucket list")
    assert [(each["name"], each["objects"], each["bytes"]) for each in buckets] == [("bucket", 1, 3)]
    assert "not empty" in command(gateway.daemon, "bucket delete bucket", expect=4)
    gateway.s3.delete_object(Bucket="bucket", Key="k")
    gateway.crash_and_restart()
    assert gateway.s3.list_objects_v2(Bucket="bucket", MaxKeys=1)["KeyCount"] == 0
    assert command(gateway.daemon, "bucket delete bucket --dry-run")[0]["objects"] == 0
    command(gateway.daemon, "bucket delete bucket")
    assert gateway.s3.list_buckets()["Buckets"] == []


@pytest.mark.quick
def test_a_quota_refuses_growth_on_every_write_path(gateway, cli):
    cli("bucket quota bucket --max-size 10")
    cli("bucket quota bucket --max-objects 2")
    upload = gateway.create_upload("b")
    gateway.put("a", b"123456")
    for write in (lambda: gateway.put("b", b"12345"),
                  lambda: gateway.put("a", b"x" * 11),
                  lambda: gateway.upload_part(upload, 2, b"12345"),
                  lambda: gateway.s3.copy_object(Bucket="bucket", Key="b", CopySource="bucket/a")):
        with raises_s3_error(403, "QuotaExceeded", "10 B"):
            write()
    assert gateway.daemon.request("PUT", f"{GROUP}/objects/bucket/b", b"12345")[0] == 507
    assert gateway.get("a") == b"123456"
    gateway.put("a", b"123456789")
    gateway.put("b", b"1")
    with raises_s3_error(403, "QuotaExceeded", "2 objects"):
        gateway.put("c", b"")
    [bucket] = cli("bucket quota bucket --max-size 0 --max-objects 0")
    assert (bucket["objects"], bucket["bytes"]) == (2, 10)
    gateway.put("c")


def test_a_quota_counts_parts_while_their_upload_is_open(gateway, cli):
    cli("bucket quota bucket --max-size 10")
    kept, aborted = gateway.create_upload("a"), gateway.create_upload("b")
    parts = {1: gateway.upload_part(kept, 1, b"123456")}
    gateway.upload_part(aborted, 1, b"1234")
    gateway.crash_and_restart()
    for write in (lambda: gateway.put("c"), lambda: gateway.upload_part(aborted, 2, b"1")):
        with raises_s3_error(403, "QuotaExceeded", "open uploads"):
            write()
    gateway.complete_upload(kept, parts)
    gateway.s3.abort_multipart_upload(**aborted)
    gateway.put("c", b"1234")
    assert error_of(gateway.put, key="d") == "QuotaExceeded"


@pytest.mark.parametrize("s3", ["", 'new_buckets_in = "g"\n'], ids=["group", "folder"])
def test_a_quota_counts_kept_versions_until_they_are_pruned(gateway, s3):
    daemon = gateway.start(s3=s3, group='keep_versions = "30d"\n').daemon
    if s3:
        gateway.s3.create_bucket(Bucket="bucket")
    command(daemon, "bucket quota bucket --max-size 10")
    gateway.put("k", b"1234")
    gateway.put("k", b"5678")
    assert error_of(gateway.put, key="k", body=b"123") == "QuotaExceeded"
    gateway.s3.delete_object(Bucket="bucket", Key="k")
    assert error_of(gateway.put, key="k", body=b"123") == "QuotaExceeded"
    command(daemon, "prune versions --before 0s --yes")
    gateway.put("k", b"x" * 10)


def test_a_quota_ignores_the_parts_of_a_bucket_whose_upload_ids_start_alike(gateway):
    daemon = gateway.start(s3='new_buckets_in = "g"\n').daemon
    s3, limited, other = gateway.s3, "b1170", "b49533"
    ids = {}
    for name in (limited, other):
        s3.create_bucket(Bucket=name)
        ids[name] = s3.create_multipart_upload(Bucket=name, Key="k")["UploadId"]
    assert ids[limited][:8] == ids[other][:8]
    command(daemon, f"bucket quota {limited} --max-size 10")
    s3.upload_part(Bucket=other, Key="k", UploadId=ids[other], PartNumber=1, Body=bytes(10))
    s3.put_object(Bucket=limited, Key="k", Body=bytes(10))


def test_concurrent_writes_do_not_exceed_a_quota(gateway, cli):
    cli("bucket quota bucket --max-objects 3")
    with ThreadPoolExecutor(10) as pool:
        errors = list(pool.map(lambda number: error_of(gateway.put, key=str(number)), range(30)))
    assert set(errors) == {None, "QuotaExceeded"}
    assert errors.count(None) == cli("bucket info bucket")[0]["objects"] <= 3


@pytest.mark.quick
def test_rights_on_a_prefix_cover_nothing_else(gateway, cli):
    [key] = cli("key create")
    app = client_of(gateway.endpoint, key["name"], key["secret"])
    assert error_of(app.put_object, Bucket="bucket", Key="app/k") == "AccessDenied"
    cli(f"key allow {key['name']} b*/app/ --all")
    gateway.put("secret")
    app.create_bucket(Bucket="bucket")
    app.put_object(Bucket="bucket", Key="app/k")
    assert app.list_objects_v2(Bucket="bucket", Prefix="app/")["KeyCount"] == 1
    for call, parameters in ((app.get_object, {"Key": "secret"}), (app.put_object, {"Key": "app"}),
                             (app.list_objects_v2, {"Prefix": "app"}), (app.delete_bucket, {}),
                             (app.list_multipart_uploads, {}), (app.create_bucket, {"Bucket": "big"}),
                             (app.copy_object, {"Key": "app/k", "CopySource": "bucket/secret"})):
        assert error_of(call, **{"Bucket": "bucket", **parameters}) == "AccessDenied", parameters
    both = {"Objects": [{"Key": "secret"}, {"Key": "app/k"}]}
    errors = app.delete_objects(Bucket="bucket", Delete=both)["Errors"]
    assert [(each["Key"], each["Code"]) for each in errors] == [("secret", "AccessDenied")]
    assert "b*/app/" in cli(f"key deny {key['name']} bucket --write", expect=2)
    assert cli(f"key deny {key['name']} * --write")[0]["write"] == []
    assert error_of(app.put_object, Bucket="bucket", Key="app/k") == "AccessDenied"
    cli(f"key revoke {key['name']}")
    assert error_of(app.list_buckets) == "InvalidAccessKeyId"


def test_bad_input_changes_nothing(cli):
    cli("key create app")
    before = cli("key list"), cli("bucket list")
    for line, message in (("bucket create Big", "not a valid bucket name"),
                          ("bucket create bucket", "already exists"),
                          ("bucket quota missing --max-size 1", "there is no bucket"),
                          ("key create app", "already exists"),
                          ("key create a/b", "not a valid key ID"),
                          ("key import short", "8 to 128 characters"),
                          ("key allow app bucket", "no right is given"),
                          ("key allow app bucket/* --all", "not a valid pattern"),
                          ("key revoke nobody", "there is no access key"),
                          (f"key revoke {KEY}", "defined in the config")):
        assert message in cli(line, expect=(2, 4), input="short\n"), line
    assert (cli("key list"), cli("bucket list")) == before


def test_keys_are_encrypted_and_are_rebuilt_from_the_stores(gateway, cli):
    secret = "an imported secret"
    cli("key import app", input=secret + "\n")
    cli("key allow app bucket --read")
    cli("bucket quota bucket --max-objects 7")
    gateway.put("k")
    gateway.daemon.stop()
    for path in gateway.home.rglob("*"):
        assert not path.is_file() or secret.encode() not in path.read_bytes(), path
    shutil.rmtree(gateway.daemon.data_dir)
    gateway.start(**OPTIONS)
    client_of(gateway.endpoint, "app", secret).get_object(Bucket="bucket", Key="k")
    assert cli("bucket info bucket")[0]["max_objects"] == 7

    gateway.daemon.stop()
    gateway.start(**{**OPTIONS, "node": CLUSTER_SECRET.replace("the", "another")})
    assert error_of(client_of(gateway.endpoint, "app", secret).list_buckets) == "InvalidAccessKeyId"
    assert "cluster_secret" in cli("key list app")[0]["error"]
    cli("key revoke app")


def test_a_revocation_survives_the_loss_of_data_dir_while_a_target_lags(gateway, cli):
    [key] = cli("key create app")
    cli("targets pause dir2")
    cli("key revoke app")
    gateway.daemon.stop()
    shutil.rmtree(gateway.daemon.data_dir)
    # The pause survives too, so the target never catches up.
    gateway.daemon.start()
    assert [each["name"] for each in cli("key list")] == [KEY]
    assert cli("key create app")[0]["secret"] != key["secret"]


def test_deleting_a_bucket_aborts_its_uploads(gateway, cli):
    gateway.create_upload("k")
    cli("bucket delete bucket")
    cli("bucket create bucket")
    assert "Uploads" not in gateway.s3.list_multipart_uploads(Bucket="bucket")


def test_changes_reach_every_node_even_if_its_own_store_is_down(make_daemon):
    regions = Regions(make_daemon)
    ports = {region: reserve_port() for region in REGIONS}
    for region, port in ports.items():
        regions.extra[region] = f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "documents"\n'
    regions.start(edit=lambda _: lambda text: text.replace("[node]\n", f"[node]\n{CLUSTER_SECRET}"))
    [key] = command(regions["nyc3"], "key create app")
    command(regions["fra1"], "key allow app * --all")
    clients = [client_of(f"http://127.0.0.1:{port}", "app", key["secret"]) for port in ports.values()]
    command(regions["nyc3"], "bucket create bucket")
    for client in clients:
        eventually(lambda: error_of(client.put_object, Bucket="bucket", Key="k") is None)
    store = re.search('file://([^"]*)', regions["fra1"].config_path.read_text())[1]
    break_store(pathlib.Path(store))
    eventually(lambda: command(regions["nyc3"], "key revoke app"))
    for client in clients:
        eventually(lambda: error_of(client.list_buckets) == "InvalidAccessKeyId")


def test_object_commands_work_on_a_group(gateway, cli):
    (gateway.home / "a b.txt").write_text("hello")
    gateway.daemon.godwit("cp", "a b.txt", "g:bucket/docs/", "--metadata", "by=me")
    cli("cp - g:bucket/top", input="1")
    assert gateway.head("docs/a b.txt")["ETag"] == etag_of(b"hello")
    assert [entry["key"] for entry in cli("ls g:bucket")] == ["docs/", "top"]
    assert [entry["key"] for entry in cli("ls -r g:bucket")] == ["docs/a b.txt", "top"]
    assert cli("ls --summarize g:bucket") == [{"objects": 2, "bytes": 6}]
    installed(gateway.home / "dir/bucket/docs/a b.txt")
    assert cli("ls --summarize g:bucket/docs") == cli("ls --summarize dir/bucket/docs") == [{"objects": 1, "bytes": 5}]
    assert cli("ls --metadata g:bucket/top")[0]["size"] == 1
    link = urllib.parse.urlsplit(gateway.daemon.godwit("bucket", "link", "g:bucket/docs/a b.txt").stdout)
    assert gateway.send("GET", f"{link.path}?{link.query}") == (200, b"hello")
    for line in ("bucket link g:bucket/missing", "rm g:bucket/missing"):
        assert "not_found" in cli(line, expect=4)
    assert "--recursive" in cli("rm g:bucket/docs", expect=4)
    assert "for the group" in cli("ls g", expect=2)
    cli("rm g:bucket/top")
    cli("rm -r --yes g:bucket")
    assert cli("bucket info bucket")[0]["objects"] == 0


def test_a_short_secret_is_imported_with_a_warning(gateway, cli):
    godwit = gateway.daemon.godwit
    assert "rotate" in godwit("key", "import", "app", input="12345678\n").stderr
    cli("key allow app bucket --list")
    client_of(gateway.endpoint, "app", "12345678").list_objects_v2(Bucket="bucket")
    assert "rotate" not in godwit("key", "import", "long", input="0123456789abcdef\n").stderr
    assert "8 to 128" in cli("key import tiny", input="1234567\n", expect=2)


def test_a_copy_to_a_mistyped_bucket_fails(gateway, cli):
    (gateway.home / "tree").mkdir()
    (gateway.home / "tree/k").write_text("1")
    for line in ("cp tree/k g:bukcet/k", "cp tree/k g:bukcet", "cp - g:bukcet/k", "cp tree g:bukcet",
                 "sync tree g:bukcet/sub", "verify --repair tree g:bukcet"):
        assert "there is no bucket 'bukcet'" in cli(line, input="", expect=4), line
    assert [entry["key"] for entry in cli("ls g:")] == ["bucket/"]
    cli("cp tree g:bucket")
    assert gateway.get("k") == b"1"


def test_prune_uploads_works_on_a_group(gateway, cli):
    def prune(arguments):
        summary = cli(f"prune uploads {arguments}")[-1]
        uploads = gateway.s3.list_multipart_uploads(Bucket="bucket").get("Uploads", [])
        return summary["removed"], sorted(upload["Key"] for upload in uploads)

    for key in ("a/k", "ab"):
        gateway.upload_part(gateway.create_upload(key), 1, b"1")
    done = gateway.create_upload("done")
    gateway.complete_upload(done, {1: gateway.upload_part(done, 1, b"1")})
    assert prune("g:") == (0, ["a/k", "ab"])
    assert prune("g: --older-than 0s --dry-run") == (2, ["a/k", "ab"])
    assert prune("g:bucket/a --older-than 0s") == (1, ["ab"])
    assert prune("g: --older-than 0s") == (1, [])
    assert gateway.get("done") == b"1"


def test_removing_all_objects_of_a_group_keeps_the_buckets(gateway, cli):
    cli("bucket create empty")
    gateway.put("folder/", b"")
    gateway.put("folder/k")
    cli("rm -r --yes g:")
    assert [entry["key"] for entry in cli("ls -r g:")] == ["bucket/", "empty/"]


def test_the_commands_of_the_guide_work(gateway, cli):
    guide = pathlib.Path(__file__).resolve().parents[2] / "docs/guides/buckets-and-keys.md"
    script = "".join(re.findall(r"```sh\n(.*?)```", guide.read_text(encoding="utf-8"), re.DOTALL))
    (gateway.home / "cat.jpg").write_text("cat")
    (gateway.home / "backup.secret").write_text("0123456789abcdef")
    godwit = gateway.daemon.godwit
    script = script.replace("main:", "g:").replace("godwit ", f"{godwit.binary} ")
    subprocess.run(["sh", "-ec", script], cwd=gateway.home, env=godwit.environment(), check=True)
