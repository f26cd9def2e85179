"""How the daemon's HTTP API treats unauthorized, invalid and malformed requests."""
import contextlib
import json
import socket

import pytest

from support.daemon import GROUP, write_private
from support.wait import DEFAULT_TIMEOUT


def assert_error(response, status, code):
    assert response[0] == status, response
    body = json.loads(response[1])
    assert body["error"]["code"] == code
    assert body["request_id"]


def connect(daemon):
    return socket.create_connection(("127.0.0.1", daemon.port), timeout=DEFAULT_TIMEOUT)


@pytest.mark.quick
@pytest.mark.sharded
def test_errors_have_the_right_status_and_a_common_format(daemon, tmp_path):
    token_file = write_private(tmp_path / "token", "the-operate-token\n")
    daemon.configure(api=f'operate_token = "file:{token_file}"\nread_token = "the-reading-token"\n').start()
    assert_error(daemon.request("GET", GROUP), 401, "permission_denied")
    daemon.token = "wrong"
    assert_error(daemon.request("GET", GROUP), 401, "permission_denied")
    daemon.token = "the-reading-token"
    assert daemon.request("GET", GROUP)[0] == 200
    assert_error(daemon.request("PUT", f"{GROUP}/objects/k", b"x"), 403, "permission_denied")
    daemon.token = "the-operate-token"
    daemon.put("k")
    for method, path, body, status, code in [
            ("POST", f"{GROUP}/switchover", b"{", 400, "invalid_argument"),
            ("POST", f"{GROUP}/jobs", b"{}", 400, "invalid_argument"),
            ("GET", "/api/v1/groups/nobody", None, 404, "not_found"),
            ("GET", f"{GROUP}/review?store=x", None, 404, "not_found"),
            ("GET", f"{GROUP}/objects/../../etc/passwd", None, 404, "not_found"),
            ("PUT", f"{GROUP}/objects/.godwit/group", b"1", 400, "invalid_argument"),
            ("GET", "/../../etc/passwd", None, 404, "not_found"),
            ("PATCH", GROUP, None, 405, "invalid_argument")]:
        assert_error(daemon.request(method, path, body), status, code)
    daemon.put("../outside")
    assert daemon.stop() == 0
    assert not (daemon.home / "outside").exists()
    assert "Bearer" not in daemon.log()


def test_an_oversized_body_is_rejected_before_it_is_sent(daemon):
    daemon.configure().start()
    with connect(daemon) as connection:
        connection.sendall(f"PUT {GROUP}/objects/k HTTP/1.1\r\nHost: localhost\r\n"
                           "Content-Length: 10000000000000\r\n\r\n".encode())
        response = b""
        while b"request_id" not in response:
            received = connection.recv(65536)
            assert received, response
            response += received
    assert b" 413 " in response
    daemon.put("k", bytes(1 << 20))


def test_the_daemon_survives_input_that_is_not_http(daemon):
    daemon.configure().start()
    for garbage in (b"\x16\x03\x01\x02\x00\x01\x00", b"GET\r\n\r\n", bytes(100), b"A" * 100_000):
        # The daemon may reset the connection at any point.
        with connect(daemon) as connection, contextlib.suppress(OSError):
            connection.sendall(garbage)
            connection.shutdown(socket.SHUT_WR)
            connection.recv(65536)
    assert daemon.request("GET", "/healthz")[0] == 200


def test_a_body_of_unknown_size_is_stored(daemon):
    daemon.configure().start()
    path, large = f"{GROUP}/objects/k", 10 * 2**20
    for size in (1, large):
        assert daemon.request("PUT", path, iter([bytes(size)]))[0] == 200
    assert daemon.request("GET", path) == (200, bytes(large))
