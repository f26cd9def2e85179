"""Tests the store types of `get_store` that need a service other than S3."""

import pytest

import godwit
from godwit import InvalidArgumentError, get_store


@pytest.mark.parametrize("backend, options, url, secrets", [
    ("gcs", {"bucket": "b", "access_key": "A", "secret_key": "S"},
     "s3://b/?endpoint=https://storage.googleapis.com&region=auto", {"access_key": "A", "secret_key": "S"}),
    ("azure", {"container": "c", "connection_string": "AccountName=a;AccountKey=Kw==;EndpointSuffix=example.net"},
     "azure://c/?account=a&endpoint=https://a.blob.example.net", {"account_key": "Kw=="}),
    ("azure_blob", {"container": "c", "prefix": "p/", "account_url": "https://a.blob.example.net/", "sas_token": "T"},
     "azure://c/p/?account=a&endpoint=https://a.blob.example.net", {"sas_token": "T"}),
    ("database", {"connection_url": "postgresql+psycopg2://u:p%40ss@h1:1,h2:2/d?sslmode=require"},
     "postgres://u@h1:1,h2:2/d/?sslmode=require", {"password": "p@ss"}),
    ("db", {"connection_url": "postgres://h/d?password=P"}, "postgres://h/d/", {"password": "P"}),
])
def test_options_become_a_url_without_secrets(backend, options, url, secrets):
    assert get_store(backend, **options).spec() == {"url": url, "secrets": secrets}


@pytest.mark.parametrize("backend, options, words", [
    ("database", {"connection_url": "mysql://u:HIDDEN@h/d"}, "need PostgreSQL"),
    ("database", {"connection_url": "postgresql://u:HIDDEN/1@h/d"}, "percent-encode"),
    ("azure", {"container": "c", "connection_string": "HIDDEN"}, "names no account"),
    ("azure", {"container": "c", "account_url": "https://h/a?sig=HIDDEN"}, "sas_token="),
])
def test_invalid_options_are_refused_without_their_secrets(backend, options, words):
    with pytest.raises(InvalidArgumentError, match=words) as caught:
        get_store(backend, **options)
    assert "HIDDEN" not in str(caught.value)


@pytest.mark.databases
def test_a_database_is_replicated_to_azure(postgres_url, azurite, open_store):
    account = f"BlobEndpoint={azurite.endpoint};AccountKey={azurite.KEY}"
    primary = get_store("database", connection_url=postgres_url, prefix="items/")
    copy = get_store("azure", container=azurite.new_container(), connection_string=account)
    with open_store(copy, primary=primary, mode="sync") as store:
        store.save({"run_id": "r1"})
    with primary, copy:
        assert primary.get("r1") == copy.get("r1") == {"run_id": "r1"}


@pytest.mark.parametrize("prefix", ["lib", "lib/"])
def test_a_prefix_option_names_a_folder(prefix):
    assert get_store("s3", bucket="b", prefix=prefix).url == "s3://b/lib/"
    assert get_store("azure", container="c", prefix=prefix).url == "azure://c/lib/"
    assert get_store("database", connection_url="postgres://h/d", prefix=prefix).url == "postgres://h/d/lib/"


def test_a_group_refuses_a_url_whose_prefix_is_no_folder(home):
    with pytest.raises(InvalidArgumentError, match="'lib' is not a folder"):
        godwit.open("s3://b/lib?endpoint=http://127.0.0.1:1", data_dir=home / "data").exists("x")
