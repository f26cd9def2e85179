#!/usr/bin/python3
"""Counts the instructions of a small S3 PUT and GET with Callgrind, for each given program.

One daemon serves a `semi_sync` group of two directories. The count covers all threads, but not the
kernel. It includes periodic work, so use an idle machine. Give two builds to compare them.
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


def instructions_since_last_call(daemon):
    subprocess.run(["callgrind_control", "--dump", str(daemon.process.pid)], check=True,
                   capture_output=True)
    (dump,) = daemon.home.glob("counts.*")
    count = int(re.search(r"^totals: (\d+)", dump.read_text(), re.MULTILINE)[1])
    dump.unlink()
    return count


def measure(program, requests):
    """Returns the instructions per request, by method."""
    with tempfile.TemporaryDirectory() as home, Daemon(f"{home}/godwit", home) as daemon:
        # Valgrind 3.19 cannot read the debug information of Clang 19.
        subprocess.run(["strip", "--strip-debug", "-o", f"{home}/godwit", program], check=True)
        gateway = Gateway(daemon)
        del gateway.stores["rocks"]
        gateway.configure(group='mode = "semi_sync"\n')
        daemon.start(under=("valgrind", "--tool=callgrind", "--callgrind-out-file=counts"))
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
            counts[method] = instructions_since_last_call(daemon) // requests
        return counts


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", metavar="GODWIT")
    parser.add_argument("--requests", type=int, default=300)
    options = parser.parse_args()
    for program in options.programs:
        counts = measure(program, options.requests)
        print(f"{program}: {counts['PUT']:,} per PUT, {counts['GET']:,} per GET")


if __name__ == "__main__":
    main()
