#!/usr/bin/python3
"""Counts the instructions of a small S3 PUT and GET with Callgrind, for each given program.

One daemon serves a `semi_sync` group of two directories. The count covers all threads, but not the
kernel. It includes periodic work, so use an idle machine. Give two builds to compare them.
RocksDB's share is counted separately, because the random shape of its skip list changes the total by
up to 8 % between runs.
"""
import argparse
import pathlib
import re
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import Daemon  # noqa: E402
from support.gateway import Gateway, client_of, noise  # noqa: E402

BODY = noise(4096)
# RocksDB's functions, of which some have no symbol, and the helpers of its key comparisons.
ROCKSDB = re.compile(r"rocksdb|^0x|__tls_get_addr|memcmp")


def count_by_share(dump):
    """Returns the instructions in a Callgrind dump outside RocksDB, and those inside."""
    counts, is_rocksdb, is_call = [0, 0], False, False
    for line in dump.splitlines():
        if line.startswith("fn="):
            is_rocksdb = bool(ROCKSDB.search(line[3:]))
        elif re.match(r"[\d+*-]", line) and not is_call:  # The line after a call has the callee's cost.
            counts[is_rocksdb] += int(line.split()[1])
        is_call = line.startswith("calls=")
    return counts


def instructions_since_last_call(daemon):
    subprocess.run(["callgrind_control", "--dump", str(daemon.process.pid)], check=True,
                   capture_output=True)
    (dump,) = daemon.home.glob("counts.*")
    counts = count_by_share(dump.read_text())
    dump.unlink()
    return counts


def measure(program, requests):
    """Returns the instructions per request outside and inside RocksDB, by method."""
    with tempfile.TemporaryDirectory() as home, Daemon(f"{home}/godwit", home) as daemon:
        # Valgrind 3.19 cannot read the debug information of newer compilers.
        subprocess.run(["strip", "--strip-debug", "-o", f"{home}/godwit", program], check=True)
        gateway = Gateway(daemon)
        del gateway.stores["rocks"]
        gateway.configure(group='mode = "semi_sync"\n')
        daemon.start(under=("valgrind", "--tool=callgrind", "--callgrind-out-file=counts",
                            "--compress-strings=no"))
        daemon.wait_settled()
        s3 = client_of(gateway.endpoint)
        counts = {}
        for method, send in [
                ("PUT", lambda key: s3.put_object(Bucket="bucket", Key=key, Body=BODY)),
                ("GET", lambda key: s3.get_object(Bucket="bucket", Key=key)["Body"].read())]:
            send("warm-up")
            instructions_since_last_call(daemon)
            for number in range(requests):
                send(f"key-{number}")
            counts[method] = [count // requests for count in instructions_since_last_call(daemon)]
        return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", metavar="GODWIT")
    parser.add_argument("--requests", type=int, default=300)
    options = parser.parse_args()
    for program in options.programs:
        for method, (own, rocksdb) in measure(program, options.requests).items():
            print(f"{program}: {method}: {own:,}, and {rocksdb:,} in RocksDB")


if __name__ == "__main__":
    main()
