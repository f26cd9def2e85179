"""Terraform's bucket resources, and policy conditions on the client's connection."""
import contextlib
import hashlib
import json

import pytest

from support.daemon import make_certificate
from support.gateway import KEY_SECTION, SECRET, Gateway, b64, client_of, raises_s3_error
from support.regions import REGIONS, Regions
from support.wait import eventually

CLUSTER_SECRET = 'cluster_secret = "the secret of the cluster"\n'
DENIED = (403, "AccessDenied")
BUCKET = {"Bucket": "bucket"}


def deny_if(condition):
    return json.dumps({"Statement": {
        "Effect": "Deny", "Principal": "*", "Action": "s3:*", "Condition": condition,
        "Resource": ["arn:aws:s3:::bucket", "arn:aws:s3:::bucket/*"]}})


def start_gateways(regions):
    """Returns the gateways by region: the primary with TLS, one behind a proxy, and a plain one."""
    gateways = {region: Gateway(regions[region]) for region in REGIONS}
    primary, proxied, plain = gateways.values()
    primary.certificate, key = make_certificate(primary.home, "s3")
    listeners = {primary: f'certificate_file = "{primary.certificate}"\nkey_file = "{key}"\n',
                 proxied: 'trusted_proxies = ["127.0.0.1"]\n', plain: ""}
    for region, gateway in gateways.items():
        regions.extra[region] = (f'[s3]\nlisten = "127.0.0.1:{gateway.port}"\n{listeners[gateway]}'
                                 f'[s3.buckets.bucket]\ngroup = "documents"\n{KEY_SECTION}')
    regions.start(edit=lambda _: lambda text: text.replace("[node]\n", f"[node]\n{CLUSTER_SECRET}"))
    return gateways


@pytest.mark.quick
def test_terraform_reads_back_its_settings_after_a_restart_and_deletes_them(gateway):
    block = {"BlockPublicAcls": True, "IgnorePublicAcls": False, "BlockPublicPolicy": True,
             "RestrictPublicBuckets": False}
    controls = {"Rules": [{"ObjectOwnership": "BucketOwnerEnforced"}]}
    s3 = gateway.start().s3
    s3.put_public_access_block(**BUCKET, PublicAccessBlockConfiguration=block)
    s3.put_bucket_ownership_controls(**BUCKET, OwnershipControls=controls)

    s3 = gateway.crash_and_restart().s3
    assert s3.get_public_access_block(**BUCKET)["PublicAccessBlockConfiguration"] == block
    assert s3.get_bucket_ownership_controls(**BUCKET)["OwnershipControls"] == controls
    s3.delete_public_access_block(**BUCKET)
    s3.delete_bucket_ownership_controls(**BUCKET)
    with raises_s3_error(404, "NoSuchPublicAccessBlockConfiguration"):
        s3.get_public_access_block(**BUCKET)
    with raises_s3_error(404, "OwnershipControlsNotFoundError"):
        s3.get_bucket_ownership_controls(**BUCKET)


@pytest.mark.parametrize("parameter", ["publicAccessBlock", "ownershipControls"])
def test_the_holder_of_a_version_2_url_cannot_aim_it_at_a_setting(gateway, parameter):
    url = client_of(gateway.start().endpoint, signature_version="s3").generate_presigned_url(
        "delete_bucket", BUCKET)
    target = f"{url.removeprefix(gateway.endpoint)}&{parameter}"
    assert gateway.send("DELETE", target) == (403, "SignatureDoesNotMatch")


def test_the_first_node_determines_the_origin_of_a_forwarded_request(make_daemon):
    regions = Regions(make_daemon)
    gateways = start_gateways(regions)
    primary, proxied, plain = gateways.values()

    def apply(condition):
        policy = deny_if(condition).encode()
        eventually(lambda: primary.send_signed("PUT", "/bucket?policy", policy)[0] == 204)
        for gateway in gateways.values():
            eventually(lambda: gateway.send_signed("GET", "/bucket?policy") == (200, policy))

    def list_at(gateway, address=None):
        headers = {"X-Forwarded-For": address, "X-Forwarded-Proto": "https"} if address else {}
        return gateway.send_signed("GET", "/bucket?versions", None, headers)[0]

    apply({"Bool": {"aws:SecureTransport": "false"}})
    assert [list_at(gateway) for gateway in (primary, proxied, plain)] == [200, 403, 403]
    assert [list_at(proxied, "192.0.2.1"), list_at(plain, "192.0.2.1")] == [200, 403]
    apply({"NotIpAddress": {"aws:SourceIp": ["192.0.2.0/24", "127.0.0.1"]}})
    assert [list_at(gateway) for gateway in (primary, proxied, plain)] == [200, 403, 200]
    assert [list_at(proxied, "192.0.2.1"), list_at(plain, "192.0.2.1")] == [200, 403]
    assert list_at(proxied, "192.0.2.1, 198.51.100.1") == 403


def test_a_node_forwards_no_batch_delete_of_a_key_that_it_has_revoked(make_daemon):
    primary, _, other = start_gateways(Regions(make_daemon)).values()
    eventually(lambda: other.send_signed("PUT", "/bucket/k", b"1")[0] == 200)
    body = b"<Delete><Object><Key>k</Key></Object></Delete>"
    headers = other.sign("POST", "/bucket?delete", {"Content-MD5": b64(hashlib.md5(body).digest())})
    with contextlib.closing(other.connect()) as connection:
        connection.request("POST", "/bucket?delete", None,
                           {**headers, "Content-Length": len(body), "Expect": "100-continue"})
        assert b" 100 " in connection.sock.recv(100)
        other.daemon.write_config(other.daemon.config_path.read_text().replace(SECRET, "another-secret-key"))
        assert other.daemon.request("POST", "/api/v1/reload")[0] == 200
        connection.send(body)
        assert connection.getresponse().status == 403
    assert primary.send_signed("GET", "/bucket/k") == (200, b"1")


def test_a_public_access_block_applies_in_every_region_and_at_a_new_primary(make_daemon):
    regions = Regions(make_daemon)
    gateways = start_gateways(regions)
    public = {"x-amz-acl": "public-read"}
    eventually(lambda: gateways["sgp1"].send_signed("PUT", "/bucket/k", b"1", public)[0] == 200)
    eventually(lambda: gateways["nyc3"].send("GET", "/bucket/k") == (200, b"1"))
    block = {"BlockPublicAcls": True, "IgnorePublicAcls": True}
    client_of(gateways["fra1"].endpoint).put_public_access_block(
        **BUCKET, PublicAccessBlockConfiguration=block)
    for gateway in gateways.values():
        eventually(lambda: gateway.send("GET", "/bucket/k") == DENIED)

    eventually(lambda: "sgp1 -> fra1 done" in regions.cli("nyc3", "failover", "fra1", "--yes"))
    regions.wait_healthy()
    assert gateways["fra1"].send("GET", "/bucket/k") == DENIED
    assert gateways["nyc3"].send_signed("PUT", "/bucket?acl", None, public) == DENIED
