"""An OTLP/HTTP receiver that decodes spans with OpenTelemetry's own generated classes."""
import http.server
import json
import subprocess
import threading

import pytest

from support.tools import find_tool

# Runs in the interpreter that has opentelemetry-proto. Fails for a field that the schema lacks.
_DECODER = """
import json, sys
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

def values(attributes):
    return {each.key: getattr(each.value, each.value.WhichOneof("value")) for each in attributes}

message = ExportTraceServiceRequest.FromString(sys.stdin.buffer.read())
size = message.ByteSize()
message.DiscardUnknownFields()
assert message.ByteSize() == size, "the message has unknown fields"
json.dump([{"trace": span.trace_id.hex(), "id": span.span_id.hex(), "parent": span.parent_span_id.hex(),
            "name": span.name, "start": span.start_time_unix_nano, "end": span.end_time_unix_nano,
            "status": span.status.code, **values(part.resource.attributes), **values(span.attributes)}
           for part in message.resource_spans for scope in part.scope_spans for span in scope.spans],
          sys.stdout)
"""


def opentelemetry_python():
    """Returns the interpreter that has OpenTelemetry's SDK. Skips the test if there is none."""
    return find_tool("python", folder="opentelemetry") or pytest.skip(
        "OpenTelemetry is missing: run scripts/setup")


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.is_awake.wait()
        is_otlp = (self.path, self.headers["Content-Type"]) == ("/v1/traces", "application/x-protobuf")
        status, answer = self.server.response if is_otlp else (404, b"")
        self.server.headers = self.headers
        if status == 200:
            self.server.messages.append(body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):
        pass


class Collector(http.server.ThreadingHTTPServer):
    """Serves within a `with` block. Sends `response`, but hangs while `is_awake` is clear."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.messages, self.response = [], (200, b"")
        self.headers = None  # Those of the last request.
        self.is_awake = threading.Event()
        self.is_awake.set()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_):
        self.is_awake.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Ignores the connections of a killed daemon."""

    def spans(self):
        """Returns a dict for each span, with the attributes of the span and of its resource."""
        # Concatenated messages decode as their union.
        return json.loads(subprocess.run([opentelemetry_python(), "-c", _DECODER], check=True,
                                         input=b"".join(self.messages), stdout=subprocess.PIPE).stdout)
