"""Every input that the S3 endpoint accepts has an effect."""
import pytest
import urllib3

from support.gateway import KEY_SECTION, client_of, raises_s3_error
from support.plain_files import installed
from support.ports import reserve_port
from support.regions import Regions
from support.wait import eventually

OPTIONS = {"s3": 'new_buckets_in = "g"\n'}
BILLING = [{"Key": "team", "Value": "billing"}]


def create(gateway, bucket, content):
    body = f"<CreateBucketConfiguration>{content}</CreateBucketConfiguration>"
    return gateway.send_signed("PUT", f"/{bucket}", body.encode())


def tags(*pairs):
    rows = "".join(f"<Tag><Key>{key}</Key><Value>{value}</Value></Tag>" for key, value in pairs)
    return f"<Tags>{rows}</Tags>"


@pytest.mark.quick
@pytest.mark.parametrize("topology", [None, "multi_primary"])
def test_create_bucket_stores_its_tags(gateway, topology):
    s3 = gateway.start(topology=topology, group="", **OPTIONS).s3
    content = "<LocationConstraint>sgp1</LocationConstraint>" + tags(("team", "billing"))
    assert create(gateway, "state", content)[0] == 200
    assert s3.get_bucket_tagging(Bucket="state")["TagSet"] == BILLING

    # A repetition succeeds only if the bucket is as requested, and never changes the bucket.
    assert create(gateway, "state", content)[0] == 200
    assert create(gateway, "state", "")[0] == 200
    for body in (b"\n", b"<CreateBucketConstraint/>"):
        assert gateway.send_signed("PUT", "/state", body)[0] == 200
    assert create(gateway, "state", tags(("team", "other"))) == (409, "BucketAlreadyOwnedByYou")
    assert s3.get_bucket_tagging(Bucket="state")["TagSet"] == BILLING


def test_create_bucket_refuses_what_it_cannot_apply(gateway):
    writer = '[s3.keys.writer]\nsecret_key = "the secret of the writer"\nwrite = ["*"]\n'
    s3 = gateway.start(extra=writer, **OPTIONS).s3
    for content, code in [(tags(("a", "1"), ("a", "2")), "InvalidTag"),
                          (tags(*((number, "") for number in range(51))), "InvalidTag"),
                          ("<Tags><Label/></Tags>", "MalformedXML"),
                          ("<Bucket><Type>Directory</Type></Bucket>", "MalformedXML")]:
        assert create(gateway, "state", content) == (400, code)

    def add_tags(request, **_):
        request.data = f"<CreateBucketConfiguration>{tags(('a', '1'))}</CreateBucketConfiguration>"

    limited = client_of(gateway.endpoint, "writer", "the secret of the writer")
    limited.meta.events.register("before-sign.s3.CreateBucket", add_tags)
    with raises_s3_error(403, "AccessDenied"):
        limited.create_bucket(Bucket="state")
    assert s3.list_buckets()["Buckets"] == []


def test_a_write_refuses_the_headers_that_it_cannot_apply(gateway):
    gateway.start().put("k", b"old")
    upload = gateway.create_upload("k")["UploadId"]
    past = "Sat, 01 Jan 2000 00:00:00 GMT"
    for request, headers in [
            ("PUT /bucket/k", {"If-Unmodified-Since": past}),
            ("PUT /bucket/k", {"Content-Range": "bytes 1-1/3"}),
            ("PUT /bucket/k", {"x-amz-if-match-size": "7"}),
            ("PUT /bucket/copy", {"x-amz-copy-source": "bucket/k", "x-amz-copy-source-range": "bytes=0-0"}),
            ("PUT /bucket", {"x-amz-bucket-namespace": "account-regional"}),
            ("POST /bucket/k?uploads=", {"If-None-Match": "*"}),
            (f"DELETE /bucket/k?uploadId={upload}", {"If-Match": "other"}),
            ("DELETE /bucket/k?tagging=", {"If-Match": "other"}),
            ("DELETE /bucket/k", {"If-None-Match": "*"}),
            ("DELETE /bucket/k", {"If-Unmodified-Since": past}),
            ("DELETE /bucket/k", {"x-amz-mfa": "device 123456"}),
            ("DELETE /bucket/k", {"x-minio-force-delete": "true"})]:
        assert gateway.send_signed(*request.split(), b"", headers) == (501, "NotImplemented"), (request, headers)
    assert gateway.get("k") == b"old"

    of_clients = {"x-amz-user-agent": "js", "x-amz-te": "append-md5", "x-amz-api-version": "2006-03-01",
                  "x-amz-request-payer": "requester"}
    assert gateway.send_signed("PUT", "/bucket/k", b"new", of_clients)[0] == 200


def test_the_expected_owner_is_checked(gateway):
    s3 = gateway.start().s3
    gateway.put("k", ExpectedBucketOwner=s3.list_buckets()["Owner"]["ID"])
    for call in (gateway.put, gateway.get):
        with raises_s3_error(403, "AccessDenied", "owner"):
            call("k", ExpectedBucketOwner="123456789012")
    with raises_s3_error(403, "AccessDenied", "owner"):
        s3.copy_object(Bucket="bucket", Key="copy", CopySource="bucket/k", ExpectedSourceBucketOwner="1")


def test_a_read_applies_or_refuses_its_parameters(gateway):
    checksum = gateway.start().put("k", ChecksumAlgorithm="CRC32")["ChecksumCRC32"]
    for query in ("list-type=3", "list-type=2&marker=k", "start-after=k", "encoding-type=hex&uploads="):
        assert gateway.send_signed("GET", f"/bucket?{query}") == (400, "InvalidArgument"), query
    assert b"<Owner>" in gateway.send_signed("GET", "/bucket?fetch-owner=True&list-type=2&marker=")[1]
    assert gateway.s3.head_object(Bucket="bucket", Key="k", ChecksumMode="enabled")["ChecksumCRC32"] == checksum


def test_a_form_refuses_what_it_cannot_apply(gateway):
    def post(fields, headers):
        conditions = [{name: value} for name, value in fields.items()]
        form = gateway.s3.generate_presigned_post("bucket", "k", fields, conditions)
        body, content_type = urllib3.encode_multipart_formdata({**form["fields"], "file": ("name", b"new")})
        return gateway.send("POST", "/bucket", body, {"Content-Type": content_type, **headers})

    gateway.start().put("k", b"old")
    assert post({"If-None-Match": "*"}, {}) == (501, "NotImplemented")
    assert post({"acl": "private", "x-amz-acl": "public-read"}, {}) == (400, "InvalidArgument")
    for headers in ({"If-None-Match": "*"}, {"x-amz-server-side-encryption": "AES256"},
                    {"x-amz-object-lock-legal-hold": "ON"}):
        assert post({}, headers) == (400, "InvalidArgument"), headers
    assert gateway.get("k") == b"old"
    assert post({"acl": "private", "x-amz-acl": "private", "csrf": "token"}, {})[0] == 204


def buckets_of(s3):
    return [each["Name"] for each in s3.list_buckets()["Buckets"]]


@pytest.mark.quick
@pytest.mark.sharded
def test_an_empty_folder_of_the_first_start_is_a_bucket(gateway):
    for path in ("dir/traces", "dir/nested/x", "dir/temporary", "dir/no bucket", "dir2/in-a-target"):
        (gateway.home / path).mkdir(parents=True)
    (gateway.home / "dir/link").symlink_to("traces")
    s3 = gateway.start(**OPTIONS).s3
    assert buckets_of(s3) == ["nested", "temporary", "traces"]
    s3.put_object(Bucket="traces", Key="events/1.json", Body=b"{}")
    installed(gateway.home / "dir2/traces/events/1.json", b"{}")
    s3.head_bucket(Bucket="temporary")
    s3.delete_bucket(Bucket="temporary")
    assert (gateway.home / "dir/nested/x").is_dir()
    assert buckets_of(s3) == ["nested", "traces"]
    for name in ("temporary", "in-a-target", "link"):
        with raises_s3_error(404, "NoSuchBucket"):
            s3.put_object(Bucket=name, Key="k")


@pytest.mark.parametrize("topology", [None, "multi_primary"])
def test_deleting_a_bucket_keeps_the_folders_of_other_programs(gateway, topology):
    del gateway.stores["rocks"]
    s3 = gateway.start(topology=topology, **OPTIONS).s3
    assert buckets_of(s3) == []
    theirs = [gateway.home / store / "project/theirs" for store in gateway.stores]
    for folder in theirs:
        folder.mkdir(parents=True)
    # The folders are no bucket, and outlast one of their name.
    with raises_s3_error(404, "NoSuchBucket"):
        s3.delete_bucket(Bucket="project")
    s3.create_bucket(Bucket="project")
    s3.put_object(Bucket="project", Key="ours")
    ours = [installed(folder.with_name("ours")) for folder in theirs]
    s3.delete_object(Bucket="project", Key="ours")
    s3.delete_bucket(Bucket="project")
    eventually(lambda: not any(path.exists() for path in ours))
    gateway.daemon.wait_settled().cli("jobs", "sync")
    assert buckets_of(s3) == [] and all(folder.is_dir() for folder in theirs)
    gateway.daemon.cli("review")


def test_a_long_folder_key_leaves_no_directory_that_keeps_its_bucket(gateway):
    s3 = gateway.start(**OPTIONS).s3
    s3.create_bucket(Bucket="table")
    for call in (s3.put_object, s3.delete_object):
        for key in ("x" * 200 + "/part", "x" * 200 + "/"):
            call(Bucket="table", Key=key)
    s3.delete_bucket(Bucket="table")
    eventually(lambda: not (gateway.home / "dir/table").exists())


def test_another_node_creates_a_bucket_in_an_empty_folder_of_the_primary(make_daemon):
    regions, port = Regions(make_daemon), reserve_port()
    regions.extra["nyc3"] = f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "documents"\n{KEY_SECTION}'
    regions.start()
    s3 = client_of(f"http://127.0.0.1:{port}")
    assert buckets_of(s3) == []
    (regions["sgp1"].home / "sgp1-documents/traces").mkdir()
    # A later folder without an object is no bucket, but can become one.
    assert buckets_of(s3) == []
    s3.create_bucket(Bucket="traces")
    assert buckets_of(s3) == ["traces"]
    s3.put_object(Bucket="traces", Key="k")
