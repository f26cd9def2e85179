"""`godwit bucket link`, which prints presigned URLs."""
import glob
import os
import urllib.error
import urllib.request

import pytest

from support.buckets import only_on_ceph
from support.commands import assert_error, write_file


def fetch(url):
    """Returns the status and body of a GET without credentials."""
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, b""


@only_on_ceph
def test_link_grants_access_to_one_object(godwit, source):
    key = "dir/a b+c&ü"
    source.put(key, b"bytes")
    source.put("dir/other", b"secret")
    done = godwit("bucket", "link", source.url(key), "--expires", "10m")
    assert os.environ["AWS_SECRET_ACCESS_KEY"] not in done.stdout + done.stderr
    url = done.stdout.strip()
    assert fetch(url) == (200, b"bytes")
    assert fetch(url.replace("a%20b%2Bc%26%C3%BC", "other"))[0] == 403
    assert fetch(url.replace("X-Amz-Expires=600", "X-Amz-Expires=6000"))[0] == 403


@only_on_ceph
def test_link_expires(godwit, source):
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not libraries:
        pytest.skip("needs libfaketime")
    source.put("k")
    ten_minutes_ago = {"FAKETIME": "-10m", "LD_PRELOAD": libraries[0]}
    done = godwit("bucket", "link", source.url("k"), "--expires", "1s", env=ten_minutes_ago)
    assert fetch(done.stdout.strip())[0] == 403


@pytest.mark.quick
def test_link_explains_why_it_cannot_create_a_url(godwit, source, tmp_path):
    source.put("k")
    assert_error(godwit("bucket", "link", source.url("k"), "--expires", "8d", expect=2), "seven days")
    assert_error(godwit("bucket", "link", source.url("none"), expect=4), "none")
    assert_error(godwit("bucket", "link", source.url("k") + "&compression=zstd", expect=4), "does not support presigned links")
    write_file(tmp_path / "t/x")
    assert_error(godwit("bucket", "link", "t/x", expect=4), "does not support presigned links")
