"""Real PostgreSQL servers on loopback, in a directory of their own, for tests and benchmarks.

    with Servers() as servers:              # a, b and c: one primary and two standbys
        servers["b"].freeze()

They run as the user `postgres` where the caller is root, since PostgreSQL refuses root.
"""
import contextlib
import glob
import os
import pwd
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "support"))
from ports import free_port  # noqa: E402

PROGRAMS = max(glob.glob("/usr/lib/postgresql/*/bin"), key=lambda path: int(path.split("/")[4]),
               default=os.path.dirname(shutil.which("postgres") or ""))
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


def wait_for(what, condition, seconds=30):
    """What `condition` yields once it is true."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with contextlib.suppress(subprocess.CalledProcessError, OSError):
            if found := condition():
                return found
        time.sleep(0.02)
    raise AssertionError(f"not in {seconds} s: {what}")


def own_user():
    """What `subprocess` needs to run PostgreSQL's programs."""
    if os.geteuid() != 0:
        return {}
    user = pwd.getpwnam("postgres")
    return {"user": user.pw_uid, "group": user.pw_gid, "extra_groups": []}


def run(*command):
    done = subprocess.run([f"{PROGRAMS}/{command[0]}", *command[1:]], capture_output=True, text=True,
                          cwd="/", env={**os.environ, "LC_ALL": "C.UTF-8"}, **own_user())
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

    def start(self, wait=True):
        with open(f"{self.directory}.log", "ab") as log:
            self.process = subprocess.Popen([f"{PROGRAMS}/postgres", "-D", self.directory], stdout=log,
                                            stderr=log, cwd="/", **own_user())
        if wait:
            wait_for(f"{self.name} answers", lambda: self.sql("select 1"))

    def sql(self, text):
        """The first value, as a text."""
        done = subprocess.run(["psql", self.url, "-qAtXc", text], capture_output=True, text=True,
                              timeout=30, check=False)
        if done.returncode:
            raise OSError(done.stderr)
        return done.stdout.strip()

    def stop(self, how=signal.SIGINT):
        """By a fast shutdown; SIGQUIT: as a crash."""
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                self.thaw()
                self.process.send_signal(how)
            self.process.wait()
            self.process = None

    def kill(self):
        """As a power cut: no process of it does anything more."""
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
        """Takes effect at once where PostgreSQL allows it."""
        with open(f"{self.directory}/postgresql.auto.conf", "a") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in settings.items())
        if self.process:
            os.kill(self.process.pid, signal.SIGHUP)

    def follow(self, primary):
        """From its next start it is a standby of that server, with a slot there."""
        open(f"{self.directory}/standby.signal", "w").close()
        self.configure(primary_conninfo=f"host=127.0.0.1 port={primary.port} user=postgres "
                                        f"application_name={self.name}", primary_slot_name=self.name)

    def promote(self):
        self.sql("select pg_promote()")


class Servers:
    """One primary, `a`, and standbys. Copies of what was made once, so that each test has new ones."""

    made = {}

    def __init__(self, names="abc", durable=False, segment_mb=1):
        self.lab = tempfile.mkdtemp(prefix="godwit-postgres.")
        os.chmod(self.lab, 0o755)
        self.servers = {}
        template = self.template(names, segment_mb)
        for name in names:
            directory = f"{self.lab}/{name}"
            subprocess.run(["cp", "-a", f"{template}/{name}", directory], check=True)
            server = self.servers[name] = Server(name, directory, free_port())
            server.configure(port=server.port, fsync="on" if durable else "off")
        for name in names[1:]:
            self.servers[name].follow(self.servers["a"])
        for server in self.servers.values():
            server.start(wait=False)
        for server in self.servers.values():
            wait_for(f"{server.name} answers", lambda s=server: s.sql("select 1"))
        wait_for("all follow", lambda: self["a"].sql(
            "select count(*) from pg_stat_replication where state = 'streaming'"
            " and replay_lsn >= pg_current_wal_flush_lsn()") == str(len(names) - 1))

    @classmethod
    def template(cls, names, segment_mb):
        """A primary and its copies, at rest."""
        if (names, segment_mb) in cls.made:
            return cls.made[names, segment_mb]
        lab = cls.made[names, segment_mb] = tempfile.mkdtemp(prefix="godwit-postgres-made.")
        os.chmod(lab, 0o777)
        run("initdb", "-D", f"{lab}/a", "-A", "trust", "-N", "-U", "postgres", f"--wal-segsize={segment_mb}")
        with open(f"{lab}/a/postgresql.conf", "a") as file:
            file.write(SETTINGS)
        primary = Server("a", f"{lab}/a", free_port())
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
                text += f"== {server.name}\n" + re.sub(r"(?m)^.*starting PostgreSQL.*\n", "", log.read())[-4000:]
        return text

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for server in self.servers.values():
            server.stop(signal.SIGQUIT)
        shutil.rmtree(self.lab, ignore_errors=True)

    @classmethod
    def forget(cls):
        """Removes what was made for all tests."""
        for lab in cls.made.values():
            shutil.rmtree(lab, ignore_errors=True)
        cls.made.clear()
