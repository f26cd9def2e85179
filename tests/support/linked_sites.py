"""Sites from `godwit init --nodes`, with links that have a latency and a bandwidth.

    with LinkedSites([a, b]) as lab:
        lab.start(mode="async").limit(4 * MBIT)
        lab.put(a, "key", b"value")
        lab.lose(a)
        lab.promote(b)
"""
import contextlib
import http.client
import itertools
import math
import urllib.parse

import botocore.exceptions

from support import sites
from support.daemon import CONNECTION_ERRORS, write_private
from support.fake_s3 import CREDENTIALS, FakeS3
from support.relay import Relay, Wire
from support.sites import MAIN
from support.wait import DEFAULT_TIMEOUT, eventually

MBIT = 125_000  # In bytes per second.
BUCKET = "data"
S3_ERRORS = (botocore.exceptions.ClientError, botocore.exceptions.BotoCoreError)
CHUNK_SIZE = 8192  # A larger chunk would delay the heartbeats on a narrow link.


class LinkedSites(contextlib.ExitStack):
    """One daemon and one store per site. The first site is the initial primary.

    Attributes:
        wires: the Wire from one site to another, by pair of daemons.
        s3: a client for each daemon. These clients never retry.
        stores: the store of each daemon, which can be changed before start().
    """

    def __init__(self, daemons, round_trip=0.04):
        super().__init__()
        self.sites, self.home = sites.place(*daemons), daemons[0].home
        self.stores = {site: f"{site.name}/objects" for site in self.sites}
        self.wires = {pair: Wire() for pair in itertools.permutations(self.sites, 2)}
        self.s3 = {}
        self._relays = {
            (caller, callee): self.enter_context(Relay(
                f"https://{callee.host}:7071", round_trip=round_trip, chunk_size=CHUNK_SIZE,
                wires=(wire, self.wires[callee, caller])))
            for (caller, callee), wire in self.wires.items()}

    def start(self, mode=None, *, witness=True, group=""):
        """Starts all sites, creates BUCKET, and waits until the targets are in sync.

        Without a `witness`, a failover needs promote(). `group` has lines for the group's section.
        """
        options = ["--mode", mode] if mode else []
        if witness:
            options += ["--witness", self.enter_context(FakeS3()).url()]
        first = self.sites[0]
        first.godwit("init", *sites.nodes_option(self.sites), *self.stores.values(), *options)
        shared = (self.home / "godwit.toml").read_text().replace("\nmode =", f"\n{group}mode =")
        for site in self.sites:
            config = shared
            for other in set(self.sites) - {site}:
                config = config.replace(f'url = "https://{other.host}:7071"',
                                        f'url = "https://127.0.0.1:{self._relays[site, other].port}"')
            write_private(site.config_path, config)
        self.launch(*self.sites)
        eventually(lambda: self.s3[first].create_bucket(Bucket=BUCKET), ignoring=S3_ERRORS)
        return self.wait_in_sync()

    def launch(self, *daemons):
        """Starts these sites, also after lose()."""
        for pair, relay in self._relays.items():
            if all(site in daemons or site.is_running() for site in pair):
                relay.heal()
        sites.start(*daemons, env=CREDENTIALS)
        self.s3 |= {site: sites.client_at(site) for site in daemons}

    def wait_in_sync(self):
        """Waits until each site reports that all targets are in sync and have caught up."""
        def is_in_sync():
            for site in self.sites:
                for target in site.status(MAIN)["targets"]:
                    assert (target["standing"], target["caught_up"]) == ("in_sync", True), target
            return True

        eventually(is_in_sync)
        return self

    # Links and faults

    def limit(self, bytes_per_second=math.inf):
        """Sets the bandwidth of each direction of each link."""
        for wire in self.wires.values():
            wire.bytes_per_second = bytes_per_second
        return self

    def count_bytes(self, source, sink):
        """Returns a function that returns the bytes that `source` has sent to `sink` since now."""
        wire = self.wires[source, sink]
        before = wire.carried_bytes
        return lambda: wire.carried_bytes - before

    def relays_of(self, site):
        return [relay for pair, relay in self._relays.items() if site in pair]

    def isolate(self, site):
        """Cuts the links between `site` and the other sites. The witness stays reachable."""
        for relay in self.relays_of(site):
            relay.cut()

    def lose(self, site):
        """Kills a site, and discards its data in flight."""
        self.isolate(site)
        site.kill()

    def promote(self, site):
        """Makes `site` the primary by command, unless it takes over first. Waits until it serves."""
        def is_promoted():
            if not self.is_primary(site):
                site.godwit("failover", site.name, "--yes", "--node", site.name)
            return self.is_primary(site) and self.s3[site].list_objects_v2(Bucket=BUCKET, MaxKeys=1)

        eventually(is_promoted, ignoring=(*S3_ERRORS, *CONNECTION_ERRORS))

    def is_primary(self, site):
        return site.status(MAIN)["primary"] == site.name

    def target_at(self, site):
        """Returns what `site` reports about the only target."""
        [target] = site.status(MAIN)["targets"]
        return target

    # Objects

    def put(self, site, key, body=b"1", bucket=BUCKET):
        return self.s3[site].put_object(Bucket=bucket, Key=key, Body=body)

    def get(self, site, key):
        return self.s3[site].get_object(Bucket=BUCKET, Key=key)["Body"].read()

    def keys(self, site, prefix=""):
        pages = self.s3[site].get_paginator("list_objects_v2").paginate(Bucket=BUCKET, Prefix=prefix)
        return [each["Key"] for page in pages for each in page.get("Contents", [])]

    def file(self, site, key):
        """Returns the path of an object in the directory of `site`."""
        return self.home / self.stores[site] / BUCKET / key

    def count_arrived(self, site, keys):
        """Returns how many of `keys`, from the first and without a gap, are files at `site`."""
        return len(list(itertools.takewhile(lambda key: self.file(site, key).exists(), keys)))

    @contextlib.contextmanager
    def begin_put(self, site, key, size, through=None):
        """Yields a connection that has sent only the head of a PUT, optionally `through` a Relay."""
        signer = sites.client_at(site, signature_version="s3v4")
        url = urllib.parse.urlsplit(signer.generate_presigned_url("put_object", {"Bucket": BUCKET, "Key": key}))
        address = ("127.0.0.1", through.port) if through else (url.hostname, url.port)
        with contextlib.closing(http.client.HTTPSConnection(
                *address, timeout=DEFAULT_TIMEOUT, context=site.tls)) as connection:
            connection.request("PUT", f"{url.path}?{url.query}",
                               headers={"Host": url.netloc, "Content-Length": size})
            yield connection
