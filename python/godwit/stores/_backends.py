"""The built-in store types of `get_store`. Each function turns its options into a store."""

from __future__ import annotations

import itertools
import os
from typing import Any
from urllib.parse import parse_qsl, unquote, urlencode, urlsplit

from .._s3 import s3_url
from ..errors import InvalidArgumentError
from ._store import MemoryStore, Store

_memories = itertools.count(1)


def s3(
    *,
    bucket: str,
    region: str = "",
    prefix: str = "",
    endpoint: str = "",
    access_key: str = "",
    secret_key: str = "",
    session_token: str = "",
) -> Store[Any]:
    if not bucket:
        raise InvalidArgumentError('a bucket is missing: bucket="..."')
    secrets = _given(access_key=access_key, secret_key=secret_key, session_token=session_token)
    return Store(s3_url(bucket, region, _folder(prefix), endpoint), region, secrets)


def gcs(
    *,
    bucket: str,
    prefix: str = "",
    endpoint: str = "https://storage.googleapis.com",
    access_key: str = "",
    secret_key: str = "",
) -> Store[Any]:
    """Uses the S3 interface of Google Cloud Storage, which requires an HMAC key."""
    return s3(
        bucket=bucket, region="auto", prefix=prefix, endpoint=endpoint, access_key=access_key, secret_key=secret_key
    )


def azure(
    *,
    container: str,
    prefix: str = "",
    connection_string: str = "",
    account_name: str = "",
    account_url: str = "",
    account_key: str = "",
    sas_token: str = "",
) -> Store[Any]:
    """Uses Azure Blob Storage. The other options override the fields of `connection_string`."""
    if not container:
        raise InvalidArgumentError('a container is missing: container="..."')
    pairs = (field.strip().partition("=") for field in connection_string.split(";"))
    fields = {name.lower(): value for name, _, value in pairs}
    endpoint = (account_url or fields.get("blobendpoint", "")).rstrip("/")
    if "?" in endpoint:
        raise InvalidArgumentError("the account's URL must not have a query: pass a signature as sas_token=")
    account = account_name or fields.get("accountname") or _account_in(endpoint)
    if connection_string and not account:
        raise InvalidArgumentError("connection_string names no account: it needs AccountName or BlobEndpoint")
    if not endpoint and "endpointsuffix" in fields:
        endpoint = f"{fields.get('defaultendpointsprotocol', 'https')}://{account}.blob.{fields['endpointsuffix']}"
    query = urlencode(_given(account=account, endpoint=endpoint), safe=":/")
    secrets = _given(account_key=account_key, sas_token=sas_token) or _given(
        account_key=fields.get("accountkey"), sas_token=fields.get("sharedaccesssignature")
    )
    return Store(f"azure://{container}/{_folder(prefix)}" + (f"?{query}" if query else ""), secrets=secrets)


def _account_in(endpoint: str) -> str:
    """Returns the account of https://ACCOUNT.blob.SUFFIX or of http://HOST/ACCOUNT, or else ""."""
    url = urlsplit(endpoint)
    return url.netloc.split(".")[0] if ".blob." in url.netloc else url.path.strip("/")


def database(*, connection_url: str, prefix: str = "", password: str = "") -> Store[Any]:
    """Uses PostgreSQL. Removes a password from the URL, because a store's URL appears in logs."""
    url = urlsplit(connection_url)
    if url.scheme.partition("+")[0] not in ("postgres", "postgresql"):  # SQLAlchemy appends a driver.
        raise InvalidArgumentError("database stores need PostgreSQL: postgresql://USER@HOST:PORT/DATABASE")
    if "@" in url.path + url.query or url.fragment:
        raise InvalidArgumentError("connection_url is ambiguous: percent-encode the password, or pass password=")
    login, _, servers = url.netloc.rpartition("@")
    user, _, encoded_password = login.partition(":")
    options = dict(parse_qsl(url.query))
    in_url = options.pop("password", unquote(encoded_password))
    location = (f"{user}@" if user else "") + f"{servers}/{url.path.strip('/')}/{_folder(prefix)}"
    query = f"?{urlencode(options)}" if options else ""
    return Store(f"postgres://{location}{query}", secrets=_given(password=password or in_url))


def _folder(prefix: str) -> str:
    """Returns `prefix` with the final slash that the stores of a group require."""
    return prefix.removesuffix("/") + "/" if prefix else ""


def _given(**values: str | None) -> dict[str, str]:
    return {name: value for name, value in values.items() if value}


def filesystem(*, path: str | os.PathLike[str] = "") -> Store[Any]:
    return Store(_absolute(path))


def rocksdb(*, path: str | os.PathLike[str]) -> Store[Any]:
    return Store("rocksdb://" + _absolute(path))


def _absolute(path: str | os.PathLike[str]) -> str:
    if not path:
        raise InvalidArgumentError('a directory is missing: path="..."')
    return os.path.abspath(os.path.expanduser(path))


def memory() -> Store[Any]:
    return MemoryStore(f"memory:{next(_memories)}")
