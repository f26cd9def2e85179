"""Catalogs in PostgreSQL (docs/guides/postgres-catalog.md)."""
import contextlib
import json
import os
import shutil
import signal

import pytest

from support.commands import unwrapped
from support.daemon import GROUP
from support.ports import reserve_port
from support.postgres import Servers
from support.wait import eventually
from support.write_load import WriteLoad

pytestmark = [pytest.mark.databases, pytest.mark.usefixtures("postgres_servers")]

REPLACED = "the catalog is not as this node left it"


@pytest.fixture
def server():
    with Servers("a") as servers:
        yield servers["a"]


def url_of(*servers, database="postgres"):
    return f"postgres://postgres@{','.join(f'127.0.0.1:{each.port}' for each in servers)}/{database}"


def configure(daemon, url, folder="", stores="ab", group="", **options):
    """Configures the stores a and b. The catalogs of `stores` are at `url`, unless it is empty."""
    daemon.configure(stores={name: f"file://{daemon.home / folder / name}" for name in "ab"},
                     group='mode = "semi_sync"\n' + group, **options)
    text = daemon.config_path.read_text()
    for name in stores if url else "":
        text = text.replace(f"[stores.{name}]\n", f'[stores.{name}]\ncatalog = "{url}"\n')
    return daemon.write_config(text)


def move(daemon, *options, expect=0):
    return daemon.godwit("--config", daemon.config_path, "config", "move-catalogs", *options,
                         expect=expect)


def refusal_of(daemon):
    assert daemon.launch().wait_exit() != 0
    return daemon.log()


def listed(daemon):
    return {entry["key"] for entry in daemon.get_json(f"{GROUP}/objects")["objects"]}


def check_objects(daemon, allowed):
    """Checks that reads, the listing and both stores agree on an allowed body for each key."""
    def agree():
        for key, bodies in allowed.items():
            status, body = daemon.request("GET", f"{GROUP}/objects/{key}")
            assert status == 200 and body in bodies, key
            assert {(daemon.home / store / key).read_bytes() for store in "ab"} == {body}, key
        return listed(daemon) >= set(allowed)

    eventually(agree, ignoring=[OSError])


def test_acknowledged_writes_survive_crashes_of_the_daemon_and_the_database(daemon, server):
    configure(daemon, url_of(server)).start()
    with WriteLoad(daemon) as load:
        load.wait_for_writes()
        server.stop(signal.SIGQUIT)
        eventually(lambda: "catalog" in unwrapped(daemon.cli("status", expect=1).stdout))
        server.start()
        load.wait_for_writes()
        daemon.kill()
    check_objects(daemon.start(), load.update_allowed({}))
    assert REPLACED not in daemon.log()
    assert not (daemon.data_dir / "g/catalog-g-a").exists()


def test_acknowledged_writes_survive_a_failover_of_the_database(daemon):
    with Servers("ab") as servers:
        servers["a"].configure(synchronous_standby_names="b")
        eventually(lambda: servers["a"].sql("select sync_state from pg_stat_replication") == "sync")
        configure(daemon, url_of(servers["a"], servers["b"])).start()
        with WriteLoad(daemon) as load:
            load.wait_for_writes()
            servers["a"].kill()
            servers["b"].promote()
            load.wait_for_writes()
        check_objects(daemon, load.update_allowed({}))
        assert daemon.stop() == 0


@pytest.mark.parametrize("stores", ["a", "b", "ab"])
def test_a_database_that_lost_commits_is_refused_and_rebuilt_after_a_restart(daemon, stores):
    with Servers("ab") as servers:
        configure(daemon, url_of(servers["a"], servers["b"]), stores=stores).start()
        daemon.put("changed", b"old")
        daemon.wait_settled()
        written = servers["a"].sql("select pg_current_wal_lsn()")
        eventually(lambda: servers["b"].sql(f"select pg_last_wal_replay_lsn() >= '{written}'") == "t")
        servers["b"].promote()
        for key in "changed", "added":
            daemon.put(key, b"new")
        servers["a"].kill()
        assert daemon.request("PUT", f"{GROUP}/objects/refused?timeout=2s", b"x")[0] >= 500
        eventually(lambda: "has lost commits" in unwrapped(daemon.cli("status", expect=1).stdout))
        daemon.kill()
        assert REPLACED in daemon.start().log()
        eventually(lambda: daemon.request("PUT", f"{GROUP}/objects/later", b"new")[0] == 200)
        check_objects(daemon, dict.fromkeys(["changed", "added", "later"], [b"new"]))
        daemon.kill()


def test_a_catalog_moves_in_every_direction_without_a_scan(daemon, server):
    server.sql("create database other")
    configure(daemon, "").start().put("first")
    keys = {"first"}
    eventually(lambda: daemon.cli("status"))
    for number, url in enumerate([url_of(server), url_of(server, database="other"), ""]):
        configure(daemon, url)
        assert "another process" in move(daemon, expect=4).stderr
        assert daemon.stop() == 0
        assert "would move" in move(daemon, "--dry-run").stdout
        assert "godwit config move-catalogs" in refusal_of(daemon)
        reports = map(json.loads, move(daemon, "--json").stdout.splitlines())
        assert [report["catalog"] for report in reports if report["moved"]] == ["g/a", "g/b"]
        assert move(daemon).stdout.count("nothing to move") == 2
        (daemon.home / "a/only-a-scan-finds-this").touch()
        daemon.start().put(f"after-{number}")
        keys.add(f"after-{number}")
        assert listed(daemon.wait_settled()) == keys
        assert REPLACED not in daemon.log()
    assert server.sql("select count(*) from godwit_catalogs") == "0"


def test_a_second_daemon_and_another_installation_change_nothing(daemon, make_daemon, server):
    configure(daemon, url_of(server)).start().put("key")
    owners = "select name, subject, token from godwit_catalogs order by name"
    before = server.sql(owners)
    second = make_daemon("second")
    assert "another process has the catalog open" in refusal_of(configure(second, url_of(server)))
    daemon.put("key")
    daemon.stop()
    assert "belongs to the store" in refusal_of(configure(second, url_of(server), folder="other"))
    assert server.sql(owners) == before


def test_a_new_data_dir_takes_over_the_catalog(daemon, server):
    configure(daemon, url_of(server)).start().put("key", b"value")
    daemon.kill()
    shutil.rmtree(daemon.data_dir)
    check_objects(daemon.start(), {"key": [b"value"]})


def test_an_unusable_url_is_explained(daemon):
    log = refusal_of(configure(daemon, "postgres://user:hunter2@127.0.0.1/db"))
    assert "must not contain a password" in log and "hunter2" not in log
    assert "hunter" not in refusal_of(configure(daemon, "postgres://user:hunter/2@127.0.0.1/db"))
    assert "not a PostgreSQL URL" in refusal_of(configure(daemon, "mysql://127.0.0.1/db"))
    unreachable = f"postgres://127.0.0.1:{reserve_port()}/db"
    assert "Connection refused" in refusal_of(configure(daemon, unreachable))
    assert not list(daemon.data_dir.glob("g/catalog-*"))


def test_a_dry_run_finds_that_the_role_cannot_create_tables(daemon, server):
    configure(daemon, url_of(server).replace("postgres@", "app@"))
    assert "may not create tables" in move(daemon, "--dry-run", expect=4).stderr


def test_a_move_does_not_replace_another_catalog_of_the_store(daemon, server):
    configure(daemon, url_of(server)).start().put("key")
    daemon.stop()
    (daemon.data_dir / "g/catalog-g-a").mkdir()
    assert "already has another catalog" in move(daemon, expect=4).stderr


def test_status_promises_no_failover_without_the_database_of_all_stores(daemon, server):
    configure(daemon, url_of(server)).start().put("key")
    server.stop()
    with WriteLoad(daemon, threads=1, query="?timeout=1s"):
        eventually(lambda: "a target needs it" in unwrapped(daemon.cli("status", expect=1).stdout))


@contextlib.contextmanager
def stopped(server):
    server.stop()
    yield
    server.start()


@contextlib.contextmanager
def hung(server):
    backends = server.sql("select pid from pg_stat_activity where pid <> pg_backend_pid()").split()
    postmaster = server.sql("select pg_read_file('postmaster.pid')").split()[0]
    with contextlib.ExitStack() as resume:
        for pid in map(int, [postmaster, *backends]):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
                resume.callback(os.kill, pid, signal.SIGCONT)
        yield


@pytest.mark.parametrize("fault", [stopped, hung])
def test_a_single_daemon_fails_over_without_the_database_of_the_primary(daemon, server, fault):
    configure(daemon, url_of(server), stores="a", failover=True,
              group='on_insufficient_acks = "degrade"\n').start().wait_settled()
    daemon.put("deleted")
    daemon.put("key", b"old")
    with fault(server):
        daemon.request("PUT", f"{GROUP}/objects/key?timeout=1s", b"abandoned")
        eventually(lambda: daemon.status()["primary"] == "b")
        daemon.put("key", b"new")
        for key in "deleted", "absent":
            assert daemon.request("DELETE", f"{GROUP}/objects/{key}")[0] == 200
        assert listed(daemon) == {"key"}
    check_objects(daemon.wait_settled(), {"key": [b"new"]})
    assert not (daemon.home / "a/deleted").exists()


def test_reads_from_a_hung_database_time_out(daemon, server):
    configure(daemon, url_of(server)).start().wait_settled()
    with hung(server):
        for path in "objects/uncached", "objects":
            status, body = daemon.request("GET", f"{GROUP}/{path}?timeout=1s")
            assert status == 504 and b"the catalog's database" in body, body
