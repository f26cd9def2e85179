"""The in-memory backend of FakeS3 (fake_s3.py).

Implements the path-style S3 operations that godwit uses, and responds to all other operations with
NotImplemented. Does not check signatures.
"""
import bisect
import email.utils
import hashlib
import itertools
import re
import threading
import time
import urllib.parse
from dataclasses import dataclass, field
from typing import Optional
from xml.sax.saxutils import escape, unescape

STORED_HEADERS = ("x-amz-meta-", "content-type", "cache-control", "content-disposition",
                  "content-encoding", "content-language")


@dataclass
class Request:
    method: str
    path: str  # As sent: percent-encoded, with the query string.
    headers: dict  # Names are in lower case.
    body: bytes
    number: int = 0  # Position among the requests to the server, starting at 1.

    def __post_init__(self):
        path, _, query = self.path.partition("?")
        self.bucket, _, self.key = urllib.parse.unquote(path)[1:].partition("/")
        self.query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))

    @property
    def is_listing(self):
        return "list-type" in self.query


@dataclass
class Response:
    status: int
    headers: dict = field(default_factory=dict)
    body: bytes = b""
    truncate_at: Optional[int] = None  # Close the connection after this many bytes of the body.


@dataclass
class Object:
    body: bytes
    headers: dict = field(default_factory=dict)
    etag: str = ""
    modified: float = field(default_factory=time.time)

    def __post_init__(self):
        self.etag = self.etag or hashlib.md5(self.body).hexdigest()


@dataclass
class Upload:
    key: str
    headers: dict
    parts: dict = field(default_factory=dict)  # Object by part number.
    started: float = field(default_factory=time.time)


class S3Error(Exception):
    """Ends a request with an HTTP status and an S3 error code."""


def error(status, code):
    response = _xml("Error", Code=code, Message=code)
    response.status = status
    return response


class MemoryS3:
    """A set of buckets. Hold `lock` to iterate over a bucket while clients are active."""

    def __init__(self, names=()):
        self.buckets = {name: Bucket() for name in names}
        self.lock = threading.RLock()

    def execute(self, request):
        with self.lock:
            if request.method == "PUT" and not request.key and not request.query:
                self.buckets.setdefault(request.bucket, Bucket())
                return Response(200)
            if not request.bucket:
                return self._list_buckets()
            try:
                if request.method == "DELETE" and not request.key and not request.query:
                    return self._delete_bucket(request.bucket)
                return self._bucket(request.bucket).execute(request, self._copy_source)
            except S3Error as failure:
                return error(*failure.args)

    def _list_buckets(self):
        rows = [_element("Bucket", Name=name, CreationDate=_iso(bucket.created))
                for name, bucket in sorted(self.buckets.items())]
        return _xml("ListAllMyBucketsResult", _element("Buckets", *rows))

    def _delete_bucket(self, name):
        if self._bucket(name).objects:
            raise S3Error(409, "BucketNotEmpty")
        del self.buckets[name]
        return Response(204)

    def _bucket(self, name):
        if name not in self.buckets:
            raise S3Error(404, "NoSuchBucket")
        return self.buckets[name]

    def _copy_source(self, request):
        """Returns the object that a copy request reads, or None for other requests."""
        if "x-amz-copy-source" not in request.headers:
            return None
        source = urllib.parse.unquote(request.headers["x-amz-copy-source"])
        bucket, key = source.lstrip("/").split("/", 1)
        return self._bucket(bucket).find(key, request.headers.get("x-amz-copy-source-if-match"))


class Bucket:
    def __init__(self):
        self.created = time.time()
        self.objects = {}  # Object by key.
        self.uploads = {}  # Upload by upload ID.
        self.page_size = 1000  # Maximum number of entries in a listing response.
        self._upload_numbers = itertools.count()

    def find(self, key, etag=None):
        if key not in self.objects:
            raise S3Error(404, "NoSuchKey")
        if etag and etag.strip('"') != self.objects[key].etag:
            raise S3Error(412, "PreconditionFailed")
        return self.objects[key]

    def execute(self, request, copy_source):
        method, query = request.method, request.query
        if not request.key:
            if method == "HEAD":
                return Response(200)
            if method == "GET" and request.is_listing:
                return self._list_objects(query)
            if method == "GET" and "uploads" in query:
                return self._list_uploads(query)
            if method == "POST" and "delete" in query:
                return self._delete_objects(request)
        elif method == "POST" and "uploads" in query:
            upload_id = f"u{next(self._upload_numbers)}"
            self.uploads[upload_id] = Upload(request.key, _stored_headers(request))
            return _xml("InitiateMultipartUploadResult", UploadId=upload_id)
        elif "uploadId" in query:
            return self._continue_upload(request, copy_source(request))
        elif method in ("GET", "HEAD") and not query:
            return self._get_object(request)
        elif method == "PUT" and not query:
            return self._put_object(request, copy_source(request))
        elif method == "DELETE" and not query:
            self.objects.pop(request.key, None)  # Ignores preconditions, as Ceph 16 does.
            return Response(204)
        raise S3Error(501, "NotImplemented")

    def _check_write_preconditions(self, request):
        current = self.objects.get(request.key)
        if etag := request.headers.get("if-match"):
            holds = current and current.etag == etag.strip('"')
        else:
            holds = not current or request.headers.get("if-none-match") != "*"
        if not holds:
            raise S3Error(412, "PreconditionFailed")

    def _get_object(self, request):
        found = self.find(request.key, request.headers.get("if-match"))
        headers = {**found.headers, "ETag": f'"{found.etag}"', "Accept-Ranges": "bytes",
                   "Last-Modified": email.utils.formatdate(found.modified, usegmt=True)}
        wanted = re.fullmatch(r"bytes=(\d*)-(\d*)", request.headers.get("range", ""))
        if not wanted:
            return Response(200, headers, found.body)
        size = len(found.body)
        if wanted[1]:
            first, last = int(wanted[1]), min(int(wanted[2] or size - 1), size - 1)
        else:
            first, last = max(size - int(wanted[2]), 0), size - 1
        if first >= size:
            raise S3Error(416, "InvalidRange")
        headers["Content-Range"] = f"bytes {first}-{last}/{size}"
        return Response(206, headers, found.body[first:last + 1])

    def _put_object(self, request, source):
        self._check_write_preconditions(request)
        headers = _stored_headers(request)
        if not source:
            created = self.objects[request.key] = Object(request.body, headers)
            return Response(200, {"ETag": f'"{created.etag}"'})
        if request.headers.get("x-amz-metadata-directive") != "REPLACE":
            headers = source.headers
        created = self.objects[request.key] = Object(source.body, headers)
        return _xml("CopyObjectResult", LastModified=_iso(created.modified), ETag=_etag(created))

    def _delete_objects(self, request):
        for key in re.findall("<Key>(.*?)</Key>", request.body.decode()):
            self.objects.pop(unescape(key, {"&quot;": '"', "&apos;": "'"}), None)
        return _xml("DeleteResult")

    def _list_objects(self, query):
        prefix, delimiter = query.get("prefix", ""), query.get("delimiter")
        max_keys = min(int(query.get("max-keys", 1000)), self.page_size)
        after = max(query.get("start-after", ""), query.get("continuation-token", ""))
        keys = sorted(self.objects)
        start = max(bisect.bisect_right(keys, after), bisect.bisect_left(keys, prefix))
        rows, last, token = [], None, {}
        for key in itertools.takewhile(lambda key: key.startswith(prefix), keys[start:]):
            is_folder = delimiter and delimiter in key[len(prefix):]
            name = key[:key.index(delimiter, len(prefix)) + len(delimiter)] if is_folder else key
            if is_folder and (name == last or after.startswith(name)):
                continue
            if len(rows) == max_keys:
                token = {"NextContinuationToken": escape(last or "")}
                break
            last, encoded, found = name, urllib.parse.quote(name), self.objects[key]
            rows.append(_element("CommonPrefixes", Prefix=encoded) if is_folder else _element(
                "Contents", Key=encoded, LastModified=_iso(found.modified), ETag=_etag(found),
                Size=len(found.body)))
        return _xml("ListBucketResult", *rows, KeyCount=len(rows), EncodingType="url",
                    IsTruncated="true" if token else "false", **token)

    def _list_uploads(self, query):
        rows = [_element("Upload", Key=escape(upload.key), UploadId=upload_id,
                         Initiated=_iso(upload.started))
                for upload_id, upload in sorted(self.uploads.items(), key=lambda item: item[1].key)
                if upload.key.startswith(query.get("prefix", ""))]
        return _xml("ListMultipartUploadsResult", *rows, IsTruncated="false")

    def _continue_upload(self, request, source):
        upload_id = request.query["uploadId"]
        if upload_id not in self.uploads:
            raise S3Error(404, "NoSuchUpload")
        upload = self.uploads[upload_id]
        if request.method == "PUT":
            return _put_part(request, upload, source)
        if request.method == "GET":
            rows = [_element("Part", PartNumber=number, ETag=_etag(part), Size=len(part.body))
                    for number, part in sorted(upload.parts.items())]
            return _xml("ListPartsResult", *rows, IsTruncated="false")
        response = self._complete(request, upload) if request.method == "POST" else Response(204)
        del self.uploads[upload_id]
        return response

    def _complete(self, request, upload):
        self._check_write_preconditions(request)
        numbers = re.findall(r"<PartNumber>(\d+)</PartNumber>", request.body.decode())
        parts = [upload.parts.get(int(number)) for number in numbers]
        if not all(parts):
            raise S3Error(400, "InvalidPart")
        digests = b"".join(bytes.fromhex(part.etag) for part in parts)
        created = self.objects[request.key] = Object(
            b"".join(part.body for part in parts), upload.headers,
            f"{hashlib.md5(digests).hexdigest()}-{len(parts)}")
        return _xml("CompleteMultipartUploadResult", ETag=_etag(created))


def _put_part(request, upload, source):
    number = int(request.query["partNumber"])
    if not source:
        part = upload.parts[number] = Object(request.body)
        return Response(200, {"ETag": f'"{part.etag}"'})
    wanted = request.headers.get("x-amz-copy-source-range", f"0-{len(source.body)}")
    first, last = map(int, re.findall(r"\d+", wanted))
    part = upload.parts[number] = Object(source.body[first:last + 1])
    return _xml("CopyPartResult", ETag=_etag(part))


def _stored_headers(request):
    return {name: value for name, value in request.headers.items()
            if name.startswith(STORED_HEADERS)}


def _etag(stored):
    return f"&quot;{stored.etag}&quot;"


def _iso(seconds):
    whole = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds))
    return f"{whole}.{int(seconds % 1 * 1000):03}Z"


def _element(name, *children, **fields):
    text = "".join(f"<{tag}>{value}</{tag}>" for tag, value in fields.items())
    return f"<{name}>{text}{''.join(children)}</{name}>"


def _xml(name, *children, **fields):
    text = f'<?xml version="1.0"?>{_element(name, *children, **fields)}'
    return Response(200, {"Content-Type": "application/xml"}, text.encode())
