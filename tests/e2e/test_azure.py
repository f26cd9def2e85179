"""Tests a daemon whose group has containers of Azure Blob Storage, emulated by Azurite."""
from support.commands import summary
from support.gateway import MIB, etag_of, multipart_etag_of, noise


def test_a_container_is_a_primary_and_a_target(gateway, azurite, monkeypatch):
    monkeypatch.setenv("AZURE_STORAGE_SAS_TOKEN", azurite.sas_token())
    container = azurite.new_container()
    gateway.stores = {"azure": f"azure://{container}/objects/?{azurite.options}",
                      "dir": gateway.stores["dir"]}
    gateway.start("azure", group='mode = "sync"\nfailover_cooldown = "0s"\n')
    parts = [noise(9 * MIB), b"rest"]  # The first part has two blocks.
    metadata = {"my-name": "1", "my_name": "2"}

    def write_and_check(key):
        gateway.put(key, b"small", Metadata=metadata, Tagging="a=b")
        gateway.assert_replicated(key, b"small", etag_of(b"small"))
        assert gateway.upload(f"{key}-parts", parts) == multipart_etag_of(parts)
        gateway.assert_replicated(f"{key}-parts", b"".join(parts), multipart_etag_of(parts))
        gateway.put(f"{key}/odd.", b"escaped")

    def switch_to(store):
        gateway.daemon.cli("switchover", store, "--yes")
        assert gateway.daemon.wait_settled().status()["primary"] == store

    write_and_check("as-primary")
    switch_to("dir")
    write_and_check("as-target")
    gateway.s3.delete_object(Bucket="bucket", Key="as-primary")
    switch_to("azure")

    assert gateway.head("as-target")["Metadata"] == metadata
    assert gateway.get("as-target/odd.") == b"escaped"
    assert azurite.request("GET", f"{container}/objects/as-target") == b"small"
    assert gateway.list_store("azure") == gateway.list_store("dir")
    assert "as-primary" not in gateway.list_store("azure")
    gateway.daemon.verify()


def test_doctor_probes_a_container_and_leaves_nothing(godwit, azurite, monkeypatch):
    monkeypatch.setenv("AZURE_STORAGE_KEY", azurite.KEY)
    container = azurite.new_container()
    findings = summary(godwit, "doctor", f"azure://{container}?{azurite.options}")["findings"]
    found = {each["name"]: each["found"] for each in findings}
    assert found == {"conditions": "If-Match works", "etags": "MD5s", **dict.fromkeys(
        ("write", "metadata", "head", "range", "list", "upload", "list_uploads", "large_body",
         "abort_upload", "overwrite", "tags", "gzip", "names", "delete"), "works")}
    assert b"<Blob>" not in azurite.request("GET", container, "restype=container&comp=list&")
