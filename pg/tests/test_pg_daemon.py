"""Tests the daemon of godwit-pg: its API, commands, monitoring, console and documents."""

import base64
import json
import re
import signal
import socket
import urllib.request
from pathlib import Path

import pytest

from support.browser import Page, open_browser
from support.daemon import Cli, Daemon
from support.ports import reserve_port
from support.programs import require, run
from support.wait import eventually

ROOT = Path(__file__).resolve().parents[1]
RULES = ROOT / "packaging/prometheus/godwit-pg-alerts.yml"
TOKEN = "the-operate-token"
UNREACHABLE = '[postgres.orders]\nservers = "127.0.0.1:1"\netcd = "http://127.0.0.1:1"\n'
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@pytest.fixture
def godwit_pg(build, tmp_path):
    return Cli(build / "godwit-pg", tmp_path)


@pytest.fixture
def daemon(build, tmp_path):
    """A daemon that is not yet started. Commands find its config in the working directory."""
    with Daemon(build / "godwit-pg", tmp_path, "godwit-pg") as daemon:
        yield daemon


def start(daemon, clusters=UNREACHABLE, api=""):
    return daemon.write_config(daemon.base_config(api=api) + clusters).start()


def post_to_etcd(etcd, path, **body):
    with HTTP.open(f"{etcd.url}/v3/{path}", json.dumps(body).encode()) as response:
        return json.load(response)


def put_key(etcd, name, value):
    fields = {"key": f"/service/orders/{name}", "value": json.dumps(value)}
    post_to_etcd(etcd, "kv/put", **{field: base64.b64encode(text.encode()).decode()
                                    for field, text in fields.items()})


def test_the_responses_have_the_fields_of_the_openapi_document(daemon):
    document = start(daemon).get_json("/api/v1/openapi.json")
    schemas = document["components"]["schemas"]
    assert set(re.findall(r"/schemas/(\w+)", json.dumps(document))) == set(schemas)
    for path, operations in document["paths"].items():
        content = operations.get("get", {}).get("responses", {}).get("2XX", {}).get("content", {})
        name = content.get("application/json", {}).get("schema", {}).get("$ref", "").split("/")[-1]
        if name:
            status, body = daemon.request("GET", path.replace("{cluster}", "orders"))
            assert status == (503 if "/read-" in path else 200), path
            fields = set(json.loads(body))
            assert set(schemas[name]["required"]) <= fields <= set(schemas[name]["properties"])


def test_the_commands_find_the_daemon_and_its_token_in_the_config(daemon, godwit_pg):
    start(daemon, api=f'operate_token = "{TOKEN}"\n')
    assert daemon.request("GET", "/api/v1/postgres")[0] == 401
    assert "1 cluster" in godwit_pg("daemon", "check").stdout
    assert godwit_pg("daemon", "status", "--ready").stdout == "ready\n"
    assert "orders: no server accepts writes" in godwit_pg("daemon", "status", expect=1).stdout
    assert "[etcd]" in godwit_pg("daemon", "doctor", "orders", expect=1).stdout
    assert "'orders'?" in godwit_pg("daemon", "doctor", "order", expect=4).stderr
    assert godwit_pg("daemon", "events").stdout == ""
    assert godwit_pg("complete", "--", "drill", "o").stdout == "orders\tcluster\n"
    assert daemon.stop(signal.SIGTERM) == 0


def test_a_reload_applies_tokens_and_reports_what_needs_a_restart(daemon, godwit_pg):
    start(daemon).write_config(daemon.base_config(api=f'operate_token = "{TOKEN}"\n')
                               + UNREACHABLE + 'scope = "other"\n')
    report = json.loads(godwit_pg("daemon", "reload", "--json", expect=1).stdout)
    assert report["applied"] == ["api.operate_token"]
    assert [each["key"] for each in report["refused"]] == ["postgres.orders.scope"]
    assert daemon.request("GET", "/metrics")[0] == 401


@pytest.mark.databases
def test_a_dead_etcd_member_and_a_full_etcd_are_reported(daemon, godwit_pg, postgres_servers, etcd):
    dead = "http://127.0.0.1:1"
    put_key(etcd, "config", {"ttl": 30})
    with postgres_servers("a") as servers:
        start(daemon, f"[postgres.orders]\nservers = {json.dumps(servers.urls)}\n"
                      f'etcd = ["{etcd.url}", "{dead}"]\n')
        assert f"{dead}: the etcd member" in godwit_pg("doctor", "orders", expect=1).stdout
        assert etcd.url not in godwit_pg("status", "orders", expect=1).stdout
        member = post_to_etcd(etcd, "maintenance/status")["header"]["member_id"]
        post_to_etcd(etcd, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member)
        assert "database space exceeded" in godwit_pg("drill", expect=4).stderr
        for command in ("status orders", "doctor orders", "daemon status", "daemon doctor"):
            eventually(lambda: all(url in godwit_pg(*command.split(), expect=1).stdout
                                   for url in (etcd.url, dead)))
        metrics = daemon.request("GET", "/metrics")[1].decode()
        assert 'godwit_postgres_etcd_members_failing{cluster="orders"} 2' in metrics


def test_a_daemon_needs_a_cluster(godwit_pg):
    assert "defines no PostgreSQL cluster" in godwit_pg("run", expect=2).stderr


def test_alerts_use_only_existing_series_and_commands(daemon, godwit_pg):
    rules = RULES.read_text(encoding="utf-8")
    page = start(daemon).request("GET", "/metrics")[1].decode()
    assert set(re.findall(r"\bgodwit_\w+", rules)) <= set(re.findall(r"# TYPE (\w+)", page))
    for command in set(re.findall(r"`godwit-pg ([^`]*)`", rules)):
        godwit_pg(*command.split(), "--help")


@pytest.mark.tools
def test_alert_rules_pass_their_unit_tests():
    run(require("promtool"), "test", "rules", "alerts_test.yml", cwd=ROOT / "tests")


def test_the_reference_and_the_example_config_are_current(godwit_pg, tmp_path):
    def contents(folder):
        return {file.relative_to(folder): file.read_text(encoding="utf-8")
                for file in folder.rglob("*.*")}

    for form in ("markdown", "config", "openapi"):
        godwit_pg("reference", form, "--into", "reference")
    assert contents(ROOT / "docs/reference") == contents(tmp_path / "reference"), "see pg/README.md"
    godwit_pg("daemon", "check", "--config", ROOT / "packaging/godwit-pg.toml")


@pytest.mark.browser
@pytest.mark.databases
@pytest.mark.xdist_group("browser")
def test_the_console_shows_servers_and_incidents(daemon, postgres_servers, etcd):
    pytest.importorskip("selenium")
    require("chromedriver")
    put_key(etcd, "config", {"ttl": 30})
    put_key(etcd, "history",
            [[1, 100, "no recovery target specified", "2026-01-02T12:00:00+00:00", "pg-nyc3"]])
    with postgres_servers("ab") as servers, open_browser() as browser:
        port = reserve_port()
        start(daemon, f"[postgres.orders]\nservers = {json.dumps(servers.urls)}\n"
                      f'etcd = ["{etcd.url}"]\nread_write = "127.0.0.1:{port}"\n')
        page = Page(browser, daemon)
        page.visit()
        page.wait_text(f"{servers['a'].port} primary healthy")
        page.wait_text(f"{servers['b'].port} standby healthy 0")
        page.wait_text("1: the primary moved to pg-nyc3 Unknown, because no godwit-pg daemon")
        page.wait_text("Incident 2: the cluster lost its primary, pg-nyc3 open")
        page.wait_text("Lost Unknown until a member takes over.")
        with socket.create_connection(("127.0.0.1", port)) as client:
            # A connection becomes a session with its first message, here an SSLRequest.
            client.sendall(bytes.fromhex("00000008 04d2162f"))
            page.wait_text("Sessions 1")
        servers["b"].kill()
        page.wait_text(f"{servers['b'].port} unknown unhealthy")
        page.check_console(allowed=["Failed to load resource"])
