"""After a failover that may have lost writes, the existing buckets refuse writes."""

from support.commands import unwrapped
from support.daemon import GROUP, remove_store


def lose_a_write(daemon, pause):
    """Promotes b, which lacks a write of the primary a. Returns the output of the failover."""
    daemon.configure(stores={name: f"file://{daemon.home / name}" for name in "ab"},
                     group=f'failover_write_pause = "{pause}"\n')
    text = daemon.config_path.read_text().replace('store = "b"', 'store = "b", bandwidth = "1KiB"')
    daemon.write_config(text).start().wait_settled()
    daemon.put("docs/lost", bytes(1_000_000))
    remove_store(daemon.home / "a")
    return unwrapped(daemon.cli("failover", "b", "--yes").stdout)


def problems(daemon):
    return {each["kind"] for each in daemon.status()["attention"]}


def test_the_pause_is_announced_and_reported_until_an_operator_ends_it(daemon):
    plan = lose_a_write(daemon, "1h")
    assert "refuse writes for up to 1h" in plan and "docs/lost" in plan
    assert b"writes_lost" in daemon.request("PUT", f"{GROUP}/objects/docs/index", b"x")[1]
    assert problems(daemon) & {"writes_paused", "writes_refused"} == {"writes_paused"}
    assert "godwit failover --resume-writes" in unwrapped(daemon.cli("status", expect=1).stdout)

    daemon.cli("failover", "--resume-writes")
    daemon.put("docs/index")
    assert "writes_paused" not in problems(daemon)
    daemon.stop()
    daemon.start().put("docs/index")


def test_a_pause_of_zero_refuses_no_write(daemon):
    assert "refuse writes" not in lose_a_write(daemon, "0s")
    daemon.put("docs/index")
