"""Helpers for the benchmarks of S3 servers: processes, CPU time, signatures and tables."""
import contextlib
import glob
import hashlib
import hmac
import json
import os
import socket
import subprocess
import sys
import time

TICK = 1 / os.sysconf("SC_CLK_TCK")


def free_ports(count):
    with contextlib.ExitStack() as held:
        return [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


@contextlib.contextmanager
def running(command, home, **more):
    with open(f"{home}/log", "w") as log:
        process = subprocess.Popen(command, cwd=home, **{"stdout": log, "stderr": log, **more})
    try:
        yield process
    except BaseException:
        with open(f"{home}/log") as log:
            print(f"{command[0]} logged:\n{log.read()[-1500:]}", file=sys.stderr)
        raise
    finally:
        process.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(2)
        process.kill()
        process.wait()


@contextlib.contextmanager
def serving(*command):
    """Runs fast_s3 or relay, which exit when their input closes. Yields the port that they print."""
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield int(process.stdout.readline())
        finally:
            process.communicate()


def wait_for(what, holds):
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if holds():
                return
        time.sleep(0.1)
    sys.exit(f"timed out waiting until {what}")


@contextlib.contextmanager
def running_seaweedfs(program, home, key, secret):
    """Runs SeaweedFS (master, volume server, filer and S3) in one process with default settings."""
    with open(f"{home}/s3.json", "w") as file:
        json.dump({"identities": [{"name": "bench", "credentials": [{"accessKey": key, "secretKey": secret}],
                                   "actions": ["Admin", "Read", "Write", "List"]}]}, file)
    names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
    ports = free_ports(len(names))
    command = [program, "-logtostderr", "server", f"-dir={home}", "-ip=127.0.0.1", "-master.telemetry=false",
               "-master.volumeSizeLimitMB=1024", "-volume.max=32", "-filer", "-s3", f"-s3.config={home}/s3.json",
               "-s3.port.iceberg=0", f"-s3.localSocket={home}/s3.sock", f"-filer.localSocket={home}/filer.sock",
               *(f"-{name}={port}" for name, port in zip(names, ports))]
    try:
        with running(command, home) as process:
            yield ports[0], process
    finally:
        # SeaweedFS leaves these sockets behind, and their location is not configurable.
        for port in ports:
            for left in glob.glob(f"/tmp/seaweedfs-*-grpc-{port}.sock"):
                os.remove(left)


class Cpu:
    """A snapshot of the user and kernel CPU time of all threads of some processes."""

    def __init__(self, pids):
        self.pids, self.threads, self.ticks = pids, {}, 0
        for pid in pids:
            for path in glob.glob(f"/proc/{pid}/task/*/schedstat"):
                with contextlib.suppress(OSError), open(path) as file:
                    self.threads[path] = int(file.read().split()[0])
            with open(f"/proc/{pid}/stat") as file:
                self.ticks += sum(map(int, file.read().rsplit(")", 1)[1].split()[11:13]))

    def seconds_since(self):
        """Returns the CPU seconds used since the snapshot.

        schedstat has nanosecond precision but omits exited threads. stat includes them but is off
        by up to 2 ticks.
        """
        now = Cpu(self.pids)
        exact = sum(ran - self.threads.get(path, 0) for path, ran in now.threads.items()) / 1e9
        return max(exact, (now.ticks - self.ticks - 2 * len(self.pids)) * TICK)


def peak_memory(pid, field="VmHWM"):
    """Returns the process's peak resident memory so far, or another status field, in MiB."""
    try:
        with open(f"/proc/{pid}/status") as status:
            for line in status:
                if line.startswith(field):
                    return int(line.split()[1]) / 1024
    except OSError:
        pass
    return 0


def share_of_busy_cores(work=lambda: time.sleep(1)):
    """Returns how busy the whole machine is during `work()`, from 0 to 1."""
    def ticks():
        with open("/proc/stat") as file:
            fields = list(map(int, file.readline().split()[1:9]))
        return sum(fields), fields[3] + fields[4]
    before = ticks()
    work()
    whole, idle = (now - then for now, then in zip(ticks(), before))
    return 1 - idle / whole


class Signer:
    """Signs request heads with SigV4 and the time of construction. botocore would take 30 times as long."""

    def __init__(self, port, access_key, secret):
        self.host, self.access_key = f"127.0.0.1:{port}", access_key
        self.now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        self.scope, self.key = f"{self.now[:8]}/us-east-1/s3/aws4_request", f"AWS4{secret}".encode()
        for word in self.scope.split("/"):
            self.key = hmac.digest(self.key, word.encode(), "sha256")

    def head(self, method, target, size=0, body_hash="UNSIGNED-PAYLOAD"):
        """Returns a request head. The query of `target` must be sorted and encoded."""
        path, _, query = target.partition("?")
        names = "host;x-amz-content-sha256;x-amz-date"
        request = (f"{method}\n{path}\n{query}\nhost:{self.host}\nx-amz-content-sha256:{body_hash}\n"
                   f"x-amz-date:{self.now}\n\n{names}\n{body_hash}")
        text = f"AWS4-HMAC-SHA256\n{self.now}\n{self.scope}\n{hashlib.sha256(request.encode()).hexdigest()}"
        length = f"Content-Length: {size}\r\n" if method in ("PUT", "POST") else ""
        return (f"{method} {target} HTTP/1.1\r\nHost: {self.host}\r\nx-amz-content-sha256: {body_hash}\r\n"
                f"x-amz-date: {self.now}\r\n{length}Authorization: AWS4-HMAC-SHA256 "
                f"Credential={self.access_key}/{self.scope}, SignedHeaders={names}, "
                f"Signature={hmac.digest(self.key, text.encode(), 'sha256').hex()}\r\n\r\n").encode()


def markdown(head, rows):
    return "".join(f"| {' | '.join(map(str, row))} |\n" for row in (head, ["---"] * len(head), *rows))


def table(head, rows):
    print(markdown(head, rows), flush=True)
