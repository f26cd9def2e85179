"""A real Prometheus, which also evaluates the queries of the Grafana dashboard."""
import contextlib
import json
import math
import re
import subprocess
import urllib.parse
import urllib.request

from support.ports import reserve_port
from support.programs import require
from support.wait import DEFAULT_TIMEOUT, eventually


class Prometheus(contextlib.AbstractContextManager):
    """Runs Prometheus with the file `config`, in which it shortens the intervals."""

    def __init__(self, config):
        text = re.sub(r"(?m)^ +scrape_interval: .*\n", "", config.read_text())
        config.write_text("global: {scrape_interval: 1s, evaluation_interval: 1s}\n" + text)
        self._address = f"127.0.0.1:{reserve_port()}"
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self._process = subprocess.Popen([
            require("prometheus"), f"--config.file={config}", "--log.level=warn",
            f"--storage.tsdb.path={config.parent}/tsdb", f"--web.listen-address={self._address}"])

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()

    def wait_scraped(self, nodes):
        eventually(lambda: self.values("up") == [1] * nodes, ignoring=(OSError,))

    def series(self, expression):
        """Returns the pairs (labels, value) of a query, except NaN, which Grafana does not draw."""
        url = f"http://{self._address}/api/v1/query?query={urllib.parse.quote(expression)}"
        with self._opener.open(url, timeout=DEFAULT_TIMEOUT) as response:
            result = json.load(response)["data"]["result"]
        pairs = [(each["metric"], float(each["value"][1])) for each in result]
        return [(labels, value) for labels, value in pairs if not math.isnan(value)]

    def values(self, expression):
        return [value for _, value in self.series(expression)]

    def lines(self, expression, legend):
        """Returns the values of a dashboard query by their legends, which must be distinct."""
        expression = expression.replace("$group", ".*").replace("$__rate_interval", "10m")
        lines = {}
        for labels, value in self.series(expression):
            name = re.sub(r"\{\{(\w+)\}\}", lambda match: labels.get(match[1], ""), legend).strip()
            assert name not in lines, f"{expression} shows {name!r} twice"
            lines[name] = value
        return lines
