"""The stages of requests: the log of slow requests, `godwit trace`, and the export of spans."""
import concurrent.futures
import contextlib
import json
import re
import shlex
import signal
import subprocess

import pytest

from support.collector import Collector, opentelemetry_python
from support.gateway import Gateway, raises_s3_error
from support.pages import all_commands_of
from support.programs import run
from support.sites import MAIN, client_at, init, place, start, wait_in_sync
from support.wait import eventually

GUIDE = "docs/guides/tracing.md"
# Exports one span as an application would, and prints its traceparent.
CLIENT = """
import sys
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.propagate import inject
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor

provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter(sys.argv[1] + "/v1/traces")))
with provider.get_tracer("test").start_as_current_span("upload"):
    inject(headers := {})
    print(headers["traceparent"])
"""


@pytest.fixture
def collector():
    with Collector() as server:
        yield server


@pytest.fixture
def two_sites(make_daemon):
    """Returns a function that starts the sites a and b, with `trace` as their section [trace]."""
    def two_sites(mode, trace=""):
        sites = place(make_daemon("a"), make_daemon("b"))
        init(sites, "--mode", mode)
        with (sites[0].home / "godwit.toml").open("a") as config:
            config.write(f"\n[trace]\n{trace}")
        start(*sites)
        eventually(lambda: sites[0].request("PUT", f"{MAIN}/objects/docs/first", b"")[0] == 200)
        if mode != "async":
            wait_in_sync(sites)
        return sites

    return two_sites


@contextlib.contextmanager
def tracing(daemon, *arguments):
    """Yields the process of `godwit trace`, once the daemon has accepted it."""
    with daemon.godwit.background("trace", "--api", daemon.url, *arguments,
                                  stderr=subprocess.PIPE) as process:
        assert "until Ctrl-C" in process.stderr.readline()
        yield process


def with_traceparent(s3, traceparent):
    s3.meta.events.register("before-sign.s3.*",
                            lambda request, **_: request.headers.add_header("traceparent", traceparent))
    return s3


def metric(daemon, name):
    return float(re.search(rf"(?m)^{re.escape(name)} (.*)", daemon.request("GET", "/metrics")[1].decode())[1])


@pytest.mark.quick
def test_the_log_names_the_store_that_a_slow_request_waited_for(two_sites):
    a, b = two_sites("semi_sync", 'slow_request = "0"\n')
    config = a.home / "godwit.toml"
    config.write_text(config.read_text().replace('slow_request = "0"\n', ""))
    assert "applied        trace.slow_request" in a.godwit("config", "reload", "--node", "a").stdout

    def explains_a_slow_put():
        with concurrent.futures.ThreadPoolExecutor() as pool, b.frozen():
            put = pool.submit(client_at(a).put_object, Bucket="docs", Key="slow", Body=b"x")
            concurrent.futures.wait([put], timeout=2)
            b.send_signal(signal.SIGCONT)
            request = put.result()["ResponseMetadata"]["RequestId"]
        [line] = eventually(lambda: [line for line in a.log().splitlines() if request in line], timeout=5)
        assert re.search(r"warning slow request .*operation=PutObject bucket=docs key=slow ms=\d+ "
                         r'waited_for="target b" stages="admission .*store a (put|append) ', line), line
        return True

    eventually(explains_a_slow_put)  # On a busy machine, another stage can take even longer.


@pytest.mark.sharded
def test_trace_shows_the_requests_that_match_its_filters(daemon):
    gateway = Gateway(daemon).start(extra='[trace]\nslow_request = "1h"\n')
    with (tracing(daemon, "--json", "--count", "3", "bucket/a/") as some,
          tracing(daemon, "--failed", "--slow", "--count", "1") as failed,
          tracing(daemon, "--stages", "--count", "1") as first,
          tracing(daemon, "--slower-than", "1h") as none):
        put = gateway.put("a/1", b"four")["ResponseMetadata"]["RequestId"]
        gateway.put("b/1")
        assert gateway.get("a/1")
        with raises_s3_error(404, "NoSuchKey"):
            gateway.get("a/2")
        written, read, missed = map(json.loads, some.stdout)
        assert re.fullmatch(r".*Z  \w+  GetObject bucket/a/2  NoSuchKey  [\d.]+ ms.*\n", failed.stdout.read())
        assert re.search(rf"(?s){put}  PutObject bucket/a/1  ok .*\n    at .* ms  target rocks\n", first.stdout.read())
        assert [some.wait(), failed.wait(), first.wait()] == [0, 0, 0]
        daemon.stop()
        assert (none.stdout.read(), none.wait()) == ("", 4)

    def stages(request):
        return {" ".join(filter(None, map(stage.get, ("kind", "store", "operation")))) for stage in request["stages"]}

    assert (written["request_id"], written["bytes"], written["status"]) == (put, 4, 200)
    # A small body is appended together with its entry.
    assert stages(written) >= {"admission", "client", "commit", "target rocks", f"store {gateway.primary} append"}
    assert all(0 <= stage["start_ms"] <= stage["start_ms"] + stage["duration_ms"] <= written["duration_ms"] + 0.01
               for stage in written["stages"])
    assert f"store {gateway.primary} read" in stages(read)  # A body in memory needs no get.
    assert (missed["error"], missed["fault"]) == ("NoSuchKey", False)


def test_the_commands_of_the_guide_work(daemon):
    daemon.configure().start()
    for command in all_commands_of(GUIDE):
        with tracing(daemon, *shlex.split(command)[2:]):
            pass


@pytest.mark.tools
@pytest.mark.parametrize("mode, conditions, expected", [
    # The group forwards a plain write, whose commit waits for the target.
    ("semi_sync", {}, {("a", "forwarded put"), ("a", "commit"), ("a", "target b")}),
    # The gateway forwards a conditional write.
    ("async", {"If-None-Match": "*"}, {("a", "PutObject")})])
def test_one_trace_spans_the_client_and_both_nodes(two_sites, collector, mode, conditions, expected):
    traceparent = run(opentelemetry_python(), "-c", CLIENT, collector.url, env={}).strip()
    _, b = two_sites(mode, f'otlp_endpoint = "{collector.url}"\nsample_one_in = 0\nslow_request = "0"\n')
    eventually(lambda: client_at(b).head_object(Bucket="docs", Key="first"), ignoring=[Exception])
    s3 = with_traceparent(client_at(b), traceparent)
    for name, value in conditions.items():
        s3.meta.events.register("before-sign.s3.*", lambda request, **_: request.headers.add_header(name, value))
    request = s3.put_object(Bucket="docs", Key="traced", Body=b"x")["ResponseMetadata"]["RequestId"]

    def whole_trace():
        spans = [span for span in collector.spans() if span["trace"] == traceparent.split("-")[1]]
        assert {(span.get("service.instance.id"), span["name"]) for span in spans if span["parent"]} >= expected | {
            ("b", "PutObject"), ("b", "admission"), ("b", "forward a"), ("a", "store a append")}
        return spans

    spans = eventually(whole_trace, interval=0.5)
    by_id = {span["id"]: span for span in spans}
    [root] = [span for span in spans if not span["parent"]]
    assert len(by_id) == len(spans) and root["name"] == "upload"
    for span in spans:
        assert span is root or root["start"] <= span["start"] <= span["end"] and span["parent"] in by_id
    served = [span for span in spans if span["name"] in ("PutObject", "forwarded put")]
    assert {span["godwit.request_id"] for span in served} == {request}
    assert all(span["trace"] == root["trace"] or span["status"] == 2 for span in collector.spans()
               if "godwit.request_id" in span), "only sampled requests and server errors are exported"


def test_a_failing_collector_is_reported_and_delays_no_request(daemon, collector):
    daemon.configure(extra=f'[trace]\notlp_endpoint = "{collector.url}"\nsample_one_in = 1\n'
                           'otlp_headers = "Authorization=Basic%20c2VjcmV0, X-Tenant=t"\n').start()

    def problems():
        return [each["message"] for each in daemon.status()["attention"] if each["kind"] == "span_export"]

    collector.is_awake.clear()
    with contextlib.closing(daemon.connect()) as connection:
        for _ in range(2400):  # More than a batch and the queue.
            connection.request("HEAD", "/api/v1/groups/g/objects/absent")
            response = connection.getresponse()
            assert (response.status, response.read()) == (404, b"")
    assert metric(daemon, "godwit_traces_dropped_total") > 0

    collector.response = (503, b"")
    collector.is_awake.set()
    assert "cannot export spans" in eventually(problems)[0]
    collector.response = (200, b"")
    eventually(lambda: metric(daemon, "godwit_traces_exported_total")
               + metric(daemon, "godwit_traces_dropped_total") == 2400)
    assert problems() == [] and metric(daemon, "godwit_traces_exported_total") > 2048
    assert (collector.headers["Authorization"], collector.headers["X-Tenant"]) == ("Basic c2VjcmV0", "t")

    collector.response = (200, b"\x0a\x09\x08\x02\x12\x05quota")  # A partial success.
    daemon.put("k")
    assert "rejected 2 spans: quota" in eventually(problems)[0]
    assert "c2VjcmV0" not in daemon.log()


@pytest.mark.parametrize("line", ['otlp_endpoint = "localhost:4318"', 'otlp_headers = "Bearer hush"',
                                  'otlp_headers = "A=hush%0d%0aB: c"', 'slow_request = 1'])
def test_a_wrong_setting_is_refused_without_its_secret(daemon, line):
    error = daemon.configure(extra=f"[trace]\n{line}\n").godwit("config", "check", expect=2).stderr
    assert line.split()[0] in error and "hush" not in error
