"""Shows where the time of each read and write goes.

    godwit.tracing.set_observer(lambda request: print(request.duration, request.waited_for))

If the program uses OpenTelemetry, a call inside a sampled span adds its own span and its stages to
that trace, and daemons continue the trace. This needs no setting.
"""

from __future__ import annotations

import importlib
import json
import logging
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any

from . import _native

__all__ = ["RequestTrace", "Stage", "set_observer"]


@dataclass(frozen=True)
class Stage:
    """A period in which a request waits for one thing. Stages can overlap. Times are in seconds."""

    kind: str  # such as "store", "commit" or "target"; see the guide on slow requests
    store: str  # "" if the stage concerns no store
    operation: str  # of the store, such as "put"
    start: float  # since the start of the request
    duration: float  # the sum of all `calls`
    calls: int
    error: str  # "" if there was no error

    def __str__(self) -> str:
        return " ".join(filter(None, (self.kind, self.store, self.operation)))


@dataclass(frozen=True)
class RequestTrace:
    """A request that has ended, with its stages. Unknown fields are empty."""

    operation: str  # "put", "get", "head", "remove" or "list"; "copy" or "background" without a caller
    group: str
    key: str
    time: datetime  # when the request began
    duration: float  # in seconds
    error: str  # a code such as "not_found"
    slow: bool
    waited_for: str  # the stage that explains most of `duration`, such as "target west"
    trace_id: str
    stages: tuple[Stage, ...]


_observer: Callable[[RequestTrace], object] | None = None


def set_observer(observer: Callable[[RequestTrace], object] | None) -> None:
    """Passes each request of this process's replicated stores to `observer`. None ends that.

    The observer runs on a store's callback thread, possibly after the call has returned. Its
    exceptions go to `sys.unraisablehook`. If it falls 10,000 requests behind, further requests are
    omitted, and the logger "godwit" reports their number. Thread-safe.
    """
    global _observer
    if observer is not None and not callable(observer):
        raise TypeError(f"the observer must be callable or None, not {type(observer).__name__}")
    _observer = observer
    _native.set_observed(observer is not None)


def _traceparent() -> str:
    """Returns the W3C traceparent of the current span. The native module has seen OpenTelemetry."""
    current = getattr(sys.modules["opentelemetry.trace"], "get_current_span", None)
    span = current().get_span_context() if current else None  # the import may be in progress
    if span is None or not span.is_valid:
        return ""
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags & 1:02x}"


def _report(text: str, start_ns: int, dropped: int) -> None:
    """Receives a request from the native module, in the format of `godwit trace --json`."""
    if dropped:
        logging.getLogger("godwit").warning("the observer is too slow, and has missed %d requests", dropped)
    fields = json.loads(text)
    request = RequestTrace(
        **{name: fields.get(name, "") for name in ("operation", "group", "key", "error", "waited_for", "trace_id")},
        time=datetime.fromtimestamp(start_ns / 1e9, timezone.utc),
        duration=fields["duration_ms"] / 1000,
        slow=fields["slow"],
        stages=tuple(map(_stage_of, fields["stages"])),
    )
    # The owner of a data_dir also sees the requests of other processes.
    if fields.get("traceparent", "").endswith("-01") and "opentelemetry.trace" in sys.modules:
        _add_spans(request, fields["traceparent"], start_ns, fields["fault"])
    if observer := _observer:
        observer(request)


def _stage_of(fields: dict[str, Any]) -> Stage:
    return Stage(
        **{name: fields.get(name, "") for name in ("kind", "store", "operation", "error")},
        start=fields["start_ms"] / 1000,
        duration=fields["duration_ms"] / 1000,
        calls=fields["calls"],
    )


def _add_spans(request: RequestTrace, traceparent: str, start_ns: int, is_fault: bool) -> None:
    trace = importlib.import_module("opentelemetry.trace")
    w3c = importlib.import_module("opentelemetry.trace.propagation.tracecontext")
    tracer = trace.get_tracer("godwit")

    def after(seconds: float) -> int:
        return start_ns + round(seconds * 1e9)

    def known(attributes: dict[str, str]) -> dict[str, str]:
        return {name: value for name, value in attributes.items() if value}

    span = tracer.start_span(
        f"godwit {request.operation}",
        context=w3c.TraceContextTextMapPropagator().extract({"traceparent": traceparent}),
        start_time=start_ns,
        attributes=known({"godwit.group": request.group, "godwit.key": request.key,
                          "godwit.waited_for": request.waited_for, "error.type": request.error}),
    )
    if is_fault:
        span.set_status(trace.Status(trace.StatusCode.ERROR, request.error))
    for stage in request.stages:
        tracer.start_span(
            str(stage),
            context=trace.set_span_in_context(span),
            start_time=after(stage.start),
            attributes=known({"godwit.stage": stage.kind, "godwit.store": stage.store, "error.type": stage.error}),
        ).end(after(stage.start + stage.duration))
    span.end(after(request.duration))
