"""Fixtures for the tests of the Python package, which is imported from BUILD/python."""

import asyncio
import contextlib
import inspect
import types

import pytest

from support.ceph import Cluster
from support.minio import Minio
from support.python_package import forbid_resource_leaks, use_built_package  # noqa: F401
from support.relay import Relay


def pytest_configure(config):
    use_built_package(config)


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Runs an `async def` test in a new event loop."""
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None
    names = inspect.signature(test).parameters
    asyncio.run(test(**{name: pyfuncitem.funcargs[name] for name in names}))
    return True


@pytest.fixture(autouse=True)
def home(forbid_resource_leaks, tmp_path, monkeypatch):  # noqa: F811
    """The test's directory. It also holds the default data_dir of every store."""
    monkeypatch.setenv("XDG_STATE_HOME", f"{tmp_path}/state")
    return tmp_path


@pytest.fixture
def cleanup(home):
    """An ExitStack that unwinds after the test."""
    with contextlib.ExitStack() as stack:
        yield stack


@pytest.fixture
def directory(home):
    """Returns a function that opens a single store on a subdirectory of `home`."""
    from godwit.stores import get_store

    return lambda name: get_store("filesystem", path=f"{home}/{name}")


@pytest.fixture
def open_store(home, cleanup):
    """Returns a function that opens a replicated store. Unnamed targets are called t0, t1, ..."""
    from godwit.stores.replication import ReplicaTarget, ReplicatedStore, ReplicationConfig

    def open_store(*targets, primary=None, **options):
        named = [
            target if isinstance(target, ReplicaTarget) else ReplicaTarget(f"t{i}", target, "r")
            for i, target in enumerate(targets)
        ]
        store = ReplicatedStore(
            primary or f"{home}/primary", ReplicationConfig(targets=named, **options)
        )
        cleanup.callback(store.close, 0)
        return store

    return open_store


@pytest.fixture
def redirect_region(monkeypatch):
    """Returns a function that sends the package's requests for an S3 region to an endpoint."""

    def redirect(region, endpoint):
        monkeypatch.setenv(f"GODWIT_S3_ENDPOINT_{region.upper().replace('-', '_')}", endpoint)

    return redirect


@pytest.fixture
def minio_pair(minio, home, monkeypatch):
    """Two new MinIO servers, `a` and `b`, with the interface of the fixture `ceph`."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", Minio.ACCESS_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", Minio.SECRET_KEY)
    with contextlib.ExitStack() as stack:
        second = Minio(home / "second-minio")
        stack.callback(second.kill)
        pair = types.SimpleNamespace(a=Cluster(minio.url), b=Cluster(second.url))
        stack.callback(pair.a.client.close)
        stack.callback(pair.b.client.close)
        yield pair


# The markers select the CI stage, which a call of getfixturevalue() does not.
@pytest.fixture(params=[
    pytest.param("ceph", marks=pytest.mark.ceph),
    pytest.param("minio_pair", marks=pytest.mark.tools, id="minio"),
])
def ceph_or_minio(request):
    """Runs the test twice: with two Ceph clusters, and with two MinIO servers."""
    return request.getfixturevalue(request.param)


@pytest.fixture
def s3_pair(ceph):
    """The servers behind `sgp1` and `nyc3`. A test module may override this fixture."""
    return ceph


@pytest.fixture
def minio_nodes(minio_pair):
    """Three single stores on new MinIO buckets, by name."""
    from godwit.stores import get_store

    servers = {"sgp1": minio_pair.a, "nyc3": minio_pair.b, "fra1": minio_pair.a}
    return {
        name: get_store("s3", bucket=server.new_bucket(name), endpoint_url=server.endpoint)
        for name, server in servers.items()
    }


class Region:
    """A new bucket on an S3 server. godwit reaches the bucket through the relay `link`."""

    def __init__(self, cluster, link):
        self.cluster, self.link, self.bucket = cluster, link, cluster.new_bucket("backups")

    def put(self, key, body, **parameters):
        return self.cluster.client.put_object(Bucket=self.bucket, Key=key, Body=body, **parameters)

    def metadata(self, key):
        return self.cluster.client.head_object(Bucket=self.bucket, Key=key)["Metadata"]

    def keys(self):
        pages = self.cluster.client.get_paginator("list_objects_v2").paginate(Bucket=self.bucket)
        return [entry["Key"] for page in pages for entry in page.get("Contents", [])]

    def backups(self):
        """Returns the body of every object by key, except for godwit's internal objects."""
        return {
            key: self.cluster.read(self.bucket, key)
            for key in self.keys()
            if not key.startswith(".godwit/")
        }

    def clear(self):
        for key in self.keys():
            self.cluster.client.delete_object(Bucket=self.bucket, Key=key)


@pytest.fixture
def sgp1(s3_pair, redirect_region):
    with Relay(s3_pair.a.endpoint) as link:
        redirect_region("sgp1", link.endpoint)
        yield Region(s3_pair.a, link)


@pytest.fixture
def nyc3(s3_pair, redirect_region):
    with Relay(s3_pair.b.endpoint) as link:
        redirect_region("nyc3", link.endpoint)
        yield Region(s3_pair.b, link)
