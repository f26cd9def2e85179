"""Follows the restore of pg/docs/backups.md on a Patroni cluster that has lost all its servers."""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from lab import SCOPE, Lab, encode
from support import postgres
from support.programs import require

pytestmark = pytest.mark.patroni

PAGE = Path(__file__).resolve().parents[2] / "docs/backups.md"


@pytest.fixture
def home():
    require("pgbackrest")
    with tempfile.TemporaryDirectory(prefix="godwit-restore.", dir="/dev/shm") as directory:
        shutil.chown(directory, "postgres")
        yield Path(directory)


def run_on_a(lab, command):
    with tempfile.TemporaryFile("w+") as output:  # A started server would keep a pipe open.
        done = subprocess.run(
            [*lab.machines["a"].inside(), "sh", "-ec", command], cwd="/", text=True, timeout=120,
            stdout=output, stderr=subprocess.STDOUT)
        output.seek(0)
        assert done.returncode == 0, f"{command}\n{output.read()}"


def test_a_restored_server_becomes_the_writable_leader(home):
    backrest = f"pgbackrest --config={home}/conf --stanza={SCOPE}"
    as_postgres = "setpriv --reuid=postgres --regid=postgres --init-groups"
    archiving = {"archive_mode": "on", "archive_command": f"{backrest} archive-push %p"}
    with Lab(parameters=archiving) as lab:
        (home / "conf").write_text(
            f"[global]\nrepo1-path={home}/fra1/pgbackrest\nrepo1-bundle=y\nstart-fast=y\n"
            f"compress-type=none\nlog-level-file=off\nlock-path={home}/locks\n"
            f"[{SCOPE}]\npg1-path={lab.data('a')}\npg1-socket-path={lab.sockets('a')}\n")
        run_on_a(lab, f"{as_postgres} sh -ec '{backrest} stanza-create; {backrest} backup'")
        lab.sql("a", "create table archived as select 42 answer")
        run_on_a(lab, f"{as_postgres} {backrest} check")
        for name in "abc":
            lab.kill_machine(name)
        for name in "abc":
            shutil.rmtree(lab.data(name))
        lab.end_session()

        section = PAGE.read_text().split("## 4. ")[1]
        for old, new in {
            "sudo -u postgres": as_postgres,
            f"pgbackrest --stanza={SCOPE}": backrest,
            f"/var/lib/postgresql/15/{SCOPE}": lab.data("a"),
            "/usr/lib/postgresql/15/bin": postgres.PROGRAMS,
            "/srv": home,
            "sudo ": "",
        }.items():
            section = section.replace(old, str(new))
        for command in re.findall(r"^\$ ((?:.*\\\n)*.*)", section, re.MULTILINE):
            if command.endswith(f" remove {SCOPE}"):  # The lab lacks the libraries of patronictl.
                lab.etcd("kv/deleterange", key=encode(f"/service/{SCOPE}/"),
                         range_end=encode(f"/service/{SCOPE}0"))
            elif not command.startswith("systemctl"):
                run_on_a(lab, command)
        lab.start_patroni("a")

        lab.wait_for("a leads", lambda: lab.leader() == "a")
        lab.wait_for("the promotion", lambda: lab.sql("a", "select pg_is_in_recovery()") == "f")
        lab.wait_for("commits need no standby", lambda: lab.sql(
            "a", "select current_setting('synchronous_standby_names') = ''") == "t")
        lab.sql("a", "insert into archived values (1)")
        assert lab.sql("a", "select sum(answer) from archived") == "43"
