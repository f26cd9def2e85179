#!/usr/bin/env python3
"""A real daemon in each of three regions, which follow one another: writes everywhere, kill -9, a node that hangs.

nodes.py PATH/TO/godwit [unittest arguments]
"""
import json
import os
import random
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import unittest

from daemon import GODWIT, Daemon, free_port

RELAY = os.path.join(os.path.dirname(GODWIT), "tests", "support", "relay")
MIB = 1 << 20
REGIONS = ("sgp1", "nyc3", "fra1")
CONFIG = """[node]
region = "{region}"
data_dir = "data-{region}"
[api]
listen = "127.0.0.1:{api}"
[stores.{region}]
url = "file://{home}/{region}"
[groups.g]
topology = "{topology}"
replicas = [{replicas}]
nodes_listen = "127.0.0.1:{link}"
nodes_token = "secret"
late_write_window = "2s"
health_check_interval_seconds = 1
"""


class Node:
    """A region's daemon, and what its clients were answered."""

    def __init__(self, home, region, links, topology, ways=None):
        """`links`: the port of each node. `ways`: those by which this one reaches others."""
        self.home, self.region, self.api = home, region, free_port()
        ways = {**links, **(ways or {})}
        replicas = ", ".join('{ store = "%s" }' % each if each == region else
                             '{ name = "%s", node = "http://127.0.0.1:%d" }' % (each, ways[each])
                             for each in REGIONS)
        self.config = os.path.join(home, region + ".toml")
        with open(self.config, "w", encoding="utf-8") as file:
            file.write(CONFIG.format(region=region, home=home, api=self.api, link=links[region],
                                     replicas=replicas, topology=topology))
        self.written = {}  # by key of this region alone: the last value that was acknowledged
        self.unanswered = {}   # the same of values that were not answered
        self.daemon = None

    def start(self):
        self.daemon = Daemon(self.home, self.api, "-c", self.config)
        deadline = time.monotonic() + 30
        while self.ask("GET", "/api/v1/groups")[0] != 200:
            assert time.monotonic() < deadline, self.daemon.log()
            time.sleep(0.05)

    def ask(self, method, path, body=None):
        try:
            return self.daemon.ask(method, path, body, patience=10)
        except OSError:
            return None, b""

    def get(self, key):
        status, body = self.ask("GET", f"/api/v1/groups/g/objects/{key}")
        return body if status == 200 else status

    def change(self, key, value):
        """None: removes it."""
        method = "DELETE" if value is None else "PUT"
        status, _ = self.ask(method, f"/api/v1/groups/g/objects/{key}", value)
        if not key.startswith(self.region):
            return
        if status == 200:
            self.written[key], self.unanswered[key] = value, set()
        else:
            self.unanswered.setdefault(key, set()).add(value)

    def has_all(self):
        status, body = self.ask("GET", "/api/v1/groups")
        group = json.loads(body)["groups"][0] if status == 200 else {}
        return all(target["caught_up"] for target in group.get("targets", [{"caught_up": False}]))


class Nodes(unittest.TestCase):
    def start(self, topology):
        self.home = tempfile.mkdtemp(prefix="godwit-nodes.")
        self.addCleanup(shutil.rmtree, self.home)
        links = {region: free_port() for region in REGIONS}
        self.nodes = [Node(self.home, region, links, topology) for region in REGIONS]
        for node in self.nodes:
            node.start()
            self.addCleanup(lambda node=node: (node.daemon.process.kill(), node.daemon.process.wait()))

    def start_two(self, *relay_options):
        """The second one reaches the first one by a relay, which is given back."""
        self.home = tempfile.mkdtemp(prefix="godwit-nodes.")
        self.addCleanup(shutil.rmtree, self.home)
        links = {region: free_port() for region in REGIONS}
        relay = subprocess.Popen([RELAY, "--to", f"127.0.0.1:{links['sgp1']}", *relay_options], text=True,
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(relay.kill)
        way = {"sgp1": int(relay.stdout.readline())}
        self.nodes = [Node(self.home, "sgp1", links, "multi_primary"),
                      Node(self.home, "nyc3", links, "multi_primary", way)]
        for node in self.nodes:
            node.start()
            self.addCleanup(lambda node=node: (node.daemon.process.kill(), node.daemon.process.wait()))
        return relay

    def soon(self, look, what):
        deadline = time.monotonic() + 60
        while not look():
            self.assertLess(time.monotonic(), deadline, what())
            time.sleep(0.05)

    def view(self, node):
        """What a daemon says of each region."""
        status, body = node.ask("GET", "/api/v1/groups/g")
        self.assertEqual(status, 200, body)
        return {target["name"]: target for target in json.loads(body)["targets"]}

    def test_a_region_that_hangs_is_reported_by_all_others_within_ten_seconds_though_nobody_writes(self):
        self.start("multi_primary")
        self.soon(lambda: all(node.has_all() for node in self.nodes), self.nodes[0].daemon.log)
        away, others = self.nodes[1], (self.nodes[0], self.nodes[2])
        away.daemon.process.send_signal(signal.SIGSTOP)
        began = time.monotonic()
        for node in others:
            self.soon(lambda node=node: self.view(node)["nyc3"]["health"] == "unhealthy", others[0].daemon.log)
        self.assertLess(time.monotonic() - began, 10)
        for number in range(100):
            others[0].change(f"shared-{number}", "1")
        for node in others:
            self.soon(lambda node=node: self.view(node)["nyc3"]["tasks"] == 100, others[1].daemon.log)
            self.soon(lambda node=node: "target_unhealthy" in node.daemon.log(), others[0].daemon.log)
        away.daemon.process.send_signal(signal.SIGCONT)
        for node in others:
            self.soon(lambda node=node: self.view(node)["nyc3"]["caught_up"], others[0].daemon.log)
            self.soon(lambda node=node: "it was away for" in node.daemon.log(), others[0].daemon.log)

    def test_all_say_the_same_of_a_region_whose_disk_is_not_mounted(self):
        self.start("multi_primary")
        lost = self.nodes[2]
        self.soon(lambda: all(node.has_all() for node in self.nodes), self.nodes[0].daemon.log)
        lost.change("shared-1", "1")
        self.soon(lambda: all(node.has_all() for node in self.nodes), self.nodes[0].daemon.log)
        lost.daemon.process.kill()
        lost.daemon.process.wait()
        os.rename(os.path.join(self.home, "fra1"), os.path.join(self.home, "disk"))
        os.mkdir(os.path.join(self.home, "fra1"))
        lost.start()
        for node in self.nodes:
            self.soon(lambda node=node: "another directory" in self.view(node)["fra1"].get("last_error", ""),
                      self.nodes[0].daemon.log)
            self.assertEqual(self.view(node)["fra1"]["health"], "unhealthy")
        self.assertEqual([node.ask("GET", "/readyz")[0] for node in self.nodes], [200, 200, 503])
        self.soon(lambda: "another directory" in lost.daemon.log(), lost.daemon.log)
        status, _ = self.nodes[0].ask("POST", "/api/v1/groups/g/targets/fra1/pause")
        self.assertEqual(status, 404, "its own daemon pauses it")

    def write(self, node, until, chance):
        number = 0
        while time.monotonic() < until:
            number += 1
            key = f"{chance.choice([node.region, 'shared'])}-{chance.randrange(20)}"
            node.change(key, None if chance.random() < 0.2 else f"{node.region} {number}".encode())
            time.sleep(chance.uniform(0, 0.01))

    def test_all_regions_agree_and_have_what_was_acknowledged_whatever_happens_to_the_nodes(self):
        self.start("multi_primary")
        chance, until = random.Random(7), time.monotonic() + 15
        writers = [threading.Thread(target=self.write, args=(node, until, random.Random(node.region)))
                   for node in self.nodes]
        for writer in writers:
            writer.start()
        while time.monotonic() < until - 3:
            node = chance.choice(self.nodes)
            if chance.random() < 0.5:
                node.daemon.process.send_signal(signal.SIGSTOP)  # as where the way to it is cut
                time.sleep(chance.uniform(0.5, 2))
                node.daemon.process.send_signal(signal.SIGCONT)
            else:
                node.daemon.process.kill()
                node.daemon.process.wait()
                time.sleep(chance.uniform(0, 1))
                node.start()
            time.sleep(chance.uniform(0, 0.5))
        for writer in writers:
            writer.join()
        self.soon(lambda: all(node.has_all() for node in self.nodes),
                  lambda: [node.ask("GET", "/api/v1/groups") for node in self.nodes])
        keys = [f"{prefix}-{number}" for prefix in (*REGIONS, "shared") for number in range(20)]
        for key in keys:
            shown = [node.get(key) for node in self.nodes]
            self.assertEqual(len(set(shown)), 1, (key, shown))
        for node in self.nodes:
            self.assertTrue(node.written)
            for key, value in node.written.items():
                fitting = {404 if each is None else each for each in {value, *node.unanswered.get(key, ())}}
                self.assertIn(node.get(key), fitting, key)

    def test_small_writes_overtake_a_large_object_of_which_no_part_is_sent_twice(self):
        relay = self.start_two("--rate-mbit", "250")
        sgp1, nyc3 = self.nodes
        large = random.Random(7).randbytes(160 * MIB)
        sgp1.change("large", large)
        begun = time.monotonic()
        sgp1.change("small", b"1")
        self.soon(lambda: nyc3.get("small") == b"1", lambda: nyc3.get("small"))
        self.assertEqual(nyc3.get("large"), 404)
        time.sleep(max(0, begun + 3.5 - time.monotonic()))
        nyc3.daemon.process.kill()
        nyc3.daemon.process.wait()
        nyc3.start()
        self.soon(lambda: nyc3.get("large") == large, nyc3.daemon.log)
        moved = int(relay.communicate()[0])
        self.assertLess(moved, 240 * MIB)  # parts that were under way came twice

    def test_a_quorum_read_shows_the_last_write_of_any_region_while_one_node_is_away(self):
        self.start("leaderless")
        chance, answered, given_up = random.Random(7), 0, set()
        for turn in range(6):
            away = chance.choice(self.nodes)
            is_killed = chance.random() < 0.5
            if is_killed:
                away.daemon.process.kill()
                away.daemon.process.wait()
            else:
                away.daemon.process.send_signal(signal.SIGSTOP)
            others = [node for node in self.nodes if node is not away]
            for number in range(20):
                key, value = f"k{chance.randrange(4)}", f"{turn} {number}"
                writer, reader = chance.choice(others), chance.choice(others)
                status, body = writer.ask("PUT", f"/api/v1/groups/g/objects/{key}", value.encode())
                if status != 200:  # the one that is away was not known to be so yet
                    self.assertIn(status, (None, 503), body)
                    if status is None:  # the daemon goes on with it, and it may land after a later write
                        given_up.add((key, value.encode()))
                    continue
                answered += 1
                self.assertIn((key, reader.get(key)), {(key, value.encode()), *given_up})
            if is_killed:
                away.start()
            else:
                away.daemon.process.send_signal(signal.SIGCONT)
        self.assertGreater(answered, 60)


if __name__ == "__main__":
    unittest.main()
