"""A second daemon with its own data_dir is started for stores that another daemon serves."""
import itertools

import pytest

from support.cores import old_core_only
from support.daemon import GROUP
from support.wait import eventually

# A new daemon waits for a response from the previous daemon for failover_check_timeout plus three
# check intervals, and then takes over. The first setting makes that wait outlast any test.
NEVER_TAKE_OVER = 'failover_check_timeout = "30m"\nfailover_detection_window = "1h"\n'
TAKE_OVER_SOON = 'failover_detection_window = "1h"\n'


def configure(daemon, settings):
    return daemon.configure(failover=True, group=settings)


def start_and_claim_stores(daemon):
    """Starts the daemon, and waits until it has claimed each store by writing .godwit/group."""
    daemon.start()
    eventually(lambda: all((daemon.home / store / ".godwit/group").exists() for store in "abc"))
    return daemon


def assert_refuses_to_start(daemon, message):
    assert daemon.launch().wait_exit() == 5
    assert message in daemon.log()


@pytest.mark.slow
@old_core_only("a new process fences the log, and displaces the previous one without a wait")
def test_only_one_daemon_serves_a_group(make_daemon):
    first, second = (configure(make_daemon(name), NEVER_TAKE_OVER) for name in ("first", "second"))
    start_and_claim_stores(first).put("k", b"1")
    assert_refuses_to_start(second, "the group is served by another node")
    first.put("k", b"2")
    assert first.stop() == 0

    configure(second, TAKE_OVER_SOON).start().put("k", b"3")
    assert_refuses_to_start(first, "by another node")
    second.wait_settled()
    assert (second.home / "c/k").read_bytes() == b"3"


@pytest.mark.quick
@old_core_only("a new process fences the log, and displaces the previous one without a wait")
def test_sigterm_ends_the_wait_for_the_previous_daemon(make_daemon):
    first, second = (configure(make_daemon(name), NEVER_TAKE_OVER) for name in ("first", "second"))
    start_and_claim_stores(first).kill()
    second.launch()
    eventually(lambda: "waiting to detect whether another node" in second.log())
    second.stop()


@pytest.mark.slow
def test_replaced_daemon_stops_writing_and_no_acknowledged_write_is_lost(make_daemon):
    settings = TAKE_OVER_SOON + 'late_write_window = "1s"\n'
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
