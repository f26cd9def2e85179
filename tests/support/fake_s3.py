"""An S3 endpoint that injects faults, in front of in-memory buckets or a real S3 service.

    with FakeS3() as s3:                      # or FakeS3(upstream=endpoint)
        s3.rules.append(lambda request: request.method == "PUT" and refuse(503, "SlowDown"))
        ...  # use s3.url() or s3.endpoint

A *rule* takes a Request and returns a fault, or a false value to leave the request alone. The first
rule that returns a fault wins. A *fault* takes a function that executes the request, and returns
the Response to send, or None to close the connection. This module defines the common faults.
"""
import collections
import contextlib
import dataclasses
import email.utils
import http.client
import http.server
import socket
import sys
import threading
import time
import urllib.parse

from support.memory_s3 import MemoryS3, Request, Response, error

CHUNK_SIZE = 50_000

# The environment for a daemon whose S3 stores are all in-memory FakeS3 servers.
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret",
               "AWS_REGION": "us-east-1", "AWS_CA_BUNDLE": None}


def refuse(status, code, *, clock_offset=0):
    """Returns a fault that responds with an S3 error and does not execute the request.

    The Date header of the response is `clock_offset` seconds ahead.
    """
    def fault(_execute):
        response = error(status, code)
        response.headers["Date"] = email.utils.formatdate(time.time() + clock_offset, usegmt=True)
        return response
    return fault


def fail_after_executing(status, code):
    """Returns a fault that executes the request and then responds with an S3 error."""
    def fault(execute):
        execute()
        return error(status, code)
    return fault


def drop_request(_execute):
    """Closes the connection and does not execute the request."""


def drop_response(execute):
    """Executes the request and closes the connection without a response."""
    execute()


def execute_late(seconds):
    """Returns a fault that closes the connection and executes the request `seconds` later."""
    def fault(execute):
        timer = threading.Timer(seconds, execute)
        timer.daemon = True
        timer.start()
    return fault


def hold_until(event, then=lambda execute: execute()):
    """Returns a fault that waits for a threading.Event, then executes the request or `then`."""
    def fault(execute):
        event.wait()
        return then(execute)
    return fault


def truncate_body(size):
    """Returns a fault that closes the connection after `size` bytes of the response body."""
    return lambda execute: dataclasses.replace(execute(), truncate_at=size)


def flip_bit(execute):
    """Changes one bit of the response body."""
    response = execute()
    if response.body:
        response.body = response.body[:-1] + bytes([response.body[-1] ^ 1])
    return response


def malformed_xml(execute):
    """Sends the first half of the response body, with a matching Content-Length."""
    response = execute()
    response.body = response.body[:len(response.body) // 2]
    return response


class RateLimit:
    """A rule that accepts `rate` requests in any second, and refuses the rest with SlowDown."""

    def __init__(self, rate):
        self.accepted = self.refused = 0
        self._latest, self._lock = collections.deque(maxlen=rate), threading.Lock()

    def __call__(self, _request):
        with self._lock:
            now = time.monotonic()
            if len(self._latest) == self._latest.maxlen and now - self._latest[0] < 1:
                self.refused += 1
                return refuse(503, "SlowDown")
            self.accepted += 1
            self._latest.append(now)
            return None


class FakeS3:
    """An HTTP server on a loopback port that applies `rules` to each S3 request.

    Without `upstream`, the server executes requests on `memory` (a MemoryS3), which starts with one
    empty bucket named "bucket" and accepts any credentials. With `upstream`, the server forwards
    requests to that endpoint with the Host header that the client signed. `tls` is a server-side
    ssl.SSLContext.

    Attributes:
        rules: the list of rules, which a test may change at any time.
        requests: all requests received so far, without their bodies.
        bytes_per_second: if set, limits the speed of each connection.
    """

    def __init__(self, upstream=None, *, tls=None):
        self.rules = []
        self.requests = []
        self.bytes_per_second = None
        self.memory = None if upstream else MemoryS3(["bucket"])
        self._upstream = upstream and urllib.parse.urlsplit(upstream)
        self._lock = threading.Lock()
        self._server = _Server(self, tls)
        self.port = self._server.server_address[1]
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self._thread = threading.Thread(target=self._server.serve_forever, daemon=True)
        self._thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def url(self, bucket="bucket", key=""):
        """Returns the godwit URL of a bucket, a prefix or an object."""
        return f"s3://{bucket}/{key}?endpoint={self.endpoint}"

    def close(self):
        """Stops the server and closes all connections."""
        self._server.stop()
        self._thread.join()
        self._server.server_close()

    def respond(self, request):
        """Returns the response to a request, or None if the connection is to be closed."""
        def execute():
            return self._forward(request) if self._upstream else self.memory.execute(request)

        with self._lock:
            request.number = len(self.requests) + 1
            self.requests.append(dataclasses.replace(request, body=b""))
        for rule in list(self.rules):
            if fault := rule(request):
                return fault(execute)
        return execute()

    def _forward(self, request):
        connection = http.client.HTTPConnection(self._upstream.hostname, self._upstream.port)
        with contextlib.closing(connection):
            connection.putrequest(request.method, request.path, skip_host=True,
                                  skip_accept_encoding=True)
            for name, value in request.headers.items():
                if name not in ("connection", "expect"):
                    connection.putheader(name, value)
            connection.endheaders(request.body)
            response = connection.getresponse()
            ignored = {"connection", "transfer-encoding"}
            if request.method != "HEAD":
                ignored.add("content-length")
            headers = {name.title() if name.lower() == "content-length" else name: value
                       for name, value in response.getheaders() if name.lower() not in ignored}
            return Response(response.status, headers, response.read())


class _Server(http.server.ThreadingHTTPServer):
    request_queue_size = 1024

    def __init__(self, s3, tls):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.s3 = s3
        self.connections = set()
        self.is_stopped = False
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True,
                                          do_handshake_on_connect=False)

    def serve_forever(self, poll_interval=None):
        """Unlike the base class, notices stop() without polling."""
        while not self.is_stopped:
            self.handle_request()

    def stop(self):
        self.is_stopped = True
        for each in (self.socket, *self.connections.copy()):
            with contextlib.suppress(OSError):
                socket.socket.shutdown(each, socket.SHUT_RDWR)  # The TCP socket, even under TLS.

    def process_request(self, request, client_address):
        self.connections.add(request)
        super().process_request(request, client_address)

    def close_request(self, request):
        self.connections.discard(request)
        super().close_request(request)

    def handle_error(self, request, client_address):
        # Tests kill clients and provoke failed TLS handshakes.
        if not isinstance(sys.exc_info()[1], OSError):
            super().handle_error(request, client_address)


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def serve(self):
        headers = {name.lower(): value for name, value in self.headers.items()}
        size = int(headers.get("content-length", 0))
        body = b"".join(self.rfile.read(end - begin) for begin, end in self.chunks(size))
        is_complete = len(body) == size
        response = is_complete and self.server.s3.respond(
            Request(self.command, self.path, headers, body))
        if response:
            self.send(response)
        if not response or response.truncate_at is not None:
            self.close_connection = True

    def send(self, response):
        self.send_response_only(response.status)
        has_no_length = response.status == 204 or "Transfer-Encoding" in response.headers
        length = {} if has_no_length else {"Content-Length": len(response.body)}
        headers = {"Date": self.date_time_string(), **length, **response.headers}
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            body = memoryview(response.body)[:response.truncate_at]
            for begin, end in self.chunks(len(body)):
                self.wfile.write(body[begin:end])

    def chunks(self, size):
        """Yields the byte ranges of a body no faster than `bytes_per_second` allows."""
        for begin in range(0, size, CHUNK_SIZE):
            yield begin, min(begin + CHUNK_SIZE, size)
            if rate := self.server.s3.bytes_per_second:
                time.sleep(CHUNK_SIZE / rate)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve
