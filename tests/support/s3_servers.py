"""Starts the S3 services on which the store conformance suite runs as `Kind::service`."""
import contextlib
import json
import pathlib
import subprocess

import botocore.exceptions

from support.gateway import client_of
from support.minio import Minio
from support.ports import reserve_port
from support.tools import find_tool
from support.vendors import KMS_ENVIRONMENT, PROFILES, Vendor
from support.wait import eventually

BUCKET = "conformance"
KEY, SECRET = "GK" + "a" * 24, "b" * 64  # Garage requires this format.
PROGRAMS = {"garage": "garage", "seaweedfs": "weed"}

# The tests that a service fails, and why. "minio" stands for all profiles, because MinIO executes
# their requests.
KNOWN_FAILURES = {
    "minio": {
        "concurrent_changes_to_neighbouring_keys_do_not_interfere":
            "a PUT sometimes gets 403 while other keys of its folder are deleted",
        "put_if_match_does_not_create_an_object": "If-Match is ignored if the key is absent",
        "remove_if_match_removes_just_that_version": "If-Match is ignored by DeleteObject",
        "prefix_start_and_end_bound_the_listing": "the object a hides a/b",
        "an_aborted_upload_leaves_nothing": "uploads are listed by key, not by prefix",
        "multipart_uploads_accept_unusual_keys": "uploads are listed by key, not by prefix"},
    "r2": {
        "client_uploads_need_no_offsets_and_keep_their_metadata":
            "parts must be equal, so a group rewrites the object"},
    "gcs": {
        "are_copied_from_ranges_of_objects": "no UploadPartCopy, so a group streams the parts",
        "are_not_copied_from_another_version_or_from_nothing": "no UploadPartCopy"},
    "hetzner": dict.fromkeys(
        ("put_if_absent_never_replaces", "exactly_one_racing_create_wins",
         "exactly_one_racing_replace_wins", "completing_keeps_conditions_or_is_refused"),
        "the broken conditions show only with the first overwrite"),
    "garage": {
        "undersized_middle_parts_are_rejected_if_there_is_a_minimum_size": "there is no minimum",
        "two_uploads_of_one_key_do_not_mix": "a completion aborts the key's earlier uploads",
        "multipart_uploads_accept_unusual_keys": "a long key is listed under its escaped name"},
    "seaweedfs": {
        "remove_if_match_removes_just_that_version": "412 for a missing object",
        **dict.fromkeys(
            ("keeps_or_replaces_metadata", "onto_itself_changes_metadata_and_no_byte"),
            "a copy with new metadata would keep the source's too, so callers must stream it"),
        "deleted_keys_leave_no_empty_prefix": "empty folders are deleted later",
        "reordered_and_repeated_parts_form_one_object": "a repeated part is listed twice",
        "a_part_that_was_replaced_does_not_count": "a replaced part can still be completed",
        "are_not_copied_from_another_version_or_from_nothing": "400 instead of 404",
        "two_uploads_of_one_key_do_not_mix": "listed uploads have no start time",
        "multipart_uploads_accept_unusual_keys": "listed uploads have no start time",
        "an_aborted_upload_leaves_nothing": "listed uploads have no start time",
        "an_unknown_upload_is_not_found_and_aborting_it_is_fine":
            "ListParts succeeds for an aborted upload"},
}


def conformance_filter(name, selected="Service*"):
    """Returns the gtest filter for the `selected` tests without the known failures of `name`."""
    known = [*KNOWN_FAILURES.get(name, ()), *(KNOWN_FAILURES["minio"] if name in PROFILES else ())]
    return f"--gtest_filter={selected}-" + ":".join(f"*.{test}/*" for test in known)


@contextlib.contextmanager
def _running(home, *command):
    with ((home / "server.log").open("ab") as log,
          subprocess.Popen(command, stdout=log, stderr=log) as process):
        try:
            yield
        finally:
            process.kill()


@contextlib.contextmanager
def _garage(home):
    rpc, port = reserve_port(), reserve_port()
    (home / "garage.toml").write_text(
        f'metadata_dir = "{home}/meta"\ndata_dir = "{home}/objects"\nreplication_factor = 1\n'
        f'rpc_bind_addr = "127.0.0.1:{rpc}"\nrpc_public_addr = "127.0.0.1:{rpc}"\n'
        f'rpc_secret = "{SECRET}"\n'
        f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{port}"\n')
    program = [find_tool(PROGRAMS["garage"]), "-c", home / "garage.toml"]

    def admin(words):
        return subprocess.run(program + words.split(), capture_output=True, text=True,
                              check=True).stdout

    with _running(home, *program, "server"):
        eventually(lambda: admin("status"), ignoring=(subprocess.CalledProcessError,))
        for words in (f"layout assign -z here -c 100G {admin('node id -q')[:16]}",
                      "layout apply --version 1", f"key import --yes {KEY} {SECRET}",
                      f"bucket create {BUCKET}", f"bucket allow --read --write {BUCKET} --key {KEY}"):
            admin(words)
        yield f"http://127.0.0.1:{port}"


@contextlib.contextmanager
def _seaweedfs(home):
    (home / "s3.json").write_text(json.dumps({"identities": [{
        "name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
        "actions": ["Admin"]}]}))
    ports = {f"{part}.port{kind}": reserve_port()
             for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")}
    endpoint = f"http://127.0.0.1:{ports['s3.port']}"
    s3 = client_of(endpoint, KEY, SECRET)
    errors = (botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)
    try:
        with _running(home, find_tool(PROGRAMS["seaweedfs"]), "-logtostderr", "server", f"-dir={home}",
                      "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=1024",
                      "-volume.max=32", "-filer", "-s3", f"-s3.config={home}/s3.json",
                      "-s3.port.iceberg=0", f"-s3.localSocket={home}/s3.sock",
                      f"-filer.localSocket={home}/filer.sock",
                      *(f"-{name}={port}" for name, port in ports.items())):
            eventually(lambda: s3.create_bucket(Bucket=BUCKET), ignoring=errors)
            # Writes fail until the first volumes exist.
            eventually(lambda: s3.put_object(Bucket=BUCKET, Key="first", Body=b"x"), ignoring=errors)
            yield endpoint
    finally:
        for port in ports.values():  # The location of these sockets is not configurable.
            for left in pathlib.Path("/tmp").glob(f"seaweedfs-*-grpc-{port}.sock"):
                left.unlink()


# Each context manager runs a server in a folder, and yields its endpoint.
SERVERS = {"garage": _garage, "seaweedfs": _seaweedfs}


@contextlib.contextmanager
def _profile(name, home):
    minio = Minio(home, KMS_ENVIRONMENT)
    try:
        with Vendor(minio, name, BUCKET) as vendor:
            yield vendor.store_url.partition("endpoint=")[2]
    finally:
        minio.kill()


@contextlib.contextmanager
def conformance_environment(name, home):
    """Runs a server of PROGRAMS or a vendor profile, and yields the suite's environment."""
    server = SERVERS.get(name)
    with server(home) if server else _profile(name, home) as endpoint:
        yield {"GODWIT_TEST_ENDPOINT": endpoint,
               "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET,
               "AWS_REGION": "us-east-1", "no_proxy": "127.0.0.1"}
