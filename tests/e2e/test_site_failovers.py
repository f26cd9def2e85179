"""Two sites: what a move of the primary does to uploads, reads and lost writes."""
import re

import pytest

from support.daemon import SLOW_PRIMARY_TOLERANCE
from support.gateway import MIB, etag_of, noise, raises_s3_error
from support.linked_sites import BUCKET, LinkedSites
from support.sites import MAIN, client_at, init, start
from support.wait import eventually

from test_two_sites import cli, sites  # noqa: F401

pytestmark = pytest.mark.one_shard


@pytest.mark.parametrize("entry", [0, 1], ids=["at_the_primary", "at_the_target"])
@pytest.mark.parametrize("encrypts", [False, True], ids=["plain", "encrypted"])
def test_a_streamed_put_outlasts_a_switchover(make_daemon, entry, encrypts):
    with LinkedSites([make_daemon("a"), make_daemon("b")], round_trip=0) as lab:
        a, b = lab.start(witness=False, group=SLOW_PRIMARY_TOLERANCE).sites
        if encrypts:
            rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
            lab.s3[lab.sites[entry]].put_bucket_encryption(
                Bucket=BUCKET, ServerSideEncryptionConfiguration={"Rules": [rule]})
        body, sent = noise(24 * MIB), lab.count_bytes(a, b)
        with lab.begin_put(lab.sites[entry], "large", len(body)) as upload:
            upload.send(body[:12 * MIB])
            eventually(lambda: sent() > 8 * MIB)
            a.godwit("switchover", "b", "--yes", "--node", "a")
            upload.send(body[12 * MIB:])
            response = upload.getresponse()
            assert (response.status, response.getheader("ETag")) == (200, etag_of(body))
        assert lab.is_primary(b) and lab.get(b, "large") == body
        assert lab.s3[b].head_object(Bucket=BUCKET, Key="large")["ETag"] == etag_of(body)
        eventually(lambda: lab.file(a, "large").read_bytes() == lab.file(b, "large").read_bytes(),
                   ignoring=(FileNotFoundError,))
        assert (lab.file(a, "large").read_bytes() == body) != encrypts
        assert lab.wait_in_sync().sites[1].get_json(f"{MAIN}/review")["items"] == []


def test_status_keeps_what_verify_has_found_until_a_repair(sites):  # noqa: F811
    a, b = sites
    init(sites)
    start(a, b)
    s3 = client_at(a)
    eventually(lambda: s3.create_bucket(Bucket="docs"), ignoring=(s3.exceptions.ClientError,))
    s3.put_object(Bucket="docs", Key="k", Body=b"precious")
    copy = b.home / "b/objects/docs/k"
    eventually(lambda: a.status(MAIN)["targets"][0]["caught_up"] and copy.exists())
    cli(a, "jobs", "sync")
    copy.unlink()
    assert "missing docs/k" in cli(a, "jobs", "verify", expect=1)
    eventually(lambda: "differs from the primary" in cli(a, "status", expect=None))
    cli(a, "jobs", "repair")
    eventually(lambda: "differs from the primary" not in cli(a, "status", expect=None))
    assert copy.read_bytes() == b"precious"


def test_a_restore_replaces_no_write_since_the_failover(sites, set_test_hook):  # noqa: F811
    set_test_hook("GODWIT_TEST_LOSS_PAUSE", "0s")
    a, b = sites
    init(sites, "--mode", "async")
    start(a, b)
    s3 = client_at(a)
    eventually(lambda: s3.create_bucket(Bucket="docs"), ignoring=(s3.exceptions.ClientError,))
    s3.put_object(Bucket="docs", Key="kept", Body=b"old")
    eventually((b.home / "b/objects/docs/kept").exists)
    b.kill()
    for key in "kept", "replaced":
        s3.put_object(Bucket="docs", Key=key, Body=b"lost")
    a.kill()
    start(b)
    eventually(lambda: "done" in cli(b, "failover", "--yes", expect=None))
    s3 = client_at(b)
    eventually(lambda: s3.put_object(Bucket="docs", Key="replaced", Body=b"new"), ignoring=(s3.exceptions.ClientError,))
    start(a)

    def items():
        return {item["key"]: item for item in b.get_json(f"{MAIN}/review")["items"]}

    def read(key):
        return s3.get_object(Bucket="docs", Key=key)["Body"].read()

    eventually(lambda: len(items()) == 2)
    cli(b, "review", "restore", "--prefix", "docs/", expect=None)
    assert (read("kept"), read("replaced")) == (b"lost", b"new")
    assert list(items()) == ["docs/replaced"] and items()["docs/replaced"]["superseded"]


def test_an_async_failover_keeps_the_other_buckets_writes_and_then_refuses_writers(sites):  # noqa: F811
    a, b = sites
    init(sites, "--mode", "async")
    config = a.home / "godwit.toml"
    config.write_text(re.sub(r"(?m)^targets = .*", 'targets = [{ store = "b", bandwidth = "1KiB" }]',
                             config.read_text()))
    start(a, b)
    s3 = client_at(a)
    for bucket in "video", "orders":
        eventually(lambda bucket=bucket: s3.create_bucket(Bucket=bucket), ignoring=(s3.exceptions.ClientError,))
    eventually(lambda: a.status(MAIN)["targets"][0]["caught_up"])
    s3.put_object(Bucket="video", Key="film", Body=noise(3 * MIB))
    s3.put_object(Bucket="orders", Key="first", Body=b"paid")
    eventually((b.home / "b/objects/orders/first").exists)
    a.kill()
    eventually(lambda: "done" in cli(b, "failover", "--yes", expect=None))

    s3 = client_at(b)
    for _ in "the failover", "a restart":
        assert eventually(lambda: s3.get_object(Bucket="orders", Key="first")["Body"].read(),
                          ignoring=(s3.exceptions.ClientError,)) == b"paid"
        assert "Contents" not in s3.list_objects_v2(Bucket="video")
        with raises_s3_error(403, "AccessDenied"):
            s3.put_object(Bucket="video", Key="index", Body=b"names the film")
        b.kill()
        start(b)
    eventually(lambda: s3.create_bucket(Bucket="new"), ignoring=(s3.exceptions.ClientError,))
    s3.put_object(Bucket="new", Key="k", Body=b"A new bucket has lost nothing.")
