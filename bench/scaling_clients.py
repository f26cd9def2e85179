"""The S3 clients of scaling.py, which need much less CPU time than boto3."""
import contextlib
import http.client
import itertools
import socket
import threading
import time
import uuid

from s3_lab import Signer
from support.daemon import CONNECTION_ERRORS
from support.gateway import KEY, SECRET
from support.wait import eventually

REQUEST_TIMEOUT = 60  # Seconds, as in the AWS SDK for Python.
WRITE_INTERVAL = 0.05  # Seconds. The pause keeps the writers from saturating the machine.


class Client:
    """A persistent connection to one node, which reconnects after an error."""

    def __init__(self, node):
        self.address, self.socket = (node.host, node.s3_port), None
        self.signer = Signer(node.s3_port, KEY, SECRET)

    def call(self, method, target, body=b""):
        """Returns the status and the body of the response. A connection error has status 0."""
        try:
            self.socket = self.socket or socket.create_connection(self.address, REQUEST_TIMEOUT)
            self.socket.sendall(self.signer.head(method, target, len(body)) + body)
            with http.client.HTTPResponse(self.socket) as response:
                response.begin()
                if response.will_close:
                    self.close()
                return response.status, response.read()
        except CONNECTION_ERRORS:
            self.close()
            return 0, b""

    def close(self):
        if self.socket:
            self.socket.close()
        self.socket = None


def body_of(key):
    return key.encode().ljust(4096)


class Writers:
    """A context manager that creates objects, with one thread per pair of node and bucket."""

    def __init__(self, nodes, buckets):
        self.acknowledged = {bucket: [] for bucket in buckets}  # Pairs of a time and a key.
        self.failures = {bucket: [] for bucket in buckets}  # Times.
        self._stopping = threading.Event()
        self._threads = [threading.Thread(target=self._write, args=pair)
                         for pair in itertools.product(nodes, buckets)]

    def __enter__(self):
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def wait_for_writes(self, count=20):
        """Waits until every bucket has acknowledged `count` more writes."""
        goals = [(writes, len(writes) + count) for writes in self.acknowledged.values()]
        eventually(lambda: all(len(writes) >= goal for writes, goal in goals))

    def longest_stall(self, buckets, began, ended):
        """Returns the longest time in the interval for which a bucket acknowledged no write."""
        stalls = []
        for bucket in buckets:
            times = sorted(when for when, _ in self.acknowledged[bucket] if began < when < ended)
            stalls += (end - start for start, end in itertools.pairwise([began, *times, ended]))
        return max(stalls)

    def count_lost(self, node):
        """Returns the number of acknowledged writes that `node` does not list or return."""
        lost, pages = 0, node.s3().get_paginator("list_objects_v2")
        with contextlib.closing(Client(node)) as client:
            for bucket, writes in self.acknowledged.items():
                listed = set(pages.paginate(Bucket=bucket).search("Contents[].Key"))
                for _, key in writes:
                    status, body = client.call("GET", f"/{bucket}/{key}")
                    assert status in (200, 404), (bucket, key, status, body)
                    lost += key not in listed or body != body_of(key)
        return lost

    def _write(self, node, bucket):
        with contextlib.closing(Client(node)) as client:
            while not self._stopping.wait(WRITE_INTERVAL):
                key = uuid.uuid4().hex
                if client.call("PUT", f"/{bucket}/{key}", body_of(key))[0] == 200:
                    self.acknowledged[bucket].append((time.monotonic(), key))
                else:
                    self.failures[bucket].append(time.monotonic())
