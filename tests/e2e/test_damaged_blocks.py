"""G5: no client and no store receives damaged bytes as good ones."""
import io
import os
import shutil

import botocore.exceptions
import pytest

from support.commands import write_file
from support.daemon import SLOW_PRIMARY_TOLERANCE, paths_below
from support.diverged import lost_in_a_failover
from support.gateway import MIB, noise
from support.plain_files import installed, only_older_version
from support.regions import Regions
from support.wait import eventually

BODY = noise(9 * MIB + 17)  # Clients transfer it in two ranges, and the gateway streams its PUT.
FLIP = 6 * MIB + 5
AROUND, GOOD = f"bytes={FLIP - 2048}-{FLIP + 2047}", BODY[FLIP - 2048:FLIP + 2048]
SECRET = 'cluster_secret = "0123456789abcdef"\n'


def flip_a_bit(path, offset=FLIP):
    """Damages a file as a disk would, so that its size and modification time stay."""
    before = installed(path).stat()
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def holds_body(path):
    return path.read_bytes() == BODY


def damaged_stores(daemon):
    return [each["store"] for each in daemon.status()["scrubs"] if each["damaged"]]


def upload_in_odd_parts(gateway, **parameters):
    gateway.upload("k", [BODY[:5 * MIB + 1], BODY[5 * MIB + 1:]], **parameters)


@pytest.fixture
def disks(gateway):
    """A gateway with the directories `dir` and `dir2`, not yet started."""
    del gateway.stores["rocks"]
    return gateway


@pytest.mark.quick
def test_a_download_in_ranges_gets_the_good_bytes_and_starts_the_repair(disks):
    disks.start().put("k", BODY)
    flip_a_bit(disks.home / "dir/k")
    disks.s3.download_fileobj("bucket", "k", received := io.BytesIO())
    assert received.getvalue() == BODY
    eventually(lambda: holds_body(disks.home / "dir/k"))


def test_a_move_in_parts_does_not_spread_damage(disks):
    upload_in_odd_parts(disks.start())
    flip_a_bit(disks.home / "dir/k")
    disks.s3.copy({"Bucket": "bucket", "Key": "k"}, "bucket", "moved")
    disks.s3.delete_object(Bucket="bucket", Key="k")
    assert all(holds_body(installed(disks.home / store / "moved")) for store in disks.stores)


@pytest.mark.parametrize("coding", ["plain", "sse", "zstd"])
def test_a_part_of_an_older_version_is_verified(disks, coding):
    if coding == "zstd":
        disks.stores["dir"] += "?compression=zstd"
    disks.start(node=SECRET).s3.put_bucket_versioning(
        Bucket="bucket", VersioningConfiguration={"Status": "Enabled"})
    upload_in_odd_parts(disks, **({"ServerSideEncryption": "AES256"} if coding == "sse" else {}))
    version = disks.head("k")["VersionId"]
    disks.put("k", b"newer")
    eventually(lambda: installed(disks.home / "dir/k").stat().st_size < MIB)
    flip_a_bit(only_older_version(disks.home / "dir"))
    assert disks.get("k", VersionId=version, PartNumber=2) == BODY[5 * MIB + 1:]


def test_two_copies_with_different_damaged_blocks_repair_each_other(disks):
    disks.start().put("k", BODY)
    disks.daemon.wait_settled()
    flip_a_bit(disks.home / "dir/k")
    flip_a_bit(disks.home / "dir2/k", 0)
    assert disks.get("k") == BODY
    eventually(lambda: holds_body(disks.home / "dir/k") and holds_body(disks.home / "dir2/k"))


def test_a_block_without_a_good_copy_fails_only_its_own_reads(disks):
    disks.start().put("k", BODY)
    disks.daemon.wait_settled()
    for store in disks.stores:
        flip_a_bit(disks.home / store / "k")
    with pytest.raises(botocore.exceptions.ClientError, match="InternalError"):
        disks.get("k", Range=AROUND)
    assert disks.get("k", Range="bytes=-9") == BODY[-9:]
    eventually(lambda: damaged_stores(disks.daemon) == ["dir", "dir2"])


@pytest.mark.parametrize("catalog", ["kept", "lost"])
def test_a_new_store_never_receives_a_damaged_copy(disks, catalog):
    second = disks.stores.pop("dir2")
    disks.start(group="").put("k", BODY)
    disks.daemon.stop()
    flip_a_bit(disks.home / "dir/k")
    if catalog == "lost":
        shutil.rmtree(disks.daemon.data_dir)
    disks.stores["dir2"] = second
    disks.configure(group='mode = "async"\n')
    disks.daemon.start()
    eventually(lambda: damaged_stores(disks.daemon) == ["dir"])
    assert not (disks.home / "dir2/k").exists()


def test_the_stores_alone_can_verify_a_range(disks):
    upload_in_odd_parts(disks.start())
    disks.put("streamed", BODY)
    installed(disks.home / "dir/k")
    disks.daemon.wait_settled().kill()
    shutil.rmtree(disks.daemon.data_dir)
    for key in ("k", "streamed"):
        flip_a_bit(disks.home / "dir" / key)
    disks.start()
    assert [disks.get(key, Range=AROUND) for key in ("k", "streamed")] == [GOOD, GOOD]
    eventually(lambda: holds_body(disks.home / "dir/k") and holds_body(disks.home / "dir/streamed"))


@pytest.mark.parametrize("target", ["dir2", "rocks"])
def test_another_programs_file_is_verified_after_its_first_copy(gateway, target):
    gateway.stores = {name: gateway.stores[name] for name in ("dir", target)}
    original = write_file(gateway.home / "dir/k", BODY)
    daemon = gateway.start().daemon
    flip_a_bit(original)
    eventually(lambda: gateway.get("k", Range=AROUND) == GOOD)  # The target reports the checksums.
    # The change could be an edit that has kept the file's time, so the operator decides.
    eventually(lambda: "no checksum proves which is right" in daemon.log())
    assert damaged_stores(daemon) == ["dir"] and not holds_body(original)
    daemon.cli("jobs", "repair", "--level", "content")
    assert holds_body(original) and not damaged_stores(daemon)


def copy_a_rotten_original(disks):
    """Returns true if the scrubs dispute the copies. The good copy must survive in any case."""
    original = write_file(disks.home / "dir/k", BODY)
    shutil.copytree(disks.home / "dir", disks.home / "dir2")  # Equal files are not copied.
    disks.start().daemon.stop()
    flip_a_bit(original)
    disks.stores["dir3"] = f"file://{disks.home}/dir3"
    daemon = disks.start(group='mode = "sync"\nscrub_interval = "1s"\n').daemon
    scrubs = set()

    def is_disputed():
        return "no checksum proves which is right" in daemon.log()

    def has_judged():
        scrubs.update(each["finished"] for each in daemon.status()["scrubs"] if each["store"] == "dir2")
        return is_disputed() or len(scrubs) > 4

    eventually(has_judged)
    assert holds_body(disks.home / "dir2/k")
    return is_disputed()


def start_afresh(disks):
    disks.daemon.stop()
    del disks.stores["dir3"]
    for folder in disks.daemon.data_dir, *(disks.home / name for name in ("dir", "dir2", "dir3")):
        shutil.rmtree(folder)


def test_checksums_from_a_rotten_original_never_replace_a_good_copy(disks):
    # The first copy sometimes records no checksums, and the scenario has then not happened.
    for _ in range(4):
        if copy_a_rotten_original(disks):
            break
        start_afresh(disks)
    else:
        pytest.fail("no scrub has disputed the copies")
    assert damaged_stores(disks.daemon)


def test_a_damaged_write_that_awaits_review_is_not_restored(gateway):
    gateway.stores = {name: f"file://{gateway.home / name}" for name in "ab"}
    daemon = gateway.start("a", group='mode = "async"\n').daemon
    with lost_in_a_failover(daemon):
        gateway.put("k", b"lost")
    eventually(lambda: daemon.status()["set_aside"] == 1)
    daemon.wait_settled()
    for path in [only_older_version(gateway.home / store) for store in "ab"]:
        flip_a_bit(path, 0)
    refused = daemon.cli("review", "restore", "--prefix", "k", expect=None)
    assert "does not match its checksum" in refused.stdout + refused.stderr
    assert not (gateway.home / "b/k").exists()


def test_a_damaged_block_comes_from_another_node(make_daemon, tmp_path):
    regions = Regions(make_daemon)
    regions.start(group='failover_detection_window = "20s"\n' + SLOW_PRIMARY_TOLERANCE)
    assert regions.put("sgp1", "k", BODY) == 200
    regions.wait_healthy()
    [at_primary] = [path for path in paths_below(tmp_path) if path.name == "k" and "sgp1" in str(path)]
    flip_a_bit(at_primary)
    assert regions.request("sgp1", "GET", "/objects/k", headers={"Range": AROUND}) == (206, GOOD)
    eventually(lambda: holds_body(at_primary))
