"""Real etcd, Patroni and PostgreSQL on simulated machines that can die, freeze and be partitioned.

    with Lab() as lab:  # a is the leader; b and c are standbys
        lab.kill_machine("a")

Run this under run.sh. Each machine is a network namespace. This process is the router between the
machines, and reaches all of them during a partition. `Lab(version=3)` uses Debian 12's Patroni.
"""

import atexit
import base64
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.request

from support import postgres
from support.postgres import Servers, own_user, wait_for
from support.wait import DEFAULT_TIMEOUT, eventually

ROUTER = "10.7.0.254"
ADDRESSES = {
    "a": "10.7.0.1",
    "b": "10.7.0.2",
    "c": "10.7.0.3",
    "etcd": "10.7.0.11",
    "proxy": "10.7.0.100",
}
PROGRAMS = os.environ.get("GODWIT_PATRONI", "/tmp/godwit-patroni")
SCOPE = "orders"
ROUTINE_LOG_LINES = r"waiting for WAL|connect to the primary|Lock owner|no action|in progress$|^\s"
TRUST = ["local all all trust"] + [
    f"host {what} all {where} trust"
    for what in ("all", "replication")
    for where in ("127.0.0.1/32", "10.7.0.0/24")
]

atexit.register(Servers.forget)


class Machine:
    """A network namespace and the processes in it."""

    def __init__(self, name, address, directory):
        self.name, self.address, self.log = name, address, f"{directory}/{name}.log"
        self.holder = subprocess.Popen(["unshare", "--net", "sleep", "infinity"])
        own = os.readlink("/proc/self/ns/net")
        wait_for("a namespace", lambda: os.readlink(f"/proc/{self.holder.pid}/ns/net") != own)
        self.network = os.readlink(f"/proc/{self.holder.pid}/ns/net")
        self.connect()

    def connect(self):
        subprocess.run(
            ["ip", "-batch", "-"],
            check=True,
            text=True,
            input=f"""
            link add name {self.name} type veth peer name eth0 netns {self.holder.pid}
            addr add {ROUTER}/32 dev {self.name}
            link set dev {self.name} up
            route add {self.address}/32 dev {self.name} src {ROUTER}
            """,
        )
        subprocess.run(
            [*self.inside(), "ip", "-batch", "-"],
            check=True,
            text=True,
            input=f"""
            link set lo up
            addr add {self.address}/32 dev eth0
            link set dev eth0 up
            route add {ROUTER} dev eth0 src {self.address}
            route add default via {ROUTER} src {self.address}
            """,
        )

    def inside(self):
        """Returns the command prefix that runs a program on this machine."""
        return ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net"]

    def start(self, command, as_postgres=False, **options):
        """Starts a detached process that logs to the machine's log. Process 1 reaps the process."""
        user = own_user() if as_postgres else {}
        who = [f"--setuid={user['user']}", f"--setgid={user['group']}"] if user else []
        with open(self.log, "ab") as log:
            subprocess.run(
                [*self.inside(), *who, "setsid", "--fork", *command],
                stdout=log,
                stderr=log,
                cwd="/",
                check=True,
                **options,
            )

    def processes(self, of=""):
        """Returns the pids of "postgres", "patroni" or "godwit-pg", or of all processes."""
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if (
                    int(pid) == self.holder.pid
                    or os.readlink(f"/proc/{pid}/ns/net") != self.network
                ):
                    continue
                program = os.path.basename(os.readlink(f"/proc/{pid}/exe"))
                kind = (
                    "postgres"
                    if program == "postgres"
                    else "patroni"
                    if "python" in program
                    else program
                )
                if of in ("", kind):
                    found.append(int(pid))
        return found

    def send(self, number, of=""):
        """Sends a signal to the processes, including those that are forked meanwhile."""
        sent = set()
        while new := set(self.processes(of)) - sent:
            for pid in new:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, number)
            sent |= new

    def close(self):
        self.send(signal.SIGKILL)
        subprocess.run(
            ["ip", "link", "delete", "dev", self.name], check=True
        )  # Otherwise the link lingers until the kernel frees the namespace.
        self.holder.kill()
        self.holder.wait()


class Lab:
    """A three-member Patroni cluster, started from a copy of a cached template."""

    def __init__(self, version=4, synchronous="quorum", failsafe=True, durable=False,
                 parameters=None, **dynamic):
        if synchronous == "quorum" and version < 4:
            synchronous = "on"
        self.version, self.durable = version, durable
        self.dynamic = {
            "ttl": 30,
            "loop_wait": 10,
            "retry_timeout": 10,
            "maximum_lag_on_failover": 1 << 20,
            "synchronous_mode": {"quorum": "quorum", "on": True, "off": False}[synchronous],
            "failsafe_mode": failsafe,
            # Let Patroni rebuild a former leader if pg_rewind fails, or the server stays down.
            "postgresql": {
                "use_pg_rewind": True,
                "remove_data_directory_on_rewind_failure": True,
                "remove_data_directory_on_diverged_timelines": True,
                "parameters": {
                    "wal_retrieve_retry_interval": "200ms",
                    "max_connections": 100,
                    "shared_buffers": "16MB",
                    "max_slot_wal_keep_size": "1GB",
                    "autovacuum": "off",
                    "fsync": "on" if durable else "off",
                    "log_line_prefix": "%m [%p] ",
                    **(parameters or {}),
                },
            },
            **dynamic,
        }
        self.directory = tempfile.mkdtemp(
            prefix="godwit-patroni-lab.", dir=None if durable else "/dev/shm"
        )
        os.chmod(self.directory, 0o777)
        self.machines, self.nodes = {}, {}
        try:
            self.start()
        except BaseException:
            self.close()
            raise

    def start(self):
        for name, address in ADDRESSES.items():
            self.machines[name] = Machine(name, address, self.directory)
        self.start_etcd()
        self.put("config", json.dumps(self.dynamic))
        template = Servers.template("abc", 1)
        for name in "abc":
            subprocess.run(["cp", "-a", f"{template}/{name}", self.data(name)], check=True)
            self.start_postgres(name, follows="" if name == "a" else "a")
        for name in "abc":
            self.wait_for(f"{name} responds", lambda n=name: self.sql(n, "select 1"))
            self.start_patroni(name)
            if name == "a":
                self.wait_for("a leads", lambda: self.leader() == "a")
        self.wait_until_healthy()

    def wait_for(self, what, condition, seconds=DEFAULT_TIMEOUT, interval=0.05):
        """Returns the first true result of `condition`. A failure includes the machines' logs."""
        try:
            return eventually(
                condition,
                timeout=seconds,
                interval=interval,
                ignoring=(subprocess.CalledProcessError, OSError),
            )
        except AssertionError as error:
            raise AssertionError(f"waiting for '{what}': {error}\n{self.logs()}") from None

    def data(self, name):
        return f"{self.directory}/{name}"

    def sockets(self, name):
        """Returns the directory of a member's Unix socket, and creates it if necessary."""
        path = f"{self.directory}/{name}.sockets"
        os.makedirs(path, exist_ok=True)
        shutil.chown(path, "postgres")
        return path

    # Programs.

    def start_etcd(self):
        address = ADDRESSES["etcd"]
        self.machines["etcd"].start(
            [
                f"{PROGRAMS}/etcd/usr/bin/etcd",
                "--data-dir",
                f"{self.directory}/etcd",
                "--log-level",
                "warn",
                "--listen-client-urls",
                f"http://{address}:2379",
                "--advertise-client-urls",
                f"http://{address}:2379",
                "--listen-peer-urls",
                "http://127.0.0.1:2380",
                "--heartbeat-interval",
                "20",
                "--election-timeout",
                "200",
            ]
        )
        self.wait_for("etcd responds", lambda: self.range() is not None)

    def start_postgres(self, name, follows):
        """Starts PostgreSQL directly. Patroni adopts it, which is faster than a bootstrap."""
        settings = {
            **self.dynamic["postgresql"]["parameters"],
            "listen_addresses": f"{ADDRESSES[name]},127.0.0.1",
            "port": 5432,
            "cluster_name": SCOPE,
            "unix_socket_directories": self.sockets(name),
            "wal_log_hints": "on",
        }
        with open(f"{self.data(name)}/pg_hba.conf", "w") as file:
            file.writelines(f"{line}\n" for line in TRUST)
        # Clear postgresql.auto.conf, which would override Patroni's settings.
        open(f"{self.data(name)}/postgresql.auto.conf", "w").close()
        if follows:
            settings["primary_conninfo"] = (
                f"host={ADDRESSES[follows]} user=postgres application_name={name}"
            )
            open(f"{self.data(name)}/standby.signal", "w").close()
            shutil.chown(f"{self.data(name)}/standby.signal", "postgres")
        with open(f"{self.data(name)}/postgresql.conf", "a") as file:
            file.writelines(f"{key} = '{value}'\n" for key, value in settings.items())
        self.machines[name].start(
            [f"{postgres.PROGRAMS}/postgres", "-D", self.data(name)], as_postgres=True
        )

    def start_patroni(self, name, **tags):
        """Starts Patroni, which starts PostgreSQL if necessary."""
        address, config = ADDRESSES[name], f"{self.directory}/{name}.yml"
        with open(config, "w") as file:
            json.dump(
                {
                    "scope": SCOPE,
                    "name": name,
                    "tags": tags,
                    "restapi": {"listen": f"{address}:8008", "connect_address": f"{address}:8008"},
                    "etcd3": {"hosts": [f"{ADDRESSES['etcd']}:2379"]},
                    "postgresql": {
                        "listen": f"{address},127.0.0.1:5432",
                        "connect_address": f"{address}:5432",
                        "data_dir": self.data(name),
                        "bin_dir": postgres.PROGRAMS,
                        "pgpass": f"{self.directory}/{name}.pass",
                        "authentication": {
                            "superuser": {"username": "postgres"},
                            "replication": {"username": "postgres"},
                        },
                        "pg_hba": TRUST,
                        "parameters": {"unix_socket_directories": self.sockets(name)},
                    },
                },
                file,
            )
        library = f"{PROGRAMS}/patroni-{self.version}/usr/lib/python3/dist-packages"
        self.machines[name].start(
            ["/usr/bin/python3", "-m", "patroni", config],
            as_postgres=True,
            env={**os.environ, "PYTHONPATH": library, "LC_ALL": "C.UTF-8"},
        )

    def start_haproxy(self):
        """Starts HAProxy with the configuration from Patroni's documentation."""
        config = f"{self.directory}/haproxy.cfg"
        backends = "\n".join(
            f"  server {name} {ADDRESSES[name]}:5432 check port 8008" for name in "abc"
        )
        with open(config, "w") as file:
            file.write(f"""
defaults
  mode tcp
  retries 2
  timeout client 30m
  timeout connect 4s
  timeout server 30m
  timeout check 5s
listen orders
  bind {ADDRESSES["proxy"]}:5000
  option httpchk OPTIONS /primary
  http-check expect status 200
  default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
{backends}
""")
        self.machines["proxy"].start(["/usr/sbin/haproxy", "-f", config])
        # Until its first health checks, HAProxy treats every server as a leader.
        self.wait_for(
            "HAProxy has found the leader",
            lambda: all(
                self.sql("proxy", "select pg_is_in_recovery()", 5000) == "f" for _ in range(6)
            ),
        )

    def start_godwit(self, *names, wait=True, **settings):
        """Starts or restarts godwit on the named machines, on ports 5000 and 5001."""
        for name in names:
            self.machines[name].send(signal.SIGKILL, "godwit-pg")
            self.nodes[name] = settings
            config, address = f"{self.directory}/{name}.toml", ADDRESSES[name]
            section = {
                "servers": [f"host={ADDRESSES[each]} port=5432 user=postgres" for each in "abc"],
                "etcd": [f"http://{ADDRESSES['etcd']}:2379"],
                "scope": SCOPE,
                "read_write": f"{address}:5000",
                "read_only": f"{address}:5001",
                **settings,
            }
            with open(config, "w") as file:
                file.write(
                    f'[node]\ndata_dir = "{self.directory}/{name}.godwit"\n'
                    '[api]\nlisten = "127.0.0.1:7432"\n'
                    f"[postgres.{SCOPE}]\n"
                )
                file.writelines(f"{key} = {json.dumps(value)}\n" for key, value in section.items())
            self.machines[name].start([os.environ["GODWIT"], "run", "-c", config])
        for name in names if wait else ():
            self.wait_for(
                f"godwit on {name} forwards connections",
                lambda n=name: self.sql(n, "select 1", 5000),
            )

    def api(self, path, name="proxy"):
        """Returns the status and the body of a response from godwit's API on a machine."""
        done = subprocess.run(
            [*self.machines[name].inside(), "curl", "-s", "-w", "%{http_code}",
             f"http://127.0.0.1:7432{path}"],
            capture_output=True, text=True, check=True)
        return int(done.stdout[-3:]), done.stdout[:-3]

    # State in etcd.

    def etcd(self, path, **body):
        request = urllib.request.Request(
            f"http://{ADDRESSES['etcd']}:2379/v3/{path}", json.dumps(body).encode()
        )
        with urllib.request.urlopen(request, timeout=5) as response:
            return json.load(response)

    def range(self):
        """Returns all etcd keys of the cluster, without their prefix."""
        prefix = f"/service/{SCOPE}/"
        found = self.etcd("kv/range", key=encode(prefix), range_end=encode(prefix[:-1] + "0")).get(
            "kvs", []
        )
        return {decode(each["key"]).removeprefix(prefix): each for each in found}

    def put(self, key, value):
        self.etcd("kv/put", key=encode(f"/service/{SCOPE}/{key}"), value=encode(value))

    def leader(self):
        """Returns the holder of the leader key, or "" if the key does not exist."""
        key = self.range().get("leader")
        return decode(key["value"]) if key else ""

    def end_session(self):
        """Revokes the leader's lease. Patroni elects a new leader unless the old one is faster."""
        self.etcd("lease/revoke", ID=self.range()["leader"]["lease"])

    def wait_until_healthy(self, seconds=240):
        """Waits for a leader and two streaming standbys that are eligible for promotion."""

        def check():
            if self.is_healthy():
                return True
            for name in "abc":
                self.wake(name)
            return False

        self.wait_for("a healthy cluster", check, seconds, interval=1)

    def wake(self, name):
        """Makes Patroni run its loop immediately."""
        same = json.dumps({"loop_wait": self.dynamic["loop_wait"]}).encode()
        request = urllib.request.Request(
            f"http://{ADDRESSES[name]}:8008/config", same, method="PATCH"
        )
        with contextlib.suppress(OSError):
            urllib.request.urlopen(request, timeout=3).close()

    def is_healthy(self):
        keys = self.range()
        leader = decode(keys["leader"]["value"]) if "leader" in keys else ""
        following = """select count(*) from pg_replication_slots
                       join pg_stat_replication on pid = active_pid
                       where state = 'streaming'"""
        if not leader or self.sql(leader, following) != "2":
            return False
        if self.dynamic["failsafe_mode"] and len(value_of(keys, "failsafe")) != 3:
            return False  # A member that is not in the failsafe key cannot become the leader.
        if not self.dynamic["synchronous_mode"]:
            return True
        state = value_of(keys, "sync")
        standbys = (state.get("sync_standby") or "").split(",")
        return state.get("leader") == leader and len(standbys) == (2 if self.version >= 4 else 1)

    def ids(self):
        """Returns the ids that clients have written, as stored on the leader."""
        return list(
            map(int, self.sql(self.leader(), "select string_agg(i::text, ' ') from t").split())
        )

    def sql(self, name, text, port=5432):
        """Runs a query and returns its output as text. Raises OSError if the query fails."""
        done = subprocess.run(
            ["psql", self.url(name, port), "-qAtXc", text],
            capture_output=True,
            text=True,
            timeout=30,
            check=False,
        )
        if done.returncode:
            raise OSError(done.stderr)
        return done.stdout.strip()

    @staticmethod
    def url(name, port=5432):
        return f"host={ADDRESSES[name]} port={port} user=postgres dbname=postgres connect_timeout=3"

    # Faults.

    def kill_machine(self, name):
        """Kills all processes of the machine. Its address then refuses connections."""
        self.machines[name].send(signal.SIGSTOP)
        self.machines[name].send(signal.SIGKILL)

    def kill_postgres(self, name):
        self.machines[name].send(signal.SIGKILL, "postgres")

    def freeze(self, name, of=""):
        """Suspends the whole machine, or only its "patroni" or "postgres"."""
        self.machines[name].send(signal.SIGSTOP, of)

    def thaw(self, name, of=""):
        self.machines[name].send(signal.SIGCONT, of)

    def refuse_new_connections(self, name):
        """Simulates a misconfigured firewall. Existing connections continue to work."""
        self.block(
            f"ip daddr {ADDRESSES[name]} tcp flags & (syn | ack) == syn reject with tcp reset"
        )

    def cut_off(self, *names, of=()):
        """Drops packets between these machines and all others, or only the machines in `of`."""
        inside = ",".join(ADDRESSES[name] for name in names)
        outside = ",".join(ADDRESSES[name] for name in of or set(ADDRESSES) - set(names))
        self.block(
            f"ip saddr {{ {inside} }} ip daddr {{ {outside} }} drop",
            f"ip saddr {{ {outside} }} ip daddr {{ {inside} }} drop",
        )

    @staticmethod
    def block(*rules):
        for line in (
            "add table ip lab",
            "add chain ip lab between { type filter hook forward priority 0; }",
            *(f"add rule ip lab between {rule}" for rule in rules),
        ):
            subprocess.run(["nft", line], check=True)

    @staticmethod
    def heal():
        """Removes all network faults."""
        subprocess.run(["nft", "delete table ip lab"], stderr=subprocess.DEVNULL, check=False)

    def recover(self):
        """Removes all network faults, resumes suspended processes and restarts dead ones."""
        self.heal()
        for name, machine in self.machines.items():
            machine.send(signal.SIGCONT)
            if name in "abc" and not machine.processes("patroni"):
                self.start_patroni(name)
        if not self.machines["etcd"].processes():
            self.start_etcd()
        for name, settings in list(self.nodes.items()):
            if not self.machines[name].processes("godwit-pg"):
                self.start_godwit(name, **settings)

    def logs(self):
        text = ""
        for name in self.machines:
            with (
                contextlib.suppress(OSError),
                open(f"{self.directory}/{name}.log", errors="replace") as log,
            ):
                lines = [line for line in log if not re.search(ROUTINE_LOG_LINES, line)]
                text += f"== {name}\n{''.join(lines[-400:])}"
        return text

    def close(self):
        self.heal()
        for machine in self.machines.values():
            machine.close()
        shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def value_of(keys, name):
    return json.loads(decode(keys[name]["value"])) if name in keys else {}


def encode(text):
    return base64.b64encode(text.encode()).decode()


def decode(text):
    return base64.b64decode(text).decode()
