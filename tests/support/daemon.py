"""Runs the godwit daemon and the command line as child processes.

The classes here do not depend on pytest. Tests get them from the fixtures `daemon`, `make_daemon`
and `godwit` in conftest.py:

    def test_a_write_survives_a_crash(daemon):
        daemon.configure(group='mode = "sync"\\n').start()
        daemon.put("key", b"value")
        daemon.kill()
        daemon.start().wait_settled()
        assert (daemon.home / "b/key").read_bytes() == b"value"
        assert "All is well." in daemon.cli("status").stdout
"""
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import ssl
import subprocess

from support.hooks import AMPLE_SPACE
from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT, eventually

# The API path of the group that Daemon.configure() defines.
GROUP = "/api/v1/groups/g"

# The errors that Daemon.request() raises when the daemon is down or dies during the request.
CONNECTION_ERRORS = (OSError, http.client.HTTPException)

# Keeps a CPU-starved daemon from mistaking a slow primary for a lost one. A primary that fails
# immediately, such as a removed directory, is still detected as quickly as by default.
SLOW_PRIMARY_TOLERANCE = 'failover_check_timeout = "10s"\n'

# Group settings for tests that are not about failover.
NO_SPURIOUS_FAILOVER = "enable_failover = false\n" + SLOW_PRIMARY_TOLERANCE

_CRASH_REPORT = re.compile(r"(ERROR|WARNING|SUMMARY): \w+Sanitizer|:\d+:\d+: runtime error: "
                           r"|godwit: \S+:\d+: assertion failed: ")
_TEMPLATE_FRAME = re.compile(r"^ +#\d+ .*/include/(boost|c\+\+)/.*\n", re.MULTILINE)


def is_started(status, body):
    """Returns True if a response of /readyz means ready, or waiting only for stores or daemons."""
    if status != 503:
        return status == 200
    states = set(json.loads(body).get("groups", {}).values()) - {"open"}
    return bool(states) and states <= {"starting", "no_primary", "no_quorum"}


def crash_report_in(text):
    """Returns the first sanitizer report or failed assertion and all later text, without the frames
    of templates.

    Returns an empty string if `text` has no report.
    """
    start = _CRASH_REPORT.search(text)
    return _TEMPLATE_FRAME.sub("", text[start.start():]) if start else ""


def write_private(path, text):
    """Writes a file that only its owner can read, as secrets require. Returns `path`."""
    path.touch(mode=0o600)
    path.write_text(text, encoding="utf-8")
    return path


def with_shards(config, shards):
    """Gives all groups of a config `shards` shards, unless the config has or excludes shards."""
    if shards == 1 or re.search(r"\bshards =|\breplicas =|rocksdb:|\[s3\.buckets", config):
        return config
    return re.sub(r"(?m)^ *\[groups\.[\w-]+\]\n", rf"\g<0>shards = {shards}\n", config)


def make_certificate(directory, name, *key_options):
    """Creates NAME.pem, self-signed for 127.0.0.1, and NAME.key. Returns both paths."""
    certificate, key = directory / f"{name}.pem", directory / f"{name}.key"
    key_options = key_options or ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
    subprocess.run(["openssl", "req", "-x509", "-newkey", *key_options, "-nodes", "-keyout", key,
                    "-out", certificate, "-subj", "/CN=x",
                    "-addext", "subjectAltName=IP:127.0.0.1"],
                   check=True, capture_output=True)
    return certificate, key


def paths_below(root):
    """Returns all files and folders below `root`. Unlike rglob(), skips a folder that vanishes.

    A running daemon removes the folders below .godwit whenever they become empty.
    """
    return [pathlib.Path(parent, name)
            for parent, folders, files in os.walk(root) for name in folders + files]


def remove_store(directory):
    """Moves a directory store away atomically, because the daemon may be writing to it."""
    directory.rename(directory.with_name(directory.name + ".removed"))


def break_store(directory):
    """Replaces a directory store with a regular file, so that every operation on it fails."""
    remove_store(directory)
    directory.touch()


def block_key(directory, key):
    """Makes a directory store reject `key`, until the folder of that name is removed."""
    (directory / key).mkdir(parents=True)
    (directory / key / "in-the-way").write_text("theirs")
    (directory / ".godwit").mkdir(exist_ok=True)
    (directory / ".godwit/escaped").write_text("This file blocks all escaped names.")


class Cli:
    """Runs the godwit binary with `home` as its working directory and $HOME."""

    def __init__(self, binary, home):
        self.binary, self.home = pathlib.Path(binary).resolve(), pathlib.Path(home)

    def environment(self, extra=None):
        """Returns this process's environment plus `extra`. A value of None removes a variable."""
        # The interpreter may preload a sanitizer's runtime, but the binary contains its own.
        merged = {**AMPLE_SPACE, **os.environ, "HOME": self.home, "XDG_STATE_HOME": None,
                  "LD_PRELOAD": None, "no_proxy": "127.0.0.1,localhost", **(extra or {})}
        return {name: str(value) for name, value in merged.items() if value is not None}

    def __call__(self, *arguments, expect=0, env=None, **options):
        """Runs a command to completion and returns its CompletedProcess, with output as text.

        `expect` is the required exit code, a tuple of acceptable codes, or None for any code.
        `env` is added to the environment. `options` go to subprocess.run().
        """
        __tracebackhide__ = True
        defaults = {"capture_output": True, "text": True, "cwd": self.home,
                    "timeout": 2 * DEFAULT_TIMEOUT}
        done = subprocess.run([self.binary, *map(str, arguments)], env=self.environment(env),
                              check=False, **{**defaults, **options})
        codes = expect if isinstance(expect, tuple) else (expect,)
        summary = f"godwit {arguments} exited with {done.returncode}\n{done.stdout}\n{done.stderr}"
        if crash_report_in(str(done.stderr)):
            raise RuntimeError(summary)  # Not an AssertionError, which eventually() would retry.
        assert expect is None or done.returncode in codes, summary
        return done

    @contextlib.contextmanager
    def background(self, *arguments, env=None, **options):
        """Yields the Popen of a command, with stdout as a text pipe. Kills the command on exit."""
        defaults = {"stdout": subprocess.PIPE, "text": True, "cwd": self.home}
        with subprocess.Popen([self.binary, *map(str, arguments)], env=self.environment(env),
                              **{**defaults, **options}) as process:
            try:
                yield process
            finally:
                process.kill()


class Daemon:
    """One godwit node: a config file, an API port and at most one `godwit run` process at a time.

    The node can be stopped and started again on the same port. Several nodes can share `home` if
    their names differ. The config file is HOME/NAME.toml. As a context manager, the node kills its
    process on exit.
    """

    def __init__(self, binary, home, name="godwit", port=None, shards=1):
        self.shards = shards  # See with_shards().
        self.home, self.name, self.port = pathlib.Path(home), name, port or reserve_port()
        self.host = "127.0.0.1"
        self.godwit = Cli(binary, home)
        self.config_path = self.home / f"{name}.toml"
        self.data_dir = self.home / ("data" if name == "godwit" else f"data-{name}")
        self.token = None  # The bearer token that request() sends; see authorization().
        self._generated_token_path = self._generated_token = None
        self.tls = None  # The SSLContext that request() uses; see trust().
        self.process = None
        self.log_paths = []  # One log file per launch.

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()

    @property
    def url(self):
        return f"{'https' if self.tls else 'http'}://{self.host}:{self.port}"

    def trust(self, certificate):
        """Makes request() use HTTPS and accept this certificate."""
        self.tls = ssl.create_default_context(cafile=str(certificate))

    # Configuration

    def write_config(self, text):
        """Writes the complete config file. The API must listen on `self.port`."""
        write_private(self.config_path, with_shards(text, self.shards))
        data_dir = re.search(r'^\s*data_dir = "(.*)"', text, re.MULTILINE)
        self._generated_token_path = data_dir and "[s3]" in text and (
            self.home / data_dir[1] / "api_token")
        return self

    def base_config(self, node="", api=""):
        """Returns the sections [node] and [api], each with additional lines."""
        return (f'[node]\ndata_dir = "{self.data_dir}"\n{node}'
                f'[api]\nlisten = "127.0.0.1:{self.port}"\n{api}')

    def configure(self, *, stores=None, primary=None, topology=None, failover=False,
                  node="", api="", group="", extra=""):
        """Writes a config with one group, `g`.

        `stores` maps names to URLs; the default is the directories a, b and c in `home`. `primary`
        defaults to the first store. With a `topology` such as "leaderless", there is no primary.
        Unless `failover` is true, the primary does not move automatically while a test runs.
        `node`, `api` and `group` are lines for those sections; `extra` is appended to the file.
        """
        stores = stores or {name: f"file://{self.home / name}" for name in "abc"}
        text = self.base_config(node, api)
        text += "".join(f'[stores.{name}]\nurl = "{url}"\n' for name, url in stores.items())
        if topology in (None, "primary_replica"):
            primary = primary or next(iter(stores))
            group += "" if failover else NO_SPURIOUS_FAILOVER
            targets = ", ".join(f'{{ store = "{name}" }}' for name in stores if name != primary)
            text += f'[groups.g]\nprimary = "{primary}"\n{group}targets = [{targets}]\n'
        else:
            replicas = json.dumps(list(stores))
            text += f'[groups.g]\ntopology = "{topology}"\n{group}replicas = {replicas}\n'
        return self.write_config(text + extra)

    # Process control

    def launch(self, *arguments, env=None, under=()):
        """Starts `godwit run` without waiting for it.

        `env` is added to the environment. `under` is a command prefix such as ("prlimit", "-n64").
        """
        assert not self.is_running(), f"{self.name} is already running"
        if self.name != "godwit" and self.config_path.exists():
            arguments = ("-c", self.config_path.name, *arguments)
        self.log_paths.append(self.home / f"{self.name}.{len(self.log_paths) + 1}.log")
        with self.log_paths[-1].open("wb") as log:
            self.process = subprocess.Popen(
                [*under, self.godwit.binary, "run", *map(str, arguments)], cwd=self.home,
                env=self.godwit.environment(env), stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return self

    def start(self, *arguments, **options):
        """Calls launch() and waits until the daemon is ready."""
        return self.launch(*arguments, **options).wait_ready()

    def wait_ready(self, path="/readyz"):
        """Waits until a GET of `path` satisfies is_started(). Fails if the process exits."""
        def is_ready():
            if not self.is_running():
                raise RuntimeError(
                    f"{self.name} exited with {self.process.returncode}:\n{self.log()}")
            return is_started(*self.request("GET", path))

        eventually(is_ready, ignoring=CONNECTION_ERRORS)
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def send_signal(self, number):
        self.process.send_signal(number)

    def wait_exit(self):
        """Waits for the process to exit and returns its exit code."""
        return self.process.wait(DEFAULT_TIMEOUT)

    def stop(self, number=signal.SIGTERM):
        """Sends a signal, waits for the process to exit and returns its exit code."""
        self.send_signal(number)
        return self.wait_exit()

    def kill(self):
        """Ends the process with SIGKILL, if it is running."""
        if self.is_running():
            self.stop(signal.SIGKILL)

    @contextlib.contextmanager
    def frozen(self):
        """Suspends the process with SIGSTOP for the duration of the block."""
        self.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        try:
            yield
        finally:
            self.send_signal(signal.SIGCONT)

    def log(self):
        """Returns the output of the most recent launch."""
        return self.log_paths[-1].read_text(encoding="utf-8", errors="replace")

    def logs(self):
        """Returns the output of every launch, keyed by file name."""
        return {path.name: path.read_text(encoding="utf-8", errors="replace")
                for path in self.log_paths}

    # Clients

    def cli(self, *arguments, **options):
        """Runs a godwit command against this node's API. See Cli.__call__() for the options."""
        __tracebackhide__ = True
        return self.godwit(*arguments, "--api", self.url, **options)

    def connect(self, timeout=DEFAULT_TIMEOUT):
        """Returns a new connection to the API."""
        if self.tls:
            return http.client.HTTPSConnection(self.host, self.port, timeout=timeout,
                                               context=self.tls)
        return http.client.HTTPConnection(self.host, self.port, timeout=timeout)

    def authorization(self):
        """Returns the header for `token`, or else for the token that a daemon with [s3] generates."""
        token = self.token
        if token is None and self._generated_token_path:
            with contextlib.suppress(OSError):
                self._generated_token = self._generated_token_path.read_text().strip()
            token = self._generated_token
        return {"Authorization": f"Bearer {token}"} if token else {}

    def request(self, method, path, body=None, headers=None, timeout=DEFAULT_TIMEOUT):
        """Sends one API request and returns (status, body). A dict `body` is sent as JSON."""
        headers = {**self.authorization(), **(headers or {})}
        if isinstance(body, dict):
            body = json.dumps(body)
        with contextlib.closing(self.connect(timeout)) as connection:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, response.read()

    def get_json(self, path):
        """Returns the parsed response to a GET, which must succeed."""
        status, body = self.request("GET", path)
        assert status == 200, (path, status, body)
        return json.loads(body)

    def status(self, group=GROUP):
        return self.get_json(group)

    def put(self, key, body=b"x", group=GROUP):
        """Writes an object; the write must succeed. `key` may end in a query: "k?mode=sync"."""
        status, response = self.request("PUT", f"{group}/objects/{key}", body)
        assert status == 200, (key, status, response)

    def verify(self, *options):
        """Asserts that the stores agree. Repeats the job while background writes are in flight."""
        def conclusive_run():
            run = self.cli("jobs", "verify", *options, expect=None)
            return None if run.returncode == 3 and "in flight" in run.stdout else run

        run = eventually(conclusive_run)
        assert run.returncode == 0, run.stdout + run.stderr

    def wait_settled(self, group=GROUP):
        """Waits until every target of the group has applied and installed all writes.

        The primary has then installed them too, but the deletes of spares can take longer; see plain_files.py.
        """
        def is_settled():
            targets = self.status(group)["targets"]
            assert all(target["caught_up"] for target in targets), targets
            return True

        eventually(is_settled)
        return self
