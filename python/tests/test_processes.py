"""Several processes that share a data_dir, and stores that connect to daemons."""

import contextlib
import http.server
import os
import subprocess
import sys
import threading

import godwit
import pytest
from godwit import GodwitError, InvalidArgumentError, NetworkError
from godwit.crdt import GCounter
from godwit.multi_primary import MultiMasterDB
from godwit.quorum import LeaderlessDB
from helpers import run_python

from support.gateway import KEY_SECTION, client_of
from support.ports import reserve_port
from support.regions import Regions
from support.sharded import TOKEN, ShardedGroup, bucket_in
from support.wait import eventually

forks = pytest.mark.skipif("ASAN_OPTIONS" in os.environ, reason="ASan's locks do not survive a fork")

OPEN = """
import godwit, multiprocessing, os, signal, warnings
warnings.filterwarnings("ignore", "This process .* is multi-threaded")  # since Python 3.12
store = godwit.open("primary", {"copy": "copy"})
"""


def files_in(directory):
    return sorted(path.name for path in directory.iterdir() if path.is_file())


def test_a_client_takes_over_from_a_killed_owner(home):
    program = OPEN + "store.save({'id': 'a'}); print(flush=True); input()"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", program], cwd=home, **pipes) as owner:
        owner.stdout.readline()
        with godwit.open(home / "primary", {"copy": home / "copy"}) as store:
            store.save({"id": "b"})
            owner.kill()
            owner.wait()
            store.save({"id": "c"})
            assert store.list_ids() == ["a", "b", "c"]
    assert files_in(home / "copy") == ["a", "b", "c"]


@forks
@pytest.mark.parametrize("before_fork", ["", "store.list_ids()"])
def test_forked_workers_share_a_store(home, before_fork):
    program = """
        fork = multiprocessing.get_context("fork")
        for id in "abcd":
            fork.Process(target=store.save, args=[{"id": id}]).start()
    """
    result = run_python(OPEN, before_fork, program, cwd=home)
    assert (result.returncode, result.stderr) == (0, "")
    assert files_in(home / "copy") == list("abcd")


@forks
def test_a_forked_child_replaces_its_killed_parent(home):
    # The child writes enough to need RocksDB's background threads.
    program = """
        store = godwit.open(f"rocksdb://{os.getcwd()}/db")
        store.save({"id": "a"})
        parent = os.getpid()
        if os.fork():
            os.wait()
        print(store.get_stats()["metrics"]["writes_to_primary"])
        os.kill(parent, signal.SIGKILL)
        while os.getppid() == parent:
            os.sched_yield()
        tables = lambda: {name for _, _, names in os.walk("db") for name in names if name.endswith(".sst")}
        print(store.list_ids())
        before = tables()
        while tables() <= before:
            store.save(bytes(1 << 20), id="b")
        print(store.close().drained)
    """
    result = run_python(OPEN, program, cwd=home)
    assert result.stdout == "1\n['a']\nTrue\n", result.stderr


@forks
def test_a_forked_child_cannot_use_a_store_in_the_memory_of_its_parent(home):
    program = """
        memory = godwit.get_store("memory")
        store = godwit.open("primary", {"copy": memory})
        store.save({"id": "a"})
        if os.fork() == 0:
            for each in (store, memory):
                try:
                    each.get("a")
                except godwit.GodwitError as error:
                    print(error)
        else:
            os.wait()
    """
    result = run_python(OPEN, program, cwd=home)
    assert result.stdout.count("before a fork") == 2, result.stderr


def test_connect_moves_to_a_surviving_daemon_and_fences_the_lost_write(make_daemon):
    regions = Regions(make_daemon).start()
    urls = [f"http://127.0.0.1:{reserve_port()}", regions["nyc3"].url, regions["fra1"].url]
    with godwit.connect(urls, "documents") as store:
        store.save(b"first", id="k")
        with regions["nyc3"].frozen():
            with pytest.raises(NetworkError, match="may have taken effect"):
                store.save(b"abandoned", id="k")
            store.save(b"later", id="k")
        regions.wait_healthy()
        regions["fra1"].kill()
        assert store.get("k") == b"later"
        assert store.monitor.get_health_summary()["primary"] == "sgp1"


def test_connect_follows_the_rules_of_the_daemon(daemon, home):
    port = reserve_port()
    s3_section = f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "g"\n{KEY_SECTION}'
    daemon.configure(extra=s3_section).start()
    token = (daemon.data_dir / "api_token").read_text()
    with pytest.raises(GodwitError, match="token"):
        godwit.connect(daemon.url, "g", token="wrong").list_ids()
    with pytest.raises(InvalidArgumentError, match="nothing"):
        godwit.connect(daemon.url, "nothing", token=token).list_ids()
    assert daemon.request("POST", "/api/v1/buckets", {"name": "photos"})[0] < 300
    assert daemon.request("POST", "/api/v1/buckets/photos/quota", {"max_objects": 1})[0] < 300
    body = os.urandom(9 << 20)
    (home / "large").write_bytes(body)
    with godwit.connect(daemon.url, "g", token=token) as store:
        events = []
        store.monitor.on_event(events.append)
        store.save_file(home / "large", "photos/a")
        assert store.get("photos/a") == body
        assert store.list_ids("photos/a") == ["photos/a"]
        with pytest.raises(GodwitError, match="quota"):
            store.save(b"x", id="photos/b")
        assert store.full_sync("b")["b"]["success"]
        eventually(lambda: events)
        assert daemon.stop() == 0
    with pytest.raises(NetworkError, match="cannot use any daemon"):
        store.list_ids()


@pytest.mark.parametrize(
    "topology, database, other",
    [("multi_primary", MultiMasterDB, LeaderlessDB), ("leaderless", LeaderlessDB, MultiMasterDB)],
)
def test_a_database_connects_to_a_daemon_of_its_topology(daemon, topology, database, other):
    daemon.configure(topology=topology, group='conflict_resolution = "merge"\nmerger = "join"\n')
    daemon.start().wait_settled()
    with database.connect(daemon.url, "g") as db:
        assert db.write("plan", {"steps": 3}) and db.read("plan") == {"steps": 3}
        visits = GCounter()
        visits.increment("here", 2)
        assert db.merge("visits", visits).value() == 2
        assert db.delete("plan") and db.read("plan") is None
        assert db.keys() == ["visits"] and sorted(db.status()) == ["a", "b", "c"]
    with pytest.raises(InvalidArgumentError, match="topology"):
        other.connect(daemon.url, "g").keys()


SHARDED_KEYS = sorted(f"{bucket_in(shard, 4)}/k" for shard in range(4))


def check_calls_span_the_shards(store, target):
    for key in SHARDED_KEYS:
        store.save(key.encode(), id=key)
    assert store.list_ids() == [store.get(key).decode() for key in SHARDED_KEYS] == SHARDED_KEYS
    assert store.review() == []
    eventually(lambda: store.move_primary(to=target), ignoring=[GodwitError])
    assert store.monitor.get_health_summary()["primary"] == target


def test_connect_presents_shards_as_one_group(daemon):
    daemon.configure(group="shards = 4\n").start().wait_settled()
    with godwit.connect(daemon.url, "g") as store:
        check_calls_span_the_shards(store, "b")
        assert store.full_sync("c")["c"]["success"]
    assert {shard["primary"] for shard in daemon.status()["shards"]} == {"b"}


@pytest.mark.databases
@pytest.mark.usefixtures("postgres_servers")
def test_connect_follows_shards_to_their_next_owner(build, home):
    with ShardedGroup(build / "godwit", home) as group:
        first, second = group.start().fra
        with godwit.connect(first.url, "g", token=TOKEN) as store:
            check_calls_span_the_shards(store, "nyc")
            assert second.stop() == 0
            for key in SHARDED_KEYS:
                eventually(lambda: store.save(b"later", id=key), ignoring=[NetworkError])
                assert store.get(key) == b"later"
        group.check_logs()


def record_first_call(token):
    """Returns the path, the headers and the body of the first request of a connected library."""
    calls = []

    class Recorder(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            calls.append((self.path, dict(self.headers), self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_error(403)

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Recorder) as server, contextlib.ExitStack() as cleanup:
        threading.Thread(target=server.serve_forever).start()
        cleanup.callback(server.shutdown)
        with pytest.raises(GodwitError):
            godwit.connect(f"http://127.0.0.1:{server.server_port}", "g", token=token).list_ids()
    return calls[0]


def test_a_call_whose_arguments_arrive_after_a_revocation_is_refused(daemon):
    daemon.token = "the-first-operate-token"
    daemon.configure(api=f'operate_token = "{daemon.token}"\n').start()
    path, headers, body = record_first_call(daemon.token)
    with contextlib.closing(daemon.connect()) as connection:
        connection.request("POST", path, None, {**headers, "Expect": "100-continue"})
        assert b" 100 " in connection.sock.recv(100)
        daemon.configure(api='operate_token = "another-operate-token"\n')
        assert daemon.request("POST", "/api/v1/reload")[0] == 200
        connection.send(body)
        assert b"no longer valid" in connection.getresponse().read()


def test_a_connected_restore_is_encrypted_and_internal_objects_stay_private(daemon, home):
    address = f"127.0.0.1:{reserve_port()}"
    s3_section = f'[s3]\nlisten = "{address}"\nnew_buckets_in = "g"\n{KEY_SECTION}'
    daemon.configure(node=f'cluster_secret = "{"5e" * 32}"\n', group='keep_versions = "1h"\n', extra=s3_section).start()
    s3 = client_of(f"http://{address}")
    s3.create_bucket(Bucket="photos")
    token = (daemon.data_dir / "api_token").read_text()
    with contextlib.closing(s3), godwit.connect(daemon.url, "g", token=token) as store:
        store.save(b"plaintext", id="photos/a")
        store.save(b"second", id="photos/a")
        rules = [{"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}]
        s3.put_bucket_encryption(Bucket="photos", ServerSideEncryptionConfiguration={"Rules": rules})
        store.restore("photos/a", version=store.versions("photos/a")[-1])
        assert store.get("photos/a") == b"plaintext"
        actions = eventually(lambda: [line for line in daemon.log().splitlines() if "operator action" in line])
        assert all("/calls/restore" in line for line in actions)
        with pytest.raises(InvalidArgumentError):
            store.get(".godwit/group")
    assert daemon.stop() == 0  # The plain file is then installed.
    stored = (home / "a/photos/a").read_bytes()
    assert b"plaintext" not in stored and stored != b"second"
