"""Follows pg/docs/failover.md from three empty machines to a failover drill."""

import contextlib
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import tempfile
from pathlib import Path

import pytest

from lab import ADDRESSES, PROGRAMS, SCOPE, Machine
from support.postgres import wait_for

pytestmark = pytest.mark.patroni

MACHINES = [ADDRESSES[name] for name in "abc"]
PAGE = Path(__file__).resolve().parents[2] / "docs/failover.md"
PACKAGES = "/usr/lib/python3/dist-packages"

# Stand-ins for the programs that need a real machine. They do what Debian's packages and units do.
STAND_INS = {
    "sudo": 'exec env "$@"',
    "apt": f"""
        test "$*" = "install etcd-server patroni python3-etcd postgresql"
        id etcd || useradd --system etcd
        install -d -o etcd /var/lib/etcd
        install -d -o postgres /var/lib/postgresql /run/postgresql
        mount -t overlay -o lowerdir={PROGRAMS}/patroni-4{PACKAGES}:{PACKAGES} overlay {PACKAGES}""",
    "systemctl": f"""
        as() {{ setsid --fork setpriv --reuid=$1 --regid=$1 --init-groups sh -c "$2" >>$LOG 2>&1; }}
        case "$*" in
          "enable etcd patroni") ;;
          "restart --no-block etcd patroni")
            as etcd 'set -a; . /etc/default/etcd; exec {PROGRAMS}/etcd/usr/bin/etcd'
            as postgres 'HOME=/var/lib/postgresql exec /usr/bin/python3 -m patroni /etc/patroni/config.yml' ;;
          "enable --now godwit-pg")
            install -d -o godwit /var/lib/godwit-pg
            as godwit 'HOME=/var/lib/godwit-pg; cd; exec godwit-pg run' ;;
          *) exit 1 ;;
        esac""",
}


def commands_of(step):
    """Returns the commands in a numbered section of the page."""
    section = re.search(rf"^## {step}\. (.*?)^## ", PAGE.read_text(), re.DOTALL | re.MULTILINE)[1]
    return re.findall(r"^\$ ((?:.*\\\n)*.*)", section.replace("10.0.0.", "10.7.0."), re.MULTILINE)


class EmptyMachine(Machine):
    """A machine with a private /etc and /var/lib, on which only godwit is installed."""

    def __init__(self, name, address, directory):
        super().__init__(name, address, directory)
        own = f"{directory}/{name}.etc"
        self.files = subprocess.Popen(
            [
                *super().inside(),
                "unshare",
                "--mount",
                "sh",
                "-ec",
                f"""
                cp -a /etc {own} && rm -rf {own}/godwit && mount --bind {own} /etc
                mount --bind $GODWIT {directory}/bin/godwit-pg
                for each in /var/lib /run; do mount -t tmpfs -o mode=755 tmpfs $each; done
                id godwit >/dev/null 2>&1 || useradd --system godwit
                echo ready && exec sleep infinity""",
            ],
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self.files.stdout.readline() == "ready\n"

    def inside(self):
        files = getattr(self, "files", None)
        return super().inside() + ([f"--mount=/proc/{files.pid}/ns/mnt"] if files else [])

    def close(self):
        self.send(9)
        for process in (self.files, self.holder):
            process.kill()
            process.communicate()


class Site:
    """The empty machines a, b and c."""

    def __init__(self, directory, machines):
        self.directory, self.machines = directory, machines

    def shell(self, name, command, code=0, stdin=""):
        """Runs a command on a machine, checks `code` unless None, and returns the output."""
        machine = self.machines[name]
        done = subprocess.run(
            [*machine.inside(), "sh", "-c", command],
            env={"PATH": f"{self.directory}/bin:/usr/sbin:/usr/bin", "LOG": machine.log},
            input=stdin,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=300,
        )
        assert code in (None, done.returncode), f"{command}\n{done.stdout}{self.logs()}"
        return done.stdout

    def godwit(self, name, *words, code=0):
        return self.shell(name, " ".join(["godwit-pg", *words]), code)

    def logs(self):
        text = ""
        for name, machine in self.machines.items():
            with contextlib.suppress(FileNotFoundError), open(machine.log, errors="replace") as log:
                text += f"\n== {name}\n" + "".join(log.readlines()[-60:])
        return text

    def wait_for_standbys(self):
        def could_fail_over():
            plan = self.godwit("a", "drill", "--json", code=None)
            return plan.startswith("{") and not any(
                each["why_not"] for each in json.loads(plan)["standbys"]
            )

        wait_for("two standbys that could take over", could_fail_over, 180)


@pytest.fixture
def site():
    with contextlib.ExitStack() as stack:
        directory = tempfile.mkdtemp(prefix="godwit-setup.", dir="/dev/shm")
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        os.chmod(directory, 0o755)
        os.mkdir(f"{directory}/bin")
        for program, script in {**STAND_INS, "godwit-pg": ""}.items():
            path = Path(directory, "bin", program)
            path.write_text(f"#!/bin/sh -e\n{script}\n")
            path.chmod(0o755)
        machines = {}
        for name in "abc":
            machines[name] = EmptyMachine(name, ADDRESSES[name], directory)
            stack.callback(machines[name].close)
        yield Site(directory, machines)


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
    assert re.search(rf"{after['timeline']} .* drill +\d", site.godwit("c", "history", SCOPE))

    site.godwit("c", "pause")
    assert "paused" in site.godwit("c", "switchover", "--yes", code=4)
    site.godwit("c", "resume")
    site.wait_for_standbys()
    assert f"{before['leader']} is the leader now" in site.godwit(
        "c", "switchover", "--to", before["leader"], "--yes"
    )
