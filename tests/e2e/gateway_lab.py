"""A real daemon with an S3 endpoint over an RGW bucket, a directory and a RocksDB, for gateway*.py."""
import contextlib
import hashlib
import http.client
import json
import os
import random
import re
import ssl
import time
import uuid

import boto3
import botocore.auth
import botocore.awsrequest
import botocore.config
import botocore.credentials
import botocore.exceptions

from daemon import GROUP, EndToEnd, free_port

MIB = 1 << 20
KEY, SECRET = "tester", "a secret/of+the=tests"
ALL_RIGHTS = "".join(f'{right} = ["*"]\n' for right in ("read", "write", "delete", "list"))
NO_RETRIES = {"total_max_attempts": 1}


def noise(size, seed=0):
    return random.Random(f"{size} {seed}").randbytes(size)


def etag_of(*parts, whole=True):
    """As S3 makes it, of one PUT or else of parts."""
    digests = [hashlib.md5(part) for part in parts]
    if whole:
        return f'"{digests[0].hexdigest()}"'
    return f'"{hashlib.md5(b"".join(each.digest() for each in digests)).hexdigest()}-{len(parts)}"'


def client_of(endpoint, key=KEY, secret=SECRET, verify=None, **config):
    return boto3.client("s3", endpoint_url=endpoint, aws_access_key_id=key, aws_secret_access_key=secret,
                        region_name="us-east-1", verify=verify,
                        config=botocore.config.Config(**{"retries": NO_RETRIES, **config}))


class Signer(botocore.auth.SigV4Auth):
    """Signs what x-amz-content-sha256 says, whatever the body is, and the path as it is."""

    def _normalize_url_path(self, path):
        return path


class Lab(EndToEnd):
    """The group `g` has the stores `rgw`, `dir` and `rocks`; its bucket is `bucket`."""

    def setUp(self):
        super().setUp()
        self.s3_port, self.daemon = free_port(), None
        self.rgw = client_of(os.environ["GODWIT_TEST_S3_A"], os.environ["AWS_ACCESS_KEY_ID"],
                             os.environ["AWS_SECRET_ACCESS_KEY"])
        self.rgw_bucket = f"gateway-{uuid.uuid4().hex[:12]}"
        self.rgw.create_bucket(Bucket=self.rgw_bucket)
        self.urls = {"rgw": f"s3://{self.rgw_bucket}?endpoint={os.environ['GODWIT_TEST_S3_A']}",
                     "dir": f"file://{self.path('dir')}", "rocks": f"rocksdb://{self.path('rocks')}"}

    def write_config(self, primary="rgw", group='mode = "sync"\n', s3="", more="", tls=False):
        text = f'[node]\ndata_dir = "{self.path("data")}"\n[api]\nlisten = "127.0.0.1:{self.port}"\n'
        text += "".join(f'[stores.{name}]\nurl = "{url}"\n' for name, url in self.urls.items())
        others = ", ".join(f'{{ store = "{name}" }}' for name in self.urls if name != primary)
        stores = f'primary = "{primary}"\ntargets' if primary else "replicas"
        text += f'[groups.g]\n{stores} = [{others}]\n{group}[s3]\nlisten = "127.0.0.1:{self.s3_port}"\n{s3}'
        self.authority = None
        if tls:
            self.make_certificate("s3")
            self.authority = self.path("s3.pem")
            text += f'certificate_file = "{self.authority}"\nkey_file = "{self.path("s3.key")}"\n'
        if "new_buckets_in" not in s3:
            text += '[s3.buckets.bucket]\ngroup = "g"\n'
        text += f'[s3.keys.{KEY}]\nsecret_key = "{SECRET}"\n{ALL_RIGHTS}{more}'
        with open(os.open(self.path("godwit.toml"), os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w") as file:
            file.write(text)
        self.endpoint = f"http{'s' * tls}://127.0.0.1:{self.s3_port}"

    def begin(self, *arguments, **options):
        self.write_config(*arguments, **options)
        self.daemon = self.start().wait_ready()
        self.wait_settled(self.daemon)
        self.s3 = client_of(self.endpoint, verify=self.authority)

    def wait_for(self, what, seconds=60):
        deadline = time.monotonic() + seconds
        while not (found := what()):
            self.assertLess(time.monotonic(), deadline, self.daemon and self.daemon.log())
            time.sleep(0.05)
        return found

    def put(self, key, body=b"1", **more):
        return self.s3.put_object(Bucket="bucket", Key=key, Body=body, **more)

    def get(self, key, **more):
        return self.s3.get_object(Bucket="bucket", Key=key, **more)["Body"].read()

    def upload(self, key, parts, order=None, **more):
        """In parts, which are sent in that order."""
        at = {"Bucket": "bucket", "Key": key}
        at["UploadId"] = self.s3.create_multipart_upload(**at, **more)["UploadId"]
        etags = {number: self.s3.upload_part(**at, PartNumber=number, Body=parts[number - 1])["ETag"]
                 for number in order or range(1, len(parts) + 1)}
        done = [{"PartNumber": number, "ETag": etags[number]} for number in sorted(etags)]
        return self.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": done})

    @contextlib.contextmanager
    def refused(self, status, code, words=""):
        with self.assertRaises(botocore.exceptions.ClientError) as caught:
            yield
        answer = caught.exception.response
        self.assertEqual((answer["ResponseMetadata"]["HTTPStatusCode"], answer["Error"]["Code"]), (status, code), answer)
        self.assertIn(words, answer["Error"]["Message"])

    def signed(self, method, target, headers=None, host=None):
        """The headers of a request, with its signature."""
        request = botocore.awsrequest.AWSRequest(method, f"http://{host or f'127.0.0.1:{self.s3_port}'}{target}",
                                                 {"x-amz-content-sha256": "UNSIGNED-PAYLOAD", **(headers or {})})
        Signer(botocore.credentials.Credentials(KEY, SECRET), "s3", "us-east-1").add_auth(request)
        return dict(request.headers)

    def connect(self):
        if not self.authority:
            return http.client.HTTPConnection("127.0.0.1", self.s3_port, timeout=60)
        return http.client.HTTPSConnection("127.0.0.1", self.s3_port, timeout=60,
                                           context=ssl.create_default_context(cafile=self.authority))

    def send(self, method, target, body=None, headers=None):
        """Of a request as it is: the status, and S3's code or else the body."""
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, target, body, headers or {})
            answer = connection.getresponse()
            text = answer.read()
        code = re.search(b"<Code>(.*)</Code>", text)
        return answer.status, code[1].decode() if code else text

    def in_each_region(self, key):
        """ETag and MD5 of an object, as each store alone has it."""
        found = {}
        for store in self.urls:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as connection:
                connection.request("GET", f"{GROUP}/objects/{key}?from={store}")
                answer = connection.getresponse()
                found[store] = answer.getheader("ETag"), hashlib.md5(answer.read()).hexdigest()
        return found

    def check_everywhere(self, key, body, etag):
        self.wait_settled(self.daemon)
        self.assertEqual(self.in_each_region(key), dict.fromkeys(self.urls, (etag, hashlib.md5(body).hexdigest())), key)

    def listing_of(self, store):
        """ETag by key, of one store alone."""
        found, after = {}, ""
        while True:
            status, text = self.daemon.ask("GET", f"{GROUP}/objects?from={store}&start_after={after}")
            self.assertEqual(status, 200, text)
            page = json.loads(text)["objects"]
            if not page:
                return found
            found.update((each["key"], each["etag"]) for each in page)
            after = botocore.auth.quote(page[-1]["key"], safe="")
