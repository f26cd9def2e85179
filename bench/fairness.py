#!/usr/bin/python3
"""Measures what one access key can do to a daemon that serves two directories.

Prints the peak memory for 1,000 concurrent downloads (target: all are served in under 512 MiB), and
the median time of another key's PUT during floods (target: at most 5 times that without a flood).
"""
import argparse
import contextlib
import http.client
import pathlib
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
import time

from s3_lab import Signer, peak_memory, table

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(ROOT / "tests"))
from support.daemon import Daemon  # noqa: E402
from support.gateway import KEY, KEY_SECTION, MIB, SECRET, Gateway  # noqa: E402

SMALL, LARGE = 4096, 2 * MIB
# The method, the target, and the sizes of the request's and the response's body.
FLOODS = {"PUT 4 KiB": ("PUT", "/bucket/flood/{}", SMALL, 0),
          "PUT 256 KiB": ("PUT", "/bucket/flood/{}", MIB // 4, 0),
          "GET 4 KiB": ("GET", "/bucket/small", 0, SMALL),
          "GET 2 MiB": ("GET", "/bucket/large", 0, LARGE),
          "HeadBucket": ("HEAD", "/bucket", 0, 0)}


def response_on(connection):
    response = http.client.HTTPResponse(connection)
    response.begin()
    return response


def download(gateway, count):
    """Starts all downloads, reads them in turns, and returns how many are complete."""
    head = Signer(gateway.port, KEY, SECRET).head("GET", "/bucket/large")
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.socket()) for _ in range(count)]
        for connection in connections:
            # With the segments of loopback, the kernel would buffer the whole object.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            connection.connect(("127.0.0.1", gateway.port))
            connection.sendall(head)
        responses = [stack.enter_context(response_on(each)) for each in connections]
        for _ in range(16):
            responses = [each for each in responses if len(each.read(LARGE // 16)) == LARGE // 16]
        return len(responses)


def median_put(gateway, is_running):
    """Sends a PUT of the other key every 20 ms, and returns the median duration in milliseconds."""
    signer, times = Signer(gateway.port, "other", SECRET), []
    with socket.create_connection(("127.0.0.1", gateway.port)) as connection:
        while is_running():
            request = signer.head("PUT", f"/bucket/other/{time.time_ns()}", SMALL) + bytes(SMALL)
            begun = time.monotonic()
            connection.sendall(request)
            with response_on(connection) as response:
                assert response.status == 200, response.read()
            times.append(time.monotonic() - begun)
            time.sleep(0.02)
    return 1000 * statistics.median(times)


def flood(gateway, options, method, target, sent, received):
    """Returns the other key's median PUT during a flood, and the flood's requests per second."""
    signer = Signer(gateway.port, KEY, SECRET)
    heads = b"".join(signer.head(method, target.format(number), sent) for number in range(1000))
    command = [options.load, gateway.port, options.connections, options.seconds,
               gateway.home / "dir/large", sent, received]
    with subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as load:
        load.stdin.write(heads * 30 * options.seconds)
        load.stdin.close()
        median = median_put(gateway, lambda: load.poll() is None)
        count, elapsed = map(float, load.stdout.read().split()[:2])
    return median, count / elapsed


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--godwit", default=ROOT / "build/release/godwit")
    parser.add_argument("--load", default=ROOT / "build/release/bench/s3_load")
    parser.add_argument("--downloads", type=int, default=1000)
    parser.add_argument("--connections", type=int, default=256, help="of each flood")
    parser.add_argument("--seconds", type=int, default=5, help="of each flood")
    options = parser.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory() as home, Daemon(options.godwit, home) as daemon:
        gateway = Gateway(daemon)
        del gateway.stores["rocks"]
        gateway.start(group='mode = "semi_sync"\n', extra=KEY_SECTION.replace(KEY, "other"))
        gateway.put("small", bytes(SMALL))
        gateway.put("large", bytes(LARGE))
        served = download(gateway, options.downloads)
        print(f"{served} of {options.downloads} downloads in {peak_memory(daemon.process.pid):.0f} MiB\n")
        end = time.monotonic() + options.seconds
        alone = median_put(gateway, lambda: time.monotonic() < end)
        rows = [["none", "", f"{alone:.1f} ms", ""]]
        for name, requests in FLOODS.items():
            median, rate = flood(gateway, options, *requests)
            rows.append([name, f"{rate:,.0f}", f"{median:.1f} ms", f"{median / alone:.1f}"])
        table(["Flood", "Requests/s", "The other key's PUT", "Ratio"], rows)


if __name__ == "__main__":
    main()
