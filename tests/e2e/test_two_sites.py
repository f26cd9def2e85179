"""Two sites from `godwit init --nodes`, as docs/guides/two-sites.md shows. Default timeouts."""
import json
import re
import shutil
import tomllib

import pytest

from support.commands import unwrapped
from support.sick_disk import SickDisk
from support.sites import MAIN, client_at, init, launch, place, start, wait_in_sync, witness_keys
from support.wait import eventually


@pytest.fixture
def sites(make_daemon):
    """The daemons `a` and `b`, on loopback addresses of their own."""
    return place(make_daemon("a"), make_daemon("b"))


def cli(site, *arguments, **options):
    return unwrapped(site.godwit(*arguments, "--node", site.name, **options).stdout)


def write(site, key):
    eventually(lambda: site.request("PUT", f"{MAIN}/objects/docs/{key}", key.encode())[0] == 200)


def assert_serves(site, *keys):
    for key in keys:
        path = f"{MAIN}/objects/docs/{key}"
        status, body = eventually(lambda: (got := site.request("GET", path))[0] != 503 and got)
        assert (status, body) == (200, key.encode())


def test_with_a_witness_either_site_can_be_lost(sites, minio):
    a, b = sites
    assert "Failover is automatic" in init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    config = a.home / "godwit.toml"
    assert "etcd" not in config.read_text() and minio.SECRET_KEY not in config.read_text()
    config.write_text(config.read_text().replace("\nmode =", '\nfailover_cooldown = "0s"\nmode ='))
    start(a, b)
    write(b, "first")
    wait_in_sync(sites)
    assert "enforces conditional writes" in cli(b, "doctor", "--json", expect=None)
    for site in sites:
        eventually(lambda: "(reads locally)" in cli(site, "status", expect=None))
        eventually(lambda: "witness: s3://witness (healthy)" in cli(site, "status", expect=None))

    a.kill()
    assert "--node a|b" in a.godwit("status", expect=4).stderr
    write(b, "without-a")
    assert_serves(b, "first")
    assert "only one copy is being written, at b" in cli(b, "status", expect=None)
    metrics = b.request("GET", "/metrics")[1].decode()
    assert 'godwit_copies_written{group="main"} 1' in metrics
    assert 'godwit_target_standing{group="main",target="a",region="a",state="behind"} 1' in metrics

    start(a)
    wait_in_sync(sites)
    b.kill()
    write(a, "without-b")
    assert_serves(a, "first", "without-a")

    minio.kill()
    eventually(lambda: "because the witness is unhealthy" in cli(a, "status", expect=None))
    assert "witness: s3://witness (unhealthy)" in cli(a, "status", expect=None)


def test_a_lost_primary_does_not_lack_its_own_unreplicated_writes(sites, minio):
    a, b = sites
    init(sites, "--mode", "async", "--witness", minio.store_url, env=witness_keys(minio))
    config = a.home / "godwit.toml"
    config.write_text(re.sub(r"(?m)^targets = .*", 'targets = [{ store = "b", bandwidth = "20KiB" }]',
                             config.read_text()))
    start(a, b)
    write(a, "first")

    def target_at(site):
        return site.status(MAIN)["targets"][0]

    eventually(lambda: all(target_at(site)["caught_up"] and target_at(site)["standing"] == "in_sync"
                           for site in sites))
    assert a.request("PUT", f"{MAIN}/objects/docs/large", bytes(3 << 20))[0] == 200
    eventually(lambda: target_at(b)["tasks"] > 0)
    a.kill()
    eventually(lambda: "to reconcile when it returns" in cli(b, "status", expect=None))
    eventually(lambda: target_at(b)["writes_at_risk"] == 0)
    assert "after the recovery point 20" in cli(b, "failover", "--history", expect=None)


def test_writes_drop_a_target_whose_store_hangs_but_not_for_its_data_dir(sites, minio, tmp_path):
    a, b = sites
    disk = SickDisk(tmp_path)
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b, env=disk.environment)
    write(a, "first")
    wait_in_sync(sites)
    config = tomllib.loads((b.home / "godwit.toml").read_text())
    with disk.fault("hung", b.home / config["node"]["data_dir"].format(node="b")):
        write(a, "second")
        wait_in_sync(sites)
    with disk.fault("hung", b.home / "b/objects"):
        write(a, "third")
        assert a.status(MAIN)["targets"][0]["standing"] == "behind"
        eventually(lambda: a.status(MAIN)["targets"][0]["health"] == "unhealthy")
    wait_in_sync(sites)


def test_both_sites_report_why_a_lost_disk_is_not_failed_over(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b)
    write(b, "first")
    wait_in_sync(sites)
    cli(a, "failover", "--pause")
    (a.home / "a/objects").rename(a.home / "a/lost")
    for site in sites:
        eventually(lambda: site.request("PUT", f"{MAIN}/objects/docs/second", b"")[0] != 200
                   and "automatic failover is blocked: an operator" in cli(site, "status", expect=None))


def test_a_witness_with_the_state_of_an_earlier_group_is_reported(sites, minio, make_daemon, tmp_path):
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(*sites)
    write(sites[0], "first")
    (tmp_path / "rebuilt").mkdir()
    rebuilt = [make_daemon(name, tmp_path / "rebuilt") for name in "cd"]
    for new, old in zip(rebuilt, sites):
        old.kill()
        new.host, new.port = old.host, old.port
    init(rebuilt, "--witness", minio.store_url, env=witness_keys(minio))
    launch(*rebuilt)
    eventually(lambda: "config omits 'a'" in (text := cli(rebuilt[0], "status", expect=None))
               and "no earlier group has left its state there" in text)


def test_a_new_witness_does_not_promote_a_site_that_has_missed_a_write(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    config = a.home / "godwit.toml"
    with_witness = config.read_text()
    config.write_text(re.sub(r"(?m)^coordinator = .*$", "", with_witness))
    start(a, b)
    write(a, "first")
    wait_in_sync(sites)
    b.kill()
    write(a, "without-b")
    a.kill()

    config.write_text(with_witness)
    launch(b)
    eventually(lambda: "no target is in sync" in (text := cli(b, "status", expect=None)) or "primary b" in text)
    start(a)
    wait_in_sync(sites)
    assert b.status(MAIN)["primary"] == "a"
    assert_serves(b, "first", "without-b")


def test_a_site_is_not_ready_before_it_knows_its_buckets_and_keys(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b)
    write(a, "first")
    wait_in_sync(sites)
    b.kill()
    a.kill()
    for lost in ("data", "objects"):  # Only b has the buckets and the keys.
        shutil.rmtree(a.home / "a" / lost)
    launch(a)
    eventually(lambda: a.status(MAIN)["targets"][0]["health"] == "unhealthy", ignoring=(OSError,))
    assert a.request("GET", "/readyz")[0] == 503
    assert b"godwit_ready 0" in a.request("GET", "/metrics")[1]
    start(b)
    eventually(lambda: a.request("GET", "/readyz")[0] == 200)
    assert client_at(a).get_object(Bucket="docs", Key="first")["Body"].read() == b"first"


def test_an_azure_container_is_a_witness(sites, azurite, monkeypatch):
    a, b = sites
    monkeypatch.setenv("AZURE_STORAGE_KEY", azurite.KEY)
    init(sites, "--witness", f"azure://{azurite.new_container()}?{azurite.options}")
    start(a, b)
    write(b, "first")
    wait_in_sync(sites)
    a.kill()
    write(b, "without-a")
    assert_serves(b, "first", "without-a")


@pytest.mark.quick
def test_without_a_witness_the_other_site_takes_over_on_command(sites):
    a, b = sites
    assert "FAILOVER IS MANUAL" in init(sites)
    assert not list(a.home.glob("*/etcd.*"))
    start(a, b)
    write(b, "first")
    wait_in_sync(sites)
    a.kill()
    eventually(lambda: "godwit failover" in cli(b, "status", expect=None))
    cli(b, "failover", "--yes")
    cli(b, "failover", "--resume-writes")  # Without a witness, b cannot know that it has every write.
    write(b, "without-a")
    assert_serves(b, "first", "without-a")


def test_a_witness_must_not_overlap_a_store(godwit):
    printed = godwit("init", "--json", "--nodes", "a=h,b=g",
                     "--witness", "s3://at-a/w/", "s3://at-{node}")
    assert json.loads(printed.stdout)["coordinator"] == "witness"
    assert "overlap" in godwit("config", "check", expect=2).stderr


def test_a_node_cannot_be_chosen_without_a_config(godwit):
    assert "without a config file" in godwit("status", "--node", "a", expect=2).stderr
