"""The daemon as a process: startup errors, reloading, stopping and systemd notifications."""
import contextlib
import json
import shutil
import signal
import socket
import ssl
import time

import pytest

from support.daemon import GROUP, make_certificate
from support.gateway import MIB
from support.wait import DEFAULT_TIMEOUT, eventually


def test_an_invalid_config_is_rejected_with_file_and_line(daemon, godwit):
    daemon.configure(group='mode = "synchronous"\n')
    line = daemon.config_path.read_text().splitlines().index('mode = "synchronous"') + 1
    assert daemon.launch().wait_exit() == 2
    assert f"godwit.toml:{line}: 'mode': 'synchronous' is not an allowed value" in daemon.log()
    godwit("config", "check", expect=2)
    daemon.configure()
    assert "group g: a = file://" in godwit("config", "check").stdout


def test_a_port_or_data_dir_in_use_is_named_in_the_error(daemon, make_daemon):
    daemon.configure().start()
    second = make_daemon("second")
    shutil.copy(daemon.config_path, second.config_path)
    assert second.launch().wait_exit() == 5
    assert f"127.0.0.1:{daemon.port}" in second.log()
    assert "is godwit already running?" in second.log()
    assert second.launch("--set", "api.listen=127.0.0.1:0").wait_exit() == 5
    assert "data_dir" in second.log()


@pytest.mark.quick
def test_sighup_reloads_settings_and_names_those_that_need_a_restart(daemon):
    daemon.configure().start()
    daemon.configure(api='operate_token = "the-operate-token"\n', group='mode = "sync"\n')
    daemon.send_signal(signal.SIGHUP)
    eventually(lambda: 'not reloaded key=groups.g.mode why="requires a restart"' in daemon.log())
    eventually(lambda: "reloaded key=api.operate_token" in daemon.log())
    assert daemon.request("GET", GROUP)[0] == 401


@pytest.mark.quick
def test_a_renewed_certificate_is_served_without_a_restart(daemon, tmp_path):
    old, old_key = make_certificate(tmp_path, "old")
    new, new_key = make_certificate(tmp_path, "new")
    _, rsa_key = make_certificate(tmp_path, "rsa", "rsa:2048")

    def install(certificate, key):
        shutil.copy(certificate, tmp_path / "api.pem")
        shutil.copy(key, tmp_path / "api.key")

    def reload():
        return json.loads(daemon.request("POST", "/api/v1/reload")[1])

    install(old, old_key)
    daemon.trust(old)
    daemon.configure(api=f'certificate_file = "{tmp_path}/api.pem"\n'
                         f'key_file = "{tmp_path}/api.key"\n').start()
    with contextlib.closing(daemon.connect()) as earlier_connection:
        earlier_connection.request("GET", "/healthz")
        earlier_connection.getresponse().read()

        for wrong_key in (old_key, rsa_key):
            install(new, wrong_key)
            [refused] = reload()["refused"]
            assert refused["key"] == "api.certificate_file"
            assert f"{tmp_path}/api.key: the key does not match" in refused["why"]
        assert daemon.request("GET", "/healthz")[0] == 200, "the old certificate is still served"

        install(new, new_key)
        assert reload() == {"applied": ["api.certificate_file"], "refused": [], "dry_run": False}
        with pytest.raises(ssl.SSLCertVerificationError):
            daemon.request("GET", "/healthz")
        daemon.trust(new)
        assert daemon.request("GET", "/healthz")[0] == 200
        earlier_connection.request("GET", "/healthz")
        assert earlier_connection.getresponse().status == 200


def test_systemd_is_notified(daemon, tmp_path):
    received = set()

    def has_received(*states):
        received.add(systemd.recv(100).decode().splitlines()[0])
        return received.issuperset(states)

    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        systemd.settimeout(DEFAULT_TIMEOUT)
        daemon.configure()
        daemon.launch(env={"NOTIFY_SOCKET": tmp_path / "notify", "WATCHDOG_USEC": 200_000})
        eventually(lambda: has_received("READY=1", "WATCHDOG=1"), interval=0)
        daemon.send_signal(signal.SIGTERM)
        eventually(lambda: has_received("STOPPING=1"), interval=0)
        assert daemon.wait_exit() == 0


def test_an_upload_in_progress_gets_the_whole_drain_time(gateway):
    gateway.start(node='drain_timeout = "60s"\n', group='mode = "async"\n')
    size = 24 * MIB
    headers = gateway.sign("PUT", "/bucket/dump", {"Content-Length": str(size)})

    def body():
        yield bytes(size - MIB)  # More than the socket buffers hold, so the daemon has begun.
        gateway.daemon.send_signal(signal.SIGTERM)
        eventually(lambda: "stopping" in gateway.daemon.log())
        time.sleep(5)  # Outlast the minimum grace period of 3 seconds.
        yield bytes(MIB)

    with contextlib.closing(gateway.connect()) as connection:
        connection.request("PUT", "/bucket/dump", body(), headers)
        assert connection.getresponse().status == 200
    assert gateway.daemon.wait_exit() == 0
    assert (gateway.home / "dir2/dump").stat().st_size == size, "the target has caught up too"


def test_a_download_from_the_api_gets_the_whole_drain_time(daemon):
    daemon.configure(node='drain_timeout = "60s"\n').start()
    size = 24 * MIB  # More than the socket buffers hold.
    assert daemon.request("PUT", f"{GROUP}/objects/dump", bytes(size))[0] == 200
    daemon.wait_settled()
    with contextlib.closing(daemon.connect()) as connection:
        connection.request("GET", f"{GROUP}/objects/dump")
        response = connection.getresponse()
        daemon.send_signal(signal.SIGTERM)
        eventually(lambda: "stopping" in daemon.log())
        time.sleep(4)  # Outlast the minimum grace period of 3 seconds.
        assert len(response.read()) == size
    assert daemon.wait_exit() == 0
