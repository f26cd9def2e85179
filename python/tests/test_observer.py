"""The observer of requests, and the spans in the caller's OpenTelemetry trace."""

import glob
import json
import os

import pytest
from helpers import run_python

from support.collector import opentelemetry_python
from support.wait import eventually


@pytest.fixture
def observed():
    from godwit.tracing import set_observer

    requests = []
    set_observer(requests.append)
    yield requests
    set_observer(None)


def test_the_observer_receives_each_request_with_its_stages(home, observed):
    import godwit

    with godwit.open(f"{home}/a", {"west": f"{home}/b"}, mode="sync") as store:
        store.save(b"1", id="k")
        assert not store.exists("absent")
    eventually(lambda: any(request.key.startswith("absent") for request in observed))
    [put] = [request for request in observed if request.operation == "put"]
    assert {"store primary append", "commit", "target west"} <= set(map(str, put.stages))
    assert all(0 <= stage.duration <= put.duration for stage in put.stages)
    assert (put.error, observed[-1].error) == ("", "not_found")


@pytest.mark.tools
def test_calls_join_the_callers_opentelemetry_trace(home):
    [packages] = glob.glob(os.path.dirname(opentelemetry_python()) + "/../lib/python3.??/site-packages")
    done = run_python(f"import sys; sys.path.insert(0, {packages!r})", """
        import asyncio, json, godwit
        from opentelemetry import trace
        from opentelemetry.sdk.trace import TracerProvider
        from opentelemetry.sdk.trace.export import SimpleSpanProcessor
        from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

        provider, exporter = TracerProvider(), InMemorySpanExporter()
        provider.add_span_processor(SimpleSpanProcessor(exporter))
        trace.set_tracer_provider(provider)
        with godwit.open("a", {"west": "b"}) as store:
            store.save(b"0", id="outside")
            with trace.get_tracer("test").start_as_current_span("job"):
                store.save(b"1", id="k")
                asyncio.run(store.get_async("k"))
        spans = exporter.get_finished_spans()
        names = {span.context.span_id: span.name for span in spans}
        assert len({span.context.trace_id for span in spans}) == 1
        print(json.dumps([[names[span.parent.span_id], span.name] for span in spans if span.parent]))
        """, cwd=home)
    assert done.returncode == 0, done.stderr
    edges = list(map(tuple, json.loads(done.stdout)))
    assert sorted(child for parent, child in edges if parent == "job") == ["godwit get", "godwit put"]
    assert ("godwit put", "store primary append") in edges
