"""Requests that are in flight when the primary fails."""
import json
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import GROUP as DAEMON_GROUP, remove_store
from support.regions import GROUP, REGIONS, Regions
from support.wait import eventually


def test_a_frozen_primary_does_not_replay_old_writes_when_it_wakes(make_daemon, etcd):
    regions = Regions(make_daemon).start(etcd)
    keys = ("forwarded-put", "forwarded-delete", "abandoned-put")
    for key in keys:
        assert regions.put("nyc3", key, b"first") == 200
    with regions["sgp1"].frozen(), ThreadPoolExecutor(2) as pool:
        put = pool.submit(regions.put, "nyc3", keys[0], b"old")
        delete = pool.submit(regions.request, "fra1", "DELETE", f"/objects/{keys[1]}")
        with socket.create_connection(("127.0.0.1", regions["sgp1"].port)) as client:
            client.sendall(f"PUT {GROUP}/objects/{keys[2]} HTTP/1.1\r\nHost: 127.0.0.1\r\n"
                           "Content-Length: 3\r\n\r\nold".encode())
        put.result(), delete.result()
        for key in keys:
            eventually(lambda: regions.put("nyc3", key, b"new") == 200)
    eventually(lambda: regions.put("sgp1", "barrier") == 200)
    regions.wait_healthy()
    for region in REGIONS:
        assert [regions.get(region, key) for key in keys] == [b"new"] * len(keys)


@pytest.mark.quick
def test_reads_and_listings_wait_through_a_failover(daemon):
    daemon.configure(failover=True).start()
    daemon.put("k", b"1")
    daemon.wait_settled()
    remove_store(daemon.home / "a")
    objects = f"{DAEMON_GROUP}/objects"
    requests = (("GET", f"{objects}/k"), ("HEAD", f"{objects}/k"), ("GET", objects))
    with ThreadPoolExecutor(len(requests)) as pool:
        got, head, listed = pool.map(lambda request: daemon.request(*request), requests)
    assert got == (200, b"1") and head[0] == 200 and listed[0] == 200
    assert [entry["key"] for entry in json.loads(listed[1])["objects"]] == ["k"]
