"""`godwit doctor STORE` sends every kind of request that a group sends."""
import json

import pytest

from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.memory_s3 import Response

# The requests that a proxy or a policy refuses, by the finding that must report the refusal.
REFUSED = {
    "head": lambda request: request.method == "HEAD",
    "range": lambda request: "range" in request.headers,
    "list": lambda request: "start-after" in request.query,
    "upload": lambda request: request.method == "POST" and "uploadId" in request.query,
    "list_uploads": lambda request: request.method == "GET" and "uploads" in request.query,
    "abort_upload": lambda request: request.method == "DELETE" and "uploadId" in request.query,
    # nginx has this limit by default, and a group then cannot store any larger object.
    "large_body": lambda request: len(request.body) > 1 << 20,
    "names": lambda request: " " in request.key,
}


@pytest.fixture
def s3():
    with FakeS3() as server:
        yield server


def problems(godwit, url):
    done = godwit("doctor", url, "--json", env=CREDENTIALS, expect=(0, 1))
    found = {each["name"] for each in json.loads(done.stdout)["findings"] if each["problem"]}
    assert done.returncode == bool(found)
    return found


@pytest.mark.quick
@pytest.mark.parametrize("finding", REFUSED)
def test_a_refused_kind_of_request_is_a_problem(godwit, s3, finding):
    s3.rules.append(lambda request: REFUSED[finding](request) and refuse(403, "AccessDenied"))
    assert finding in problems(godwit, s3.url())


def test_a_cache_that_serves_deleted_objects_is_a_problem(godwit, s3):
    cache = {}

    def cached(request):
        def fault(execute):
            if cache.get(request.key, Response(404)).status != 200:
                cache[request.key] = execute()
            return cache[request.key]
        is_download = request.method == "GET" and request.key and not request.query
        return is_download and "range" not in request.headers and fault

    s3.rules.append(cached)
    assert problems(godwit, s3.url()) == {"delete"}


def test_a_refused_part_copy_is_no_problem_and_nothing_is_left(godwit, s3):
    s3.rules.append(lambda request: "partNumber" in request.query
                    and "x-amz-copy-source" in request.headers and refuse(501, "NotImplemented"))
    assert problems(godwit, s3.url()) == set()
    bucket = s3.memory.buckets["bucket"]
    assert (bucket.objects, bucket.uploads) == ({}, {})


@pytest.mark.parametrize("scheme", ["file", "rocksdb"])
def test_a_local_store_passes(godwit, tmp_path, scheme):
    (tmp_path / "source").mkdir()
    (tmp_path / "source/key").write_text("1")
    godwit("sync", "source", f"{scheme}://{tmp_path}/store")
    assert problems(godwit, f"{scheme}://{tmp_path}/store") == set()
