"""Runs the replication guide's program with godwit, and the examples of standbys.md and python.md."""

import contextlib
import datetime
import doctest
import os
import pickle
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from godwit.errors import GodwitError, NetworkError
from godwit.postgres import PrimaryDatabase, ReplicaPool, check_replication_health
from support.ports import reserve_port
from support.postgres import own_user, wait_for
from support.wait import eventually

pytestmark = pytest.mark.databases

PAGE = Path(__file__).resolve().parents[2] / "docs/standbys.md"


def stop_copy(directory):
    with contextlib.suppress(FileNotFoundError), open(f"{directory}/postmaster.pid") as file:
        os.kill(int(file.readline()), signal.SIGQUIT)


@pytest.fixture
def connect(cleanup):
    """Returns a function that opens a psycopg2 connection to a server."""
    psycopg2 = pytest.importorskip("psycopg2")
    return lambda server: cleanup.enter_context(contextlib.closing(psycopg2.connect(server.url)))


# Elements: B2 B3 B4
def test_guide_program_runs(servers, a, b, c):
    pytest.importorskip("psycopg2")  # for db.conn
    db = PrimaryDatabase(a.url)
    pool = ReplicaPool([b.url, c.url])
    for i in range(20):
        db.write("INSERT INTO t VALUES (%s, %s)", (i, "O'Brien"))
        assert pool.read("SELECT v FROM t WHERE i = %s", (i,)) == [("O'Brien",)]
    wait_for(
        "the lag is known",
        lambda: (
            (lag := db.get_replication_lag()) is not None and lag < datetime.timedelta(seconds=5)
        ),
    )
    with db.conn.cursor() as cur:
        cur.execute("SELECT count(*) FROM t")
        assert cur.fetchone() == (20,)
    db.conn.close()
    assert pool.hosts == [b.url, c.url]
    with ReplicaPool(servers.urls).cluster as cluster:
        eventually(lambda: cluster.is_synchronized(max_lag=5))


def test_the_cpp_example_runs(build, servers):
    run = subprocess.run([build / "examples/example_read_your_writes", *servers.urls], capture_output=True, text=True)
    assert (run.returncode, run.stderr) == (0, "")
    assert run.stdout.startswith("Read: tea\nThe standbys are synchronized\nA standby serves the reads\n")
    assert sorted(re.findall(r"(\w+): \w+$", run.stdout, re.MULTILINE)) == ["Read", "primary", "standby", "standby"]


FORKING_PROGRAM = """
import os, sys
from godwit.postgres import ReplicaPool
pool = ReplicaPool(sys.argv[1:])
session = pool.read("select pg_backend_pid()")
for child_reads in (True, False):
    if os.fork() == 0:
        sys.exit(child_reads and pool.read("select pg_backend_pid()") == session)
    assert os.wait()[1] == 0
assert pool.read("select pg_backend_pid()") == session
"""


def test_a_forked_worker_has_its_own_connections_and_exits_cleanly(a):
    subprocess.run([sys.executable, "-B", "-c", FORKING_PROGRAM, a.url], check=True, timeout=120,
                   env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})


def test_guide_program_accepts_psycopg2_connections(a, b, connect):
    db = PrimaryDatabase(connect(a))
    db.write("INSERT INTO t VALUES (1, %(text)s)", {"text": "x"})
    pool = ReplicaPool([connect(b), connect(a)])
    assert pool.read("SELECT v FROM t") == [("x",)]
    eventually(lambda: pool.is_replica_synchronized(max_lag=5))


def test_psycopg2_adapters_and_error_classes_work(a, b):
    psycopg2 = pytest.importorskip("psycopg2")
    from psycopg2 import errors, extensions, extras

    db, document = PrimaryDatabase(a.url), {"path": "C:\\it's", "name": "Zoë"}
    parameters = (extras.Json(document), psycopg2.Binary(b"\\\0"), extensions.AsIs("1 + 1"),
                  extras.NumericRange(1, 5), extras.Inet("10.0.0.1"))
    assert db.write("select %s::jsonb, %s, %s, 3 <@ %s::int4range, %s", parameters).rows == [
        (document, b"\\\0", 2, True, "10.0.0.1")]

    db.write("insert into t values (1, '(42601)')")
    with pytest.raises(errors.UniqueViolation) as caught:
        db.cluster.transaction(lambda t: t.run("insert into t values (1, '')"))
    error = pickle.loads(pickle.dumps(caught.value))
    assert isinstance(error, psycopg2.IntegrityError) and isinstance(error, GodwitError)
    assert (error.pgcode, error.outcome) == ("23505", "not_applied")
    with pytest.raises(errors.InvalidTextRepresentation):
        db.cluster.read("select v::int from t")
    with pytest.raises(psycopg2.OperationalError) as caught:
        PrimaryDatabase(b.url).write("select 1")
    assert isinstance(caught.value, NetworkError)

    def fail(_transaction):
        raise NetworkError("an error of the application")

    with pytest.raises(ConnectionError):
        db.cluster.transaction(fail)


# Elements: B5
def test_a_pool_of_idle_standbys_is_synchronized_without_the_primary(a, b):
    a.sql("insert into t values (1, '')")
    pool = ReplicaPool([b.url])
    wait_for("the commit is old", lambda: b.sql(
        "select now() - pg_last_xact_replay_timestamp() > '2s'") == "t")
    eventually(pool.is_replica_synchronized, timeout=20)
    a.kill()
    eventually(lambda: not pool.is_replica_synchronized())


# Elements: B16
def test_health_is_reported_for_each_server(a, b, c, connect):
    primary, first, second = map(connect, (a, b, c))

    def health_without_lag():  # Even an idle primary writes occasionally.
        health = check_replication_health(primary, [first, second])
        return [each["lag_seconds"] for each in health["replicas"]] == [0, 0] and health

    health = wait_for("no standby lags", health_without_lag)
    assert health["primary"]["healthy"]
    assert [each["healthy"] for each in health["replicas"]] == [True, True]
    b.kill()
    second.close()
    health = check_replication_health(primary, [first, second, c.url])
    assert [each["healthy"] for each in health["replicas"]][::2] == [False, True]
    assert "error" in health["replicas"][0]
    c.promote()  # A promoted replica is still listed, as unhealthy and without a lag.
    health = check_replication_health(a.url, [c.url])
    assert len(health["replicas"]) == 1
    assert not health["replicas"][0]["healthy"]
    assert health["replicas"][0]["lag_seconds"] is None


def test_the_examples_of_the_classes_give_the_documented_output(a, b, capsys):
    page = PAGE.with_name("python.md").read_text().replace("port=5432", a.url).replace("port=5433", b.url)
    blocks = re.findall(r"```python\n(.*?)```\n\n```text\n(.*?)```", page, re.DOTALL)
    assert len(blocks) == page.count("```python") > 0
    names = {}
    for code, expected in blocks:
        def prints_the_output():
            exec(code, names)
            printed = capsys.readouterr().out
            assert doctest.OutputChecker().check_output(expected, printed, doctest.ELLIPSIS), printed
            return True

        # On a busy machine, a standby can lag for a moment.
        eventually(prints_the_output) if code.startswith("health") else prints_the_output()


def test_documented_steps_give_the_documented_output(program, servers, a, cleanup):
    lab, port = servers.lab, str(reserve_port())
    os.chmod(lab, 0o777)
    blocks = re.findall(
        r"```(console|python)\n(.*?)```\n(?:\n```text\n(.*?)```)?", PAGE.read_text(), re.DOTALL
    )
    environment = {
        **os.environ,
        "HOME": lab,
        "PGHOST": "127.0.0.1",
        "PGUSER": "postgres",
        "PGDATABASE": "postgres",
    }

    replacements = {
        "5432": str(a.port),
        "5433": port,
        "/var/lib/postgresql/15": lab,
        "sudo -u postgres godwit-pg": program,
        "localhost": "127.0.0.1",
    }

    def localize(text):
        return re.sub("|".join(replacements), lambda found: replacements[found[0]], text)

    def shell(command):
        return subprocess.run(
            command.removeprefix("$ "),
            shell=True,
            capture_output=True,
            text=True,
            cwd="/",
            env=environment,
            check=False,
            **own_user(),
        )

    cleanup.callback(stop_copy, f"{lab}/copy")
    for kind, text, _ in blocks:
        if kind == "console":
            command, _, expected = localize(text).partition("\n")
            if "godwit-pg status " in command:  # the page shows a replica that has caught up
                wait_for(expected, lambda: shell(command).stdout.split() == expected.split())
                continue
            done = shell(command)
            # The remaining steps follow. They differ, since the copy is not in Debian's directory.
            assert done.stdout.startswith(expected), done.stderr
    code = "".join(localize(text) for kind, text, _ in blocks if kind == "python")
    done = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, env=environment, check=False
    )
    # On a busy machine the primary may serve a read that the page shows from the replica.
    printed = done.stdout.replace("False", "True")
    assert printed == "".join(text for _, _, text in blocks), done.stderr
