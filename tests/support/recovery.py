"""The state of a service that the tests of recovery create, and then compare."""
import contextlib
import datetime
import json
import signal
import subprocess

from support.commands import summary
from support.gateway import client_of, raises_s3_error
from support.serving import client_for, wait_until_well

POLICY = json.dumps({"Version": "2012-10-17", "Statement": [{
    "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
    "Resource": "arn:aws:s3:::site/*"}]})


def versions_in(s3, bucket):
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=bucket)
    return [each for page in pages
            for each in page.get("Versions", []) + page.get("DeleteMarkers", [])]


def fill(godwit, access):
    """Creates versions, locks, settings and keys. Returns a usable and a revoked access key."""
    s3, config = client_for(access), ("--config", access["config"])
    s3.create_bucket(Bucket="books", ObjectLockEnabledForBucket=True)
    until = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
    s3.put_object(Bucket="books", Key="ledger", Body=b"old", ObjectLockMode="COMPLIANCE",
                  ObjectLockRetainUntilDate=until, ChecksumAlgorithm="SHA256")
    s3.put_object(Bucket="books", Key="ledger", Body=b"new", Tagging="year=2",
                  ChecksumAlgorithm="CRC32", ServerSideEncryption="AES256")
    s3.put_object_legal_hold(Bucket="books", Key="ledger", LegalHold={"Status": "ON"})
    s3.put_object(Bucket="books", Key="hidden", Body=b"x")
    s3.delete_object(Bucket="books", Key="hidden")
    s3.create_bucket(Bucket="site")
    s3.put_bucket_policy(Bucket="site", Policy=POLICY)
    s3.put_object(Bucket="site", Key="a b+ü", Body=b"page", ContentType="text/html",
                  CacheControl="no-cache", Metadata={"author": "ada"})
    s3.put_object(Bucket="site", Key="odd//key", Body=b"escaped")
    keys = [summary(godwit, "key", "create", name, *config) for name in ("app", "former")]
    godwit("key", "allow", "app", "books", "--read", *config)
    godwit("key", "revoke", "former", *config)
    return keys


@contextlib.contextmanager
def running(godwit, access):
    """Runs the daemon for ./godwit.toml."""
    with godwit.background("run", stderr=subprocess.DEVNULL) as daemon:
        wait_until_well(godwit, access)
        yield
        daemon.send_signal(signal.SIGTERM)
        assert daemon.wait() == 0


@contextlib.contextmanager
def running_recovered(godwit, access, keys):
    """Runs the recovered service, checks the locks and keys of `fill`, and yields a client."""
    with running(godwit, access):
        s3 = client_for(access)
        for version in versions_in(s3, "books"):
            if version["Key"] == "ledger":
                with raises_s3_error(403, "AccessDenied"):
                    s3.delete_object(Bucket="books", Key="ledger", VersionId=version["VersionId"])
        app, former = [client_of(access["endpoint"], key["name"], key["secret"]) for key in keys]
        assert app.get_object(Bucket="books", Key="ledger")["Body"].read() == b"new"
        with raises_s3_error(403, "InvalidAccessKeyId"):
            former.list_buckets()
        yield s3
