#!/usr/bin/python3
"""Measures the CPU time of a large S3 GET, and the share that verifies its blocks.

One daemon serves a cached file to curl on loopback, which is the cheapest GET and therefore gives
the highest share. `perf` samples all threads, including their time in the kernel. Needs root.
"""
import argparse
import pathlib
import re
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import Daemon  # noqa: E402
from support.gateway import MIB, Gateway, noise  # noqa: E402

SIZE = 64 * MIB
VERIFICATION = re.compile(r"Crc32c|run_(fused|lanes|sse42)|skip_lane|VerifiedBody|Block(Reader|Checksums)")


def measure(program, requests, scheme):
    """Returns the CPU milliseconds of one GET, and those of its verification."""
    with tempfile.TemporaryDirectory() as home, Daemon(program, home) as daemon:
        gateway = Gateway(daemon)
        del gateway.stores["rocks"]
        gateway.start(tls=scheme == "https").put("k", noise(SIZE))
        headers = [f"-H{name}: {value}" for name, value in gateway.sign("GET", "/bucket/k").items()]
        curl = ["curl", "-fsk", "--noproxy", "*", *headers, *[f"{gateway.endpoint}/bucket/k"] * requests]
        subprocess.run(["perf", "record", "-q", "-e", "cpu-clock", "-p", str(daemon.process.pid), "--", *curl],
                       cwd=home, stdout=subprocess.DEVNULL, check=True)
        samples = subprocess.check_output(["perf", "script", "-i", "perf.data", "-F", "period,ip,sym"],
                                          cwd=home, text=True).splitlines()
    return [sum(int(sample.split()[0]) for sample in chosen) / 1e6 / requests
            for chosen in (samples, filter(VERIFICATION.search, samples))]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", nargs="+", type=pathlib.Path)
    parser.add_argument("--requests", type=int, default=60)
    options = parser.parse_args()
    for program in options.programs:
        for scheme in ("http", "https"):
            total, verifying = measure(program, options.requests, scheme)
            print(f"{program}, {scheme}: {total:.1f} ms per GET of {SIZE // MIB} MiB, "
                  f"of which {verifying:.1f} ms ({verifying / total:.1%}) verify")


if __name__ == "__main__":
    main()
