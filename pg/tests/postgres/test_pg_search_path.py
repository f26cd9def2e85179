"""godwit runs no code of a database's owner, whatever the owner does to search_path."""

import datetime
import json
import os
import subprocess
import uuid
from pathlib import Path

import pytest

from godwit.postgres import Cluster
from support.postgres import own_user, wait_for
from support.postgres_traps import SPRUNG, add_closer_matches, shadow_every_name

pytestmark = pytest.mark.databases


@pytest.fixture
def servers(start_servers):
    return start_servers(names="ab")


def run(program, *words):
    return subprocess.run([program, *words], capture_output=True, text=True, cwd="/",
                          env={**os.environ, "HOME": os.path.dirname(program)}, **own_user())


def set_traps(servers):
    shadow_every_name(servers["a"])
    wait_for("the standby has the traps", lambda: "trap" in servers["b"].sql("show search_path"))


def sprung_traps(servers):
    return [name for name, server in servers.servers.items()
            if SPRUNG in Path(f"{server.directory}.log").read_text()]


def test_status_does_not_make_the_owner_a_superuser(program, a):
    a.sql("alter database postgres owner to app")
    a.sql("""set role app;
        create function public.pg_is_in_recovery() returns bool language plpgsql as $$ begin
          begin alter role app superuser; exception when others then null; end;
          return pg_catalog.pg_is_in_recovery();
        end $$;
        alter database postgres set search_path = public, pg_catalog""")
    assert "primary" in run(program, "status", a.url).stdout
    assert a.sql("select rolsuper from pg_roles where rolname = 'app'") == "f"


def test_a_closer_match_on_the_default_path_is_not_called(program, servers, a):
    add_closer_matches(a)
    a.sql("alter role app set synchronous_commit = off")
    assert "role app: synchronous_commit=off" in run(program, "doctor", a.url).stdout
    assert sprung_traps(servers) == []


def test_the_commands_use_no_shadowed_name(program, servers, a):
    set_traps(servers)
    for urls in ([a.url], servers.urls):
        status = json.loads(run(program, "status", *urls, "--json").stdout)
        assert [each["role"] for each in status["servers"]] == ["primary", "standby"]
    checks = json.loads(run(program, "doctor", *servers.urls, "--json").stdout)["checks"]
    assert [each["severity"] for each in checks if each["id"] == "fsync"] == ["problem"] * 2

    os.chmod(servers.lab, 0o777)
    os.remove(f"{a.directory}/postgresql.conf")  # Makes add-replica copy the running settings.
    done = run(program, "add-replica", a.url, f"{servers.lab}/new", "--no-start")
    assert done.returncode == 0, done.stderr
    settings = Path(servers.lab, "new/postgresql.conf").read_text()
    assert "wal_log_hints" in settings and "search_path" not in settings
    assert sprung_traps(servers) == []


def test_an_application_keeps_its_path_but_godwit_uses_no_shadowed_name(servers):
    set_traps(servers)
    values = (b"\0", datetime.date(2027, 1, 3), float("inf"),
              datetime.datetime(2027, 1, 3, tzinfo=datetime.timezone.utc))
    # Between two rare polls, each read has to ask the standby for its position.
    with Cluster(*servers.urls, check_interval=2) as cluster:
        assert cluster.read("show search_path") == [("public, trap, pg_catalog",)]
        cluster.write("insert into t values (1)")
        cluster.transaction(lambda t: t.run("insert into t values (2)"))
        assert cluster.read("select i from t order by i") == [(1,), (2,)]
        assert cluster.read("select %s, %s, %s, %s", values) == [values]
        assert cluster.read("select %s", (uuid.UUID(int=0),)) == [(str(uuid.UUID(int=0)),)]
    assert sprung_traps(servers) == []
