#!/usr/bin/python3
"""Measures a group of one store, and prints Markdown.

  cpu      CPU time of a 4 KiB PUT to a directory, with its install
  million  fills a bucket, overwrites as many objects, and opens it with an empty data_dir

The directory is in $TMPDIR. The bucket is in the memory of bench/fast_s3.cc.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import os
import pathlib
import random
import re
import shutil
import statistics
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request

import server_lab as lab
from s3_lab import Cpu, Signer, free_ports, peak_memory, running, serving, table, wait_for

ROUNDS, REQUESTS, FOLDERS, BATCH = 5, 3000, 1000, 100_000


def put_all(port, keys, size, clients):
    """Returns the requests per second."""
    signer = Signer(port, lab.KEY, lab.SECRET)
    heads = b"".join(signer.head("PUT", f"/bench/{key}", size) for key in keys)
    with tempfile.NamedTemporaryFile(buffering=0) as bodies:
        bodies.write(os.urandom(size * min(len(keys), REQUESTS) + 1))
        command = map(str, (ARGS.build / "bench/s3_load", port, clients, 3600, bodies.name, size, 0))
        count, seconds, *_ = map(float, subprocess.check_output(list(command), input=heads).split())
    return count / seconds


def cpu_turn(server, home, number, clients):
    """Returns the microseconds of CPU time per PUT, and the PUTs per second."""
    keys = [f"d{each % FOLDERS:03}/k{number}-{each}" for each in range(REQUESTS)]
    os.sync()
    before = Cpu(server.pids)
    rate = put_all(server.port, keys, 4096, clients)
    wait_for("all objects are installed", lambda: all((home / "objects/bench" / key).exists() for key in keys))
    time.sleep(1.5)  # The installer deletes in batches.
    return before.seconds_since() / REQUESTS * 1e6, rate


def cpu():
    rows = []
    for clients in 1, 16:
        with contextlib.ExitStack() as stack:
            home = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            server = lab.godwit(ARGS.build / "godwit", stack, home)
            # The first round creates the folders.
            _, *turns = (cpu_turn(server, home, number, clients) for number in range(ROUNDS + 1))
        rows.append([clients, *(f"{statistics.median(column):.0f}" for column in zip(*turns))])
    table(["Clients", "CPU per PUT, µs", "PUT/s"], rows)


class Bucket:
    """The bucket `hosted` of a fast_s3 server."""

    def __init__(self, port):
        self.url = f"http://127.0.0.1:{port}"

    def get(self, target):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(self.url + target) as response:
            return response.read().decode()

    def requests(self):
        return int(self.get("/?requests"))

    def overhead(self):
        """Returns the MiB of the segments, of the checkpoints, and of everything below .godwit/."""
        sizes, after = collections.Counter(), ""
        while entries := re.findall(r"<Key>(.*?)</Key>.*?<Size>(\d+)</Size>", self.get(
                f"/hosted?list-type=2&prefix=.godwit/&start-after={urllib.parse.quote(after)}")):
            for key, size in entries:
                sizes[key.split("/")[1]] += int(size) / 2**20
            after = entries[-1][0]
        return sizes["log"], sizes["checkpoints"], sum(sizes.values())

    def overhead_at_rest(self):
        """Returns the MiB below .godwit/, once that figure has not changed for five seconds."""
        last = None
        while last != (last := self.overhead()[-1]):
            time.sleep(5)
        return last

    def peak_overhead_during(self, work):
        """Returns the result of `work`, and the largest overhead among one sample a second."""
        samples = []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            running_work = pool.submit(work)
            while not samples or not running_work.done():
                concurrent.futures.wait([running_work], timeout=1)
                samples.append(self.overhead())
        return running_work.result(), max(samples, key=lambda sample: sample[-1])


@contextlib.contextmanager
def daemon_on(bucket, home):
    """Yields the process and its S3 server, once that server lists the bucket."""
    api, port = free_ports(2)
    lab.write_private(home / "godwit.toml", f"""
        node.data_dir = "{home}/data"
        api.listen = "127.0.0.1:{api}"
        stores.hosted.url = "s3://hosted?endpoint={bucket.url}"
        groups.g = {{ primary = "hosted", targets = [] }}
        s3.listen = "127.0.0.1:{port}"
        s3.buckets.bench.group = "g"
        s3.keys.{lab.KEY} = {{ secret_key = "{lab.SECRET}", all = ["*"] }}""")
    environment = {**os.environ, "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}
    with running([ARGS.build / "godwit", "run"], home, env=environment) as process:
        server = lab.Server(port, [process])
        wait_for("the daemon lists the bucket", lambda: server.request("GET", "?max-keys=1"))
        yield process, server
        process.terminate()
        process.wait()


def million():
    def key(number):
        return f"d{number % FOLDERS:03}/k{number:08}"

    rows = []
    with serving(ARGS.build / "bench/fast_s3") as port, tempfile.TemporaryDirectory() as directory:
        bucket, home = Bucket(port), pathlib.Path(directory)
        with daemon_on(bucket, home) as (process, server):
            for done in range(0, 2 * ARGS.objects, BATCH):
                is_filling = done < ARGS.objects
                numbers = range(done, done + BATCH) if is_filling else random.choices(range(ARGS.objects), k=BATCH)
                keys = list(map(key, numbers))
                rate, overhead = bucket.peak_overhead_during(lambda: put_all(server.port, keys, ARGS.size, 64))
                figures = rate, bucket.overhead_at_rest(), *overhead, peak_memory(process.pid)
                rows.append([done + BATCH, *(f"{figure:.0f}" for figure in figures)])
        print(f"{ARGS.objects} objects have {ARGS.objects * ARGS.size / 2**20:.0f} MiB.\n")
        table(["PUTs", "PUT/s", "Overhead left, MiB", "At the peak: segments", "checkpoints", "all",
               "Peak memory, MiB"], rows)

        shutil.rmtree(home / "data")
        requests, begun = bucket.requests(), time.monotonic()
        with daemon_on(bucket, home) as (process, _):
            table(["Requests of an opening", "Seconds", "Peak memory, MiB"],
                  [[bucket.requests() - requests, f"{time.monotonic() - begun:.1f}", f"{peak_memory(process.pid):.0f}"]])


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=lambda path: pathlib.Path(path).resolve())
    parser.add_argument("cases", nargs="*", metavar="CASE", default=["cpu", "million"])
    parser.add_argument("--objects", type=int, default=1_000_000, help="a multiple of 100,000")
    parser.add_argument("--size", type=int, default=4096, help="of the million objects, in bytes")
    ARGS = parser.parse_args()
    for case in ARGS.cases:
        {"cpu": cpu, "million": million}[case]()
