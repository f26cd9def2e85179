#!/usr/bin/python3
"""Smoke test for an installed program: try_serve.py ROOT USER.

Runs `godwit serve` as USER in the root file system ROOT, writes an object through the S3 endpoint,
and waits for its replica. The client runs outside ROOT, so ROOT needs no further packages. The
caller (try_release.sh) provides a private network, in which the default ports are free.
"""

import contextlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import time
import urllib.request

import boto3

TIMEOUT_SECONDS = 300
HOME = "/home/trial"
ROOT, USER = pathlib.Path(sys.argv[1]), sys.argv[2]


def outside(path):
    """Returns the path on this machine of an absolute path in ROOT."""
    return ROOT / path.lstrip("/")


def godwit(*arguments):
    """Returns the command that runs godwit in ROOT, with an empty environment."""
    return ["chroot", f"--userspec={USER}", ROOT, "env", "-i", f"--chdir={HOME}", f"HOME={HOME}",
            "PATH=/usr/local/bin:/usr/bin:/bin", "godwit", *arguments]


@contextlib.contextmanager
def serving():
    """Runs `godwit serve`, and yields its access data and an S3 client. Prints the log on failure."""
    log = outside(f"{HOME}/log")
    with log.open("w") as errors:
        daemon = subprocess.Popen(godwit("serve", "--json", "one", "two"), stdout=subprocess.PIPE, stderr=errors)
    try:
        line = daemon.stdout.readline()
        assert line, f"godwit serve exited with {daemon.wait()}"
        access = json.loads(line)
        secret = outside(access["secret_key_file"]).read_text().strip()
        yield access, boto3.client("s3", endpoint_url=access["endpoint"], region_name="us-east-1",
                                   aws_access_key_id=access["access_key"], aws_secret_access_key=secret)
        daemon.terminate()
        assert daemon.wait() == 0, f"godwit serve exited with {daemon.returncode}"
    except BaseException:
        daemon.kill()
        print(log.read_text(), file=sys.stderr)
        raise


def time_out(*_):
    sys.exit(f"try_serve: the test did not finish within {TIMEOUT_SECONDS} s")


def main():
    signal.signal(signal.SIGALRM, time_out)
    signal.alarm(TIMEOUT_SECONDS)
    os.environ["no_proxy"] = "127.0.0.1"
    subprocess.run(["chroot", ROOT, "install", "-d", "-o", USER, HOME], check=True)
    body = os.urandom(3 << 20)
    replica = outside(f"{HOME}/two/photos/2026/godwit.jpg")
    with serving() as (access, s3):
        s3.create_bucket(Bucket="photos")
        s3.put_object(Bucket="photos", Key="2026/godwit.jpg", Body=body)
        assert s3.get_object(Bucket="photos", Key="2026/godwit.jpg")["Body"].read() == body
        while not replica.exists():
            time.sleep(0.05)
        assert replica.read_bytes() == body
        assert b"<title>" in urllib.request.urlopen(access["console"]).read()
        subprocess.run(godwit("status", "--ready", "--config", access["config"]), check=True,
                       stdout=subprocess.DEVNULL)
    # A restart makes RocksDB write and read compressed tables.
    with serving() as (_, s3):
        assert s3.get_object(Bucket="photos", Key="2026/godwit.jpg")["Body"].read() == body
    print(f"godwit serve replicates an object as the user {USER}")


main()
