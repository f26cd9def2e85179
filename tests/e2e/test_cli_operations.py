"""Commands that inspect and operate a running daemon: status, events, drill, doctor, jobs."""
import contextlib
import json
import os
import re

import pytest

from support.commands import unwrapped
from support.daemon import SLOW_PRIMARY_TOLERANCE, break_store, make_certificate, write_private
from support.wait import eventually


@contextlib.contextmanager
def follow(daemon, *command):
    """Runs a command in the background.

    Yields a function that consumes output up to the first line that contains a text. The function
    returns that line, or None if the line has not been printed yet.
    """
    path = daemon.home / "output"
    with path.open("w") as output, daemon.godwit.background(*command, "--api", daemon.url,
                                                            stdout=output):
        consumed = 0

        def next_line_with(text):
            nonlocal consumed
            for line in path.read_text().split("\n")[consumed:-1]:
                consumed += 1
                if text in line:
                    return line
            return None

        yield next_line_with


@pytest.mark.quick
def test_status_reports_problems_in_its_output_and_exit_code(daemon):
    cli = daemon.configure().start().wait_settled().cli
    assert "All is well." in cli("status").stdout
    cli("targets", "pause", "b")
    daemon.put("k")
    status = cli("status", "g", expect=1).stdout
    assert "ATTENTION  g: b paused by an operator; 1 write pending" in status
    assert json.loads(cli("status", "--json", expect=1).stdout)["name"] == "g"
    cli("status", "--max-lag", "1ms", expect=1)
    cli("status", "--max-lag", "1h")
    assert "  g      b       1 " in cli("status", "--queue").stdout
    assert cli("status", "--ready").stdout == "ready\n"
    cli("targets", "resume", "b")
    daemon.wait_settled()
    assert "write_replicated" in cli("status", "--events").stdout
    other_events = cli("status", "--events", "--no-writes").stdout
    assert "write_replicated" not in other_events
    assert "target_healthy" in other_events
    assert cli("review").stdout == "Nothing needs review.\n"
    assert "did you mean 'b'?" in cli("targets", "pause", "bb", expect=4).stderr
    cli("targets", "remove", "b", expect=2)
    cli("targets", "remove", "b", "--yes")
    assert '"b"' not in cli("status", "--json").stdout


@pytest.mark.slow
def test_status_watch_outlives_a_daemon_that_hangs_and_dies(daemon):
    daemon.configure().start()
    with follow(daemon, "status", "--watch") as next_line_with:
        eventually(lambda: next_line_with("g: primary a"))
        with daemon.frozen():
            eventually(lambda: next_line_with("NO ANSWER  since "))
            daemon.kill()
        daemon.start()
        eventually(lambda: next_line_with("All is well."))


def test_events_follow_outlives_a_daemon_restart(daemon):
    def write_and_find_event():
        daemon.put("k")  # Repeated, because the command may not have connected yet.
        return next_line_with("write_replicated")

    daemon.configure().start()
    with follow(daemon, "status", "--events", "--follow", "--json") as next_line_with:
        assert json.loads(eventually(write_and_find_event))["group"] == "g"
        daemon.kill()
        assert json.loads(eventually(lambda: next_line_with("no_answer_since")))
        daemon.start()
        assert json.loads(eventually(write_and_find_event))


def test_drill_proves_each_store_or_names_the_one_that_fails(daemon, tmp_path):
    cli = daemon.configure().start().wait_settled().cli
    proven = cli("doctor", "--drill").stdout
    assert "Drill of g: proven" in proven
    assert proven.count(" proven\n") == 3
    daemon.wait_settled()
    eventually(lambda: list(tmp_path.glob("[abc]/godwit-drill/*")) == [], ignoring=(FileNotFoundError,))
    cli("targets", "pause", "b")
    paused = cli("doctor", "--drill", "g", "--within", "100s", expect=3).stdout
    assert "b: paused by an operator" in paused
    assert "  godwit targets resume b --group g\n" in paused
    cli("targets", "resume", "b")
    break_store(tmp_path / "c")
    failed = json.loads(cli("doctor", "--drill", "--within", "1s", "--json", expect=1).stdout)
    assert failed["report"]["result"] == "failed"
    assert "problems remain" in cli("jobs").stdout
    assert "there is no job 99" in cli("jobs", "cancel", "99", expect=4).stderr
    assert "has ended" in cli("jobs", "cancel", "1", expect=4).stderr
    daemon.stop()
    saved = daemon.start().status()["last_drill"]  # that of the worst shard
    assert saved["result"] == "failed" and (daemon.shards > 1 or saved == failed["report"])


@pytest.mark.quick
def test_doctor_reports_each_problem_with_a_remedy(daemon, tmp_path):
    settings = 'detect_changes = "scan"\nmode = "semi_sync"\nkeep_versions = "1d"\n'
    daemon.configure(failover=True, group=settings + SLOW_PRIMARY_TOLERANCE)
    cli = daemon.start().wait_settled().cli
    first = cli("doctor", expect=3).stdout
    assert "WARNING   g: no drill has been run on this node  [drill]\n" in first
    assert "          do:  godwit doctor --drill g\n" in first
    cli("doctor", "--drill")
    daemon.verify()
    status, body = daemon.request("POST", "/api/v1/doctor")
    assert status == 200, body
    checks = json.loads(body)["checks"]
    # The result of the disk check depends on the machine.
    assert {check["id"] for check in checks if check["severity"] != "ok"} <= {
        "tokens", "disk", "public_versions"}
    passed = {(check["id"], check.get("about")) for check in checks if check["severity"] == "ok"}
    assert passed >= {(name, store) for name in ("access", "clock") for store in "abc"}
    cli("targets", "pause", "b")
    assert "g b: paused by an operator" in cli("doctor", expect=3).stdout
    cli("targets", "resume", "b")
    break_store(tmp_path / "c")
    assert "PROBLEM   g c: file://" in cli("doctor", expect=1).stdout
    # --no-probe writes no test object. Only the daemon's health check may report the store.
    unprobed = cli("doctor", "--no-probe", expect=(0, 1, 3)).stdout
    assert "The stores were not probed" in unprobed
    assert "PROBLEM   g c: file://" not in unprobed
    assert "did you mean 'g'?" in cli("doctor", "h", expect=4).stderr


@pytest.mark.quick
@pytest.mark.sharded
def test_switchover_and_failover_print_a_plan_and_need_yes(daemon):
    cli = daemon.configure().start().wait_settled().cli
    plan = cli("switchover", "b").stdout
    assert "switchover: a -> b (plan)" in plan
    assert "Nothing has changed" in plan
    assert daemon.status()["primary"] == "a"
    assert "switchover: a -> b done" in cli("switchover", "b", "--yes").stdout
    assert daemon.status()["primary"] == "b"
    assert "b -> a done" in cli("switchover", "--back", "--yes").stdout
    assert daemon.status()["primary"] == "a"
    eventually(lambda: daemon.status()["primary_health"] == "healthy")
    assert "a is the primary already" in cli("switchover", "--back", "--yes").stdout
    plan = cli("failover", "c", "--dry-run", "--yes").stdout
    assert "failover: a -> c (plan)\n  a is reachable. A switchover loses nothing; " in plan
    assert "Nothing has changed" in plan
    assert daemon.status()["primary"] == "a"
    assert "failover: a -> c done" in cli("failover", "c", "--yes").stdout
    assert daemon.status()["primary"] == "c"
    daemon.wait_settled()
    status = cli("status", expect=1).stdout
    assert re.search(r"\n  last failover: 20\S+Z\n", status)
    assert status.count("godwit switchover --back --group g") == 1


def test_status_fits_100_columns_and_states_a_lost_target_once(daemon, tmp_path):
    lost = "a-target-with-a-name-that-is-too-long-for-a-command-on-one-line"
    stores = {name: f"file://{tmp_path}/{name}" for name in ("a", lost)}
    cli = daemon.configure(stores=stores).start().wait_settled().cli
    break_store(tmp_path / lost)
    daemon.put("k")
    eventually(lambda: daemon.status()["targets"][0]["health"] == "unhealthy")
    status = cli("status", expect=1).stdout
    assert unwrapped(status).count("is unhealthy: ") == 1
    views = status + "".join(cli("status", view).stdout for view in ("--lag", "--queue", "--events"))
    assert max(map(len, views.splitlines())) <= 100
    command = re.search(r"(?m)^ +godwit (.*\\\n)*.*", status)[0]
    assert command.replace("\\\n", "").split() == ["godwit", "targets", "replace", lost, "--group", "g"]


@pytest.mark.sharded
def test_a_target_is_added_verified_and_repaired(daemon, tmp_path):
    cli, target = daemon.configure().start().cli, tmp_path / "b"
    daemon.put("k?mode=sync")
    cli("targets", "remove", "b", "--yes")
    added = cli("targets", "add", "b", "--priority", "7")
    assert "also add the target to the config" not in added.stdout
    assert "did you mean 'c'?" in cli("targets", "add", "cc", expect=2).stderr
    daemon.wait_settled()
    assert "no problems" in cli("jobs", "sync").stdout
    (target / "k").unlink()
    (target / "more").write_text("unmanaged")
    found = cli("jobs", "verify", expect=1).stdout
    assert "missing k\nextra more\nverify of g at b: 2 found, in " in found
    assert "verify of g at c: no problems, in " in found
    plan = cli("jobs", "repair", "b", "--delete", "--dry-run", expect=1).stdout
    assert "Nothing has changed." in plan
    assert sorted(os.listdir(target)) == [".godwit", "more"]
    assert "1 left unchanged\n" in cli("jobs", "repair", "b", expect=3).stdout
    assert sorted(os.listdir(target)) == [".godwit", "k", "more"]
    cli("jobs", "repair", "b", "--delete", "--max-delete", daemon.shards)
    assert sorted(os.listdir(target)) == [".godwit", "k"]
    assert "/more " in cli("review", expect=1).stdout
    assert json.loads(cli("jobs", "repair", "b", "--json").stdout)["all_well"]


def test_commands_find_the_daemon_through_the_config(daemon, godwit, tmp_path):
    daemon.configure().start().wait_settled()
    assert "All is well." in godwit("status").stdout
    (tmp_path / "elsewhere").mkdir()
    daemon.config_path.rename(tmp_path / "elsewhere/godwit.toml")
    assert "All is well." in godwit("status", "-c", "elsewhere/godwit.toml").stdout


def test_commands_use_https_and_a_token_from_a_file_or_the_environment(daemon, godwit, tmp_path):
    certificate, key = make_certificate(tmp_path, "api")
    daemon.trust(certificate)
    daemon.token = "the-operate-token"
    daemon.configure(api=f'operate_token = "the-operate-token"\ncertificate_file = "{certificate}"\n'
                         f'key_file = "{key}"\n').start().wait_settled()
    daemon.config_path.unlink()  # As on another machine: the command would use the config's token.
    assert "certificate" in daemon.cli("status", expect=4).stderr
    status = ("--ca-file", certificate, "status")
    assert "a valid token is required (set GODWIT_TOKEN " in daemon.cli(*status, expect=4).stderr
    daemon.cli(*status, "--token-file", write_private(tmp_path / "token", "the-operate-token\n"))
    daemon.cli(*status, env={"GODWIT_TOKEN": "the-operate-token"})


def test_an_unreachable_daemon_is_reported_with_a_remedy(daemon):
    error = daemon.cli("status", expect=4).stderr
    assert f"127.0.0.1:{daemon.port}" in error
    assert "check that `godwit run` is running" in error
