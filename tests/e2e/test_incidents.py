"""What `godwit status` and the history say at 3 a.m., at two sites with the default settings."""
import json
import re
import shutil

import pytest

from support.sites import MAIN, init, launch, place, start, wait_in_sync, witness_keys
from support.wait import eventually


@pytest.fixture
def sites(make_daemon):
    return place(make_daemon("a"), make_daemon("b"))


def one_line(result):
    return " ".join(result.stdout.split())


def cli(site, *arguments, expect=None):
    return one_line(site.godwit(*arguments, "--node", site.name, expect=expect))


def write(site, key, body=b"x"):
    eventually(lambda: site.request("PUT", f"{MAIN}/objects/docs/{key}", body)[0] == 200)


def wait_for_status(site, pattern):
    def matches():
        text = cli(site, "status")
        assert re.search(pattern, text), text
        return text

    return eventually(matches)


def pages_of(site):
    """Returns the series on which the packaged alert rules page."""
    lines = site.request("GET", "/metrics")[1].decode().splitlines()
    return [line for line in lines if line.startswith("godwit_incident{")
            or (line.startswith("godwit_problem{") and 'severity="problem"' in line and "symptom=" not in line)]


def wait_for_witness(minio, text):
    """Waits until the group's state at the witness contains `text`."""
    witness = minio.home / "minio" / minio.BUCKET  # MinIO keeps changing its files.
    eventually(lambda: any(text in path.read_bytes() for path in witness.rglob("xl.meta")),
               ignoring=(FileNotFoundError,))


def common_history(sites):
    def agree():
        first, second = (cli(site, "failover", "--history", expect=0) for site in sites)
        assert first == second
        return first

    return eventually(agree)


def test_a_lossless_failover_says_so_at_both_sites_and_pages_once(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b)
    write(a, "first")
    wait_in_sync(sites)
    a.kill()
    wait_for_status(b, r"^INCIDENT main: the primary failed over from a to b when: 20.* cause: .*unreachable.* "
                       r"lost: nothing; b took over with every acknowledged semi_sync write "
                       r"risk: new writes are lost if the primary is lost do: check that the daemon of node a ")
    [page] = pages_of(b)
    assert page.startswith('godwit_incident{site="a",group="main",kind="failover"')

    start(a)
    wait_for_status(a, r"EARLIER main: the primary failed over from a to b .* over after .* lost: nothing")
    history = common_history(sites)
    assert re.match(r"\S+ primary_moved b failover from a cause: .* lost: nothing.* ended: ", history)
    wait_for_witness(minio, b'"ended_ns": 1')  # The nodes tell each other before they record the end.
    for site in sites:
        site.kill()
    start(a, b)
    assert common_history(sites).startswith(history)


def test_an_async_failover_never_understates_its_loss(sites, minio, set_test_hook):
    set_test_hook("GODWIT_TEST_LOSS_PAUSE", "0s")
    a, b = sites
    init(sites, "--mode", "async", "--witness", minio.store_url, env=witness_keys(minio))
    config = a.home / "godwit.toml"
    config.write_text(re.sub(r"(?m)^targets = .*", 'targets = [{ store = "b", bandwidth = "20KiB" }]',
                             config.read_text()))
    start(a, b)
    write(a, "kept")
    eventually(lambda: all(site.status(MAIN)["targets"][0]["caught_up"] for site in sites))
    for number in range(12):
        write(a, f"lost-{number}", bytes(3 << 20) if number < 7 else b"small")
    a.kill()
    wait_for_status(b, r"lost: the writes after the recovery point 20\S+ (their number is unknown until"
                       r"|at least \d+ writes?, and perhaps more when) a is back risk: new writes are lost if")

    # A stronger mode proves nothing about the writes of the past.
    b.kill()
    stronger = 'mode = "semi_sync"\non_insufficient_acks = "degrade"'
    config.write_text(config.read_text().replace('mode = "async"', stronger))
    start(b)
    write(b, "after-restart")
    wait_for_status(b, r"when: \S+ \S+, ([89]|\d\d+|\d+m \d+)(\.0)?s ago.* lost: the writes after")

    start(a)
    for site in sites:
        wait_for_status(site, r"recovery point \S+ at least 12 writes, which went to `godwit review`")


def test_a_lost_target_is_an_incident_until_it_is_in_sync_again(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b)
    wait_in_sync(sites)
    b.kill()
    write(a, "alone")
    wait_for_status(a, r"^INCIDENT main: b is unavailable .* lost: nothing; the primary a has not been replaced")
    assert len(pages_of(a)) == 1
    wait_for_status(a, r"when: \S+ \S+, (1[3-9]|[2-5]\d|\d+m \d+)(\.0)?s ago")  # A shorter outage is not recorded.
    start(b)
    eventually(lambda: re.search(r"outage b cause: .* ended: ", common_history(sites)))
    wait_for_status(b, r"^All is well")
    assert pages_of(a) == []


def test_a_forced_failover_says_since_when_writes_are_missing(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start(a, b)
    wait_in_sync(sites)
    b.kill()
    write(a, "alone")
    wait_for_witness(minio, b'"outage"')
    a.kill()
    launch(b)
    wait_for_status(b, "a failover to b loses the writes that it missed")
    eventually(lambda: "done" in cli(b, "failover", "--yes"))
    wait_for_status(b, r"from a to b .* lost: the writes after the recovery point 20")
    eventually(lambda: re.search("outage b .* lost: see the failover to b", cli(b, "failover", "--history")))


def test_a_primary_that_cannot_be_replaced_is_an_incident(sites):
    a, b = sites
    init(sites)
    start(a, b)
    wait_in_sync(sites)
    a.kill()
    wait_for_status(b, r"^INCIDENT main: the primary a is unavailable when: 20.* lost: nothing if a returns with its data"
                       r".* risk: writes fail until the primary is back or replaced do: .*godwit failover")
    assert len(pages_of(b)) == 1


def test_each_site_reports_a_problem_that_only_the_other_site_has(sites):
    a, b = sites
    init(sites)
    start(a, b)
    write(a, "report", b"first")
    wait_in_sync(sites)
    (b.home / "b/objects/docs/report").write_bytes(b"edited at the second site")
    cli(b, "jobs", "repair", "b")
    for site in sites:
        wait_for_status(site, r"^ATTENTION main: 1 conflict needs review")
    with b.frozen():
        assert not cli(a, "status", expect=1).startswith("All is well")


@pytest.mark.quick
def test_a_lost_disk_and_its_history_outlive_a_restart(daemon):
    daemon.configure(failover=True).start().wait_settled()
    daemon.put("first")
    daemon.wait_settled()
    shutil.move(daemon.home / "a", daemon.home / "unplugged")
    eventually(lambda: daemon.status()["primary"] == "b")
    assert "lost: nothing; b took over" in one_line(daemon.cli("status", expect=1))
    [before] = daemon.status()["incidents"]
    daemon.kill()
    daemon.start()
    [after] = json.loads(daemon.cli("failover", "--history", "--json").stdout)["incidents"]
    assert (after["began"], after["cause"], after["state"]) == (before["began"], before["cause"], "open")
