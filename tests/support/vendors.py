"""Emulates hosted S3 services: a proxy applies a vendor's published rules before a real MinIO.

    with Vendor(minio, "b2", "photos") as vendor:
        ...  # use vendor.store_url

No vendor was contacted. The docstring of each rule links to its source. A *rule* takes a Request
and a function that applies the remaining rules and executes the request, and returns a Response.
Limits on request rates are not emulated, because they would make tests depend on timing.
"""
import dataclasses
import functools
import gzip
import json
import re
import threading
import urllib.parse

from support.fake_s3 import FakeS3
from support.gateway import client_of
from support.memory_s3 import Response

# MinIO needs this environment for the profile `aws-kms`.
KMS_ENVIRONMENT = {"MINIO_KMS_SECRET_KEY": "test:" + "A" * 43 + "="}
CONDITIONS = ("if-match", "if-none-match")


def refusal(status, code, message):
    body = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>"
    return Response(status, {}, body.encode())


def header(response, name):
    return next((value for each, value in response.headers.items() if each.lower() == name), "")


def is_read(request):
    return request.method in ("GET", "HEAD")


def is_copy(request):
    return "x-amz-copy-source" in request.headers


def is_completion(request):
    return request.method == "POST" and "uploadId" in request.query


def no_conditional_writes(request, proceed):
    """B2: https://github.com/sathinduga/obsidian-s3-sync-and-backup/pull/84"""
    if not is_read(request) and request.headers.keys() & CONDITIONS:
        return refusal(501, "NotImplemented", "a header implies functionality that is missing")
    return proceed(request)


def quoted_etags(request, proceed):
    """R2, as reported in 2023: https://github.com/apache/opendal/pull/2226"""
    if not request.headers.get("if-match", "*").startswith(('"', "*")):
        return refusal(400, "InvalidArgument", "each ETag must be surrounded by double quotes")
    return proceed(request)


def bare_etags(request, proceed):
    """DigitalOcean: https://github.com/slatedb/slatedb/issues/1818
    Ceph, on which Hetzner is built: https://github.com/block/buzz/issues/3002
    """
    if not is_read(request) and request.headers.get("if-match", "").startswith('"'):
        return refusal(412, "PreconditionFailed", "the ETag does not match")
    return proceed(request)


def broken_conditions(request, proceed):
    """Hetzner has no conditions in a versioned bucket, and is assumed to fail as Ceph 16 does:
    https://docs.hetzner.com/storage/object-storage/supported-actions
    """
    if not is_read(request):
        if request.method == "PUT" and "if-match" in request.headers:
            return refusal(412, "PreconditionFailed", "the ETag does not match")
        for name in CONDITIONS:
            request.headers.pop(name, None)
    return proceed(request)


def no_tags(status, code):
    """R2: https://github.com/jhaals/yopass/issues/3657
    B2: https://github.com/codelitdev/medialit/issues/158
    """
    def rule(request, proceed):
        if "x-amz-tagging" in request.headers or "tagging" in request.query:
            return refusal(status, code, "the header x-amz-tagging is not supported")
        return proceed(request)
    return rule


def drops_tags(request, proceed):
    """GCS has no object tags, and is assumed to ignore the header:
    https://cloud.google.com/storage/docs/xml-api/reference-headers
    """
    request.headers.pop("x-amz-tagging", None)
    return proceed(request)


def equal_parts(request, proceed):
    """R2: https://developers.cloudflare.com/r2/objects/multipart-objects/"""
    if is_completion(request):
        listing = proceed(dataclasses.replace(request, method="GET", headers={}, body=b""))
        sizes = [int(size) for size in re.findall(rb"<Size>(\d+)</Size>", listing.body)]
        if sizes and (len(set(sizes[:-1])) > 1 or sizes[-1] > sizes[0]):
            return refusal(400, "InvalidPart", "all parts but the last must have the same length")
    return proceed(request)


def max_parts(limit):
    """Scaleway: https://www.scaleway.com/en/docs/object-storage/api-cli/multipart-uploads/
    AWS: https://docs.aws.amazon.com/AmazonS3/latest/userguide/qfacts.html
    """
    def rule(request, proceed):
        if request.method == "PUT" and int(request.query.get("partNumber", 0)) > limit:
            return refusal(400, "InvalidArgument",
                           f"Part number must be an integer between 1 and {limit}, inclusive")
        return proceed(request)
    return rule


def decompresses_gzip(request, proceed):
    """GCS: https://cloud.google.com/storage/docs/transcoding
    R2: https://gist.github.com/csuhta/0001d1bb74200412bc1d7f9e11ec4ea5
    """
    response = proceed(request)
    is_encoded = request.method == "GET" and header(response, "content-encoding") == "gzip"
    if not is_encoded or "gzip" in request.headers.get("accept-encoding", ""):
        return response
    if request.headers.pop("range", None):
        response = proceed(request)
    kept = {name: value for name, value in response.headers.items()
            if name.lower() != "content-encoding"}
    body = gzip.decompress(response.body)
    chunk = b"%x\r\n%s\r\n" % (len(body), body) if body else b""
    return Response(200, {**kept, "Transfer-Encoding": "chunked"}, chunk + b"0\r\n\r\n")


def needs_checksums(request, proceed):
    """A bucket with a default retention:
    https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html
    """
    has_sum = any(name.startswith(("content-md5", "x-amz-checksum-")) for name in request.headers)
    if request.method == "PUT" and request.key and not is_copy(request) and not has_sum:
        return refusal(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is "
                       "required for Put Object requests with Object Lock parameters")
    return proceed(request)


def archive_classes():
    """AWS: https://docs.aws.amazon.com/AmazonS3/latest/userguide/archived-objects.html"""
    classes = {}

    def rule(request, proceed):
        storage_class = request.headers.pop("x-amz-storage-class", "STANDARD")
        source = urllib.parse.unquote(request.headers.get("x-amz-copy-source", ""))
        is_get = request.method == "GET" and not request.query
        read = request.key if is_get else source.lstrip("/").partition("/")[2]
        if classes.get(read) in ("GLACIER", "DEEP_ARCHIVE"):
            return refusal(403, "InvalidObjectState", "the object is archived")
        response = proceed(request)
        creates = request.method == "PUT" and not request.query or "uploads" in request.query
        if request.key and creates and response.status == 200:
            classes[request.key] = storage_class
        return response
    return rule


def generations():
    """GCS ignores If-Match on a write, and has preconditions only on generations:
    https://cloud.google.com/storage/docs/request-preconditions
    A request cannot mix header prefixes: https://github.com/carrierwaveuploader/carrierwave/pull/2356
    """
    numbers, lock = {}, threading.Lock()

    def write(request, proceed):
        wanted = request.headers.pop("x-goog-if-generation-match", None)
        request.headers = {name.replace("x-goog-", "x-amz-"): value
                           for name, value in request.headers.items() if name not in CONDITIONS}
        if wanted is not None:
            if is_completion(request):
                return refusal(400, "NotImplemented", "multipart uploads have no preconditions")
            head = proceed(dataclasses.replace(request, method="HEAD", headers={}, body=b""))
            if int(wanted) != (numbers.get(request.key, 1) if head.status == 200 else 0):
                return refusal(412, "PreconditionFailed", "the generation does not match")
        response = proceed(request)
        if response.status < 300 and (not request.query or is_completion(request)):
            numbers[request.key] = request.number + 1
        return response

    def rule(request, proceed):
        if {"x-amz-", "x-goog"} <= {name[:6] for name in request.headers}:
            response = refusal(400, "ExcessHeaderValues", "both x-amz and x-goog headers")
        else:
            with lock:
                response = proceed(request) if is_read(request) else write(request, proceed)
                response.headers["x-goog-generation"] = numbers.get(request.key, 1)
        response.headers["X-GUploader-UploadID"] = "emulated"
        return response
    return rule


def no_bulk_delete_or_part_copy(request, proceed):
    """GCS, before 2026 for deletes: https://cloud.google.com/storage/docs/xml-api/overview
    https://github.com/milvus-io/milvus/pull/52748
    """
    if "delete" in request.query or (is_copy(request) and "partNumber" in request.query):
        return refusal(400, "NotImplemented", "the operation is not implemented")
    return proceed(request)


@dataclasses.dataclass
class Profile:
    rules: list
    bucket: str = "plain"  # Or "versioned", "locked" (a default retention) or "kms".


# Functions, because some rules have state.
PROFILES = {
    "aws": lambda: Profile([archive_classes(), max_parts(10_000)]),
    "aws-locked": lambda: Profile([archive_classes(), needs_checksums], "locked"),
    "aws-kms": lambda: Profile([archive_classes()], "kms"),
    "r2": lambda: Profile(
        [quoted_etags, no_tags(501, "NotImplemented"), equal_parts, decompresses_gzip]),
    # Always versioned: https://www.backblaze.com/docs/cloud-storage-file-versions
    "b2": lambda: Profile([no_conditional_writes, no_tags(400, "InvalidArgument")], "versioned"),
    "gcs": lambda: Profile(
        [generations(), drops_tags, no_bulk_delete_or_part_copy, decompresses_gzip]),
    # No deviation from AWS is known: https://docs.wasabi.com/apidocs/wasabi-api
    "wasabi": lambda: Profile([max_parts(10_000)]),
    "scaleway": lambda: Profile([max_parts(1000)]),
    "hetzner": lambda: Profile([bare_etags, broken_conditions], "versioned"),
    "digitalocean": lambda: Profile([bare_etags]),
}


def credentials_of(minio):
    """Returns the environment for a godwit whose stores are Vendors."""
    return {"AWS_ACCESS_KEY_ID": minio.ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": minio.SECRET_KEY,
            "AWS_REGION": "us-east-1", "AWS_CA_BUNDLE": None}


class Vendor(FakeS3):
    """A new bucket in `minio`, behind a proxy with the rules of a profile.

    Rules change signed headers, so the bucket is public and signatures are not checked. `backend`
    is a boto3 client that bypasses the proxy. The faults of FakeS3 apply before the profile.
    """

    def __init__(self, minio, profile, bucket):
        self.profile, self.bucket = PROFILES[profile](), bucket
        self.backend = client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY)
        self._create_bucket(self.profile.bucket)
        super().__init__(upstream=minio.url)
        self.store_url = self.url(bucket)

    def _create_bucket(self, kind):
        s3, name = self.backend, self.bucket
        s3.create_bucket(Bucket=name, ObjectLockEnabledForBucket=kind == "locked")
        statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*",
                     "Resource": [f"arn:aws:s3:::{name}", f"arn:aws:s3:::{name}/*"]}
        s3.put_bucket_policy(
            Bucket=name, Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        if kind == "versioned":
            s3.put_bucket_versioning(Bucket=name, VersioningConfiguration={"Status": "Enabled"})
        if kind == "locked":
            s3.put_object_lock_configuration(Bucket=name, ObjectLockConfiguration={
                "ObjectLockEnabled": "Enabled",
                "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
        if kind == "kms":
            default = {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "test"}
            s3.put_bucket_encryption(Bucket=name, ServerSideEncryptionConfiguration={
                "Rules": [{"ApplyServerSideEncryptionByDefault": default}]})

    def _forward(self, request):
        request = dataclasses.replace(request, headers=dict(request.headers))
        if request.headers.get("x-amz-content-sha256", "").startswith("STREAMING-"):
            _decode_chunks(request)
        proceed = self._forward_unsigned
        for rule in reversed(self.profile.rules):
            proceed = functools.partial(rule, proceed=proceed)
        return proceed(request)

    def _forward_unsigned(self, request):
        headers = {name: value for name, value in request.headers.items()
                   if name not in ("authorization", "x-amz-content-sha256", "x-amz-date")}
        headers["host"] = self._upstream.netloc
        return super()._forward(dataclasses.replace(request, headers=headers))


def _decode_chunks(request):
    """Removes the aws-chunked framing, and turns a trailing checksum into a header."""
    data, chunks, at = request.body, [], 0
    while size := int(data[at:(end := data.index(b"\r\n", at))].split(b";")[0], 16):
        chunks.append(data[end + 2:end + 2 + size])
        at = end + size + 4
    for name, value in re.findall(rb"(x-amz-checksum-\w+):(\S+)", data[at:]):
        request.headers[name.decode()] = value.decode()
    request.headers.pop("x-amz-trailer", None)
    request.headers["content-length"] = request.headers.pop("x-amz-decoded-content-length")
    request.body = b"".join(chunks)
