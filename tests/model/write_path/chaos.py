"""A scenario of random requests and random, overlapping faults."""
from support.linearizability import ANY, Kind, Outcome

from .group import COORDINATOR, NODES

DURATION = 40.0
CLIENTS = 8
MAX_FAULT_DURATION = 9.0
KEY_WEIGHTS = {"hot": 6, "warm": 2, "cold": 1}
KIND_WEIGHTS = {Kind.GET: 5, Kind.PUT: 4, Kind.DELETE: 1}


def random_faults(group):
    """Runs clients during crashes, freezes, partitions, slow links, losses and refused copies."""
    group.network.round_trip = group.random.choice([0.07, 0.23])
    group.network.fault_rate = group.random.choice([0, 0.01, 0.04])
    end = group.simulation.now + DURATION
    for _ in range(CLIENTS):
        group.clients.host.spawn(run_client(group, end))
    while group.simulation.now < end:
        group.run(group.random.uniform(0.5, 7))
        victim = group.random.choice([group.primary, group.primary, *NODES])
        undo = group.random.choice(FAULTS)(group, victim)
        group.simulation.after(group.random.uniform(0.1, MAX_FAULT_DURATION), undo)
    group.run(MAX_FAULT_DURATION)
    group.check_guarantees()


async def run_client(group, end):
    """Sends one request at a time. A conditional write expects the last value seen."""
    rng, last_seen = group.random, {}
    while group.simulation.now < end:
        await group.clients.host.sleep(rng.uniform(0, 1))
        node = rng.choice(NODES)
        if group.hosts[node].process is None:
            continue  # the connection is refused
        key, kind = choose(rng, KEY_WEIGHTS), choose(rng, KIND_WEIGHTS)
        is_conditional = kind is not Kind.GET and rng.random() < 0.4
        expected = last_seen.get(key) if is_conditional else ANY
        operation = await group.clients.request(node, kind, key, expected)
        if operation.outcome is Outcome.OK:
            last_seen[key] = operation.value


def choose(rng, weights):
    return rng.choices(list(weights), weights.values())[0]


# Each fault returns the function that ends the fault.

def crash(group, node):
    group.crash(node)
    return lambda: group.start(node)


def freeze(group, node):
    group.hosts[node].freeze()
    return group.hosts[node].thaw


def isolate(group, node):
    group.cut(node)
    return lambda: group.reconnect(node)


def cut_one_link(group, node):
    group.cut(node, group.random.choice([*NODES, COORDINATOR]))
    return lambda: group.reconnect(node)


def delay_outgoing(group, node):
    for other in NODES:
        group.network.delays[node, other] = group.random.uniform(1, MAX_FAULT_DURATION)
    return lambda: group.reconnect(node)


def refuse_copies(group, node):
    group.set_refusing(node)
    return group.set_refusing


FAULTS = (crash, freeze, isolate, cut_one_link, delay_outgoing, refuse_copies)
