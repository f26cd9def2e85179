"""A second daemon with its own data_dir is started for stores that another daemon serves."""
import itertools

import pytest

from support.daemon import GROUP
from support.plain_files import installed
from support.wait import eventually

LONG_WINDOW = 'failover_detection_window = "1h"\n'


def configure(daemon, settings):
    return daemon.configure(failover=True, group=settings)


def start_and_claim_stores(daemon):
    """Starts the daemon, and waits until it has claimed each store by writing .godwit/group."""
    daemon.start()
    eventually(lambda: all((daemon.home / store / ".godwit/group").exists() for store in "abc"))
    return daemon


@pytest.mark.quick
def test_a_new_daemon_takes_over_from_a_killed_one_without_a_wait(make_daemon):
    settings = LONG_WINDOW + 'failover_check_timeout = "30m"\n'
    first, second = (configure(make_daemon(name), settings) for name in ("first", "second"))
    start_and_claim_stores(first).wait_settled().put("k", b"1")
    first.kill()
    assert second.start().request("GET", f"{GROUP}/objects/k") == (200, b"1")
    second.put("k", b"2")
    installed(second.home / "c/k", b"2")


@pytest.mark.slow
def test_replaced_daemon_stops_writing_and_no_acknowledged_write_is_lost(make_daemon):
    settings = LONG_WINDOW + 'late_write_window = "1s"\n'
    first, second = (configure(make_daemon(name), settings) for name in ("first", "second"))
    start_and_claim_stores(first).wait_settled()
    with first.frozen():
        second.start().wait_settled()
        second.put("second", b"1")
    acknowledged, numbers = ["second"], itertools.count()

    def first_refuses_a_write():
        key = f"first-{next(numbers)}"
        status, _ = first.request("PUT", f"{GROUP}/objects/{key}", b"1")
        if status == 200:
            acknowledged.append(key)
        return status == 409

    eventually(first_refuses_a_write, interval=0.1)
    for key in acknowledged:
        assert second.request("GET", f"{GROUP}/objects/{key}") == (200, b"1"), key
    copies = [second.home / store / key for store in "abc" for key in acknowledged]
    eventually(lambda: all(copy.exists() for copy in copies))
    assert {copy.read_bytes() for copy in copies} == {b"1"}
