"""Authentication, authorization, buckets and malformed requests at the S3 gateway."""
import contextlib
import datetime
import socket
import types
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import botocore.auth
import pytest

from support import aws_chunked
from support.daemon import GROUP
from support.gateway import KEY, SECRET, client_of, raises_s3_error, with_ceph_as_target_too
from support.wait import DEFAULT_TIMEOUT, eventually


def raw_put(gateway, headers, rest):
    """Sends a PUT whose text continues with `rest`. Returns all bytes until the daemon closes."""
    lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
    request = f"PUT /bucket/k HTTP/1.1\r\nHost: 127.0.0.1:{gateway.port}\r\n{lines}{rest}"
    with socket.create_connection(("127.0.0.1", gateway.port), DEFAULT_TIMEOUT) as connection:
        connection.sendall(request.encode())
        return connection.makefile("rb").read()


class SlowClock(datetime.datetime):
    """A clock that is further behind than the 15 minutes that S3 tolerates."""

    @classmethod
    def utcnow(cls):
        return super().utcnow() - datetime.timedelta(minutes=16)


def test_unauthenticated_requests_are_rejected_before_their_bodies(gateway, monkeypatch):
    valid = gateway.start().sign("PUT", "/bucket/k")
    with monkeypatch.context() as patch:
        patch.setattr(botocore.auth, "datetime", types.SimpleNamespace(datetime=SlowClock))
        stale = gateway.sign("PUT", "/bucket/k")
    unknown_key = {**valid, "Authorization": valid["Authorization"].replace(KEY, "other")}
    for headers, code in [({}, b"AccessDenied"),
                          (stale, b"RequestTimeTooSkewed"),
                          (unknown_key, b"InvalidAccessKeyId"),
                          (gateway.sign("PUT", "/bucket/other"), b"SignatureDoesNotMatch"),
                          ({**valid, "x-amz-copy-source": "bucket/secret"}, b"AccessDenied")]:
        response = raw_put(gateway, headers, "Expect: 100-continue\r\nContent-Length: 9\r\n\r\n")
        assert response.startswith(b"HTTP/1.1 403")
        assert code in response


def test_malformed_http_closes_the_connection(gateway):
    headers = gateway.start().sign("PUT", "/bucket/k", {
        "x-amz-content-sha256": aws_chunked.UNSIGNED_WITH_TRAILER,
        "x-amz-decoded-content-length": "1"})
    cases = ["Content-Length: 1\r\nContent-Length: 2\r\n\r\n",
             "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
             "Transfer-Encoding: chunked\r\n\r\nzz\r\n",
             "Content-Length: 0\r\nFolded: a\r\n b\r\n\r\n"]
    # Send the cases concurrently, because the daemon waits before it closes each connection.
    with ThreadPoolExecutor(len(cases)) as pool:
        responses = pool.map(lambda rest: raw_put(gateway, headers, rest), cases)
    for rest, response in zip(cases, responses):
        assert response.startswith(b"HTTP/1.1 400"), rest
        assert b"Connection: close" in response, rest


def test_an_empty_put_gets_100_continue(gateway):
    response = raw_put(gateway, gateway.start().sign("PUT", "/bucket/k"),
                       "Expect: 100-continue\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
    assert response.startswith(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200")


@pytest.mark.parametrize("signature_version", ["s3", "s3v4"])
@pytest.mark.quick
def test_a_presigned_url_allows_only_its_request_until_it_expires(gateway, signature_version):
    def presign(operation, seconds=3600, **parameters):
        url = signer.generate_presigned_url(
            operation, {"Bucket": "bucket", "Key": "a b+é", **parameters}, seconds)
        return url.removeprefix(gateway.endpoint)

    send = gateway.start().send
    signer = client_of(gateway.endpoint, signature_version=signature_version)
    assert send("PUT", presign("put_object"), b"body")[0] == 200
    assert send("GET", presign("get_object", ResponseContentType="a/b c")) == (200, b"body")
    assert send("DELETE", presign("get_object")) == (403, "SignatureDoesNotMatch")
    assert send("GET", presign("get_object") + "&tagging") == (403, "SignatureDoesNotMatch")
    assert send("PUT", presign("put_object"), b"", {"x-amz-copy-source": "bucket/x"})[0] == 403
    short_lived = presign("get_object", seconds=1)
    eventually(lambda: send("GET", short_lived) == (403, "AccessDenied"))


def test_an_expired_url_is_refused_with_its_signature_in_the_header(gateway):
    gateway.start().put("k")
    signer = client_of(gateway.endpoint, signature_version="s3v4")
    url = signer.generate_presigned_url("get_object", {"Bucket": "bucket", "Key": "k"}, 1)
    target = url.removeprefix(gateway.endpoint)
    eventually(lambda: gateway.send("GET", target) == (403, "AccessDenied"))
    query = dict(urllib.parse.parse_qsl(url.partition("?")[2]))
    headers = {"x-amz-content-sha256": "UNSIGNED-PAYLOAD",
               "Authorization": f"AWS4-HMAC-SHA256 Credential={query['X-Amz-Credential']}, "
                                f"SignedHeaders=host, Signature={query['X-Amz-Signature']}"}
    for variant in (target, target.partition("&X-Amz-Signature")[0]):
        assert gateway.send("GET", variant, headers=headers) == (400, "InvalidArgument")


def test_signatures_are_checked_against_the_host_that_the_client_used(gateway):
    gateway.start(s3='domain = "s3.example.com"\n').put("k")
    for host, target in (("bucket.s3.example.com:8443", "/k"), ("s3.example.com", "/bucket/k")):
        headers = gateway.sign("GET", target, host=host)
        for name in ("Host", "X-Forwarded-Host"):
            assert gateway.send("GET", target, headers={**headers, name: host}) == (200, b"1")
        assert gateway.send("GET", target, headers=headers)[0] == 403


@pytest.mark.quick
def test_access_keys_have_rights_per_bucket_and_a_reload_changes_them(gateway):
    def config(right):
        return ('[s3.buckets.part]\ngroup = "g"\nprefix = "p/"\n'
                f'[s3.keys.limited]\nsecret_key = "{SECRET}"\n{right} = ["part"]\n')

    s3 = gateway.start(extra=config("write")).s3
    limited, location = client_of(gateway.endpoint, "limited"), {"Bucket": "part", "Key": "k"}
    gateway.put("secret")
    limited.put_object(**location, Body=b"2")
    assert gateway.get("p/k") == b"2"
    assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="part")["Contents"]] == ["k"]
    assert [bucket["Name"] for bucket in limited.list_buckets()["Buckets"]] == ["part"]
    for call in (lambda: limited.get_object(**location),
                 lambda: limited.delete_object(**location),
                 lambda: limited.list_objects(Bucket="part"),
                 lambda: limited.put_object(Bucket="bucket", Key="k"),
                 lambda: limited.copy_object(**location, CopySource="bucket/secret"),
                 lambda: s3.create_bucket(Bucket="new"),
                 lambda: s3.delete_bucket(Bucket="part")):
        with raises_s3_error(403, "AccessDenied"):
            call()

    gateway.configure(extra=config("read"))
    assert gateway.daemon.request("POST", "/api/v1/reload")[0] == 200
    limited.get_object(**location)
    with raises_s3_error(403, "AccessDenied", "may not write in 'part'"):
        limited.put_object(**location)


@with_ceph_as_target_too
def test_clients_create_buckets_if_the_config_allows_it(gateway):
    s3 = gateway.start(s3='new_buckets_in = "g"\nregion = "sgp1"\n').s3
    with raises_s3_error(404, "NoSuchBucket"):
        gateway.put("k")
    with raises_s3_error(400, "InvalidBucketName"):
        s3.create_bucket(Bucket="_buckets")
    s3.create_bucket(Bucket="bucket", CreateBucketConfiguration={"LocationConstraint": "sgp1"})
    gateway.put("k")
    assert s3.get_bucket_location(Bucket="bucket")["LocationConstraint"] == "sgp1"
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == ["bucket"]
    for store in gateway.stores:
        assert list(gateway.list_store(store)) == ["bucket/", "bucket/k"]
    with raises_s3_error(409, "BucketNotEmpty"):
        s3.delete_bucket(Bucket="bucket")
    s3.delete_object(Bucket="bucket", Key="k")
    s3.delete_bucket(Bucket="bucket")
    with raises_s3_error(404, "NoSuchBucket"):
        gateway.get("k")


def test_a_signed_header_keeps_its_meaning_if_it_is_split_at_a_comma(gateway):
    gateway.start()
    for key in ("a", "a,b"):
        gateway.put(key, key.encode())
    signed = gateway.sign("PUT", "/bucket/copy", {"x-amz-copy-source": "bucket/a,b"})
    split = {**signed, "x-amz-copy-source": "bucket/a", "X-Amz-Copy-Source": "b"}
    assert gateway.send("PUT", "/bucket/copy", headers=split)[0] == 200
    assert gateway.get("copy") == b"a,b"


def test_a_delayed_creation_does_not_publish_a_bucket_that_was_created_meanwhile(gateway):
    s3 = gateway.start(s3='new_buckets_in = "g"\n', node=f'cluster_secret = "{"5e" * 32}"\n').s3
    document = b"<CreateBucketConfiguration/>"
    headers = {"Content-Length": str(len(document)), "Expect": "100-continue", "x-amz-acl": "public-read"}
    with contextlib.closing(gateway.connect()) as connection:
        connection.request("PUT", "/bucket", None, gateway.sign("PUT", "/bucket", headers))
        assert b" 100 " in connection.sock.recv(100)
        s3.create_bucket(Bucket="bucket")
        connection.send(document)
        assert connection.getresponse().status == 409
    assert "AllUsers" not in str(s3.get_bucket_acl(Bucket="bucket"))


def test_a_document_that_arrives_after_a_revocation_is_refused(gateway):
    daemon = gateway.start().daemon
    gateway.put("k", b"1")
    document = b"<Delete><Object><Key>k</Key></Object></Delete>"
    headers = {"Content-Length": str(len(document)), "Expect": "100-continue"}
    with contextlib.closing(gateway.connect()) as connection:
        connection.request("POST", "/bucket?delete", None, gateway.sign("POST", "/bucket?delete", headers))
        assert b" 100 " in connection.sock.recv(100)
        daemon.write_config(daemon.config_path.read_text().replace(SECRET, "another-secret-key"))
        daemon.cli("config", "reload")
        connection.send(document)
        assert connection.getresponse().status == 403
    assert gateway.daemon.request("GET", f"{GROUP}/objects/k") == (200, b"1")
