"""`godwit sync` while an S3 service or the network fails."""
import collections
import json
import os
import subprocess

import pytest

from support import fake_s3
from support.buckets import only_on_ceph
from support.commands import summary
from support.memory_s3 import Object
from support.relay import Relay
from support.wait import eventually


def fail_first_attempts(method, faults_by_key):
    """Returns a rule that applies each key's list of faults to the first requests for that key."""
    attempts = collections.Counter()

    def rule(request):
        if request.method != method:
            return None
        attempt, faults = attempts[request.key], faults_by_key.get(request.key, [])
        attempts[request.key] += 1
        return faults[attempt] if attempt < len(faults) else None

    return rule


@pytest.mark.parametrize("fault", [
    fake_s3.refuse(403, "AccessDenied"), fake_s3.malformed_xml, fake_s3.truncate_body(100),
], ids=["denied", "malformed", "truncated"])
def test_failed_listing_deletes_nothing(godwit, source, target, make_fake_s3, fault):
    source.fill(30)
    target.fill(30)
    target.put("zz-extra")
    proxy = make_fake_s3(source.endpoint)
    proxy.rules.append(lambda request: request.is_listing and fault)
    godwit("sync", "--delete", source.url(via=proxy), target, expect=4)
    assert "zz-extra" in target.keys()


@pytest.mark.slow
def test_listing_that_fails_on_page_500_deletes_nothing(godwit, make_fake_s3, fake_credentials):
    page_size = 100
    # The source listing fails midway. The remaining keys must not be deleted as extra.
    source, target = make_fake_s3(), make_fake_s3()
    objects = dict.fromkeys((f"{number:07}" for number in range(1000 * page_size)), Object(b"x"))
    source.memory.buckets["bucket"].page_size = page_size
    for s3 in (source, target):
        s3.memory.buckets["bucket"].objects.update(objects)
    pages = []

    def fail_from_page_500(request):
        if request.is_listing:
            pages.append(request.path)
        return request.is_listing and len(pages) >= 500 and fake_s3.refuse(500, "InternalError")

    source.rules.append(fail_from_page_500)
    result = summary(godwit, "sync", "--delete", source.url(), target.url(), expect=3)
    assert (result["deleted"], result["failed"]) == (0, 0)
    assert result["skipped"] > 400 * page_size
    assert "remove" not in result["calls"]
    assert "listing_error" in result

    source.rules.clear()
    result = summary(godwit, "sync", "--delete", source.url(), target.url())
    assert (result["skipped"], result["deleted"]) == (len(objects), 0)


@only_on_ceph
def test_target_outage_is_reported_and_the_next_run_catches_up(godwit, source, target):
    for number in range(40):
        source.put(f"dir/{number:04}", os.urandom(200_000))
    with Relay(target.endpoint) as relay:
        sync = ("sync", "--delete", "--transfers", "16", source, target.url(via=relay))
        # Stall after 25 objects' worth of bytes, so that some of the 16 transfers have finished.
        relay.hang(after_bytes=25 * 200_000)
        with godwit.background("--json", *sync, stderr=subprocess.PIPE) as process:
            eventually(lambda: relay.is_hanging)
            relay.cut()
            output, errors = process.communicate()
        assert process.returncode == 3, errors
        result = json.loads(output.splitlines()[-1])
        assert result["failed"] > 0
        assert result["total"] == result["replicated"] + result["skipped"] + result["failed"]
        arrived = target.contents()
        assert arrived and len(arrived) >= result["replicated"]
        assert arrived.items() <= source.contents().items(), "the target has a partial object"

        relay.heal()
        assert summary(godwit, *sync)["failed"] == 0
    assert target.contents() == source.contents()


def test_throttled_requests_are_retried(godwit, source, target, make_fake_s3):
    source.fill(20)
    slow_down = fake_s3.refuse(503, "SlowDown")
    proxy = make_fake_s3(target.endpoint)
    proxy.rules.append(fail_first_attempts("PUT", {key: [slow_down] for key in source.keys()[::2]}))
    result = summary(godwit, "sync", source, target.url(via=proxy))
    assert (result["replicated"], result["failed"]) == (20, 0)
    assert result["retries"] > 0


@pytest.mark.quick
def test_truncated_and_corrupted_bodies_are_never_stored(godwit, source, target, make_fake_s3):
    source.fill(20)
    truncate, corrupt = fake_s3.truncate_body(3), fake_s3.flip_bit
    faults = [[truncate], [corrupt]] * 9 + [[truncate, corrupt], [corrupt, truncate]]
    proxy = make_fake_s3(source.endpoint)
    proxy.rules.append(fail_first_attempts("GET", dict(zip(source.keys(), faults))))
    assert summary(godwit, "sync", source.url(via=proxy), target)["failed"] == 0
    assert target.contents() == source.contents()


def test_lost_put_responses_are_harmless(godwit, source, target, make_fake_s3):
    source.fill(10)
    proxy = make_fake_s3(target.endpoint)
    proxy.rules.append(
        fail_first_attempts("PUT", {key: [fake_s3.drop_response] for key in source.keys()[:6]}))
    summary(godwit, "sync", source, target.url(via=proxy))
    assert target.contents() == source.contents()


def test_object_deleted_after_the_listing_is_skipped(godwit, source, target, make_fake_s3):
    source.fill(5)
    proxy = make_fake_s3(source.endpoint)
    not_found = fake_s3.refuse(404, "NoSuchKey")
    proxy.rules.append(lambda request: request.key == "dir/0003" and not_found)
    result = summary(godwit, "sync", source.url(via=proxy), target)
    assert (result["replicated"], result["skipped"], result["failed"]) == (4, 1, 0)


@only_on_ceph
def test_clock_skew_is_corrected(godwit, source, target, make_fake_s3):
    source.fill(3)
    # The proxy makes godwit set its clock an hour ahead. Ceph then rejects the second request, and
    # godwit corrects its clock again.
    skewed = fake_s3.refuse(403, "RequestTimeTooSkewed", clock_offset=3600)
    proxy = make_fake_s3(source.endpoint)
    proxy.rules.append(lambda request: request.number == 1 and skewed)
    result = summary(godwit, "sync", source.url(via=proxy), target)
    assert (result["replicated"], result["failed"]) == (3, 0)
    assert len(proxy.requests) == 3 + 4
