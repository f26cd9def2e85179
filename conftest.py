"""Options, markers and shared fixtures for all Python tests. See tests/README.md."""
import os
import pathlib
import shutil
import sys

import pytest

from support import postgres
from support.ceph import Ceph
from support.daemon import Cli, Daemon, crash_report_in
from support.etcd import Etcd, EtcdUnavailable
from support.hooks import AMPLE_SPACE, require_hook
from support.minio import Minio
from support.ports import release_ports
from support.tools import find_tool

pytest_plugins = ["support.azurite", "support.buckets", "support.small_disk"]

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parent
DAEMONS = pytest.StashKey()  # The daemons that a test has created.
FAILED = pytest.StashKey()  # Whether a test has failed.
MAX_LOG_CHARACTERS = 20_000  # Per daemon log in a failure report.

# The quick stage leaves out the tests with one of these markers.
MARKERS = {
    "ceph": "needs the two Ceph clusters that tests/support/with_rgw.sh starts",
    "etcd": "needs etcd",
    "databases": "needs PostgreSQL",
    "patroni": "needs Patroni, and root for network namespaces",
    "browser": "needs Chromium",
    "tools": "needs third-party programs such as rclone, promtool or mypy",
    "chaos": "runs a fault plan against the daemon",
    "slow": "waits a long time, or needs an optimised build",
    "release": "needs the build of the preset `release`",
}

# A test belongs to the stage of its first marker in this table, or else to the stage `e2e`.
STAGE_OF_MARKER = {"release": "optimised", "ceph": "ceph", "patroni": "patroni", "browser": "browser",
                   "chaos": "chaos", "databases": "tools", "tools": "tools"}


def pytest_addoption(parser):
    parser.addoption("--stage", choices=["e2e", *dict.fromkeys(STAGE_OF_MARKER.values())],
                     help="run only the tests of this stage of scripts/test")
    parser.addoption("--build", type=pathlib.Path, default=ROOT / "build/light",
                     help="the build folder to test (default: build/light)")
    parser.addoption("--console-objects", type=int, default=1000,
                     help="the size of the large bucket in the console's tests (default: 1000)")
    parser.addoption("--hostile-objects", type=int, default=40,
                     help="the number of keys in test_hostile_objects.py (default: 40)")
    parser.addoption("--full-programs", action="store_true",
                     help="use 20 kills and 50 jobs in test_library_programs.py")
    parser.addoption("--power-cuts", type=int, default=50,
                     help="the minimum total number of cuts in power_cuts.py (default: 50)")
    parser.addoption("--shards", type=int,
                     help="run only the tests with a daemon, and give its groups this many shards")
    parser.addoption("--no-servers", action="store_true",
                     help="run only the tests that need nothing but godwit and directories")
    parser.addoption("--quick", action="store_true",
                     help="like --no-servers, but run only the sample of tests/e2e")


def pytest_configure(config):
    os.environ.update(AMPLE_SPACE)
    for name, meaning in MARKERS.items():
        config.addinivalue_line("markers", f"{name}: {meaning}")
    config.addinivalue_line("markers", "quick: belongs to the sample of tests/e2e that --quick runs")
    config.addinivalue_line("markers", "sharded: runs with one shard and with four")
    config.addinivalue_line("markers", "one_shard(reason): cannot run with --shards")


def pytest_generate_tests(metafunc):
    if metafunc.definition.get_closest_marker("sharded") and not metafunc.config.getoption("shards"):
        metafunc.parametrize("shard_count", [1, 4], ids=["1 shard", "4 shards"])


@pytest.hookimpl(tryfirst=True)  # Add the markers before `-m` selects by them.
def pytest_collection_modifyitems(config, items):
    for item in items:
        for name in {"ceph", "etcd"}.intersection(getattr(item, "fixturenames", ())):
            item.add_marker(name)
        if {"tool", "azurite_program", "oidc"}.intersection(getattr(item, "fixturenames", ())):
            item.add_marker("tools")
    selected = items
    if config.getoption("no_servers") or config.getoption("quick"):
        selected = [item for item in items if not any(map(item.get_closest_marker, MARKERS))]
    if config.getoption("stage"):
        selected = [item for item in selected if stage_of(item) == config.getoption("stage")]
    if config.getoption("shards"):
        selected = [item for item in selected if "shard_count" in getattr(item, "fixturenames", ())
                    and not item.get_closest_marker("one_shard")]
    if config.getoption("quick"):
        selected = sample(selected)
    config.hook.pytest_deselected(items=list(set(items) - set(selected)))
    items[:] = selected


def stage_of(item):
    return next((stage for name, stage in STAGE_OF_MARKER.items() if item.get_closest_marker(name)), "e2e")


def sample(items):
    """Reduces tests/e2e to the first variant of each test that has the marker `quick`."""
    chosen = {}
    for item in items:
        if ROOT / "tests/e2e" not in item.path.parents:
            chosen[item] = item
        elif item.get_closest_marker("quick"):
            chosen.setdefault(item.function, item)
    return list(chosen.values())


def skip_without_ceph():
    if not Ceph.is_available():
        pytest.skip("needs Ceph: run pytest under tests/support/with_rgw.sh")


def pytest_runtest_setup(item):
    if item.get_closest_marker("ceph"):
        skip_without_ceph()


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    """Adds the daemons' logs to the report of a failed test."""
    report = (yield).get_result()
    if report.failed:
        item.stash[FAILED] = True
        for daemon in item.stash.get(DAEMONS, []):
            for name, log in daemon.logs().items():
                excerpt = crash_report_in(log)[:MAX_LOG_CHARACTERS] or log[-MAX_LOG_CHARACTERS:]
                report.sections.append((name, excerpt))


@pytest.fixture(autouse=True)
def _release_ports():
    yield
    release_ports()


@pytest.fixture
def tmp_path(tmp_path, request):
    """Extends pytest's fixture: deletes the directory unless the test fails, to save disk space."""
    yield tmp_path
    if not request.node.stash.get(FAILED, False):
        shutil.rmtree(tmp_path, ignore_errors=True)


@pytest.fixture(scope="session")
def build(pytestconfig):
    """The absolute path of the build folder under test."""
    return pytestconfig.getoption("build").resolve()


@pytest.fixture(scope="session")
def tool():
    """Returns the path of a program that scripts/setup installs from conda-forge: `tool("mc")`.

    Skips the test if the program is missing. Using this fixture adds the marker `tools`. PATH is
    not searched, because Debian's `mc` and `docker-compose` are different programs.
    """
    def find(name):
        return find_tool(name) or pytest.skip(
            f"{name} is not installed: install micromamba, then run scripts/setup")

    return find


@pytest.fixture
def set_test_hook(build, monkeypatch):
    """Sets a hook's variable for the daemons that start later. Fails in a build without hooks."""
    def set_variable(variable, value):
        require_hook(build / "godwit", variable)
        monkeypatch.setenv(variable, value)

    return set_variable


@pytest.fixture
def godwit(build, tmp_path):
    """Runs the command line in tmp_path: `godwit("ls", "a", expect=0).stdout`."""
    return Cli(build / "godwit", tmp_path)


@pytest.fixture
def shard_count(pytestconfig):
    """The number of shards in the configs that the daemons of `make_daemon` write."""
    return pytestconfig.getoption("shards") or 1


@pytest.fixture
def make_daemon(build, tmp_path, request, shard_count):
    """Creates daemons that are not yet started: `make_daemon("sgp1")`.

    After the test, kills the daemons, and fails the test if a log contains a sanitizer report.
    """
    daemons = request.node.stash.setdefault(DAEMONS, [])

    def make(name="godwit", home=tmp_path, port=None):
        daemons.append(Daemon(build / "godwit", home, name, port, shard_count))
        return daemons[-1]

    yield make
    for each in daemons:
        each.kill()
    for each in daemons:
        for name, log in each.logs().items():
            if crash_report_in(log):
                request.node.stash[FAILED] = True
                pytest.fail(f"sanitizer report or failed assertion in {name}", pytrace=False)


@pytest.fixture
def daemon(make_daemon):
    """One daemon in tmp_path, not yet started: `daemon.configure().start()`."""
    return make_daemon()


@pytest.fixture
def gateway(daemon, request):
    """The S3 gateway of `daemon`, not yet started: `gateway.start().put("key")`.

    The optional parameter selects the stores; see the decorators in support/gateway.py.
    """
    from support.gateway import Gateway  # Imported late, because boto3 loads slowly.

    layout = getattr(request, "param", "dir")
    result = Gateway(daemon)
    result.primary = layout.removesuffix("-to-ceph")
    if "ceph" in layout:
        result.use_ceph(request.getfixturevalue("ceph").a)
    return result


@pytest.fixture(scope="session")
def ceph():
    """The shared clusters `ceph.a` and `ceph.b`. Using this fixture adds the marker `ceph`."""
    skip_without_ceph()
    clusters = Ceph()
    yield clusters
    for cluster in (clusters.a, clusters.b):
        cluster.client.close()


@pytest.fixture
def etcd(tmp_path):
    """A running etcd server for this test. Using this fixture adds the marker `etcd`."""
    try:
        server = Etcd(tmp_path)
    except EtcdUnavailable as error:
        pytest.skip(str(error))
    yield server
    server.kill()


@pytest.fixture
def minio(tool, tmp_path):
    """A running MinIO server with a bucket for a witness."""
    tool("minio")
    server = Minio(tmp_path)
    yield server
    server.kill()


@pytest.fixture(scope="session")
def postgres_servers():
    """The class that starts PostgreSQL servers: `with postgres_servers("ab") as servers`."""
    if not postgres.is_installed():
        pytest.skip("PostgreSQL is missing: install the package postgresql")
    yield postgres.Servers
    postgres.Servers.forget()


@pytest.fixture
def postgres_url(postgres_servers):
    """The store URL of a new PostgreSQL server."""
    with postgres_servers("a", segment_mb=16) as servers:
        yield f"postgres://postgres@127.0.0.1:{servers['a'].port}/postgres"
