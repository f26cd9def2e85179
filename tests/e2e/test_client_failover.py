"""The haproxy.cfg of `godwit init --nodes`, as docs/guides/two-sites.md describes it."""
import contextlib
import http.client
import subprocess
import urllib.parse

import botocore.exceptions
import pytest

from support.relay import Relay
from support.sites import HAPROXY, Proxy, client_at, init, place, start, wait_in_sync, witness_keys
from support.wait import DEFAULT_TIMEOUT, eventually

pytestmark = [pytest.mark.tools, pytest.mark.skipif(not HAPROXY, reason="haproxy is missing")]


@pytest.fixture
def sites(make_daemon):
    return place(make_daemon("a"), make_daemon("b"))


def start_with_bucket(sites):
    start(*sites)
    wait_in_sync(sites)
    client_at(sites[0]).create_bucket(Bucket="docs")
    for site in sites:
        eventually(lambda: site.request("GET", "/readyz")[0] == 200)


def node_behind(connection):
    """Returns the name in the certificate of the node that an HTTPS connection has reached."""
    return dict(name for (name,) in connection.sock.getpeercert()["subject"])["commonName"]


def connect_to(site, proxy):
    """Connects to the proxy until it chooses `site`, and returns that connection."""
    connection = http.client.HTTPSConnection("127.0.0.1", proxy.port, context=site.tls,
                                             timeout=DEFAULT_TIMEOUT)

    def has_reached_site():
        connection.close()
        connection.connect()
        return node_behind(connection) == site.name

    eventually(has_reached_site, ignoring=[OSError])
    return contextlib.closing(connection)


def begin_put(connection, proxy, key, body, size):
    """Sends the first bytes of a PUT of `size` bytes."""
    signer = proxy.client(signature_version="s3v4")
    url = urllib.parse.urlsplit(signer.generate_presigned_url("put_object", {"Bucket": "docs", "Key": key}))
    connection.request("PUT", f"{url.path}?{url.query}", body, {"Host": url.netloc, "Content-Length": size})


def test_clients_leave_a_silent_site_and_its_return_interrupts_no_upload(sites, minio):
    a, b = sites
    init(sites, "--witness", minio.store_url, env=witness_keys(minio))
    start_with_bucket(sites)
    with contextlib.ExitStack() as stack:
        route = stack.enter_context(Relay(f"https://{a.host}:9000"))
        proxy = stack.enter_context(Proxy(a.home, {a: route}))
        in_flight = stack.enter_context(connect_to(a, proxy))
        # These clients never time out, so only the proxy can end their connections to a.
        busy, idle = [proxy.client(read_timeout=None, connect_timeout=None) for _ in range(2)]
        for s3 in busy, idle:
            s3.put_object(Bucket="docs", Key="before")

        route.hang()
        with a.frozen():
            begin_put(in_flight, proxy, "interrupted", b"x", 1)
            busy.put_object(Bucket="docs", Key="during")
            with pytest.raises(ConnectionError):
                in_flight.getresponse()
            listed = idle.list_objects_v2(Bucket="docs")["Contents"]
            assert [each["Key"] for each in listed] == ["before", "during"]
            upload = stack.enter_context(connect_to(b, proxy))
            begin_put(upload, proxy, "long", b"first", 10)

        route.drop_connections()
        route.heal()
        stack.enter_context(connect_to(a, proxy))
        upload.send(b" last")
        assert upload.getresponse().status == 200

        route.cut()
        once = proxy.client(retries={"total_max_attempts": 1})
        assert once.get_object(Bucket="docs", Key="long")["Body"].read() == b"first last"


def test_a_node_that_cannot_serve_responds_and_then_closes_the_connection(sites):
    a, b = sites
    init(sites)
    start_with_bucket(sites)
    a.kill()
    with Proxy(a.home) as proxy:
        eventually(lambda: "ready/b is DOWN" in proxy.log())
        with pytest.raises(botocore.exceptions.ClientError) as caught:
            proxy.client(retries={"total_max_attempts": 1}).delete_object(Bucket="docs", Key="k")
        response = caught.value.response["ResponseMetadata"]
        assert (response["HTTPStatusCode"], response["HTTPHeaders"]["connection"]) == (503, "close")


@pytest.mark.parametrize("nodes, server", [("a=localhost,b=localhost", "b 127.0.0.1:9010"),
                                           ("a=192.0.2.1,b=[2001:db8::2],c=192.0.2.3", "b [2001:db8::2]:9000")])
def test_haproxy_accepts_the_file_without_a_warning(godwit, nodes, server):
    file = godwit.home / "Ada's $sites #1/haproxy.cfg"
    godwit("init", "--nodes", nodes, "{node}/objects", "--config", file.with_name("godwit.toml"))
    assert f"server {server}\n" in file.read_text()
    subprocess.run([HAPROXY, "-c", "-dW", "-f", file], check=True)
