"""`godwit serve` and `godwit init`: a replicated S3 endpoint without a hand-written config."""
import contextlib
import json
import pathlib
import signal
import subprocess

import pytest

from support.gateway import client_of
from support.ports import reserve_port
from support.wait import eventually


@pytest.fixture
def ports():
    return ("--listen", f"127.0.0.1:{reserve_port()}", "--api-listen", f"127.0.0.1:{reserve_port()}")


def client_for(access):
    secret = pathlib.Path(access["secret_key_file"]).read_text().strip()
    return client_of(access["endpoint"], access["access_key"], secret)


@contextlib.contextmanager
def serving(godwit, *arguments):
    """Runs `godwit serve`, and yields the access data that it prints."""
    with godwit.background("serve", "--json", *arguments, stderr=subprocess.DEVNULL) as process:
        yield json.loads(process.stdout.readline())
        process.send_signal(signal.SIGTERM)
        assert process.wait() == 0


def test_a_store_that_is_appended_later_is_filled_and_the_credentials_stay(godwit, ports):
    with serving(godwit, "one/my data", *ports) as access:
        client_for(access).create_bucket(Bucket="photos")
        client_for(access).put_object(Bucket="photos", Key="k", Body=b"1")
        secret = pathlib.Path(access["secret_key_file"]).read_text()
    with serving(godwit, "one/my data", 'two "2"/my data', *ports) as access:
        assert pathlib.Path(access["secret_key_file"]).read_text() == secret
        assert client_for(access).get_object(Bucket="photos", Key="k")["Body"].read() == b"1"
        eventually(lambda: "All is well" in godwit("status", "--config", access["config"]).stdout)
        assert (godwit.home / 'two "2"/my data/photos/k').read_bytes() == b"1"
    with serving(godwit, "other/my data", *ports) as access:
        assert pathlib.Path(access["secret_key_file"]).read_text() != secret
        assert client_for(access).list_buckets()["Buckets"] == []


def test_init_writes_the_config_of_serve_and_replaces_no_file(godwit, ports):
    arguments = ("a", "b", "c", "--mode", "semi_sync", *ports)
    with serving(godwit, *arguments) as access:
        client_for(access).create_bucket(Bucket="photos")
    assert "AWS_SECRET_ACCESS_KEY=$(cat" in godwit("init", *arguments).stdout
    written = (godwit.home / "godwit.toml").read_text()
    assert written == pathlib.Path(access["config"]).read_text()
    assert "already exists" in godwit("init", "other", expect=4).stderr
    assert (godwit.home / "godwit.toml").read_text() == written
    with godwit.background("run", stderr=subprocess.DEVNULL):
        eventually(lambda: godwit("status"))
        client_for(access).head_bucket(Bucket="photos")


@pytest.mark.parametrize("arguments", [
    ("a", "a"), ("a", "--mode", "semi_sync"), ("a", "--listen", "9000"), ("a", "-c", "x.toml")])
def test_serve_rejects_bad_arguments_and_creates_no_store(godwit, arguments):
    godwit("serve", *arguments, "--api-listen", "127.0.0.1:0", expect=2)
    assert not (godwit.home / "a").exists()
