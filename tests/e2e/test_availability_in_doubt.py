"""A write without a definite response from an S3 store blocks neither its client nor its key."""
import contextlib
import threading

import pytest

from support.daemon import GROUP
from support.fake_s3 import (CREDENTIALS, FakeS3, drop_response, fail_after_executing, hold_until,
                             refuse)
from support.wait import DEFAULT_TIMEOUT, eventually


def wait_for_plain_object(s3, body):
    objects = s3.memory.buckets["bucket"].objects
    eventually(lambda: objects["k"].body == body, ignoring=(KeyError,))


@pytest.fixture
def s3(daemon):
    """Starts the daemon with a FakeS3 as its only store, so that no peer can repair an object."""
    with FakeS3() as store:
        # A write that waited for the end of the window would time out.
        daemon.configure(stores={"a": store.url()}, group='late_write_window = "1h"\n')
        daemon.start(env=CREDENTIALS).put("k", b"first")
        wait_for_plain_object(store, b"first")  # No fault must hit this install.
        yield store


def is_put(request):
    return (request.method, request.key) == ("PUT", "k")


def is_delete(request):
    is_in_batch = "delete" in request.query and b">k<" in request.body
    return is_in_batch or (request.method, request.key) == ("DELETE", "k")


@contextlib.contextmanager
def once(s3, matches, fault):
    """Applies `fault` to the first request in the block that `matches`. One request must match."""
    faults = [fault]
    s3.rules.append(lambda request: matches(request) and faults and faults.pop())
    yield
    eventually(lambda: not faults)  # The plain object changes after the response.


def read(daemon):
    status, body = daemon.request("GET", f"{GROUP}/objects/k")
    return body if status == 200 else status


@pytest.mark.parametrize("fault", [refuse(500, "InternalError"), drop_response,
                                   fail_after_executing(500, "InternalError")],
                         ids=["error", "lost_response", "error_after_executing"])
def test_one_failed_store_request_fails_no_client_request(daemon, s3, fault):
    with once(s3, is_put, fault):
        daemon.put("k", b"second")
    assert read(daemon) == b"second"
    wait_for_plain_object(s3, b"second")  # Otherwise no delete is due.
    with once(s3, is_delete, fault):
        assert daemon.request("DELETE", f"{GROUP}/objects/k")[0] == 200
    assert read(daemon) == 404
    daemon.put("k", b"third")
    assert read(daemon) == b"third"


@pytest.mark.quick
def test_a_put_that_outlives_a_killed_daemon_neither_blocks_nor_replaces_the_next(daemon, s3):
    received, released, executed = threading.Event(), threading.Event(), threading.Event()

    def execute_and_signal(execute):
        response = execute()
        executed.set()
        return response

    def hold(execute):
        received.set()
        return hold_until(released, then=execute_and_signal)(execute)

    try:
        with once(s3, is_put, hold):
            daemon.put("k", b"late")  # The held request is the install, which follows the response.
            assert received.wait(DEFAULT_TIMEOUT)
        daemon.kill()
        daemon.start(env=CREDENTIALS).put("k", b"acknowledged")
        wait_for_plain_object(s3, b"acknowledged")
        daemon.kill()
    finally:
        released.set()
    eventually(executed.is_set)
    assert read(daemon.start(env=CREDENTIALS)) == b"acknowledged"
