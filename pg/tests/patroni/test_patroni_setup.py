"""Follows pg/docs/failover.md from three empty machines to a failover drill."""

import contextlib
import functools
import json
import os
import socket
import ssl
import subprocess

import pytest

import empty_machines
from lab import ADDRESSES, SCOPE
from support.postgres import wait_for

pytestmark = pytest.mark.patroni

MACHINES = [ADDRESSES[name] for name in "abc"]
commands_of = functools.partial(empty_machines.commands_of, "failover.md")


@pytest.fixture
def site():
    with empty_machines.empty_site(dict(zip("abc", MACHINES))) as site:
        yield site


def response_without_credentials(port, request, tls):
    """Returns the first bytes of a response from the first machine, or b"" if it disconnects."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with socket.create_connection((MACHINES[0], port), timeout=30) as plain:
        with contextlib.suppress(ssl.SSLError, ConnectionError):
            with context.wrap_socket(plain) if tls else plain as connection:
                connection.sendall(request)
                return connection.recv(100)
    return b""


def assert_a_stranger_gets_nothing(site):
    for port, path in ((2379, "/version"), (2380, "/members"), (8008, "/config")):
        request = f"GET {path} HTTP/1.1\r\nHost: a\r\n\r\n".encode()
        for tls in (False, True):
            assert not response_without_credentials(port, request, tls).startswith(b"HTTP/")
    with_password = {**os.environ, "PGPASSFILE": f"{site.directory}/a.etc/godwit/{SCOPE}.secrets"}
    for settings, environment, error in (
        ("port=5432", with_password, "no pg_hba.conf entry"),
        ("port=5000 sslmode=disable", with_password, "no encryption"),
        ("port=5000", os.environ, "no password supplied"),
    ):
        done = subprocess.run(
            ["psql", "-w", f"host={MACHINES[0]} user=postgres {settings}", "-c", "select 1"],
            env=environment, capture_output=True, text=True, check=False)
        assert error in done.stderr


def test_three_empty_machines_become_a_secure_cluster_that_fails_over(site):
    for name in "abc":
        for command in commands_of(1):
            site.shell(name, command)
    setup, *start = commands_of(2)
    assert 'synchronous_mode: "quorum"' in site.shell("a", setup.removesuffix("--write"))
    assert f"run this on {MACHINES[0]} first" in site.shell("b", setup, code=4)
    for command in (setup, setup, *start):  # The setup is idempotent.
        site.shell("a", command)
    assert site.shell("a", f"stat -c %a /etc/godwit/{SCOPE}.secrets") == "600\n"
    secrets = site.shell("a", f"sudo cat /etc/godwit/{SCOPE}.secrets")
    for name in "bc":
        for command in commands_of(3) + commands_of(2):
            site.shell(name, command, stdin=secrets)
    site.wait_for_standbys()
    enable, status, psql = commands_of(4)
    for name in "abc":
        site.shell(name, enable)
    wait_for("all servers are healthy", lambda: site.shell("a", status))
    wait_for("a login", lambda: "42" in site.shell("a", psql, stdin="select 6 * 7"))
    assert_a_stranger_gets_nothing(site)

    def failed_checks():
        checks = json.loads(site.godwit("a", "doctor", SCOPE, "--json", code=None))["checks"]
        return {each["id"] for each in checks if each["severity"] in ("warning", "problem")}

    wait_for("only backups and a drill are missing", lambda: failed_checks() == {"archive", "drill"})

    plan, drill = commands_of(5)
    site.shell("a", plan)
    for _ in range(5):
        before, after = map(json.loads, site.shell("a", f"{drill} --json", code=None).splitlines())
        assert after["lost_commits"] == 0
        if after["before"] != after["after"]:
            break
        site.wait_for_standbys()  # The crashed server restarted before the election.
    assert after["before"] != after["after"]
    site.wait_for_standbys()
    assert "[drill]" not in site.godwit("b", "setup", *MACHINES, "--scope", SCOPE, "--check")
    assert f"A drill crashed PostgreSQL on {before['leader']}" in site.godwit("c", "history", SCOPE)

    site.godwit("c", "pause")
    assert "paused" in site.godwit("c", "switchover", "--yes", code=4)
    site.godwit("c", "resume")
    site.wait_for_standbys()
    assert f"{before['leader']} is the leader now" in site.godwit(
        "c", "switchover", "--to", before["leader"], "--yes"
    )
