"""`godwit.backup` on two real regions: tests/support/with_rgw.sh COMMAND gives them."""

import asyncio
import contextlib
import json
import os
import tempfile
import time
import unittest
from datetime import datetime, timedelta, timezone
from pathlib import Path
from unittest import mock
from urllib.parse import urlsplit

import godwit
from godwit.backup import (
    BackupManager,
    BackupMetadata,
    GodwitError,
    NetworkError,
    ReplicationManager,
    S3Client,
)
from godwit.errors import NotFoundError, TimedOutError

REGIONS = {"sgp1": "GODWIT_TEST_S3_A", "nyc3": "GODWIT_TEST_S3_B"}


class Link:
    """The way to a region, which can be cut."""

    def __init__(self, endpoint):
        self.upstream = urlsplit(endpoint)
        self.whole = True
        self.moves = asyncio.Event()
        self.moves.set()
        self.writers = set()

    async def open(self):
        self.server = await asyncio.start_server(self.connect, "127.0.0.1", 0)
        self.endpoint = f"http://127.0.0.1:{self.server.sockets[0].getsockname()[1]}"

    async def connect(self, reader, writer):
        if not self.whole:
            writer.close()
            return
        upstream = await asyncio.open_connection(self.upstream.hostname, self.upstream.port)
        await asyncio.gather(self.pump(reader, upstream[1]), self.pump(upstream[0], writer))

    async def pump(self, reader, writer):
        self.writers.add(writer)
        with contextlib.suppress(ConnectionError):
            while piece := await reader.read(1 << 16):
                await self.moves.wait()
                writer.write(piece)
                await writer.drain()
        writer.close()
        self.writers.discard(writer)

    def cut(self):
        self.whole = False
        for writer in self.writers:
            writer.transport.abort()

    def hang(self):
        """Connections stay, and nothing comes through."""
        self.moves.clear()

    def mend(self):
        self.whole = True
        self.moves.set()

    def close(self):
        self.server.close()
        self.moves.set()
        self.cut()


class TwoRegions(unittest.IsolatedAsyncioTestCase):
    """Each test finds two empty buckets, each behind a link."""

    def setUp(self):
        if REGIONS["sgp1"] not in os.environ:
            self.skipTest("there are no regions: run it by tests/support/with_rgw.sh")
        import boto3

        home = tempfile.TemporaryDirectory()
        self.addCleanup(home.cleanup)
        self.home = home.name
        self.buckets = {}
        for region, variable in REGIONS.items():
            s3 = boto3.resource("s3", endpoint_url=os.environ[variable], region_name="us-east-1")
            self.addCleanup(s3.meta.client.close)
            self.buckets[region] = s3.create_bucket(Bucket=f"genesis-backups-{region}")
            self.buckets[region].objects.delete()

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)  # or it tells of each call of boto3
        self.links = {region: Link(os.environ[variable]) for region, variable in REGIONS.items()}
        environment = {"XDG_STATE_HOME": self.home}
        for region, link in self.links.items():
            await link.open()
            self.addCleanup(link.close)
            environment[f"GODWIT_S3_ENDPOINT_{region.upper()}"] = link.endpoint
        variables = mock.patch.dict(os.environ, environment)
        variables.start()
        self.addCleanup(variables.stop)

    def contents(self, region):
        """The backups of a region, without what godwit keeps there for itself."""
        objects = self.buckets[region].objects.all()
        return {o.key: o.get()["Body"].read() for o in objects if not o.key.startswith(".godwit/")}


class BackupTest(TwoRegions):
    async def asyncSetUp(self):
        await super().asyncSetUp()
        self.sgp1, self.nyc3 = (S3Client(bucket_name=f"genesis-backups-{region}", region=region)
                                for region in REGIONS)
        self.manager = ReplicationManager(self.sgp1, self.nyc3)
        self.addAsyncCleanup(self.manager.stop)
        self.file = Path(self.home, "orders.db")
        self.file.write_bytes(b"all orders")

    async def target_answers(self):
        """Whether the manager has seen that the other region is back."""
        (target,) = json.loads(await self.manager._ask(lambda store: store.status()))["targets"]
        return target["health"] == "healthy"

    async def test_a_deleted_backup_is_brought_back_to_both_regions(self):
        manager = ReplicationManager(self.sgp1, self.nyc3, keep_versions=timedelta(days=7))
        self.addAsyncCleanup(manager.stop)
        backup = await BackupManager(self.sgp1).create_backup(self.file, {"database": "orders"})
        await (await manager.replicate_backup(backup))
        before = datetime.now(timezone.utc)
        await asyncio.sleep(0.01)
        await manager.delete_backup(backup)
        self.assertEqual((await self.sgp1.list_backups(), await self.nyc3.list_backups()), ([], []))
        (deleted,) = await manager.versions(backup.key)
        (step,) = await manager.restore(prefix="", at=before)
        self.assertEqual(step.version, deleted)
        await manager.sync_all_backups()
        for region in REGIONS:
            self.assertEqual(self.contents(region), {backup.key: b"all orders"})
            self.assertEqual(self.buckets[region].Object(backup.key).metadata["database"], "orders")

    async def test_what_a_backup_replaces_in_the_other_region_waits_for_review(self):
        await self.manager.sync_all_backups()
        self.buckets["nyc3"].put_object(Key="dump", Body=b"theirs")
        await (await self.manager.replicate_backup(await self.sgp1.upload(b"ours", "dump")))
        (item,) = await self.manager.review()
        self.assertEqual((item.kind, item.key, item.region), ("conflict", "dump", "nyc3"))
        await self.manager.resolve(item, "drop")
        self.assertEqual((await self.manager.review(), self.contents("nyc3")), ([], {"dump": b"ours"}))

    async def test_a_backup_is_restored_as_it_was(self):
        backups = BackupManager(self.sgp1)
        backup = await backups.create_backup(self.file, {"database": "orders"})
        self.assertEqual(backup.size_bytes, 10)
        self.assertEqual(self.buckets["sgp1"].Object(backup.key).metadata["database"], "orders")
        copy = Path(self.home, "restored.db")
        await backups.restore(BackupMetadata(backup.key), copy)
        self.assertEqual(copy.read_bytes(), b"all orders")
        with self.assertRaises(NotFoundError):
            await backups.restore(BackupMetadata("none"), copy)
        checksum = {"checksum": backup.checksum}
        self.buckets["sgp1"].put_object(Key=backup.key, Body=b"damaged", Metadata=checksum)
        with self.assertRaisesRegex(GodwitError, "damaged"):
            await backups.restore(backup, copy)
        self.assertEqual(copy.read_bytes(), b"all orders")

    async def test_all_backups_are_listed_each_with_a_checksum(self):
        await asyncio.gather(*(self.sgp1.upload(b"%d" % n, f"{n:04}") for n in range(1001)))
        other = self.buckets["sgp1"].put_object(Key="other", Body=b"of another tool")
        listed = await self.sgp1.list_backups()
        keys = [entry["key"] for entry in listed]
        self.assertEqual(keys, [f"{n:04}" for n in range(1001)] + ["other"])
        self.assertEqual(len({entry["metadata"]["checksum"] for entry in listed}), 1002)
        self.assertEqual(listed[-1]["metadata"]["checksum"], other.e_tag.strip('"'))
        self.assertEqual(listed, await self.sgp1.list_backups())

    async def test_a_new_backup_is_replicated_by_itself(self):
        backup = await BackupManager(self.sgp1, self.manager).create_backup(self.file)
        await (await self.manager.replicate_backup(backup))
        self.assertEqual(self.contents("nyc3"), {backup.key: b"all orders"})

    async def test_what_is_queued_arrives_after_a_restart(self):
        self.links["nyc3"].cut()  # first: a put that breaks off would be in doubt for a minute
        await self.manager.start()
        backup = await self.sgp1.upload(b"1", "one")
        status = await self.manager.replicate_backup(backup)
        with self.assertRaises(TimedOutError):
            await status.wait(timeout=0.2)
        self.assertEqual(self.manager.get_replication_status()["queue_size"], 1)
        await self.manager.stop()
        self.assertFalse(self.manager.get_replication_status()["running"])
        self.links["nyc3"].mend()
        await self.manager.start()
        await self.manager.stop(drain_seconds=30)
        self.assertEqual(self.contents("nyc3"), {"one": b"1"})

    async def test_those_who_wait_for_a_lost_region_hold_up_nobody(self):
        await self.manager.start()
        backups = await asyncio.gather(*(self.sgp1.upload(b"1", str(n)) for n in range(40)))
        self.links["nyc3"].cut()
        waiting = [asyncio.ensure_future(await self.manager.replicate_backup(backup))
                   for backup in backups]
        start = time.monotonic()
        await self.sgp1.download("1")
        self.assertLess(time.monotonic() - start, 1)
        self.links["nyc3"].mend()
        await asyncio.gather(*waiting)
        self.assertEqual(len(self.contents("nyc3")), 40)

    async def test_the_event_loop_goes_on_meanwhile(self):
        async def longest_pause():
            longest = 0
            with contextlib.suppress(asyncio.CancelledError):
                while True:
                    start = time.monotonic()
                    await asyncio.sleep(0)
                    longest = max(longest, time.monotonic() - start)
            return longest

        watching = asyncio.create_task(longest_pause())
        await self.sgp1.upload(bytes(30 << 20), "large")
        await self.manager.sync_all_backups()
        await self.manager.verify_replication()
        watching.cancel()
        self.assertLess(await watching, 0.2)

    async def test_who_waits_is_told_why_a_backup_does_not_arrive(self):
        manager = ReplicationManager(self.sgp1, S3Client(bucket_name="no-such-bucket", region="nyc3"))
        self.addAsyncCleanup(manager.stop)
        status = await manager.replicate_backup(await self.sgp1.upload(b"1", "one"))
        while not manager.get_replication_status()["last_error"]:
            await asyncio.sleep(0.1)
        with self.assertRaisesRegex(TimedOutError, "nyc3: .*NoSuchBucket"):
            await status.wait(timeout=0.1)
        self.assertIn("NoSuchBucket", manager.get_replication_status()["last_error"])

    async def test_buckets_that_were_made_anew_are_used(self):
        await self.manager.sync_all_backups()
        await self.manager.stop()
        for bucket in self.buckets.values():
            bucket.objects.delete()
        await (await self.manager.replicate_backup(await self.sgp1.upload(b"1", "one")))
        self.assertEqual(self.contents("nyc3"), {"one": b"1"})

    async def test_a_damaged_copy_is_found_and_mended(self):
        await self.sgp1.upload(b"1", "one")
        await self.manager.sync_all_backups()
        self.buckets["nyc3"].put_object(Key="one", Body=b"2")
        found = await self.manager.verify_replication()
        self.assertEqual((found["is_consistent"], found["different_backups"]), (False, ["one"]))
        await self.manager.sync_all_backups()
        self.assertEqual((self.contents("sgp1"), self.contents("nyc3")), ({"one": b"1"},) * 2)

    async def test_a_lag_over_the_threshold_is_logged(self):
        manager = ReplicationManager(self.sgp1, self.nyc3, replication_lag_threshold_seconds=0.5)
        self.addAsyncCleanup(manager.stop)
        await manager.sync_all_backups()
        self.links["nyc3"].cut()
        with self.assertLogs("godwit.backup", "WARNING") as logged:
            await manager.replicate_backup(await self.sgp1.upload(b"1", "one"))
            while not logged.output:
                await asyncio.sleep(0.1)
        self.assertIn("nyc3 lags", logged.output[0])

    async def test_so_many_backups_are_copied_at_once(self):
        self.manager.max_concurrent_replications = 2
        await self.manager.start()
        self.manager.max_concurrent_replications = 9
        for backup in await asyncio.gather(*(self.sgp1.upload(b"1", str(n)) for n in range(20))):
            await self.manager.replicate_backup(backup)
        (target,) = json.loads(await self.manager._ask(lambda store: store.status()))["targets"]
        self.assertEqual(target["workers"], 9)

    async def test_what_was_put_into_a_lost_region_by_others_may_be_at_risk_too(self):
        await self.sgp1.upload(b"1", "one")
        await self.manager.sync_all_backups()
        await self.sgp1.upload(b"2", "two")
        self.links["sgp1"].cut()
        for dry_run in (True, False):
            report = await self.manager.failover(dry_run=dry_run)
            self.assertFalse(report["exact"])
            self.assertLess(report["last_sync_time"], datetime.now(timezone.utc).isoformat())

    async def test_a_region_that_hangs_is_told_within_seconds(self):
        await self.sgp1.upload(b"1", "one")
        await self.manager.sync_all_backups()
        for region in ("nyc3", "sgp1"):
            self.links[region].hang()
            start = time.monotonic()
            found = await self.manager.verify_replication()
            self.assertLess(time.monotonic() - start, 20)
            self.assertEqual((found["is_consistent"], found["primary_count"]), (None, None))
            self.assertIsNone(found["missing_count"])
            self.assertIn(region, found["error"])
            self.links[region].mend()

    async def test_who_asks_a_region_that_hangs_holds_up_no_failover(self):
        backup = await self.sgp1.upload(b"1", "one")
        await self.manager.sync_all_backups()
        self.links["sgp1"].hang()
        asking = asyncio.create_task(self.manager.replicate_backup(backup))
        await asyncio.sleep(0.3)
        start = time.monotonic()
        await self.manager.failover()
        self.assertLess(time.monotonic() - start, 5)
        with self.assertRaises(TimedOutError):
            await asking
        await self.manager.replicate_backup(backup)  # the new primary has it

    async def test_the_loss_of_the_primary_is_told(self):
        await self.manager.sync_all_backups()
        self.assertEqual(self.manager.get_replication_status()["primary_health"], "healthy")
        self.links["sgp1"].hang()
        with self.assertLogs("godwit.backup", "WARNING") as logged:
            while not logged.output:
                await asyncio.sleep(0.1)
        self.assertIn("the primary sgp1 does not answer", logged.output[0])
        status = self.manager.get_replication_status()
        self.assertEqual(status["primary_health"], "unhealthy")
        self.assertIn("the primary sgp1 does not answer", status["last_error"])

    async def test_a_lost_primary_is_replaced_and_takes_over_again(self):
        self.manager._config["late_write_window"] = 1  # a minute is long for a test
        await self.sgp1.upload(b"1", "one")
        await self.manager.sync_all_backups()
        self.links["nyc3"].cut()
        await self.manager.replicate_backup(await self.sgp1.upload(b"2", "two"))
        self.links["sgp1"].cut()
        self.links["nyc3"].mend()
        while not await self.target_answers():
            await asyncio.sleep(0.1)
        found = await self.manager.verify_replication()
        self.assertEqual((found["is_consistent"], found["missing_backups"]), (False, ["two"]))
        self.assertIn("sgp1", found["error"])
        plan = await self.manager.failover(dry_run=True)
        self.assertIs(await self.manager.active_client(), self.sgp1)
        self.assertEqual(plan["at_risk"], ["two"])
        await self.manager.failover()
        self.assertIs(await self.manager.active_client(), self.nyc3)
        self.assertEqual(self.manager.get_replication_status()["primary_region"], "nyc3")
        await self.manager.replicate_backup(await self.nyc3.upload(b"3", "three"))
        self.links["sgp1"].mend()
        while not await self.target_answers():
            await asyncio.sleep(0.1)
        await self.manager.failback()
        self.assertIs(await self.manager.active_client(), self.sgp1)
        await self.manager.sync_all_backups()
        self.assertEqual(self.contents("sgp1"), {"one": b"1", "two": b"2", "three": b"3"})
        self.assertEqual(self.contents("sgp1"), self.contents("nyc3"))


class StoresTest(TwoRegions):
    async def test_a_bucket_that_is_not_there_is_told_at_once(self):
        store = godwit.open("s3://no-such-bucket?region=sgp1", {"copy": f"{self.home}/copy"})
        self.addAsyncCleanup(store.stop)
        start = time.monotonic()
        with self.assertRaisesRegex(NotFoundError, "NoSuchBucket"):
            await store.save_async({"id": "x"})
        self.assertLess(time.monotonic() - start, 5)


class WithoutRegionsTest(unittest.IsolatedAsyncioTestCase):
    async def test_a_primary_that_cannot_be_reached_is_a_network_error(self):
        with tempfile.TemporaryDirectory() as home:
            manager = ReplicationManager(
                *(S3Client("http://127.0.0.1:9", "key", "secret", name, name) for name in REGIONS),
                data_dir=home)
            self.assertFalse(manager.get_replication_status()["running"])
            with self.assertRaises(NetworkError):
                await manager.replicate_backup(BackupMetadata("key"))
            await manager.stop()


if __name__ == "__main__":
    unittest.main()
