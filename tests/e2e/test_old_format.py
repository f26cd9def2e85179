"""Stores that an earlier release has written, in a format without a log."""
import json

import pytest

from support.daemon import GROUP
from support.fake_s3 import CREDENTIALS, FakeS3
from support.gateway import MIB, client_of, noise
from support.memory_s3 import Object

pytestmark = pytest.mark.one_shard("the old stores have one shard")

# That format has the ID of each write in the object's metadata.
HEADERS = {"content-type": "text/plain", "x-amz-meta-author": "ada",
           "x-amz-meta-godwit-write": "00000001-12345678"}


@pytest.fixture
def objects(gateway):
    """The objects of a bucket. The prefixes a/ and b/ are the stores of `gateway`, in the old format."""
    with FakeS3() as s3:
        gateway.stores = {name: s3.url(key=f"{name}/") for name in "ab"}
        gateway.configure("a")
        objects = s3.memory.buckets["bucket"].objects
        for name in gateway.stores:
            objects[f"{name}/.godwit/group"] = Object(json.dumps({"group": "g", "target": name}).encode())
        yield objects
        gateway.daemon.kill()


def add_to_both_stores(objects, key, body, headers=HEADERS):
    objects.update({f"{store}/{key}": Object(body, dict(headers)) for store in "ab"})


def test_the_stores_are_adopted_as_plain_objects(gateway, objects):
    bodies = {"a": b"small", "folder/b": noise(MIB)}
    for key, body in bodies.items():
        add_to_both_stores(objects, key, body)
    for _ in range(2):
        gateway.daemon.kill()
        gateway.daemon.start(env=CREDENTIALS).wait_settled()
        gateway.s3 = client_of(gateway.endpoint)
        assert {key: gateway.get(key) for key in gateway.list_store("a")} == bodies
        head = gateway.head("a")
        assert (head["ContentType"], head["Metadata"]) == ("text/plain", {"author": "ada"})
        gateway.put("a", bodies["a"], ContentType="text/plain", Metadata={"author": "ada"})
    gateway.daemon.verify("--level", "content")
    assert not gateway.daemon.get_json(f"{GROUP}/review")["items"]


@pytest.mark.parametrize("key, headers, cause", [
    (".godwit/versions/a/~1", HEADERS, "older versions"),
    (".godwit/system/versioning/bucket", HEADERS, "versioning or object lock"),
    (".godwit/system/locks/1", HEADERS, "locked objects"),
    (".godwit/system/data-keys/1", HEADERS, "encrypted objects"),
    ("b", {**HEADERS, "x-amz-meta-godwit-sse": "envelope"}, "encrypted objects")],
    ids=["versions", "versioning", "lock", "sse", "sse-c"])
def test_a_store_is_refused_if_adoption_would_lose_data(gateway, objects, key, headers, cause):
    add_to_both_stores(objects, "a", b"plain")
    add_to_both_stores(objects, key, b"protected", headers)
    before = dict(objects)
    assert gateway.daemon.launch(env=CREDENTIALS).wait_exit() != 0
    assert f"has the format of an earlier release, with {cause}" in gateway.daemon.log()
    assert objects == before
