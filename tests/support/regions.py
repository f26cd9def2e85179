"""A group with a primary and one daemon per region, each with a config file of its own."""
import json
import re

from support.commands import unwrapped
from support.daemon import CONNECTION_ERRORS
from support.ports import reserve_port
from support.wait import eventually

REGIONS = ("sgp1", "nyc3", "fra1")  # sgp1 is the initial primary.
GROUP = "/api/v1/groups/documents"


def _config_of(region):
    def tables(name):
        listen = 'listen = "0.0.0.0:7071"\n' if name == region else ""
        store_url = 'url = "file:///srv/documents"\n' if name == region else ""
        return (f'[nodes.{name}]\n{listen}url = "http://{name}.example.com:7071"\n'
                f'[stores.{name}]\nnode = "{name}"\n{store_url}')

    first, second = sorted(REGIONS[1:], key=lambda name: name != region)
    return f"""[node]
name = "{region}"
data_dir = "/var/lib/godwit"

{"".join(map(tables, REGIONS))}
[groups.documents]
primary = "sgp1"
targets = [
  {{ store = "{first}" }},
  {{ store = "{second}" }},
]
mode = "semi_sync"
nodes_token = "file:/etc/godwit/nodes_token"
etcd = []
"""


def reroute(config, url_for):
    """Returns a region's config in which each other node has the URL `url_for(its port)`."""
    # The region's own table does not match, because it starts with `listen`.
    return re.sub(r'(\[nodes\.\w+\]\nurl = )"http://127\.0\.0\.1:(\d+)"',
                  lambda match: f'{match[1]}"{url_for(int(match[2]))}"', config)


class Regions:
    """Three daemons, indexed by region. `make_daemon(name)` creates a support.daemon.Daemon.

    The request methods return the status None instead of raising if a daemon is unreachable.
    """

    def __init__(self, make_daemon):
        self.daemons = {region: make_daemon(region) for region in REGIONS}
        self.extra = dict.fromkeys(REGIONS, "")  # Additional config sections, per region.
        self.env = {}  # Additional environment variables, per region.
        self._node_ports = {region: reserve_port() for region in REGIONS}
        self._etcd_endpoints, self._group = [], ""

    def __getitem__(self, region):
        return self.daemons[region]

    def node_port(self, region):
        return self._node_ports[region]

    def region_at(self, port):
        """Returns the region whose daemon listens for other nodes on `port`."""
        return next(region for region in REGIONS if self._node_ports[region] == port)

    def start(self, etcd=None, group="", more_etcd_endpoints=(),
              edit=lambda region: lambda config: config):
        """Starts all daemons and waits until they are healthy.

        `group` has lines for the group. `edit(region)` returns the `edit` argument of launch().
        """
        self._etcd_endpoints = [etcd.url, *more_etcd_endpoints] if etcd else []
        self._group = group
        for region in reversed(REGIONS):
            self.launch(region, edit(region))
        self.wait_healthy()
        return self

    def launch(self, region, edit=lambda config: config):
        """Starts one daemon without waiting for it. `edit` can change the text of its config."""
        daemon, ports = self[region], self._node_ports
        text = _config_of(region).replace("0.0.0.0:7071", f"127.0.0.1:{ports[region]}")
        text = re.sub(r"(\w+)\.example\.com:7071",
                      lambda match: f"127.0.0.1:{ports[match[1]]}", text)
        text = re.sub("/srv/|/var/lib/", f"{daemon.home}/{region}-", text)
        text = re.sub("nodes_token = .*", 'nodes_token = "the-token-of-the-nodes"', text)
        endpoints = self._etcd_endpoints
        text = re.sub("etcd = .*", f"etcd = {json.dumps(endpoints)}" if endpoints else "", text)
        if re.search("^mode =", self._group, re.MULTILINE):
            text = re.sub("^mode =.*", "", text, flags=re.MULTILINE)
        text += f'{self._group}failover_cooldown = "0s"\n'
        text += f'[api]\nlisten = "127.0.0.1:{daemon.port}"\n'
        daemon.write_config(edit(text + self.extra[region])).launch(env=self.env.get(region))

    def request(self, region, method, path, body=None, headers=None):
        """Returns (status, body). `path` is relative to the group."""
        try:
            return self[region].request(method, GROUP + path, body, headers)
        except CONNECTION_ERRORS as error:
            return None, repr(error).encode()

    def put(self, region, key, body=b"1"):
        """Returns the HTTP status."""
        return self.request(region, "PUT", f"/objects/{key}", body)[0]

    def get(self, region, key):
        """Returns the object's body, or the HTTP status of a failure."""
        status, body = self.request(region, "GET", f"/objects/{key}")
        return body if status == 200 else status

    def status(self, region):
        """Returns the group's status, or an empty dict."""
        status, body = self.request(region, "GET", "")
        return json.loads(body) if status == 200 else {}

    def cli(self, region, *arguments):
        """Runs a command with a region's config. Returns all its output, whatever the exit code."""
        done = self[region].godwit(*arguments, "-c", self[region].config_path, expect=None)
        return unwrapped(done.stdout) + done.stderr

    def wait_healthy(self):
        """Waits until all daemons agree on a healthy primary and all targets have caught up."""
        def is_healthy():
            statuses = [self.status(region) for region in REGIONS]
            for status in statuses:
                assert status.get("primary_health") == "healthy", status
                # A failover leaves these reports behind until an operator acts.
                kinds = {each["kind"] for each in status["attention"]}
                assert kinds <= {"primary_moved", "conflicts", "set_aside"}, status
                assert all(target["caught_up"] for target in status["targets"]), status
            return len({status["primary"] for status in statuses}) == 1

        eventually(is_healthy)
