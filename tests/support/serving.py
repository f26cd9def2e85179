"""Helpers for tests of `godwit serve`."""
import contextlib
import json
import pathlib
import signal
import subprocess

from support.gateway import client_of
from support.ports import reserve_port
from support.wait import eventually


def listen_options():
    """Returns the options that make `serve` or `recover` use free ports."""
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


def wait_until_well(godwit, access):
    """Waits until `godwit status` reports no problem, and all targets have caught up."""
    def is_well():
        status = godwit("status", "--json", "--config", access["config"]).stdout
        return '"caught_up":false' not in status

    eventually(is_well)
