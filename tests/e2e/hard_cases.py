"""Hard cases of replication: narrow links, overload, refused objects and lossy failovers.

The tests are slow, so pytest collects this file only if it is named: `scripts/test hard_cases`.

A limit in seconds appears here as the bytes that a saturated link carries in that time, so that a
busy machine cannot fail a test. `scripts/bench narrow-link` measures the times.
"""
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import subprocess
import sys
import textwrap
import threading
import time

import botocore
import pytest

from support import sites
from support.daemon import GROUP, SLOW_PRIMARY_TOLERANCE, paths_below
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import MIB, client_of, noise
from support.linked_sites import BUCKET, MBIT, S3_ERRORS, LinkedSites
from support.programs import require, run
from support.relay import Relay
from support.wait import DEFAULT_TIMEOUT, eventually

UNPRIVILEGED = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] * (os.getuid() == 0)
# A small body travels inside the log's segments, and a large body is an object of its own.
with_each_size = pytest.mark.parametrize("size", [100, 200_000], ids=["small", "large"])


@pytest.fixture
def lab(make_daemon, set_test_hook):
    """The sites `a` and `b`, not yet started. A new primary accepts writes directly after a loss."""
    set_test_hook("GODWIT_TEST_LOSS_PAUSE", "0s")
    with LinkedSites([make_daemon("a"), make_daemon("b")]) as linked:
        yield linked


@pytest.fixture
def hosted_target(lab):
    """The S3 service that holds the store of the site `b`."""
    service = lab.enter_context(FakeS3())
    lab.stores[lab.sites[1]] = service.url()
    return service


@pytest.fixture
def disks(gateway):
    """A gateway with the directories a and b, not yet started."""
    gateway.stores, gateway.primary = {name: f"file://{gateway.home}/{name}" for name in "ab"}, "a"
    return gateway


def put_eventually(lab, site, key, body=b"1"):
    eventually(lambda: lab.put(site, key, body), ignoring=S3_ERRORS)


def wait_for_content(path, body):
    eventually(lambda: path.read_bytes() == body, ignoring=(FileNotFoundError,))


def keys_to_review(daemon, group=GROUP):
    return {item["key"] for item in daemon.get_json(f"{group}/review")["items"]}


# A narrow link between healthy sites

def test_reads_and_listings_do_not_wait_for_another_clients_large_put(lab):
    a, b = lab.start(witness=False, group=SLOW_PRIMARY_TOLERANCE).sites
    key, body = "videos/holiday", noise(32 * MIB)
    lab.put(a, key, b"old")
    sent = lab.limit(4 * MBIT).count_bytes(a, b)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        upload = pool.submit(lab.put, a, key, body)
        try:
            for progress in MIB // 4, MIB, 2 * MIB:
                eventually(lambda progress=progress: sent() > progress)
                top_level = lab.s3[a].list_objects_v2(Bucket=BUCKET, Delimiter="/")
                assert top_level["CommonPrefixes"] == [{"Prefix": "videos/"}]
                assert lab.keys(a) == [key]
                assert lab.s3[a].head_object(Bucket=BUCKET, Key=key)["ContentLength"] in (3, len(body))
                assert lab.get(a, key) in (b"old", body)
                assert sent() < len(body) / 2, "the requests have waited for the copy"
        finally:
            lab.limit()
        upload.result()
    assert lab.get(a, key) == body


def test_a_large_put_reaches_the_other_site_while_the_client_still_sends(lab):
    a, b = lab.start(witness=False, group=SLOW_PRIMARY_TOLERANCE).sites
    body, sent = noise(48 * MIB), lab.count_bytes(a, b)
    with lab.begin_put(a, "large", len(body)) as upload:
        upload.send(body[:-1])
        # With two equal links, the share that remains now is added to the time of the PUT.
        eventually(lambda: sent() > 0.8 * len(body))
        upload.send(body[-1:])
        assert upload.getresponse().status == 200
    lab.lose(a)
    assert sent() < 1.15 * len(body)
    lab.promote(b)
    assert lab.get(b, "large") == body


def test_concurrent_writes_cross_a_busy_link_once(lab):
    a, b = lab.start(witness=False, group=SLOW_PRIMARY_TOLERANCE).sites
    body, count = noise(200_000), 96
    sent = lab.limit(20 * MBIT).count_bytes(a, b)
    with concurrent.futures.ThreadPoolExecutor(8) as clients:
        list(clients.map(lambda number: lab.put(a, f"k{number}", body), range(count)))
    lab.wait_in_sync()
    assert 1 <= sent() / (count * len(body)) <= 1.15


@contextlib.contextmanager
def bulk_load(lab, site, bytes_per_second):
    """Runs four writers that together try to reach this rate. Yields the acknowledged keys."""
    body, writers, acknowledged, stopping = noise(500_000), 4, [], threading.Event()

    def write(writer):
        for key in (f"{writer}-{number}" for number in itertools.count()):
            next_write = time.monotonic() + writers * len(body) / bytes_per_second
            with contextlib.suppress(*S3_ERRORS):
                lab.put(site, key, body)
                acknowledged.append(key)
            if stopping.wait(next_write - time.monotonic()):
                return

    with concurrent.futures.ThreadPoolExecutor(writers) as pool:
        running = [pool.submit(write, writer) for writer in range(writers)]
        try:
            yield acknowledged
        finally:
            stopping.set()
        for writer in running:
            writer.result()


def test_a_target_that_restarts_during_a_bulk_load_gets_in_sync_again(lab):
    rate = 16 * MBIT
    a, b = lab.start(witness=False, group=SLOW_PRIMARY_TOLERANCE).limit(rate).sites
    with bulk_load(lab, a, 2 * rate) as acknowledged:
        eventually(lambda: len(acknowledged) > 10)
        lab.lose(b)
        before = len(acknowledged)
        eventually(lambda: len(acknowledged) > before + 40)  # The link needs ten seconds for these.
        assert lab.target_at(a)["standing"] == "behind"
        lab.launch(b)
        sent, budget = lab.count_bytes(a, b), 60 * rate
        eventually(lambda: lab.target_at(a)["standing"] == "in_sync" or sent() > budget, interval=0.5)
        assert sent() <= budget, lab.target_at(a)
        eventually(lambda: a.status(sites.MAIN)["copies_written"] == 2)


# The loss of the primary

def test_a_failover_under_overload_keeps_the_files_that_have_arrived(lab):
    a, b = lab.start("async", witness=False, group=SLOW_PRIMARY_TOLERANCE).sites
    keys, body = [f"{number:04}" for number in range(1000)], noise(8192)
    lab.limit(1 * MBIT)
    for key in keys:
        lab.put(a, key, body)
    lab.limit(2 * MBIT)
    eventually(lambda: lab.count_arrived(b, keys) >= 0.6 * len(keys))
    lab.lose(a)
    arrived = lab.count_arrived(b, keys)
    assert arrived < len(keys), "the link has carried the whole backlog"
    lab.promote(b)
    served = lab.keys(b)
    assert len(served) >= 0.95 * arrived
    assert served == keys[:len(served)]


def test_a_bucket_that_is_created_behind_a_large_object_prevents_no_failover(lab):
    a, b = lab.start("async", group='max_failover_lag = "1h"\n').sites
    sent = lab.limit(4 * MBIT).count_bytes(a, b)
    lab.put(a, "large", noise(64 * MIB))
    eventually(lambda: sent() > MIB)
    lab.s3[a].create_bucket(Bucket="second")
    assert not lab.target_at(a)["caught_up"]
    lab.lose(a)
    put_eventually(lab, b, "later")
    lab.put(b, "later", bucket="second")


class Restic:
    """A repository in BUCKET, which restic reaches through `proxy`."""

    def __init__(self, proxy):
        self._command = [require("restic"), "--no-cache", "--cacert", proxy.home / "ca.pem",
                         "--repo", f"s3:https://localhost:{proxy.port}/{BUCKET}"]
        self._environment = {"RESTIC_PASSWORD": "secret", "AWS_ACCESS_KEY_ID": "admin",
                             "AWS_SECRET_ACCESS_KEY": sites.admin_secret(proxy.home)}
        run(*self._command, "init", env=self._environment)

    @contextlib.contextmanager
    def backup(self, data):
        """Yields a backup that has read `data`. The block's end waits for the backup's exit."""
        with subprocess.Popen([*self._command, "backup", "--stdin"], env=self._environment,
                              stdin=subprocess.PIPE) as process:
            try:
                process.stdin.write(data)
                process.stdin.flush()
                yield process
            except BaseException:
                process.kill()
                raise

    def can_restore(self, data):
        """Returns True if the latest snapshot is readable, and contains `data`."""
        return subprocess.run([*self._command, "--no-lock", "dump", "latest", "stdin"],
                              env=self._environment, stdout=subprocess.PIPE, check=False).stdout == data


@pytest.mark.skipif(not sites.HAPROXY, reason="needs haproxy")
def test_a_backup_that_outlives_a_lossy_failover_fails_or_can_be_restored(lab, monkeypatch):
    monkeypatch.delenv("GODWIT_TEST_LOSS_PAUSE")  # The default pause must outlast restic's retries.
    a, b = lab.start("async", group='max_failover_lag = "1h"\n').sites
    restic, data = Restic(lab.enter_context(sites.Proxy(lab.home))), noise(30 * MIB)
    lab.wait_in_sync().limit(2 * MBIT)
    with restic.backup(data) as interrupted:
        packs = eventually(lambda: lab.keys(a, "data/"))
        lab.lose(a)
        eventually(lambda: packs[0] not in lab.keys(b), ignoring=S3_ERRORS)
    assert interrupted.returncode != 0 or restic.can_restore(data), "the snapshot is broken"

    put_eventually(lab, b, "the pause has ended")
    with restic.backup(data) as later:
        pass
    assert later.returncode == 0
    assert restic.can_restore(data)


def test_a_former_primary_gets_the_new_writes_before_it_sends_its_lost_writes(lab):
    a, b = lab.start("async", witness=False, group=SLOW_PRIMARY_TOLERANCE).sites
    rate, dumps = 8 * MBIT, [f"dump-{number}" for number in range(8)]
    lab.put(a, "index", b"old")
    lab.wait_in_sync().limit(rate).isolate(a)
    for key in dumps:
        lab.put(a, key, noise(5 * MIB, key))
    lab.lose(a)
    lab.promote(b)
    lab.put(b, "index", b"new")

    sent = lab.count_bytes(a, b)
    lab.launch(a)
    eventually(lambda: lab.target_at(b)["standing"] == "in_sync")
    wait_for_content(lab.file(a, "index"), b"new")
    assert sent() < 15 * rate
    eventually(lambda: keys_to_review(b, sites.MAIN) == {f"{BUCKET}/{key}" for key in dumps})


def test_a_returning_primary_closes_a_bucket_that_a_forced_failover_has_made_public_again(lab):
    def is_public(site):
        anonymous = client_of(lab.s3[site].meta.endpoint_url, verify=str(lab.home / "ca.pem"),
                              signature_version=botocore.UNSIGNED)
        try:
            return anonymous.get_object(Bucket=BUCKET, Key="k")["Body"].read() == b"secret"
        except anonymous.exceptions.ClientError as error:
            assert error.response["Error"]["Code"] == "AccessDenied"
            return False

    a, b = lab.start(witness=False).sites
    lab.put(a, "k", b"secret")
    lab.s3[a].put_bucket_policy(Bucket=BUCKET, Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{BUCKET}/*"}]}))
    lab.wait_in_sync().lose(b)
    eventually(lambda: lab.s3[a].delete_bucket_policy(Bucket=BUCKET), ignoring=S3_ERRORS)
    eventually(lambda: not is_public(a))
    lab.lose(a)
    lab.launch(b)
    lab.promote(b)
    eventually(lambda: is_public(b))

    lab.launch(a)
    eventually(lambda: not is_public(b))
    eventually(lambda: not is_public(a))


# Stores that refuse or lose objects

@pytest.mark.parametrize("refused", [(f"{BUCKET}/",), (f"{BUCKET}/", ".godwit/bodies/")], ids=["names", "bodies"])
def test_the_writes_that_a_target_refuses_are_at_risk_and_leave_no_key_unreadable(lab, hosted_target, refused):
    def count_lacking():
        stored = [each.body for each in hosted_target.memory.buckets["bucket"].objects.copy().values()]
        return sum(body not in stored for body in bodies.values())

    a, b = lab.start("async", group='max_failover_lag = "10s"\n').sites
    bodies = {f"document-{number}": noise(100_000, number) for number in range(20)}
    for key in bodies:
        lab.put(a, key, b"old")
    lab.wait_in_sync()
    hosted_target.rules.append(
        lambda request: request.method == "PUT" and request.key.startswith(refused) and refuse(403, "AccessDenied"))
    for key, body in bodies.items():
        lab.put(a, key, body)
    eventually(lambda: lab.target_at(a)["holes"] >= count_lacking())
    target = lab.target_at(a)
    assert target["writes_at_risk"] >= count_lacking(), target

    lab.lose(a)
    if target["standing"] == "in_sync":
        lab.promote(b)
        for key, body in bodies.items():
            assert lab.get(b, key) in (b"old", body), key


@with_each_size
def test_a_key_that_the_target_keeps_throttling_prevents_no_failover(lab, hosted_target, size):
    hosted_target.rules.append(lambda request: (request.method, request.key) == ("PUT", f"{BUCKET}/odd")
                               and refuse(409, "OperationAborted"))
    a, b = lab.start().sites
    with contextlib.suppress(*S3_ERRORS):
        lab.put(a, "odd", noise(size))
    keys = [f"plain-{number:02}" for number in range(15)]
    for key in keys:
        lab.put(a, key)
    eventually(lambda: f"{BUCKET}/{keys[-1]}" in hosted_target.memory.buckets["bucket"].objects)
    eventually(lambda: lab.target_at(a)["standing"] == "in_sync")
    lab.lose(a)
    put_eventually(lab, b, "later")
    assert lab.keys(b, "plain-") == keys


def test_a_refused_object_makes_the_target_keep_no_replaced_bodies_of_other_keys(disks):
    def bytes_in_target():
        return sum(path.stat().st_size for path in paths_below(target) if path.is_file())

    def is_refusal_reported():
        status = daemon.status()
        return status["targets"][0]["holes"] or "locked/second" in repr(status.get("background_failures"))

    daemon, target = disks.daemon, disks.home / "b"
    disks.configure(group='mode = "async"\n')
    daemon.start(under=UNPRIVILEGED).wait_settled()
    daemon.put("locked/first")
    wait_for_content(target / "locked/first", b"x")
    (target / "locked").chmod(0o555)
    try:
        daemon.put("locked/second")
        eventually(is_refusal_reported)
        for number in range(25):
            daemon.put("state", noise(MIB, number))
            wait_for_content(target / "state", noise(MIB, number))
    finally:
        (target / "locked").chmod(0o755)
    daemon.cli("review", "retry", "--all", expect=None)
    wait_for_content(target / "locked/second", b"x")
    eventually(lambda: bytes_in_target() < 5 * MIB, ignoring=(FileNotFoundError,))
    eventually(lambda: not keys_to_review(daemon))


@with_each_size
def test_a_write_whose_only_copy_another_program_removes_is_restored_or_reported(disks, size):
    def lost_keys():
        return {key for key in keys if disks.send_signed("GET", f"/bucket/{key}") != (200, body)}

    daemon, keys, body = disks.daemon, ("overwritten", "added"), noise(size)
    disks.start(group='mode = "semi_sync"\non_insufficient_acks = "degrade"\n').put(keys[0], b"old")
    daemon.wait_settled()
    (disks.home / "b").rename(disks.home / "unplugged")
    for key in keys:
        disks.put(key, body)
        wait_for_content(disks.home / "a" / key, body)
        (disks.home / "a" / key).unlink()
    (disks.home / "unplugged").rename(disks.home / "b")
    eventually(lambda: daemon.status()["targets"][0]["standing"] == "in_sync")
    eventually(lambda: lost_keys() <= keys_to_review(daemon))
    eventually(lambda: not lost_keys() or daemon.status()["attention"])


# The cost of a write

def test_a_versioned_overwrite_needs_at_most_four_fsyncs(disks):
    def put_all():
        for key in keys:
            disks.put(key, os.urandom(4096))
        disks.put("barrier", body := os.urandom(16))
        wait_for_content(disks.home / "a/bucket/barrier", body)
        return len(re.findall(r"sync(?:fs)?\(", trace.read_text()))

    del disks.stores["b"]
    keys, trace = [f"folder/{number}" for number in range(60)], disks.home / "trace"
    disks.configure(group="", s3='new_buckets_in = "g"\n')
    disks.daemon.start(under=(require("strace"), "-D", "-fy", "-e", "trace=/sync", "-o", trace))
    disks.s3 = client_of(disks.endpoint)
    disks.s3.create_bucket(Bucket="bucket")
    disks.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    before = put_all()
    # The margin covers the barrier and periodic work.
    assert 0 < (put_all() - before) / len(keys) <= 4.5


# The Python package

@pytest.fixture
def run_program(build, godwit):
    """Runs Python code on a machine with an empty disk, and returns the code's output."""
    homes = (godwit.home / f"disk-{number}" for number in itertools.count())

    def run_code(code, *arguments):
        environment = {**CREDENTIALS, "PYTHONPATH": build / "python", "XDG_STATE_HOME": next(homes)}
        done = subprocess.run([sys.executable, "-B", "-c", textwrap.dedent(code), *arguments], text=True,
                              env=godwit.environment(environment), stdout=subprocess.PIPE,
                              timeout=DEFAULT_TIMEOUT, check=True)
        return done.stdout.strip()

    return run_code


WRITE_IN_BOTH_REGIONS = """
    import sys, time, godwit
    from godwit.stores.replication import ConflictResolution, ReplicatedStore, ReplicationConfig, ReplicaTarget

    east_url, west_endpoint, *order = sys.argv[1:]
    west = godwit.get_store("s3", bucket="bucket", endpoint=west_endpoint)
    target = ReplicaTarget("west", west, "west")
    store = ReplicatedStore(east_url, ReplicationConfig(
        targets=[target], conflict_resolution=ConflictResolution.LAST_WRITE_WINS))
    store.save({"run_id": "first"})
    store.full_sync()
    target.pause()
    for region in order:
        {"east": store, "west": west}[region].save({"run_id": "r1", "region": region})
        time.sleep(2)  # S3 records times in whole seconds.
    target.resume()
    for _ in range(20):
        store.full_sync()
        if store.get("r1")["region"] == west.get("r1")["region"] == order[-1]:
            break
        time.sleep(0.5)
    print(store.get("r1")["region"], west.get("r1")["region"], store.metrics.conflicts_detected > 0)
    store.close()
"""


@pytest.mark.parametrize("earlier, later", [("east", "west"), ("west", "east")])
def test_the_later_of_two_regions_writes_wins_under_last_write_wins(run_program, earlier, later):
    with FakeS3() as east, FakeS3() as west:
        assert run_program(WRITE_IN_BOTH_REGIONS, east.url(), west.endpoint, earlier, later) == f"{later} {later} True"


OPEN_STORE = """
    import os, sys, godwit

    east, west, europe = sys.argv[1:]
    store = godwit.open(east, {"west": west, "europe": europe}, mode="async")
"""


def test_a_silent_target_fails_no_read_of_a_program_with_an_empty_disk(run_program):
    def read_beside_a_silent_target(_):
        with FakeS3() as east, FakeS3() as west, FakeS3() as europe, Relay(west.port) as link:
            urls = east.url(), f"s3://bucket?endpoint={link.endpoint}", europe.url()
            run_program(OPEN_STORE + "    store.save({'run_id': 'r1'}); store.full_sync(); store.close()", *urls)
            link.hang()
            return run_program(OPEN_STORE + "    print(store.get('r1').run_id, flush=True); os._exit(0)", *urls)

    groups = 6  # The old core fails only some of these reads.
    with concurrent.futures.ThreadPoolExecutor(groups) as pool:
        assert list(pool.map(read_beside_a_silent_target, range(groups))) == ["r1"] * groups
