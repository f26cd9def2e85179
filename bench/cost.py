#!/usr/bin/env python3
"""Counts the requests and bytes that a vendor would bill, for a primary and two `async` targets.

One daemon serves three buckets of a real MinIO. Each bucket has its own counting proxy, so godwit
takes the buckets for separate services.
"""
import argparse
import collections
import contextlib
import http.client
import http.server
import os
import pathlib
import sys
import tempfile
import threading
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "tests"))
from s3_lab import table  # noqa: E402
from support.daemon import Daemon  # noqa: E402
from support.gateway import KEY_SECTION, MIB, client_of  # noqa: E402
from support.minio import Minio  # noqa: E402
from support.ports import reserve_port  # noqa: E402
from support.wait import eventually  # noqa: E402

Request = collections.namedtuple("Request", "method path downloaded")
STORES = ("primary", "first", "second")
IDLE_AFTER = 80  # Seconds until the daemon has noticed that its stores are idle.


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.to)) as minio:
            minio.request(self.command, self.path, body, dict(self.headers))
            response = minio.getresponse()
            body = response.read()
        is_download = self.command == "GET" and "/.godwit/group" not in self.path
        self.server.requests.append(Request(self.command, self.path, len(body) * is_download))
        self.send_response_only(response.status)
        for name, value in response.getheaders():
            if name.lower() not in ("transfer-encoding", "connection"):
                self.send_header(name, value)
        if response.chunked:
            self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


class Proxy(http.server.ThreadingHTTPServer):
    """Records the requests that it forwards to the port `to`."""

    request_queue_size = 128

    def __init__(self, to):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.to, self.requests = to, []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        pass  # The daemon closes connections at any time.


class Lab(contextlib.ExitStack):
    def start(self, binary):
        home = self.enter_context(tempfile.TemporaryDirectory())
        minio = Minio(home)
        self.callback(minio.kill)
        self.minio = client_of(minio.url, Minio.ACCESS_KEY, Minio.SECRET_KEY)
        self.proxies = {name: Proxy(minio.port) for name in STORES}
        for name in STORES:
            self.minio.create_bucket(Bucket=name)
            self.minio.put_bucket_versioning(Bucket=name,
                                             VersioningConfiguration={"Status": "Enabled"})
        urls = {name: f"s3://{name}?endpoint=http://127.0.0.1:{proxy.server_port}"
                for name, proxy in self.proxies.items()}
        address = f"127.0.0.1:{reserve_port()}"
        self.daemon = self.enter_context(Daemon(binary, home))
        self.daemon.configure(stores=urls, extra=f'[s3]\nlisten = "{address}"\n{KEY_SECTION}'
                                                 '[s3.buckets.data]\ngroup = "g"\n')
        self.daemon.start(env={"AWS_ACCESS_KEY_ID": Minio.ACCESS_KEY,
                               "AWS_SECRET_ACCESS_KEY": Minio.SECRET_KEY}).wait_settled()
        self.s3 = client_of(f"http://{address}")

    def measure(self, workload):
        """Returns each store's requests from the start of `workload` until all stores agree."""
        for proxy in self.proxies.values():
            proxy.requests = []
        workload()
        self.daemon.wait_settled()
        return {name: list(proxy.requests) for name, proxy in self.proxies.items()}

    def put(self, key, size):
        self.s3.put_object(Bucket="data", Key=key, Body=os.urandom(size))

    def upload(self):
        where = {"Bucket": "data", "Key": "upload"}
        where["UploadId"] = self.s3.create_multipart_upload(**where)["UploadId"]
        parts = [{"PartNumber": number,
                  "ETag": self.s3.upload_part(**where, PartNumber=number,
                                              Body=os.urandom(8 * MIB))["ETag"]}
                 for number in range(1, 9)]
        self.s3.complete_multipart_upload(**where, MultipartUpload={"Parts": parts})

    def stored_bytes(self, store):
        """Returns the size of all native versions in `store`, once the parts have been deleted."""
        eventually(lambda: not self.minio.list_objects_v2(
            Bucket=store, Prefix=".godwit/bodies/")["KeyCount"])
        versions = self.minio.list_object_versions(Bucket=store)["Versions"]
        return sum(version["Size"] for version in versions)


def download_ratio(requests, mib):
    return f"{sum(request.downloaded for request in requests['primary']) / (mib * MIB):.2f} times"


def rows(lab, idle_seconds):
    """Yields the workload, the result and the target of each row."""
    requests = lab.measure(lab.upload)
    yield "a 64 MiB upload in 8 parts: downloaded from the primary", download_ratio(requests, 64), "0"
    writes = sum(request.method in ("PUT", "POST") and "?delete" not in request.path
                 and "/.godwit/group" not in request.path for request in requests["first"])
    yield "the same: writes at a target", str(writes), "10"
    stored = lab.stored_bytes("first") / (64 * MIB)
    yield "the same: bytes that remain in a versioned bucket", f"{stored:.2f} times", "1"

    requests = lab.measure(lambda: [lab.put(f"photo-{number}", MIB) for number in range(10)])
    yield "ten PUTs of 1 MiB: downloaded from the primary", download_ratio(requests, 10), "0"
    requests = lab.measure(lambda: lab.put("video", 32 * MIB))
    yield "one PUT of 32 MiB: downloaded from the primary", download_ratio(requests, 32), "0"

    lab.s3.put_bucket_versioning(Bucket="data", VersioningConfiguration={"Status": "Enabled"})
    lab.measure(lambda: lab.put("report", 1000))
    requests = lab.measure(lambda: lab.put("report", 1000))
    heads = [sum(request.method == "HEAD" and "report" in request.path for request in store)
             for store in requests.values()]
    yield "a versioned overwrite: HEADs per store", ", ".join(map(str, heads)), "1"

    time.sleep(IDLE_AFTER)
    requests = lab.measure(lambda: time.sleep(idle_seconds))
    per_day = len(requests["primary"]) * 86400 // idle_seconds
    yield "an idle day, extrapolated: requests to the primary", f"{per_day:,}", "6,000"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default="build/release/godwit")
    parser.add_argument("--idle-seconds", type=int, default=300,
                        help="how long to count; the probes repeat every 300 seconds")
    options = parser.parse_args()
    with Lab() as lab:
        lab.start(options.binary)
        table(["Workload", "Result", "Target"], list(rows(lab, options.idle_seconds)))


if __name__ == "__main__":
    main()
