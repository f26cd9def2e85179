"""Silent corruption: reads avoid it, and the scrub and repair jobs replace it from a good copy."""
import os

import pytest

from support.daemon import GROUP
from support.gateway import MIB, noise
from support.plain_files import installed, only_older_version
from support.wait import eventually

SYNC = 'mode = "sync"\n'


def corrupt(path):
    """Changes the first bytes of a file, and keeps its size and modification time."""
    before = path.stat()
    with path.open("r+b") as file:
        file.write(b"XXX")
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def scrub_of(daemon, store):
    return next((each for each in daemon.status()["scrubs"] if each["store"] == store), {})


def put_locked_version(gateway):
    """Writes two versions of "k" in a bucket with object lock. The older one holds b"monday"."""
    gateway.s3.put_bucket_versioning(Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    gateway.s3.put_object_lock_configuration(Bucket="bucket", ObjectLockConfiguration={
        "ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 30}}})
    gateway.put("k", b"monday")
    gateway.put("k", b"ransom")
    installed(gateway.home / "dir/k", b"ransom")
    gateway.daemon.wait_settled()


def older_version(gateway, store):
    return only_older_version(gateway.home / store)


@pytest.mark.parametrize("store", ["dir", "dir2"])
def test_verify_and_repair_cover_older_versions(gateway, store):
    del gateway.stores["rocks"]  # two stores cannot vote, so the checksum must decide
    put_locked_version(gateway.start())
    corrupt(older_version(gateway, store))
    report = gateway.daemon.cli("jobs", "verify", "--level", "content", expect=1).stdout
    assert "different k" in report
    assert "--group g --level content" in gateway.daemon.cli("status", expect=1).stdout
    gateway.daemon.cli("jobs", "repair", "--level", "content")
    assert older_version(gateway, store).read_bytes() == b"monday"


def test_repair_never_deletes_a_version_that_the_primary_has_lost(gateway):
    put_locked_version(gateway.start())
    older_version(gateway, "dir").unlink()
    gateway.daemon.cli("jobs", "repair", "--delete", "--max-delete", "10")
    assert older_version(gateway, "dir").read_bytes() == b"monday"
    assert older_version(gateway, "dir2").read_bytes() == b"monday"


@pytest.mark.parametrize("kind", ["small", "streamed", "multipart"])
def test_a_get_of_a_damaged_object_succeeds_and_starts_its_repair(gateway, kind):
    gateway.start()
    parts = {"small": [b"good data"], "streamed": [noise(9 * MIB)],
             "multipart": [noise(5 * MIB), b"end"]}[kind]
    body = b"".join(parts)
    if kind == "multipart":
        gateway.upload("k", parts)
    else:
        gateway.put("k", body)
    assert gateway.get("k") == body
    path = installed(gateway.home / "dir/k", body)
    gateway.daemon.wait_settled()
    corrupt(path)
    assert gateway.get("k") == body
    eventually(lambda: scrub_of(gateway.daemon, "dir").get("repaired") == 1)
    assert gateway.get("k") == body
    for item in gateway.daemon.get_json(f"{GROUP}/review")["items"]:
        assert item["reason"].startswith("damaged")
        assert "is damaged" in gateway.daemon.cli("review", "restore", item["id"], expect=None).stderr
    assert gateway.get("k") == body


def test_a_damaged_object_can_be_replaced_although_its_version_cannot_be_kept(gateway):
    gateway.stores = {name: f"file://{gateway.home}/{name}?compression=zstd" for name in ("dir", "dir2")}
    gateway.start(group=SYNC + 'keep_versions = "30d"\n')
    gateway.put("k", b"compressible " * 1000)
    for store in gateway.stores:
        corrupt(installed(gateway.home / store / "k"))
    gateway.put("k", b"new")
    assert gateway.get("k") == b"new"


@pytest.mark.quick
def test_the_scheduled_scrub_repairs_what_it_can_and_reports_the_rest(gateway):
    del gateway.stores["rocks"]
    put_locked_version(gateway.start())
    gateway.put("doomed", b"good data")
    gateway.daemon.stop()
    corrupt(older_version(gateway, "dir2"))
    for store in ("dir", "dir2"):
        corrupt(gateway.home / store / "doomed")
    daemon = gateway.daemon
    gateway.configure(group=SYNC + 'scrub_interval = "1s"\nhealth_check_interval = "1s"\n')
    daemon.start()
    eventually(lambda: older_version(gateway, "dir2").read_bytes() == b"monday")
    eventually(lambda: all("finished" in scrub_of(daemon, store) for store in ("dir", "dir2")))

    daemon.stop()
    gateway.start()  # with the default interval, so the result must come from the catalog
    status = daemon.cli("status", expect=1).stdout
    assert "1 object is damaged at dir2" in status
    assert "scrub of dir: read " in status
    assert (gateway.home / "dir/doomed").read_bytes() == b"XXXd data"
