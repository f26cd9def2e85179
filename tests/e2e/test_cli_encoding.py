"""Stores with client-side compression and encryption."""
import os

import pytest

from support.buckets import MIB, only_on_ceph
from support.commands import assert_error, read_tree, run_tool, summary, write_key_file


@pytest.fixture
def bodies(source):
    """Fills the source with compressible and random objects, and returns the bodies by key."""
    text = b"".join(b"line %d of a log\n" % number for number in range(60_000))[:MIB]
    bodies = {"text": text, "random": os.urandom(20 * MIB), "small": b"attack at dawn",
              "empty": b"", "long": text * 19}
    for key, body in bodies.items():
        source.put(key, body)
    return bodies


@only_on_ceph
def test_encrypted_bucket_hides_and_restores_the_data(godwit, source, target, bodies, tmp_path):
    options = f"&compression=zstd&encryption_key_file={write_key_file(godwit, 'k1')}"
    encrypted = target.url() + options
    first = summary(godwit, "sync", source, encrypted)
    assert (first["replicated"], first["failed"]) == (len(bodies), 0)
    second = summary(godwit, "sync", source, encrypted)
    assert (second["replicated"], second["skipped"]) == (0, len(bodies))
    godwit("verify", source, encrypted)
    godwit("verify", "--level", "content", source, encrypted)

    stored = target.contents()
    assert len(stored["text"]) < MIB // 3
    assert len(stored["long"]) < 19 * MIB // 3
    for key, body in stored.items():
        assert body.startswith(b"GODWIT\r\x02k1\0"), key
        assert b"at dawn" not in body, key

    godwit("sync", encrypted, "back")
    assert read_tree(tmp_path / "back") == bodies
    assert godwit("cat", target.url("text") + options, text=False).stdout == bodies["text"]
    data = os.urandom(MIB) * 30
    godwit("cp", "-", target.url("in") + options, input=data, text=False)
    assert godwit("cat", target.url("in") + options, text=False).stdout == data


@pytest.mark.tools
@only_on_ceph
def test_aws_cli_downloads_the_ciphertext_unchanged(godwit, target, tmp_path):
    options = f"&compression=zstd&encryption_key_file={write_key_file(godwit, 'k1')}"
    godwit("cp", "-", target.url("text") + options, input="a line of a log\n" * 60_000)
    run_tool(godwit, "aws", "--endpoint-url", target.endpoint, "s3", "cp", "--quiet",
             f"s3://{target.name}/text", "raw")
    assert (tmp_path / "raw").read_bytes() == target.get("text")


@pytest.mark.quick
def test_error_names_the_missing_encryption_key(godwit, source, target):
    source.fill(1)
    key_file = write_key_file(godwit, "k1")
    options = f"&encryption_key_file={key_file}"
    godwit("sync", source, target.url() + options)
    write_key_file(godwit, "k2")
    assert_error(godwit("cat", target.url("dir/0000") + options, expect=4), "'k1'", str(key_file))


@pytest.mark.tools
@only_on_ceph
@pytest.mark.parametrize("compression, tool", [("zstd", "zstd"), ("gzip", "gunzip")])
def test_standard_tools_decompress_objects(godwit, source, bodies, tmp_path, compression, tool):
    out = tmp_path / "out"
    url = f"file://{out}?compression={compression}"
    godwit("sync", source, url)
    for key in ("text", "long"):
        done = run_tool(godwit, tool, "-dc", input=(out / key).read_bytes())
        assert done.stderr == b""
        assert done.stdout == bodies[key]
    for key in ("random", "small"):  # Incompressible objects are stored unchanged.
        assert (out / key).read_bytes() == bodies[key]
    godwit("verify", source, url)
