"""Follows docs/guides/postgresql-failover.md from three empty machines to a failover drill."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile

import pytest

from lab import ADDRESSES, PROGRAMS, SCOPE, Machine
from support.postgres import wait_for

pytestmark = pytest.mark.patroni

VERSION = 4
MACHINES = [ADDRESSES[name] for name in "abc"]


class EmptyMachine(Machine):
    """A machine with a private /etc and /var/lib, in the state after `apt install`."""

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
                for each in /var/lib /run/postgresql; do mount -t tmpfs tmpfs $each; done
                mkdir /var/lib/postgresql && chown postgres: /var/lib/postgresql /run/postgresql
                echo ready && exec sleep infinity""",
            ],
            stdout=subprocess.PIPE,
            text=True,
        )
        assert self.files.stdout.readline() == "ready\n"

    def inside(self):
        files = getattr(self, "files", None)
        return super().inside() + ([f"--mount=/proc/{files.pid}/ns/mnt"] if files else [])

    def start_services(self):
        """Starts etcd and Patroni as the systemd units of Debian's packages do."""
        library = f"{PROGRAMS}/patroni-{VERSION}/usr/lib/python3/dist-packages"
        self.start(["sh", "-c", f"set -a; . /etc/default/etcd; exec {PROGRAMS}/etcd/usr/bin/etcd"])
        self.start(
            ["/usr/bin/python3", "-m", "patroni", "/etc/patroni/config.yml"],
            as_postgres=True,
            env={**os.environ, "PYTHONPATH": library},
        )

    def close(self):
        self.send(9)
        for process in (self.files, self.holder):
            process.kill()
            process.communicate()


class Site:
    """The empty machines a, b and c."""

    def __init__(self, directory, machines):
        self.directory, self.machines = directory, machines

    def godwit(self, name, *words, code=0):
        """Runs `godwit pg` on a machine, checks `code` unless None, and returns the output."""
        done = subprocess.run(
            [*self.machines[name].inside(), os.environ["GODWIT"], "pg", *words],
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=300,
        )
        assert code in (None, done.returncode), done.stdout + self.logs()
        return done.stdout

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
        machines = {}
        for name in "abc":
            machines[name] = EmptyMachine(name, ADDRESSES[name], directory)
            stack.callback(machines[name].close)
        yield Site(directory, machines)


def test_three_empty_machines_become_a_cluster_that_fails_over(site):
    words = ("setup", *MACHINES, "--scope", SCOPE, "--patroni", str(VERSION), "--write")
    assert "PASSWORD-OF-postgres" in site.godwit("a", *words[:-1])
    assert f"run this on {MACHINES[0]} first" in site.godwit("b", *words, code=4)
    assert "wrote /etc/patroni/config.yml" in site.godwit("a", *words)
    secret = f"{site.directory}/a.etc/godwit/{SCOPE}.passwords"
    assert os.stat(secret).st_mode & 0o777 == 0o600
    for name in "bc":
        os.makedirs(f"{site.directory}/{name}.etc/godwit")
        shutil.copy(secret, f"{site.directory}/{name}.etc/godwit/")
        site.godwit(name, *words)
    site.godwit("a", *words)  # The setup is idempotent.
    for machine in site.machines.values():
        machine.start_services()
    site.wait_for_standbys()
    for machine in site.machines.values():
        machine.start([os.environ["GODWIT"], "run"])

    def failed_checks():
        checks = json.loads(site.godwit("a", "doctor", SCOPE, "--json", code=None))["checks"]
        return {each["id"] for each in checks if each["severity"] in ("warning", "problem")}

    wait_for("only the drill check fails", lambda: failed_checks() == {"drill"})

    for _ in range(5):
        before, after = map(
            json.loads, site.godwit("a", "drill", "--yes", "--json", code=None).splitlines()
        )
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
