"""Fixtures for tests of the command line against S3. conftest.py loads this module as a plugin.

A test that uses `source` or `target` runs twice: on the fake S3, and with the marker `ceph` on the
two Ceph clusters. Decorate a test with `only_on_ceph` if it depends on a real service or is slow.
"""
import contextlib
import functools
import os
import random
import uuid

import pytest

from support.fake_s3 import FakeS3

MIB = 1 << 20
_CEPH = pytest.param("ceph", marks=pytest.mark.ceph)
only_on_ceph = pytest.mark.parametrize("s3_backend", [_CEPH])


class Bucket:
    """A new bucket with a unique `name`. Tests use the boto3 `client` to bypass godwit."""

    def __init__(self, endpoint):
        import boto3  # Imported late: it is slow, and most tests do not need it.
        import botocore.config

        self.endpoint, self.name = endpoint, f"test-{uuid.uuid4().hex[:12]}"
        self.client = boto3.client(
            "s3", endpoint_url=endpoint, region_name="us-east-1",
            aws_access_key_id=os.environ["AWS_ACCESS_KEY_ID"],
            aws_secret_access_key=os.environ["AWS_SECRET_ACCESS_KEY"],
            config=botocore.config.Config(s3={"addressing_style": "path"}, proxies={}))
        self.client.create_bucket(Bucket=self.name)

    def __str__(self):
        return self.url()

    def url(self, key="", *, via=None):
        """Returns the godwit URL of a key or prefix, optionally through a FakeS3 or a Relay."""
        return f"s3://{self.name}/{key}?endpoint={(via or self).endpoint}"

    def put(self, key, body=b"x", **options):
        self.client.put_object(Bucket=self.name, Key=key, Body=body, **options)

    def put_multipart(self, key, part_sizes):
        """Uploads random data in parts of the given sizes."""
        upload = {"Bucket": self.name, "Key": key}
        upload["UploadId"] = self.client.create_multipart_upload(**upload)["UploadId"]
        parts = []
        for number, size in enumerate(part_sizes, 1):
            part = self.client.upload_part(**upload, PartNumber=number, Body=os.urandom(size))
            parts.append({"ETag": part["ETag"], "PartNumber": number})
        self.client.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

    def fill(self, count):
        """Creates the small random objects dir/0000, dir/0001 and so on."""
        for number in range(count):
            self.put(f"dir/{number:04}", os.urandom(random.Random(number).randrange(10, 5000)))

    def get(self, key):
        return self.client.get_object(Bucket=self.name, Key=key)["Body"].read()

    def head(self, key):
        return self.client.head_object(Bucket=self.name, Key=key)

    def keys(self):
        listing = self.client.list_objects_v2(Bucket=self.name)
        assert not listing["IsTruncated"]
        return [entry["Key"] for entry in listing.get("Contents", [])]

    def contents(self):
        """Returns the body of every object, by key."""
        return {key: self.get(key) for key in self.keys()}


@pytest.fixture(params=["fake", _CEPH])
def s3_backend(request):
    return request.param


@pytest.fixture
def fake_credentials(monkeypatch):
    """Replaces the user's AWS settings with credentials for the fake S3."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")


@pytest.fixture
def make_fake_s3():
    """Creates FakeS3 servers that are closed after the test."""
    with contextlib.ExitStack() as servers:
        yield lambda *arguments, **options: servers.enter_context(FakeS3(*arguments, **options))


@pytest.fixture
def make_bucket(s3_backend, make_fake_s3, request):
    """Creates a bucket in the region "a" or "b" of the selected backend."""
    if s3_backend == "ceph":
        ceph = request.getfixturevalue("ceph")
        return lambda region: Bucket(getattr(ceph, region).endpoint)
    request.getfixturevalue("fake_credentials")
    endpoint_of = functools.cache(lambda region: make_fake_s3().endpoint)
    return lambda region: Bucket(endpoint_of(region))


@pytest.fixture
def source(make_bucket):
    """An empty bucket in the first region."""
    return make_bucket("a")


@pytest.fixture
def target(make_bucket):
    """An empty bucket in the second region."""
    return make_bucket("b")
