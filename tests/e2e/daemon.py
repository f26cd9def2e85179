#!/usr/bin/env python3
"""The real daemon over directories and, where there are, two real S3 regions: writes, kill -9, stops.

daemon.py PATH/TO/godwit [unittest arguments]. Those on S3 run where tests/support/with_rgw.sh has set
GODWIT_TEST_S3_A and _B.
"""
import datetime
import http.client
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "support"))
from ports import free_port  # noqa: E402

GODWIT = os.path.abspath(sys.argv.pop(1))
GROUP = "/api/v1/groups/g"


class Daemon:
    """One run of `godwit run`."""

    def __init__(self, home, port, *arguments, env=None, under=()):
        self.port, self.token, self.tls = port, None, None
        self.log_path = os.path.join(home, f"log.{time.monotonic_ns()}")
        with open(self.log_path, "wb") as log:
            self.process = subprocess.Popen([*under, GODWIT, "run", *arguments], stderr=log, cwd=home,
                                            env=env or dict(os.environ, HOME=home))

    def log(self):
        with open(self.log_path, encoding="utf-8") as log:
            return log.read()

    def ask(self, method, path, body=None, headers=None, patience=30):
        """Status and body."""
        if self.tls:
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=patience,
                                                     context=self.tls)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=patience)
        try:
            fields = dict(headers or {})
            if self.token:
                fields["Authorization"] = f"Bearer {self.token}"
            connection.request(method, path, body, fields)
            answer = connection.getresponse()
            return answer.status, answer.read()
        finally:
            connection.close()

    def get(self, path):
        status, body = self.ask("GET", path)
        assert status == 200, (path, status, body)
        return json.loads(body)

    def wait_ready(self):
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            assert self.process.poll() is None, self.log()
            try:
                if self.ask("GET", "/readyz")[0] == 200:
                    return self
            except OSError:
                pass
            time.sleep(0.02)
        raise AssertionError("not ready: " + self.log())

    def stop(self, how=signal.SIGTERM):
        self.process.send_signal(how)
        return self.process.wait(timeout=60)


class EndToEnd(unittest.TestCase):
    def setUp(self):
        self.home = tempfile.mkdtemp(prefix="godwit-daemon.")
        self.addCleanup(shutil.rmtree, self.home, ignore_errors=True)
        self.port = free_port()

    def path(self, *names):
        return os.path.join(self.home, *names)

    def take_away(self, store):
        """In one step, for the daemon may be writing there."""
        os.rename(self.path(store), self.path(store + " that was"))

    def spoil(self, store):
        self.take_away(store)
        with open(self.path(store), "w", encoding="utf-8"):
            pass

    def config(self, api="", group="", node="", topology=None):
        text = f'[node]\ndata_dir = "{self.path("data")}"\ndrain = "20s"\n{node}'
        text += f'[api]\nlisten = "127.0.0.1:{self.port}"\n{api}'
        for name in "abc":
            text += f'[stores.{name}]\nurl = "file://{self.path(name)}"\n'
        if topology:
            text += f'[groups.g]\ntopology = "{topology}"\n{group}'
            text += 'replicas = [{ store = "a" }, { store = "b" }, { store = "c" }]\n'
        else:
            text += f'[groups.g]\nprimary = "a"\n{group}'
            text += 'targets = [{ store = "b" }, { store = "c" }]\n'
        with open(self.path("godwit.toml"), "w", encoding="utf-8") as file:
            file.write(text)

    def start(self, *arguments, env=None, under=()):
        daemon = Daemon(self.home, self.port, *arguments, env=env, under=under)
        self.addCleanup(self.end, daemon)
        return daemon

    @staticmethod
    def end(daemon):
        if daemon.process.poll() is None:
            daemon.process.kill()
            daemon.process.wait()

    def wait_settled(self, daemon, group=GROUP):
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            status = daemon.get(group)
            if all(target["caught_up"] for target in status["targets"]):
                return
            time.sleep(0.05)
        self.fail(f"not settled: {status}\n{daemon.log()}")

    def end_under_load(self, end, may_be):
        """One run of the daemon, ended by that signal; `may_be`: see Load.add_to."""
        daemon = self.start().wait_ready()
        load = Load(daemon)
        time.sleep(0.7)
        daemon.process.send_signal(end)
        daemon.process.wait()
        load.join()
        self.assertTrue(load.acknowledged)
        load.add_to(may_be)

    def read(self, *names):
        with open(self.path(*names), "rb") as file:
            return file.read()

    def godwit(self, *arguments, expect=0):
        """`expect`: the exit code, or those of which any will do."""
        run = subprocess.run([GODWIT, *arguments], capture_output=True, text=True, timeout=60,
                             cwd=self.home, env=dict(os.environ, HOME=self.home))
        codes = expect if isinstance(expect, tuple) else (expect,)
        self.assertIn(run.returncode, codes, f"{arguments}\n{run.stdout}\n{run.stderr}")
        return run

    def make_certificate(self, name, *kind):
        """NAME.pem, and its key NAME.key."""
        kind = kind or ("ec", "-pkeyopt", "ec_paramgen_curve:P-256")
        subprocess.run(["openssl", "req", "-x509", "-newkey", *kind, "-nodes", "-keyout",
                        f"{name}.key", "-out", f"{name}.pem", "-subj", "/CN=x",
                        "-addext", "subjectAltName=IP:127.0.0.1"],
                       check=True, capture_output=True, cwd=self.home)


class Load:
    """Threads that put one object after the other, and remember what they were answered."""

    def __init__(self, daemon, threads=4, patience=30):
        self.daemon, self.going, self.patience = daemon, True, patience
        self.acknowledged = {}  # by key: the last body
        self.maybe = {}         # bodies since then of which nobody knows what became
        self.refused = []       # what was said of those
        self.threads = [threading.Thread(target=self.run, args=(i,)) for i in range(threads)]
        for thread in self.threads:
            thread.start()

    def run(self, number):
        for i in range(1_000_000):
            key, body = f"load/{number}-{i % 50}", f"{number} {i} {time.time()} ".encode() * 50
            try:
                status, answer = self.daemon.ask("PUT", f"{GROUP}/objects/{key}", body,
                                                 patience=self.patience)
            except (OSError, http.client.HTTPException):
                self.maybe.setdefault(key, []).append(body)
                return
            if status == 200:
                self.acknowledged[key], self.maybe[key] = body, []
            else:
                self.maybe.setdefault(key, []).append(body)
                self.refused.append(answer)
            if not self.going:
                return

    def join(self):
        self.going = False
        for thread in self.threads:
            thread.join()

    def add_to(self, may_be):
        """By key, every body that it may have after this load and those before it."""
        for key, body in self.acknowledged.items():
            may_be[key] = [body]
        for key, bodies in self.maybe.items():
            if key in may_be:
                may_be[key] += bodies


class Writes(EndToEnd):
    def test_what_is_written_arrives_and_is_read_from_where_it_was_asked(self):
        self.config()
        daemon = self.start().wait_ready()
        status, body = daemon.ask("PUT", GROUP + "/objects/x/y?mode=sync", b"hello")
        self.assertEqual(status, 200, body)
        for name in "abc":
            self.assertEqual(self.read(name, "x", "y"), b"hello")
        self.assertEqual(daemon.ask("GET", GROUP + "/objects/x/y?preference=secondary")[1], b"hello")
        self.assertEqual(daemon.stop(), 0, daemon.log())
        self.assertIn("every target has everything", daemon.log())

    def test_kill_9_under_load_loses_nothing_that_was_acknowledged(self):
        self.config(group='late_write_window = "2s"\n')
        may_be = {}
        for _ in range(3):
            self.end_under_load(signal.SIGKILL, may_be)
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        for key, bodies in may_be.items():
            there = self.read("a", key)
            self.assertIn(there, bodies, key)
            self.assertEqual(self.read("b", key), there, key)
            self.assertEqual(self.read("c", key), there, key)
        for target in "bc":
            status, body = daemon.ask("POST", GROUP + "/jobs", json.dumps(
                {"kind": "verify", "target": target, "level": "content"}))
            self.assertEqual(status, 202, body)
            job = json.loads(body)["id"]
            while daemon.get(f"/api/v1/jobs/{job}")["state"] == "running":
                time.sleep(0.02)
            self.assertTrue(daemon.get(f"/api/v1/jobs/{job}")["all_well"])

    def test_writes_wait_and_do_not_fail_while_a_lost_primary_is_replaced(self):
        self.config(group='mode = "semi_sync"\n')
        daemon = self.start().wait_ready()
        load = Load(daemon)
        time.sleep(0.7)
        self.take_away("a")
        deadline = time.monotonic() + 20
        while daemon.get(GROUP)["primary"] == "a" and time.monotonic() < deadline:
            time.sleep(0.1)
        time.sleep(0.5)
        load.join()
        # One that was under way at that moment may lack its acknowledgement, or nobody knows.
        self.assertEqual([x for x in load.refused if b'"outcome":"not_applied"' in x], [])
        self.assertLessEqual(len(load.refused), len(load.threads))
        primary = daemon.get(GROUP)["primary"]
        self.assertNotEqual(primary, "a")
        for key, body in load.acknowledged.items():
            self.assertIn(self.read(primary, key), [body, *load.maybe[key]], key)

    def test_a_stop_under_load_delivers_what_was_acknowledged(self):
        self.config()
        daemon = self.start().wait_ready()
        load = Load(daemon)
        time.sleep(0.7)
        self.assertEqual(daemon.stop(), 0, daemon.log())
        load.join()
        self.assertTrue(load.acknowledged)
        for key, body in load.acknowledged.items():
            for name in "abc":
                self.assertIn(self.read(name, key), [body, *load.maybe[key]], key)
        self.assertNotIn("not delivered yet", daemon.log())

    def test_a_stop_says_what_is_left_and_a_resume_after_the_next_start_delivers_it(self):
        self.config()
        daemon = self.start().wait_ready()
        self.assertEqual(daemon.ask("POST", GROUP + "/targets/b/pause")[0], 204)
        for i in range(5):
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/{i}", b"x")[0], 200)
        self.assertEqual(daemon.stop(signal.SIGINT), 0)
        self.assertIn("not delivered yet; goes on at the next start group=g target=b tasks=5",
                      daemon.log())
        daemon = self.start().wait_ready()
        self.assertEqual(daemon.get(GROUP)["targets"][0]["state"], "paused")
        self.assertEqual(daemon.ask("POST", GROUP + "/targets/b/resume")[0], 204)
        self.wait_settled(daemon)
        self.assertEqual(self.read("b", "4"), b"x")


    def test_a_stop_does_not_wait_for_calls_that_wait_for_a_store(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            port = silent.getsockname()[1]
            self.config()
            with open(self.path("godwit.toml"), "r+", encoding="utf-8") as file:
                text = file.read().replace('drain = "20s"', 'drain = "1s"')
                text = text.replace(f"file://{self.path('b')}",
                                    f"s3://bucket?endpoint=http://127.0.0.1:{port}")
                text = text.replace("[stores.c]", 'access_key = "k"\nsecret_key = "s"\n[stores.c]')
                file.seek(0)
                file.truncate()
                file.write(text)
            daemon = self.start().wait_ready()
            answers = []
            writer = threading.Thread(target=lambda: answers.append(
                daemon.ask("PUT", GROUP + "/objects/k?mode=sync&timeout=50s", b"x")))
            writer.start()
            time.sleep(0.5)
            began = time.monotonic()
            self.assertEqual(daemon.stop(), 0, daemon.log())
            self.assertLess(time.monotonic() - began, 12)
            writer.join()
            self.assertIn("not delivered yet", daemon.log())
            error = json.loads(answers[0][1])["error"]
            self.assertEqual(error["outcome"], "applied", answers)


class Callers(EndToEnd):
    def refused(self, answer, status, code):
        self.assertEqual(answer[0], status, answer)
        error = json.loads(answer[1])
        self.assertEqual(error["error"]["code"], code)
        self.assertTrue(error["request_id"])

    def test_wrong_callers_get_the_right_status_and_one_shape(self):
        with open(self.path("token"), "w", encoding="utf-8") as file:
            file.write("act\n")
        os.chmod(self.path("token"), 0o600)
        self.config(api=f'operate_token_file = "{self.path("token")}"\nread_token = "look"\n')
        daemon = self.start().wait_ready()
        self.refused(daemon.ask("GET", GROUP), 401, "permission_denied")
        daemon.token = "wrong"
        self.refused(daemon.ask("GET", GROUP), 401, "permission_denied")
        daemon.token = "look"
        self.assertEqual(daemon.ask("GET", GROUP)[0], 200)
        self.refused(daemon.ask("PUT", GROUP + "/objects/k", b"x"), 403, "permission_denied")
        daemon.token = "act"
        self.assertEqual(daemon.ask("PUT", GROUP + "/objects/k", b"x")[0], 200)
        self.refused(daemon.ask("POST", GROUP + "/switchover", b"{"), 400, "invalid_argument")
        self.refused(daemon.ask("POST", GROUP + "/jobs", b"{}"), 400, "invalid_argument")
        self.refused(daemon.ask("GET", "/api/v1/groups/nobody"), 404, "not_found")
        self.refused(daemon.ask("GET", GROUP + "/review?store=x"), 404, "not_found")
        self.refused(daemon.ask("GET", GROUP + "/objects/../../etc/passwd"), 404, "not_found")
        self.refused(daemon.ask("PUT", GROUP + "/objects/../outside", b"1"), 400, "invalid_argument")
        self.refused(daemon.ask("GET", "/../../etc/passwd"), 404, "not_found")
        self.refused(daemon.ask("PATCH", GROUP), 405, "invalid_argument")
        log = daemon.log()
        self.assertNotIn("Bearer", log)
        self.assertEqual(daemon.stop(), 0)

    def test_a_huge_body_is_refused_before_it_comes(self):
        self.config(api='max_body = "1MiB"\n')
        daemon = self.start().wait_ready()
        with socket.create_connection(("127.0.0.1", self.port), timeout=10) as raw:
            raw.sendall(f"PUT {GROUP}/objects/k HTTP/1.1\r\nHost: localhost\r\n"
                        "Content-Length: 10000000000\r\n\r\n".encode())
            answer = b""
            while b"request_id" not in answer:
                piece = raw.recv(65536)
                self.assertTrue(piece, answer)
                answer += piece
        self.assertIn(b" 413 ", answer)
        self.refused(daemon.ask("PUT", GROUP + "/objects/k", b"x" * (1 << 21)), 413, "limit_exceeded")
        self.assertEqual(daemon.ask("PUT", GROUP + "/objects/k", b"x" * (1 << 20))[0], 200)

    def test_bytes_that_are_no_http_harm_nobody(self):
        self.config()
        daemon = self.start().wait_ready()
        for rubbish in (b"\x16\x03\x01\x02\x00\x01\x00", b"GET\r\n\r\n", b"\0" * 100, b"A" * 100_000):
            with socket.create_connection(("127.0.0.1", self.port), timeout=10) as raw:
                raw.sendall(rubbish)
                raw.shutdown(socket.SHUT_WR)
                try:
                    raw.recv(65536)
                except ConnectionError:
                    pass
        self.assertEqual(daemon.ask("GET", "/healthz")[0], 200)


class Commands(EndToEnd):
    def command(self, *arguments, expect=0):
        return self.godwit(*arguments, "--api", f"http://127.0.0.1:{self.port}", expect=expect)

    def write(self, name, text):
        with open(self.path(name), "w", encoding="utf-8") as file:
            file.write(text)

    def test_status_tells_what_needs_attention_by_words_and_exit_code(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.assertIn("All is well.", self.command("status").stdout)
        self.command("targets", "pause", "b")
        self.assertEqual(daemon.ask("PUT", GROUP + "/objects/k", b"x")[0], 200)
        said = self.command("status", "g", expect=1).stdout
        self.assertIn("ATTENTION  g: b paused by an operator; 1 write waits", said)
        self.assertEqual(json.loads(self.command("status", "--json", expect=1).stdout)["name"], "g")
        self.command("lag", "--max", "1ms", expect=1)
        self.command("lag", "--max", "1h")
        self.assertIn("  g      b       1 ", self.command("queue").stdout)
        self.command("targets", "resume", "b")
        self.wait_settled(daemon)
        self.assertIn("write_replicated", self.command("events").stdout)
        others = self.command("events", "--no-writes").stdout
        self.assertNotIn("write_replicated", others)
        self.assertIn("target_healthy", others)
        self.assertEqual(self.command("review").stdout, "Nothing waits for a person.\n")
        self.assertIn("did you mean 'b'?", self.command("targets", "pause", "bb", expect=4).stderr)
        self.command("targets", "remove", "b", expect=2)
        self.command("targets", "remove", "b", "--yes")
        self.assertNotIn('"b"', self.command("status", "--json").stdout)

    def test_old_backups_are_removed_from_all_stores(self):
        self.config()
        daemon = self.start().wait_ready()
        for key in ("db/1", "db/2", "db/3", "db/more/1", "db2"):
            self.assertEqual(daemon.ask("PUT", GROUP + "/objects/" + key, b"x")[0], 200)
        prune = ("prune", "db", "--group", "g", "--keep-last", "2")
        self.assertIn("would_delete", self.command(*prune, "-n").stdout)
        self.assertEqual(self.command(*prune, "--yes").stdout.splitlines()[-1][-1], "1")
        self.wait_settled(daemon)
        self.assertEqual([os.path.exists(self.path("b", "db", each)) for each in ("1", "2", "3", "more/1")],
                         [False, True, True, True])

    def test_a_drill_proves_each_store_or_says_which_is_not(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        proven = self.command("drill").stdout
        self.assertIn("Drill of g: proven", proven)
        self.assertEqual(proven.count(" proven\n"), 3, proven)
        for store in "abc":
            self.assertEqual(os.listdir(self.path(store, "godwit-drill"))
                             if os.path.exists(self.path(store, "godwit-drill")) else [], [])
        self.command("targets", "pause", "b")
        held = self.command("drill", "g", "--within", "10s", expect=3).stdout
        self.assertIn("b: paused by an operator", held)
        self.assertIn("  godwit targets resume b --group g\n", held)
        self.command("targets", "resume", "b")
        self.spoil("c")
        failed = json.loads(self.command("drill", "--within", "1s", "--json", expect=1).stdout)
        self.assertEqual(failed["report"]["result"], "failed")
        self.assertIn("not all well", self.command("jobs").stdout)
        self.assertIn("there is no job 99", self.command("jobs", "cancel", "99", expect=4).stderr)
        self.assertIn("has ended", self.command("jobs", "cancel", "1", expect=4).stderr)
        daemon.stop()
        again = self.start().wait_ready()
        self.assertEqual(again.get(GROUP)["last_drill"], failed["report"])

    def test_the_doctor_says_what_why_and_what_to_do(self):
        self.config(group='detect_changes = "scan"\nmode = "semi_sync"\nkeep_versions = "1d"\n')
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        first = self.command("doctor", expect=3).stdout
        self.assertIn("WARNING   g: no drill was ever made  [drill]\n", first)
        self.assertIn("          do:  godwit drill g\n", first)
        self.command("drill")
        self.command("jobs", "verify")
        status, well = daemon.ask("POST", "/api/v1/doctor")
        self.assertEqual(status, 200, well)
        checks = {(each["id"], each.get("about")): each for each in json.loads(well)["checks"]}
        ill = {each["id"] for each in checks.values() if each["severity"] != "ok"}
        self.assertLessEqual(ill, {"tokens", "disk"}, "but for the disk, which is this machine's")
        for store in "abc":
            self.assertEqual(checks[("access", store)]["severity"], "ok")
            self.assertEqual(checks[("clock", store)]["severity"], "ok")
        self.command("targets", "pause", "b")
        self.assertIn("g b: paused by an operator", self.command("doctor", expect=3).stdout)
        self.command("targets", "resume", "b")
        self.spoil("c")
        self.assertIn("PROBLEM   g c: file://", self.command("doctor", expect=1).stdout)
        # Well or not by the disk alone, which is this machine's.
        unprobed = self.command("doctor", "--no-probe", expect=(0, 3)).stdout
        self.assertIn("The stores were not tried", unprobed)
        self.assertNotIn("PROBLEM", unprobed)
        self.assertIn("did you mean 'g'?", self.command("doctor", "h", expect=4).stderr)

    def test_a_move_shows_its_plan_and_is_done_only_with_yes(self):
        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        plan = self.command("switchover", "b").stdout
        self.assertIn("switchover: a -> b (plan)", plan)
        self.assertIn("Nothing has changed", plan)
        self.assertEqual(daemon.get(GROUP)["primary"], "a")
        self.assertIn("switchover: a -> b done", self.command("switchover", "b", "--yes").stdout)
        self.assertEqual(daemon.get(GROUP)["primary"], "b")
        self.assertIn("b -> a done", self.command("failback", "--yes").stdout)
        self.assertEqual(daemon.get(GROUP)["primary"], "a")
        deadline = time.monotonic() + 20
        while daemon.get(GROUP)["primary_health"] != "healthy" and time.monotonic() < deadline:
            time.sleep(0.02)
        risky = self.command("failover", "c", "--dry-run", "--yes").stdout
        self.assertIn("failover: a -> c (plan)\n  a answers. A switchover loses nothing; ", risky)
        self.assertIn("Nothing has changed", risky)
        self.assertEqual(daemon.get(GROUP)["primary"], "a")
        self.assertIn("failover: a -> c done", self.command("failover", "c", "--yes").stdout)
        self.assertEqual(daemon.get(GROUP)["primary"], "c")
        self.wait_settled(daemon)
        self.assertRegex(self.command("status").stdout,
                         r"\n  last failover: 20\S+Z; `godwit failback --group g` moves the primary back to a\n")

    def test_what_waits_for_a_person_is_listed_and_ended(self):
        self.config(group='conflict_resolution = "manual"\n')
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.write("b/both", "theirs")
        # Where an object should be there is a directory: no file can be written there.
        os.makedirs(self.path("b", "dead"))
        self.write("b/dead/in-the-way", "theirs")
        for key in ("both", "dead"):
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/{key}", b"ours")[0], 200)
        deadline = time.monotonic() + 20
        while len(daemon.get(GROUP)["attention"]) < 2 and time.monotonic() < deadline:
            time.sleep(0.02)
        status = self.command("status", expect=1).stdout
        self.assertIn("do: godwit review --kind conflict --group g\n", status)
        self.assertIn("do: godwit review --kind dead_letter --store b --group g\n", status)
        listed = self.command("review", expect=1).stdout
        self.assertRegex(listed, r"\n  g +conflict +[ab] +20\S+Z +6 B +conflict/\S+/both ")
        self.assertRegex(listed, r"\n  g +dead_letter +b .* dead_letter/b/dead ")
        self.assertNotIn("/both", self.command("review", "--kind", "dead_letter", "--store", "b", expect=1).stdout)
        self.assertIn("nothing to restore at 'dead'", self.command("review", "restore", "dead", expect=4).stderr)
        self.assertRegex(self.command("review", "restore", "both").stdout, r"\Arestored  conflict/\S+/both\n\Z")
        self.assertRegex(self.command("review", "retry", "dead", expect=3).stderr, r"dead_letter/b/dead.*\[request ")
        shutil.rmtree(self.path("b", "dead"))
        self.assertEqual(self.command("review", "retry", "--all").stdout, "delivered  dead_letter/b/dead\n")
        self.wait_settled(daemon)
        self.assertEqual((self.read("a", "both"), self.read("b", "dead")), (b"theirs", b"ours"))
        self.command("review", "drop", "--all", "--yes")
        self.assertIn("All is well.", self.command("status").stdout)

    def test_what_has_lost_a_conflict_is_listed_restored_and_dropped(self):
        def kept(*options):
            lines = self.command("review", "--json", *options, expect=(0, 1)).stdout.splitlines()
            return sorted((json.loads(line) for line in lines), key=lambda item: item["key"])

        self.config()
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        for key in ("one", "two"):
            self.write("b/" + key, "theirs")
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/{key}", b"ours")[0], 200)
        self.wait_settled(daemon)
        self.assertEqual([(each["group"], each["key"], each["size"]) for each in kept("--store", "b")],
                         [("g", "one", 6), ("g", "two", 6)])
        first = kept()[0]["id"]
        self.command("review", "restore", first)
        self.wait_settled(daemon)
        self.assertEqual([self.read(store, "one") for store in "abc"], [b"theirs"] * 3)
        self.command("review", "restore", first, expect=4)
        self.assertEqual([each["size"] for each in kept()], [4, 6], "what stood there is kept in its turn")
        self.command("review", "drop", "two", expect=2)
        self.assertIn("would_drop  conflict/", self.command("review", "drop", "two", "-n").stdout)
        self.assertEqual(len(kept()), 2)
        self.assertEqual(json.loads(self.command("review", "drop", "two", "--yes", "--json").stdout)["verdict"], "dropped")
        self.assertEqual([each["key"] for each in kept()], ["one"])
        self.assertIn("did you mean 'b'?", self.command("review", "--store", "bb", expect=4).stderr)
        self.spoil("c")
        self.assertIn("c of g does not answer", self.command("review", expect=3).stderr)

    def test_an_overwritten_key_is_brought_back_by_its_version_or_a_time(self):
        self.config(group='keep_versions = "1h"\n')
        daemon = self.start().wait_ready()
        for body in (b"first", b"the second"):
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/db-12:30", body)[0], 200)
            time.sleep(0.01)
        self.assertRegex(self.command("versions", "g:db-12:30").stdout, r"10 B .*\(current\)\n.* 5 B ")
        second, first = map(json.loads, self.command("versions", "db-12:30", "--json").stdout.splitlines())
        self.assertIn("would restore  db-12:30", self.command("restore", "db-12:30", "--version", first["id"], "-n").stdout)
        self.assertEqual(self.read("a", "db-12:30"), b"the second")
        self.command("restore", "db-12:30", "--version", first["id"])
        self.assertEqual(self.read("a", "db-12:30"), b"first")
        self.command("restore", "g:db-12:30", "--at", second["written"])
        self.assertEqual(self.read("a", "db-12:30"), b"the second")
        self.command("restore", "db-12:30", "--at", "30m ago", expect=4)
        self.assertIn("is no time", self.command("restore", "db-12:30", "--at", "noon", expect=2).stderr)
        self.command("versions", "nothing", expect=1)

    def test_an_overwritten_folder_is_brought_back_in_every_store(self):
        def put(key, body):
            self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/{key}", body)[0], 200)

        self.config(group='keep_versions = "1h"\n')
        daemon = self.start().wait_ready()
        keys = [f"reports/{number}" for number in range(130)]  # more than one call restores
        for key in (*keys, "other"):
            put(key, key.encode())
        time.sleep(0.01)
        then = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=2))).isoformat()
        time.sleep(0.01)
        for key in (*keys[2:], "reports/ransom", "other"):
            put(key, b"spoilt")
        self.assertEqual(daemon.ask("DELETE", f"{GROUP}/objects/{keys[1]}")[0], 200)
        restore = ("restore", "--prefix", "g:reports/", "--at", then, "--delete")
        self.assertRegex(self.command(*restore).stdout,
                         r"\nwould restore 129 objects .*, would remove 1\nNothing was restored; --yes does it.\n\Z")
        self.assertEqual(self.read("a", keys[2]), b"spoilt")
        done = self.command(*restore, "--yes", "--json", "--progress")
        summary = json.loads(done.stdout.splitlines()[-1])
        self.assertEqual([summary[name] for name in ("dry_run", "restored", "removed", "failed")], [False, 129, 1, 0])
        self.assertIn("\x1b[Krestored ", done.stderr)
        self.wait_settled(daemon)
        for store in "abc":
            self.assertEqual([self.read(store, key).decode() for key in keys], keys)
            self.assertFalse(os.path.exists(self.path(store, "reports", "ransom")))
            self.assertEqual(self.read(store, "other"), b"spoilt")
        self.assertIn("restored 0 objects", self.command(*restore, "--yes").stdout, "it is as it was already")
        self.assertIn("check the prefix and the time", self.command("restore", "--prefix", "report/", "--at", then).stdout)
        self.assertIn("with --prefix", self.command("restore", "reports/", "--at", then, expect=4).stderr)
        self.assertIn("'g' is a group", self.godwit("ls", "g:reports/", expect=2).stderr)
        self.assertIn("all well", self.command("jobs", "verify").stdout)

    def test_a_target_is_added_verified_and_repaired(self):
        self.config()
        daemon = self.start().wait_ready()
        self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/k?mode=sync", b"x")[0], 200)
        self.command("targets", "remove", "b", "--yes")
        added = self.command("targets", "add", "b", "--region", "far", "--priority", "7")
        self.assertNotIn("name it in the config too", added.stdout)
        self.assertIn("did you mean 'c'?", self.command("targets", "add", "cc", expect=2).stderr)
        self.wait_settled(daemon)
        self.assertIn("all well", self.command("jobs", "sync").stdout)
        os.remove(self.path("b", "k"))
        self.write("b/more", "of others")
        found = self.command("jobs", "verify", expect=1).stdout
        self.assertIn("missing k\nextra more\nverify of g at b: 2 found, in ", found)
        self.assertIn("verify of g at c: all well, in ", found)
        planned = self.command("jobs", "repair", "b", "--delete", "--dry-run", expect=1)
        self.assertIn("Nothing has changed.", planned.stdout)
        self.assertEqual(sorted(os.listdir(self.path("b"))), [".godwit", "more"])
        self.assertIn("1 left as they are\n", self.command("jobs", "repair", "b", expect=3).stdout)
        self.assertEqual(sorted(os.listdir(self.path("b"))), [".godwit", "k", "more"])
        self.command("jobs", "repair", "b", "--delete", "--max-delete", "1")
        self.assertEqual(sorted(os.listdir(self.path("b"))), [".godwit", "k"])
        self.assertIn("/more ", self.command("review", expect=1).stdout)
        self.assertTrue(json.loads(self.command("jobs", "repair", "b", "--json").stdout)["all_well"])

    def test_a_status_that_is_watched_outlives_a_daemon_that_hangs_and_dies(self):
        self.config()
        daemon = self.start().wait_ready()
        watcher = subprocess.Popen([GODWIT, "status", "--watch", "--api",
                                    f"http://127.0.0.1:{self.port}"], stdout=subprocess.PIPE,
                                   text=True, env=dict(os.environ, HOME=self.home))
        self.addCleanup(watcher.stdout.close)
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)

        def wait_for(start):
            self.assertTrue(any(line.startswith(start) for line in watcher.stdout), start)

        wait_for("g: primary a")
        daemon.process.send_signal(signal.SIGSTOP)
        wait_for("NO ANSWER  since ")
        daemon.stop(signal.SIGKILL)
        self.start().wait_ready()
        wait_for("All is well.")

    def test_a_file_is_put_into_a_group_and_fetched_from_it(self):
        self.config()
        self.start().wait_ready()
        for name, text in (("report.txt", b"small"), ("large", os.urandom(5_000_000))):
            with open(self.path(name), "wb") as file:
                file.write(text)
            self.godwit("put", "--content-type", "text/x", "--metadata", "colour=red", name, "g:in/")
            self.assertEqual(self.read("a", "in", name), text)
            self.godwit("get", f"g:in/{name}", "back")
            self.assertEqual(self.read("back"), text)
            with open(self.path(name), "rb") as file:
                subprocess.run([GODWIT, "put", "-", "g:piped"], stdin=file, cwd=self.home, check=True)
            self.assertEqual(self.read("a", "piped"), text)
        self.assertEqual(self.godwit("get", "g:in/report.txt", "-").stdout, "small")
        missing = self.godwit("get", "g:nothing", expect=4)
        self.assertIn("No such file", missing.stderr)

    def test_the_daemon_of_the_config_is_asked(self):
        self.config()
        self.wait_settled(self.start().wait_ready())
        self.assertIn("All is well.", self.godwit("status").stdout)
        os.makedirs(self.path("elsewhere"))
        os.rename(self.path("godwit.toml"), self.path("elsewhere", "godwit.toml"))
        self.assertIn("All is well.", self.godwit("status", "-c", "elsewhere/godwit.toml").stdout)

    def test_events_are_followed_also_beyond_the_end_of_a_daemon(self):
        self.config()
        daemon = self.start().wait_ready()
        follower = subprocess.Popen([GODWIT, "events", "--follow", "--json", "--api",
                                     f"http://127.0.0.1:{self.port}"], stdout=subprocess.PIPE,
                                    text=True, env=dict(os.environ, HOME=self.home))
        self.addCleanup(follower.stdout.close)
        self.addCleanup(follower.wait)
        self.addCleanup(follower.kill)
        going = True

        def write():
            for i in range(1000):
                if not going:
                    return
                try:
                    daemon.ask("PUT", f"{GROUP}/objects/{i}", b"x")
                except (OSError, http.client.HTTPException):
                    pass  # it is away
                time.sleep(0.05)

        def wait_for(part):
            for line in follower.stdout:
                if part in line:
                    return json.loads(line)
            self.fail(part)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            self.assertEqual(wait_for("write_replicated")["group"], "g")
            daemon.stop(signal.SIGKILL)
            wait_for("no_answer_since")
            self.start().wait_ready()
            wait_for("write_replicated")
        finally:
            going = False
            writer.join()

    def test_a_token_comes_from_the_environment_or_a_file_and_goes_over_https(self):
        self.make_certificate("api")
        self.config(api='operate_token = "act"\n'
                        f'certificate_file = "{self.path("api.pem")}"\n'
                        f'key_file = "{self.path("api.key")}"\n')
        daemon = self.start()
        daemon.tls = ssl.create_default_context(cafile=self.path("api.pem"))
        daemon.wait_ready()
        asked = ["status", "--api", f"https://127.0.0.1:{self.port}"]
        self.assertIn("certificate", self.godwit(*asked, expect=4).stderr)
        asked = ["--ca-file", "api.pem", *asked]
        self.assertIn("a token is needed (set GODWIT_TOKEN ", self.godwit(*asked, expect=4).stderr)
        with open(self.path("token"), "w", encoding="utf-8") as file:
            file.write("act\n")
        os.chmod(self.path("token"), 0o600)
        self.godwit(*asked, "--token-file", "token")
        os.environ["GODWIT_TOKEN"] = "act"
        try:
            self.godwit(*asked)
        finally:
            del os.environ["GODWIT_TOKEN"]

    def test_an_error_of_a_store_says_where_and_by_which_request(self):
        self.config()
        daemon = self.start().wait_ready()
        self.assertEqual(daemon.ask("PUT", f"{GROUP}/objects/k?mode=sync", b"x")[0], 200)
        self.command("failover", "--pause")
        for store in "abc":
            self.spoil(store)
        said = self.godwit("get", "g:k", "--json", expect=4)
        error = json.loads(said.stdout)
        self.assertEqual(error["error"]["store"], "file://" + self.path("a"))
        self.assertEqual(error["key"], "k")
        self.assertTrue(said.stderr.endswith(f" [request {error['request_id']}]\n"), said.stderr)

    def test_a_daemon_that_is_not_there_is_named_with_what_to_do(self):
        said = self.command("status", expect=4).stderr
        self.assertIn(f"127.0.0.1:{self.port}", said)
        self.assertIn("does `godwit run` run there?", said)


class Process(EndToEnd):
    def test_a_config_that_is_wrong_is_refused_with_file_and_line(self):
        self.config(group='mode = "synchronous"\n')
        daemon = self.start()
        self.assertEqual(daemon.process.wait(timeout=30), 2)
        self.assertIn("godwit.toml:14: 'mode': 'synchronous' is not one of its values", daemon.log())
        self.godwit("config", "check", expect=2)
        self.config()
        self.assertIn("group g: a = file://", self.godwit("config", "check").stdout)

    def test_a_port_and_a_data_dir_that_are_taken_are_named(self):
        self.config()
        self.start().wait_ready()
        second = self.start()
        self.assertEqual(second.process.wait(timeout=30), 5)
        self.assertIn(f"127.0.0.1:{self.port}", second.log())
        self.assertIn("does it run already?", second.log())
        third = self.start("--set", "api.listen=127.0.0.1:0")
        self.assertEqual(third.process.wait(timeout=30), 5)
        self.assertIn("data_dir", third.log())

    def test_a_hangup_reloads_what_can_be_and_names_the_rest(self):
        self.config()
        daemon = self.start().wait_ready()
        self.config(api='operate_token = "act"\n', group='mode = "sync"\n')
        daemon.process.send_signal(signal.SIGHUP)
        deadline = time.monotonic() + 10
        while "not reloaded" not in daemon.log() and time.monotonic() < deadline:
            time.sleep(0.02)
        self.assertIn("reloaded key=api.operate_token", daemon.log())
        self.assertIn('not reloaded key=groups.g.mode why="takes a restart"', daemon.log())
        self.assertEqual(daemon.ask("GET", GROUP)[0], 401)

    def test_a_renewed_certificate_is_shown_without_a_restart(self):
        self.make_certificate("old")
        self.make_certificate("new")
        self.make_certificate("rsa", "rsa:2048")

        def serve(certificate, key):
            shutil.copy(self.path(f"{certificate}.pem"), self.path("api.pem"))
            shutil.copy(self.path(f"{key}.key"), self.path("api.key"))

        def reload():
            return json.loads(daemon.ask("POST", "/api/v1/reload")[1])

        serve("old", "old")
        self.config(api=f'certificate_file = "{self.path("api.pem")}"\n'
                        f'key_file = "{self.path("api.key")}"\n')
        daemon = self.start()
        daemon.tls = ssl.create_default_context(cafile=self.path("old.pem"))
        daemon.wait_ready()
        held = http.client.HTTPSConnection("127.0.0.1", self.port, context=daemon.tls, timeout=20)
        held.request("GET", "/healthz")
        held.getresponse().read()

        for key in ("old", "rsa"):
            serve("new", key)
            refused, = reload()["refused"]
            self.assertEqual(refused["key"], "api.certificate_file")
            self.assertIn(f"{self.path('api.key')}: it is not the key of", refused["why"])
        self.assertEqual(daemon.ask("GET", "/healthz")[0], 200, "it shows the old one")

        serve("new", "new")
        self.assertEqual(reload(), {"applied": ["api.certificate_file"], "refused": []})
        with self.assertRaises(ssl.SSLCertVerificationError):
            daemon.ask("GET", "/healthz")
        daemon.tls = ssl.create_default_context(cafile=self.path("new.pem"))
        self.assertEqual(daemon.ask("GET", "/healthz")[0], 200)
        held.request("GET", "/healthz")
        self.assertEqual(held.getresponse().status, 200, "a connection from before goes on")
        held.close()

    def test_systemd_is_notified(self):
        self.config()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(self.path("notify"))
            manager.settimeout(20)
            env = dict(os.environ, HOME=self.home, NOTIFY_SOCKET=self.path("notify"),
                       WATCHDOG_USEC="200000")
            daemon = self.start(env=env)
            said = set()
            while not {"READY=1", "WATCHDOG=1"} <= said:
                said.add(manager.recv(100).decode().splitlines()[0])
            daemon.process.send_signal(signal.SIGTERM)
            while "STOPPING=1" not in said:
                said.add(manager.recv(100).decode().splitlines()[0])
            self.assertEqual(daemon.process.wait(timeout=30), 0)


class Changes(EndToEnd):
    """What others do at the primary, with no call."""

    def write(self, text, *names):
        os.makedirs(os.path.dirname(self.path(*names)), exist_ok=True)
        with open(self.path(*names), "w", encoding="utf-8") as file:
            file.write(text)

    def wait_for(self, text, *names, patience=60):
        """Until the file holds that; None: until there is none."""
        deadline = time.monotonic() + patience
        found = ""
        while time.monotonic() < deadline:
            try:
                found = self.read(*names).decode()
            except FileNotFoundError:
                found = None
            if found == text:
                return
            time.sleep(0.05)
        self.fail(f"{names} is {found!r}, not {text!r}")

    def test_copies_removals_and_moves_in_the_primary_are_replicated(self):
        self.config(group='detect_changes = "inotify"\npropagate_removals = true\n')
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        self.write("a backup", "made elsewhere")
        shutil.copy(self.path("made elsewhere"), self.path("a", "backup.tar"))
        self.wait_for("a backup", "b", "backup.tar", patience=10)
        for number in range(5):
            self.write(str(number), "a", "day", "deep", str(number))
        self.wait_for("4", "c", "day", "deep", "4", patience=10)
        os.rename(self.path("a", "day"), self.path("a", "night"))
        self.wait_for("3", "b", "night", "deep", "3")
        self.wait_for(None, "b", "day", "deep", "3")
        os.remove(self.path("a", "backup.tar"))
        self.wait_for(None, "b", "backup.tar", patience=10)
        self.assertEqual(daemon.stop(), 0)

    def test_several_primaries_follow_what_others_write_and_remove_at_each(self):
        self.config(topology="multi_primary",
                    group='detect_changes = "inotify"\npropagate_removals = true\nmost_removals = 2\n')
        daemon = self.start().wait_ready()
        for number, store in enumerate("abcabc"):
            self.write(store, store, f"file{number}")
        for number, body in enumerate("abcabc"):
            for store in "abc":
                self.wait_for(body, store, f"file{number}", patience=20)
        self.wait_settled(daemon)
        # As the expiry rules of two regions would.
        for store, name in (("b", "file0"), ("c", "file1"), ("c", "file2")):
            os.remove(self.path(store, name))
            for other in "abc":
                self.wait_for(None, other, name, patience=20)
        os.remove(self.path("c", "file3"))
        deadline = time.monotonic() + 20
        while daemon.get(GROUP)["removals_held"] == 0 and time.monotonic() < deadline:
            time.sleep(0.05)
        self.assertIn("removal/c/file3", self.godwit("review", expect=1).stdout)
        self.assertEqual(self.read("a", "file3"), b"a")
        self.godwit("review", "restore", "file3")
        self.assertEqual(self.read("c", "file3"), b"a")
        self.assertEqual(daemon.stop(), 0)

    def test_a_file_that_is_being_written_is_not_taken_half(self):
        self.config(group='detect_changes = "inotify"\n')
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        with open(self.path("a", "slow"), "w", encoding="utf-8") as file:
            for _ in range(10):
                file.write("half")
                file.flush()
                time.sleep(0.3)
                self.assertFalse(os.path.exists(self.path("b", "slow")))
        self.wait_for("half" * 10, "b", "slow", patience=10)

    def test_more_than_the_kernel_remembers_is_found_all_the_same(self):
        self.config(group='detect_changes = "inotify"\n')
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        daemon.process.send_signal(signal.SIGSTOP)
        with open("/proc/sys/fs/inotify/max_queued_events", encoding="utf-8") as file:
            most = int(file.read())
        for number in range(most):
            # Two by turns: equal neighbours are one event.
            self.write("x", "a", f"again{number % 2}")
        self.write("after that", "a", "new", "file")
        daemon.process.send_signal(signal.SIGCONT)
        self.wait_for("after that", "b", "new", "file")

    def test_kill_9_while_files_are_written_loses_none(self):
        self.config(group='detect_changes = "inotify"\n')
        daemon = self.start().wait_ready()
        for number in range(300):
            self.write(f"body {number}", "a", f"dir{number % 7}", f"file{number}")
            if number == 150:
                daemon.stop(signal.SIGKILL)
            if number == 220:
                daemon = self.start().wait_ready()
        for number in range(300):
            for target in "bc":
                self.wait_for(f"body {number}", target, f"dir{number % 7}", f"file{number}")
        self.assertEqual(daemon.stop(), 0)

    def test_an_emptied_primary_empties_no_target(self):
        self.config(group='detect_changes = "inotify, scan"\nscan_interval = "1s"\n'
                          'propagate_removals = true\nmost_removals = 5\n')
        daemon = self.start().wait_ready()
        for number in range(20):
            self.write("x", "a", f"file{number}")
        for number in range(20):
            self.wait_for("x", "b", f"file{number}")
        for number in range(20):
            os.remove(self.path("a", f"file{number}"))

        def left():
            return len([name for name in os.listdir(self.path("b")) if name.startswith("file")])

        deadline = time.monotonic() + 20
        while time.monotonic() < deadline and (
                left() != daemon.get(GROUP)["removals_held"] or "removals_held" not in daemon.log()):
            time.sleep(0.1)
        self.assertIn("removals_held", daemon.log())
        # A scan may hold all of them back before the first ones are believed.
        held = left()
        self.assertGreaterEqual(held, 15, daemon.log())
        self.take_away("a")
        time.sleep(3)
        self.assertEqual(left(), held, daemon.log())


@unittest.skipUnless("GODWIT_TEST_S3_A" in os.environ, "no S3 regions")
class Regions(EndToEnd):
    def test_a_region_tells_by_webhook_what_others_put_into_its_bucket(self):
        import boto3
        from botocore.config import Config
        clients = {}
        text = (f'[node]\ndata_dir = "{self.path("data")}"\n'
                f'[api]\nlisten = "127.0.0.1:{self.port}"\n')
        for side in "AB":
            endpoint = os.environ["GODWIT_TEST_S3_" + side]
            bucket = f"hooked-{side.lower()}"
            clients[side] = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1",
                                         config=Config(s3={"addressing_style": "path"}))
            clients[side].create_bucket(Bucket=bucket)
            text += (f'[stores.{side.lower()}]\n'
                     f'url = "s3://{bucket}/in/?endpoint={endpoint}&addressing=path"\n')
        text += ('[groups.g]\nprimary = "a"\ndetect_changes = "webhook"\n'
                 'hook_secret = "sesame"\npropagate_removals = true\n'
                 'targets = [{ store = "b" }]\n')
        with open(self.path("godwit.toml"), "w", encoding="utf-8") as file:
            file.write(text)
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        hook = f"http://127.0.0.1:{self.port}{GROUP}/hooks/s3?secret=sesame"
        topics = boto3.client("sns", endpoint_url=os.environ["GODWIT_TEST_S3_A"],
                              region_name="default", config=Config(signature_version="s3"))
        topic = topics.create_topic(Name="godwit", Attributes={"push-endpoint": hook})
        clients["A"].put_bucket_notification_configuration(
            Bucket="hooked-a", NotificationConfiguration={"TopicConfigurations": [
                {"Id": "godwit", "TopicArn": topic["TopicArn"],
                 "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}]})
        keys = ["in/plain", "in/with space+plus", "in/\u00e4/deep%41"]
        for key in keys:
            clients["A"].put_object(Bucket="hooked-a", Key=key, Body=key.encode())
        for key in keys:
            self.assertEqual(self.wait_for_object(clients["B"], key), key.encode(), daemon.log())
        clients["A"].delete_object(Bucket="hooked-a", Key=keys[1])
        self.assertIsNone(self.wait_for_object(clients["B"], keys[1], wanted=False))
        self.assertNotIn("sesame", daemon.log())

    def region_config(self, bucket, coding="", group=""):
        """The group g, whose primary a and target b are such a bucket each; gives a client of b."""
        import boto3
        from botocore.config import Config
        text = (f'[node]\ndata_dir = "{self.path("data")}"\n'
                f'[api]\nlisten = "127.0.0.1:{self.port}"\n')
        for side in "AB":
            endpoint = os.environ["GODWIT_TEST_S3_" + side]
            client = boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1",
                                  config=Config(s3={"addressing_style": "path"}))
            client.create_bucket(Bucket=bucket)
            text += (f'[stores.{side.lower()}]\n'
                     f'url = "s3://{bucket}/in/?endpoint={endpoint}&addressing=path"\n')
        text += coding + '[groups.g]\nprimary = "a"\ntargets = [{ store = "b" }]\n' + group
        with open(self.path("godwit.toml"), "w", encoding="utf-8") as file:
            file.write(text)
        return client

    def test_a_kill_and_a_stop_under_load_lose_nothing_between_regions(self):
        self.region_config("killed", group='late_write_window = "2s"\n')
        may_be = {}
        for end in (signal.SIGKILL, signal.SIGTERM):
            self.end_under_load(end, may_be)
        daemon = self.start().wait_ready()
        self.wait_settled(daemon)
        for key, bodies in may_be.items():
            answers = [daemon.ask("GET", f"{GROUP}/objects/{key}?preference={preference}")[1]
                       for preference in ("primary", "secondary")]
            self.assertIn(answers[0], bodies, key)
            self.assertEqual(answers[1], answers[0], key)
        self.assertEqual(daemon.stop(), 0)
        self.godwit("verify", "a:", "b:")

    def test_a_sealed_region_takes_over_and_gives_back(self):
        client = self.region_config("sealed", 'compression = "zstd"\n'
                                              f'encryption_key_file = "{self.path("keys")}"\n')
        with open(self.path("keys"), "w", encoding="utf-8") as file:
            file.write(self.godwit("key", "new", "k1").stdout)
        os.chmod(self.path("keys"), 0o600)
        self.godwit("config", "check")
        daemon = self.start().wait_ready()
        bodies = {"text": b"line of a log\n" * 75_000, "noise": os.urandom(20 << 20)}
        self.put_all(daemon, bodies)
        stored = client.get_object(Bucket="sealed", Key="in/text")["Body"].read()
        self.assertTrue(stored.startswith(b"GODWIT\r\x02k1\0"))
        self.assertLess(len(stored), 100_000)
        self.move(daemon, "b")
        self.check_all(daemon, bodies)
        bodies.update({"text": b"after\n" * 100_000, "more": os.urandom(20 << 20)})
        self.put_all(daemon, bodies)
        self.move(daemon, "a")
        self.check_all(daemon, bodies)
        self.assertEqual(daemon.stop(), 0)
        self.godwit("verify", "--level", "checksum", "a:", "b:")

    def put_all(self, daemon, bodies):
        for key, body in bodies.items():
            status, answer = daemon.ask("PUT", f"{GROUP}/objects/{key}", body)
            self.assertEqual(status, 200, answer)
        self.wait_settled(daemon)

    def check_all(self, daemon, bodies):
        for key, body in bodies.items():
            for preference in ("primary", "secondary"):
                status, answer = daemon.ask(
                    "GET", f"{GROUP}/objects/{key}?preference={preference}")
                self.assertEqual(status, 200, answer[:200])
                self.assertTrue(answer == body, (key, preference))

    def move(self, daemon, to):
        status, answer = daemon.ask("POST", f"{GROUP}/switchover", json.dumps({"to": to, "dry_run": False}))
        self.assertEqual(status, 200, answer)
        self.assertEqual(daemon.get(GROUP)["primary"], to)
        self.wait_settled(daemon)

    def wait_for_object(self, client, key, wanted=True, bucket="hooked-b"):
        deadline = time.monotonic() + 20
        while True:
            try:
                body = client.get_object(Bucket=bucket, Key=key)["Body"].read()
            except client.exceptions.NoSuchKey:
                body = None
            if (body is not None) == wanted or time.monotonic() > deadline:
                return body
            time.sleep(0.1)

    def test_the_variables_of_the_guide_are_all_it_takes(self):
        import boto3
        from botocore.config import Config
        key, secret = os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        env = {"HOME": self.home, "PATH": os.environ["PATH"], "no_proxy": "127.0.0.1",
               "DO_SPACES_KEY": key, "DO_SPACES_SECRET": secret, "REPLICATION_MAX_WORKERS": "5",
               "REPLICATION_LAG_THRESHOLD": "5", "REPLICATION_RETRY_MAX": "3",
               "GODWIT_NODE_DATA_DIR": self.path("data"),
               "GODWIT_API_LISTEN": f"127.0.0.1:{self.port}"}
        clients = []
        for side, region in (("PRIMARY", "A"), ("SECONDARY", "B")):
            endpoint = os.environ["GODWIT_TEST_S3_" + region]
            bucket = f"genesis-backups-{region.lower()}"
            clients.append((boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1",
                                         config=Config(s3={"addressing_style": "path"})), bucket))
            clients[-1][0].create_bucket(Bucket=bucket)
            env |= {f"{side}_REGION": f"region-{region.lower()}", f"{side}_ENDPOINT": endpoint,
                    f"{side}_BUCKET": bucket}
        daemon = self.start(env=env).wait_ready()
        self.wait_settled(daemon, "/api/v1/groups/backups")
        (primary, here), (secondary, there) = clients
        primary.put_object(Bucket=here, Key="backup.bak", Body=b"b" * 100_000)
        got = self.wait_for_object(secondary, "backup.bak", bucket=there)
        self.assertEqual(got, b"b" * 100_000, daemon.log())
        self.assertNotIn(secret, daemon.log())
        self.assertEqual(daemon.stop(), 0)


if __name__ == "__main__":
    unittest.main()
