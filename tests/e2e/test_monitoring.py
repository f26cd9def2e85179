"""Tests the daemon's metrics and the alert rules. test_init_tools.py evaluates the dashboard."""

import re
from pathlib import Path

import pytest

from support.daemon import GROUP
from support.programs import require, run
from support.prometheus import Prometheus
from support.wait import eventually

ROOT = Path(__file__).resolve().parents[2]
RULES = ROOT / "packaging/prometheus/godwit-alerts.yml"
DASHBOARD = ROOT / "packaging/grafana/godwit.json"


@pytest.fixture
def daemon(daemon, request):
    """A running daemon that has replicated 20 objects. The parameter "minio" replaces its directories."""
    stores, credentials = None, None
    if getattr(request, "param", None) == "minio":
        minio = request.getfixturevalue("minio")
        stores = {name: f"s3://{minio.BUCKET}/{name}/?endpoint={minio.url}" for name in "abc"}
        credentials = {"AWS_ACCESS_KEY_ID": minio.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": minio.SECRET_KEY}
    daemon.configure(stores=stores, api='metrics_alias = "genesis_replication_"\n').start(env=credentials)
    for i in range(20):
        daemon.put(f"k{i}", b"x" * 1000)
    return daemon.wait_settled()


def metrics_page(daemon):
    status, body = daemon.request("GET", "/metrics")
    assert status == 200
    return body.decode()


@pytest.fixture
def query(daemon, tmp_path):
    """Starts a Prometheus that scrapes the daemon. Returns a function that evaluates PromQL."""
    config = tmp_path / "prometheus.yml"
    job = RULES.with_name("godwit-scrape.yml").read_text().replace(":7070", f":{daemon.port}")
    config.write_text(f"rule_files: [{RULES}]\nscrape_configs:\n{job}")
    with Prometheus(config) as prometheus:
        prometheus.wait_scraped(1)
        yield prometheus.values


@pytest.mark.tools
def test_alert_rules_pass_their_unit_tests():
    run(require("promtool"), "check", "rules", RULES)
    run("promtool", "test", "rules", "alerts_test.yml", cwd=ROOT / "tests/e2e/prometheus")


def test_alerts_mention_only_existing_commands(godwit):
    commands = set(re.findall(r"`(godwit [^`]*)`", RULES.read_text(encoding="utf-8")))
    assert len(commands) >= 5
    for command in commands:
        godwit(*re.sub(r"\{\{.*?\}\}", "x", command).split()[1:], "--help")


@pytest.mark.tools
def test_metrics_page_passes_promtool(daemon):
    # Leave out the genesis_replication_* aliases, whose names break Prometheus's conventions.
    lines = metrics_page(daemon).splitlines(keepends=True)
    page = "".join(line for line in lines if "genesis_replication_" not in line)
    assert run(require("promtool"), "check", "metrics", input=page) == ""


@pytest.mark.quick
def test_rules_and_dashboard_use_only_existing_series(daemon):
    # Metrics without a series appear only in TYPE lines.
    page = metrics_page(daemon)
    names = set(re.findall(r"^(?:# TYPE )?(\w+)[{ ]", page, re.MULTILINE))
    names |= {f"{name}_bucket" for name in re.findall(r"# TYPE (\w+) histogram", page)}
    for path in (RULES, DASHBOARD):
        used = set(re.findall(r"\bgodwit_\w+", path.read_text(encoding="utf-8")))
        assert len(used) > 5
        assert used - names == set(), path


@pytest.mark.tools
@pytest.mark.parametrize("daemon", ["directories", "minio"], indirect=True)
def test_prometheus_evaluates_the_queries_of_the_guide(daemon, query):
    eventually(lambda: query("avg(genesis_replication_lag_seconds)") == [0])
    for i in range(30):
        daemon.put(f"more{i}", b"x" * 1000)
    success_rate = "rate(genesis_replication_success[1h]) / rate(genesis_replication_total[1h])"
    eventually(lambda: query(success_rate) == [1, 1])
    eventually(lambda: len(query("deriv(genesis_replication_queue_size[5m])")) == 2)
    buckets = "sum by (le, target) (rate(godwit_replication_seconds_bucket[5m]))"
    p99 = f"histogram_quantile(0.99, {buckets})"
    eventually(lambda: [0 < seconds < 60 for seconds in query(p99)] == [True, True])


@pytest.mark.tools
def test_failover_fires_an_alert(daemon, query):
    eventually(lambda: query("godwit_failovers_total") == [0])
    status, body = daemon.request("POST", f"{GROUP}/failover", {"dry_run": False})
    assert status == 200, body
    alert = 'ALERTS{alertname="GodwitIncident", alertstate="firing", site="a"}'
    eventually(lambda: query(alert) == [1])
