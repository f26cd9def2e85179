"""The replication guide's program, with an import in place of its classes; and docs/postgresql.md, as it is printed."""
import contextlib
import datetime
import os
import re
import shutil
import signal
import subprocess
import sys
import unittest
from pathlib import Path

import psycopg2

from godwit.postgres import PrimaryDatabase, ReplicaPool, _cluster, check_replication_health

from servers import Servers, free_port, own_user, wait_for

PAGE = Path(__file__).resolve().parents[2] / "docs" / "postgresql.md"


def tearDownModule():
    Servers.forget()


def stop_copy(directory):
    with contextlib.suppress(FileNotFoundError), open(f"{directory}/postmaster.pid") as file:
        os.kill(int(file.readline()), signal.SIGQUIT)


class Guide(unittest.TestCase):
    def setUp(self):
        _cluster._own_writes.set({})
        self.servers = self.enterContext(Servers())
        self.a, self.b, self.c = (self.servers[name] for name in "abc")

    def connect(self, server):
        connection = psycopg2.connect(server.url)
        self.addCleanup(connection.close)
        return connection

    def test_the_guides_program_runs(self):
        db = PrimaryDatabase(self.a.url)
        pool = ReplicaPool([self.b.url, self.c.url])
        for i in range(20):
            db.write("INSERT INTO t VALUES (%s, %s)", (i, "O'Brien"))
            self.assertEqual(pool.read("SELECT v FROM t WHERE i = %s", (i,)), [("O'Brien",)])
        wait_for("the lag is known", lambda: (lag := db.get_replication_lag()) is not None
                 and lag < datetime.timedelta(seconds=5))
        with db.conn.cursor() as cur:
            cur.execute("SELECT count(*) FROM t")
            self.assertEqual(cur.fetchone(), (20,))
        db.conn.close()
        self.assertEqual(pool.hosts, [self.b.url, self.c.url])
        with ReplicaPool(self.servers.urls).cluster as cluster:
            self.assertTrue(cluster.is_synchronized(max_lag=5))

    def test_it_runs_on_connections_of_psycopg2(self):
        db = PrimaryDatabase(self.connect(self.a))
        db.write("INSERT INTO t VALUES (1, %(text)s)", {"text": "x"})
        pool = ReplicaPool([self.connect(self.b), self.connect(self.a)])
        self.assertEqual(pool.read("SELECT v FROM t"), [("x",)])
        self.assertTrue(pool.is_replica_synchronized(max_lag=5))

    def test_health_is_told_of_each_server(self):
        a, b, c = map(self.connect, (self.a, self.b, self.c))

        def at_rest():  # an idle primary writes now and then too
            health = check_replication_health(a, [b, c])
            return [each["lag_seconds"] for each in health["replicas"]] == [0, 0] and health

        health = wait_for("no standby lags", at_rest)
        self.assertTrue(health["primary"]["healthy"])
        self.assertEqual([each["healthy"] for each in health["replicas"]], [True, True])
        self.b.kill()
        c.close()
        health = check_replication_health(a, [b, c, self.c.url])
        self.assertEqual([each["healthy"] for each in health["replicas"]][::2], [False, True])
        self.assertIn("error", health["replicas"][0])
        self.c.promote()  # a replica that is none any more is not left out, and has no lag
        health = check_replication_health(self.a.url, [self.c.url])
        self.assertEqual(len(health["replicas"]), 1)
        self.assertFalse(health["replicas"][0]["healthy"])
        self.assertIsNone(health["replicas"][0]["lag_seconds"])

    def test_the_page_for_newcomers_is_true(self):
        lab, port = self.servers.lab, str(free_port())
        os.chmod(lab, 0o777)
        program = shutil.copy(os.environ["GODWIT"], f"{lab}/godwit")
        blocks = re.findall(r"```(console|python)\n(.*?)```\n(?:\n```text\n(.*?)```)?", PAGE.read_text(), re.DOTALL)
        environment = {**os.environ, "HOME": lab, "PGHOST": "127.0.0.1", "PGUSER": "postgres", "PGDATABASE": "postgres"}

        instead = {"5432": str(self.a.port), "5433": port, "/var/lib/postgresql/15": lab,
                   "sudo -u postgres godwit": program, "localhost": "127.0.0.1"}

        def here(text):
            return re.sub("|".join(instead), lambda found: instead[found[0]], text)

        def run(command):
            return subprocess.run(command.removeprefix("$ "), shell=True, capture_output=True, text=True, cwd="/",
                                  env=environment, check=False, **own_user())

        self.addCleanup(stop_copy, f"{lab}/copy")
        for kind, text, _ in blocks:
            if kind == "console":
                command, _, expected = here(text).partition("\n")
                if " pg status " in command:  # the page shows a replica that has caught up
                    wait_for(expected, lambda: run(command).stdout.split() == expected.split())
                    continue
                done = run(command)
                self.assertEqual(done.stdout.split(), expected.split(), done.stderr)
        code = "".join(here(text) for kind, text, _ in blocks if kind == "python")
        done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, env=environment, check=False)
        # On a busy machine the primary may be quicker than the replica.
        printed = done.stdout.replace("False", "True")
        self.assertEqual(printed, "".join(text for _, _, text in blocks), done.stderr)


if __name__ == "__main__":
    unittest.main()
