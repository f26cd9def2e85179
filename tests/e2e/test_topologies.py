"""Two sites with a third store, from the examples of docs/guides/two-sites.md."""
import re

import pytest

from support.gateway import client_of
from support.pages import ROOT, commands_of
from support.sites import MAIN, init, place, start, wait_in_sync, witness_keys
from support.wait import eventually

GUIDE = "docs/guides/two-sites.md"


@pytest.fixture
def sites(make_daemon, minio):
    """The running daemons `home` and `office`, with a witness and the object "first"."""
    sites = place(make_daemon("home"), make_daemon("office"))
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(*sites, env={"AWS_ACCESS_KEY_ID": minio.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": minio.SECRET_KEY})
    write(sites[0], "first")
    return sites


def write(site, key):
    eventually(lambda: site.request("PUT", f"{MAIN}/objects/docs/{key}", key.encode())[0] == 200)


def wait_for_targets(site, *names):
    def have_caught_up():
        status = site.status(MAIN)
        assert {each["name"] for each in status["targets"] if each["caught_up"]} >= set(names), status
        return True

    eventually(have_caught_up)


def follow_guide(site, heading, url):
    """Applies a section's edit of the config, with the store at `url`, and runs its command."""
    section = (ROOT / GUIDE).read_text().partition(f"## {heading}\n")[2]
    store, targets = re.search(r"(?s)```toml\n(.*?)\[groups.main]\n(.*?)```", section).groups()
    config = site.home / "godwit.toml"
    config.write_text(re.sub(r"(?m)^targets = .*\n", targets, config.read_text())
                      + re.sub(r"url = .*", f'url = "{url}"', store))
    [command] = commands_of(GUIDE)[heading]
    site.godwit(*command.split()[1:], "--node", site.name)


def test_two_sites_with_a_hosted_vault(sites, minio):
    home, office = sites
    vault = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
    vault.create_bucket(Bucket="my-vault", ObjectLockEnabledForBucket=True)
    before = (home.home / "godwit.toml").read_text()
    follow_guide(home, "Add a hosted vault", f"s3://my-vault?{minio.store_url.partition('?')[2]}")
    wait_for_targets(home, "office", "vault")

    home.kill()
    write(office, "without-home")
    assert (office.status(MAIN)["primary"], office.status(MAIN)["copies_written"]) == ("office", 1)
    eventually(lambda: vault.list_objects_v2(Bucket="my-vault", Prefix="docs/")["KeyCount"] == 2)

    start(home)
    wait_for_targets(office, "home", "vault")
    (home.home / "godwit.toml").write_text(before)
    home.godwit("config", "reload", "--all", "--node", "home")
    eventually(lambda: all(len(site.status(MAIN)["targets"]) == 1 for site in sites))
    write(home, "without-the-vault")


def test_status_names_the_node_of_an_unreachable_vault(sites, minio):
    home, office = sites
    wait_in_sync(sites)
    for site, successor in (home, "office"), (office, "home"):
        site.godwit("switchover", successor, "--yes", "--node", site.name)
        wait_in_sync(sites)
    client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY).create_bucket(Bucket="my-vault")
    follow_guide(home, "Add a hosted vault", f"s3://my-vault?{minio.store_url.partition('?')[2]}")
    wait_for_targets(home, "office", "vault")

    office.kill()
    [problem] = eventually(lambda: [repr(each) for each in home.status(MAIN)["attention"]
                                    if (each["kind"], each.get("target")) == ("target_unhealthy", "vault")])
    assert "the daemon of node office is running" in problem and "set-aside" not in problem


def test_two_disks_with_a_remote_node(sites):
    home, office = sites
    disk2 = home.home / "disk2"
    follow_guide(home, "Add a second disk", disk2)
    wait_for_targets(home, "office", "disk2")
    refused = home.godwit("targets", "remove", "disk2", "--yes", "--node", "home", expect=None)
    assert "edit the config on all nodes" in refused.stderr

    (home.home / "home/objects").rename(home.home / "home/lost")
    write(home, "without-disk1")
    assert office.status(MAIN)["primary"] == "office"
    wait_for_targets(office, "disk2")
    home.godwit("switchover", "disk2", "--yes", "--node", "home")

    office.kill()
    write(home, "without-office")
    written = {"first", "without-disk1", "without-office"}
    eventually(lambda: {path.name for path in (disk2 / "docs").iterdir()} == written)


def start_with_two_disks(make_daemon, minio, mode):
    """Starts `home`, whose second disk is the preferred successor, and `office`. No write degrades."""
    sites = home, _ = place(make_daemon("home"), make_daemon("office"))
    init(sites, "--witness", minio.store_url, "--mode", mode, env=witness_keys(minio))
    config = home.home / "godwit.toml"
    text = re.sub(r"(?m)^on_insufficient_acks = .*\n", "", config.read_text())
    text = re.sub(r"(?m)^targets = .*", 'targets = [{ store = "disk2" }, { store = "office", priority = 2 }]', text)
    config.write_text(f'{text}[stores.disk2]\nnode = "home"\nurl = "{home.home}/disk2"\n')
    start(*sites)
    write(home, "first")
    wait_for_targets(home, "office", "disk2")
    return sites


def test_a_second_disk_is_no_automatic_successor_in_async_mode(make_daemon, minio, set_test_hook):
    set_test_hook("GODWIT_TEST_LOSS_PAUSE", "0s")
    home, office = start_with_two_disks(make_daemon, minio, "async")
    eventually(lambda: {each["name"]: each["standing"] for each in home.status(MAIN)["targets"]}["office"] == "in_sync")
    (home.home / "home/objects").rename(home.home / "home/lost")
    write(home, "without-disk1")
    assert office.status(MAIN)["primary"] == "office"


def test_two_disks_of_one_node_acknowledge_no_sync_write(make_daemon, minio):
    home, office = start_with_two_disks(make_daemon, minio, "sync")
    home.godwit("switchover", "office", "--yes", "--node", "home")
    wait_for_targets(office, "home", "disk2")
    office.kill()
    eventually(lambda: home.status(MAIN)["primary"] != "office")
    eventually(lambda: home.request("GET", f"{MAIN}/objects/docs/first") == (200, b"first"))
    assert home.request("PUT", f"{MAIN}/objects/docs/alone", b"x")[0] == 503
