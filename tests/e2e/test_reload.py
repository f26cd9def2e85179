"""`godwit config reload`, and the spellings of secrets, with a running daemon."""
import json

import pytest

from support.ports import reserve_port
from support.wait import eventually


def targets_of(daemon):
    return [target["name"] for target in daemon.status()["targets"]]


def stores(daemon, names):
    return {name: f"file://{daemon.home / name}" for name in names}


@pytest.mark.quick
@pytest.mark.sharded
def test_a_dry_run_predicts_the_reload_and_changes_nothing(daemon):
    daemon.configure().start().wait_settled()
    assert daemon.cli("config", "reload").stdout == "The config is unchanged.\n"
    daemon.configure(stores=stores(daemon, "abd"), group='mode = "sync"\n',
                     api='operate_token = "the-operate-token"\n')
    lines = daemon.cli("config", "reload", "--dry-run", expect=1).stdout.splitlines()
    assert {"would apply    api.operate_token", "needs restart  groups.g.mode"} <= set(lines)
    assert lines[-2].startswith("note           'd' joins the group")
    assert lines[-1].startswith("note           'c' stays in the group")
    plan = json.loads(daemon.cli("config", "reload", "--dry-run", "--json", expect=1).stdout)
    assert targets_of(daemon) == ["b", "c"]
    assert "reloaded" not in daemon.log()

    assert json.loads(daemon.cli("config", "reload", "--json", expect=1).stdout) == {**plan, "dry_run": False}
    daemon.token = "the-operate-token"
    eventually(lambda: targets_of(daemon) == ["b", "d"])


def test_a_removed_store_returns_with_new_settings(daemon):
    daemon.configure().start().wait_settled()
    daemon.configure(stores=stores(daemon, "ab")).cli("config", "reload")
    eventually(lambda: targets_of(daemon) == ["b"])
    config = daemon.configure().config_path.read_text()
    daemon.write_config(config.replace("[stores.c]\n", '[stores.c]\nregion = "cloud"\n'))
    daemon.cli("config", "reload")
    assert [each["region"] for each in daemon.wait_settled().status()["targets"]][1:] == ["cloud"]


def test_only_the_url_of_a_node_in_use_needs_a_restart(make_daemon):
    sites = {name: make_daemon(name) for name in "ab"}
    first = sites["a"]
    urls = {name: f'"http://127.0.0.1:{reserve_port()}"' for name in "abc"}
    shared = "".join(f'[nodes.node-{name}]\nurl = {urls[name]}\n'
                     f'[stores.{name}]\nnode = "node-{name}"\nurl = "{url}"\n'
                     for name, url in stores(first, "abc").items())
    shared += '[groups.g]\nprimary = "a"\ntargets = [{ store = "b" }]\n'
    for name, site in sites.items():
        site.write_config(site.base_config() + shared).launch("--node", f"node-{name}")
    first.wait_ready()

    def move(name, expect):
        url = f'"http://127.0.0.1:{reserve_port()}"'
        first.write_config(first.config_path.read_text().replace(urls[name], url))
        return first.cli("config", "reload", expect=expect).stdout

    assert "applied        nodes.node-c.url" in move("c", expect=0)
    for name in "ba":
        assert f"needs restart  nodes.node-{name}.url" in move(name, expect=1)


def test_a_dry_run_revokes_no_access_key(gateway):
    daemon = gateway.start().daemon
    daemon.write_config(daemon.config_path.read_text().replace('secret_key = "', 'secret_key = "x'))
    assert "would apply    s3.keys." in daemon.cli("config", "reload", "--dry-run").stdout
    gateway.put("key")


def test_each_kind_of_error_has_its_exit_code(daemon):
    daemon.configure(stores=stores(daemon, "ab")).start()
    daemon.configure(group='mod = "sync"\n')
    assert "'mod' is not a key" in daemon.cli("config", "reload", expect=2).stderr
    daemon.configure(stores={**stores(daemon, "a"), "renamed": f"file://{daemon.home}/b"})
    assert "failed         groups.g.targets.renamed." in daemon.cli("config", "reload", expect=3).stdout
    daemon.kill()
    daemon.cli("config", "reload", expect=4)
    assert daemon.cli("status", "--ready", expect=1).stdout.startswith("not ready: ")


def test_the_configured_primary_has_a_priority_and_a_bandwidth_as_a_target(daemon):
    def configure(keys):
        text = daemon.configure().config_path.read_text()
        return daemon.write_config(text.replace('primary = "a"', f'primary = {{ store = "a", {keys} }}'))

    def successor():
        return json.loads(daemon.wait_settled().cli("switchover", "--json").stdout)["to"]

    configure('priority = 2, bandwidth = "1KiB"').start().wait_settled()
    daemon.cli("switchover", "b", "--yes")
    eventually(lambda: successor() == "c")  # With equal priorities, "a" would precede "c".
    writes = {"empty": b"", "large": b"x" * 1_000_000}  # A quarter of an hour at the limit.
    for key in writes:  # No write overtakes another.
        daemon.put(key, writes[key])
        eventually((daemon.home / "c" / key).exists)
    eventually((daemon.home / "a/empty").exists)
    assert not (daemon.home / "a/large").exists()

    report = json.loads(configure("priority = 0").cli("config", "reload", "--json").stdout)
    assert report["applied"] == ["groups.g.targets.a.bandwidth", "groups.g.targets.a.priority"]
    eventually((daemon.home / "a/large").exists)
    eventually(lambda: successor() == "a")


def test_the_first_primary_is_retired_after_a_switchover(daemon):
    group = 'mode = "semi_sync"\n'
    daemon.configure(group=group).start().wait_settled()
    daemon.configure(stores=stores(daemon, "bc"), group=group)
    assert "godwit switchover b" in daemon.cli("config", "reload", expect=3).stdout
    assert targets_of(daemon) == ["b", "c"]

    daemon.cli("switchover", "b", "--yes")
    plan = json.loads(daemon.cli("config", "reload", "--dry-run", "--json").stdout)
    assert daemon.status()["configured_primary"] == "a"
    assert json.loads(daemon.cli("config", "reload", "--json").stdout) == {**plan, "dry_run": False}
    assert daemon.status()["configured_primary"] == "b"
    eventually(lambda: targets_of(daemon) == ["c"])
    daemon.put("key")
    assert daemon.cli("config", "reload").stdout == "The config is unchanged.\n"
    daemon.stop()
    daemon.start().put("key")


def test_the_first_primary_can_stay_as_a_target(daemon):
    daemon.configure().start().wait_settled().cli("switchover", "b", "--yes")
    daemon.configure(primary="b")
    daemon.write_config(daemon.config_path.read_text().replace('"a" }', '"a", workers = 3 }'))
    daemon.cli("config", "reload")
    assert [target["workers"] for target in daemon.status()["targets"]] == [3, 768]
    eventually(lambda: daemon.cli("status"))


def test_a_new_primary_setting_needs_a_restart_with_detect_changes(daemon):
    group = 'detect_changes = "scan"\n'
    daemon.configure(group=group).start().wait_settled().cli("switchover", "b", "--yes")
    daemon.configure(stores=stores(daemon, "bc"), group=group)
    assert "because `detect_changes`" in daemon.cli("config", "reload", expect=1).stdout
    assert targets_of(daemon) == ["a", "c"]
