"""The audit log and `godwit audit` (docs/guides/monitoring.md, "Who deleted this object?")."""
import hashlib
import http.client
import json
import shlex
import signal
import socket
import ssl
import struct

import botocore.auth
import botocore.awsrequest
import botocore.credentials
import pytest

from support.commands import unwrapped
from support.daemon import GROUP
from support.gateway import KEY, b64, client_of, raises_s3_error
from support.pages import commands_of
from support.sites import admin_secret, client_at, init, place, start, wait_in_sync
from support.wait import eventually


def search(cli, *arguments, expect=0):
    """Returns the records, oldest first, and the summary."""
    *records, summary = map(json.loads, cli("audit", *arguments, "--json", expect=expect).stdout.splitlines())
    return records[::-1], summary


def fields(records, *names):
    return [tuple(record.get(name) for name in names) for record in records]


def wait_for(cli, count, *arguments):
    """The gateway records a request just after its response."""
    return eventually(lambda: len(found := search(cli, *arguments, expect=(0, 1))[0]) >= count and found)


def test_a_generated_setup_names_who_deleted_an_object_at_either_site(make_daemon):
    a, b = sites = place(make_daemon("a"), make_daemon("b"))
    init(sites)
    start(a, b)
    wait_in_sync(sites)
    at_a, at_b = (lambda *arguments, site=site, **options: site.godwit(*arguments, "--node", site.name, **options)
                  for site in sites)
    client_at(a).create_bucket(Bucket="files")
    for key in ("payroll.csv", "reports/may.csv"):
        client_at(a).put_object(Bucket="files", Key=key, Body=b"a")
    # The target's node forwards the second request as a whole, and only the write of the first.
    client_at(b).delete_object(Bucket="files", Key="payroll.csv")
    client_at(b).delete_objects(Bucket="files", Delete={"Objects": [{"Key": "reports/may.csv"}]})
    for cli in (at_a, at_b):
        records = wait_for(cli, 5, "--prefix", "files/")
        assert fields(records, "operation", "key", "access_key", "node") == [
            ("CreateBucket", None, "admin", "a"),
            ("PutObject", "files/payroll.csv", "admin", "a"), ("PutObject", "files/reports/may.csv", "admin", "a"),
            ("DeleteObject", "files/payroll.csv", "admin", "b"), ("DeleteObjects", "files/reports/may.csv", "admin", "b")]
        assert {record["address"] for record in records} == {"127.0.0.1"}

    at_b("targets", "pause", "b")
    at_b("targets", "resume", "b")
    assert fields(search(at_a, "--kind", "admin")[0], "operation", "details", "access_key", "node") == [
        (f"POST targets/{action}", "target=b", "operate token", "b") for action in ("pause", "resume")]
    for command in commands_of("docs/guides/monitoring.md")["Who deleted this object?"]:
        at_a(*shlex.split(command)[1:])

    assert b.stop() == 0
    text = unwrapped(at_a("audit", "files/payroll.csv", expect=3).stdout)
    assert "PutObject" in text and "DeleteObject" not in text
    assert "The node a has records since 20" in text and "INCOMPLETE: records of the node b are missing" in text
    start(b)
    eventually(lambda: "DeleteObject" in at_a("audit", "files/payroll.csv", expect=None).stdout)


@pytest.mark.quick
def test_changes_and_refused_attempts_are_recorded_but_reads_dry_runs_and_secrets_are_not(gateway):
    reader = '[s3.keys.reader]\nsecret_key = "the secret of the reader"\nread = ["*"]\ndelete = ["bucket/free"]\n'
    s3 = gateway.start(extra=reader, node='cluster_secret = "0123456789abcdef"\n',
                       group='keep_versions = "1d"\n').s3
    daemon, cli, k = gateway.daemon, gateway.daemon.cli, {"Bucket": "bucket", "Key": "k"}
    gateway.put("source")
    s3.copy_object(**k, CopySource="bucket/source")
    s3.put_object_tagging(**k, Tagging={"TagSet": []})
    upload = s3.create_multipart_upload(**k)["UploadId"]
    part = s3.upload_part(**k, UploadId=upload, PartNumber=1, Body=b"x")["ETag"]
    s3.complete_multipart_upload(**k, UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]})
    gateway.get("k")
    client_of(gateway.endpoint, "reader", "the secret of the reader").delete_objects(
        Bucket="bucket", Delete={"Objects": [{"Key": "k"}, {"Key": "free"}]})
    with raises_s3_error(403, "SignatureDoesNotMatch"):
        client_of(gateway.endpoint, secret="guessed").delete_object(**k)
    wait_for(cli, 2, "k", "--kind", "refused")
    assert daemon.request("DELETE", f"{GROUP}/objects/k", headers={"Authorization": "Bearer old"})[0] == 401
    cli("rm", "g:k")
    cli("prune", "versions", "--before", "0s")
    assert daemon.request("POST", f"{GROUP}/purge", {"before": "1h", "dry_run": False})[0] == 200
    records, summary = search(cli, "k")
    assert fields(records, "kind", "operation", "access_key", "error") == [
        ("write", "CopyObject", KEY, None), ("write", "PutObjectTagging", KEY, None),
        ("write", "CompleteMultipartUpload", KEY, None),
        ("deletion", "DELETE objects", "operate token", None), ("admin", "POST purge", "operate token", None)]
    assert fields(search(cli, "k", "--kind", "refused")[0], "operation", "access_key", "error") == [
        ("DeleteObjects", "reader", "AccessDenied"), ("DeleteObject", None, "SignatureDoesNotMatch"),
        ("DELETE objects", None, "permission_denied")]
    assert records[0]["details"] == "source=bucket/source" and summary["complete"]
    assert fields(search(cli, "--access-key", "reader", "--kind", "deletion")[0], "key") == [("free",)]
    assert search(cli, "k", "--until", records[0]["time"])[0] == records[:1]
    assert search(cli, "k", "--since", records[-1]["time"])[0] == records[-1:]
    assert search(cli, "k", "--limit", "2") == (records[-2:], {**summary, "records": 2, "more": True})

    assert daemon.request("POST", "/api/v1/keys", {"name": "app", "secret": "an imported secret"})[0] == 200
    daemon.send_signal(signal.SIGHUP)
    assert fields(wait_for(cli, 3, "--kind", "admin")[1:], "operation", "details") == [
        ("POST keys", "name=app"), ("SIGHUP", None)]
    assert "No record matches" in cli("audit", "--access-key", "nobody", expect=1).stdout


def test_a_search_pages_through_each_key_of_large_deletes(gateway):
    keys = [f"{number:04}" for number in range(1200)]
    gateway.start(extra='[s3.keys.few]\nsecret_key = "the secret of few"\ndelete = ["bucket/free"]\n')
    s3 = client_of(gateway.endpoint, "few", "the secret of few")
    for part in (keys[:600], keys[600:]):
        s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": key} for key in part]})
    records = wait_for(gateway.daemon.cli, 1200, "--kind", "refused", "--limit", "0")
    assert [record["key"] for record in records] == keys


def test_a_forwarded_delete_is_recorded_although_its_client_resets_the_connection(make_daemon):
    a, b = sites = place(make_daemon("a"), make_daemon("b"))
    init(sites)
    start(a, b)
    wait_in_sync(sites)
    s3 = client_at(b)
    s3.create_bucket(Bucket="files")
    # The gateway begins with the last key. The response is too large for the sockets' buffers.
    keys = ["/".join([f"{number:03}", *["x" * 200] * 4]) for number in range(400)]
    s3.put_object(Bucket="files", Key=keys[-1], Body=b"a")
    body = f"<Delete>{''.join(f'<Object><Key>{key}</Key></Object>' for key in keys)}</Delete>".encode()
    request = botocore.awsrequest.AWSRequest("POST", f"https://{b.host}:9000/files?delete=", data=body,
                                             headers={"Content-MD5": b64(hashlib.md5(body).digest())})
    credentials = botocore.credentials.Credentials("admin", admin_secret(b.home))
    botocore.auth.S3SigV4Auth(credentials, "s3", "us-east-1").add_auth(request)
    connection = http.client.HTTPSConnection(b.host, 9000, context=ssl.create_default_context(cafile=b.home / "ca.pem"))
    connection.request("POST", "/files?delete=", body, dict(request.headers))
    eventually(lambda: s3.list_objects_v2(Bucket="files")["KeyCount"] == 0)
    connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.close()

    def cli(*arguments, **options):
        return a.godwit(*arguments, "--node", "a", **options)

    records = wait_for(cli, len(keys), "--kind", "deletion", "--limit", "0")
    assert fields(records, "key", "access_key", "error") == [(f"files/{key}", "admin", None) for key in keys]


def test_a_client_cannot_inflate_its_records(gateway):
    gateway.start()
    junk, version = "x" * 1000, "0123456789abcdef-0123456789ab"
    for bypass, entry in ((junk, ""), ("TRUE", ""), ("false", f"<VersionId>{version}</VersionId>"),
                          ("false", f"<VersionId>{junk}</VersionId>")):
        body = f"<Delete><Object><Key>k</Key>{entry}</Object></Delete>".encode()
        headers = {"x-amz-bypass-governance-retention": bypass, "Content-MD5": b64(hashlib.md5(body).digest())}
        gateway.send_signed("POST", "/bucket?delete=", body, headers)
    assert fields(wait_for(gateway.daemon.cli, 3, "--kind", "deletion"), "details") == [
        (None,), ("bypass_governance=true",), (f"version={version}",)]
    assert fields(wait_for(gateway.daemon.cli, 1, "--kind", "refused"), "details") == [("version=invalid",)]


def test_refused_attempts_never_displace_changes(gateway):
    cli = gateway.start().daemon.cli
    gateway.put("k")
    gateway.s3.delete_object(Bucket="bucket", Key="k")
    wait_for(cli, 2, "k")
    assert "refused" not in cli("audit", "k").stdout
    for target in ("/bucket", "/bucket/k") * 2:
        assert gateway.send("DELETE", target) == (403, "AccessDenied")
    wait_for(cli, 4, "k", "--kind", "refused")
    records, summary = search(cli, "k", "--limit", "2")
    assert fields(records, "operation", "error") == [("PutObject", None), ("DeleteObject", None)]
    assert summary["omits_refused"] and not summary["more"]
    assert "pass --kind refused" in cli("audit", "k").stdout
