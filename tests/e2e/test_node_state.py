"""Status and metrics for certificates, free space and the cluster secret; rotation of the secret."""
import json
import re
import subprocess

import pytest

from support.daemon import write_private
from support.gateway import client_of
from support.ports import reserve_port
from support.regions import REGIONS, Regions
from support.small_disk import fill_disk
from support.wait import eventually

OLD, NEW = "the old secret of the cluster", "the new secret of the cluster"


def problems(daemon, prefix=""):
    """Returns the kind and the store of each problem whose kind starts with `prefix`."""
    groups = daemon.get_json("/api/v1/groups")["groups"]
    return [(each["kind"], each.get("target")) for each in groups[0]["attention"]
            if each["kind"].startswith(prefix)]


def metric(daemon, series):
    page = daemon.request("GET", "/metrics")[1].decode()
    return float(re.search(rf"^{re.escape(series)}\S* (\S+)$", page, re.MULTILINE)[1])


def command(daemon, line, **options):
    return daemon.godwit(*line.split(), "--config", daemon.config_path, **options).stdout


@pytest.mark.quick
def test_a_served_certificate_is_reported_until_its_renewal_is_loaded(gateway):
    home, daemon = gateway.home, gateway.daemon

    def issue(days):
        # OpenSSL 3.5 rejects a negative lifetime, so the certificate is issued two days ago.
        subprocess.run(["faketime", "-f", "-2d", "openssl", "x509", "-in", "s3.pem", "-signkey",
                        "s3.key", "-days", str(days + 2), "-out", "s3.pem"],
                       cwd=home, check=True, capture_output=True)

    gateway.configure(tls=True)
    issue(-1)
    daemon.start().wait_settled()
    assert "s3.certificate_file expired" in command(daemon, "status", expect=1)
    eventually(lambda: "expired at" in daemon.log())
    series = 'godwit_certificate_expiry_timestamp_seconds{setting="s3.certificate_file"}'
    expired = metric(daemon, series)

    issue(3)
    assert problems(daemon, "certificate") == [("certificate_expired", None)]
    command(daemon, "config reload")
    assert problems(daemon, "certificate") == [("certificate_expiring", None)]
    assert "[certificate_expiring]" in command(daemon, "doctor --no-probe", expect=None)
    issue(90)
    command(daemon, "config reload")
    assert problems(daemon, "certificate") == []
    assert metric(daemon, series) >= expired + 91 * 86400


def test_a_nearly_full_disk_is_reported_before_a_write_fails(mount_small_disk, daemon):
    disk = mount_small_disk("disk", "256m")
    stores = {"a": f"file://{daemon.home}/a", "b": f"file://{disk}/b", "c": f"rocksdb://{disk}/c"}
    daemon.configure(stores=stores).start().wait_settled()
    filler = fill_disk(disk)
    subprocess.run(["truncate", "--size=-8M", filler], check=True)
    eventually(lambda: problems(daemon, "low_space") == [("low_space", "b"), ("low_space", "c")])
    eventually(lambda: metric(daemon, 'godwit_disk_free_bytes{group="g",store="b"') <= 16 << 20)
    assert metric(daemon, 'godwit_disk_size_bytes{group="",store=""') > 0
    filler.unlink()
    eventually(lambda: problems(daemon, "low_space") == [])


def test_a_wrong_secret_is_reported_and_a_reload_corrects_it(gateway):
    daemon, secret = gateway.daemon, write_private(gateway.home / "secret", OLD)
    gateway.start(node=f'cluster_secret = "file:{secret}"\n')
    key = json.loads(command(daemon, "key create app --json"))
    command(daemon, "key allow app bucket --all")
    daemon.stop()
    secret.write_text(NEW)
    daemon.start().wait_settled()
    eventually(lambda: problems(daemon, "secret") == [("secret_of_records", None)])
    assert "cluster_secret" in command(daemon, "status", expect=1)
    assert metric(daemon, "godwit_secret_unreadable_records") == 1

    secret.write_text(OLD)
    command(daemon, "config reload")
    assert problems(daemon, "secret") == []
    client_of(gateway.endpoint, "app", key["secret"]).put_object(Bucket="bucket", Key="k")


def test_the_secret_of_three_nodes_is_rotated_while_all_serve(make_daemon, tmp_path):
    regions = Regions(make_daemon)
    ports = {region: reserve_port() for region in REGIONS}
    files = {region: write_private(tmp_path / f"{region}.secret", OLD) for region in REGIONS}
    for region, port in ports.items():
        regions.extra[region] = f'[s3]\nlisten = "127.0.0.1:{port}"\nnew_buckets_in = "documents"\n'
    regions.start(edit=lambda region: lambda text: text.replace(
        "[node]\n", f'[node]\ncluster_secret = "file:{files[region]}"\n'))
    first, other = regions["sgp1"], regions["fra1"]

    def load(region, *secrets):
        files[region].write_text("\n".join(secrets) + "\n")
        return regions[region].request("POST", "/api/v1/reload")[1].decode()

    # The nodes notice a difference before any record exists.
    load("fra1", NEW)
    eventually(lambda: problems(first, "secret") == [("secret_of_node", "fra1")])
    eventually(lambda: metric(other, "godwit_secret_mismatched_nodes") == 2)
    assert first.request("POST", "/api/v1/reencrypt", {})[0] == 409
    load("fra1", OLD)

    key = json.loads(command(first, "key create app --json"))
    command(first, "key allow app * --all")
    command(first, "bucket create bucket")
    clients = [client_of(f"http://127.0.0.1:{port}", "app", key["secret"])
               for port in ports.values()]

    def all_serve():
        return all(client.put_object(Bucket="bucket", Key="k") for client in clients)

    def load_everywhere(*secrets):
        for region in REGIONS:
            # A node refuses the last step until it has seen the rewritten records.
            eventually(lambda: json.loads(load(region, *secrets))["refused"] == [])
            assert all_serve()

    eventually(all_serve, ignoring=(clients[0].exceptions.ClientError,))
    load_everywhere(OLD, NEW)
    load_everywhere(NEW, OLD)
    assert "godwit key reencrypt" in load("sgp1", NEW)
    eventually(lambda: problems(other, "secret") == [])
    assert "Records rewritten: 1." in command(other, "key reencrypt")
    load_everywhere(NEW)
    eventually(lambda: all(problems(regions[region], "secret") == [] for region in REGIONS))
