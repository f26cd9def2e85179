#!/usr/bin/env python3
"""Measures multipart uploads in a semi_sync group of three daemons with directory stores.

completion   the time from the last part to the completed object, over slow links
kill         awscli uploads a file while the primary's daemon is killed
switchover   awscli uploads a file during a switchover

Every case verifies the bytes in each surviving region. Needs etcd and awscli.
"""
import argparse
import contextlib
import hashlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from support.daemon import Daemon  # noqa: E402
from support.etcd import Etcd  # noqa: E402
from support.gateway import KEY, KEY_SECTION, MIB, SECRET, client_of  # noqa: E402
from support.ports import release_ports, reserve_port  # noqa: E402
from support.regions import GROUP, REGIONS, Regions, reroute  # noqa: E402
from support.relay import Relay  # noqa: E402
from support.wait import eventually  # noqa: E402

PART_SIZE, CONCURRENT_PARTS = 8 * MIB, 10  # The defaults of awscli.
OBJECT = {"Bucket": "bucket", "Key": "large"}
TIMEOUT = 1800  # Seconds.


class Cluster(contextlib.ExitStack):
    """Three regions and a file of random bytes."""

    def start(self, binary, size_mib, **link):
        """`link` has the options of the relays between the regions, if there are to be relays."""
        home = self.enter_context(tempfile.TemporaryDirectory())
        self.callback(release_ports)
        self.file, self.size = pathlib.Path(home, "file"), size_mib * MIB
        with self.file.open("wb") as file:
            file.writelines(os.urandom(MIB) for _ in range(size_mib))
            os.fsync(file)
        etcd = Etcd(home)
        self.callback(etcd.kill)
        self.regions = Regions(lambda name: self.enter_context(Daemon(binary, home, name)))
        self.endpoints, self.relays = {}, []
        for region in REGIONS:
            address = f"127.0.0.1:{reserve_port()}"
            self.endpoints[region] = f"http://{address}"
            self.regions.extra[region] = (f'[s3]\nlisten = "{address}"\n{KEY_SECTION}'
                                          '[s3.buckets.bucket]\ngroup = "documents"\n')

        def add_relay(port):
            self.relays.append(self.enter_context(Relay(port, **link)))
            return self.relays[-1].endpoint

        def edit(config):
            return reroute(config, add_relay) if link else config

        self.regions.start(etcd, group='mode = "semi_sync"\n', edit=lambda _: edit)

    def verify(self):
        def digest_in(region):
            daemon = self.regions[region]
            with contextlib.closing(daemon.connect()) as connection:
                connection.request("GET", f"{GROUP}/objects/large?from={region}",
                                   headers=daemon.authorization())
                response = connection.getresponse()
                return response.status == 200 and hashlib.file_digest(response, "sha256").digest()

        with self.file.open("rb") as file:
            expected = hashlib.file_digest(file, "sha256").digest()
        for region in REGIONS:
            if self.regions[region].is_running():
                actual = eventually(lambda region=region: digest_in(region), timeout=TIMEOUT)
                assert actual == expected, f"{region} has other bytes"


def time_completion(cluster, options):
    cluster.start(options.binary, options.completion_mib, round_trip=options.round_trip_ms / 1000,
                  bytes_per_second=options.mbit * 1e6 / 8)
    s3 = client_of(cluster.endpoints["sgp1"])
    upload = {**OBJECT, "UploadId": s3.create_multipart_upload(**OBJECT)["UploadId"]}
    file = cluster.enter_context(cluster.file.open("rb"))

    def send(offset):
        number, body = offset // PART_SIZE + 1, os.pread(file.fileno(), PART_SIZE, offset)
        return {"PartNumber": number,
                "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}

    began = time.monotonic()
    with ThreadPoolExecutor(CONCURRENT_PARTS) as pool:
        parts = list(pool.map(send, range(0, cluster.size, PART_SIZE)))
    sent = time.monotonic()
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    completed = time.monotonic()
    cluster.verify()
    traffic = sum(relay.delivered_bytes for relay in cluster.relays) / cluster.size
    return (f"parts {sent - began:.1f} s, completion {completed - sent:.2f} s, "
            f"{traffic:.2f} times the size sent to two targets")


def move_primary_during_upload(cluster, options, move):
    cluster.start(options.binary, options.failover_mib)
    endpoint = cluster.endpoints["fra1"]
    s3 = client_of(endpoint)
    environment = {**os.environ, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET,
                   "AWS_DEFAULT_REGION": "us-east-1", "no_proxy": "*"}
    began = time.monotonic()
    aws = cluster.enter_context(subprocess.Popen(
        ["aws", "--endpoint-url", endpoint, "s3", "cp", "--only-show-errors", cluster.file,
         "s3://bucket/large"], env=environment))
    cluster.callback(aws.kill)

    def uploaded_parts():
        uploads = s3.list_multipart_uploads(Bucket="bucket").get("Uploads", [])
        return sum(len(s3.list_parts(**OBJECT, UploadId=each["UploadId"]).get("Parts", []))
                   for each in uploads)

    quarter = min(cluster.size / PART_SIZE / 4, 1000)
    eventually(lambda: aws.poll() is not None or uploaded_parts() >= quarter, timeout=TIMEOUT)
    move(cluster.regions)
    assert aws.poll() is None, "awscli ended before the primary moved"
    assert aws.wait(TIMEOUT) == 0, "awscli failed"
    seconds, primary = time.monotonic() - began, cluster.regions.status("fra1")["primary"]
    assert primary != "sgp1", "the primary did not move"
    cluster.verify()
    return f"uploaded in {seconds:.1f} s, the primary is now {primary}"


MOVES = {"kill": lambda regions: regions["sgp1"].kill(),
         "switchover": lambda regions: regions.cli("sgp1", "switchover", "nyc3", "--yes")}


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", default="build/release/godwit")
    parser.add_argument("--completion-mib", type=int, default=1024)
    parser.add_argument("--failover-mib", type=int, default=2048)
    parser.add_argument("--mbit", type=float, default=100, help="the rate of each slow link")
    parser.add_argument("--round-trip-ms", type=float, default=100)
    cases = ["completion", *MOVES]
    parser.add_argument("--cases", nargs="+", choices=cases, default=cases)
    options = parser.parse_args()
    for case in options.cases:
        with Cluster() as cluster:
            result = (move_primary_during_upload(cluster, options, MOVES[case]) if case in MOVES
                      else time_completion(cluster, options))
            print(f"{case:11} {cluster.size // MIB} MiB: {result}; bytes verified", flush=True)


if __name__ == "__main__":
    main()
