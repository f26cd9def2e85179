"""Starts a daemon that adopts an S3 service."""
import datetime
import json
import zipfile

import botocore.exceptions

from support.gateway import KEY_SECTION, client_of
from support.ports import reserve_port
from support.wait import eventually

UNTIL = datetime.datetime(2090, 1, 1, tzinfo=datetime.timezone.utc)


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def statement(effect, action, resource, **more):
    return {"Effect": effect, "Action": action, "Resource": f"arn:aws:s3:::{resource}", **more}


def write_iam_export(path, **documents):
    """Writes a file like that of `mc admin cluster iam export`."""
    with zipfile.ZipFile(path, "w") as archive:
        for name, document in documents.items():
            archive.writestr(f"iam-assets/{name}.json", json.dumps(document))


def service_url(minio):
    return f"s3://*?endpoint={minio.url}"


def adopt(daemon, url, env, target=None, primary="old"):
    """Starts a daemon in front of the service at `url`, and returns an S3 client of that daemon."""
    port = reserve_port()
    daemon.configure(stores={"old": url, "new": target or f"file://{daemon.home}/new"}, primary=primary,
                     node='cluster_secret = "0123456789abcdef0123456789abcdef"\n',
                     extra=f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "g"\n{KEY_SECTION}')
    daemon.start(env=env)
    return client_of(f"http://127.0.0.1:{port}")


def when_served(call, **arguments):
    """Repeats a request while it gets 503, and returns the first other response."""
    def attempt():
        try:
            return call(**arguments)
        except botocore.exceptions.ClientError as error:
            if error.response["ResponseMetadata"]["HTTPStatusCode"] != 503:
                raise
            return None
    return eventually(attempt)
