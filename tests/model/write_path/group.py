"""A simulated group: three nodes, a coordinator, clients, and the history of their requests."""
import dataclasses
import itertools
import math

from support.linearizability import (ANY, Kind, Operation, Outcome, check_failed_writes,
                                     check_linearizable)

from .protocol import FORWARD_TIMEOUT, REQUEST_TIMEOUT, Coordinator, Mode, Node, Replica
from .simulation import Host, Network, Simulation

NODES = ("a", "b", "c")
COORDINATOR = "etcd"
ROUND_TRIP = 0.23
MAX_CLOCK_DRIFT = 0.04
MAX_CLOCK_SKEW = 60.0
CLIENT_TIMEOUT = REQUEST_TIMEOUT + FORWARD_TIMEOUT + 1


class CheckFailed(Exception):
    """The protocol broke a guarantee or made too little progress."""


def require(condition, message):
    if not condition:
        raise CheckFailed(message)


class Clients:
    """Sends requests over a reliable local network, and records the history."""

    def __init__(self, simulation, nodes):
        self.host = Host("clients", Network(simulation, round_trip=0.001))
        self.host.boot(lambda: self)
        self.nodes = nodes
        self.history = []
        self._values = (f"v{number}" for number in itertools.count(1))

    def get(self, node, key="k"):
        self.host.spawn(self.request(node, Kind.GET, key))

    def put(self, node, key="k", expected=ANY):
        """Starts a put of the next value: "v1", "v2" and so on."""
        self.host.spawn(self.request(node, Kind.PUT, key, expected))

    def delete(self, node, key="k"):
        self.host.spawn(self.request(node, Kind.DELETE, key))

    async def request(self, node, kind, key, expected=ANY):
        """Sends a request to a node, and returns the recorded operation."""
        value = next(self._values) if kind is Kind.PUT else None
        request = Operation(kind, key, value, expected, start=self.host.now())
        index = len(self.history)
        self.history.append(request)
        response = await self.host.call(self.nodes[node], "serve", request,
                                        deadline=self.host.now() + CLIENT_TIMEOUT)
        if response is not None:
            self.history[index] = dataclasses.replace(
                request, end=self.host.now(), outcome=response.outcome,
                value=value if request.is_write else response.value)
        return self.history[index]


class Group:
    """Three nodes with skewed clocks. Node "a" is the first primary."""

    def __init__(self, mode, seed, mutant=None):
        """`mutant` is a subclass of a class of the protocol, and replaces that class."""
        self.mode = mode
        self.mutant = mutant
        self.simulation = Simulation(seed)
        self.random = self.simulation.random
        self.network = Network(self.simulation, ROUND_TRIP)
        self.hosts = {name: self._create_host(name) for name in NODES}
        self.replicas = {name: self.create(Replica, name) for name in NODES}
        self.clients = Clients(self.simulation, self.hosts)
        self.coordinator = Host(COORDINATOR, self.network)
        self.coordinator.boot(lambda: self.create(Coordinator, self.coordinator))
        for name in NODES:
            self.start(name)
        self.run(2)

    def create(self, base, *arguments):
        is_mutated = self.mutant is not None and issubclass(self.mutant, base)
        return (self.mutant if is_mutated else base)(*arguments)

    def _create_host(self, name):
        return Host(name, self.network,
                    clock_rate=1 + self.random.uniform(-MAX_CLOCK_DRIFT, MAX_CLOCK_DRIFT),
                    wall_offset=self.random.uniform(-MAX_CLOCK_SKEW, MAX_CLOCK_SKEW))

    @property
    def primary(self):
        return self.coordinator.process.view.primary

    def run(self, duration):
        self.simulation.run(duration)

    def start(self, name):
        """Boots a node's host, unless the host is up."""
        host = self.hosts[name]
        if host.process is None:
            host.boot(lambda: self.create(Node, self, host, self.replicas[name]))

    def crash(self, name):
        self.hosts[name].crash()

    def cut(self, name, *others):
        """Drops the messages between `name` and `others`, by default all other hosts."""
        for other in others or (*NODES, COORDINATOR):
            self.network.delays[name, other] = self.network.delays[other, name] = math.inf

    def reconnect(self, name):
        """Restores all links of a node."""
        for other in (*NODES, COORDINATOR):
            self.network.delays.pop((name, other), None)
            self.network.delays.pop((other, name), None)

    def set_refusing(self, *names):
        """Makes exactly the named replicas refuse copies, as if their stores were full."""
        for name, replica in self.replicas.items():
            replica.refuses_copies = name in names

    def heal(self):
        """Ends all faults."""
        self.network.fault_rate = 0
        self.network.resets.clear()
        self.set_refusing()
        for name in NODES:
            self.reconnect(name)
            self.hosts[name].thaw()
            self.start(name)

    def check_guarantees(self):
        """Heals the group, reads every key, and checks the guarantees of ../README.md."""
        self.heal()
        self.run(CLIENT_TIMEOUT)
        history = self.clients.history
        keys = sorted({operation.key for operation in history})
        for key in keys:
            self.clients.get(self.primary, key)
        self.run(1)
        if self.mode is Mode.ASYNC:
            writes = [dataclasses.replace(operation, expected=ANY)
                      for operation in history if operation.is_write]
            violations = check_failed_writes(writes + history[-len(keys):])
        else:
            violations = check_failed_writes(history) or check_linearizable(history)
        if violations:
            raise CheckFailed(violations[0])
        require_success(history[-len(keys):])
        for key in keys:
            versions = {replica.current(key) for replica in self.replicas.values()}
            require(len(versions) == 1, f"convergence: the replicas differ on {key}")


def require_success(operations, max_latency=math.inf):
    """Checks that each operation received a definite result within `max_latency`."""
    for operation in operations:
        is_definite = operation.outcome in (Outcome.OK, Outcome.CONDITION_FAILED)
        require(is_definite and operation.end - operation.start <= max_latency,
                f"progress: {operation}")
