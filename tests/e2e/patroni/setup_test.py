"""`godwit pg`, from three empty machines to a failover drill, as docs/postgresql-failover.md has it."""
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import unittest

from lab import ADDRESSES, PROGRAMS, SCOPE, Machine
from servers import wait_for

VERSION = 4
MACHINES = [ADDRESSES[name] for name in "abc"]


class EmptyMachine(Machine):
    """Has an /etc and a /var/lib of its own, as after `apt install`."""

    def __init__(self, name, address, directory):
        super().__init__(name, address, directory)
        own = f"{directory}/{name}.etc"
        self.files = subprocess.Popen(
            [*super().inside(), "unshare", "--mount", "sh", "-ec", f"""
                cp -a /etc {own} && mount --bind {own} /etc
                for each in /var/lib /run/postgresql; do mount -t tmpfs tmpfs $each; done
                mkdir /var/lib/postgresql && chown postgres: /var/lib/postgresql /run/postgresql
                echo ready && exec sleep infinity"""], stdout=subprocess.PIPE, text=True)
        assert self.files.stdout.readline() == "ready\n"

    def inside(self):
        files = getattr(self, "files", None)
        return super().inside() + ([f"--mount=/proc/{files.pid}/ns/mnt"] if files else [])

    def start_services(self):
        """What the units of Debian's packages start."""
        library = f"{PROGRAMS}/patroni-{VERSION}/usr/lib/python3/dist-packages"
        self.start(["sh", "-c", f"set -a; . /etc/default/etcd; exec {PROGRAMS}/etcd/usr/bin/etcd"])
        self.start(["/usr/bin/python3", "-m", "patroni", "/etc/patroni/config.yml"], as_postgres=True,
                   env={**os.environ, "PYTHONPATH": library})

    def close(self):
        self.send(9)
        for process in (self.files, self.holder):
            process.kill()
            process.communicate()


class Setup(unittest.TestCase):
    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="godwit-setup.", dir="/dev/shm")
        os.chmod(self.directory, 0o755)
        self.addCleanup(shutil.rmtree, self.directory, ignore_errors=True)
        self.machines = {}
        for name in "abc":
            self.machines[name] = EmptyMachine(name, ADDRESSES[name], self.directory)
            self.addCleanup(self.machines[name].close)

    def godwit(self, name, *words, code=0):
        done = subprocess.run([*self.machines[name].inside(), os.environ["GODWIT"], "pg", *words], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False)
        if code is not None:
            self.assertEqual(done.returncode, code, done.stdout + self.logs())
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
            return plan.startswith("{") and not any(each["why_not"] for each in json.loads(plan)["standbys"])
        wait_for("two standbys that could take over", could_fail_over, 180)

    def test_three_empty_machines_become_a_cluster_that_fails_over(self):
        words = ("setup", *MACHINES, "--scope", SCOPE, "--patroni", str(VERSION), "--write")
        self.assertIn("PASSWORD-OF-postgres", self.godwit("a", *words[:-1]))
        self.assertIn(f"run this on {MACHINES[0]} first", self.godwit("b", *words, code=4))
        self.assertIn("wrote /etc/patroni/config.yml", self.godwit("a", *words))
        secret = f"{self.directory}/a.etc/godwit/{SCOPE}.passwords"
        self.assertEqual(os.stat(secret).st_mode & 0o777, 0o600)
        for name in "bc":
            os.makedirs(f"{self.directory}/{name}.etc/godwit")
            shutil.copy(secret, f"{self.directory}/{name}.etc/godwit/")
            self.godwit(name, *words)
        self.godwit("a", *words)  # once more changes nothing
        for machine in self.machines.values():
            machine.start_services()
        self.wait_for_standbys()
        for machine in self.machines.values():
            machine.start([os.environ["GODWIT"], "run"])

        def what_is_wrong():
            checks = json.loads(self.godwit("a", "doctor", SCOPE, "--json", code=None))["checks"]
            return {each["id"] for each in checks if each["severity"] in ("warning", "problem")}
        wait_for("nothing is missing but a drill", lambda: what_is_wrong() == {"drill"}, 60)

        for _ in range(5):
            before, after = map(json.loads, self.godwit("a", "drill", "--yes", "--json", code=None).splitlines())
            self.assertEqual(after["lost_commits"], 0)
            if after["before"] != after["after"]:
                break
            self.wait_for_standbys()  # the crashed server was back before a standby was elected
        self.assertNotEqual(after["before"], after["after"])
        self.wait_for_standbys()
        self.assertNotIn("[drill]", self.godwit("b", "setup", *MACHINES, "--scope", SCOPE, "--check"))
        self.assertRegex(self.godwit("c", "history", SCOPE), rf"{after['timeline']} .* drill +\d")

        self.godwit("c", "pause")
        self.assertIn("paused", self.godwit("c", "switchover", "--yes", code=4))
        self.godwit("c", "resume")
        self.wait_for_standbys()
        self.assertIn(f"{before['leader']} leads now", self.godwit("c", "switchover", "--to", before["leader"], "--yes"))


if __name__ == "__main__":
    unittest.main()
