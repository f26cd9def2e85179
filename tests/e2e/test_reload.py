"""`godwit reload`, and the spellings of secrets, with a running daemon."""
import json



def targets_of(daemon):
    return [target["name"] for target in daemon.status()["targets"]]


def stores(daemon, names):
    return {name: f"file://{daemon.home / name}" for name in names}


def test_a_dry_run_predicts_the_reload_and_changes_nothing(daemon):
    daemon.configure().start().wait_settled()
    assert daemon.cli("reload").stdout == "The config is unchanged.\n"
    daemon.configure(stores=stores(daemon, "abd"), group='mode = "sync"\n',
                     api='operate_token = "the-operate-token"\n')
    lines = daemon.cli("reload", "--dry-run", expect=1).stdout.splitlines()
    assert {"would apply    api.operate_token", "needs restart  groups.g.mode"} <= set(lines)
    plan = json.loads(daemon.cli("reload", "--dry-run", "--json", expect=1).stdout)
    assert targets_of(daemon) == ["b", "c"]
    assert "reloaded" not in daemon.log()

    assert json.loads(daemon.cli("reload", "--json", expect=1).stdout) == {**plan, "dry_run": False}
    daemon.token = "the-operate-token"
    assert targets_of(daemon) == ["b", "d"]


def test_a_dry_run_revokes_no_access_key(gateway):
    daemon = gateway.start().daemon
    daemon.write_config(daemon.config_path.read_text().replace('secret_key = "', 'secret_key = "x'))
    assert "would apply    s3.keys." in daemon.cli("reload", "--dry-run").stdout
    gateway.put("key")


def test_each_kind_of_error_has_its_exit_code(daemon):
    daemon.configure(stores=stores(daemon, "ab")).start()
    daemon.configure(group='mod = "sync"\n')
    assert "'mod' is not a key" in daemon.cli("reload", expect=2).stderr
    daemon.configure(stores={**stores(daemon, "a"), "renamed": f"file://{daemon.home}/b"})
    assert "failed         groups.g.targets.renamed." in daemon.cli("reload", expect=3).stdout
    daemon.kill()
    daemon.cli("reload", expect=4)
    assert daemon.cli("status", "--ready", expect=1).stdout.startswith("not ready: ")


def test_a_new_primary_setting_needs_a_restart_and_removes_no_target(daemon):
    daemon.configure().start().wait_settled()
    daemon.configure(primary="b")
    refused = json.loads(daemon.cli("reload", "--json", expect=1).stdout)["refused"]
    assert refused and all(each["needs_restart"] for each in refused)
    assert targets_of(daemon) == ["b", "c"]
