"""Options and markers for all Python tests. tests/README.md explains how to run the tests."""
import pathlib
import sys

import pytest

sys.dont_write_bytecode = True
ROOT = pathlib.Path(__file__).resolve().parent

# A test with one of these markers runs only in `scripts/test all`.
MARKERS = {
    "ceph": "needs the two Ceph clusters that tests/support/with_rgw.sh starts",
    "etcd": "needs etcd",
    "databases": "needs PostgreSQL or Redis",
    "patroni": "needs Patroni, and root for network namespaces",
    "browser": "needs Chromium",
    "tools": "needs third-party programs such as rclone, promtool or mypy",
    "chaos": "runs a fault plan against the daemon",
    "slow": "waits a long time, or needs an optimised build",
}


def pytest_addoption(parser):
    parser.addoption("--build", type=pathlib.Path, default=ROOT / "build/quick",
                     help="the build folder to test (default: build/quick)")
    parser.addoption("--quick", action="store_true",
                     help="run only the tests that need nothing but godwit and directories")


def pytest_configure(config):
    for name, meaning in MARKERS.items():
        config.addinivalue_line("markers", f"{name}: {meaning}")


def pytest_collection_modifyitems(config, items):
    if config.getoption("quick"):
        extended = [item for item in items if any(map(item.get_closest_marker, MARKERS))]
        config.hook.pytest_deselected(items=extended)
        items[:] = [item for item in items if item not in extended]
