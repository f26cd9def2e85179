"""`godwit sync` resumes a multipart copy after an interruption."""
import contextlib
import signal
import threading

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import assert_error, summary, write_key_file
from support.fake_s3 import drop_request, hold_until
from support.wait import DEFAULT_TIMEOUT, eventually

PART_SIZE = 5 * MIB


def uploaded_parts(bucket):
    """Returns the number of parts in the bucket's incomplete upload, or 0 if there is none."""
    uploads = bucket.client.list_multipart_uploads(Bucket=bucket.name).get("Uploads")
    if not uploads:
        return 0
    listing = bucket.client.list_parts(Bucket=bucket.name, Key="big",
                                       UploadId=uploads[0]["UploadId"])
    return len(listing.get("Parts", []))


@pytest.fixture
def proxy(target, make_fake_s3):
    return make_fake_s3(target.endpoint)


@pytest.fixture
def stalled_sync(godwit, source, target, proxy):
    """A context manager that yields a sync process which is stuck after uploading `parts` parts."""
    @contextlib.contextmanager
    def start(url, parts):
        stalled, finished = threading.Event(), threading.Event()

        def stall_later_parts(request):
            if int(request.query.get("partNumber", 0)) <= parts:
                return None
            stalled.set()
            return hold_until(finished, then=drop_request)

        proxy.rules.append(stall_later_parts)
        try:
            with godwit.background("sync", source, url) as process:
                eventually(lambda: stalled.is_set() and uploaded_parts(target) == parts)
                yield process
        finally:
            proxy.rules.clear()
            finished.set()

    return start


@only_on_ceph
def test_killed_copy_does_not_upload_any_part_again(godwit, source, target, proxy, stalled_sync):
    source.put_multipart("big", [PART_SIZE] * 40)
    url = target.url(via=proxy)
    with stalled_sync(url, parts=30) as process:
        process.kill()
    result = summary(godwit, "sync", source, url)
    assert result["failed"] == 0
    assert result["bytes"] <= 10 * PART_SIZE
    assert target.head("big")["ETag"] == source.head("big")["ETag"]
    assert uploaded_parts(target) == 0


@only_on_ceph
def test_killed_encrypted_copy_repeats_few_parts(godwit, source, target, proxy, stalled_sync):
    source.put_multipart("big", [PART_SIZE] * 14)
    key_file = write_key_file(godwit, "k1")
    url = f"{target.url(via=proxy)}&compression=zstd&encryption_key_file={key_file}"
    with stalled_sync(url, parts=4) as process:
        process.kill()
    # Four 8 MiB parts were uploaded. Each of the two concurrent transfers checkpoints a part only
    # after its next part, so the last two parts may be missing from the checkpoint.
    recorded = (4 - 2) * 8 * MIB
    result = summary(godwit, "sync", source, url)
    assert result["failed"] == 0
    assert result["bytes"] <= 14 * PART_SIZE - recorded + 2 * PART_SIZE
    godwit("verify", "--level", "content", source, url)
    assert uploaded_parts(target) == 0


@pytest.mark.quick
def test_sigint_stops_cleanly_and_the_next_run_resumes(godwit, source, target, proxy, stalled_sync):
    source.put_multipart("big", [PART_SIZE] * 6)
    url = target.url(via=proxy)
    with stalled_sync(url, parts=3) as process:
        process.send_signal(signal.SIGINT)
        output, _ = process.communicate(timeout=DEFAULT_TIMEOUT)
    assert process.returncode == 130
    assert "run the command again" in output
    assert summary(godwit, "sync", source, url)["bytes"] <= 3 * PART_SIZE


def test_concurrent_sync_of_the_same_pair_is_refused(godwit, source, target, proxy, stalled_sync):
    source.put_multipart("big", [PART_SIZE] * 3)
    url = target.url(via=proxy)
    with stalled_sync(url, parts=1):
        assert_error(godwit("sync", source, url, expect=4), "is in progress")
