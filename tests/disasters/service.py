"""Two sites with the config that godwit generates, and a link whose speed can change."""
import contextlib
import copy
import re

from botocore.exceptions import ClientError

from support import sites
from support.daemon import CONNECTION_ERRORS, Daemon
from support.gateway import client_of
from support.ports import reserve_port
from support.relay import Relay
from support.wait import eventually

BUCKET = "data"
BARRIER = {"Bucket": "barriers", "Key": "barrier"}
ROUND_TRIP = 0.04  # Seconds.
CHUNK_SIZE = 8192  # With larger chunks, small requests would queue behind each large transfer.
LONGEST_REFUSAL = 150  # Seconds. The log refuses writes for two minutes after a loss.


class Site(Daemon):
    """A daemon with a directory store. The other site reaches the daemon through `relay`."""

    def __init__(self, binary, home, name, store):
        super().__init__(binary, home, name)
        self.store, self.peer_port, self.s3_port = store, reserve_port(), reserve_port()
        self.endpoint, self.ca_file = f"https://127.0.0.1:{self.s3_port}", home / "ca.pem"
        self.relay = Relay(self.peer_port, round_trip=ROUND_TRIP, chunk_size=CHUNK_SIZE)

    def __exit__(self, *_):
        self.relay.close()
        self.kill()

    @property
    def secret(self):
        return sites.admin_secret(self.home)

    @property
    def s3(self):
        """Returns a new client, which has no connections to an earlier process."""
        return client_of(self.endpoint, "admin", self.secret, verify=str(self.ca_file))

    def node_section(self):
        return (f'[nodes.{self.name}]\nurl = "https://127.0.0.1:{self.relay.port}"\n'
                f'listen = "127.0.0.1:{self.peer_port}"\napi_listen = "127.0.0.1:{self.port}"\n'
                f's3_listen = "127.0.0.1:{self.s3_port}"\n')

    def versions(self):
        """Returns the versions and delete markers in the application's bucket, as a set."""
        pages = self.s3.get_paginator("list_object_versions").paginate(Bucket=BUCKET)
        return {(each["Key"], each["VersionId"], each.get("ETag"), each["IsLatest"])
                for page in pages
                for each in page.get("Versions", []) + page.get("DeleteMarkers", [])}


class Service(contextlib.ExitStack):
    """The sites `primary` and `target`, whose daemons are killed on exit."""

    def __init__(self, binary, home, mode):
        super().__init__()
        self._binary, self._home, self._mode = binary, home, mode
        self.primary = self.target = self._proxy = None

    def behind_proxy(self):
        """Returns the primary with an S3 address that follows every move of the primary."""
        self._proxy = self.enter_context(Relay(self.primary.s3_port))
        site = copy.copy(self.primary)
        site.s3_port, site.endpoint = self._proxy.port, f"https://127.0.0.1:{self._proxy.port}"
        return site

    def create(self):
        """Starts a new service with the primary "a" and the target "b"."""
        self._start("init", {name: self._home / name for name in "ab"})
        for bucket in BUCKET, BARRIER["Bucket"]:
            self.primary.s3.create_bucket(Bucket=bucket)

    def recover(self):
        """Starts a new service from only the target's store. The other site gets an empty store."""
        self.target.kill()
        stores = {self.target.name: self.target.store, self.primary.name: self._home / "new-disk"}
        self._start("recover", stores, "--secret-file", self.target.home / "secrets/cluster_secret")

    def limit_link(self, bytes_per_second):
        """Sets the speed of the link. None removes the limit."""
        for site in self.primary, self.target:
            site.relay.bytes_per_second = bytes_per_second

    def lose_primary(self):
        """Kills the primary's daemon, and discards the data that is crossing the link."""
        for site in self.primary, self.target:
            site.relay.cut()
        self.primary.kill()

    def start_target(self):
        for site in self.primary, self.target:
            site.relay.heal()
        sites.start(self.target)

    def promote_target(self, command):
        """Repeats `godwit failover` or `godwit switchover` until the command succeeds."""
        name = self.target.name
        eventually(lambda: self.target.godwit(command, name, "--yes", "--node", name), interval=1)
        self.primary, self.target = self.target, self.primary
        self._wait_for_primary()
        if self._proxy:
            self._proxy.redirect(self.primary.s3_port)

    def wait_for_writes(self):
        """Waits until the existing buckets accept writes."""
        s3 = self.primary.s3
        eventually(lambda: s3.put_object(Bucket=BARRIER["Bucket"], Key="probe"),
                   ignoring=(ClientError,), interval=1, timeout=LONGEST_REFUSAL)

    def has_caught_up(self):
        """Returns True if the primary reports that the target is in sync and has all writes."""
        [target] = self.primary.status(sites.MAIN)["targets"]
        return target["caught_up"] and target["standing"] == "in_sync"

    def drain(self):
        """Waits until the target's store holds all earlier writes.

        The barrier ends with a delete, because a new key may reach the store ahead of its cut.
        """
        s3, replica = self.primary.s3, self.target.store / BARRIER["Bucket"] / BARRIER["Key"]
        s3.put_object(**BARRIER)
        eventually(replica.exists)
        s3.delete_object(**BARRIER)
        eventually(lambda: not replica.exists())
        eventually(self.has_caught_up, interval=0.3)

    def _start(self, command, stores, *options):
        """Generates a config with `command`, changes only its addresses, and starts both sites."""
        home = self._home / command
        home.mkdir()
        self.primary, self.target = both = [
            self.enter_context(Site(self._binary, home, *store)) for store in stores.items()]
        self.primary.godwit(command, *stores.values(), *sites.nodes_option(both),
                            "--mode", self._mode, *options)
        config = home / "godwit.toml"
        for site in both:
            section = rf"\[nodes\.{site.name}\]\n(.+\n)+"
            config.write_text(re.sub(section, site.node_section(), config.read_text()))
        sites.start(*both)
        self._wait_for_primary()

    def _wait_for_primary(self):
        def is_serving():
            paths = f"/primary/main/{self.primary.name}", "/readyz"
            return all(self.primary.request("GET", path)[0] == 200 for path in paths)

        eventually(is_serving, ignoring=CONNECTION_ERRORS, interval=0.3)
