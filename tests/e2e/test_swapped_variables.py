"""A daemon without a config file recognises its stores after the operator has swapped the variables."""
import shutil

import pytest

from support.fake_s3 import CREDENTIALS, FakeS3, drop_request
from support.wait import eventually

GROUP = "/api/v1/groups/backups"


@pytest.fixture
def east():
    with FakeS3() as server:
        yield server


@pytest.fixture
def west():
    with FakeS3() as server:
        yield server


def start(daemon, primary, secondary):
    return launch(daemon, primary, secondary).wait_ready()


def launch(daemon, primary, secondary):
    variables = {**CREDENTIALS, "GODWIT_NODE_DATA_DIR": daemon.data_dir,
                 "GODWIT_API_LISTEN": f"127.0.0.1:{daemon.port}"}
    for role, server in (("PRIMARY", primary), ("SECONDARY", secondary)):
        variables |= {f"{role}_ENDPOINT": server.endpoint, f"{role}_BUCKET": "bucket",
                      f"{role}_REGION": f"region-{server.port}"}
    return daemon.launch(env=variables)


def write_and_stop(daemon, key):
    daemon.put(f"{key}?mode=sync", group=GROUP)
    daemon.wait_settled(GROUP)
    assert daemon.stop() == 0


def primary_of(daemon):
    status = daemon.status(GROUP)
    return status["primary"], status["primary_region"]


@pytest.mark.parametrize("data_dir", ["kept", "lost", "adopted"])
def test_the_stores_keep_their_names(daemon, east, west, data_dir):
    if data_dir == "adopted":  # The markers have other names than the variables imply.
        daemon.configure(stores={"a": east.url(), "b": west.url()}).start(env=CREDENTIALS).wait_settled()
        assert daemon.stop() == 0
        daemon.config_path.unlink()
        shutil.rmtree(daemon.data_dir)
    write_and_stop(start(daemon, east, west).wait_settled(GROUP), "before")
    if data_dir == "lost":
        shutil.rmtree(daemon.data_dir)

    start(daemon, west, east)
    assert primary_of(daemon) == ("primary", f"region-{east.port}")
    daemon.wait_settled(GROUP).cli("switchover", "--back", "--yes")
    assert daemon.request("POST", "/api/v1/reload")[0] == 200
    assert primary_of(daemon) == ("secondary", f"region-{west.port}")
    assert daemon.request("GET", f"{GROUP}/objects/before") == (200, b"x")
    write_and_stop(daemon, "after")


def test_one_marker_and_the_data_dir_suffice_while_the_former_primary_is_down(daemon, east, west):
    write_and_stop(start(daemon, east, west).wait_settled(GROUP), "before")
    east.rules.append(lambda request: drop_request)
    start(daemon, west, east)
    eventually(lambda: primary_of(daemon) == ("secondary", f"region-{west.port}"))
    daemon.put("during", group=GROUP)
    assert daemon.request("GET", f"{GROUP}/objects/before") == (200, b"x")


@pytest.mark.parametrize("first, data_dir", [("own primary", "kept"), ("own primary", "lost"), ("unreachable", "kept"),
                                             ("own secondary", "kept"), ("own secondary", "lost")])
def test_the_primary_of_another_deployment_is_refused(daemon, make_daemon, east, west, first, data_dir):
    with FakeS3() as foreign, FakeS3() as foreign_copy:
        write_and_stop(start(make_daemon("other"), foreign, foreign_copy).wait_settled(GROUP), "theirs")
        write_and_stop(start(daemon, east, west).wait_settled(GROUP), "ours")
        if data_dir == "lost":
            shutil.rmtree(daemon.data_dir)
        if first == "unreachable":
            west.rules.append(lambda request: drop_request)
        changes = []
        foreign.rules.append(lambda request: request.method not in ("GET", "HEAD") and changes.append(request.key))

        launch(daemon, east if first == "own primary" else west, foreign)
        eventually(lambda: changes or "belongs to the group 'backups', as 'primary'" in daemon.log())
        daemon.kill()
        assert changes == []
