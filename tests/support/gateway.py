"""Configures a daemon's S3 gateway, and sends requests to it."""
import base64
import contextlib
import hashlib
import http.client
import random
import re
import ssl
import urllib.parse
import xml.etree.ElementTree

import boto3
import botocore.auth
import botocore.awsrequest
import botocore.config
import botocore.credentials
import botocore.exceptions
import pytest

from support.daemon import GROUP, make_certificate
from support.ports import reserve_port
from support.wait import DEFAULT_TIMEOUT, eventually

MIB = 1 << 20
KEY, SECRET = "tester", "a secret/of+the=tests"
ALL_RIGHTS = "".join(f'{right} = ["*"]\n' for right in ("read", "write", "delete", "list"))

# The config section of the access key that client_of() uses by default.
KEY_SECTION = f'[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\n{ALL_RIGHTS}'


def noise(size, seed=0):
    """Returns reproducible random bytes."""
    return random.Random(f"{size} {seed}").randbytes(size)


def b64(data):
    return base64.b64encode(data).decode()


def etag_of(body):
    """Returns the ETag that S3 gives an object written with one PUT."""
    return f'"{hashlib.md5(body).hexdigest()}"'


def multipart_etag_of(parts):
    """Returns the ETag that S3 gives an object uploaded in these parts."""
    digests = b"".join(hashlib.md5(part).digest() for part in parts)
    return f'"{hashlib.md5(digests).hexdigest()}-{len(parts)}"'


def _read_late_error(http_response, parsed, **_):
    """Fills in an error that has followed an early status 200, which an old botocore leaves out."""
    if http_response.status_code >= 300 and "Error" not in parsed:
        with contextlib.suppress(xml.etree.ElementTree.ParseError):  # botocore raises its own error.
            document = xml.etree.ElementTree.fromstring(http_response.content)
            parsed["Error"] = {field.tag: field.text for field in document}


def client_of(endpoint, key=KEY, secret=SECRET, verify=None, **config):
    """Returns a boto3 client that never retries."""
    defaults = {"retries": {"total_max_attempts": 1}, "proxies": {},
                "read_timeout": DEFAULT_TIMEOUT}
    client = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", verify=verify,
                          aws_access_key_id=key, aws_secret_access_key=secret,
                          config=botocore.config.Config(**{**defaults, **config}))
    client.meta.events.register("after-call.s3", _read_late_error)
    return client


@contextlib.contextmanager
def raises_s3_error(status, code, message=""):
    """Asserts that the block fails with this HTTP status, S3 error code and message fragment.

    A slow request sends its status before its outcome is known, so that status is not checked.
    """
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        yield
    response = caught.value.response
    head = response["ResponseMetadata"]
    is_late = head["HTTPHeaders"].get("transfer-encoding") == "chunked"
    assert response["Error"]["Code"] == code, response
    assert is_late or head["HTTPStatusCode"] == status, response
    assert message in response["Error"]["Message"], response


def with_layouts(*names):
    """Returns a decorator that runs a test once for each layout of the `gateway` fixture.

    A layout names the primary. The suffix "-to-ceph" makes a Ceph bucket one of the targets.
    """
    values = [pytest.param(name, marks=[pytest.mark.ceph] * ("ceph" in name)) for name in names]
    return pytest.mark.parametrize("gateway", values, indirect=True)


with_each_primary = with_layouts("dir", "rocks", "ceph", "dir-to-ceph", "rocks-to-ceph")
with_directory_or_ceph = with_layouts("dir", "ceph")
with_ceph_as_target_too = with_layouts("dir", "dir-to-ceph")


class _Signer(botocore.auth.SigV4Auth):
    """Signs the path as given, and the value of x-amz-content-sha256 regardless of the body."""

    def _normalize_url_path(self, path):
        return path

    def _header_value(self, value):
        return re.sub(" +", " ", value.strip())  # botocore would also replace tabs.


class Gateway:
    """The S3 gateway of a daemon. The bucket `bucket` maps to the group `g`.

    `stores` maps store names to URLs, and can be changed before start(). By default the group has
    two directories, `dir` and `dir2`, and the RocksDB `rocks`. `s3` is a boto3 client.
    """

    def __init__(self, daemon):
        self.daemon, self.home, self.port = daemon, daemon.home, reserve_port()
        self.stores = {"dir": f"file://{self.home}/dir", "dir2": f"file://{self.home}/dir2",
                       "rocks": f"rocksdb://{self.home}/rocks"}
        self.primary = "dir"
        self.ceph = self.ceph_bucket = None
        self.certificate = None
        self.s3 = None

    @property
    def endpoint(self):
        return f"{'https' if self.certificate else 'http'}://127.0.0.1:{self.port}"

    def use_ceph(self, cluster):
        """Replaces the store `dir2` with the store `ceph`, a new bucket in that cluster."""
        self.ceph, self.ceph_bucket = cluster, cluster.new_bucket("gateway")
        del self.stores["dir2"]
        self.stores["ceph"] = cluster.url(self.ceph_bucket)

    def configure(self, primary=None, *, group='mode = "sync"\n', s3="", extra="", tls=False,
                  **options):
        """Writes the config. `s3` has lines for [s3]; see Daemon.configure() for the rest."""
        text = f'[s3]\nlisten = "127.0.0.1:{self.port}"\n{s3}'
        if tls:
            self.certificate, key = make_certificate(self.home, "s3")
            text += f'certificate_file = "{self.certificate}"\nkey_file = "{key}"\n'
        if "new_buckets_in" not in s3:
            text += '[s3.buckets.bucket]\ngroup = "g"\n'
        self.primary = primary or self.primary
        self.daemon.configure(stores=self.stores, primary=self.primary, group=group,
                              extra=text + KEY_SECTION + extra, **options)

    def start(self, *arguments, **options):
        """Calls configure(), starts the daemon and waits until all targets have caught up."""
        self.configure(*arguments, **options)
        self.daemon.start().wait_settled()
        return self._new_client()

    def crash_and_restart(self):
        """Kills and restarts the daemon. Replaces `s3`, whose pooled connections are now dead."""
        self.daemon.kill()
        self.daemon.start()
        return self._new_client()

    def _new_client(self):
        self.s3 = client_of(self.endpoint, verify=self.certificate and str(self.certificate))
        return self

    # Requests through boto3

    def put(self, key, body=b"1", **parameters):
        return self.s3.put_object(Bucket="bucket", Key=key, Body=body, **parameters)

    def get(self, key, **parameters):
        return self.s3.get_object(Bucket="bucket", Key=key, **parameters)["Body"].read()

    def head(self, key):
        return self.s3.head_object(Bucket="bucket", Key=key)

    def create_upload(self, key, **parameters):
        """Starts a multipart upload. Returns the Bucket, Key and UploadId parameters."""
        created = self.s3.create_multipart_upload(Bucket="bucket", Key=key, **parameters)
        return {"Bucket": "bucket", "Key": key, "UploadId": created["UploadId"]}

    def upload_part(self, upload, number, body, **parameters):
        """Uploads one part and returns its ETag."""
        return self.s3.upload_part(**upload, PartNumber=number, Body=body, **parameters)["ETag"]

    def complete_upload(self, upload, etags):
        """Completes an upload from a dict of part numbers and ETags. Returns the object's ETag."""
        parts = [{"PartNumber": number, "ETag": etag} for number, etag in etags.items()]
        return self.s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})["ETag"]

    def upload(self, key, parts, order=None, **parameters):
        """Runs a whole multipart upload and returns its ETag. `order` lists part numbers."""
        upload = self.create_upload(key, **parameters)
        etags = {number: self.upload_part(upload, number, parts[number - 1])
                 for number in order or range(1, len(parts) + 1)}
        return self.complete_upload(upload, dict(sorted(etags.items())))

    # Raw requests

    def sign(self, method, target, headers=None, host=None):
        """Returns `headers` plus a SigV4 signature."""
        url = f"http://{host or f'127.0.0.1:{self.port}'}{target}"
        request = botocore.awsrequest.AWSRequest(
            method, url, {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", **(headers or {})})
        _Signer(botocore.credentials.Credentials(KEY, SECRET), "s3", "us-east-1").add_auth(request)
        return dict(request.headers)

    def connect(self):
        if not self.certificate:
            return http.client.HTTPConnection("127.0.0.1", self.port, timeout=DEFAULT_TIMEOUT)
        context = ssl.create_default_context(cafile=self.certificate)
        return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=DEFAULT_TIMEOUT,
                                           context=context)

    def send(self, method, target, body=None, headers=None):
        """Sends a request unchanged. Returns the status, and the S3 error code or else the body."""
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            content = response.read()
        code = re.search(b"<Code>(.*)</Code>", content)
        return response.status, code[1].decode() if code else content

    def send_signed(self, method, target, body=None, headers=None):
        return self.send(method, target, body, self.sign(method, target, headers))

    # Checks of individual stores

    def head_in_ceph(self, key):
        """Waits for the plain object in the Ceph bucket, and returns Ceph's response to a HEAD."""
        return eventually(lambda: self.ceph.client.head_object(Bucket=self.ceph_bucket, Key=key),
                          ignoring=(botocore.exceptions.ClientError,))

    def assert_replicated(self, key, body, etag):
        """Waits for replication, then asserts that every store has this body and ETag."""
        self.daemon.wait_settled()
        for store in self.stores:
            with contextlib.closing(self.daemon.connect()) as connection:
                connection.request("GET", f"{GROUP}/objects/{key}?from={store}",
                                   headers=self.daemon.authorization())
                response = connection.getresponse()
                actual = response.getheader("ETag"), etag_of(response.read())
            assert actual == (etag, etag_of(body)), f"{key} in {store}: {actual}, expected {etag}"

    def list_store(self, store):
        """Returns the keys and ETags of one store."""
        etags, after = {}, ""
        while page := self.daemon.get_json(
                f"{GROUP}/objects?from={store}&start_after={after}")["objects"]:
            etags.update((entry["key"], entry["etag"]) for entry in page)
            after = urllib.parse.quote(page[-1]["key"], safe="")
        return etags
