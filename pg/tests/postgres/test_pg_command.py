"""Tests the `godwit-pg` commands on real servers."""

import json
import os
import re
import shutil
import signal
import socketserver
import subprocess
import threading
from pathlib import Path

import pytest

from godwit.postgres import check_replication_health
from support.ports import reserve_port
from support.postgres import PROGRAMS, Server, own_user, wait_for
from support.programs import run
from support.relay import Relay
from support.wait import eventually

pytestmark = pytest.mark.databases


@pytest.fixture
def godwit_pg(program, servers):
    """Returns a function that runs `godwit-pg`, checks the exit code and returns all output."""

    def godwit_pg(*words, code=0, path=os.environ["PATH"], **options):
        done = subprocess.run(
            [program, *words],
            capture_output=True,
            text=True,
            cwd="/",
            env={**os.environ, "HOME": servers.lab, "PATH": path},
            **options,
        )
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done.stdout + done.stderr

    return godwit_pg


def wait_for_status(godwit_pg, pattern, *urls):
    """Returns the status table once it matches. Even an idle primary writes, and causes lag."""
    return wait_for(pattern, lambda: re.search(pattern, godwit_pg("status", *urls))).string


def fake_programs(parent, version):
    """Creates a folder of PostgreSQL programs whose pg_ctl reports `version` and cannot start."""
    folder = Path(parent, version)
    folder.mkdir()
    (folder / "pg_basebackup").symlink_to(f"{PROGRAMS}/pg_basebackup")
    (folder / "pg_ctl").write_text(
        f'#!/bin/sh\necho "pg_ctl (PostgreSQL) {version}.99"; [ "$1" = --version ]\n'
    )
    (folder / "pg_ctl").chmod(0o755)
    return str(folder)


def test_status_and_lag_reflect_the_servers(godwit_pg, servers, a, b):
    table = wait_for_status(godwit_pg, rf"127.0.0.1:{b.port} +standby +healthy +0", *servers.urls)
    assert re.search(rf"127.0.0.1:{a.port} +primary +healthy +-", table)
    hosts = f"host=127.0.0.1,127.0.0.1 port={a.port},{b.port} user=postgres"
    status = json.loads(eventually(lambda: godwit_pg("status", hosts, "--json")))
    assert [each["role"] for each in status["servers"]] == ["primary", "standby"]
    eventually(lambda: godwit_pg("lag", *servers.urls, "--max-lag", "5s"))

    b.sql("select pg_wal_replay_pause()")
    wait_for("replay pauses", lambda: b.sql("select pg_get_wal_replay_pause_state()") == "paused")
    a.sql("insert into t values (1, '')")
    eventually(lambda: godwit_pg("lag", *servers.urls, "--max-lag", "1ms", code=1))
    b.kill()
    assert "unhealthy" in godwit_pg("status", *servers.urls, code=1)
    assert "refused" in godwit_pg("status", "host=127.0.0.1 port=1", code=1)


def test_status_explains_its_failure(godwit_pg, a, b):
    assert "None of these servers accepts writes" in godwit_pg("status", b.url, code=1)
    assert "\t" not in godwit_pg("status", "host=127.0.0.1 port=1", code=1)
    assert "listed twice" in godwit_pg("status", a.url, a.url, code=None)


@pytest.mark.parametrize("distant", ["a", "b"])
def test_a_server_at_a_300_ms_round_trip_is_healthy_and_has_no_lag(godwit_pg, servers, distant):
    servers["a"].sql("insert into t values (1, '')")
    wait_for("the commit is old", lambda: servers["b"].sql(
        "select now() - pg_last_xact_replay_timestamp() > '6s'") == "t")
    with Relay(servers[distant].port, round_trip=0.3) as relay:
        urls = [url.replace(str(servers[distant].port), str(relay.port)) for url in servers.urls]
        godwit_pg("status", *urls)
        godwit_pg("lag", *urls, "--max-lag", "5s")
        checks = json.loads(godwit_pg("doctor", *urls, "--json", code=None))["checks"]
        assert [each["severity"] for each in checks if each["id"] == "server"] == ["ok"] * 3
        health = check_replication_health(urls[0], urls[1:])
        assert [each["healthy"] for each in (health["primary"], *health["replicas"])] == [True] * 3


def test_status_fails_if_etcd_is_unreachable(godwit_pg, servers):
    config = Path(servers.lab, "godwit-pg.toml")
    config.write_text(
        f'[postgres.shop]\nservers = {json.dumps(servers.urls)}\netcd = ["http://127.0.0.1:1"]\n'
    )
    assert re.search(
        "primary +healthy", godwit_pg("status", "shop", "--config", str(config), code=1)
    )


def test_connection_strings_work_although_the_config_is_unreadable(godwit_pg, servers, a):
    config = Path(servers.lab, "godwit-pg.toml")
    config.write_text('[api]\noperate_token = "file:/nowhere/token"\n')
    assert "healthy" in godwit_pg("status", a.url, "--config", str(config), code=None)
    assert "/nowhere/token" in godwit_pg("status", "shop", "--config", str(config), code=2)


# Elements: B17
def test_doctor_finds_unsafe_settings(godwit_pg, servers, a):
    report = json.loads(godwit_pg("doctor", *servers.urls, "--json", code=1))
    found = {(each["id"], each["severity"]) for each in report["checks"]}
    assert (
        {
            ("fsync", "problem"),
            ("zone", "warning"),
            ("manager", "warning"),
            ("archive", "warning"),
            ("readers", "advice"),
            ("copies", "ok"),
            ("slot_limit", "ok"),
            ("rewind", "ok"),
        }
    ) <= found
    a.sql("alter role app set synchronous_commit = off")
    text = godwit_pg("doctor", *servers.urls, code=1)
    assert "role app: synchronous_commit=off" in text


def test_doctor_finds_a_logical_slot_that_a_failover_would_lose(godwit_pg, servers, a, b):
    a.configure(wal_level="logical")
    a.stop()
    a.start()
    a.sql("select pg_create_logical_replication_slot('cdc', 'pgoutput')")
    b.configure(hot_standby_feedback="off")
    wait_for("the setting applies", lambda: b.sql("show hot_standby_feedback") == "off")
    checks = json.loads(godwit_pg("doctor", a.url, b.url, "--json", code=1))["checks"]
    found = {each["id"]: each["what"] for each in checks if each["severity"] != "ok"}
    assert found["logical_slot"].endswith(f"{b.port} would lose the logical slot 'cdc'")
    assert found["feedback"] == "hot_standby_feedback is off"


def test_doctor_reports_malformed_replies_and_checks_the_other_servers(godwit_pg, a):
    class Garbled(socketserver.BaseRequestHandler):
        def handle(self):
            self.request.recv(1000)
            fields = b"SFATAL\0C28000\0Mung\xfcltig\0\0"  # The message is in Latin-1.
            self.request.sendall(b"E" + (len(fields) + 4).to_bytes(4, "big") + fields)

    def problems(*urls):
        checks = json.loads(godwit_pg("doctor", *urls, "--json", code=1))["checks"]
        return {each["id"]: each["what"] for each in checks if each["severity"] == "problem"}

    with socketserver.TCPServer(("127.0.0.1", 0), Garbled) as fake:
        threading.Thread(target=fake.serve_forever, daemon=True).start()
        found = problems(a.url, f"host=127.0.0.1 port={fake.server_address[1]} sslmode=disable "
                                "gssencmode=disable")
        fake.shutdown()
    assert "ltig" in found["server"] and "fsync" in found

    a.sql("""set allow_system_table_mods = on;
             alter view pg_stat_archiver rename to archiver;
             create view pg_catalog.pg_stat_archiver as select * from archiver where false""")
    assert "malformed" in problems(a.url)["reply"]


# Elements: B6 B7
def test_add_replica_creates_a_standby_with_a_slot(godwit_pg, servers, a, b, cleanup):
    place, port = f"{servers.lab}/new", reserve_port()
    words = ("add-replica", a.url, place, "--name", "new", "--port", str(port))
    if os.geteuid() == 0:
        assert "sudo -u postgres" in godwit_pg(*words, code=4)
    os.chmod(servers.lab, 0o777)
    user = own_user()
    assert "is not empty" in godwit_pg(*words[:2], a.directory, *words[3:], code=4, **user)
    assert "already has a slot 'b'" in godwit_pg(*words[:4], "b", code=4, **user)
    assert "is a standby" in godwit_pg(words[0], b.url, *words[2:], code=2, **user)
    assert "is in use" in godwit_pg(*words[:-1], str(b.port), code=4, **user)
    assert not os.path.exists(place)
    assert a.sql("select count(*) from pg_replication_slots") == "3"

    godwit_pg(*words, **user)
    with open(f"{place}/postmaster.pid") as file:
        cleanup.callback(os.kill, int(file.readline()), signal.SIGQUIT)
    a.sql("insert into t values (7, 'seen')")
    wait_for(
        "the replica has the row",
        lambda: (
            subprocess.run(
                [
                    "psql",
                    f"host=127.0.0.1 port={port} user=postgres",
                    "-qAtc",
                    "select v from t where i = 7",
                ],
                capture_output=True,
                text=True,
                check=False,
            ).stdout
            == "seen\n"
        ),
    )
    assert a.sql("select active from pg_replication_slots where slot_name = 'new'") == "t"
    wait_for_status(godwit_pg, "new +standby +healthy +0", a.url)


def test_add_replica_works_for_a_replication_role_and_lists_remaining_steps(godwit_pg, servers, a):
    os.chmod(servers.lab, 0o777)
    a.sql("create role replicator login replication")
    a.configure(max_slot_wal_keep_size=-1)
    wait_for("no limit", lambda: a.sql("show max_slot_wal_keep_size") == "-1")
    os.remove(f"{a.directory}/postgresql.conf")  # Debian keeps this file in /etc instead.
    text = godwit_pg(
        "add-replica",
        f"host=127.0.0.1 port={a.port} user=replicator",
        f"{servers.lab}/new",
        "--no-start",
        **own_user(),
    )
    assert "listen_addresses" in text
    assert "alter system set max_slot_wal_keep_size" in text


@pytest.mark.parametrize("role", ["postgres", "replicator"])
def test_add_replica_copies_settings_from_outside_the_data(godwit_pg, servers, a, cleanup, role):
    os.chmod(servers.lab, 0o777)
    a.sql("create role replicator login replication")
    a.stop()
    settings = shutil.move(f"{a.directory}/postgresql.conf", servers.lab)
    with open(settings, "a") as file:
        file.write("timezone = 'Asia/Singapore'\ndatestyle = 'SQL, DMY'\n"
                   "search_path = '\"it''s\\\\\", public'\napp.tenant = 'shop'\n")
    a.start(options=["-c", f"config_file={settings}"])
    copy = Server("new", f"{servers.lab}/new", reserve_port())
    godwit_pg("add-replica", f"host=127.0.0.1 port={a.port} user={role}", copy.directory,
              "--port", str(copy.port), "--no-start", **own_user())
    cleanup.callback(copy.stop)
    copy.start()
    for name in ["timezone", "datestyle", "intervalstyle", "search_path", "max_connections",
                 "default_text_search_config", *["app.tenant"] * (role == "postgres")]:
        assert copy.sql(f"show {name}") == a.sql(f"show {name}")


def test_add_replica_finds_matching_programs_and_explains_a_failed_start(godwit_pg, servers, a):
    os.chmod(servers.lab, 0o777)
    version = a.sql("show server_version_num")[:2]
    old, right = fake_programs(servers.lab, "10"), fake_programs(servers.lab, version)
    words = ("add-replica", a.url, f"{servers.lab}/new", "--port", str(reserve_port()))
    assert f"not installed in {old}" in godwit_pg(*words, "--programs", old, code=2, **own_user())
    text = godwit_pg(*words, path=f"{old}:{right}", code=4, **own_user())
    assert f"{version}.99" in text
    assert re.search("new/startup.log.*pg_drop_replication_slot", text)


def test_add_replica_refuses_a_disk_that_is_too_small(program, servers, a):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        pytest.skip("mounting a small file system needs root")
    small = f"{servers.lab}/small"
    os.mkdir(small)
    os.chmod(servers.lab, 0o777)
    done = subprocess.run(
        [
            "unshare",
            "--mount",
            "sh",
            "-ec",
            """
            mount -t tmpfs -o size=4m,mode=1777 tmpfs "$1" && shift
            exec setpriv --reuid=postgres --regid=postgres --init-groups "$@" """,
            "sh",
            small,
            program,
            "add-replica",
            a.url,
            f"{small}/new",
            "--name",
            "new",
        ],
        capture_output=True,
        text=True,
        check=False,
        env={**os.environ, "HOME": servers.lab},
    )
    assert done.returncode == 4, done.stdout + done.stderr
    assert re.search("the copy needs .*nothing was written", done.stderr)
    assert a.sql("select count(*) from pg_replication_slots where slot_name = 'new'") == "0"


def test_add_replica_registers_a_debian_cluster_that_starts_at_boot(program, servers, a):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        pytest.skip("private mounts need root")
    version, port = a.sql("show server_version_num")[:2], reserve_port()
    script = f"""
        for each in /etc/postgresql /var/lib/postgresql /var/log/postgresql /run/postgresql; do
          mkdir -p $each; mount -t tmpfs -o uid=$(id -u postgres),mode=755 tmpfs $each
        done
        setpriv --reuid=postgres --regid=postgres --init-groups {program} add-replica \\
          '{a.url}' /var/lib/postgresql/{version}/copy --name copy --port {port}
        # The following commands do what Debian's systemd units do at a shutdown and a boot.
        pg_ctlcluster --skip-systemctl-redirect {version} copy stop
        mkdir {servers.lab}/units
        /lib/systemd/system-generators/postgresql-generator {servers.lab}/units
        test -L {servers.lab}/units/postgresql.service.wants/postgresql@{version}-copy.service
        pg_ctlcluster --skip-systemctl-redirect {version} copy start
        psql -XAt -h 127.0.0.1 -p {port} -U postgres -c 'select pg_is_in_recovery()'"""
    # The new PID namespace ends the copy with the script.
    output = run("unshare", "--mount", "--pid", "--fork", "--mount-proc", "sh", "-ec", script,
                 cwd="/", env={**os.environ, "HOME": servers.lab})
    assert "after a reboot" not in output and output.endswith("\nt\n")
