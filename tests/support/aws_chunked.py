"""Encodes request bodies as aws-chunked, independently of godwit and of botocore.

See https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming.html.
"""
import hashlib
import hmac
import zlib

from support.gateway import SECRET, b64

SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
SIGNED_WITH_TRAILER = SIGNED + "-TRAILER"
UNSIGNED_WITH_TRAILER = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"


def crc32_trailer(body):
    return f"x-amz-checksum-crc32:{b64(zlib.crc32(body).to_bytes(4, 'big'))}"


def headers_for(encoding, body):
    """Returns the request headers that announce `body` in one of the three encodings above."""
    headers = {"x-amz-content-sha256": encoding, "x-amz-decoded-content-length": str(len(body))}
    if encoding != SIGNED:
        headers["x-amz-trailer"] = "x-amz-checksum-crc32"
    return headers


class _SignatureChain:
    """Signs chunks. Each signature covers the previous one, starting with the request's."""

    def __init__(self, signed_headers):
        self._time = signed_headers["X-Amz-Date"]
        self._previous = signed_headers["Authorization"][-64:]
        self._scope = f"{self._time[:8]}/us-east-1/s3/aws4_request"
        self._key = b"AWS4" + SECRET.encode()
        for part in self._scope.split("/"):
            self._key = hmac.digest(self._key, part.encode(), "sha256")

    def sign(self, kind, *contents):
        lines = [f"AWS4-HMAC-SHA256-{kind}", self._time, self._scope, self._previous,
                 *(hashlib.sha256(content).hexdigest() for content in contents)]
        self._previous = hmac.digest(self._key, "\n".join(lines).encode(), "sha256").hex()
        return self._previous


def encode(chunks, signed_headers=None, trailer=""):
    """Returns the encoded body. The chunks are signed if the request's headers are given."""
    chain = signed_headers and _SignatureChain(signed_headers)
    body = b""
    for chunk in [*chunks, b""]:
        signature = f";chunk-signature={chain.sign('PAYLOAD', b'', chunk)}" if chain else ""
        body += f"{len(chunk):x}{signature}\r\n".encode() + (chunk and chunk + b"\r\n")
    if trailer:
        body += f"{trailer}\r\n".encode()
    if trailer and chain:
        signature = chain.sign("TRAILER", trailer.encode() + b"\n")
        body += f"x-amz-trailer-signature:{signature}\r\n".encode()
    return body + b"\r\n"
