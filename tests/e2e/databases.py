#!/usr/bin/env python3
"""A daemon whose group has its objects in PostgreSQL, in Redis and in a directory.

tests/support/with_databases.sh databases.py PATH/TO/godwit [unittest arguments]
"""
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

from daemon import GODWIT, Daemon, free_port
from gateway_lab import ALL_RIGHTS, KEY, MIB, SECRET, client_of, etag_of, noise

CONFIG = """[node]
data_dir = "data"
[api]
listen = "127.0.0.1:{port}"
[stores.postgres]
url = "{postgres}/{prefix}/"
[stores.redis]
url = "{redis}/{prefix}/"
[stores.directory]
url = "{home}/objects"
[groups.g]
topology = "multi_primary"
replicas = [{{ store = "postgres" }}, {{ store = "redis" }}, {{ store = "directory" }}]
mode = "sync"
[s3]
listen = "127.0.0.1:{s3_port}"
[s3.buckets.bucket]
group = "g"
[s3.keys.{key}]
secret_key = "{secret}"
{rights}"""


class Databases(unittest.TestCase):
    def setUp(self):
        self.home = tempfile.mkdtemp(prefix="godwit-databases.")
        self.addCleanup(shutil.rmtree, self.home)
        os.mkdir(self.home + "/objects")
        port, s3_port = free_port(), free_port()
        self.s3 = client_of(f"http://127.0.0.1:{s3_port}")
        self.addCleanup(self.s3.close)
        with open(os.open(self.home + "/godwit.toml", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8") as file:
            file.write(CONFIG.format(home=self.home, port=port, s3_port=s3_port, key=KEY, secret=SECRET,
                                     rights=ALL_RIGHTS, prefix=os.path.basename(self.home),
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

    def test_an_upload_in_parts_has_its_etag_in_every_store(self):
        at, parts = {"Bucket": "bucket", "Key": "parts"}, [noise(5 * MIB), b"rest"]
        at["UploadId"] = self.s3.create_multipart_upload(**at)["UploadId"]
        done = [{"PartNumber": number, "ETag": self.s3.upload_part(**at, PartNumber=number, Body=body)["ETag"]}
                for number, body in enumerate(parts, 1)]
        etag = self.s3.complete_multipart_upload(**at, MultipartUpload={"Parts": done})["ETag"]
        self.assertEqual(etag, etag_of(*parts, whole=False))
        for store in ("postgres", "redis", "directory"):
            self.assertTrue(self.get("parts", store) == (200, b"".join(parts)), store)
            listed = json.loads(self.daemon.ask("GET", f"/api/v1/groups/g/objects?from={store}")[1])["objects"]
            self.assertEqual({each["key"]: each["etag"] for each in listed}["parts"], etag.strip('"'), store)

    def test_a_prefix_that_is_no_folder_is_refused(self):
        with open(self.home + "/godwit.toml", "r+", encoding="utf-8") as file:
            text = file.read().replace('/"\n', '"\n')
            file.seek(0)
            file.truncate(file.write(text))
        checked = subprocess.run([GODWIT, "config", "check"], cwd=self.home, capture_output=True, text=True, check=False)
        self.assertIn("end it with '/'", checked.stderr)


if __name__ == "__main__":
    unittest.main()
