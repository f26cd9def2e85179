"""The PostgreSQL and Redis servers of the fixture `databases` in conftest.py."""

import contextlib
import socket
import subprocess

from support.ports import reserve_port
from support.postgres import Servers
from support.wait import eventually


@contextlib.contextmanager
def postgres_url():
    """Runs one PostgreSQL server, and yields its store URL."""
    with Servers("a", segment_mb=16) as servers:
        yield f"postgres://postgres@127.0.0.1:{servers['a'].port}/postgres"


@contextlib.contextmanager
def redis_url(directory):
    """Runs one Redis server that logs to `directory`, and yields its store URL."""
    port = reserve_port()
    command = [
        "redis-server",
        "--port",
        str(port),
        "--bind",
        "127.0.0.1",
        "--save",
        "",
        "--logfile",
        "redis.log",
    ]

    def responds():
        if server.poll() is not None:
            raise RuntimeError(f"redis-server exited: see {directory}/redis.log")
        with socket.create_connection(("127.0.0.1", port)) as connection:
            connection.sendall(b"PING\r\n")
            return connection.recv(16).startswith(b"+PONG")

    with subprocess.Popen(command, cwd=directory) as server:
        try:
            eventually(responds, ignoring=(OSError,))
            yield f"redis://127.0.0.1:{port}/0"
        finally:
            server.kill()
