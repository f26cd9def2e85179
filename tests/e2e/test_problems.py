"""The status, the doctor, the gauge and the events agree about problems, and the log stays short."""
import json
import re

import pytest

from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.wait import eventually

TOKEN = "the-token-of-the-operator"


def reports(daemon):
    """Returns the (kind, severity, store) of each problem in the status, the doctor and the gauge."""
    groups = daemon.get_json("/api/v1/groups")["groups"]
    checks = daemon.get_json("/api/v1/doctor")["checks"]
    metrics = daemon.request("GET", "/metrics")[1].decode()
    return [
        {(each["kind"], each["severity"], each.get("target", ""))
         for group in groups for each in group["attention"]},
        {(each["id"], each["severity"], each.get("about", "")) for each in checks},
        set(re.findall(r'(?m)^godwit_problem{.*kind="(\w+)",severity="(\w+)".*target="(\w*)"} 1$', metrics)),
    ]


def events_of(daemon, kind, store):
    return [each["event"] for each in daemon.get_json(f"{GROUP}/events?writes=false")["events"]
            if (each.get("problem"), each.get("target", "")) == (kind, store)]


def wait_until_reported(daemon, problems):
    eventually(lambda: all(problems <= report for report in reports(daemon)), interval=0.5)
    for kind, _, store in problems:
        eventually(lambda: events_of(daemon, kind, store) == ["problem_began"], interval=0.5)


def wait_until_cleared(daemon, problems):
    eventually(lambda: not any(problems & report for report in reports(daemon)), interval=0.5)
    for kind, _, store in problems:
        eventually(lambda: events_of(daemon, kind, store) == ["problem_began", "problem_ended"],
                   interval=0.5)


def test_problems_of_a_group_a_store_and_a_node_begin_and_end_everywhere(daemon):
    logs = daemon.home / "logs"
    logs.mkdir()
    daemon.configure(failover=True, group=SLOW_PRIMARY_TOLERANCE,
                     extra=f'[log]\naccess_file = "{logs}/access.log"\n').start().wait_settled()
    daemon.cli("failover", "--pause")
    daemon.cli("targets", "pause", "b")
    logs.rename(daemon.home / "moved")
    problems = {("failover_paused", "warning", ""), ("paused", "warning", "b"),
                ("access_log", "problem", "")}
    wait_until_reported(daemon, problems)
    assert "do: godwit failover --resume --group g\n" in daemon.cli("status", expect=1).stdout
    checks = json.loads(daemon.cli("doctor", "--no-probe", "--json", expect=1).stdout)["checks"]
    assert [each["id"] for each in checks if "failover" in each["id"]] == ["failover_paused"]

    daemon.cli("failover", "--resume")
    daemon.cli("targets", "resume", "b")
    logs.mkdir()
    wait_until_cleared(daemon, problems)


def test_a_problem_of_all_shards_has_one_event(daemon):
    daemon.configure(group="shards = 2\n").start().wait_settled()
    daemon.cli("failover", "--pause")
    wait_until_reported(daemon, {("failover_paused", "warning", "")})
    assert daemon.request("GET", "/metrics")[1].count(b"# TYPE godwit_problem ") == 1
    daemon.cli("failover", "--resume")
    wait_until_cleared(daemon, {("failover_paused", "warning", "")})


def test_a_group_that_cannot_open_is_reported_everywhere(daemon):
    stores = "".join(f'[stores.{name}]\nurl = "file://{daemon.home / name}"\n' for name in "de")
    daemon.configure(extra=stores + '[groups.broken]\nprimary = "d"\ntargets = [{ store = "e" }]\n')
    daemon.data_dir.mkdir()
    (daemon.data_dir / "broken").touch()
    daemon.launch()
    eventually(lambda: re.search("problem_began group=broken (shard=0 )?problem=not_served", daemon.log()))
    assert all(("not_served", "problem", "") in report for report in reports(daemon))


def test_repeated_warnings_are_counted_but_records_are_all_written(daemon):
    path = daemon.home / "access.log"
    daemon.configure(api=f'operate_token = "{TOKEN}"\n', extra=f'[log]\naccess_file = "{path}"\n')
    daemon.start()
    for _ in range(30):
        assert daemon.request("GET", GROUP, headers={"Authorization": "Bearer wrong"})[0] == 401
        daemon.request("POST", f"{GROUP}/switchover", {"to": "unknown", "dry_run": False},
                       headers={"Authorization": f"Bearer {TOKEN}"})
    assert daemon.stop() == 0
    log = daemon.log()
    assert log.count("warning primary change requested") == 30
    assert [json.loads(line)["status"] for line in path.read_text().splitlines()].count(401) == 30
    counts = re.findall(r'suppressed line="authentication failed".* count=(\d+)', log)
    assert counts and log.count("warning authentication failed") + sum(map(int, counts)) == 30


@pytest.mark.one_shard("each shard limits its own lines")
def test_events_about_single_objects_do_not_flood_the_log(daemon):
    unwanted = bytes(100_000)  # Is too large to travel inside the log.
    with FakeS3() as s3:
        s3.rules.append(lambda request: request.body == unwanted and refuse(400, "InvalidArgument"))
        text = daemon.configure(stores={"a": daemon.home / "a", "b": s3.url()}).config_path.read_text()
        daemon.write_config(text.replace('store = "b"', 'store = "b", max_retry_attempts = 1'))
        daemon.start(env=CREDENTIALS).wait_settled()
        for number in range(30):
            daemon.put(f"k{number}", unwanted)
        eventually(lambda: daemon.status()["targets"][0]["dead_letters"] == 30)
        assert daemon.stop() == 0
    assert "line=write_failed about=b" in daemon.log()
