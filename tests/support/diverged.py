"""Makes a daemon with the directories a and b set writes aside."""
import contextlib

from support.wait import eventually


@contextlib.contextmanager
def lost_in_a_failover(daemon):
    """Keeps the block's writes from b. Then loses a, promotes b, and brings a back."""
    daemon.wait_settled()
    daemon.cli("targets", "pause", "b")
    yield
    daemon.stop()  # a running daemon could copy small bodies from its memory
    (daemon.home / "a").rename(daemon.home / "lost")
    daemon.launch(env={"GODWIT_TEST_LOSS_PAUSE": "0s"}).wait_ready()
    daemon.cli("targets", "resume", "b")
    eventually(lambda: daemon.cli("failover", "b", "--yes", expect=None) and daemon.status()["epoch"] > 1)
    assert daemon.status()["primary"] == "b"
    (daemon.home / "lost").rename(daemon.home / "a")
    daemon.wait_settled()
