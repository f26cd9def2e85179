"""The counts of servers.py: system calls, bytes written, and what a hosted store would bill."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time

import server_lab as lab
from cost import Proxy

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support import sites  # noqa: E402
from support.daemon import Daemon  # noqa: E402
from support.gateway import MIB, client_of  # noqa: E402
from support.minio import Minio  # noqa: E402
from support.work import bytes_written_for_version  # noqa: E402

PUT_INTERVAL = 30  # seconds


def verdict(value, limit):
    return f"{limit:,g}: {'met' if value <= limit else '**missed**'}"


def row(what, value, limit, digits=1):
    return [what, f"{value:,.{digits}f}", verdict(value, limit)]


def count_calls(pid, work):
    """Returns the system calls of all threads during `work()`, by name and as "total"."""
    with subprocess.Popen(["strace", "-f", "-c", "-U", "name,calls", "-p", str(pid)],
                          stderr=subprocess.PIPE, text=True) as strace:
        try:
            if "attached" not in (line := strace.stderr.readline()):
                raise OSError(line)
            work()
        finally:
            strace.send_signal(signal.SIGINT)
        return {name: int(count) for name, count in re.findall(r"(?m)^(\w+) +(\d+)$", strace.stderr.read())}


def system_calls(server, turn, writes):
    """`turn(method, server, round)` sends the requests for `writes` keys."""
    def count(method, number):
        return count_calls(server.pids[0], lambda: turn(method, server, number))
    turn("PUT", server, 0)
    for work, limit in ("PUT", 25), ("GET", 10), ("GET, read before", 10), ("HEAD, read before", 7), ("DELETE", 25):
        yield row(f"System calls of a {work}", count(work.split(",")[0], 1)["total"] / writes, limit)
    turn("PUT", server.enable_versioning(), 0)
    calls = count("PUT", 0)
    yield row("System calls of a versioned overwrite", calls["total"] / writes, 45)
    yield row("Its fsyncs", (calls.get("fsync", 0) + calls.get("fdatasync", 0)) / writes, 3)


def written_bytes(server, mib):
    s3 = client_of(f"http://127.0.0.1:{server.enable_versioning().port}", lab.KEY, lab.SECRET)
    parts = max(mib // 8, 1)
    store = pathlib.Path(f"/proc/{server.pids[0]}/cwd/objects")
    written = bytes_written_for_version(server.pids[0], store, s3, "bench", os.urandom(8 * MIB), parts)
    yield row("Bytes written per byte of an upload with equal parts", written["upload"] / (parts * 8 * MIB), 1.1, 2)
    for step in "delete", "undelete":
        yield row(f"KiB written to {step} a versioned object of {parts * 8:,} MiB", written[step] / 1024, 1024)


@contextlib.contextmanager
def hosted_sites(binary, mode):
    """Yields two sites whose stores are in MinIO, and the counting proxy of each store."""
    with contextlib.ExitStack() as stack:
        home = stack.enter_context(tempfile.TemporaryDirectory(prefix="godwit-bench."))
        minio = Minio(home)
        stack.callback(minio.kill)
        nodes = sites.place(*(stack.enter_context(Daemon(binary, home, name)) for name in "ab"))
        proxies = [Proxy(minio.port) for _ in nodes]
        keys = {"AWS_ACCESS_KEY_ID": Minio.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": Minio.SECRET_KEY}
        nodes[0].godwit("init", *sites.nodes_option(nodes), "--mode", mode,
                        *(f"s3://{Minio.BUCKET}/{node.name}/?endpoint=http://127.0.0.1:{proxy.server_port}"
                          for node, proxy in zip(nodes, proxies)), env=keys)
        sites.start(*nodes, env=keys)
        lab.wait_for_targets(nodes[0])
        sites.client_at(nodes[0]).create_bucket(Bucket="data")
        yield nodes, proxies


def downloads(binary):
    for mode in "semi_sync", "async":
        with hosted_sites(binary, mode) as (nodes, proxies):
            s3 = sites.client_at(nodes[0])
            for size in 4096, MIB, 32 * MIB:
                s3.put_object(Bucket="data", Key=f"payload-{size}", Body=os.urandom(size))
            lab.wait_for_targets(nodes[0])
            downloaded = sum(request.downloaded for request in proxies[0].requests if "/payload-" in request.path)
            yield row(f"Bytes that two sites download from a hosted primary, `{mode}`", downloaded, 0, 0)


def daily_requests(nodes, proxies, seconds):
    """Extrapolates the requests to the busier store, without the PUTs of the objects themselves."""
    s3, interval = sites.client_at(nodes[0]), min(PUT_INTERVAL, seconds)
    puts, totals = seconds // interval, []
    for number in range(puts + puts * 2 // 5):  # The first PUTs let the activity of the start end.
        totals.append([len(proxy.requests) for proxy in proxies])
        s3.put_object(Bucket="data", Key=str(number), Body=b"x")
        time.sleep(interval)
    requests = max(len(proxy.requests) - before for proxy, before in zip(proxies, totals[-puts])) - puts
    return row(f"Daily requests to a store beyond the data, with a PUT every {interval} s",
               requests * 86400 / (puts * interval), 10_000, 0)
