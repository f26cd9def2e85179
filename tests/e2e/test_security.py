"""Tenant isolation, safe defaults and the audit trail (SECURITY.md)."""
import contextlib
import json
import os
import re
import resource
import socket
import ssl
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from support.daemon import CONNECTION_ERRORS, GROUP, make_certificate, write_private
from support.fake_s3 import CREDENTIALS, FakeS3, refuse
from support.gateway import KEY, MIB, SECRET, client_of, raises_s3_error
from support.plain_files import installed
from support.ports import reserve_port
from support.sick_disk import SickDisk
from support.wait import DEFAULT_TIMEOUT, eventually

TOKEN = "the-operate-token"

# A second tenant. The key of the `gateway` fixture plays the attacker.
BOB = ('[s3.buckets.bob]\ngroup = "g"\nprefix = "bob/"\n'
       f'[s3.keys.bob]\nsecret_key = "{SECRET}"\nread = ["bob"]\nwrite = ["bob"]\n')


@pytest.fixture
def hold(gateway):
    """Sends the head of a signed request, and then neither sends nor reads. Returns the socket."""
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (limits[1], limits[1]))
    with contextlib.ExitStack() as sockets:
        def send_head(method, target, size=0, more=None):
            connection = sockets.enter_context(socket.socket())
            connection.settimeout(DEFAULT_TIMEOUT)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            # Small segments keep the kernel from buffering megabytes for each connection.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
            connection.connect(("127.0.0.1", gateway.port))
            headers = {**gateway.sign(method, target, more), "Host": f"127.0.0.1:{gateway.port}",
                       "Content-Length": size}
            lines = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
            with contextlib.suppress(ConnectionError):  # The daemon may evict the connection.
                connection.sendall(f"{method} {target} HTTP/1.1\r\n{lines}\r\n".encode())
            return connection

        yield send_head
    resource.setrlimit(resource.RLIMIT_NOFILE, limits)


def assert_bob_is_served(gateway, size=5):
    """Writes, reads and copies an object on a new connection, without retries."""
    bob, body = client_of(gateway.endpoint, "bob"), bytes(size)
    bob.put_object(Bucket="bob", Key="k", Body=body)
    assert bob.get_object(Bucket="bob", Key="k")["Body"].read() == body
    bob.copy_object(Bucket="bob", Key="copy", CopySource="bob/k")


def access_records(path, count):
    """Waits until the access log has `count` records of the S3 gateway, and returns them."""
    def read():
        records = map(json.loads, path.read_text().splitlines())
        records = [record for record in records if "/" not in record["operation"]]
        return len(records) >= count and records

    return eventually(read, ignoring=(OSError, ValueError))


# Shared resources

def test_requests_with_too_many_fields_are_refused_on_every_port(gateway):
    gateway.start()
    query = "&".join(f"x-amz-{number}" for number in range(300))
    headers = {f"x-amz-{number}": "" for number in range(300)}
    assert gateway.send("GET", f"/?{query}") == (400, "InvalidRequest")
    assert gateway.send("GET", "/", headers=headers) == (400, "InvalidRequest")
    assert gateway.daemon.request("GET", f"/healthz?{query}")[0] == 431


def test_stalled_downloads_of_one_key_leave_streams_for_other_keys(gateway, hold):
    gateway.start("rocks", extra=BOB).put("large", bytes(12 * MIB))
    for _ in range(160):
        hold("GET", "/bucket/large").recv(1)
    for _ in range(40):
        hold("GET", "/bucket/large")
    assert_bob_is_served(gateway, 300_000)


@pytest.mark.parametrize("variant", ["whole", "range", "encrypted"])
def test_downloads_from_a_directory_need_no_store_connections(gateway, hold, variant):
    encryption = {"ServerSideEncryption": "AES256"} if variant == "encrypted" else {}
    gateway.start(node=f'cluster_secret = "{"5e" * 32}"\n').put("large", bytes(MIB), **encryption)
    headers = {"Range": "bytes=1000-"} if variant == "range" else {}
    downloads = [hold("GET", "/bucket/large", more=headers) for _ in range(200)]
    assert {each.recv(11, socket.MSG_WAITALL) for each in downloads} == {b"HTTP/1.1 20"}
    with downloads[0].makefile("rb") as oldest:
        assert len(oldest.read(MIB - 1000)) == MIB - 1000, "no download has been evicted"


def test_stalled_uploads_of_one_key_leave_connections_for_other_keys(gateway, hold):
    gateway.start(s3="max_connections = 100\n", extra=BOB)
    for _ in range(120):
        hold("PUT", "/bucket/k", size=60_000)
    assert_bob_is_served(gateway)


@pytest.mark.slow
def test_slow_transfers_are_evicted_when_their_pool_is_full(gateway, hold):
    gateway.start("rocks").put("large", bytes(12 * MIB))
    for connection in [hold("GET", "/bucket/large") for _ in range(160)]:
        connection.recv(1)
    # The idle timeout would free the streams only after 30 seconds.
    eventually(lambda: gateway.send_signed("GET", "/bucket/large")[0] == 200, timeout=20)


@pytest.mark.slow
def test_a_steady_download_is_not_evicted(gateway, hold):
    gateway.start("rocks").put("large", bytes(12 * MIB))
    steady, received = hold("GET", "/bucket/large"), 0
    for _ in range(150):  # 15 seconds at up to 80 KiB/s, while the pool stays full.
        for _ in range(2):
            hold("GET", "/bucket/large")
            received += len(steady.recv(4096, socket.MSG_WAITALL))
        time.sleep(0.1)
    while received < 12 * MIB:
        data = steady.recv(MIB)
        assert data, f"the download ended after {received} bytes"
        received += len(data)


@pytest.mark.slow
def test_idle_connections_and_an_anonymous_flood_do_not_affect_another_key(gateway, hold):
    def flood():
        while not done.is_set():
            with contextlib.suppress(OSError), socket.create_connection(address, 1) as connection:
                connection.sendall(request * 20)
                connection.recv(1)

    gateway.start(failover=True, extra=BOB)
    for _ in range(2000):
        hold("HEAD", "/bucket").recv(1)
    done, address = threading.Event(), ("127.0.0.1", gateway.port)
    query = "&".join(f"x-amz-{'a' * 100}{number}" for number in range(250))
    request = f"GET /?{query} HTTP/1.1\r\nHost: x\r\n\r\n".encode()
    with ThreadPoolExecutor(100) as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        for _ in range(100):
            pool.submit(flood)
        for _ in range(30):
            assert_bob_is_served(gateway)
    status = gateway.daemon.status()
    assert (status["primary"], status["epoch"]) == ("dir", 1)


@pytest.mark.parametrize("port", ["s3", "api"])
def test_a_stalled_upload_does_not_block_a_switchover(gateway, hold, port):
    daemon = gateway.start().daemon
    with contextlib.closing(daemon.connect()) as api:
        if port == "s3":
            connection = hold("PUT", "/bucket/k", size=1 << 30)
        else:
            api.request("PUT", f"{GROUP}/objects/k",
                        headers={**daemon.authorization(), "Content-Length": 1 << 30})
            connection = api.sock
        connection.sendall(bytes(30 * MIB))  # More than the buffers hold, so the write has begun.
        move = {"to": "dir2", "dry_run": False, "max_wait": "1s"}
        eventually(lambda: daemon.request("POST", f"{GROUP}/switchover", move)[0] == 200)
        # The upload outlasts the move, and blocks no write.
        gateway.put("other")
        connection.sendall(bytes(30 * MIB))
        connection.shutdown(socket.SHUT_RDWR)
    with raises_s3_error(404, "NoSuchKey"):
        gateway.get("k")


@pytest.mark.quick
def test_an_access_key_can_have_a_rate_limit(gateway):
    gateway.start(extra="rate_limit = 1\n" + BOB)
    eventually(lambda: gateway.send_signed("GET", "/bucket") == (503, "SlowDown"))
    assert_bob_is_served(gateway)


def test_parts_cannot_fill_a_directory_store(gateway, mount_small_disk):
    mount_small_disk("dir", "24m")
    upload = gateway.start(extra=BOB).create_upload("k")
    numbers = iter(range(1, 10_000))
    for size in (MIB, 16_384):
        with raises_s3_error(503, "ServiceUnavailable"):
            for number in numbers:
                gateway.upload_part(upload, number, bytes(size))
    assert_bob_is_served(gateway, 20_000)


@pytest.mark.parametrize("primary", ["dir", "rocks"])
def test_incomplete_uploads_expire(gateway, primary):
    gateway.start(primary, s3='upload_expiry = "2s"\n').create_upload("k")
    eventually(lambda: "Uploads" not in gateway.s3.list_multipart_uploads(Bucket="bucket"))


def test_an_upload_that_cannot_expire_appears_in_the_status(gateway):
    with with_bucket_as_primary(gateway, s3='upload_expiry = "2s"\n') as s3:
        s3.rules.append(lambda request: (("delete" in request.query and b"/bodies/" in request.body)
                                         or (request.method == "DELETE" and "/bodies/" in request.key))
                        and refuse(403, "AccessDenied"))
        upload = gateway.create_upload("k")
        # An upload without a part has no object in the store.
        gateway.upload_part(upload, 1, b"part")
        eventually(lambda: "cannot delete replaced data" in repr(gateway.daemon.status()["attention"]))
        s3.rules.clear()
        eventually(lambda: not gateway.daemon.status()["attention"])


# Isolation

@contextlib.contextmanager
def with_bucket_as_primary(gateway, **options):
    with FakeS3() as s3:
        gateway.stores["s3"] = s3.url(key="group/")
        gateway.configure("s3", **options)
        gateway.daemon.start(env=CREDENTIALS).wait_settled()
        gateway.s3 = client_of(gateway.endpoint)
        yield s3


def test_dot_segments_never_reach_an_s3_store(gateway):
    with with_bucket_as_primary(gateway) as s3:
        requests = []  # Unlike s3.requests, this list has the bodies of bulk deletes.
        # The body of a PUT is only data. An upload's record contains the upload's key.
        s3.rules.append(lambda request: requests.append(
            repr((request.path, request.headers) if request.method == "PUT" else request)))
        gateway.put("source")
        for key in ("../other", "a/./other", "a%5C..%5Cother", "%2E%2E/other"):
            copy = {"x-amz-copy-source": "bucket/source"}
            for method, query, headers in [("GET", "", {}), ("PUT", "", {}), ("PUT", "", copy),
                                           ("DELETE", "", {}), ("POST", "?uploads", {})]:
                status, _ = gateway.send_signed(method, f"/bucket/{key}{query}", b"", headers)
                assert status == {"GET": 404, "DELETE": 204}.get(method, 200), (method, key, query)
        gateway.s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": "../other"}]})
        assert "Contents" not in gateway.s3.list_objects(Bucket="bucket", Prefix="../other/")
        assert [request for request in requests if "other" in request] == []
        gateway.put("a..b/.c/d.")


def test_paths_in_an_upload_id_or_a_prefix_never_reach_an_s3_store(gateway):
    with with_bucket_as_primary(gateway) as s3:
        gateway.put("source")
        upload = gateway.s3.create_multipart_upload(Bucket="bucket", Key="k")["UploadId"]
        for suffix in ("/../../other", "\\..\\other", "/%2E%2E/other"):
            target = f"/bucket/k?uploadId={upload}{suffix.encode().hex()}"
            part = target.replace("?", "?partNumber=1&")
            for method, path, headers in [
                    ("GET", target, {}), ("DELETE", target, {}), ("PUT", part, {}),
                    ("PUT", part, {"x-amz-copy-source": "bucket/source"})]:
                assert gateway.send_signed(method, path, b"", headers)[0] in (204, 404)
        gateway.s3.list_objects(Bucket="bucket", Prefix="/.godwit/other/", Delimiter="/")
        assert [request for request in s3.requests if "other" in repr(request)] == []


@pytest.mark.parametrize("key", ["plain", "p%41"])
def test_a_service_that_miscopies_parts_gets_them_streamed(gateway, key):
    with FakeS3() as s3:
        copies = []  # Ceph RGW decodes a source twice, and SeaweedFS rejects a multipart ETag.

        def refuse_part_copies(request):
            if "partNumber" in request.query and "copy-source" in repr(request.headers).lower():
                copies.append(request)
                return refuse(412, "PreconditionFailed")

        s3.rules.append(refuse_part_copies)
        gateway.stores = {name: s3.url(key=f"{name}/") for name in "ab"}
        gateway.configure("a", group='keep_versions = "1d"\n')
        gateway.daemon.start(env=CREDENTIALS).wait_settled()
        assert gateway.daemon.request("POST", f"{GROUP}/targets/b/pause")[0] == 204
        client, where = client_of(gateway.endpoint), {"Bucket": "bucket", "Key": key}
        where["UploadId"] = client.create_multipart_upload(**where)["UploadId"]
        etag = client.upload_part(**where, PartNumber=1, Body=bytes(9 * MIB))["ETag"]
        client.complete_multipart_upload(
            **where, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
        objects = s3.memory.buckets["bucket"].objects
        assert gateway.daemon.request("POST", f"{GROUP}/targets/b/resume")[0] == 204
        eventually(lambda: f"b/{key}" in objects, timeout=30)
        # Each store assembles its own parts, whose names do not depend on the key.
        eventually(lambda: f"a/{key}" in objects)
        assert copies
        gateway.daemon.wait_settled().verify("--level", "content")


def test_names_that_a_store_could_rewrite_are_reserved_too(gateway):
    gateway.start()
    for name in ("godwit_coding", "Godwit.Coding"):
        gateway.put("s3", name.encode(), Metadata={name: "dropped", "other": "kept"})
        headers = {f"X-Godwit-Meta-{name}": "dropped", "X-Godwit-Meta-Other": "kept"}
        assert gateway.daemon.request("PUT", f"{GROUP}/objects/api", name.encode(), headers)[0] == 200
        for key in ("s3", "api"):
            path = installed(gateway.home / "dir" / key, name.encode())
            stored = b"".join(os.getxattr(path, attribute) for attribute in os.listxattr(path))
            assert b"kept" in stored and b"dropped" not in stored
    with raises_s3_error(400, "InvalidRequest"):
        gateway.put(".godwit\\group")
    gateway.put("k", Metadata={"godwits": "2"})


def test_a_damaged_object_does_not_end_a_listing(godwit):
    with FakeS3() as s3:
        s3_client = client_of(s3.endpoint)
        for key, metadata in ("a", {"godwit-coding": "nonsense"}), ("b", {}):
            s3_client.put_object(Bucket="bucket", Key=key, Body=b"1", Metadata=metadata)
        listing = godwit("ls", s3.url() + "&compression=zstd", env=CREDENTIALS).stdout
        assert [line.split()[-1] for line in listing.splitlines()] == ["a", "b"]


def test_the_id_of_an_internal_upload_does_not_work_with_another_key(gateway):
    daemon = gateway.start().daemon
    with contextlib.closing(daemon.connect()) as api:
        api.request("PUT", f"{GROUP}/objects/secret",
                    headers={**daemon.authorization(), "Transfer-Encoding": "chunked"})
        api.send(b"%x\r\n" % (90 * MIB) + bytes(30 * MIB))  # An unknown size needs an upload.
        parts = eventually(lambda: list(gateway.home.glob("dir/.godwit/uploads/*/parts")))
        upload_id = f"dir/{parts[0].parent.name}".encode().hex()
        with raises_s3_error(404, "NoSuchUpload"):
            gateway.s3.list_parts(Bucket="bucket", Key="loot", UploadId=upload_id)


def test_request_ids_do_not_reveal_the_state_of_a_mersenne_twister(gateway):
    def untemper(number):
        for step in (lambda x: x >> 43, lambda x: x << 37 & 0xFFF7EEE000000000,
                     lambda x: x << 17 & 0x71D67FFFEDA60000,
                     lambda x: x >> 29 & 0x5555555555555555):
            state = number
            for _ in range(4):
                state = number ^ step(state)
            number = state
        return number

    def successor(first, second, middle):
        mixed = first & 0xFFFFFFFF80000000 | second & 0x7FFFFFFF
        return middle ^ mixed >> 1 ^ (0xB5026F5AA96619E9 if mixed & 1 else 0)

    headers, states = gateway.start().sign("HEAD", "/bucket"), []
    with contextlib.closing(gateway.connect()) as connection:
        for _ in range(1000):
            connection.request("HEAD", "/bucket", headers=headers)
            with connection.getresponse() as response:
                number = bytes.fromhex(response.getheader("x-amz-request-id"))
            states.append(untemper(int.from_bytes(number, "little")))
    assert not set(map(successor, states, states[1:], states[156:])) & set(states)


def test_errors_do_not_name_the_stores(gateway):
    def message(method, target, body=b""):
        with contextlib.closing(gateway.connect()) as connection:
            connection.request(method, target, body, gateway.sign(method, target))
            return re.search("<Message>(.*)</Message>", connection.getresponse().read().decode())[1]

    gateway.stores["dir"] += "?escape_keys=no"
    gateway.start().put("file")
    messages = [message("GET", "/bucket/missing")]
    # A refused name fails no write, but a lost body fails a read.
    gateway.put("lost", bytes(MIB))
    for store in ("dir", "dir2"):
        installed(gateway.home / store / "lost")
    gateway.daemon.wait_settled().request("POST", f"{GROUP}/targets/rocks/pause")
    for store in ("dir", "dir2"):
        (gateway.home / store / "lost").unlink()
    messages.append(message("GET", "/bucket/lost"))
    gateway.daemon.kill()
    gateway.daemon.data_dir = gateway.home / "other-data"
    gateway.stores = {"new": f"file://{gateway.home}/new"}
    with with_bucket_as_primary(gateway) as s3:
        s3.rules.append(lambda request: b"denied" in request.body and refuse(403, "AccessDenied"))
        body = b"denied" * 20_000  # too large for a segment of the log
        messages += [message("GET", "/bucket/missing"), message("PUT", "/bucket/denied", body)]
    assert [text for text in messages if re.search(r"/tmp|://|127\.0", text)] == []
    assert "AccessDenied" in gateway.daemon.log()


# Defaults

def test_with_access_keys_the_api_needs_a_token_that_the_cli_finds(gateway):
    daemon = gateway.start().daemon
    gateway.put("k")
    token = daemon.data_dir / "api_token"
    daemon.token = ""
    assert daemon.request("GET", f"{GROUP}/objects/k")[0] == 401
    assert token.stat().st_mode & 0o777 == 0o600
    daemon.godwit("status", expect=(0, 1))
    daemon.token = token.read_text().strip()
    gateway.crash_and_restart()
    assert daemon.request("POST", "/api/v1/reload")[0] == 200
    daemon.token = ""
    assert daemon.request("GET", GROUP)[0] == 401


def test_the_metrics_token_allows_only_metrics(daemon):
    daemon.token = "the-metrics-token"
    daemon.configure(api=f'metrics_token = "{daemon.token}"\n').start()
    assert daemon.request("GET", "/metrics")[0] == 200
    assert daemon.request("GET", GROUP)[0] == 403


def test_the_cli_uses_the_ca_and_the_token_of_the_config(daemon):
    certificate, key = make_certificate(daemon.home, "api")
    daemon.trust(certificate)
    daemon.configure(node=f'ca_file = "{certificate}"\n',
                     api=f'operate_token = "{TOKEN}"\ncertificate_file = "{certificate}"\n'
                         f'key_file = "{key}"\n').start()
    daemon.godwit("status", expect=(0, 1))


def test_the_cli_sends_the_token_of_the_config_to_no_other_address(daemon):
    daemon.configure(api=f'operate_token = "{TOKEN}"\n')
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(DEFAULT_TIMEOUT)
        url = f"http://127.0.0.1:{server.getsockname()[1]}"
        with daemon.godwit.background("status", "--api", url), server.accept()[0] as connection:
            assert TOKEN.encode() not in connection.recv(9999)


@pytest.mark.parametrize("text, mode, expected", [
    ('[api]\noperate_token = "short"\n', 0o600, "fewer than 16"),
    (f'[api]\noperate_token = "{TOKEN}\\nshort"\n', 0o600, "fewer than 16"),
    (f'[api]\noperate_token = "{TOKEN}"\n', 0o644, "chmod 600"),
    ("[api]\n", 0o666, "--config"),
    ("a." * 200_000 + "a = 1\n", 0o600, "dots"),
], ids=["short", "short_second_line", "readable", "writable", "dotted"])
def test_unsafe_configs_are_refused(godwit, tmp_path, text, mode, expected):
    write_private(tmp_path / "godwit.toml", text).chmod(mode)
    assert expected in godwit("config", "check", expect=2).stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to give a file away")
def test_the_config_of_another_user_is_used_only_if_it_is_named(godwit, tmp_path):
    os.chown(write_private(tmp_path / "godwit.toml", "[api]\n"), 65534, 65534)
    assert "another user" in godwit("status", expect=2).stderr
    godwit("config", "check", "--config", "godwit.toml")


def test_a_negative_max_delete_is_refused(godwit):
    for command in (("sync", "--delete", "a", "b"), ("jobs", "sync", "--delete")):
        assert "negative" in godwit(*command, "--max-delete=-1", expect=2).stderr


@pytest.mark.parametrize("port", ["s3", "api"])
def test_guessing_delays_even_a_correct_login_and_is_logged(gateway, port):
    def log_in(is_correct):
        if port == "api":
            headers = {} if is_correct else {"Authorization": "Bearer wrong"}
            return gateway.daemon.request("GET", "/metrics", headers=headers)[0]
        return gateway.send("GET", "/", headers=gateway.sign("GET", "/" if is_correct else "/x"))[0]

    def guess():
        while not done.is_set():
            with contextlib.suppress(*CONNECTION_ERRORS):
                log_in(False)

    def is_delayed():
        begun = time.monotonic()
        return log_in(True) == 200 and time.monotonic() - begun >= 1

    gateway.start()
    done = threading.Event()
    with ThreadPoolExecutor(30) as pool, contextlib.ExitStack() as stack:
        stack.callback(done.set)
        for _ in range(30):
            pool.submit(guess)
        eventually(is_delayed)
    assert 1 <= gateway.daemon.log().count(f"authentication failed server={port}") < 50


@pytest.mark.parametrize("port, shards, proxy, address", [
    ("s3", 1, "127.0.0.1", "192.0.2.7"), ("s3", 2, "127.0.0.0/8", "192.0.2.7"),
    ("api", 1, "127.0.0.1", "192.0.2.7"), ("s3", 1, "10.0.0.1", "127.0.0.1")])
def test_a_failed_login_counts_against_the_client_of_a_trusted_proxy(gateway, port, shards, proxy, address):
    log = gateway.home / "access.log"
    del gateway.stores["rocks"]
    gateway.configure(s3=f'new_buckets_in = "g"\ntrusted_proxies = ["{proxy}"]\n',
                      group=f"shards = {shards}\n", extra=f'[log]\naccess_file = "{log}"\n')
    daemon = gateway.daemon.start()
    headers = {"X-Forwarded-For": "198.51.100.1, 192.0.2.7"}
    if port == "api":
        assert daemon.request("GET", GROUP, headers={**headers, "Authorization": "Bearer old"})[0] == 401
    else:
        assert gateway.send("GET", "/", headers={**headers, **gateway.sign("GET", "/x")})[0] == 403
    failure = eventually(lambda: re.search(f"authentication failed server={port} .*", daemon.log()))
    assert f"address={address} " in failure[0]
    eventually(lambda: f'"{address}"' in log.read_text())


def test_a_reload_replaces_an_expired_certificate(daemon):
    ca, key = make_certificate(daemon.home, "ca")
    certificate = daemon.home / "api.pem"

    def issue(days):
        issuer, now = x509.load_pem_x509_certificate(ca.read_bytes()), datetime.now(timezone.utc)
        draft = x509.CertificateBuilder(
            issuer.subject, x509.Name.from_rfc4514_string("CN=api"), issuer.public_key(), 1)
        draft = draft.not_valid_before(now - timedelta(2)).not_valid_after(now + timedelta(days))
        names = issuer.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        signed = draft.add_extension(names, critical=False).sign(
            load_pem_private_key(key.read_bytes(), None), SHA256())
        certificate.write_bytes(signed.public_bytes(Encoding.PEM))

    issue(-1)
    daemon.trust(ca)
    daemon.tls.check_hostname, daemon.tls.verify_mode = False, ssl.CERT_NONE
    daemon.configure(api=f'certificate_file = "{certificate}"\nkey_file = "{key}"\n').start()
    issue(20)
    assert "expired" in daemon.cli("review", "--ca-file", ca, expect=None).stderr
    assert "issuer" in daemon.cli("config", "reload", expect=None).stderr
    daemon.cli("config", "reload", "--ca-file", ca)
    daemon.cli("review", "--ca-file", ca)


def configure_node(daemon, listen, other, lines):
    """Configures one node of a multi-primary group. `other` is the name and URL of its peer."""
    node = f'name = "{daemon.name}"\nca_file = "{daemon.home}/a.pem"\n'
    scheme = "https" if "nodes_certificate" in lines else "http"
    return daemon.write_config(daemon.base_config(node=node) + f"""
        [nodes.{daemon.name}]
        url = "{scheme}://127.0.0.1:{listen.rpartition(":")[2]}"
        listen = "{listen}"
        [nodes.{other[0]}]
        url = "{other[1]}"
        [stores.{daemon.name}]
        node = "{daemon.name}"
        url = "file://{daemon.home}/store-{daemon.name}"
        [stores.{other[0]}]
        node = "{other[0]}"
        [groups.g]
        topology = "multi_primary"
        replicas = ["{daemon.name}", "{other[0]}"]
        {lines}""")


def test_a_reload_does_not_remove_the_token_of_a_port_that_stays_open(make_daemon):
    daemon, port, other = make_daemon("a"), reserve_port(), ("b", f"http://127.0.0.1:{reserve_port()}")
    configure_node(daemon, f"0.0.0.0:{port}", other, f'nodes_token = "{TOKEN}"\n').start()
    eventually(lambda: "reachable without TLS" in daemon.log())
    assert "nodes_tls" in [check["id"] for check in daemon.get_json("/api/v1/doctor")["checks"]]
    configure_node(daemon, f"127.0.0.1:{port}", other, "")
    assert json.loads(daemon.request("POST", "/api/v1/reload")[1])["applied"] == []
    assert make_daemon("client", port=port).request("POST", "/g/a/who")[0] == 401


def test_a_reload_does_not_apply_new_permissions_to_old_buckets(gateway):
    gateway.start(extra='[s3.buckets.bob]\ngroup = "g"\n').configure(extra=BOB)
    assert json.loads(gateway.daemon.request("POST", "/api/v1/reload")[1])["applied"] == []
    with raises_s3_error(403, "InvalidAccessKeyId"):
        assert_bob_is_served(gateway)


def test_a_reload_that_changes_buckets_still_revokes_rights_and_keys(gateway):
    gateway.start(extra=BOB)
    moved = BOB.replace("bob/", "moved/")
    for config, code in ((moved.replace('write = ["bob"]', 'write = ["bucket"]'), "AccessDenied"),
                         (moved.partition("[s3.keys.bob]")[0], "InvalidAccessKeyId")):
        gateway.configure(extra=config)
        gateway.daemon.request("POST", "/api/v1/reload")
        for bucket in ("bob", "bucket"):
            with raises_s3_error(403, code):
                client_of(gateway.endpoint, "bob").put_object(Bucket=bucket, Key="k")
        gateway.put("k", b"other keys keep their rights")
    config = gateway.daemon.config_path
    config.write_text(config.read_text().partition("[s3]")[0])
    gateway.daemon.request("POST", "/api/v1/reload")
    with raises_s3_error(403, "InvalidAccessKeyId"):
        gateway.put("k")


def test_a_public_bucket_with_older_versions_gets_a_warning(gateway):
    with with_bucket_as_primary(gateway, group='keep_versions = "1d"\n') as s3:
        def warnings():
            checks = json.loads(gateway.daemon.request("POST", "/api/v1/doctor")[1])["checks"]
            return [check["about"] for check in checks
                    if check["id"] == "public_versions" and check["severity"] == "warning"]

        assert warnings() == ["s3"]
        s3.rules.append(lambda request: "AWS4" not in repr(request.headers).upper()
                        and refuse(403, "AccessDenied"))
        assert warnings() == []


# TLS

def test_only_ciphers_with_forward_secrecy_are_offered(daemon):
    certificate, key = make_certificate(daemon.home, "api", "rsa:2048")
    daemon.trust(certificate)
    daemon.tls.maximum_version = ssl.TLSVersion.TLSv1_2
    daemon.configure(api=f'certificate_file = "{certificate}"\nkey_file = "{key}"\n').start()
    daemon.tls.set_ciphers("kRSA")
    with pytest.raises(OSError):
        daemon.request("GET", "/healthz")


def test_nodes_can_require_client_certificates(make_daemon, tmp_path):
    certificate, key = make_certificate(tmp_path, "a")
    lines = (f'nodes_certificate = "{certificate}"\nnodes_key = "{key}"\n'
             f'nodes_client_ca = "{certificate}"\nmode = "sync"\n')
    ports, daemons = {name: reserve_port() for name in "ab"}, {}
    for name, other in "ab", "ba":
        daemons[name] = configure_node(make_daemon(name), f"127.0.0.1:{ports[name]}",
                                       (other, f"https://127.0.0.1:{ports[other]}"), lines).start()
    eventually(lambda: daemons["a"].request("PUT", f"{GROUP}/objects/k", b"1")[0] == 200)
    stranger = make_daemon("stranger", port=ports["a"])
    stranger.trust(certificate)
    with pytest.raises(CONNECTION_ERRORS):
        stranger.request("POST", "/g/a/who")
    stranger.tls.load_cert_chain(certificate, key)
    _, body = stranger.request("POST", "/g/a/who", headers={"X-Godwit-Protocol": "1-999"})
    # Every call needs a binary request, but only an admitted caller gets this response.
    assert b"does not know the call 'who'" in body


# The audit trail

def test_the_access_log_and_the_metrics_attribute_each_request(gateway):
    path = gateway.home / "access.log"
    s3 = gateway.start(extra=f'[log]\naccess_file = "{path}"\n').s3
    gateway.put("k\n", b"123")
    s3.copy_object(Bucket="bucket", Key="copy", CopySource={"Bucket": "bucket", "Key": "k\n"})
    gateway.get("copy")
    s3.delete_objects(Bucket="bucket", Delete={"Objects": [{"Key": "copy"}], "Quiet": True})
    gateway.send("GET", "/invented")
    put, copy, get, delete, unsigned = access_records(path, 5)
    assert put.items() >= {"key": KEY, "address": "127.0.0.1", "operation": "PutObject",
                           "bucket": "bucket", "object": "k\n", "status": 200,
                           "bytes_received": 3}.items()
    assert (copy["operation"], copy["source"]) == ("CopyObject", "bucket/k\n")
    assert (get["bytes_sent"], delete["deleted"]) == (3, ["copy"])
    assert (unsigned["key"], unsigned["error"]) == ("", "AccessDenied")

    gateway.configure(extra=f'[log]\naccess_file = "{path.parent}/missing/access.log"\n')
    assert gateway.daemon.request("POST", "/api/v1/reload")[0] != 200
    path.rename(gateway.home / "rotated.log")
    gateway.send_signed("GET", "/invented")
    metrics = gateway.daemon.request("GET", "/metrics")[1].decode()
    assert 's3_requests_total{operation="PutObject",bucket="bucket",status="200"} 1\n' in metrics
    assert "invented" not in metrics
    gateway.daemon.request("DELETE", f"{GROUP}/objects/gone")
    assert gateway.daemon.stop() == 0
    last = json.loads(path.read_text().splitlines()[-1])
    assert (last["key"], last["object"]) == ("operate token", f"{GROUP}/objects/gone")


@pytest.mark.slow
def test_an_access_log_that_fails_or_hangs_is_reported_and_does_not_block_a_stop(daemon):
    def finding():
        checks = json.loads(daemon.request("GET", "/api/v1/doctor")[1])["checks"]
        return "".join(check["what"] for check in checks if check["id"] == "access_log")

    path = daemon.home / "logs" / "access.log"
    path.parent.mkdir()
    disk = SickDisk(daemon.home)
    daemon.configure(node='drain_timeout = "1s"\n', extra=f'[log]\naccess_file = "{path}"\n')
    daemon.start(env=disk.environment)
    path.parent.rename(daemon.home / "moved")
    eventually(finding)
    path.parent.mkdir()
    eventually(lambda: not finding())
    with disk.fault("hung_writes", path):
        daemon.put("k")
        eventually(lambda: "has not responded" in finding())
        assert daemon.stop() == 4
    assert "cannot stop in time" in daemon.log()
