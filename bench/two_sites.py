#!/usr/bin/env python3
"""Measures how soon two sites accept writes after a fault, and prints a Markdown table.

The sites come from `godwit init --nodes`, with TLS and default settings. They are 100 ms from each
other and from the witness, which is MinIO. A silent site is frozen, and a killed site refuses
connections. Each result is the time from the fault to the end of the first write that began after it.

  primary-*  the primary's site is lost for good after a workload; the client is at the other site
  proxy-*    the same for one call of boto3, with its defaults, behind the generated haproxy.cfg
  hung-*     the target's bucket, disk or data_dir hangs
  witness-*  the target is lost while the witness needs 2 s per request
  full-*     each site's disk, with its store and data_dir, is full; needs root to mount a tmpfs

After each fault, all acknowledged objects are read back. The exit code is 1 if a row has failed.
"""
import argparse
import contextlib
import functools
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
from s3_lab import table

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support import sites  # noqa: E402
from support.daemon import Daemon  # noqa: E402
from support.fake_s3 import FakeS3, refuse  # noqa: E402
from support.minio import Minio  # noqa: E402
from support.relay import Relay  # noqa: E402
from support.sick_disk import SickDisk  # noqa: E402
from support.wait import eventually  # noqa: E402

# All times are in seconds.
ROUND_TRIP = 0.1
SLOW_WITNESS = 2
PROBE_INTERVAL = 0.25
PATIENCE = 30  # A row fails if writes do not resume in this time.
LONG_UPLOAD = 65  # Exceeds the default max_failover_lag.
RATE_WINDOW = 5
MIB = 1 << 20
BUCKET = "data"
S3_ERRORS = (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError)

# Only one row works at a time. A row that merely waits lets the others run.
turn = threading.Lock()


class Lab(contextlib.ExitStack):
    """The primary's site `a`, the target's site `b` and the links of one row."""

    def __init__(self, binary, home, minio):
        super().__init__()
        self.home, self.minio = home, minio
        self.acknowledged = {}  # Key -> body.
        self.closed = threading.Event()
        self.witness_delay = ROUND_TRIP
        self.witness = self.enter_context(FakeS3(upstream=minio.url))
        self.witness.rules.append(lambda _: functools.partial(delayed, self.witness_delay))
        self.bucket = self.enter_context(FakeS3(upstream=minio.url))
        self.callback(self.closed.set)
        self.sites = self.a, self.b = sites.place(
            *(self.enter_context(Daemon(binary, home, name)) for name in "ab"))
        self.links = {site: self.distant(site, 7071) for site in self.sites}
        self.environment = {"AWS_ACCESS_KEY_ID": Minio.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": Minio.SECRET_KEY}
        self.target_store = "b/objects"
        self.s3 = {}  # By site. These clients never retry.

    def distant(self, site, port):
        return self.enter_context(Relay(f"https://{site.host}:{port}", round_trip=ROUND_TRIP))

    def with_target_in_minio(self):
        self.target_store = self.bucket.url(Minio.BUCKET, f"{self.home.name}/objects/")
        return self

    def start(self, *, versioning=False):
        self.a.godwit("init", *sites.nodes_option(self.sites), "a/objects", self.target_store,
                      "--witness", self.witness.url(Minio.BUCKET, f"{self.home.name}/witness/"))
        config = self.home / "godwit.toml"
        for site, link in self.links.items():
            config.write_text(config.read_text().replace(
                f'url = "https://{site.host}:7071"',
                f'url = "https://127.0.0.1:{link.port}"\nlisten = "{site.host}:7071"'))
            self.s3[site] = sites.client_at(site, read_timeout=PATIENCE)
        self.launch()
        self.s3[self.a].create_bucket(Bucket=BUCKET)
        if versioning:
            self.s3[self.a].put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
        self.put(self.a)
        sites.wait_in_sync(self.sites)

    def launch(self):
        sites.start(*self.sites, env=self.environment)
        for site in self.sites:
            eventually(lambda site=site: site.request("GET", "/readyz")[0] == 200, timeout=PATIENCE)

    def silence(self, site):
        self.links[site].hang()
        site.send_signal(signal.SIGSTOP)

    def kill(self, site):
        site.kill()
        self.links[site].cut()

    def put(self, site, size=4096, prefix="", **parameters):
        key, body = f"{prefix}{uuid.uuid4()}", os.urandom(size)
        self.s3[site].put_object(Bucket=BUCKET, Key=key, Body=body, **parameters)
        self.acknowledged[key] = body
        return key

    def put_until_refused(self, site, size=4096):
        with contextlib.suppress(*S3_ERRORS):
            while True:
                self.put(site, size)

    def write_pause(self, site):
        """Starts a PUT at `site` four times a second, and returns the time until one succeeds."""
        began, resumed = time.monotonic(), threading.Event()
        while not resumed.is_set():
            assert time.monotonic() < began + PATIENCE, f"no write for {PATIENCE} s"
            in_background(lambda: self.put(site) and resumed.set())
            resumed.wait(PROBE_INTERVAL)
        seconds = time.monotonic() - began
        self.put(site)
        self.verify(site)
        return seconds

    def write_durations(self, site):
        """Writes one object after another for RATE_WINDOW, and returns the time of each write."""
        end, durations = time.monotonic() + RATE_WINDOW, []
        while time.monotonic() < end:
            durations.append(seconds_of(self.put, site=site))
        return durations

    def verify(self, site):
        for key, body in self.acknowledged.copy().items():
            assert self.s3[site].get_object(Bucket=BUCKET, Key=key)["Body"].read() == body, f"{key} differs"


def delayed(seconds, execute):
    """A fault for FakeS3 that delays both the request and its response."""
    time.sleep(seconds / 2)
    response = execute()
    time.sleep(seconds / 2)
    return response


def in_background(request):
    """Runs a request that the fault is expected to interrupt. Returns its thread."""
    def run():
        with contextlib.suppress(*S3_ERRORS):
            request()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    return thread


def seconds_of(function, **parameters):
    began = time.monotonic()
    function(**parameters)
    return time.monotonic() - began


def within(limit, seconds):
    """Returns a row's result, its target, and whether the target is met."""
    return f"{seconds:.1f} s", f"{limit} s", seconds <= limit


# The workloads that precede the loss of the primary.

def busy(lab):
    lab.start(versioning=True)
    upload = {"Bucket": BUCKET, "Key": "unfinished"}
    upload["UploadId"] = lab.s3[lab.a].create_multipart_upload(**upload)["UploadId"]
    lab.s3[lab.a].upload_part(**upload, PartNumber=1, Body=os.urandom(5 * MIB))
    for size in [4096] * 7 + [MIB]:
        in_background(functools.partial(lab.put_until_refused, lab.a, size))
    eventually(lambda: len(lab.acknowledged) > 100, timeout=PATIENCE)


def hostile_objects(lab):
    lab.with_target_in_minio().start(versioning=True)
    lab.put(lab.a, Tagging="city=Z%C3%BCrich")
    lab.put(lab.a, Metadata={"note": "two  spaces" * 170})
    for prefix in "a//b/", "../", "ü" * 400:
        lab.put(lab.a, prefix=prefix)


def refused_object(lab):
    lab.with_target_in_minio().start(versioning=True)
    lab.bucket.rules.append(lambda request: request.method == "PUT" and request.key.endswith("/data/denied")
                            and refuse(403, "AccessDenied"))
    lab.s3[lab.a].put_object(Bucket=BUCKET, Key="denied", Body=b"only the primary holds this")
    lab.put(lab.a)


def long_upload(lab):
    lab.start()
    for link in lab.links.values():
        link.bytes_per_second = MIB / 2
    s3 = sites.client_at(lab.a)
    upload = in_background(lambda: s3.put_object(Bucket=BUCKET, Key="large", Body=bytes(64 * MIB)))
    eventually(lambda: sum(link.delivered_bytes for link in lab.links.values()) > MIB, timeout=PATIENCE)
    turn.release()
    time.sleep(LONG_UPLOAD)
    turn.acquire()
    lab.put(lab.a)
    assert upload.is_alive(), "the upload has ended before the fault"


# The events.

def lost_primary(lab, workload, lose=Lab.silence):
    workload(lab)
    lose(lab, lab.a)
    return within(8, lab.write_pause(lab.b))


def lost_primary_behind_proxy(lab, lose):
    """The application is 100 ms from the surviving site, and has an open connection to the primary."""
    lab.start()
    s3 = lab.enter_context(sites.Proxy(lab.home, {lab.b: lab.distant(lab.b, 9000)})).client()
    s3.put_object(Bucket=BUCKET, Key="before", Body=b"1")
    time.sleep(2.5)  # A new HAProxy gives a server up sooner, until the server has passed a check.
    lose(lab, lab.a)
    seconds = seconds_of(s3.put_object, Bucket=BUCKET, Key="after", Body=b"2")
    lab.acknowledged |= {"before": b"1", "after": b"2"}
    lab.verify(lab.b)
    return within(10, seconds)


def hung_bucket(lab, methods):
    def hang(_execute):
        lab.closed.wait()

    lab.with_target_in_minio().start()
    lab.bucket.rules.append(lambda request: request.method in methods and hang)
    return within(6, lab.write_pause(lab.a))


def hung_directory(lab, path):
    disk = SickDisk(lab.home)
    lab.environment |= disk.environment
    lab.start()
    with disk.fault("hung", lab.home / path), disk.fault("hung_writes", lab.home / path):
        return within(6, lab.write_pause(lab.a))


def lost_target(lab, lose):
    """The normal rate is that of one client at the remaining site once the witness is fast again."""
    lab.start()
    lab.witness_delay = SLOW_WITNESS
    lose(lab, lab.b)
    result, target, is_met = within(20, lab.write_pause(lab.a))
    slow = lab.write_durations(lab.a)
    lab.witness_delay = ROUND_TRIP
    rate, normal = (len(each) / sum(each) for each in (slow, lab.write_durations(lab.a)))
    return (f"{result}, then {rate:.0f} PUT/s (slowest: {max(slow):.2f} s)",
            f"{target}, then 80 % of {normal:.0f} PUT/s", is_met and rate >= 0.8 * normal)


def full_disks(lab, *, versioning=False, restart=False):
    """The result is the slowest of several deletes, none of which is retried."""
    for site in lab.sites:
        disk = lab.home / site.name
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", disk], check=True)
        lab.callback(subprocess.run, ["umount", "-l", disk], check=True)
    lab.start(versioning=versioning)
    for size in 4 * MIB, 200_000, 2000:
        for writer in [in_background(functools.partial(lab.put_until_refused, lab.a, size)) for _ in range(8)]:
            writer.join()
    assert len(lab.acknowledged) > 10, "writes were refused before the disk was full"
    if restart:
        for site in lab.sites:
            site.kill()
        lab.launch()
    s3, durations = lab.s3[lab.a], []
    for key in sorted(lab.acknowledged, key=lambda key: len(lab.acknowledged[key]))[-4:]:
        del lab.acknowledged[key]
        version = s3.head_object(Bucket=BUCKET, Key=key).get("VersionId")
        durations.append(seconds_of(s3.delete_object, Bucket=BUCKET, Key=key))
        if versioning:
            durations.append(seconds_of(s3.delete_object, Bucket=BUCKET, Key=key, VersionId=version))
    lab.write_pause(lab.a)
    return within(1, max(durations))


def row(event, function, *arguments, **options):
    return event, lambda lab: function(lab, *arguments, **options)


ROWS = {
    "primary-long-upload": row("The primary falls silent during an upload of over a minute", lost_primary, long_upload),
    "primary-idle": row("The primary falls silent while idle", lost_primary, Lab.start),
    "primary-busy": row("The primary falls silent under 8 writers, with versioning", lost_primary, busy),
    "primary-killed": row("The primary is killed under the same load", lost_primary, busy, Lab.kill),
    "primary-hostile": row("The primary falls silent after keys and tags that MinIO rejects", lost_primary, hostile_objects),
    "primary-refused": row("The primary falls silent after the target has refused an object", lost_primary, refused_object),
    "proxy-silent": row("The primary falls silent; boto3 behind the proxy", lost_primary_behind_proxy, Lab.silence),
    "proxy-killed": row("The primary is killed; boto3 behind the proxy", lost_primary_behind_proxy, Lab.kill),
    "hung-bucket": row("The target's bucket hangs", hung_bucket, {"GET", "HEAD", "PUT", "POST", "DELETE"}),
    "hung-puts": row("The target's bucket hangs only on PUT", hung_bucket, {"PUT"}),
    "hung-disk": row("The disk of the target's store hangs", hung_directory, "b/objects"),
    "hung-data-dir": row("The target's `data_dir` hangs", hung_directory, "b/data"),
    "witness-silent": row("The target falls silent, and the witness is slow", lost_target, Lab.silence),
    "witness-killed": row("The target is killed, and the witness is slow", lost_target, Lab.kill),
    "full-plain": row("A delete on full disks", full_disks),
    "full-versioning": row("A delete on full disks, with versioning", full_disks, versioning=True),
    "full-restart": row("A delete on full disks, with versioning, after a restart", full_disks, versioning=True, restart=True),
}


def measure(options, minio, name):
    """Runs one row, and returns its cells."""
    event, function = ROWS[name]
    home = minio.home / name
    home.mkdir()
    with turn, Lab(options.build / "godwit", home, minio) as lab:
        try:
            result, target, is_met = function(lab)
            cells = result, target, "met" if is_met else "missed"
        except (AssertionError, OSError, RuntimeError, subprocess.CalledProcessError, *S3_ERRORS) as error:
            cells = " ".join(str(error).split())[:200], "-", "failed"
    print(f"{name}: {cells[0]} ({cells[-1]})", file=sys.stderr, flush=True)
    for log in home.glob("*.log") if options.logs else ():
        shutil.copy(log, options.logs / f"{name}.{log.name}")
    return name, event, *cells


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"names or prefixes of: {', '.join(ROWS)}")
    parser.add_argument("--build", type=pathlib.Path, default="build/release")
    parser.add_argument("--logs", type=pathlib.Path, help="an existing folder that receives the logs")
    options = parser.parse_args()
    for prefix in options.rows:
        if not any(name.startswith(prefix) for name in ROWS):
            parser.error(f"no row begins with '{prefix}'")
    names = [name for name in ROWS if name.startswith(tuple(options.rows) or "")]
    with contextlib.ExitStack() as stack:
        minio = Minio(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.callback(minio.kill)
        pool = stack.enter_context(ThreadPoolExecutor(2))
        rows = list(pool.map(functools.partial(measure, options, minio), names))
    table(["Row", "Event", "Result", "Target", "Verdict"], rows)
    return any(cells[-1] == "failed" for cells in rows)


if __name__ == "__main__":
    sys.exit(main())
