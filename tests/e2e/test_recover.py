"""`godwit recover`, and the commands in docs/guides/backup-and-restore.md."""
import datetime
import json
import re
import shlex
import shutil
import signal
import subprocess

import pytest

from support.commands import assert_error, run_tool, summary, write_file
from support.gateway import client_of, raises_s3_error
from support.ports import reserve_port
from support.serving import client_for, serving, wait_until_well

POLICY = json.dumps({"Version": "2012-10-17", "Statement": [{
    "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::site/*"}]})
SECRET = ("--secret-file", "state/cluster_secret")


@pytest.fixture
def ports():
    return ("--listen", f"127.0.0.1:{reserve_port()}", "--api-listen", f"127.0.0.1:{reserve_port()}")


def versions_in(s3):
    listed = s3.list_object_versions(Bucket="vault")
    return [(each["Key"], each["VersionId"], each["IsLatest"])
            for each in listed.get("Versions", []) + listed.get("DeleteMarkers", [])]


def fill(godwit, access):
    """Creates versions, locks, settings and keys. Returns the usable and the revoked key."""
    s3, config = client_for(access), ("--config", access["config"])
    s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
    s3.put_object(Bucket="vault", Key="ledger", Body=b"old", ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate=until)
    s3.put_object(Bucket="vault", Key="ledger", Body=b"new", Tagging="year=2")
    s3.put_object_legal_hold(Bucket="vault", Key="ledger", LegalHold={"Status": "ON"})
    s3.put_object(Bucket="vault", Key="gone", Body=b"x")
    s3.delete_object(Bucket="vault", Key="gone")
    s3.create_bucket(Bucket="site")
    s3.put_bucket_policy(Bucket="site", Policy=POLICY)
    s3.put_object(Bucket="site", Key="a", Body=b"file")
    s3.put_object(Bucket="site", Key="a/b", Body=b"escaped")
    keys = [summary(godwit, "key", "create", name, *config) for name in ("app", "former")]
    godwit("key", "allow", "app", "vault", "--read", *config)
    godwit("key", "revoke", "former", *config)
    wait_until_well(godwit, access)
    return [client_of(access["endpoint"], key["name"], key["secret"]) for key in keys]


def run_example(godwit, commands, ports):
    """Runs commands of the guide, and returns the output of the last command."""
    for program, *arguments in map(shlex.split, commands):
        if program != "godwit":
            output = run_tool(godwit, program, *arguments).stdout
        else:
            output = godwit(*arguments, *(ports if arguments[0] == "recover" else ())).stdout
    return output


def test_the_guide_restores_everything_from_the_backup_of_a_target(godwit, ports, pytestconfig):
    page = (pytestconfig.rootpath / "docs/guides/backup-and-restore.md").read_text(encoding="utf-8")
    backup, check, restore = [re.findall(r"(?m)^\$ (.*)", block)
                              for block in re.findall(r"(?ms)^```console\n(.*?)^```$", page)]
    with serving(godwit, *re.search("`godwit serve (--.*?)`", page)[1].split(), *ports) as access:
        wait_until_well(godwit, access)
        # Create the buckets in a later epoch than the first.
        for command in (("switchover", "objects-2"), ("failback",)):
            godwit(*command, "--yes", "--config", access["config"])
        app, former = fill(godwit, access)
        versions = versions_in(client_for(access))
        run_example(godwit, backup, ports)
    for folder in ("state", "disk1", "disk2"):
        shutil.rmtree(godwit.home / folder)

    report = run_example(godwit, check, ports)
    assert re.search(r"vault +versioning, object_lock", report) and "secret matches" in report
    assert restore.pop() == "godwit run"
    secret_file = re.search(r"cat '(.*)'", run_example(godwit, restore, ports))[1]
    access |= {"config": "godwit.toml", "secret_key_file": secret_file}
    with godwit.background("run", stderr=subprocess.DEVNULL) as daemon:
        wait_until_well(godwit, access)
        s3 = client_for(access)
        assert versions_in(s3) == versions
        for version in [id for key, id, _ in versions if key == "ledger"]:
            with raises_s3_error(403, "AccessDenied"):
                s3.delete_object(Bucket="vault", Key="ledger", VersionId=version)
        assert s3.get_object_tagging(Bucket="vault", Key="ledger")["TagSet"][0]["Value"] == "2"
        assert json.loads(s3.get_bucket_policy(Bucket="site")["Policy"]) == json.loads(POLICY)
        assert s3.get_object(Bucket="site", Key="a/b")["Body"].read() == b"escaped"
        assert app.get_object(Bucket="vault", Key="ledger")["Body"].read() == b"new"
        with raises_s3_error(403, "InvalidAccessKeyId"):
            former.list_buckets()
        assert (godwit.home / "disk4/objects/vault/ledger").read_bytes() == b"new"
        assert summary(godwit, "status")["epoch"] == 3
        daemon.send_signal(signal.SIGTERM)
        assert daemon.wait() == 0


def test_recover_checks_the_store_and_the_secret_before_it_writes(godwit, ports):
    with serving(godwit, "--data-dir", "state", "a", "b", *ports) as access:
        wait_until_well(godwit, access)
        godwit("key", "create", "app", "--config", access["config"])
    write_file(godwit.home / "wrong", b"0123456789abcdef" * 2)
    write_file(godwit.home / "plain/photos/cat.jpg")
    run_tool(godwit, "cp", "-r", "a", "stripped")
    before = sorted(godwit.home.rglob("*"))
    for arguments, code, phrase in [
            (("a",), 2, "secret is missing"),
            (("a", "--secret-file", "absent"), 2, "does not exist"),
            (("a", "--secret-file", "wrong"), 4, "secret is wrong"),
            (("plain", *SECRET), 4, "not a store of godwit"),
            (("absent", *SECRET), 4, "not a store of godwit"),
            ((f"rocksdb://{godwit.home}/plain", *SECRET), 4, "not a store of godwit"),
            (("stripped", *SECRET), 4, "--xattrs"),
            (("a", *SECRET, "--data-dir", "state"), 4, "already holds")]:
        assert_error(godwit("recover", *arguments, expect=code), phrase)
    kept = summary(godwit, "recover", "a", *SECRET, "--dry-run")
    assert (kept["secret"], kept["keys"], kept["unusable"]) == ("verified", ["app"], [])
    lost = summary(godwit, "recover", "a", "--new-secret", "--dry-run")
    assert (lost["secret"], lost["keys"], lost["unusable"]) == ("new", [], ["the access key 'app'"])
    assert sorted(godwit.home.rglob("*")) == before


def test_recover_keeps_the_names_and_reuses_no_state(godwit):
    write_file(godwit.home / "b/.godwit/group", b'{"group": "backups", "target": "nyc3"}')
    first, second = [summary(godwit, "recover", "b", "--new-secret", "--config", name)
                     for name in ("1.toml", "2.toml")]
    assert first["data_dir"] != second["data_dir"]
    assert '[groups.backups]\nprimary = "nyc3"' in (godwit.home / "1.toml").read_text()
    assert_error(godwit("recover", "b", "--new-secret", "--config", "1.toml", expect=4), "exists")
