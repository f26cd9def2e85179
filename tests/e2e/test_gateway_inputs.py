"""Every input that the S3 endpoint accepts has an effect."""
import pytest

from support.gateway import client_of, raises_s3_error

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
