"""The files that `godwit init --nodes` writes for Prometheus, Grafana and the S3 clients."""
import contextlib
import json
import re
import shutil
import time
from datetime import datetime

import pytest

from support.programs import require, run
from support.prometheus import Prometheus
from support.sites import MAIN, Proxy, client_at, init, place, start, wait_in_sync, witness_keys
from support.wait import DEFAULT_TIMEOUT, eventually

CLIENT_TIMEOUT = 600


@pytest.fixture
def sites(make_daemon):
    return place(make_daemon("a"), make_daemon("b"))


class Dashboard:
    """The numbers that Grafana would receive for the generated dashboard."""

    def __init__(self, prometheus, file):
        self.prometheus, self.model = prometheus, json.loads(file.read_text())
        self.panels = {panel["title"]: panel["targets"]
                       for panel in self.model["panels"] if panel["type"] != "row"}

    def empty_panels(self):
        return [title for title, queries in self.panels.items() for query in queries
                if not self.prometheus.lines(query["expr"], query["legendFormat"])]

    def totals(self, title):
        """Returns a panel's values by legend. Counters replace their rates, and so are exact."""
        lines = {}
        for query in self.panels[title]:
            expression = re.sub(r"rate\((.*?)\[\$__rate_interval\]\)", r"\1", query["expr"])
            lines |= self.prometheus.lines(expression, query["legendFormat"])
        return lines

    def wait_for(self, title, expected):
        def is_shown():
            assert self.totals(title) == expected
            return True

        eventually(is_shown)

    def alerts(self, labels):
        """Returns the number of pending or firing alerts with these labels."""
        return len(self.prometheus.values(f"ALERTS{{{labels}}}"))

    def wait_until_quiet(self):
        """Ignores the alert about the disk, whose free space depends on the machine."""

        def is_quiet():
            assert self.prometheus.series('ALERTS{alertname!="GodwitDiskFilling"}') == []
            return True

        eventually(is_quiet)


@contextlib.contextmanager
def monitored(sites):
    """Starts the sites, and a Prometheus with the generated folder at another path."""
    home = sites[0].home
    start(*sites)
    eventually(lambda: sites[0].request("PUT", f"{MAIN}/objects/docs/first", b"")[0] == 200)
    folder = shutil.move(home / "monitoring", home / "another-machine")
    with Prometheus(folder / "prometheus.yml") as prometheus:
        prometheus.wait_scraped(len(sites))
        yield Dashboard(prometheus, folder / "godwit-dashboard.json")


def test_every_panel_has_data_and_counts_each_value_once(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    with monitored(sites) as dashboard:
        wait_in_sync(sites)
        clients, keys = [client_at(site) for site in sites], []

        def fills_every_panel():
            for s3 in clients:
                keys.append(str(len(keys)))
                s3.put_object(Bucket="docs", Key=keys[-1], Body=bytes(1000))
                s3.get_object(Bucket="docs", Key=keys[-1])["Body"].read()
            assert dashboard.empty_panels() == []
            return True

        begun = time.time()
        eventually(fills_every_panel, interval=1)
        count = len(keys)  # b has forwarded half of the writes to a
        dashboard.wait_for("Requests", {"PutObject": count, "GetObject": count})
        dashboard.wait_for("Responses", {"a 200": count, "b 200": count})
        dashboard.wait_for("Traffic", {"received": 1000 * count, "sent": 1000 * count})
        dashboard.wait_for("Throughput", {"main b": 1000 * count})
        dashboard.wait_for("Arrivals and failures", {"main b arrived": count + 1, "main b failed": 0})
        dashboard.wait_for("Failed calls per store", {"main a": 0, "main b": 0})
        assert {"main a put", "main a get", "main b put"} <= set(dashboard.totals("Latency per store, p99"))
        puts = 'godwit_store_call_seconds_count{operation="put"}'
        assert set(dashboard.prometheus.lines(puts, "{{instance}} {{store}}")) == {"a a", "b b"}
        dashboard.wait_for("Nodes", {"a": 1, "b": 1})
        dashboard.wait_for("Primary", {"main a": 1})
        dashboard.wait_for("Problems", {"none": 0})
        eventually(lambda: begun < dashboard.totals("Recovery point").get("main b", 0) / 1000 < time.time())
        dashboard.wait_until_quiet()

        a.kill()
        dashboard.wait_for("Nodes", {"a": 0, "b": 1})
        dashboard.wait_for("Primary", {"main b": 1})
        dashboard.wait_for("Unhealthy stores", {"stores": 1})
        eventually(lambda: set(dashboard.totals("Recovery point")) <= {"main a"})  # as last reported
        assert "none" not in dashboard.totals("Problems")
        eventually(lambda: dashboard.alerts('alertname="GodwitIncident"') == 1)
        eventually(lambda: dashboard.alerts('severity="page"') == 1)
        [mark] = dashboard.model["annotations"]["list"]
        assert list(dashboard.prometheus.lines(mark["expr"], mark["titleFormat"])) == ["main: failover"]


@pytest.mark.tools
def test_a_backlog_that_both_sites_report_appears_once(sites):
    a, b = sites
    init(sites, "--mode", "async")
    with monitored(sites) as dashboard:
        eventually(lambda: all(site.status(MAIN)["targets"][0]["caught_up"] for site in sites))
        eventually(lambda: "recovery_point" in b.status(MAIN)["targets"][0])
        b.godwit("targets", "pause", "b", "--node", "b")
        for number in range(7):
            a.put(f"docs/{number}", group=MAIN)
        values = dashboard.prometheus.values
        eventually(lambda: values("godwit_queue_tasks") == [7, 7])
        eventually(lambda: values('godwit_problem{kind="paused"}') == [1, 1])

        dashboard.wait_for("Queue", {"main b": 7})
        eventually(lambda: dashboard.totals("Problems").get("main paused b") == 1)
        eventually(lambda: dashboard.totals("Lag").get("main b", 0) > 0)
        eventually(lambda: dashboard.alerts('kind="paused"') == 1)
        point = datetime.fromisoformat(b.status(MAIN)["targets"][0]["recovery_point"]).timestamp()
        dashboard.wait_for("Recovery point", {"main b": pytest.approx(1000 * point, abs=1000)})


@pytest.mark.quick
def test_prometheus_gets_only_a_token_that_reads_metrics(sites):
    a, _ = sites
    init(sites)
    start(*sites)
    folder = a.home / "monitoring"
    everything = "".join(path.read_text() for path in folder.iterdir())
    assert "PRIVATE KEY" not in everything
    assert [path.name for path in (a.home / "secrets").iterdir()
            if path.read_text().strip() in everything] == ["metrics_token"]
    assert (folder / "godwit-token").stat().st_mode & 0o077 == 0

    routes = [(method.upper(), re.sub(r"\{\w+\}", "main", path))
              for path, methods in a.get_json("/api/v1/openapi.json")["paths"].items()
              for method, operation in methods.items() if "security" in operation]
    assert len(routes) > 40
    header = {"Authorization": "Bearer " + (folder / "godwit-token").read_text()}
    assert ("GET", "/metrics") in routes
    for method, path in routes:
        with contextlib.closing(a.connect(DEFAULT_TIMEOUT)) as connection:
            connection.request(method, path, headers=header)
            # The body stays unread, because a stream of events never ends.
            assert connection.getresponse().status == (200 if path == "/metrics" else 403), path


def in_shell(shell, home, script):
    """Runs `script` for a user whose environment holds the settings of another S3 service."""
    for client in ("aws", "rclone", "restic"):
        require(client)
    return run(shell, "-euc", script, cwd=home, timeout=CLIENT_TIMEOUT, env={
        "PATH": "/usr/bin:/bin", "HOME": str(home), "RESTIC_PASSWORD": "secret",
        "AWS_ACCESS_KEY_ID": "other", "AWS_SECRET_ACCESS_KEY": "other", "AWS_SESSION_TOKEN": "other",
        "AWS_CA_BUNDLE": "/etc/ssl/certs/ca-certificates.crt"})


@pytest.mark.tools
def test_the_three_clients_work_in_one_shell(sites):
    home = sites[0].home
    init(sites)
    start(*sites)
    wait_in_sync(sites)
    (home / "photos").mkdir()
    (home / "photos/a bird").write_text("godwit")
    examples = re.findall(r"(?m)^#   (.*)", (home / "clients.sh").read_text())
    in_shell("sh", home, "\n".join(examples))
    with Proxy(home) as proxy:
        in_shell("bash", home, f"""
            before=$(env)
            . ./clients.sh
            godwit_endpoint=https://127.0.0.1:{proxy.port}
            aws s3 cp 's3://backups/photos/a bird' downloaded/
            restic -r "s3:$godwit_endpoint/backups/restic" backup downloaded
            rclone copy godwit:backups/restic repository
            restic -r repository restore latest --target restored
            test "$before" = "$(env)"
        """)
    assert (home / "restored/downloaded/a bird").read_text() == "godwit"


@pytest.mark.tools
def test_the_files_quote_unusual_names(godwit):
    folder = "/etc/Ada's $sites #1"
    godwit("init", "--nodes", "null=[2001:db8::2],1=example.com", "/objects", "--install-dir", folder)
    run(require("promtool"), "check", "config", godwit.home / "monitoring/prometheus.yml")
    printed = in_shell("sh", godwit.home, '. ./clients.sh; echo "$godwit_endpoint $godwit_ca_file"')
    assert printed == f"https://[2001:db8::2]:9000 {folder}/ca.pem\n"


@pytest.mark.parametrize("name", ["haproxy.cfg", "clients.sh", "monitoring/prometheus.yml"])
def test_init_replaces_only_its_own_files(godwit, name):
    command = ("init", "--nodes", "a=h,b=g", "/objects")
    file = godwit.home / name
    file.parent.mkdir(exist_ok=True)
    file.write_text("global\n")
    before = set(godwit.home.rglob("*"))
    assert f"{name} already exists" in godwit(*command, expect=4).stderr
    assert set(godwit.home.rglob("*")) == before

    file.unlink()
    godwit(*command)
    (godwit.home / "godwit.toml").unlink()
    godwit(*command)


def test_no_node_can_put_its_key_into_the_folder_of_prometheus(godwit):
    assert "is reserved" in godwit("init", "--nodes", "a=h,monitoring=g", "/objects", expect=2).stderr
