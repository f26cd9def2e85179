"""Uploads from a browser, and public access through policies and ACLs."""
import functools
import html
import http.server
import json
import shutil
import subprocess
import threading

import pytest

from support.browser import open_browser
from support.daemon import GROUP
from support.gateway import KEY, MIB, SECRET, client_of, etag_of, noise, raises_s3_error
from support.programs import require
from support.wait import DEFAULT_TIMEOUT, eventually

CLUSTER_SECRET = 'cluster_secret = "the secret of the cluster"\n'
DENIED = (403, "AccessDenied")
PUT = """const [url, done] = arguments;
fetch(url, {method: "PUT", body: "hello"}).then(
    response => done([response.status, response.headers.get("ETag")]), () => done("blocked"));"""


@pytest.fixture
def origin(tmp_path):
    """Serves `tmp_path` as a web site, and returns its origin."""
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.browser
@pytest.mark.xdist_group("browser")
def test_a_page_of_another_origin_uploads_by_presigned_put_and_by_form(gateway, origin, tmp_path):
    pytest.importorskip("selenium")
    require("chromium")
    require("chromedriver")
    s3 = client_of(gateway.start().endpoint, signature_version="s3v4")
    url = s3.generate_presigned_url("put_object", {"Bucket": "bucket", "Key": "put"})
    redirect = {"success_action_redirect": f"{origin}/"}
    form = s3.generate_presigned_post("bucket", "up/${filename}", dict(redirect), [redirect])
    fields = "".join(f'<input type="hidden" name="{name}" value="{html.escape(value)}">'
                     for name, value in form["fields"].items())
    (tmp_path / "index.html").write_text(
        f'<form method="post" enctype="multipart/form-data" action="{form["url"]}">{fields}'
        '<input type="file" name="file"><input type="submit" name="send"></form>')
    (tmp_path / "video").write_bytes(video := noise(9 * MIB))
    with open_browser() as browser:
        browser.get(origin)
        assert browser.execute_async_script(PUT, url) == "blocked"
        s3.put_bucket_cors(Bucket="bucket", CORSConfiguration={"CORSRules": [
            {"AllowedOrigins": [origin], "AllowedMethods": ["PUT"], "ExposeHeaders": ["ETag"]}]})
        assert browser.execute_async_script(PUT, url) == [200, etag_of(b"hello")]
        assert browser.execute_async_script(PUT, url.replace("/put?", "/other?")) == [403, None]
        browser.find_element("name", "file").send_keys(str(tmp_path / "video"))
        browser.find_element("name", "send").click()
        eventually(lambda: browser.current_url.startswith(f"{origin}/?bucket=bucket&key=up%2Fvideo"))
    gateway.assert_replicated("up/video", video, gateway.head("up/video")["ETag"])


def test_mc_anonymous_opens_and_closes_a_prefix(gateway, tool, tmp_path):
    def mc(*arguments):
        return subprocess.run([tool("mc"), "--config-dir", tmp_path / "mc", *arguments], check=True,
                              stdout=subprocess.PIPE, text=True, timeout=DEFAULT_TIMEOUT).stdout

    gateway.start(node=CLUSTER_SECRET).put("www/k")
    gateway.put("private")
    mc("alias", "set", "godwit", gateway.endpoint, KEY, SECRET, "--api", "S3v4")
    for mode, read, write in (("download", 200, 403), ("upload", 403, 200), ("public", 200, 200),
                              ("private", 403, 403)):
        mc("anonymous", "set", mode, "godwit/bucket/www/")
        assert f"`{mode}`" in mc("anonymous", "get", "godwit/bucket/www/")
        assert gateway.send("GET", "/bucket/www/k")[0] == read
        assert gateway.send("GET", "/bucket?prefix=www/")[0] == read
        assert gateway.send("PUT", "/bucket/www/k", b"1")[0] == write
        assert gateway.send("GET", "/bucket/private") == gateway.send("GET", "/bucket") == DENIED


def test_grants_survive_the_loss_of_the_catalogs_but_not_another_cluster_secret(gateway):
    daemon = gateway.start(node=CLUSTER_SECRET).daemon
    gateway.put("by-policy")
    gateway.upload("by-acl", [b"1"], ACL="public-read")
    gateway.put("revoked", ACL="public-read")
    gateway.s3.put_object_acl(Bucket="bucket", Key="revoked", ACL="private")
    gateway.s3.put_bucket_policy(Bucket="bucket", Policy=json.dumps({"Statement": {
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::bucket/by-policy"}}))
    daemon.stop()
    shutil.rmtree(daemon.data_dir)
    gateway.start(node=CLUSTER_SECRET)
    eventually(lambda: gateway.send("GET", "/bucket/by-policy") == (200, b"1"))
    assert gateway.send("GET", "/bucket/by-acl") == (200, b"1")
    assert gateway.send("GET", "/bucket/revoked") == DENIED

    daemon.stop()
    gateway.start(node='cluster_secret = "the secret of another cluster"\n')
    assert gateway.send("GET", "/bucket/by-policy") == DENIED
    with raises_s3_error(*DENIED, "cannot be verified"):
        gateway.get("by-policy")
    gateway.s3.delete_bucket_policy(Bucket="bucket")
    assert gateway.get("by-policy") == b"1"
    assert gateway.send("GET", "/bucket/by-acl") == DENIED


@pytest.mark.quick
def test_a_restore_does_not_bring_back_a_revoked_acl(gateway):
    daemon = gateway.start(node=CLUSTER_SECRET, group='keep_versions = "1d"\n').daemon
    gateway.put("k", ACL="public-read")
    gateway.s3.put_object_acl(Bucket="bucket", Key="k", ACL="private")
    gateway.put("k", b"2")
    first = daemon.get_json(f"{GROUP}/versions?key=k")["versions"][-1]
    daemon.cli("restore", "k", "--version", first["id"])
    assert gateway.get("k") == b"1"
    assert gateway.send("GET", "/bucket/k") == DENIED


@pytest.mark.quick
def test_related_operations_do_not_evade_a_deny(gateway):
    s3 = gateway.start(node=CLUSTER_SECRET, s3='new_buckets_in = "g"\n').s3
    s3.create_bucket(Bucket="bucket", ObjectLockEnabledForBucket=True)
    gateway.put("k", Tagging="public=yes", ObjectLockLegalHoldStatus="ON")

    def error_despite(action, method, target, headers=None):
        s3.put_bucket_policy(Bucket="bucket", Policy=json.dumps({"Statement": {
            "Effect": "Deny", "Principal": "*", "Action": f"s3:{action}",
            "Resource": "arn:aws:s3:::bucket*"}}))
        return gateway.send_signed(method, target, None, headers)[1]

    assert [
        error_despite("ListBucket", "GET", "/bucket?versions"),
        error_despite("GetObject", "GET", "/bucket/k?attributes",
                      {"x-amz-object-attributes": "ETag"}),
        error_despite("PutObjectTagging", "PUT", "/bucket/c", {"x-amz-copy-source": "bucket/k"}),
        error_despite("GetObjectLegalHold", "GET", "/bucket/k?legal-hold"),
        gateway.head("k").get("ObjectLockLegalHoldStatus"),
    ] == ["AccessDenied"] * 4 + [None]


def test_the_holder_of_a_version_2_url_cannot_drop_signed_headers(gateway):
    url = client_of(gateway.start().endpoint, signature_version="s3").generate_presigned_url(
        "put_object", {"Bucket": "bucket", "Key": "k", "ACL": "private", "Tagging": "expire=yes"})
    target = url.removeprefix(gateway.endpoint)
    assert gateway.send("PUT", target, b"1")[0] == 200
    merged = target.replace("x-amz-acl=private&", "x-amz-acl:private%0A")
    assert gateway.send("PUT", merged, b"2") == (400, "InvalidArgument")


def test_only_an_owner_deletes_a_bucket_with_a_policy(gateway):
    writer = f'[s3.keys.writer]\nsecret_key = "{SECRET}"\nwrite = ["*"]\ndelete = ["*"]\n'
    s3 = gateway.start(node=CLUSTER_SECRET, s3='new_buckets_in = "g"\n', extra=writer).s3
    s3.create_bucket(Bucket="bucket")
    s3.put_bucket_policy(Bucket="bucket", Policy=json.dumps({"Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::bucket/*"}}))
    with raises_s3_error(*DENIED):
        client_of(gateway.endpoint, "writer").delete_bucket(Bucket="bucket")
    s3.delete_bucket(Bucket="bucket")
