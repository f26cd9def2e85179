"""Tests the web console in headless Chromium against real daemons."""

import base64
import http.client
import http.server
import json
import os
import re
import shutil
import threading
import time
import urllib.request
from datetime import datetime
from urllib.parse import quote

import pytest

from support import sites
from support.browser import ENTER, ESCAPE, Page, open_browser
from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE, block_key, break_store
from support.diverged import lost_in_a_failover
from support.fake_s3 import CREDENTIALS, FakeS3, hold_until
from support.gateway import client_of, raises_s3_error
from support.plain_files import installed
from support.programs import require
from support.regions import Regions
from support.wait import DEFAULT_TIMEOUT, eventually

pytestmark = [pytest.mark.browser, pytest.mark.xdist_group("browser")]

MANUAL = 'conflict_resolution = "manual"\n'
VERSIONS = 'keep_versions = "30d"\n'
BODY = b"x" * 1000
TAG_RULE = {"ID": "by-tag", "Status": "Enabled", "Filter": {"Tag": {"Key": "tmp", "Value": "<&>"}},
            "Expiration": {"Days": 1}}
PIXEL = base64.b64decode("R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7")  # a GIF
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


@pytest.fixture(scope="module")
def browser():
    pytest.importorskip("selenium")
    require("chromium")
    require("chromedriver")
    with open_browser() as browser:
        yield browser


@pytest.fixture
def page(browser, daemon):
    """The console of `daemon`. Fails the test after a script error or a CSP violation."""
    page = Page(browser, daemon)
    browser.execute_cdp_cmd("Browser.setDownloadBehavior",
                            {"behavior": "allow", "downloadPath": str(daemon.home / "downloads")})
    yield page
    page.run_script("if (origin !== 'null') { sessionStorage.clear(); localStorage.clear(); }")
    browser.get("about:blank")
    page.check_console(allowed=["Failed to load resource"])


def start_s3(gateway, group=VERSIONS, **options):
    """Starts the stores a, b and c, with an S3 endpoint and the bucket `bucket`."""
    gateway.stores = {name: f"file://{gateway.home / name}" for name in "abc"}
    gateway.start("a", group=group, s3='new_buckets_in = "g"\n',
                  node='cluster_secret = "0123456789abcdef"\n', **options)
    gateway.s3.create_bucket(Bucket="bucket")


def downloaded(page, name):
    """Waits for a file that is not empty, and removes it."""
    path = page.daemon.home / "downloads" / name
    content = eventually(path.read_bytes, ignoring=(FileNotFoundError,))
    path.unlink()
    return content


def review_keys(daemon, kind):
    return [item["key"] for item in daemon.get_json(f"{GROUP}/review?kind={kind}")["items"]]


def make_conflict(daemon, key="k"):
    """Writes `key` directly to the target b, then overwrites the key through the daemon."""
    daemon.wait_settled()
    (daemon.home / "b" / key).write_text("theirs")
    daemon.put(quote(key), b"ours")
    eventually(lambda: key in review_keys(daemon, "conflict"))
    daemon.wait_settled()


def make_dead_letter(daemon, key):
    """Writes `key` while a non-empty directory of that name blocks the copy in the target b."""
    block_key(daemon.home / "b", key)
    daemon.put(key, BODY)
    eventually(lambda: key in review_keys(daemon, "dead_letter"))


def fake_responses(page, path, function):
    """Makes the JavaScript `function(body)` respond to the POSTs whose URL ends with `path`."""
    page.run_script(f"""
        const real = fetch;
        window.fetch = async (url, options) => (url.endsWith('{path}')
          ? Response.json(({function})(JSON.parse(options.body))) : real(url, options));""")


def save_form(page, button, **values):
    """Opens a form with `button`, replaces the given values, and submits the form with Enter."""
    page.click(button)
    for name, value in values.items():
        field = page.find(f"dialog input[name$='{name}']")
        field.clear()
        field.send_keys(value)
    page.press(ENTER)


@pytest.fixture
def proxy_url(daemon):
    """The URL of a reverse proxy that serves the daemon below /godwit/, and nothing else."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            if not self.path.startswith("/godwit/"):
                return self.send_error(404)
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            upstream = http.client.HTTPConnection("127.0.0.1", daemon.port)
            upstream.request(self.command, self.path.removeprefix("/godwit"), body, self.headers)
            response = upstream.getresponse()
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                self.send_header(name, value)
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(response.read())
            upstream.close()

        do_GET = do_HEAD = do_POST = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        yield f"http://127.0.0.1:{server.server_port}/godwit"
        server.shutdown()


# Overview and activity.


def test_overview_shows_the_endpoint_and_the_disks_below_the_path_of_a_proxy(page, gateway, proxy_url):
    start_s3(gateway)
    gateway.put("k", BODY)
    gateway.get("k")
    page.proxy_url = proxy_url
    page.visit()
    assert page.find("#endpoint input").get_property("value") == gateway.endpoint
    page.wait_text("Received 0 B/s 1000 B in total Sent 0 B/s 1000 B in total", "#endpoint")
    eventually(lambda: re.search(r" c [\d.]+ \w+ free of [\d.]+ \w+", page.text("#capacity")))
    page.click("Pause b")
    page.wait_text("b paused by an operator", "#attention")
    page.check_console(allowed=["status of 401"])


def test_overview_shows_a_paused_target_and_loads_only_from_the_daemon(page, daemon):
    daemon.configure().start()
    page.visit()
    page.wait_text("All is well.")
    page.click("Pause b")
    page.wait_text("b paused by an operator", "#attention")
    for i in range(12):
        daemon.put(f"w{i}", BODY)
    page.wait_text("Queue 12", "[data-store=b]")
    eventually(lambda: page.browser.title == "(1) Overview · godwit")
    assert "goal" not in page.text()
    page.click("Resume b")
    page.wait_text("All is well.")
    page.click("Activity")
    page.wait_text("Target healthy b", "#events")
    assert "w11" not in page.text("#events")
    page.find("#events input").send_keys(" ")
    page.wait_text("Write replicated b w11", "#events")
    eventually(lambda: page.count(".plot:has(canvas)") == 4)
    urls = page.run_script("return performance.getEntriesByType('resource').map((e) => e.name)")
    assert all(url.startswith(f"{page.url}/") for url in urls), urls


def test_problems_of_all_groups_are_shown(page, daemon):
    stores = "".join(f'[stores.{name}]\nurl = "file://{daemon.home / name}"\n' for name in "de")
    daemon.configure(extra=f'{stores}[groups.h]\ntopology = "multi_primary"\n'
                           'replicas = ["d", "e"]\n').start()
    assert daemon.request("POST", "/api/v1/groups/h/targets/e/pause")[0] == 204
    page.visit()
    page.wait_text("h: e paused by an operator", "#attention")
    page.select("h")
    page.wait_text("Every store accepts writes", ".map")
    assert "Switch over" not in page.text()
    page.browser.back()
    page.wait_text("a primary", ".map")


@pytest.mark.one_shard("counts the objects of all shards")
def test_initial_sync_shows_its_progress(page, daemon):
    (daemon.home / "a").mkdir()
    for key in "xyz":
        (daemon.home / "a" / key).write_bytes(BODY)
    released = threading.Event()
    with FakeS3() as s3:
        s3.rules.append(lambda request: (request.method, request.key) == ("PUT", "z") and hold_until(released))
        try:
            daemon.configure(stores={"a": f"file://{daemon.home}/a", "b": s3.url()}).start(env=CREDENTIALS)
            page.visit()
            page.wait_text("Initial sync: 2 of 3 objects", "[data-store=b]")
        finally:
            released.set()


# Failover.


def test_failover_of_a_store_is_announced_and_marked_on_the_charts(page, daemon):
    daemon.configure(failover=True, group=SLOW_PRIMARY_TOLERANCE).start().put("k", BODY)
    daemon.wait_settled()
    page.visit()
    page.wait_text("All is well.")
    break_store(daemon.home / "a")
    new = eventually(lambda: re.match("a is unhealthy. (b|c) took over at ", page.text("#banners")))[1]
    page.wait_text(f"Writes continue. Lost: nothing; {new} took over", "#banners")
    page.wait_text(f"the primary failed over from a to {new}", "#incidents")
    page.wait_text("godwit targets replace a", "#incidents")
    page.wait_text(f"{new} primary healthy", ".map")
    page.click("Pause automatic failover")
    eventually(lambda: daemon.status()["failover_paused"])
    page.click("Activity")
    page.wait_text(f"Failover triggered from a to {new}", "#events")
    assert page.find(f".plot[aria-label*='Failover to {new} at']")
    rows = page.module("charts.js", """
        const canvas = document.createElement('canvas').getContext('2d'), rows = [];
        canvas.fillText = (text, x, y) => rows.push(y);
        m.drawMarks(canvas, {x: 0, y: 0, w: 900, h: 30}, [5, 880, 885, 890].map((x) => ({x, text: 'Failover'})));
        return rows""")
    assert rows == [11, 25, 11], "close labels take a row each, or are omitted"


def test_every_node_announces_the_failover_of_a_killed_node(page, make_daemon, etcd):
    regions = Regions(make_daemon).start(etcd)
    old = regions.status("sgp1")["primary"]
    survivors = [name for name in regions.daemons if name != old]
    page.daemon = regions[survivors[0]]
    page.visit()
    page.wait_text(f"{old} primary healthy", ".map")
    regions[old].kill()
    banner = rf"{old} is unhealthy\. (\w+) took over at .*\. Writes continue\. Lost: nothing; \1 took over"

    def announced_primary():
        return eventually(lambda: re.match(banner, page.text("#banners")))[1]

    new = announced_primary()
    page.daemon = regions[survivors[1]]
    page.visit("activity")
    assert announced_primary() == new
    page.wait_text(f"Events are missing from unreachable nodes: {old}.")
    page.wait_text(f"Primary moved to {new}", "#events")
    regions.launch(old)
    page.wait_text("The incident is over. Lost: nothing", "#banners")


def test_the_map_shows_the_health_of_the_witness(page, make_daemon, minio, tmp_path):
    (tmp_path / "sites").mkdir()
    a, b = both = sites.place(*(make_daemon(name, tmp_path / "sites") for name in "ab"))
    sites.init(both, "--witness", minio.store_url, env=sites.witness_keys(minio))
    sites.start(a, b)
    page.daemon = a
    page.visit()
    page.wait_text("Witness s3://witness healthy", ".map")
    minio.kill()
    b.kill()  # Healthy sites call the witness only once a minute.
    page.wait_text("Witness s3://witness unhealthy", ".map")


def test_banner_never_understates_the_risk(page, daemon):
    group = daemon.configure().start().wait_settled().status()
    former, other = group["targets"]
    former["health"] = "unhealthy"
    move = {"kind": "failover", "state": "open", "store": "b", "successor": "a", "moved": group["at"],
            "lost": "unknown"}
    page.visit()
    for changes, text in [
        ({"incidents": [move]}, "Writes continue. Lost: unknown."),
        ({"incidents": [move], "mode": "sync"}, "Writes continue. Lost: unknown."),
        ({"incidents": [{**move, "state": "recent"}], "targets": [other]}, "The incident is over. Lost: unknown."),
        ({"mode": "semi_sync", "targets": [former, {**other, "state": "paused"}]}, "Writes may wait for a target."),
        ({"mode": "semi_sync", "min_sync_replicas": 2}, "Writes may wait for a target."),
        ({"mode": "sync"}, "Writes may wait for a target."),
        ({"refusal": {"why": "the disk is full"}}, "Writes are refused: the disk is full."),
        ({"primary_health": "unhealthy", "failover_hold": {"why": "paused"}},
         "Writes wait for a primary. No failover: paused."),
    ]:
        status = json.dumps({**group, **changes})
        assert page.module("banner.js", f"return m.headlineOf({status}).text") == text


def test_moves_of_the_primary_show_a_plan_and_need_confirmation(page, daemon):
    daemon.configure().start().wait_settled()
    daemon.request("POST", GROUP + "/targets/b/pause")
    page.visit()
    page.click("Switch over")
    page.select("b")
    page.click("Show the plan")
    page.wait_text("'b' is paused", "dialog [role=alert]")
    page.select("c")
    page.click("Show the plan")
    page.wait_text("Nothing is at risk.", "dialog")
    assert daemon.status()["primary"] == "a"
    page.click("Switch over to c")
    page.confirm("c is the primary now", "Close")
    daemon.request("POST", GROUP + "/targets/b/resume")
    daemon.wait_settled()
    page.click("Fail back")
    page.confirm("Fail back from c to a?", "Cancel")
    assert daemon.status()["primary"] == "c"
    page.click("Fail back")
    page.click("Fail back to a")
    page.confirm("a is the primary now", "Close")
    daemon.wait_settled()
    page.wait_text("a primary healthy", ".map")
    page.click("Fail over")
    page.select("b")
    page.click("Show the plan")
    page.confirm("a is reachable. A switchover would lose nothing.", "Fail over to b")
    page.confirm("b is the primary now", "Close")
    assert daemon.status()["primary"] == "b"


def test_failover_plan_lists_writes_at_risk(page, daemon):
    daemon.configure().start()
    page.visit()
    plan = {"from": "a", "to": "b", "lacking": 30, "exact": False,
            "recovery_point": "2020-06-15T12:00:00Z",
            "at_risk": [{"key": f"<b>{i}", "removal": i == 0} for i in range(25)]}
    fake_responses(page, "/failover", f"() => ({json.dumps(plan)})")
    page.click("Fail over")
    page.click("Show the plan")
    for part in ("b lacks 30 writes", "25 writes. <b>0 (delete)", "<b>19 and 5 more", "is unknown",
                 "Recovery point: 2020-06-1"):
        page.wait_text(part, "dialog")


# Buckets, objects and access keys.


@pytest.mark.sharded
def test_bucket_is_created_configured_and_deleted(page, gateway):
    start_s3(gateway)
    gateway.put("k", BODY)
    eventually(lambda: gateway.daemon.get_json("/api/v1/buckets/bucket")["objects"] == 1)
    page.visit("buckets")
    page.wait_text("bucket g 1 1000 B", "#buckets")
    page.click("Create bucket")
    page.fill("name", "ph" + ENTER)
    page.find("dialog [role=alert]")
    page.fill("name", "otos" + ENTER)
    page.wait_text("This folder is empty")
    rule = {"AllowedMethods": ["GET"], "AllowedOrigins": ["https://app.example"]}
    gateway.s3.put_bucket_cors(Bucket="photos", CORSConfiguration={"CORSRules": [rule]})
    gateway.s3.put_bucket_acl(Bucket="photos", ACL="public-read")
    page.click("Settings")
    page.wait_text("ACL public-read")
    page.wait_text("https://app.example")
    page.click("Remove public access 1")
    page.confirm("ACL public-read", "Remove")
    page.wait_text("Neither the bucket's policy nor its ACL allows public access.")
    page.click("Edit quota")
    page.fill("size", "1.5" + ENTER)
    page.wait_text("Maximum size 1.50 GiB")
    page.click("Enable versioning")
    page.click("Enable")
    page.wait_text("S3 versioning enabled")
    page.wait_text("photos versioned", "h1")
    assert gateway.s3.get_bucket_versioning(Bucket="photos")["Status"] == "Enabled"
    page.click("Delete bucket")
    page.click("Delete")
    page.wait_text("Deleted photos.", "#toast")
    assert [each["Name"] for each in gateway.s3.list_buckets()["Buckets"]] == ["bucket"]


def test_bucket_is_made_public_and_private_without_losing_other_statements(page, gateway):
    start_s3(gateway)
    for key in ("open/k", "closed"):
        gateway.put(key)
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject",
            "Resource": "arn:aws:s3:::bucket/*"}
    page.visit("objects", bucket="bucket", tab="settings")
    page.click("Edit policy")
    page.find("textarea").send_keys(json.dumps({"Statement": deny}))
    page.click("Save")
    page.find("#public-access summary")
    assert page.text("h1") == "bucket"
    page.click("Allow public access")
    page.fill("list", " ")
    page.fill("prefix", "open/" + ENTER)
    page.wait_text("bucket public", "h1")

    def anonymous_statuses():
        paths = ("/bucket/open/k", "/bucket?prefix=open/", "/bucket/closed", "/bucket")
        return [gateway.send("GET", path)[0] for path in paths]

    assert anonymous_statuses() == [200, 200, 403, 403]
    page.go("buckets")
    page.wait_text("bucket public g", "#buckets")
    page.go("objects", bucket="bucket", tab="settings")
    for action in ("s3:GetObject", "s3:ListBucket"):
        page.wait_text(action, "#public-access li:first-child")
        page.click("Remove public access 1")
        page.confirm(action, "Remove")
    eventually(lambda: page.text("h1") == "bucket")
    assert anonymous_statuses() == [403] * 4
    assert json.loads(gateway.s3.get_bucket_policy(Bucket="bucket")["Policy"]) == {"Statement": [deny]}


def test_rules_are_edited_without_losing_the_rules_of_other_clients(page, gateway):
    start_s3(gateway)
    s3 = gateway.s3
    page.visit("objects", bucket="bucket", tab="settings")
    page.wait_text("No lifecycle rules")
    s3.put_bucket_lifecycle_configuration(Bucket="bucket", LifecycleConfiguration={"Rules": [TAG_RULE]})
    save_form(page, "Add lifecycle rule", Days="30")
    page.confirm("Another client has changed this setting", "Cancel")
    page.wait_text("by-tag", "#lifecycle")
    assert page.count("[aria-label='Edit lifecycle rule 1']") == 0
    save_form(page, "Add lifecycle rule", ID="logs", Prefix="logs/", Days="30")
    save_form(page, "Edit lifecycle rule 2", Days="", NoncurrentDays="7")
    page.wait_text("Days until older versions expire 7", "#lifecycle")
    assert s3.get_bucket_lifecycle_configuration(Bucket="bucket")["Rules"] == [
        TAG_RULE, {"ID": "logs", "Status": "Enabled", "Filter": {"Prefix": "logs/"},
                   "NoncurrentVersionExpiration": {"NoncurrentDays": 7}}]

    save_form(page, "Add CORS rule", AllowedOrigin="https://a.example, https://b.example",
              AllowedMethod="GET, PU")
    page.wait_text("<AllowedMethod> must be", "dialog")
    page.fill("AllowedMethod", "T" + ENTER)
    page.wait_text("Methods GET, PUT", "#cors")
    assert s3.get_bucket_cors(Bucket="bucket")["CORSRules"] == [
        {"AllowedOrigins": ["https://a.example", "https://b.example"], "AllowedMethods": ["GET", "PUT"]}]
    page.click("Remove CORS rule 1")
    page.click("Remove")
    page.wait_text("No CORS rules")
    save_form(page, "Add tag", Key="team", Value="a&b")
    page.wait_text("a&b", "#tagging")
    assert s3.get_bucket_tagging(Bucket="bucket")["TagSet"] == [{"Key": "team", "Value": "a&b"}]


def test_objects_are_sorted_found_tagged_and_deleted_together(page, gateway):
    start_s3(gateway)
    gateway.s3.create_bucket(Bucket="empty")
    for key, size in (("a", 30), ("b", 4), ("c", 200), ("docs/2026/Report.txt", 1)):
        gateway.put(key, b"x" * size, Tagging="state=draft")

    def wait_names(names):
        eventually(lambda: page.text("tbody .entry") == names)

    page.visit("buckets")
    page.click("Sort by size")
    wait_names("empty bucket")
    page.find("[type=search]").send_keys("uck")
    wait_names("bucket")
    page.click("bucket")
    wait_names("a b c docs/")
    for names in ("docs/ b a c", "c a b docs/"):
        page.click("Sort by size")
        wait_names(names)
    page.click("a")
    save_form(page, "Edit tag 1", Value="final")
    page.wait_text("final", "#tags")
    assert gateway.s3.get_object_tagging(Bucket="bucket", Key="a")["TagSet"] == [
        {"Key": "state", "Value": "final"}]
    page.click("Close details")
    page.fill("deep", " ")
    page.press("/", "report")
    wait_names("docs/2026/Report.txt")
    page.visit("objects", bucket="bucket")
    for name in ("all", "b"):
        page.find(f"[aria-label='Select {name}']").send_keys(" ")
    page.click("Delete selected")
    page.confirm("Delete 3 items?", "Delete")
    wait_names("b")
    assert [each["Key"] for each in gateway.s3.list_objects(Bucket="bucket")["Contents"]] == ["b"]


def test_a_deleted_object_shows_who_changed_it(page, gateway, daemon):
    start_s3(gateway)
    gateway.put("payroll.csv", b"1")
    with raises_s3_error(403, "SignatureDoesNotMatch"):
        client_of(gateway.endpoint, secret="guessed").delete_object(Bucket="bucket", Key="payroll.csv")
    gateway.s3.delete_object(Bucket="bucket", Key="payroll.csv")
    eventually(lambda: len(daemon.get_json(f"{GROUP}/audit")["records"]) == 3)
    page.visit("objects", bucket="bucket", key="bucket/payroll.csv")
    page.wait_text("Deletes are recorded since", "#changes")
    assert re.search("DeleteObject by tester .* from 127.0.0.1 .* DeleteObject: SignatureDoesNotMatch by an unknown "
                     "client .* PutObject by tester", page.text("#changes"))
    page.check_accessibility()


def test_object_is_uploaded_located_downloaded_shared_and_rolled_back(page, gateway, daemon):
    start_s3(gateway)
    page.visit("objects", bucket="bucket")
    page.click("New folder")
    page.fill("name", "trips" + ENTER)
    page.wait_text("trips", ".breadcrumbs")
    file = daemon.home / "plan.txt"
    file.write_text("by plane")
    page.find("[type=file]").send_keys(str(file))
    page.click("plan.txt")
    page.wait_text("by plane", "#preview")
    daemon.wait_settled().request("POST", GROUP + "/targets/c/pause")
    file.write_text("by train")
    page.find("[type=file]").send_keys(str(file))
    page.confirm("Replace 1 object?", "Replace")
    page.wait_text("by train", "#preview")
    page.wait_text("a current b current c outdated", "#locations")
    page.click("Download")
    assert downloaded(page, "plan.txt") == b"by train"
    page.click(page.find("#versions .ghost").get_attribute("aria-label"))
    assert downloaded(page, "plan.txt") == b"by plane"
    page.click("Share")
    page.click("Create link")
    link = page.find("dialog [readonly]").get_property("value")
    assert link.startswith(gateway.endpoint)
    with HTTP.open(link) as response:
        assert response.read() == b"by train"
    page.click("Close")
    page.click("Restore")
    page.confirm("Restore this version?", "Restore")
    page.wait_text("by plane", "#preview")
    assert gateway.get("trips/plan.txt") == b"by plane"


@pytest.mark.parametrize("history", ["keep_versions", "s3_versioning"])
def test_deleted_folder_is_restored(page, gateway, history):
    start_s3(gateway, group=VERSIONS if history == "keep_versions" else "")
    if history == "s3_versioning":
        gateway.s3.put_bucket_versioning(Bucket="bucket",
                                         VersioningConfiguration={"Status": "Enabled"})
    keys = ["db/1", "db/2", "db/wal/3"]
    for key in (*keys, "db/rewritten", "dbx"):
        gateway.put(key, key.encode())
    page.visit("objects", bucket="bucket")
    page.click("Delete db/")
    page.confirm("You can undo the deletion", "Delete")
    page.wait_text("Deleted db/.", "#toast")
    assert [each["Key"] for each in gateway.s3.list_objects(Bucket="bucket")["Contents"]] == ["dbx"]
    gateway.put("db/rewritten", b"new")
    page.click("Deleted")
    page.click("Restore db/")
    page.select("1h")
    page.click("Show the plan")
    page.confirm("Restore 3 objects?", "Restore")
    page.wait_text("Restored 3 objects.", "#toast")
    page.wait_text("No deleted objects")
    assert [gateway.get(key).decode() for key in (*keys, "db/rewritten")] == [*keys, "new"]


def test_node_of_a_target_shows_its_local_reads_and_restores_a_folder(page, make_daemon):
    regions = Regions(make_daemon).start(group=VERSIONS + 'max_staleness = "5s"\n')
    eventually(lambda: regions.put("sgp1", "db/k", b"kept") == 200)
    eventually(lambda: regions.request("sgp1", "DELETE", "/objects/db/k")[0] == 200)
    regions.wait_healthy()
    page.daemon = regions["fra1"]
    page.visit()
    eventually(lambda: re.search(r"Round trip [\d.]+m?s Reads local", page.text("[data-store=fra1]")))
    assert "Round trip" not in page.text("[data-store=sgp1]")
    page.go("objects", tab="deleted")
    page.click("Restore db/")
    page.click("Show the plan")
    page.confirm("Restore 1 object?", "Restore")
    page.wait_text("Restored 1 object.", "#toast")
    regions.wait_healthy()
    regions["nyc3"].kill()
    page.go("objects", key="db/k")
    page.wait_text("kept", "#preview")
    page.wait_text("fra1 current nyc3 unknown sgp1 current", "#locations")


def plan_restore(page, at):
    page.run_script("arguments[0].value = arguments[1]", page.find("dialog[open] [name=at]"),
                    datetime.fromtimestamp(at).isoformat(timespec="seconds"))
    page.click("Show the plan")


def test_folder_is_restored_to_a_time(page, daemon):
    daemon.configure(group=VERSIONS).start().put("db/k", b"old")
    before = int(time.time()) + 1
    page.visit("objects", prefix="db/")
    eventually(lambda: time.time() > before + 0.1)  # The form has a resolution of one second.
    for key in ("db/k", "db/later", "other"):
        daemon.put(key, b"oops")
    page.click("Restore to a time")
    page.fill("newer", " ")
    plan_restore(page, before)
    page.wait_text("Restore 1 object and delete 1?", "dialog")
    assert daemon.request("GET", f"{GROUP}/objects/db/k") == (200, b"oops")
    page.click("Restore")
    page.wait_text("Restored 1 object and deleted 1.", "#toast")
    installed(daemon.home / "a/db/k", b"old")
    installed(daemon.home / "a/other", b"oops")
    eventually(lambda: not (daemon.home / "a/db/later").exists())


def test_restore_follows_pages_and_explains_failures(page, daemon):
    daemon.configure().start().put("k")
    page.visit("objects")
    page.click("Delete k")
    page.confirm("the deletion cannot be undone", "Cancel")
    page.click("Restore to a time")
    plan_restore(page, time.time())
    page.confirm("keep_versions", "Close")
    fake_responses(page, "/restore", """({start_after: after, dry_run: isPlan}) => ({
        next: after ? '' : 'a',
        steps: [{key: after ? 'b' : 'a', action: 'restore', version: {size: 1},
                 error: after && !isPlan ? 'the disk is full' : undefined}]})""")
    page.click("Restore to a time")
    plan_restore(page, time.time())
    page.confirm("Restore 2 objects?", "Restore")
    page.wait_text("Restored 1 object. 1 object cannot be restored: b the disk is full", "dialog")


def test_hostile_objects_and_keys_are_inert(page, gateway):
    start_s3(gateway)
    script = "<script>window.hacked = true</script>"
    objects = {
        "<img src=x onerror=hacked=1>": ("text/html", f"<h1 id=hacked>x</h1>{script}"),
        "a.svg": ("image/svg+xml", f"<svg xmlns='http://www.w3.org/2000/svg'>{script}</svg>"),
        "?#&key=%2e+\"'": ("text/plain", "special characters"),
        "..": ("text/plain", "a dot segment"),
        "\u202etxt.exe": ("text/plain", "a reversed name"),
    }
    for key, (media_type, body) in objects.items():
        gateway.put(key, body.encode(), ContentType=media_type, Metadata={"note": script})
    gateway.put("fake.png", objects["a.svg"][1].encode(), ContentType="image/svg+xml")
    gateway.put("real.gif", PIXEL)
    page.visit("objects", bucket="bucket")
    for key, (_, body) in objects.items():
        page.click(key.replace("\u202e", r"\u202e"))
        page.wait_text(body, "#preview")
        page.wait_text(f"note {script}", "#details")
        assert page.count("main :is(img, script, iframe, object, #hacked), #preview svg") == 0
    for key, width in (("fake.png", 0), ("real.gif", 1)):
        page.click(key)
        image = page.find(f"#preview img[src^='data:image/{key[-3:]};']")
        eventually(lambda: image.get_property("complete"))
        assert image.get_property("naturalWidth") == width
    page.click("Download a.svg")
    assert script.encode() in downloaded(page, "a.svg")
    assert page.run_script("return window.hacked") is None


def test_large_bucket_is_browsed_one_page_at_a_time(page, gateway, daemon, pytestconfig):
    """Run with --console-objects=1000000 and an optimised build for the full size."""
    total = pytestconfig.getoption("console_objects")
    folder = daemon.home / "dir/logs"
    folder.mkdir(parents=True)
    for i in range(total):
        # Hard links are the cheapest real files. A file system limits the links per inode.
        if i % 10_000 == 0:
            (original := folder / f"{i:07}").write_text("x")
        else:
            os.link(original, folder / f"{i:07}")
    del gateway.stores["dir2"]
    gateway.configure(group="")
    assert daemon.start().request("POST", GROUP + "/targets/rocks/pause")[0] == 204
    eventually(lambda: daemon.get_json(GROUP + "/usage")["objects"] == total,
               timeout=DEFAULT_TIMEOUT + total / 500)
    page.visit("buckets")
    page.wait_text(f"bucket g {total:,}", "#buckets")
    page.click("bucket")
    page.click("logs/")
    for button, first in (("Next", 100), ("Next", 200), ("Previous", 100)):
        page.click(button)
        page.wait_text(f"{first:07}", "tbody tr:first-child")
        assert page.count("tbody tr") == 100
    last = f"{total - 1:07}"
    page.press("/", last)
    page.click(last)
    page.wait_text("dir current", "#locations")
    sizes = page.run_script("return performance.getEntriesByType('resource')"
                            ".filter((e) => e.name.includes('/objects?')).map((e) => e.transferSize)")
    assert 0 < sum(sizes) < 500_000
    page.visit("objects", bucket="bucket", prefix="logs/")
    page.click("Sort by name")
    sorted_count = min(total, 20_000)
    page.wait_text(f"{sorted_count - 1:07}", "tbody tr:first-child")
    page.click("Next")
    page.wait_text(f"{sorted_count - 101:07}", "tbody tr:first-child")
    assert ("too large to sort" in page.text()) == (total > sorted_count)


def test_access_key_is_created_changed_and_revoked(page, gateway):
    start_s3(gateway)
    page.visit("keys")
    page.wait_text("tester * read list write delete config file", "#keys")
    page.click("Create key")
    page.fill("name", "app")
    page.fill("pattern", "bucket/out/" + ENTER)
    secret = page.find(".copyable + .copyable input").get_property("value")
    page.click("Close")
    client = client_of(gateway.endpoint, "app", secret)

    def write():
        client.put_object(Bucket="bucket", Key="in/k", Body=b"")

    page.click("Add rights to app")
    page.fill("write", " ")
    page.fill("pattern", "bucket/in/" + ENTER)
    page.wait_text("bucket/in/ read list write", "#keys")
    write()
    page.click("Remove bucket/in/ from app")
    page.click("Remove")
    eventually(lambda: "bucket/in/" not in page.text("#keys"))
    with raises_s3_error(403, "AccessDenied"):
        write()
    page.click("Revoke app")
    page.click("Revoke")
    page.wait_text("Revoked app.", "#toast")
    with raises_s3_error(403, "InvalidAccessKeyId"):
        write()


# Review and jobs.


def test_conflict_is_restored_and_dropped(page, daemon):
    make_conflict(daemon.configure(group=MANUAL).start())
    page.visit("review")
    page.click("Restore k at a")  # The primary lists the items of all stores.
    page.click("Restore")
    page.wait_text("Restored k.", "#toast")
    installed(daemon.home / "a/k", b"theirs")
    page.click("Drop k at a")
    page.confirm("deleted permanently", "Drop")
    page.wait_text("Nothing needs review")
    assert review_keys(daemon, "conflict") == []


def test_dead_letters_are_not_hidden_by_many_conflicts_and_are_retried(page, daemon):
    daemon.configure(group=MANUAL).start().wait_settled()
    for i in range(101):
        (daemon.home / "b" / f"k{i:03}").write_text("theirs")
        daemon.put(f"k{i:03}", BODY)
    eventually(lambda: daemon.status()["conflicts"] == 101)
    for key in ("one", "two"):
        make_dead_letter(daemon, key)
    page.visit("review")
    page.wait_text("Showing the first 100 of each kind.")
    assert page.count("tbody tr") == 102
    page.select("dead_letter")
    eventually(lambda: page.count("tbody tr") == 2)
    page.click("Retry all")
    page.wait_text("Delivered 0 of 2.", "#toast")
    page.click("Retry one at b")
    page.confirm("The action failed", "Close")
    shutil.rmtree(daemon.home / "b/one")
    # The daemon's own retry can come first and remove the button.
    page.run_script("document.querySelector('[aria-label^=\"Retry one\"]')?.click()")
    eventually(lambda: page.count("tbody tr") == 1)
    installed(daemon.home / "b/one", BODY)


def test_held_deletions_are_restored_or_applied(page, daemon):
    daemon.configure(
        group='detect_changes = "webhook"\nmax_deletes_per_hour = 1\n').start()
    for key in "uvwxyz":  # Each of up to four shards lets one delete pass.
        daemon.put(key, BODY)
    daemon.wait_settled()
    for key in "uvwxyz":
        (daemon.home / "a" / key).unlink()
    daemon.request("POST", GROUP + "/jobs", {"kind": "sync"})
    eventually(lambda: len(review_keys(daemon, "removal")) >= 2)
    kept, dropped = review_keys(daemon, "removal")[:2]
    page.visit("review")
    page.click(f"Restore {kept} at a")
    page.wait_text(f"Restored {kept}.", "#toast")
    installed(daemon.home / "a" / kept, BODY)
    page.click(f"Drop {dropped} at a")
    page.confirm("deleted in the other regions", "Drop")
    eventually(lambda: not (daemon.home / "b" / dropped).exists())


def test_jobs_find_and_repair_a_difference(page, daemon):
    daemon.configure().start().wait_settled()
    (daemon.home / "a/k").write_text("written directly")
    page.visit("jobs")
    page.click("Verify")
    page.click("Start")
    page.wait_text("Verify b found problems 1 missing", "#jobs")
    page.click("Findings")
    page.confirm("k missing", "Close")
    page.click("Overview")
    page.wait_text("b differs from the primary", "#attention")
    page.click("Fail over")
    page.select("b")
    page.click("Show the plan")
    page.confirm("At risk: 1 object that differed at b", "Cancel")
    page.click("Jobs")
    page.click("Repair")
    page.click("Start")
    page.wait_text("Repair b succeeded", "#jobs")


# Login, accessibility and lost connections.

LONG_KEY = "bucket/" + "a-long-key" * 12


def fill_every_page(gateway, **options):
    start_s3(gateway, group=MANUAL + VERSIONS, **options)
    daemon = gateway.daemon
    gateway.put("first")
    make_conflict(daemon, LONG_KEY)
    daemon.put(LONG_KEY, BODY)
    gateway.put("gone")
    gateway.s3.delete_object(Bucket="bucket", Key="gone")
    gateway.s3.put_bucket_acl(Bucket="bucket", ACL="public-read")
    gateway.s3.put_bucket_lifecycle_configuration(Bucket="bucket",
                                                  LifecycleConfiguration={"Rules": [TAG_RULE]})
    daemon.request("POST", "/api/v1/keys", {"name": "app"})
    daemon.request("POST", GROUP + "/jobs", {"kind": "verify", "target": "b"})


def every_page(page):
    """Shows each view of fill_every_page(), and yields once the view has loaded."""
    for name, parameters, text in [
        ("overview", {}, "Needs attention"),
        ("buckets", {}, "Browse a whole group"),
        ("objects", {"bucket": "bucket", "key": LONG_KEY}, "ETag"),
        ("objects", {"bucket": "bucket", "tab": "deleted"}, "gone"),
        ("objects", {"bucket": "bucket", "tab": "settings"}, "Object lock"),
        ("keys", {}, "config file"),
        ("activity", {}, "Target healthy"),
        ("review", {}, f"conflict {LONG_KEY}"),
        ("jobs", {}, "Verify b"),
    ]:
        page.go(name, **parameters)
        page.wait_text(text)
        eventually(lambda: page.count(".loading") == 0)
        yield name


def test_read_only_role_sees_every_page_and_can_change_nothing(page, gateway, daemon):
    daemon.token = "the-operate-token"
    fill_every_page(gateway, api=f'read_token = "the-reading-token"\noperate_token = "{daemon.token}"\n')
    page.load()
    page.fill("token", "wrong" + ENTER)
    page.wait_text("The daemon rejected this token.")
    page.press("the-reading-token", ENTER)
    page.wait_text("Read-only", "#session")
    for name in every_page(page):
        verbs = page.run_script("return [...document.querySelectorAll('main button')]"
                                ".map((e) => (e.ariaLabel ?? e.innerText).split(' ')[0])")
        assert set(verbs) <= {"Download", "Refresh", "Close", "Findings", "Show", "Sort", "Copy"}, name
        assert "Cannot load" not in page.text(), name
    assert page.module("api.js", "return m.remove(m.api`/keys/app`).catch((e) => e.status)") == 403
    page.browser.refresh()
    page.click("Log out")
    stored = page.run_script("return [sessionStorage.length, localStorage.length, document.cookie]")
    assert stored == [0, 0, ""]
    page.fill("token", daemon.token + ENTER)
    page.wait_text("Operator", "#session")


def test_every_page_is_legible_in_both_themes_and_fits_a_phone(page, gateway):
    fill_every_page(gateway)
    page.visit()
    for width, scheme in ((1280, "light"), (360, "dark")):
        page.emulate(width, 740, scheme)
        page.find(f"html[data-theme={scheme}]")
        for _ in every_page(page):
            eventually(page.check_accessibility)
    page.click("Switch theme")
    page.browser.refresh()
    page.find("html[data-theme=light]")


def test_object_is_found_and_deleted_with_the_keyboard_alone(page, gateway):
    start_s3(gateway)
    for key in ("docs/a", "docs/b"):
        gateway.put(key, b"content")
    page.visit()

    def activate(name, text, selector):
        page.tab_to(name)
        page.press(ENTER)
        page.wait_text(text, selector)

    activate("Buckets", "bucket", "#buckets")
    activate("bucket", "docs/", "#listing")
    activate("docs/", "b 7 B", "#listing")
    page.press("/", "b")
    eventually(lambda: page.count("tbody tr") == 1)
    activate("b", "content", "#preview")
    page.press(ESCAPE)
    eventually(lambda: page.count("#details") == 0 and page.focused() == "b")
    activate("Delete b", "Delete b?", "dialog")
    page.press(ESCAPE)
    eventually(lambda: page.focused() == "Delete b" and page.count("[aria-busy=true]") == 0)
    page.press(ENTER)
    page.wait_text("Delete b?", "dialog")
    activate("Delete", "Deleted b.", "#toast")


def test_dead_or_hung_daemon_is_reported_and_the_page_recovers(page, daemon):
    daemon.configure().start()
    page.visit()
    page.wait_text("All is well.")
    daemon.kill()
    page.wait_text("The current status is unknown.", "#banners")
    assert "All is well." not in page.text() and page.count("main button") == 0
    daemon.start()
    page.wait_text("All is well.")
    with daemon.frozen():
        page.wait_text("the request timed out", "#banners")
    page.wait_text("All is well.")


def test_formatting(page, daemon):
    daemon.configure().start()
    page.visit()
    expected = {
        "duration(null)": "unknown", "duration(0)": "0", "duration(0.2)": "1ms",
        "duration(3450)": "3.4s", "duration(62e3)": "1m 02s", "duration(3720e3)": "1h 02m",
        "duration(200 * 3600e3)": "8d 08h", "bytes(1023)": "1023 B", "bytes(1340)": "1.31 KiB",
        "count(1234567)": "1,234,567", "plural(1, 'key')": "1 key", "plural(0, 'key')": "0 keys",
    }
    assert {call: page.module("format.js", f"return m.{call}") for call in expected} == expected


def test_set_aside_writes_are_restored_by_folder(page, daemon):
    daemon.configure(stores={name: f"file://{daemon.home / name}" for name in "ab"})
    daemon.start()
    with lost_in_a_failover(daemon):
        for key in ("photos/may/1", "photos/may/2", "photos/june/1"):
            daemon.put(key)
    page.visit("review")
    page.click("photos/")
    page.click("Restore all in photos/may/")
    page.confirm("Restore 2 writes?", "Restore")
    eventually(lambda: review_keys(daemon, "set_aside") == ["photos/june/1"])
    installed(daemon.home / "b/photos/may/2")
