"""Runs the C++ test programs that need servers."""

import os
import re
import subprocess
import urllib.parse
import urllib.request

import pytest

from support.postgres_traps import add_closer_matches, shadow_every_name
from support.programs import run
from support.s3_servers import conformance_environment, conformance_filter


def run_gtest(program, *arguments, **variables):
    output = run(program, *arguments, env={**os.environ, **variables})
    assert re.search(r"PASSED +\] [1-9]", output), f"no test ran:\n{output}"


@pytest.fixture
def programs(build):
    return build / "tests/integration"


@pytest.mark.ceph
def test_conformance_on_ceph(programs):
    run_gtest(programs / "conformance_test", "--gtest_filter=Rgw*")


@pytest.mark.databases
def test_conformance_on_postgres(programs, postgres_url):
    run_gtest(
        programs / "conformance_test",
        "--gtest_filter=Databases*",
        GODWIT_TEST_POSTGRES=postgres_url,
    )


@pytest.mark.databases
def test_catalog_database_on_postgres(programs, postgres_url):
    run_gtest(programs / "postgres_database_test", GODWIT_TEST_POSTGRES=postgres_url)


@pytest.mark.databases
@pytest.mark.parametrize("program, tests", [("conformance_test", "Databases*"),
                                            ("postgres_database_test", "*")])
def test_a_database_owner_cannot_shadow_a_name(programs, postgres_servers, program, tests):
    with postgres_servers("a", segment_mb=16) as servers:
        server = servers["a"]
        server.sql('create schema "Site {A}"')
        add_closer_matches(server)
        shadow_every_name(server, schema='"Site {A}", public')
        run_gtest(programs / program, f"--gtest_filter={tests}",
                  GODWIT_TEST_POSTGRES=f"postgres://postgres@127.0.0.1:{server.port}/postgres")
        assert "Site {A}" in server.sql("select schemaname from pg_catalog.pg_tables")


def test_conformance_on_azurite(programs, azurite):
    run_gtest(
        programs / "conformance_test",
        "--gtest_filter=Azurite*",
        GODWIT_TEST_AZURE=azurite.options,
        AZURE_STORAGE_KEY=azurite.KEY,
        no_proxy="127.0.0.1",
    )


@pytest.mark.parametrize("profile", ["r2", "b2", "gcs"])
def test_conformance_on_vendor_profiles(programs, tool, tmp_path, profile):
    """Runs a subset. tests/vendor_conformance.py runs all tests on all profiles."""
    tool("minio")
    subset = "Service/Conditions*:Service/Copy*:Service/*.slashes*"
    with conformance_environment(profile, tmp_path) as variables:
        run_gtest(programs / "conformance_test", conformance_filter(profile, subset), **variables)


def test_coordinators(programs, etcd):
    run_gtest(programs / "coordinators_test", "--gtest_filter=-*/witness", GODWIT_ETCD=etcd.url)


def test_witness_on_minio(programs, minio):
    run_gtest(
        programs / "coordinators_test",
        "--gtest_filter=*/witness",
        GODWIT_WITNESS=minio.store_url,
        AWS_ACCESS_KEY_ID=minio.ACCESS_KEY,
        AWS_SECRET_ACCESS_KEY=minio.SECRET_KEY,
        no_proxy="127.0.0.1",
    )


def test_witness_on_ceph(programs, ceph):
    url = ceph.a.url(ceph.a.new_bucket())
    run_gtest(programs / "coordinators_test", "--gtest_filter=*/witness", GODWIT_WITNESS=url)


def test_regions(build, programs, ceph, tmp_path):
    # The program suspends the process named in a/run/rgw.pid to make region a hang. Other tests
    # share the Ceph gateway, so that file names a relay in front of the gateway instead.
    command = [build / "tests/support/relay", "--to", urllib.parse.urlsplit(ceph.a.endpoint).netloc]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as relay:
        try:
            endpoint = f"http://127.0.0.1:{int(relay.stdout.readline())}"
            (tmp_path / "a/run").mkdir(parents=True)
            (tmp_path / "a/run/rgw.pid").write_text(str(relay.pid))
            run_gtest(
                programs / "regions_test", GODWIT_TEST_S3_A=endpoint, GODWIT_RGW_DIR=str(tmp_path)
            )
        finally:
            relay.kill()
