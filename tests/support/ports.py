"""Ports on loopback for the servers of tests."""
import contextlib
import itertools
import random
import socket

# Below those of outgoing connections, which could take the port of a program that is away.
PORTS = itertools.cycle(random.sample(range(10000, 32000), 22000))


def free_port():
    """Another one at each call, also before anybody listens at the last."""
    for port in PORTS:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port
