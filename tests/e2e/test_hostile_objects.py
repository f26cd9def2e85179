"""Real servers hold whatever the endpoint accepts, and serve it after the loss of the primary.

The stage `tools` writes a sample. The stage `hostile` of scripts/test writes 2,000 objects in each test.
"""
import contextlib
import itertools
import random
import secrets
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import pytest

from support import hostile, s3_servers
from support.commands import write_key_file
from support.daemon import SLOW_PRIMARY_TOLERANCE, write_private
from support.gateway import KEY_SECTION, Gateway, client_of
from support.ports import reserve_port
from support.wait import eventually

BUCKETS = ("plain", "versioned", "encrypted", "versioned-encrypted")


def s3_table(url, access_key, secret_key):
    return f'url = "{url}"\naccess_key = "{access_key}"\nsecret_key = "{secret_key}"\n'


@pytest.fixture(params=["minio", "seaweedfs", "garage", "azurite"])
def target(request, minio, tool, tmp_path):
    """The lines that configure a store on a real server."""
    if request.param == "minio":
        client_of(minio.url, minio.ACCESS_KEY, minio.SECRET_KEY).create_bucket(Bucket="copy")
        yield s3_table(f"s3://copy/group/?endpoint={minio.url}", minio.ACCESS_KEY, minio.SECRET_KEY)
    elif request.param == "azurite":
        azurite = request.getfixturevalue("azurite")
        yield (f'url = "azure://{azurite.new_container()}/group/?{azurite.options}"\n'
               f'account_key = "{azurite.KEY}"\n')
    else:
        tool(s3_servers.PROGRAMS[request.param])
        (tmp_path / "server").mkdir()
        with s3_servers.SERVERS[request.param](tmp_path / "server") as endpoint:
            yield s3_table(f"s3://{s3_servers.BUCKET}/group/?endpoint={endpoint}",
                           s3_servers.KEY, s3_servers.SECRET)


def start_sites(make_daemon, minio, target):
    """Returns the gateways of the primary's site, which has a directory, and of the target's."""
    sites = [Gateway(make_daemon(name)) for name in "ab"]
    secret = write_private(sites[0].home / "secret", secrets.token_hex(32))
    addresses = {name: f"127.0.0.1:{reserve_port()}" for name in "ab"}
    shared = "".join(f'[nodes.{name}]\nurl = "http://{address}"\nlisten = "{address}"\n'
                     for name, address in addresses.items()) + f"""
[stores.a]
node = "a"
url = "file://{sites[0].home}/a"
[stores.b]
node = "b"
{target}
[stores.witness]
{s3_table(minio.store_url, minio.ACCESS_KEY, minio.SECRET_KEY)}
[groups.g]
primary = "a"
targets = [{{ store = "b" }}]
mode = "semi_sync"
on_insufficient_acks = "degrade"
coordinator = "witness"
nodes_token = "the-token-of-the-nodes"
{SLOW_PRIMARY_TOLERANCE}"""
    for site in sites:
        node = f'name = "{site.daemon.name}"\ncluster_secret = "file:{secret}"\n'
        s3 = f'[s3]\nlisten = "127.0.0.1:{site.port}"\nnew_buckets_in = "g"\n{KEY_SECTION}'
        site.daemon.write_config(site.daemon.base_config(node) + shared + s3).launch()
        site.s3 = client_of(site.endpoint, retries={"total_max_attempts": 8})
    for site in sites:
        site.daemon.wait_ready()
    wait_in_sync(sites[0])
    return sites


def wait_in_sync(site):
    def is_in_sync():
        status = site.daemon.status()
        [target] = status["targets"]
        assert (target["standing"], target["caught_up"]) == ("in_sync", True), status
        return target["health"] == "healthy"

    eventually(is_in_sync)


def call(site, method, path, query=None, body=None, headers=None):
    """Returns the headers and the body of a successful response. boto3 refuses such headers."""
    url = urllib.parse.quote(path) + (f"?{urllib.parse.urlencode(query)}" if query else "")

    def send():
        signed = {name: value.encode() for name, value in site.sign(method, url, headers).items()}
        with contextlib.closing(site.connect()) as connection:
            connection.request(method, url, body, signed)
            response = connection.getresponse()
            content = response.read()
        assert response.status != 503, (method, path, content)
        return response, content

    response, content = eventually(send)
    assert response.status < 300, (method, path, content)
    return {name.lower(): value.encode("latin-1").decode()
            for name, value in response.getheaders()}, content


def put(site, path, content):
    """Returns the version ID, which is None in a bucket without versioning."""
    headers, _ = call(site, "PUT", path, None, content.body, content.request_headers())
    return headers.get("x-amz-version-id")


def upload(site, path, content):
    """Like put(), with a multipart upload."""
    _, created = call(site, "POST", path, {"uploads": ""}, None, content.request_headers())
    query = {"uploadId": created.split(b"UploadId>")[1].removesuffix(b"</")}
    part, _ = call(site, "PUT", path, {"partNumber": 1, **query}, content.body)
    parts = (f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{part['etag']}</ETag>"
             "</Part></CompleteMultipartUpload>")
    _, result = call(site, "POST", path, query, parts.encode())
    assert b"<Error>" not in result, (path, result)
    return call(site, "HEAD", path)[0].get("x-amz-version-id")


def fill_folder(site, number):
    """Returns the content of each version that remains, by its path and version ID."""
    dice, written = random.Random(number), {}
    paths = [f"/{BUCKETS[number % len(BUCKETS)]}/{key}" for key in hostile.keys_of(number)]
    # A deleted key can leave a folder behind, which is then in the way of the first object.
    if len(paths[0]) < 100 and dice.random() < 0.3:
        version = put(site, paths[0] + "/deleted", hostile.draw_content(dice))
        call(site, "DELETE", paths[0] + "/deleted", version and {"versionId": version})
    for path in [*paths, dice.choice(paths)]:
        content = hostile.draw_content(dice)
        written[path, dice.choice([put, put, put, upload])(site, path, content)] = content
    return written


def read(site, path, version):
    query = {"versionId": version} if version else {}
    headers, body = call(site, "GET", path, query)
    assert ("x-amz-server-side-encryption" in headers) == ("encrypted" in path), path
    if headers["content-type"] == "binary/octet-stream":
        del headers["content-type"]
    kept = {name: value for name, value in headers.items()
            if name in hostile.CONTENT_HEADERS or name.startswith("x-amz-meta-")}
    tagging = ElementTree.fromstring(call(site, "GET", path, {"tagging": "", **query})[1])
    return hostile.Content(body, kept, {key.text: value.text or "" for key, value in tagging[0]})


@pytest.mark.parametrize("store_encryption", [False, True], ids=["plain_store", "encrypted_store"])
def test_every_acknowledged_object_reads_back_exactly_after_the_loss_of_the_primary(
        make_daemon, minio, target, store_encryption, pytestconfig, godwit):
    if store_encryption:
        target += f'encryption_key_file = "{write_key_file(godwit, "k1")}"\n'
    a, b = start_sites(make_daemon, minio, target)
    for bucket in BUCKETS:
        a.s3.create_bucket(Bucket=bucket)
        if "versioned" in bucket:
            a.s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
        if "encrypted" in bucket:
            a.s3.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration={
                "Rules": [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]})
    totals = itertools.accumulate(len(hostile.keys_of(number)) for number in itertools.count())
    folders = next(count for count, total in enumerate(totals, start=1)
                   if total >= pytestconfig.getoption("hostile_objects"))
    written = {}
    with ThreadPoolExecutor(4) as pool:
        def fill(numbers):
            for versions in pool.map(lambda number: fill_folder(a, number), numbers):
                written.update(versions)

        fill(number for number in range(folders) if number % 3)
        b.daemon.stop()  # A target that catches up copies objects in other ways.
        fill(range(0, folders, 3))
        b.daemon.start()
        wait_in_sync(a)

        a.daemon.kill()
        eventually(lambda: b.daemon.status()["primary"] == "b")
        for version, content in zip(written, pool.map(lambda each: read(b, *each), written)):
            assert content == written[version], version
    listed = {f"/{bucket}/{each['Key']}" for bucket in BUCKETS
              for page in b.s3.get_paginator("list_objects_v2").paginate(Bucket=bucket)
              for each in page["Contents"]}
    assert listed == {path for path, _ in written}
