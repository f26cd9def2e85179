"""Tests of the relay and the fake S3, on which other tests rely to inject faults."""
import concurrent.futures
import os
import time
import urllib.request

import pytest

from support.fake_s3 import FakeS3, drop_request, drop_response
from support.relay import Relay
from support.wait import eventually

BODY = os.urandom(3 << 20)


def call(server, method, body=None):
    request = urllib.request.Request(f"{server.endpoint}/bucket/key", body, method=method)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        return response.read()


@pytest.fixture
def s3():
    with FakeS3() as server:
        call(server, "PUT", BODY)
        yield server


def test_cut_relay_refuses_connections_until_healed(s3):
    with Relay(s3.endpoint) as relay:
        relay.cut()
        with pytest.raises(OSError, match="refused"):
            call(relay, "GET")
        relay.heal()
        assert call(relay, "GET") == BODY


def test_hanging_relay_delivers_everything_after_healing(s3):
    with concurrent.futures.ThreadPoolExecutor() as pool, Relay(s3.port) as relay:
        relay.hang(after_bytes=1 << 20)
        response = pool.submit(call, relay, "GET")
        eventually(lambda: relay.is_hanging)
        assert relay.delivered_bytes < len(BODY)
        relay.heal()
        assert response.result() == BODY


def test_relay_with_latency_delays_but_loses_nothing(s3):
    with Relay(s3.port, round_trip=0.1) as relay:
        begin = time.monotonic()
        assert call(relay, "GET") == BODY
        assert time.monotonic() - begin >= 0.1


@pytest.mark.parametrize("fault, stored", [(drop_request, BODY), (drop_response, b"new")],
                         ids=["request", "response"])
def test_only_a_dropped_response_reaches_the_upstream(s3, fault, stored):
    with FakeS3(upstream=s3.endpoint) as proxy:
        proxy.rules.append(lambda request: request.method == "PUT" and fault)
        with pytest.raises(OSError):
            call(proxy, "PUT", b"new")
        assert call(proxy, "GET") == stored
