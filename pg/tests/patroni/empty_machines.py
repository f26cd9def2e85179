"""Machines on which only godwit is installed, for the tests that follow a guide."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from lab import PROGRAMS, Machine
from support.postgres import wait_for

DOCS = Path(__file__).resolve().parents[2] / "docs"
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
    "patronictl": f"""
        export PYTHONPATH={PROGRAMS}/ydiff{PACKAGES}
        exec /usr/bin/python3 {PROGRAMS}/patroni-4/usr/bin/patronictl "$@"
        """,
    "systemctl": f"""
        as() {{ setsid --fork setpriv --reuid=$1 --regid=$1 --init-groups sh -c "$2" >>$LOG 2>&1; }}
        case "$*" in
          "enable etcd patroni") ;;
          "restart --no-block etcd patroni")
            as etcd 'set -a; . /etc/default/etcd; exec {PROGRAMS}/etcd/usr/bin/etcd'
            systemctl start patroni ;;
          "start patroni")
            as postgres 'export HOME=/var/lib/postgresql; echo $$ >~/patroni.pid
                         exec /usr/bin/python3 -m patroni /etc/patroni/config.yml' ;;
          "reload patroni") kill -HUP $(cat /var/lib/postgresql/patroni.pid) ;;
          "stop patroni")
            pid=$(cat /var/lib/postgresql/patroni.pid)
            kill $pid
            while [ -e /proc/$pid ]; do sleep 0.1; done ;;
          "enable --now godwit-pg")
            install -d -o godwit /var/lib/godwit-pg
            as godwit 'HOME=/var/lib/godwit-pg; cd; exec godwit-pg run' ;;
          *) exit 1 ;;
        esac""",
}


def commands_of(page, step):
    """Returns the commands in a numbered section of a page."""
    text = (DOCS / page).read_text().replace("10.0.", "10.7.")
    section = re.search(rf"^## {step}\. (.*?)^## ", text, re.DOTALL | re.MULTILINE)[1]
    return re.findall(r"^\$ ((?:.*\\\n)*.*)", section, re.MULTILINE)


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
    """Empty machines, by name."""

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


@contextlib.contextmanager
def empty_site(addresses):
    """Yields a Site with a machine for each name and address."""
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
        for name, address in addresses.items():
            machines[name] = EmptyMachine(name, address, directory)
            stack.callback(machines[name].close)
        yield Site(directory, machines)
