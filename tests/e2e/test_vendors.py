"""Hosted buckets, as support/vendors.py emulates them, work without URL options."""
import gzip
import json

import pytest

from support.fake_s3 import refuse
from support.gateway import MIB, client_of, etag_of, noise
from support.minio import Minio
from support.vendors import KMS_ENVIRONMENT, PROFILES, Vendor, credentials_of
from support.wait import eventually

pytestmark = pytest.mark.tools

# What `godwit doctor` must find. Other findings are "works", or do not depend on the profile.
FINDINGS = {
    "aws-locked": {"checksums": "required", "retention": "Mode=COMPLIANCE Days=1"},
    "aws-kms": {"etags": "not MD5s", "encryption": "SSEAlgorithm=aws:kms"},
    "r2": {"conditions": "If-Match needs quotes"},
    "b2": {"conditions": "refused", "versioning": "Status=Enabled"},
    "gcs": {"conditions": "Google Cloud Storage", "bulk_delete": "absent"},
    "hetzner": {"conditions": "refused"},
}


@pytest.fixture(scope="module")
def backend(tool, tmp_path_factory):
    tool("minio")
    server = Minio(tmp_path_factory.mktemp("vendors"), KMS_ENVIRONMENT)
    yield server
    server.kill()


@pytest.mark.parametrize("profile", PROFILES)
def test_a_profile_works_as_primary_and_as_target(gateway, backend, profile):
    with (Vendor(backend, profile, f"{profile}-a") as primary,
          Vendor(backend, profile, f"{profile}-b") as target):
        gateway.stores = {"a": primary.store_url, "b": target.store_url}
        gateway.configure("a")
        gateway.daemon.start(env=credentials_of(backend)).wait_settled()
        gateway._new_client()
        for body in (b"old", b"new"):
            assert gateway.put("key", body)["ETag"] == etag_of(body)
            gateway.assert_replicated("key", body, etag_of(body))
        packed = gzip.compress(b"body { margin: 0 }")
        gateway.put("site.css", packed, ContentEncoding="gzip")
        gateway.assert_replicated("site.css", packed, etag_of(packed))
        if profile == "aws-locked":
            large = noise(17 * MIB)  # Too large for a buffer, so the checksum must trail.
            gateway.put("large", large)
            gateway.s3.delete_object(Bucket="bucket", Key="large")
        gateway.s3.delete_object(Bucket="bucket", Key="key")
        gateway.daemon.wait_settled()
        stored = target.backend.list_objects_v2(Bucket=target.bucket, Delimiter="/")["Contents"]
        assert [entry["Key"] for entry in stored] == ["site.css"]


def test_old_versions_move_to_the_cold_class_and_keep_their_bytes_and_metadata(gateway, backend):
    cold = "REDUCED_REDUNDANCY"  # MinIO has no other class.
    minio = client_of(backend.url, backend.ACCESS_KEY, backend.SECRET_KEY)
    minio.create_bucket(Bucket="tiered")
    gateway.stores = {"a": f"s3://tiered?endpoint={backend.url}&cold_class={cold}&cold_after=1s"}
    gateway.configure("a", group="")
    gateway.daemon.start(env=credentials_of(backend)).wait_settled()
    gateway._new_client()
    gateway.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    bodies = [noise(MIB, seed) for seed in (1, 2)]
    versions = [gateway.put("key", body, Metadata={"a": "1"}, Tagging="t=1")["VersionId"] for body in bodies]

    def large_objects():
        listed = minio.list_objects_v2(Bucket="tiered")["Contents"]
        return [each["StorageClass"] for each in listed
                if each["Size"] == MIB and each["Key"] != ".godwit/reserve"]
    eventually(lambda: large_objects() == [cold, cold])
    for version, body in zip(versions, bodies):
        read = gateway.s3.get_object(Bucket="bucket", Key="key", VersionId=version)
        assert (read["Body"].read(), read["ETag"]) == (body, etag_of(body))
    assert minio.head_object(Bucket="tiered", Key="key")["Metadata"]["a"] == "1"
    assert minio.get_object_tagging(Bucket="tiered", Key="key")["TagSet"] == [
        {"Key": "t", "Value": "1"}]


@pytest.mark.parametrize("options, message", [("cold_class=GLACIER", "cannot be read"),
                                              ("cold_after=30d", "needs 'cold_class'"),
                                              ("cold_class=COLD&cold_after=soon", "cold_after")])
def test_invalid_tiers_are_refused(godwit, backend, options, message):
    refused = godwit("ls", f"{backend.store_url}&{options}", env=credentials_of(backend), expect=2)
    assert message in refused.stderr


@pytest.mark.parametrize("profile", FINDINGS)
def test_doctor_reports_the_dialect_and_leaves_nothing(godwit, backend, profile):
    with Vendor(backend, profile, f"{profile}-doctor") as vendor:
        output = godwit("doctor", vendor.store_url, "--json", env=credentials_of(backend),
                        expect=(0, 1)).stdout
        findings = json.loads(output)["findings"]
        assert {each["name"] for each in findings if each["problem"]} <= {"tags"}, findings
        assert FINDINGS[profile].items() <= {(each["name"], each["found"]) for each in findings}
        assert backend.SECRET_KEY not in output
        assert "Contents" not in vendor.backend.list_objects_v2(Bucket=vendor.bucket)


def test_doctor_accepts_read_only_credentials(godwit, backend):
    with Vendor(backend, "aws", "read-only") as vendor:
        vendor.rules.append(lambda request: request.method == "PUT" and refuse(403, "AccessDenied"))
        output = godwit("doctor", vendor.store_url, env=credentials_of(backend)).stdout
        assert "denied: godwit can only read from this store" in output
        assert "unless you set IgnorePublicAcls" in output
