#!/usr/bin/env python3
"""A group with a primary and a real daemon in each region, as docs/primary-nodes.md sets it up.

primary_nodes.py PATH/TO/godwit [unittest arguments]
"""
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from daemon import GODWIT, Daemon, free_port

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.append(os.path.join(TESTS, "chaos"))
from etcd_server import Etcd  # noqa: E402

REGIONS = ("sgp1", "nyc3", "fra1")
GROUP = "/api/v1/groups/documents"


def configs_of_the_page():
    with open(os.path.join(TESTS, "..", "docs", "primary-nodes.md"), encoding="utf-8") as page:
        sgp1, nyc3 = re.findall(r"```toml\n(.*?)```", page.read(), re.DOTALL)
    fra1 = re.sub("nyc3|fra1", lambda found: "fra1" if found[0] == "nyc3" else "nyc3", nyc3)
    return dict(zip(REGIONS, (sgp1, nyc3, fra1)))


class Regions(unittest.TestCase):
    def begin(self, etcd=True, more=""):
        self.home = tempfile.mkdtemp(prefix="godwit-primary-nodes.")
        self.addCleanup(shutil.rmtree, self.home)
        self.etcd = Etcd(self.home) if etcd else None
        if etcd:
            self.addCleanup(self.etcd.kill)
        self.links, self.ports = ({region: free_port() for region in REGIONS} for _ in range(2))
        self.more, self.daemons = more, {}
        for region in reversed(REGIONS):
            self.start(region)
        self.wait_well()

    def start(self, region, edit=lambda text: text):
        text = configs_of_the_page()[region].replace("0.0.0.0:7071", f"127.0.0.1:{self.links[region]}")
        text = re.sub(r"(\w+)\.example\.com:7071", lambda found: f"127.0.0.1:{self.links[found[1]]}", text)
        text = re.sub("/srv/|/var/lib/", f"{self.home}/{region}-", text)
        text = re.sub("nodes_token_file.*", 'nodes_token = "secret"', text)
        text = re.sub("etcd = .*", f'etcd = ["{self.etcd.url}"]' if self.etcd else "", text)
        text += f'{self.more}failover_cooldown = "0s"\n[api]\nlisten = "127.0.0.1:{self.ports[region]}"\n'
        with open(os.path.join(self.home, f"{region}.toml"), "w", encoding="utf-8") as file:
            file.write(edit(text))
        daemon = self.daemons[region] = Daemon(self.home, self.ports[region], "-c", f"{region}.toml")
        self.addCleanup(lambda: (daemon.process.kill(), daemon.process.wait()))

    def end(self, region, how=signal.SIGKILL):
        self.daemons[region].process.send_signal(how)
        return self.daemons[region].process.wait(60)

    def ask(self, region, method, path, *more):
        try:
            return self.daemons[region].ask(method, GROUP + path, *more)
        except (OSError, http.client.HTTPException) as error:
            return None, repr(error).encode()

    def put(self, region, key, body=b"1"):
        return self.ask(region, "PUT", "/objects/" + key, body)[0]

    def get(self, region, key):
        status, body = self.ask(region, "GET", "/objects/" + key)
        return body if status == 200 else status

    def status(self, region):
        status, body = self.ask(region, "GET", "")
        return json.loads(body) if status == 200 else {}

    def godwit(self, region, *arguments):
        done = subprocess.run([GODWIT, *arguments, "-c", f"{region}.toml"], cwd=self.home, text=True, timeout=90,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return done.stdout

    def wait(self, condition):
        deadline = time.monotonic() + 90
        while not condition():
            if time.monotonic() > deadline:
                self.fail("\n".join(f"== {region}\n{each.log()}" for region, each in self.daemons.items()))
            time.sleep(0.02)

    def wait_well(self):
        def is_well():
            said = [self.status(region) for region in REGIONS]
            return len({each.get("primary") for each in said}) == 1 and all(
                each.get("primary_health") == "healthy" and not each["attention"]
                and all(target["caught_up"] for target in each["targets"]) for each in said)
        self.wait(is_well)


class WithAPrimary(Regions):
    def test_any_daemon_takes_any_call(self):
        self.begin(etcd=False)
        large = os.urandom(20 << 20)
        for key, body in (("empty", b""), ("large", large), ("streamed", iter([large[:5], large[5:]]))):
            self.assertEqual(self.put("nyc3", key, body), 200)
            self.assertTrue(self.get("fra1", key) == (large if body else b""), key)
        self.assertEqual(self.ask("fra1", "GET", "/objects/large", None, {"Range": "bytes=5-9"}), (206, large[5:10]))
        self.assertEqual(self.ask("nyc3", "HEAD", "/objects/large")[0], 200)
        self.assertEqual(self.ask("fra1", "DELETE", "/objects/large")[0], 200)
        self.assertEqual(self.get("nyc3", "large?preference=nearest"), 404)
        listed = json.loads(self.ask("nyc3", "GET", "/objects")[1])["objects"]
        self.assertEqual([each["key"] for each in listed], ["empty", "streamed"])
        with ThreadPoolExecutor(6) as pool:
            answers = sorted(pool.map(lambda region: self.put(region, "lock?expected=absent"), REGIONS * 2))
        self.assertEqual((answers.count(200), len(set(answers))), (1, 2), answers)
        self.wait_well()
        self.assertEqual(self.ask("nyc3", "POST", "/targets/nyc3/pause")[0] // 100, 2)
        self.assertEqual(self.get("fra1", "lock?from=nyc3"), 409, "the store that is named answers, not the primary")

    def test_a_killed_and_a_frozen_primary_are_replaced_and_follow_again(self):
        self.begin()
        for how in (signal.SIGKILL, signal.SIGSTOP):
            self.assertEqual(self.put("nyc3", "before", how.name), 200)
            self.daemons["sgp1"].process.send_signal(how)
            self.wait(lambda: self.put("nyc3", "after", how.name) == 200)
            self.assertEqual(self.get("fra1", "before"), how.name.encode())
            self.start("sgp1") if how == signal.SIGKILL else self.daemons["sgp1"].process.send_signal(signal.SIGCONT)
            self.wait(lambda: self.status("sgp1"))
            self.assertEqual(self.get("sgp1", "after"), how.name.encode())
            self.wait_well()
            self.wait(lambda: "-> sgp1 done" in self.godwit("fra1", "failback", "--yes"))
            self.wait_well()

    def test_no_write_fails_while_the_primary_stops(self):
        self.begin(more='failover_check_timeout = "5s"\n')
        answers, is_over = [], threading.Event()

        def write(region):
            while not is_over.is_set():
                answers.append(self.ask(region, "PUT", f"/objects/{region}-{len(answers)}", b"1"))
        with ThreadPoolExecutor(4) as pool:
            pool.map(write, REGIONS[1:] * 2)
            try:
                self.wait(lambda: len(answers) > 100)
                self.assertEqual(self.end("sgp1", signal.SIGTERM), 0)
                enough = len(answers) + 100
                self.wait(lambda: len(answers) > enough)
            finally:
                is_over.set()
        self.assertEqual([each for each in answers if each[0] != 200], [])
        self.assertNotIn("failover_triggered", self.daemons["nyc3"].log())

    def test_a_switchover_waits_for_a_large_upload_and_a_failover_does_not(self):
        self.begin(etcd=False)
        for move, primary in (("switchover", "sgp1"), ("failover", "fra1")):
            goes_on, has_ended = threading.Event(), threading.Event()

            def body():
                yield bytes(40 << 20)
                goes_on.wait(25)
                has_ended.set()
            with ThreadPoolExecutor(2) as pool:
                upload = pool.submit(self.put, "nyc3", "large-" + move, body())
                self.wait(lambda: "large-" + move in self.godwit(primary, "failover", "--json"))
                moved = pool.submit(self.godwit, "nyc3", move, *{"sgp1", "fra1"} - {primary}, "--yes")
                time.sleep(1)
                if move == "failover":
                    moved.result()
                self.assertEqual(self.put("nyc3", "small"), 200)
                self.assertFalse(has_ended.is_set())
                goes_on.set()
                self.assertIn(" done", moved.result())
                self.assertEqual(upload.result() == 200, move == "switchover")

    def test_while_etcd_is_away_the_primary_goes_on_and_nobody_takes_over(self):
        self.begin()
        self.etcd.kill()
        time.sleep(4)  # longer than a lease
        self.assertEqual(self.put("nyc3", "k"), 200)
        self.wait(lambda: "etcd fails" in self.godwit("sgp1", "status"))
        self.wait(lambda: b'godwit_etcd_failing{group="documents"} 1' in self.daemons["sgp1"].ask("GET", "/metrics")[1])
        self.end("sgp1")
        self.wait(lambda: "no other store takes over" in self.godwit("nyc3", "status"))
        self.assertEqual(self.put("nyc3", "k"), 503)
        self.etcd.start()
        self.wait(lambda: self.put("nyc3", "k") == 200)

    def test_without_etcd_an_operator_moves_it_and_what_two_primaries_took_stays(self):
        self.begin(etcd=False)
        self.end("sgp1")
        self.wait(lambda: "the group has no etcd" in self.godwit("nyc3", "status"))
        self.wait(lambda: "sgp1 -> fra1 done" in self.godwit("nyc3", "failover", "fra1", "--yes"))
        self.assertEqual(self.put("nyc3", "k", b"second"), 200)
        for region in REGIONS[1:]:
            self.end(region)
        self.start("sgp1")
        self.wait(lambda: self.put("sgp1", "k?mode=async", b"first") == 200)
        for region in REGIONS[1:]:
            self.start(region)
        self.wait_well()
        self.assertEqual((self.status("sgp1")["primary"], self.get("nyc3", "k")), ("fra1", b"first"))
        self.assertRegex(self.godwit("fra1", "review"), r"conflict/\S+/k ")
        self.wait(lambda: any("conflict_detected" in each.log() for each in self.daemons.values()))

    def test_a_node_with_other_settings_is_refused_with_both_values(self):
        self.begin(etcd=False)
        self.end("fra1")
        self.start("fra1", lambda text: text.replace("semi_sync", "async"))
        self.wait(lambda: b"mode is 'async' here, and 'semi_sync' there" in self.ask("fra1", "PUT", "/objects/k", b"1")[1])
        self.assertEqual(self.put("nyc3", "k"), 200)

    def test_a_node_that_the_others_do_not_name_is_refused(self):
        self.begin(etcd=False)
        for region in REGIONS[:2]:
            self.end(region)
            self.start(region, lambda text: re.sub(r'.*name = "fra1".*\n', "", text))
        self.wait(lambda: "does not name 'fra1'" in self.godwit("fra1", "status"))
        self.wait(lambda: self.put("nyc3", "k") == 200)
        self.assertEqual(self.put("fra1", "k"), 503)

    def test_a_drill_at_any_daemon_tries_every_store(self):
        self.begin(etcd=False)
        for region in REGIONS[:2]:
            self.assertEqual(self.godwit(region, "drill").count(" proven\n"), 3)
        self.godwit("fra1", "targets", "pause", "fra1")
        self.wait(lambda: "fra1: paused by an operator" in self.godwit("sgp1", "drill"))


if __name__ == "__main__":
    unittest.main()
