#!/usr/bin/python3
"""Checks that restic and rclone keep their data across a failover, with every vendor profile.

Usage: tests/vendor_proof.py BUILD_FOLDER [PROFILE...]

Runs each profile of support/vendors.py as the primary and as the target, next to a directory, with
no URL option. Needs MinIO, restic and rclone. Takes several minutes, so CI does not run it.
"""
import os
import pathlib
import subprocess
import sys
import tempfile
import traceback

sys.dont_write_bytecode = True

from support.daemon import Daemon, break_store
from support.fake_s3 import refuse
from support.gateway import KEY, MIB, SECRET, Gateway, noise
from support.minio import Minio
from support.vendors import KMS_ENVIRONMENT, PROFILES, Vendor, credentials_of
from support.wait import eventually


def run_client(gateway, *command):
    """Runs restic or rclone against the gateway. In rclone, the remote is `g:`."""
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": gateway.endpoint, "ENV_AUTH": "true",
              "CHUNK_SIZE": "5M", "UPLOAD_CUTOFF": "5M", "NO_CHECK_BUCKET": "true"}
    environment = {"PATH": os.environ["PATH"], "HOME": str(gateway.home),
                   "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET,
                   "RESTIC_REPOSITORY": f"s3:{gateway.endpoint}/bucket/restic",
                   "RESTIC_PASSWORD": "proof",
                   **{f"RCLONE_CONFIG_G_{name}": value for name, value in remote.items()}}
    done = subprocess.run(command, env=environment, cwd=gateway.home, capture_output=True,
                          text=True, timeout=300, check=False)
    assert done.returncode == 0, f"{command}:\n{done.stdout}\n{done.stderr}"


def back_up(gateway, seed):
    """Changes the folder `files`, and saves it with both clients."""
    (gateway.home / "files").mkdir(exist_ok=True)
    for name, size in {"small": 100 + seed, f"empty{seed}": 0, f"large{seed}": 11 * MIB}.items():
        (gateway.home / "files" / name).write_bytes(noise(size, seed))
    run_client(gateway, "restic", "backup", "files")
    run_client(gateway, "rclone", "sync", "--retries=1", "files", "g:bucket/rclone")


def check(gateway):
    run_client(gateway, "restic", "check", "--read-data", "--no-cache")
    for options in ((), ("--download",)):
        run_client(gateway, "rclone", "check", *options, "files", "g:bucket/rclone")


def prove(daemon, minio, vendor, role):
    gateway = Gateway(daemon)
    gateway.stores = {"vendor": vendor.store_url, "dir": f"file://{daemon.home}/dir"}
    first, second = ("vendor", "dir") if role == "primary" else ("dir", "vendor")
    gateway.configure(first, group='mode = "async"\n', failover=True)
    daemon.start(env=credentials_of(minio)).wait_settled()
    gateway._new_client()
    run_client(gateway, "restic", "init")
    back_up(gateway, 1)
    parts = [noise(size) for size in (5 * MIB, 6 * MIB, 1)]
    etag = gateway.upload("uneven", parts, Tagging="color=blue")
    daemon.wait_settled()

    if role == "primary":
        vendor.rules.append(lambda request: refuse(500, "InternalError"))
    else:
        break_store(daemon.home / "dir")
    eventually(lambda: daemon.status()["primary"] == second)

    check(gateway)
    assert gateway.get("uneven") == b"".join(parts)
    tags = gateway.s3.get_object_tagging(Bucket="bucket", Key="uneven")["TagSet"]
    assert tags == [{"Key": "color", "Value": "blue"}], tags
    assert gateway.head("uneven")["ETag"] == etag
    back_up(gateway, 2)
    check(gateway)


def main(build, *profiles):
    failures = 0
    with tempfile.TemporaryDirectory(prefix="godwit-vendors-") as folder:
        minio = Minio(folder, KMS_ENVIRONMENT)
        try:
            for profile in profiles or PROFILES:
                for role in ("primary", "target"):
                    home = pathlib.Path(folder, f"{profile}-{role}")
                    home.mkdir()
                    with (Vendor(minio, profile, home.name) as vendor,
                          Daemon(pathlib.Path(build, "godwit"), home) as daemon):
                        try:
                            prove(daemon, minio, vendor, role)
                            print(f"ok      {profile} as {role}", flush=True)
                        except Exception:
                            failures += 1
                            print(f"FAILED  {profile} as {role}\n{traceback.format_exc()}"
                                  f"{daemon.log()[-2000:]}", flush=True)
        finally:
            minio.kill()
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 1 else __doc__)
