"""Tests a daemon whose group stores its objects in PostgreSQL and in a directory."""

import pytest

from support.daemon import GROUP
from support.gateway import MIB, Gateway, multipart_etag_of, noise
from support.wait import eventually

pytestmark = pytest.mark.databases

STORES = ("postgres", "directory")


@pytest.fixture
def gateway(postgres_url, daemon):
    gateway = Gateway(daemon)
    (daemon.home / "objects").mkdir()
    gateway.stores = {"postgres": f"{postgres_url}/objects/", "directory": f"{daemon.home}/objects"}
    return gateway


def get(daemon, key, store):
    return daemon.request("GET", f"{GROUP}/objects/{key}?from={store}")


def test_sync_write_reaches_every_store(gateway, daemon):
    gateway.start(topology="multi_primary")
    body = bytes(range(256)) * 40
    for key, sent in (("reports/a.bin", body), ("gr%C3%BCn.txt", body), ("empty", b"")):
        daemon.put(f"{key}?mode=sync", sent)
        for store in STORES:
            assert get(daemon, key, store) == (200, sent), (key, store)
    assert daemon.request("DELETE", f"{GROUP}/objects/empty?mode=sync")[0] == 200
    for store in STORES:
        assert get(daemon, "empty", store)[0] == 404, store
    eventually(lambda: {target["health"] for target in daemon.status()["targets"]} == {"healthy"})


def test_multipart_upload_has_the_same_etag_in_every_store(gateway, daemon):
    gateway.start(topology="multi_primary")
    parts = [noise(5 * MIB), b"rest"]
    etag = gateway.upload("parts", parts)
    assert etag == multipart_etag_of(parts)
    for store in STORES:
        assert get(daemon, "parts", store) == (200, b"".join(parts)), store
        listed = daemon.get_json(f"{GROUP}/objects?from={store}")["objects"]
        assert {each["key"]: each["etag"] for each in listed}["parts"] == etag.strip('"'), store


def test_prefix_without_a_trailing_slash_is_refused(gateway, godwit):
    gateway.stores = {name: url.rstrip("/") for name, url in gateway.stores.items()}
    gateway.configure(topology="multi_primary")
    assert "end the path in the store's url with '/'" in godwit("config", "check", expect=None).stderr
