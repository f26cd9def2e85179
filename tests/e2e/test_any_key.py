"""Every store of a group holds every S3 key."""
import re
import shutil
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import GROUP
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import client_of
from support.memory_s3 import Object
from support.plain_files import installed
from support.wait import eventually

KEYS = sorted(["folder/", "folder/file", "a", "a/b", "a/b/c", "a//b", "/a", "/", ".", "../up",
               "x/./y", ".godwit", "é" * 150, "k" * 1024, "k" * 1023 + "/", "plain",
               "plain/xl.meta", "a\\b"])


def reject_odd_paths(request):
    """A rule that imitates MinIO."""
    path = "/" + (request.key or request.query.get("prefix", "").rpartition("/")[0])
    is_odd = "//" in path or any(len(name) > 255 or name == b"xl.meta"
                                 for name in path.encode().split(b"/"))
    return is_odd and refuse(400, "XMinioInvalidObjectName")


def normalize_paths(request):
    """A rule that imitates SeaweedFS, and ignores a trailing slash."""
    request.key = re.sub(r"[/\\]+", "/", request.key).strip("/")


@pytest.fixture
def s3(gateway):
    with FakeS3() as server:
        gateway.stores["s3"] = server.url(key="group/")
        yield server


def start(gateway, primary):
    gateway.configure(primary, group='mode = "sync"\nkeep_versions = "1d"\n')
    gateway.daemon.start(env=CREDENTIALS).wait_settled()
    gateway.s3 = client_of(gateway.endpoint)


def assert_all_stores_hold(gateway, bodies):
    gateway.daemon.wait_settled()
    for store in gateway.stores:
        assert list(gateway.list_store(store)) == sorted(bodies), store
        for key, body in bodies.items():
            path = f"{GROUP}/objects/{urllib.parse.quote(key, safe='')}?from={store}"
            assert gateway.daemon.request("GET", path) == (200, body), (store, key)


@pytest.mark.parametrize("primary", ["dir", "rocks"])
@pytest.mark.quick
def test_a_folder_marker_reaches_directories_and_needs_no_attention(gateway, primary):
    start(gateway, primary)
    gateway.put("folder/", b"")
    gateway.put("folder/file", b"x")
    assert gateway.head("folder/")["ContentLength"] == 0
    installed(gateway.home / "dir2/folder/file", b"x")
    gateway.s3.delete_object(Bucket="bucket", Key="folder/file")
    assert_all_stores_hold(gateway, {"folder/": b""})
    eventually(lambda: "All is well." in gateway.daemon.cli("status").stdout)


@pytest.mark.parametrize("primary", ["dir", "s3"])
def test_odd_keys_and_their_older_versions_survive_the_loss_of_the_catalogs(gateway, s3, primary):
    s3.rules.append(reject_odd_paths)
    start(gateway, primary)
    with ThreadPoolExecutor(len(KEYS)) as pool:
        list(pool.map(lambda key: gateway.upload(key, [b"old"]), KEYS))
        list(pool.map(lambda key: gateway.put(key, key.encode()), KEYS))
    gateway.daemon.wait_settled().stop()
    shutil.rmtree(gateway.daemon.data_dir)
    start(gateway, primary)
    assert_all_stores_hold(gateway, {key: key.encode() for key in KEYS})
    for key in KEYS:
        assert gateway.head(key)["Metadata"] == {}
        gateway.s3.delete_object(Bucket="bucket", Key=key)
        listed = gateway.daemon.get_json(f"{GROUP}/versions?key={urllib.parse.quote(key)}")
        assert [version["size"] for version in listed["versions"]] == [len(key.encode()), 3]
    assert_all_stores_hold(gateway, {})
    eventually(lambda: "All is well." in gateway.daemon.cli("status").stdout)


def test_keys_stay_distinct_in_a_service_that_normalizes_paths(gateway, s3):
    s3.rules.append(normalize_paths)
    start(gateway, "s3")
    bodies = {key: key.encode() for key in ("t/s", "t\\s", "t//s", "t/s/", "/t/s")}
    for key, body in bodies.items():
        gateway.put(key, body)
    assert_all_stores_hold(gateway, bodies)


def test_a_service_that_accepts_odd_keys_keeps_their_names(gateway, s3):
    objects = s3.memory.buckets["bucket"].objects
    objects["group/old//key"] = Object(b"old")
    start(gateway, "s3")
    gateway.put("/new", b"new")
    eventually(lambda: objects["group//new"].body == b"new", ignoring=(KeyError,))
    assert_all_stores_hold(gateway, {"old//key": b"old", "/new": b"new"})


def test_objects_of_other_tools_are_replicated_despite_their_dot_segments(gateway, s3):
    objects = s3.memory.buckets["bucket"].objects
    bodies = {key: key.encode() for key in ("./a", "../b", "c/../d", "c/.", "e\\..\\f")}
    objects.update({f"group/{key}": Object(body) for key, body in bodies.items()})
    start(gateway, "s3")
    assert_all_stores_hold(gateway, bodies)

    # An existing object keeps its name until it is deleted. A new key is escaped.
    for key in ("./a", "c/../new"):
        gateway.put(key, b"new")
        bodies[key] = b"new"
    gateway.s3.delete_object(Bucket="bucket", Key="../b")
    del bodies["../b"]
    gateway.daemon.wait_settled().stop()
    assert objects["group/./a"].body == b"new" and not {"group/../b", "group/c/../new"} & objects.keys()
    shutil.rmtree(gateway.daemon.data_dir)
    start(gateway, "s3")
    assert_all_stores_hold(gateway, bodies)


def test_ceph_keeps_the_names_that_it_accepts_and_holds_all_other_keys(gateway, ceph):
    gateway.use_ceph(ceph.a)
    ceph.a.client.put_object(Bucket=gateway.ceph_bucket, Key="x/./y", Body=b"old")
    gateway.start("ceph")
    assert_all_stores_hold(gateway, {"x/./y": b"old"})
    for key in KEYS:
        gateway.put(key, key.encode())
    gateway.head_in_ceph("a//b")
    assert ceph.a.client.get_object(Bucket=gateway.ceph_bucket, Key="a//b")["Body"].read() == b"a//b"
    assert_all_stores_hold(gateway, {key: key.encode() for key in KEYS})
    gateway.daemon.verify()
