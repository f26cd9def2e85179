"""A small S3 service of one bucket in memory, which fails on command.

`fault` is one of
  hang   no answer until the fault is over; then the request is carried out, and the connection cut
  lost   half of the changes are carried out, and the connection is cut instead of an answer
  late   half of the changes are carried out seconds after the connection was cut
  error  most requests get SlowDown, which has no effect, or InternalError, which may have had one
  slow   each connection moves SLOW bytes a second
It speaks what godwit asks of a group's store; anything else is answered with NotImplemented.
"""
import email.utils
import hashlib
import http.server
import itertools
import random
import re
import sys
import threading
import time
import urllib.parse
from dataclasses import dataclass
from xml.sax.saxutils import escape, unescape


SLOW = 1_000_000
PIECE = 50_000


@dataclass
class Object:
    body: bytes
    headers: dict
    time: float
    etag: str = ""

    def __post_init__(self):
        self.etag = self.etag or hashlib.md5(self.body).hexdigest()


@dataclass
class Upload:
    headers: dict
    parts: dict  # by number: Object


class S3Service:
    def __init__(self, seed, latest):
        """`latest`: after how many seconds at most a late change is carried out."""
        self.latest = latest
        self.objects, self.uploads, self.lock, self.fault = {}, {}, threading.RLock(), None
        self.names = itertools.count()  # of uploads
        self.chance = random.Random(seed)
        self.server = Server(("127.0.0.1", 0), handler(self))
        self.endpoint = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()

    def body_of(self, key):
        with self.lock:
            found = self.objects.get(key)
            return found and found.body

    def answer(self, request):
        """The answer (status, headers, body), or None: the connection is cut."""
        changes = request.method in ("PUT", "DELETE", "POST")
        fault, unlucky = self.fault, self.chance.random() < 0.5
        if fault == "hang":
            while self.fault == "hang":
                time.sleep(0.05)
            self.carry_out(request)
            return None
        if fault == "lost" and changes and unlucky:
            self.carry_out(request)
            return None
        if fault == "late" and changes and unlucky:
            delay = self.chance.uniform(0.2, self.latest)
            threading.Timer(delay, self.carry_out, [request]).start()
            return None
        if fault == "error" and unlucky:
            if self.chance.random() < 0.5:
                return error(503, "SlowDown")
            if self.chance.random() < 0.5:
                self.carry_out(request)
            return error(500, "InternalError")
        return self.carry_out(request)

    def carry_out(self, request):
        with self.lock:
            if not request.key:
                return self.bucket(request)
            if "uploads" in request.query or "uploadId" in request.query:
                return self.multipart(request)
            if request.query:
                return error(501, "NotImplemented")
            method = {"PUT": self.put, "DELETE": self.delete, "GET": self.get, "HEAD": self.get}
            return method[request.method](request)

    def bucket(self, request):
        if request.method == "GET" and "list-type" in request.query:
            return self.list(request.query)
        if request.method == "GET" and "uploads" in request.query:
            return xml("<ListMultipartUploadsResult><IsTruncated>false</IsTruncated>"
                       "</ListMultipartUploadsResult>")
        if request.method == "HEAD":
            return 200, {}, b""
        if request.method == "POST" and "delete" in request.query:
            for key in re.findall("<Key>(.*?)</Key>", request.body.decode()):
                self.objects.pop(unescape(key, {"&quot;": '"', "&apos;": "'"}), None)
            return xml("<DeleteResult></DeleteResult>")
        return error(501, "NotImplemented")

    def may_put(self, request):
        there = self.objects.get(request.key)
        wanted = request.headers.get("if-match")
        if wanted:
            return there is not None and wanted.strip('"') == there.etag
        return request.headers.get("if-none-match") != "*" or not there

    def multipart(self, request):
        if request.method == "POST" and "uploads" in request.query:
            name = f"u{next(self.names)}"
            self.uploads[name] = Upload(kept_of(request), {})
            return xml(f"<InitiateMultipartUploadResult><UploadId>{name}</UploadId>"
                       "</InitiateMultipartUploadResult>")
        upload = self.uploads.get(request.query["uploadId"])
        if upload is None:
            return error(404, "NoSuchUpload")
        if request.method == "PUT" and "x-amz-copy-source" in request.headers:
            return self.copy_part(request, upload)
        if request.method == "PUT":
            part = upload.parts[int(request.query["partNumber"])] = Object(request.body, {}, time.time())
            return 200, {"ETag": f'"{part.etag}"'}, b""
        if request.method == "GET":
            rows = "".join(f"<Part><PartNumber>{number}</PartNumber><ETag>&quot;{part.etag}&quot;</ETag>"
                           f"<Size>{len(part.body)}</Size></Part>"
                           for number, part in sorted(upload.parts.items()))
            return xml(f"<ListPartsResult><IsTruncated>false</IsTruncated>{rows}</ListPartsResult>")
        if request.method == "POST" and not self.may_put(request):
            return error(412, "PreconditionFailed")
        del self.uploads[request.query["uploadId"]]
        return self.complete(request, upload) if request.method == "POST" else (204, {}, b"")

    def copy_part(self, request, upload):
        original, refusal = self.source_of(request)
        if refusal:
            return refusal
        first, last = re.findall("[0-9]+", request.headers.get("x-amz-copy-source-range", f"0-{len(original.body)}"))
        part = Object(original.body[int(first):int(last) + 1], {}, time.time())
        upload.parts[int(request.query["partNumber"])] = part
        return xml(f"<CopyPartResult><ETag>&quot;{part.etag}&quot;</ETag></CopyPartResult>")

    def source_of(self, request):
        """Of a copy: the object, and the answer that refuses it, if any."""
        source = request.headers["x-amz-copy-source"]
        original = self.objects.get(urllib.parse.unquote(source).lstrip("/").split("/", 1)[1])
        if original is None:
            return None, error(404, "NoSuchKey")
        if request.headers.get("x-amz-copy-source-if-match", original.etag).strip('"') != original.etag:
            return None, error(412, "PreconditionFailed")
        return original, None

    def complete(self, request, upload):
        numbers = re.findall("<PartNumber>([0-9]+)</PartNumber>", request.body.decode())
        parts = [upload.parts[int(number)] for number in numbers]
        digests = b"".join(bytes.fromhex(part.etag) for part in parts)
        etag = f"{hashlib.md5(digests).hexdigest()}-{len(parts)}"
        body = b"".join(part.body for part in parts)
        self.objects[request.key] = Object(body, upload.headers, time.time(), etag)
        return xml(f"<CompleteMultipartUploadResult><ETag>&quot;{etag}&quot;</ETag>"
                   "</CompleteMultipartUploadResult>")

    def put(self, request):
        if not self.may_put(request):
            return error(412, "PreconditionFailed")
        kept = kept_of(request)
        if "x-amz-copy-source" not in request.headers:
            made = self.objects[request.key] = Object(request.body, kept, time.time())
            return 200, {"ETag": f'"{made.etag}"'}, b""
        original, refusal = self.source_of(request)
        if refusal:
            return refusal
        if request.headers.get("x-amz-metadata-directive") != "REPLACE":
            kept = original.headers
        made = self.objects[request.key] = Object(original.body, kept, time.time())
        return xml(f"<CopyObjectResult><LastModified>{iso(made.time)}</LastModified>"
                   f"<ETag>&quot;{made.etag}&quot;</ETag></CopyObjectResult>")

    def delete(self, request):
        self.objects.pop(request.key, None)  # its conditions are ignored, as Ceph 16 does
        return 204, {}, b""

    def get(self, request):
        found = self.objects.get(request.key)
        if found is None:
            return error(404, "NoSuchKey")
        if request.headers.get("if-match", found.etag).strip('"') != found.etag:
            return error(412, "PreconditionFailed")
        headers = {**found.headers, "ETag": f'"{found.etag}"', "Accept-Ranges": "bytes",
                   "Last-Modified": email.utils.formatdate(found.time, usegmt=True)}
        wanted = re.fullmatch(r"bytes=(\d+)-(\d*)", request.headers.get("range", ""))
        if not wanted:
            return 200, headers, found.body
        size = len(found.body)
        first, last = int(wanted[1]), min(int(wanted[2] or size - 1), size - 1)
        if first >= size:
            return error(416, "InvalidRange")
        headers["Content-Range"] = f"bytes {first}-{last}/{size}"
        return 206, headers, found.body[first:last + 1]

    def list(self, query):
        prefix, most = query.get("prefix", ""), int(query.get("max-keys", 1000))
        after = max(query.get("start-after", ""), query.get("continuation-token", ""))
        entries, last, more = {}, "", False  # keys, and common prefixes, which have no object
        for key in sorted(self.objects, key=str.encode):
            rest = key[len(prefix):]
            entry = key
            if "delimiter" in query and query["delimiter"] in rest:
                entry = prefix + rest.split(query["delimiter"])[0] + query["delimiter"]
            if not key.startswith(prefix) or key <= after or entry in entries:
                continue
            if entry != key and after.startswith(entry):
                continue
            if len(entries) == most:
                more = True
                break
            entries[entry] = self.objects[key] if entry == key else None
            last = entry
        rows = [row(name, found) for name, found in entries.items()]
        token = f"<NextContinuationToken>{escape(last)}</NextContinuationToken>" if more else ""
        return xml(f"<ListBucketResult><KeyCount>{len(rows)}</KeyCount><EncodingType>url</EncodingType>"
                   f"<IsTruncated>{str(more).lower()}</IsTruncated>{token}{''.join(rows)}"
                   "</ListBucketResult>")


def kept_of(request):
    return {name: value for name, value in request.headers.items()
            if name.startswith("x-amz-meta-") or name == "content-type"}


def row(name, found):
    name = urllib.parse.quote(name, safe="/")
    if found is None:
        return f"<CommonPrefixes><Prefix>{name}</Prefix></CommonPrefixes>"
    return (f"<Contents><Key>{name}</Key><LastModified>{iso(found.time)}</LastModified>"
            f"<ETag>&quot;{found.etag}&quot;</ETag><Size>{len(found.body)}</Size></Contents>")


def iso(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(seconds))


def xml(text):
    return 200, {"Content-Type": "application/xml"}, f'<?xml version="1.0"?>{text}'.encode()


def error(status, code):
    text = f'<?xml version="1.0"?><Error><Code>{code}</Code><Message>{code}</Message></Error>'
    return status, {"Content-Type": "application/xml"}, text.encode()


@dataclass
class Request:
    method: str
    key: str
    query: dict
    headers: dict  # names are in lower case
    body: bytes


class Server(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], ConnectionError):  # the daemon was killed
            super().handle_error(request, client_address)


def handler(service):
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def log_message(self, *_):
            pass

        def handle_one(self):
            url = urllib.parse.urlsplit(self.path)
            _, _, key = url.path.lstrip("/").partition("/")
            headers = {name.lower(): value for name, value in self.headers.items()}
            body = b"".join(self.rfile.read(len(piece))
                            for piece in self.paced(range(int(headers.get("content-length", 0)))))
            answer = service.answer(Request(
                self.command, urllib.parse.unquote(key),
                dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True)), headers, body))
            if answer is None:
                self.close_connection = True
                return
            status, headers, body = answer
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            if status != 204:
                self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            if self.command != "HEAD" and status != 204:
                for piece in self.paced(body):
                    self.wfile.write(piece)

        @staticmethod
        def paced(what):
            """Piece by piece, as fast as the way is."""
            for begin in range(0, len(what), PIECE):
                yield what[begin:begin + PIECE]
                if service.fault == "slow":
                    time.sleep(PIECE / SLOW)

        do_GET = do_HEAD = do_PUT = do_DELETE = do_POST = handle_one

    return Handler
