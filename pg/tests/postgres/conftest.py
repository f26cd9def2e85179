"""Fixtures for the tests of `godwit-pg` and `godwit.postgres` on real PostgreSQL servers."""

import contextlib
import shutil

import pytest

from support.python_package import forbid_resource_leaks, use_built_package  # noqa: F401


def pytest_configure(config):
    use_built_package(config)


def pytest_ignore_collect(config):
    return config.getoption("quick") or None


@pytest.fixture
def start_servers(postgres_servers):
    """Returns a function that starts a primary `a` and the standbys `b` and `c`."""
    from godwit.postgres import _cluster

    # The package remembers this thread's last write per cluster ID. All tests use copies of one
    # cluster, so forget the write of the previous test.
    _cluster._own_writes.set({})
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(postgres_servers(**options))


@pytest.fixture
def servers(start_servers):
    return start_servers()


@pytest.fixture
def cleanup(servers):
    """An ExitStack that unwinds after the test, before the servers stop."""
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def a(servers):
    """The primary."""
    return servers["a"]


@pytest.fixture
def b(servers):
    """The first standby."""
    return servers["b"]


@pytest.fixture
def c(servers):
    """The second standby."""
    return servers["c"]


@pytest.fixture
def program(build, servers):
    """A copy of the godwit-pg binary that the user `postgres` may execute."""
    return shutil.copy(build / "godwit-pg", f"{servers.lab}/godwit-pg")
