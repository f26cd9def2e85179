"""Real PostgreSQL servers on loopback, in a temporary directory, for tests and benchmarks.

    with Servers() as servers:              # a, b and c: one primary and two standbys
        servers["b"].freeze()

If the caller is root, the servers run as the user `postgres`, because PostgreSQL refuses root.
"""

import contextlib
import glob
import os
import pwd
import re
import shutil
import signal
import subprocess
import tempfile

from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT, eventually

PROGRAMS = max(
    glob.glob("/usr/lib/postgresql/*/bin"),
    key=lambda path: int(path.split("/")[4]),
    default=os.path.dirname(shutil.which("postgres") or ""),
)
SETTINGS = """
listen_addresses = '127.0.0.1'
unix_socket_directories = ''
shared_buffers = 16MB
max_connections = 60
wal_log_hints = on
max_slot_wal_keep_size = 1GB
log_line_prefix = '%m [%p] '
wal_receiver_timeout = 5s
wal_retrieve_retry_interval = 200ms
hot_standby_feedback = on
autovacuum = off
"""


def wait_for(what, condition, seconds=DEFAULT_TIMEOUT):
    """Calls eventually(), retries after connection errors, and names `what` in a failure."""
    try:
        return eventually(
            condition, timeout=seconds, ignoring=(subprocess.CalledProcessError, OSError)
        )
    except AssertionError as error:
        raise AssertionError(f"waiting for '{what}': {error}") from error


def is_installed():
    return bool(PROGRAMS and shutil.which("psql"))


def own_user():
    """Returns the `subprocess` options that run a PostgreSQL program as a permitted user."""
    if os.geteuid() != 0:
        return {}
    user = pwd.getpwnam("postgres")
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}


def run(*command):
    done = subprocess.run(
        [f"{PROGRAMS}/{command[0]}", *command[1:]],
        capture_output=True,
        text=True,
        cwd="/",
        env={**os.environ, "LC_ALL": "C.UTF-8"},
        **own_user(),
    )
    if done.returncode:
        raise AssertionError(f"{' '.join(command)}: {done.stdout}{done.stderr}")
    return done.stdout


class Server:
    def __init__(self, name, directory, port):
        self.name, self.directory, self.port = name, directory, port
        self.process = None

    @property
    def url(self):
        return f"host=127.0.0.1 port={self.port} user=postgres dbname=postgres"

    def start(self, wait=True, options=()):
        with open(f"{self.directory}.log", "ab") as log:
            self.process = subprocess.Popen(
                [f"{PROGRAMS}/postgres", "-D", self.directory, *options],
                stdout=log,
                stderr=log,
                cwd="/",
                **own_user(),
            )
        if wait:
            wait_for(f"{self.name} responds", lambda: self.sql("select 1"))

    def sql(self, text):
        """Runs a query and returns its output as text. Raises OSError if the query fails."""
        done = subprocess.run(
            ["psql", self.url, "-qAtXc", text],
            capture_output=True,
            text=True,
            timeout=DEFAULT_TIMEOUT,
            check=False,
        )
        if done.returncode:
            raise OSError(done.stderr)
        return done.stdout.strip()

    def stop(self, how=signal.SIGINT):
        """Stops the server: SIGINT is a fast shutdown, SIGQUIT an immediate shutdown."""
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                self.thaw()
                self.process.send_signal(how)
            self.process.wait()
            self.process = None

    def kill(self):
        """Kills all processes of the server, as a power failure would."""
        for process in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)
        self.process.wait()
        self.process = None

    def processes(self):
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as children:
            return [self.process.pid, *map(int, children.read().split())]

    def freeze(self):
        for process in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGSTOP)

    def thaw(self):
        for process in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGCONT)

    def configure(self, **settings):
        """Changes settings and reloads them. Some settings need a restart."""
        with open(f"{self.directory}/postgresql.auto.conf", "a") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in settings.items())
        if self.process:
            os.kill(self.process.pid, signal.SIGHUP)

    def follow(self, primary):
        """Makes this server a standby of `primary`, with a replication slot, at its next start."""
        open(f"{self.directory}/standby.signal", "w").close()
        self.configure(
            primary_conninfo=f"host=127.0.0.1 port={primary.port} user=postgres "
            f"application_name={self.name}",
            primary_slot_name=self.name,
        )

    def promote(self):
        self.sql("select pg_promote()")


class Servers:
    """A primary, `a`, and standbys. Each instance is a fresh copy of a cached template."""

    templates = {}

    def __init__(self, names="abc", durable=False, segment_mb=1):
        self.lab = tempfile.mkdtemp(prefix="godwit-postgres.")
        os.chmod(self.lab, 0o755)
        self.servers = {}
        template = self.template(names, segment_mb)
        for name in names:
            directory = f"{self.lab}/{name}"
            subprocess.run(["cp", "-a", f"{template}/{name}", directory], check=True)
            server = self.servers[name] = Server(name, directory, reserve_port())
            server.configure(port=server.port, fsync="on" if durable else "off")
        for name in names[1:]:
            self.servers[name].follow(self.servers["a"])
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise

    def _start(self):
        for server in self.servers.values():
            server.start(wait=False)
        for server in self.servers.values():
            wait_for(f"{server.name} responds", lambda s=server: s.sql("select 1"))
        wait_for(
            "all standbys stream",
            lambda: (
                self["a"].sql(
                    "select count(*) from pg_stat_replication where state = 'streaming'"
                    " and replay_lsn >= pg_current_wal_flush_lsn()"
                )
                == str(len(self.servers) - 1)
            ),
        )

    @classmethod
    def template(cls, names, segment_mb):
        """Returns a directory with the data of a stopped primary and its standbys."""
        if (names, segment_mb) in cls.templates:
            return cls.templates[names, segment_mb]
        lab = cls.templates[names, segment_mb] = tempfile.mkdtemp(
            prefix="godwit-postgres-template."
        )
        os.chmod(lab, 0o777)
        run(
            "initdb",
            "-D",
            f"{lab}/a",
            "-A",
            "trust",
            "-N",
            "-U",
            "postgres",
            f"--wal-segsize={segment_mb}",
        )
        with open(f"{lab}/a/postgresql.conf", "a") as file:
            file.write(SETTINGS)
        primary = Server("a", f"{lab}/a", reserve_port())
        primary.configure(port=primary.port, fsync="off")
        primary.start()
        for name in names:
            primary.sql(f"select pg_create_physical_replication_slot('{name}')")
        primary.sql("create table t (i bigint primary key, v text)")
        primary.sql("create role app login; grant all on t to app")
        primary.stop()
        for name in names[1:]:
            subprocess.run(["cp", "-a", f"{lab}/a", f"{lab}/{name}"], check=True)
        return lab

    def __getitem__(self, name):
        return self.servers[name]

    @property
    def urls(self):
        return [server.url for server in self.servers.values()]

    def logs(self):
        text = ""
        for server in self.servers.values():
            with open(f"{server.directory}.log", errors="replace") as log:
                text += (
                    f"== {server.name}\n"
                    + re.sub(r"(?m)^.*starting PostgreSQL.*\n", "", log.read())[-4000:]
                )
        return text

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for server in self.servers.values():
            server.stop(signal.SIGQUIT)
        shutil.rmtree(self.lab, ignore_errors=True)

    @classmethod
    def forget(cls):
        """Deletes the cached templates."""
        for lab in cls.templates.values():
            shutil.rmtree(lab, ignore_errors=True)
        cls.templates.clear()
