#!/usr/bin/python3
"""Runs the store conformance suite on vendor profiles and on self-hosted S3 servers.

Usage: tests/vendor_conformance.py BUILD_FOLDER [NAME...]

A NAME is a profile of support/vendors.py, "garage" or "seaweedfs". The default is every profile,
and each server that scripts/setup has installed. The profiles need MinIO.
Takes several minutes, so CI runs only a subset. GTEST_FILTER selects tests.
The KNOWN_FAILURES of support/s3_servers.py are skipped.
"""
import os
import pathlib
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True

from support.s3_servers import PROGRAMS, conformance_environment, conformance_filter
from support.tools import find_tool
from support.vendors import PROFILES


def main(build, *names):
    program = pathlib.Path(build, "tests/integration/conformance_test")
    installed = [name for name, server in PROGRAMS.items() if find_tool(server)]
    failures = 0
    for name in names or [*PROFILES, *installed]:
        with (tempfile.TemporaryDirectory(prefix="godwit-vendors-") as home,
              conformance_environment(name, pathlib.Path(home)) as variables):
            tests = conformance_filter(name, os.environ.get("GTEST_FILTER", "Service*"))
            done = subprocess.run([program, tests, "--gtest_brief=1"], capture_output=True,
                                  text=True, env={**os.environ, **variables}, check=False)
        failures += done.returncode != 0
        print(f"FAILED  {name}\n{done.stdout}{done.stderr}" if done.returncode
              else f"ok      {name}", flush=True)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
