#!/usr/bin/env python3
"""Real S3 clients, Debian's and today's, on a group of an RGW bucket, a directory and a RocksDB.

gateway_clients.py PATH/TO/godwit [unittest arguments], beside tests/support/with_rgw.sh.
"""
import contextlib
import hashlib
import os
import re
import select
import socket
import socketserver
import ssl
import subprocess
import threading
import unittest

from daemon import GODWIT
from gateway_lab import GROUP, KEY, MIB, SECRET, Lab, client_of, noise

HERE = os.path.dirname(os.path.abspath(__file__))
TODAYS = os.path.join(os.path.dirname(GODWIT), "todays-clients")

BOTO3 = """
import os, sys, boto3, boto3.s3.transfer
s3 = boto3.client("s3", endpoint_url=sys.argv[1])
parts = boto3.s3.transfer.TransferConfig(multipart_threshold=5 << 20, multipart_chunksize=5 << 20)
for folder, _, names in os.walk("tree"):
    for name in names:
        path = os.path.join(folder, name)
        s3.upload_file(path, "bucket", "boto3/" + path.removeprefix("tree/"), Config=parts)
for page in s3.get_paginator("list_objects_v2").paginate(Bucket="bucket", Prefix="boto3/", MaxKeys=2):
    for each in page["Contents"]:
        path = each["Key"].replace("boto3", "back-boto3", 1)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        s3.download_file("bucket", each["Key"], path, Config=parts)
"""


def digests_of(root):
    found = {}
    for folder, _, names in os.walk(root):
        for name in names:
            with open(os.path.join(folder, name), "rb") as file:
                found[os.path.relpath(file.name, root)] = hashlib.md5(file.read()).hexdigest()
    return found


def rgw_keys():
    return {name: os.environ[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}


class ToRgw(socketserver.BaseRequestHandler):
    """Passes on the bytes of a connection, both ways."""

    def handle(self):
        port = int(os.environ["GODWIT_TEST_S3_A"].rpartition(":")[2])
        with socket.create_connection(("127.0.0.1", port)) as rgw, contextlib.suppress(OSError):
            other = {self.request: rgw, rgw: self.request}
            while data := (side := select.select(list(other), [], [])[0][0]).recv(MIB):
                other[side].sendall(data)


class WithClients(Lab):
    programs = "/usr/bin"

    def make_tree(self, root="tree"):
        files = {"empty": b"", "a b+c&é%20.txt": b"odd", "deep/er/small": noise(4096), "deep/large": noise(11 * MIB + 1)}
        for name, body in files.items():
            os.makedirs(os.path.dirname(self.path(root, name)), exist_ok=True)
            with open(self.path(root, name), "wb") as file:
                file.write(body)
        return digests_of(self.path(root))

    def environment(self):
        return {"PATH": f"{self.programs}:/usr/bin:/bin", "HOME": self.home, "LANG": "C.UTF-8",
                "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_DEFAULT_REGION": "us-east-1",
                "AWS_EC2_METADATA_DISABLED": "true", "RESTIC_PASSWORD": "secret"}

    def run_client(self, *command, **variables):
        done = subprocess.run(command, cwd=self.home, env={**self.environment(), **variables}, text=True, timeout=300,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}\n{self.daemon.log()}")
        return done.stdout


class AllClients:
    def with_authority(self, option):
        return (f"{option}={self.authority}",) if self.authority else ()

    def aws(self):
        aws = ("aws", "--endpoint-url", self.endpoint, *self.with_authority("--ca-bundle"), "s3")
        self.run_client(*aws, "sync", "tree", "s3://bucket/moved")
        self.run_client(*aws, "mv", "--recursive", "s3://bucket/moved", "s3://bucket/aws")
        self.run_client(*aws, "sync", "s3://bucket/aws", "back-aws")
        self.assertEqual(self.run_client(*aws, "sync", "tree", "s3://bucket/aws"), "")

    def boto3(self):
        self.run_client("python3", "-c", BOTO3, self.endpoint, **{"AWS_CA_BUNDLE": self.authority} if self.authority else {})

    def s3cmd(self):
        host = self.endpoint.partition("//")[2]
        s3cmd = ("s3cmd", f"--host={host}", f"--host-bucket={host}", "--ssl" if self.authority else "--no-ssl",
                 *self.with_authority("--ca-certs"), "--multipart-chunk-size-mb=5")
        self.run_client(*s3cmd, "sync", "tree/", "s3://bucket/s3cmd/")
        os.mkdir(self.path("back-s3cmd"))
        self.run_client(*s3cmd, "sync", "s3://bucket/s3cmd/", "back-s3cmd/")

    def rclone(self):
        rclone = ("rclone", "--s3-provider=Other", "--s3-env-auth", f"--s3-endpoint={self.endpoint}",
                  *self.with_authority("--ca-cert"), "--s3-upload-cutoff=5M", "--retries=1", "--low-level-retries=1")
        self.run_client(*rclone, "sync", "tree", ":s3:bucket/rclone")
        self.run_client(*rclone, "check", "tree", ":s3:bucket/rclone")
        self.run_client(*rclone, "sync", ":s3:bucket/rclone", "back-rclone")

    def restic(self):
        restic = ("restic", "-r", f"s3:{self.endpoint}/bucket/restic", *self.with_authority("--cacert"))
        with open(self.path("forgotten"), "wb") as file:
            file.write(noise(MIB))
        for command in ("init", "backup forgotten", "backup tree", "forget --keep-last 1 --group-by host --prune",
                        "check --read-data", "restore latest --target restored"):
            self.run_client(*restic, *command.split())

    def try_all(self, **options):
        self.begin(self.primary, 'mode = "semi_sync"\n', **options)
        tree = self.make_tree()
        for client in (self.aws, self.boto3, self.s3cmd, self.rclone):
            with self.subTest(client.__name__):
                client()
                self.assertEqual(digests_of(self.path(f"back-{client.__name__}")), tree)
        self.restic()
        self.assertEqual(digests_of(self.path("restored", "tree")), tree)
        self.wait_settled(self.daemon)
        listing = self.listing_of("rgw")
        self.assertEqual([self.listing_of(store) for store in ("dir", "rocks")], [listing] * 2)
        self.assertEqual({key.partition("/")[0] for key in listing}, {"aws", "boto3", "s3cmd", "rclone", "restic"})
        for key in ("aws", "boto3", "s3cmd", "rclone"):
            etag = f'"{listing[key + "/deep/large"]}"'
            self.assertRegex(etag, '-[23]"')
            self.check_everywhere(f"{key}/deep/large", noise(11 * MIB + 1), etag)
        self.assertNotIn("s3 request", self.daemon.log())

    def test_over_http(self):
        self.primary = self.primaries[0]
        self.try_all()

    def test_over_https(self):
        self.primary = self.primaries[1]
        self.try_all(tls=True)


class Debians(AllClients, WithClients):
    primaries = "rgw", "rocks"


class Todays(AllClients, WithClients):
    programs = os.path.join(TODAYS, "bin")
    primaries = "dir", "rgw"

    @classmethod
    def setUpClass(cls):
        code = subprocess.run([os.path.join(HERE, "todays_clients.sh"), TODAYS], check=False).returncode
        if code == 77:
            raise unittest.SkipTest("there is no micromamba")
        assert code == 0, "today's clients cannot be installed"

    def test_over_https_they_upload_nothing_to_rgw_itself(self):
        """So it is the gateway that lets them in `test_over_https`."""
        self.make_certificate("s3")
        self.make_tree()
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.path("s3.pem"), self.path("s3.key"))
        front = socketserver.ThreadingTCPServer(("127.0.0.1", 0), ToRgw)
        front.socket, front.daemon_threads = tls.wrap_socket(front.socket, server_side=True), True
        threading.Thread(target=front.serve_forever, daemon=True).start()
        self.addCleanup(front.server_close)
        self.addCleanup(front.shutdown)
        variables = {**self.environment(), **rgw_keys(), "AWS_CA_BUNDLE": self.path("s3.pem"), "AWS_MAX_ATTEMPTS": "1",
                     "AWS_ENDPOINT_URL": f"https://127.0.0.1:{front.server_address[1]}"}
        for command, works in ((f"aws s3 ls {self.rgw_bucket}", True), (f"aws s3 cp tree/deep/er/small s3://{self.rgw_bucket}", False),
                               (f"""python3 -c 'import boto3; boto3.client("s3").put_object(Bucket="{self.rgw_bucket}", """
                                """Key="k", Body=b"1")'""", False)):
            done = subprocess.run(command, shell=True, cwd=self.home, env=variables, capture_output=True, timeout=120, check=False)
            self.assertEqual(done.returncode == 0, works, done.stderr)
        self.assertNotIn("Contents", self.rgw.list_objects(Bucket=self.rgw_bucket))

    def test_the_page(self):
        """Each block of docs/s3.md, as it stands there but for places and ports."""
        with open(os.path.join(HERE, "..", "..", "docs", "s3.md"), encoding="utf-8") as file:
            page = re.sub("/etc/godwit/|/var/lib/|/srv/", self.home + "/", file.read())
        page = page.replace(":9000", f":{self.s3_port}").replace("s3://backups?endpoint=https://s3.sgp1.example.com", self.urls["rgw"])
        blocks = {kind: re.findall(f"```{kind}\n(.*?)```", page, re.DOTALL) for kind in ("console", "toml", "sh", "python")}
        subprocess.run(["bash", "-c", blocks["console"][0].removeprefix("$ ")], check=True)
        with open(self.path("godwit.toml"), "w", encoding="utf-8") as file:
            file.write(f'{blocks["toml"][0]}[api]\nlisten = "127.0.0.1:{self.port}"\n')
        self.assertIn("backups = group backups", self.godwit("config", "check").stdout)
        self.daemon = self.start().wait_ready()
        tree = self.make_tree("photos")
        said = self.run_client("bash", "-ec", "".join(blocks["sh"]) + 'python3 -c "$0"', blocks["python"][0])
        self.authority = None
        self.assertEqual(self.send("GET", said.splitlines()[-1].partition(str(self.s3_port))[2]), (200, b"mine"))
        self.wait_settled(self.daemon, "/api/v1/groups/backups")
        self.run_client(*re.search("`(restic -r .*?)`", page)[1].split())
        self.assertEqual(digests_of(self.path("DIR", "photos")), tree)


class ALostRegion(WithClients):
    def rgw_b(self, action):
        subprocess.run([os.path.join(HERE, "..", "rgw", "rgw.sh"), action, "b"], check=True)

    def test_a_backup_ends_well_and_each_region_alone_restores_it(self):
        endpoint = os.environ["GODWIT_TEST_S3_B"]
        keys = rgw_keys()
        client_of(endpoint, *keys.values()).create_bucket(Bucket=self.rgw_bucket)
        self.urls["rgw"] = f"s3://{self.rgw_bucket}?endpoint={endpoint}"
        self.begin(group='mode = "semi_sync"\nlate_write_window = "2s"\nhealth_check_interval_seconds = 1\n')
        os.mkdir(self.path("tree"))
        for number in range(24):
            with open(self.path("tree", str(number)), "wb") as file:
                file.write(noise(5 * MIB, number))
        restic = ("restic", "-r", f"s3:{self.endpoint}/bucket")
        self.run_client(*restic, "init")
        with subprocess.Popen([*restic, "backup", "--limit-upload=16384", "tree"], cwd=self.home, env=self.environment(),
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as backup:
            self.addCleanup(backup.kill)
            self.wait_for(lambda: digests_of(self.path("dir", "data")))
            self.rgw_b("crash")
            try:
                self.assertIsNone(backup.poll(), "the backup was over too early")
                self.wait_for(lambda: self.daemon.get(GROUP)["primary"] != "rgw")
            finally:
                self.rgw_b("revive")
            said = backup.communicate(timeout=300)[0]
        self.assertEqual(backup.returncode, 0, said + self.daemon.log())
        self.assertIn("no errors were found", self.run_client(*restic, "check", "--read-data"))
        self.wait_settled(self.daemon)
        self.assertEqual(self.daemon.stop(), 0)
        self.godwit("copy", self.urls["rocks"], self.path("of rocks"))
        for number, repository in enumerate((f"s3:{endpoint}/{self.rgw_bucket}", "dir", "of rocks")):
            self.run_client("restic", "-r", repository, "--no-lock", "--no-cache", "restore", "latest",
                            "--target", f"back-{number}", **keys)
            self.assertEqual(digests_of(self.path(f"back-{number}", "tree")), digests_of(self.path("tree")), repository)


if __name__ == "__main__":
    unittest.main(warnings="ignore")  # boto3 leaves its connections open
