"""Multi-primary and leaderless groups with one daemon per region, under crashes and hangs."""
import contextlib
import json
import random
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.daemon import CONNECTION_ERRORS, GROUP
from support.ports import reserve_port
from support.relay import Relay
from support.wait import eventually

MIB = 1 << 20
REGIONS = ("sgp1", "nyc3", "fra1")


class Node:
    """The daemon of one region. A request to an unreachable daemon returns the status None."""

    def __init__(self, daemon):
        self.daemon, self.region, self.node_port = daemon, daemon.name, reserve_port()

    def configure(self, topology, peer_ports):
        """`peer_ports` maps each region to the port through which this node reaches it."""
        tables = "".join(f"""
            [nodes.{region}]
            url = "http://127.0.0.1:{self.node_port if region == self.region else port}"
            [stores.{region}]
            node = "{region}"
            url = "file://{self.daemon.home / region}"
            """ for region, port in peer_ports.items())
        self.daemon.write_config(self.daemon.base_config(node=f'name = "{self.region}"\n') + f"""
            {tables}
            [groups.g]
            topology = "{topology}"
            replicas = {json.dumps(list(peer_ports))}
            nodes_token = "the-token-of-the-nodes"
            late_write_window = "2s"
            health_check_interval = "1s"
            """)

    def start(self):
        self.daemon.launch().wait_ready("/api/v1/groups")

    @contextlib.contextmanager
    def killed(self):
        self.daemon.kill()
        yield
        self.start()

    def request(self, method, key, body=None):
        try:
            return self.daemon.request(method, f"{GROUP}/objects/{key}", body)
        except CONNECTION_ERRORS:
            return None, b""

    def get(self, key):
        """Returns the object's body, or the HTTP status of a failure."""
        status, body = self.request("GET", key)
        return body if status == 200 else status

    def view_of(self, region):
        """Returns this daemon's status entry for a region."""
        targets = self.daemon.status()["targets"]
        return next(target for target in targets if target["name"] == region)


@pytest.fixture
def nodes(make_daemon):
    return [Node(make_daemon(region)) for region in REGIONS]


def start_all(nodes, topology):
    for node in nodes:
        node.configure(topology, {peer.region: peer.node_port for peer in nodes})
        node.start()
    wait_settled(nodes)


def wait_settled(nodes):
    for node in nodes:
        node.daemon.wait_settled()


@pytest.mark.slow
def test_a_frozen_node_is_reported_by_all_others_without_any_write(nodes):
    start_all(nodes, "multi_primary")
    sgp1, nyc3, fra1 = nodes
    with nyc3.daemon.frozen():
        for node in (sgp1, fra1):
            eventually(lambda: node.view_of("nyc3")["health"] == "unhealthy")
        for number in range(100):
            sgp1.daemon.put(f"shared-{number}")
        for node in (sgp1, fra1):
            eventually(lambda: node.view_of("nyc3")["tasks"] == 100)
            eventually(lambda: "target_unhealthy" in node.daemon.log())
    for node in (sgp1, fra1):
        eventually(lambda: node.view_of("nyc3")["caught_up"])
        eventually(lambda: "was unreachable for" in node.daemon.log())


@pytest.mark.parametrize("topology, reads_locally", [("multi_primary", True), ("leaderless", False)])
@pytest.mark.quick
def test_status_shows_the_round_trip_to_each_region(nodes, topology, reads_locally):
    sgp1, nyc3, _ = nodes
    with Relay(nyc3.node_port, round_trip=0.2) as link:
        for node in nodes:
            node.configure(topology, {each.region: each.node_port for each in nodes} | {"nyc3": link.port})
            node.start()
        wait_settled(nodes)

        def shows_the_distance():
            nyc3.request("PUT", "k", b"x")
            near, far = (sgp1.view_of(name).get("round_trip_ms", 0) for name in ("fra1", "nyc3"))
            return 0 < near < 200 <= far < 400

        eventually(shows_the_distance)
        assert sgp1.view_of("nyc3").get("reads_locally", False) == reads_locally
        assert "round trip to this node: " in sgp1.daemon.cli("status", expect=None).stdout


def test_all_nodes_report_a_region_whose_disk_is_not_mounted(nodes, tmp_path):
    start_all(nodes, "multi_primary")
    fra1 = nodes[2]
    fra1.daemon.put("k")
    eventually(lambda: [node.get("k") for node in nodes] == [b"x"] * 3)
    wait_settled(nodes)
    fra1.daemon.kill()
    (tmp_path / "fra1").rename(tmp_path / "unmounted")
    (tmp_path / "fra1").mkdir()
    # A node does not start without any of its stores.
    assert fra1.daemon.launch().wait_exit() != 0
    assert "another directory" in fra1.daemon.log()
    for node in nodes[:2]:
        eventually(lambda: node.view_of("fra1")["health"] == "unhealthy")
        assert node.daemon.request("GET", "/readyz")[0] == 200
    (tmp_path / "fra1").rmdir()  # fails unless the mount point is still empty
    (tmp_path / "unmounted").rename(tmp_path / "fra1")
    fra1.start()
    wait_settled(nodes)
    assert fra1.get("k") == b"x"


def roll_back(folder, snapshot):
    """Keeps the inodes, as a disk snapshot does, so that godwit cannot recognise a copy."""
    for path in list(folder.rglob("*")):
        if path.is_file() and not (snapshot / path.relative_to(folder)).exists():
            path.unlink()
    shutil.copytree(snapshot, folder, dirs_exist_ok=True)


def test_a_node_restored_to_before_its_first_write_reuses_no_write_id(nodes, tmp_path):
    def write_and_await_copies(key):
        restored.daemon.put(key)
        eventually(lambda: [node.get(key) for node in nodes] == [b"x"] * 3)

    start_all(nodes, "multi_primary")
    restored = nodes[0]
    folders = tmp_path / restored.region, restored.daemon.data_dir
    with restored.killed():
        for folder in folders:
            shutil.copytree(folder, folder.with_suffix(".snapshot"))
    wait_settled(nodes)
    write_and_await_copies("before")
    wait_settled(nodes)
    with restored.killed():
        for folder in folders:
            roll_back(folder, folder.with_suffix(".snapshot"))
    wait_settled(nodes)
    write_and_await_copies("after")
    assert restored.get("before") == b"x"


class RandomWriter:
    """Writes and deletes keys at one node: keys that all nodes share, and keys of its own."""

    def __init__(self, node):
        self.node, self.acknowledged = node, 0
        self.allowed = {}  # Own key -> the results that Node.get() may return in the end.

    def run(self, done):
        rng, number = random.Random(self.node.region), 0
        while not done.wait(rng.uniform(0, 0.01)):
            number += 1
            prefix = rng.choice([self.node.region, "shared"])
            key = f"{prefix}-{rng.randrange(20)}"
            body = None if rng.random() < 0.2 else f"{self.node.region} {number}".encode()
            status, _ = self.node.request("PUT" if body else "DELETE", key, body)
            self.acknowledged += status == 200
            if prefix != "shared" and status == 200:
                self.allowed[key] = {body or 404}
            elif key in self.allowed:
                self.allowed[key].add(body or 404)


@pytest.mark.slow
def test_regions_converge_and_keep_acknowledged_writes_despite_crashes_and_hangs(nodes):
    def wait_for_writes(writers, count):
        goals = [(writer, writer.acknowledged + count) for writer in writers]
        eventually(lambda: all(writer.acknowledged >= goal for writer, goal in goals))

    start_all(nodes, "multi_primary")
    rng, done = random.Random(7), threading.Event()
    writers = [RandomWriter(node) for node in nodes]
    with ThreadPoolExecutor(len(writers)) as pool:
        runs = [pool.submit(writer.run, done) for writer in writers]
        try:
            for turn in range(8):
                wait_for_writes(writers, rng.randrange(5, 15))
                victim = rng.choice(nodes)
                with victim.killed() if turn % 2 else victim.daemon.frozen():
                    wait_for_writes([writer for writer in writers if writer.node is not victim],
                                    rng.randrange(15, 60))
            wait_for_writes(writers, 30)
        finally:
            done.set()
    for run in runs:
        run.result()
    wait_settled(nodes)
    for key in (f"{prefix}-{number}" for prefix in (*REGIONS, "shared") for number in range(20)):
        eventually(lambda: len({node.get(key) for node in nodes}) == 1)
    for writer in writers:
        assert writer.allowed
        for key, allowed in writer.allowed.items():
            assert writer.node.get(key) in allowed, key


@pytest.mark.slow
def test_a_small_write_overtakes_a_large_object_whose_transfer_survives_a_crash(nodes):
    sgp1, nyc3, _ = nodes
    ports = {node.region: node.node_port for node in nodes}
    large = random.Random(7).randbytes(48 * MIB)
    with Relay(sgp1.node_port, bytes_per_second=MIB) as relay:
        sgp1.configure("multi_primary", ports)
        nyc3.configure("multi_primary", {**ports, "sgp1": relay.port})
        sgp1.start()
        nyc3.start()
        # During its initial sync, nyc3 would fetch the large object instead of returning 404.
        eventually(lambda: sum(store["health"] == "healthy" and store["state"] == "active"
                               for store in nyc3.daemon.status()["targets"]) == 2)
        sgp1.daemon.put("large", large)
        sgp1.daemon.put("small", b"1")
        eventually(lambda: nyc3.get("small") == b"1")
        assert nyc3.get("large") == 404

        relay.hang(after_bytes=32 * MIB - relay.delivered_bytes)
        relay.bytes_per_second = 30 * MIB
        eventually(lambda: relay.is_hanging)
        with nyc3.killed():
            relay.drop_connections()
            relay.resume()
        # Watch the store, because a read would stream the uncopied object through the relay again.
        eventually((nyc3.daemon.home / "nyc3" / "large").exists)
        assert nyc3.get("large") == large


@pytest.mark.slow
def test_a_quorum_read_returns_the_last_write_while_one_node_is_down(nodes):
    start_all(nodes, "leaderless")
    rng, acknowledged = random.Random(7), 0
    abandoned = set()  # Writes without a response, which may still land after a later write.
    for turn in range(6):
        victim = rng.choice(nodes)
        others = [node for node in nodes if node is not victim]
        with victim.killed() if turn % 2 else victim.daemon.frozen():
            for number in range(20):
                key, value = f"k{rng.randrange(4)}", f"{turn} {number}".encode()
                writer, reader = rng.choice(others), rng.choice(others)
                status, body = writer.request("PUT", key, value)
                # A write can fail until the writer has noticed which node is down.
                assert status in (200, 503, None), body
                if status is None:
                    abandoned.add((key, value))
                if status == 200:
                    acknowledged += 1
                    assert (key, reader.get(key)) in {(key, value), *abandoned}
    assert acknowledged > 60
