"""`godwit recover`, and the commands in docs/guides/backup-and-restore.md."""
import json
import re
import shlex
import shutil

import pytest

from support import sites
from support.commands import assert_error, run_tool, summary, write_file
from support.recovery import POLICY, fill, running, running_recovered, versions_in
from support.serving import client_for, listen_options, serving, wait_until_well
from support.wait import eventually

SECRET = ("--secret-file", "state/cluster_secret")
# The marker and the probes of a paused store may change under `tar`, but no object or record may.
HEALTH_CHECK_WARNING = re.compile(rb"tar: objects/\.godwit(/(group|(tmp|attributes|probes)(/.*)?))?: .*")


@pytest.fixture
def ports():
    return listen_options()


def version_ids(s3):
    return [(each["Key"], each["VersionId"], each["IsLatest"]) for each in versions_in(s3, "books")]


def run_example(godwit, commands, ports):
    """Runs commands of the guide, and returns the output of the last command."""
    for command in commands:
        program, *arguments = shlex.split(command)
        if program != "godwit":
            done = run_tool(godwit, "sh", "-c", command)
            assert all(map(HEALTH_CHECK_WARNING.fullmatch, done.stderr.splitlines())), done.stderr
            output = done.stdout
        else:
            output = godwit(*arguments, *(ports if arguments[0] == "recover" else ())).stdout
    return output


def test_the_guide_restores_everything_from_the_backup_of_a_target(godwit, ports, pytestconfig, monkeypatch):
    monkeypatch.setenv("GODWIT_TEST_LOSS_PAUSE", "0s")
    page = (pytestconfig.rootpath / "docs/guides/backup-and-restore.md").read_text(encoding="utf-8")
    backup, check, restore = [re.findall(r"(?m)^\$ (.*)", block)
                              for block in re.findall(r"(?ms)^```console\n(.*?)^```$", page)]
    with serving(godwit, *re.search("`godwit serve (--.*?)`", page)[1].split(), *ports) as access:
        wait_until_well(godwit, access)
        keys = fill(godwit, access)
        # Write objects in a later epoch than that of any bucket or access key.
        for command in (("switchover", "objects-2"), ("switchover", "--back")):
            godwit(*command, "--yes", "--config", access["config"])
        client_for(access).put_object(Bucket="site", Key="a", Body=b"file")
        client_for(access).put_object(Bucket="site", Key="a/b", Body=b"escaped")
        wait_until_well(godwit, access)
        versions = version_ids(client_for(access))
        run_example(godwit, backup, ports)
    for folder in ("state", "disk1", "disk2"):
        shutil.rmtree(godwit.home / folder)

    report = run_example(godwit, check, ports)
    assert re.search(r"books +versioning, object_lock", report) and "secret matches" in report
    assert restore.pop() == "godwit run"
    secret_file = re.search(r"cat '(.*)'", run_example(godwit, restore, ports))[1]
    access |= {"config": "godwit.toml", "secret_key_file": secret_file}
    with running_recovered(godwit, access, keys) as s3:
        assert version_ids(s3) == versions
        assert s3.get_object_tagging(Bucket="books", Key="ledger")["TagSet"][0]["Value"] == "2"
        assert json.loads(s3.get_bucket_policy(Bucket="site")["Policy"]) == json.loads(POLICY)
        assert s3.get_object(Bucket="site", Key="a/b")["Body"].read() == b"escaped"
        assert (godwit.home / "disk4/objects/books/ledger").stat().st_size == 3 + 26  # ciphertext
        assert summary(godwit, "status")["epoch"] > 3
        assert summary(godwit, "status")["mode"] == "semi_sync"


def test_one_store_restores_all_shards(godwit, ports):
    access = summary(godwit, "init", "--data-dir", "state", "a", "b", *ports)
    config = godwit.home / "godwit.toml"
    config.write_text(config.read_text().replace("mode =", "shards = 3\nmode ="))
    with running(godwit, access):
        keys = fill(godwit, access)
        wait_until_well(godwit, access)
        versions = version_ids(client_for(access))
    shutil.rmtree(godwit.home / "a")
    config.unlink()

    access = summary(godwit, "recover", "b", "c", *SECRET, "--data-dir", "new", *ports)
    assert {"books", "site"} <= access["buckets"].keys() and access["secret"] == "verified"
    with running_recovered(godwit, access, keys) as s3:
        assert version_ids(s3) == versions
        assert json.loads(s3.get_bucket_policy(Bucket="site")["Policy"]) == json.loads(POLICY)
        assert (godwit.home / "c/books/ledger").stat().st_size == 3 + 26  # ciphertext
        assert summary(godwit, "status")["epoch"] > 1


@pytest.mark.parametrize("shards", [1, 2])
def test_two_sites_are_rebuilt_from_the_store_of_one_and_fail_over(godwit, make_daemon, minio, shards):
    old = sites.place(make_daemon("a"), make_daemon("b"))
    env = sites.witness_keys(minio)
    sites.init(old, "--witness", minio.store_url, "--shards", shards, env=env)
    sites.start(*old)
    sites.wait_in_sync(old)
    s3 = sites.client_at(old[0])
    s3.create_bucket(Bucket="books", ObjectLockEnabledForBucket=True)
    for body in b"old", b"new":
        s3.put_object(Bucket="books", Key="ledger", Body=body, ServerSideEncryption="AES256")
    key = summary(godwit, "key", "create", "app", "--node", "a")
    godwit("key", "allow", "app", "books", "--read", "--node", "a")
    versions = version_ids(s3)
    sites.wait_in_sync(old)
    for site in reversed(old):
        site.kill()

    home = godwit.home / "rebuilt"
    home.mkdir()
    b, a = new = sites.place(make_daemon("b", home), make_daemon("a", home))
    unused_witness = minio.store_url.replace("?", "/recovered/?")

    def recover(nodes, witness, *options, **more):
        return b.godwit("recover", godwit.home / "b/objects", "a/objects", *sites.nodes_option(nodes),
                        "--secret-file", "../secrets/cluster_secret", "--witness", witness, *options,
                        env=env, **more)

    assert_error(recover((a, b), unused_witness, expect=2), "b=HOST")
    assert_error(recover(new, minio.store_url, expect=4), "state of the old service")
    assert "secret matches" in recover(new, unused_witness, "--dry-run").stdout
    assert not list(home.iterdir())
    (home / "secrets").mkdir()
    (home / "secrets").chmod(0o755)
    shutil.copy(godwit.home / "secrets/s3_secret", home / "secrets")
    recover(new, unused_witness)
    assert (home / "secrets").stat().st_mode & 0o077 == 0
    sites.start(a)  # The empty site reaches the witness first.
    eventually(lambda: a.status(sites.MAIN)["epoch"] == 1)
    sites.start(b)
    sites.wait_in_sync(new)
    b.kill()
    s3, app = sites.client_at(a), sites.client_at(a, key["name"], key["secret"])
    assert eventually(lambda: version_ids(s3), ignoring=[s3.exceptions.ClientError]) == versions
    assert app.get_object(Bucket="books", Key="ledger")["Body"].read() == b"new"
    s3.put_object(Bucket="books", Key="ledger", Body=b"after the failover")


def test_recover_checks_the_store_and_the_secret_before_it_writes(godwit, ports):
    with serving(godwit, "--data-dir", "state", "a", "b", *ports) as access:
        wait_until_well(godwit, access)
        godwit("key", "create", "app", "--config", access["config"])
    write_file(godwit.home / "wrong", b"0123456789abcdef" * 2)
    write_file(godwit.home / "plain/photos/cat.jpg")
    run_tool(godwit, "cp", "-r", "a", "stripped")
    shutil.rmtree(godwit.home / "stripped/.godwit/checkpoints")
    before = sorted(godwit.home.rglob("*"))
    for arguments, code, phrase in [
            (("a",), 2, "secret is missing"),
            (("a", "--secret-file", "absent"), 2, "does not exist"),
            (("a", "--secret-file", "wrong"), 4, "secret is wrong"),
            (("plain", *SECRET), 4, "not a store of godwit"),
            (("absent", *SECRET), 4, "not a store of godwit"),
            ((f"rocksdb://{godwit.home}/plain", *SECRET), 4, "not a store of godwit"),
            (("stripped", *SECRET), 4, "a part of its log"),
            (("a", *SECRET, "--data-dir", "state"), 4, "already holds")]:
        assert_error(godwit("recover", *arguments, expect=code), phrase)
    kept = summary(godwit, "recover", "a", *SECRET, "--dry-run")
    assert (kept["secret"], kept["keys"], kept["unusable"]) == ("verified", ["app"], [])
    lost = summary(godwit, "recover", "a", "--new-secret", "--dry-run")
    assert (lost["secret"], lost["keys"], lost["unusable"]) == ("new", [], ["the access key 'app'"])
    assert sorted(godwit.home.rglob("*")) == before


@pytest.mark.quick
def test_recover_keeps_the_names_and_reuses_no_state(godwit):
    write_file(godwit.home / "b/.godwit/group", b'{"group": "backups", "target": "nyc3"}')
    first, second = [summary(godwit, "recover", "b", "--new-secret", "--config", name)
                     for name in ("1.toml", "2.toml")]
    assert first["data_dir"] != second["data_dir"]
    assert '[groups.backups]\nprimary = "nyc3"' in (godwit.home / "1.toml").read_text()
    assert "cp FILE backups:NAME/" in godwit("recover", "b", "--new-secret", "--config", "3.toml").stdout
    assert_error(godwit("recover", "b", "--new-secret", "--config", "1.toml", expect=4), "exists")
