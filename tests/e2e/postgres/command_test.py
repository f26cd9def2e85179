"""`godwit pg`, on real servers."""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest

from servers import PROGRAMS, Servers, free_port, own_user, wait_for


def tearDownModule():
    Servers.forget()


class Command(unittest.TestCase):
    def setUp(self):
        self.servers = self.enterContext(Servers())
        self.a, self.b = self.servers["a"], self.servers["b"]
        # Where the user of the servers may read it.
        self.program = shutil.copy(os.environ["GODWIT"], f"{self.servers.lab}/godwit")

    def godwit(self, *words, code=0, path=os.environ["PATH"], **options):
        done = subprocess.run([self.program, "pg", *words], capture_output=True, text=True, cwd="/", timeout=120,
                              check=False, env={**os.environ, "HOME": self.servers.lab, "PATH": path}, **options)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def wait_for_status(self, pattern, *urls):
        """The table, once all is well and it shows that: an idle primary writes now and then too."""
        def look():
            done = subprocess.run([self.program, "pg", "status", *urls], capture_output=True, text=True, check=False)
            return done.returncode == 0 and re.search(pattern, done.stdout) and done.stdout
        return wait_for(pattern, look)

    def test_servers_are_shown_as_they_are(self):
        table = self.wait_for_status(rf"127.0.0.1:{self.b.port} +standby +healthy +0", *self.servers.urls)
        self.assertRegex(table, rf"127.0.0.1:{self.a.port} +primary +healthy +-")
        hosts = f"host=127.0.0.1,127.0.0.1 port={self.a.port},{self.b.port} user=postgres"
        status = json.loads(self.godwit("status", hosts, "--json"))
        self.assertEqual([each["role"] for each in status["servers"]], ["primary", "standby"])
        self.godwit("lag", *self.servers.urls, "--max-lag", "5s")

        self.b.sql("select pg_wal_replay_pause()")
        self.a.sql("insert into t values (1, '')")
        self.godwit("lag", *self.servers.urls, "--max-lag", "1ms", code=1)
        self.b.kill()
        self.assertIn("unhealthy", self.godwit("status", *self.servers.urls, code=1))
        self.assertIn("refused", self.godwit("status", "host=127.0.0.1 port=1", code=1))

    def test_status_says_why_it_fails(self):
        self.assertIn("None of these servers takes writes", self.godwit("status", self.b.url, code=1))
        self.assertNotIn("\t", self.godwit("status", "host=127.0.0.1 port=1", code=1))
        # Once it has a primary, `status` waits only a moment for the others.
        wait_for("both have answered", lambda: b"named twice" in subprocess.run(
            [self.program, "pg", "status", self.a.url, self.a.url], capture_output=True, check=False).stdout)

    def test_status_fails_without_the_etcd_of_its_cluster(self):
        config = pathlib.Path(self.servers.lab, "godwit.toml")
        config.write_text(f'[postgres.shop]\nservers = {json.dumps(self.servers.urls)}\netcd = ["http://127.0.0.1:1"]\n')
        self.assertRegex(self.godwit("status", "shop", "--config", str(config), code=1), "primary +healthy")

    def test_the_doctor_finds_what_is_set_up_badly(self):
        answer = json.loads(self.godwit("doctor", *self.servers.urls, "--json", code=1))
        found = {(each["id"], each["severity"]) for each in answer["checks"]}
        self.assertLessEqual({("fsync", "problem"), ("zone", "warning"), ("manager", "warning"), ("readers", "advice"),
                              ("copies", "ok"), ("slot_limit", "ok"), ("rewind", "ok")}, found)
        self.a.sql("alter role app set synchronous_commit = off")
        text = self.godwit("doctor", *self.servers.urls, code=1)
        self.assertIn("role app: synchronous_commit=off", text)

    def test_a_replica_is_added_with_a_slot_of_its_own(self):
        place, port = f"{self.servers.lab}/new", free_port()
        words = ("add-replica", self.a.url, place, "--name", "new", "--port", str(port))
        if os.geteuid() == 0:
            self.assertIn("sudo -u postgres", self.godwit(*words, code=4))
        os.chmod(self.servers.lab, 0o777)
        user = own_user()
        self.assertIn("is not empty", self.godwit(*words[:2], self.a.directory, *words[3:], code=4, **user))
        self.assertIn("has a slot 'b' already", self.godwit(*words[:4], "b", code=4, **user))
        self.assertIn("is a standby", self.godwit(words[0], self.b.url, *words[2:], code=2, **user))
        self.assertIn("is in use", self.godwit(*words[:-1], str(self.b.port), code=4, **user))
        self.assertFalse(os.path.exists(place))
        self.assertEqual(self.a.sql("select count(*) from pg_replication_slots"), "3")

        self.godwit(*words, **user)
        with open(f"{place}/postmaster.pid") as file:
            self.addCleanup(os.kill, int(file.readline()), signal.SIGQUIT)
        self.a.sql("insert into t values (7, 'seen')")
        wait_for("it is there", lambda: subprocess.run(
            ["psql", f"host=127.0.0.1 port={port} user=postgres", "-qAtc", "select v from t where i = 7"],
            capture_output=True, text=True, check=False).stdout == "seen\n")
        self.assertEqual(self.a.sql("select active from pg_replication_slots where slot_name = 'new'"), "t")
        self.wait_for_status("new +standby +healthy +0", self.a.url)

    def test_a_role_without_a_database_adds_a_replica_and_learns_what_is_left_to_do(self):
        os.chmod(self.servers.lab, 0o777)
        self.a.sql("create role replicator login replication")
        self.a.configure(max_slot_wal_keep_size=-1)
        wait_for("no limit", lambda: self.a.sql("show max_slot_wal_keep_size") == "-1")
        os.remove(f"{self.a.directory}/postgresql.conf")  # as on Debian
        text = self.godwit("add-replica", f"host=127.0.0.1 port={self.a.port} user=replicator",
                           f"{self.servers.lab}/new", "--no-start", **own_user())
        self.assertIn("listen_addresses", text)
        self.assertIn("alter system set max_slot_wal_keep_size", text)

    def programs_that_start_nothing(self, version):
        folder = pathlib.Path(self.servers.lab, version)
        folder.mkdir()
        (folder / "pg_basebackup").symlink_to(f"{PROGRAMS}/pg_basebackup")
        (folder / "pg_ctl").write_text(f'#!/bin/sh\necho "pg_ctl (PostgreSQL) {version}.99"; [ "$1" = --version ]\n')
        (folder / "pg_ctl").chmod(0o755)
        return str(folder)

    def test_programs_of_the_right_version_are_found_on_the_path_and_a_failed_start_is_explained(self):
        os.chmod(self.servers.lab, 0o777)
        version = self.a.sql("show server_version_num")[:2]
        old, right = map(self.programs_that_start_nothing, ("10", version))
        words = ("add-replica", self.a.url, f"{self.servers.lab}/new", "--port", str(free_port()))
        self.assertIn(f"not installed in {old}", self.godwit(*words, "--programs", old, code=2, **own_user()))
        text = self.godwit(*words, path=f"{old}:{right}", code=4, **own_user())
        self.assertIn(f"{version}.99", text)
        self.assertRegex(text, "new/startup.log.*pg_drop_replication_slot")

    @unittest.skipIf(os.geteuid() != 0, "only root can make a small disk")
    def test_a_replica_without_room_is_refused(self):
        small = f"{self.servers.lab}/small"
        os.mkdir(small)
        os.chmod(self.servers.lab, 0o777)
        done = subprocess.run(
            ["unshare", "--mount", "sh", "-ec", """
                mount -t tmpfs -o size=4m,mode=1777 tmpfs "$1" && shift
                exec setpriv --reuid=postgres --regid=postgres --init-groups "$@" """, "sh", small, self.program,
             "pg", "add-replica", self.a.url, f"{small}/new", "--name", "new"],
            capture_output=True, text=True, timeout=120, check=False, env={**os.environ, "HOME": self.servers.lab})
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertRegex(done.stderr, "the copy needs .*nothing was written")
        self.assertEqual(self.a.sql("select count(*) from pg_replication_slots where slot_name = 'new'"), "0")


if __name__ == "__main__":
    unittest.main()
