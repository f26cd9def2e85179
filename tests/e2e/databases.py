#!/usr/bin/env python3
"""A daemon whose group has its objects in PostgreSQL, in Redis and in a directory.

tests/databases/with_databases.sh databases.py PATH/TO/godwit [unittest arguments]
"""
import json
import os
import shutil
import tempfile
import time
import unittest

from daemon import Daemon, free_port

CONFIG = """[node]
data_dir = "data"
[api]
listen = "127.0.0.1:{port}"
[stores.postgres]
url = "{postgres}/objects/"
[stores.redis]
url = "{redis}/objects/"
[stores.directory]
url = "{home}/objects"
[groups.g]
topology = "multi_primary"
replicas = [{{ store = "postgres" }}, {{ store = "redis" }}, {{ store = "directory" }}]
"""


class Databases(unittest.TestCase):
    def setUp(self):
        self.home = tempfile.mkdtemp(prefix="godwit-databases.")
        self.addCleanup(shutil.rmtree, self.home)
        os.mkdir(self.home + "/objects")
        port = free_port()
        with open(self.home + "/godwit.toml", "w", encoding="utf-8") as file:
            file.write(CONFIG.format(home=self.home, port=port,
                                     postgres=os.environ["GODWIT_TEST_POSTGRES"],
                                     redis=os.environ["GODWIT_TEST_REDIS"]))
        self.daemon = Daemon(self.home, port, "-c", self.home + "/godwit.toml")
        self.addCleanup(lambda: (self.daemon.process.kill(), self.daemon.process.wait()))
        self.soon(lambda: self.put("ready", b"") == 200)

    def soon(self, look):
        deadline = time.monotonic() + 30
        while not look():
            self.assertLess(time.monotonic(), deadline, self.daemon.log())
            time.sleep(0.05)

    def put(self, key, body):
        try:
            return self.daemon.ask("PUT", f"/api/v1/groups/g/objects/{key}?mode=sync", body)[0]
        except OSError:
            return None

    def get(self, key, store):
        return self.daemon.ask("GET", f"/api/v1/groups/g/objects/{key}?from={store}")

    def test_every_store_has_what_was_acknowledged_by_all(self):
        body = bytes(range(256)) * 40
        for key in ("reports/a.bin", "gr%C3%BCn.txt", "empty"):
            sent = b"" if key == "empty" else body
            self.assertEqual(self.put(key, sent), 200, self.daemon.log())
            for store in ("postgres", "redis", "directory"):
                self.assertEqual(self.get(key, store), (200, sent), (key, store))
        status, _ = self.daemon.ask("DELETE", "/api/v1/groups/g/objects/empty?mode=sync")
        self.assertEqual(status, 200)
        for store in ("postgres", "redis", "directory"):
            self.assertEqual(self.get("empty", store)[0], 404, store)
        status, answer = self.daemon.ask("GET", "/api/v1/groups")
        self.assertEqual(status, 200)
        for target in json.loads(answer)["groups"][0]["targets"]:
            self.assertEqual(target["health"], "healthy", target)


if __name__ == "__main__":
    unittest.main()
