"""Follows pg/docs/backups.md with an unmodified pgBackRest."""

import json
import os
import re
import shutil
from pathlib import Path

import pytest

from support.daemon import Cli, Daemon
from support.ports import reserve_port
from support.postgres import own_user, wait_for
from support.programs import require, run
from support.wait import eventually

pytestmark = pytest.mark.databases

PAGE = (Path(__file__).resolve().parents[2] / "docs/backups.md").read_text()


class Site:
    """A PostgreSQL server and a daemon with three stores, configured by the page's examples."""

    def __init__(self, server, daemon):
        self.server, self.daemon, self.home = server, daemon, daemon.home
        self.replacements = {
            "/etc/godwit": self.home,
            "/var/lib/postgresql/15/orders": server.directory,
            "/var/lib/godwit": daemon.data_dir,
            "/srv": self.home,
            "9000": reserve_port(),
            "sudo chown": "true",
        }
        run("sh", "-ec", self.examples("console")[0].replace("$ ", "").replace("sudo ", ""))
        self.replacements["SECRET"] = (self.home / "pgbackrest.secret").read_text().strip()
        daemon.write_config(self.examples("toml")[0] + f'[api]\nlisten = "127.0.0.1:{daemon.port}"')
        self.config = self.home / "pgbackrest.conf"
        self.config.write_text(
            self.examples("ini")[0].replace("[global]", "[global]\nlog-level-file=off\n"
                                            f"lock-path={self.home}/locks")
            + f"pg1-port={server.port}\npg1-socket-path={self.home}\n")

    def localize(self, text):
        for old, new in self.replacements.items():
            text = text.replace(old, str(new))
        return text.replace("pgbackrest --", f"pgbackrest --config={self.home}/pgbackrest.conf --")

    def examples(self, language):
        blocks = re.findall(rf"```{language}\n(.*?)```", PAGE, re.DOTALL)
        return [self.localize(block) for block in blocks]

    @staticmethod
    def run_examples(block):
        for command in re.findall(r"\$ sudo -u postgres ((?:.*\\\n)*.*)", block):
            run("sh", "-c", command, cwd="/", **own_user())

    def archive(self, row):
        """Commits a row. Returns a function that reports whether the row is in the archive."""
        self.server.sql(f"insert into t values ({row}, '')")
        segment = self.server.sql("select pg_walfile_name(pg_switch_wal())")
        return lambda: self.server.sql("select last_archived_wal from pg_stat_archiver") >= segment

    def archive_check(self):
        godwit_pg = Cli(self.daemon.godwit.binary.with_name("godwit-pg"), self.home)
        report = godwit_pg("doctor", self.server.url, "--json", expect=None).stdout
        return next(each["severity"] for each in json.loads(report)["checks"]
                    if each["id"] == "archive")


def test_backups_continue_after_losing_a_store_and_restore_from_one_region(build, start_servers):
    require("pgbackrest")
    servers = start_servers(names="a")
    os.chmod(servers.lab, 0o777)
    server, home = servers["a"], Path(servers.lab)
    with Daemon(build / "godwit", home) as daemon:
        site = Site(server, daemon)
        assert site.archive_check() == "warning"
        daemon.start()
        server.stop()
        server.configure(unix_socket_directories=home,
                         **dict(re.findall(r'(archive_\w+): "?([^"\n]+)', site.examples("yaml")[0])))
        server.start()
        _, backup, _, restore, _ = site.examples("console")  # The other blocks are for Patroni.
        site.run_examples(backup)
        wait_for("the first row is archived", site.archive(1))

        (home / "sgp1").rename(home / "lost")
        wait_for("archiving continues", site.archive(2))
        assert daemon.status("/api/v1/groups/backups")["primary"] != "sgp1"
        eventually(lambda: site.archive_check() == "ok")

        daemon.kill()
        with site.config.open("a") as config:  # By default, pgBackRest retries for minutes.
            config.write("[global:archive-push]\nio-timeout=1\njob-retry=0\n")
        site.archive(3)
        eventually(lambda: site.archive_check() == "problem")

    server.kill()
    for lost in (server.directory, daemon.data_dir, home / "lost", home / "nyc3"):
        shutil.rmtree(lost)
    site.run_examples(restore)
    server.start()
    wait_for("recovery ends", lambda: server.sql("select pg_is_in_recovery()") == "f")
    assert server.sql("select array_agg(i order by i) from t") == "{1,2}"
