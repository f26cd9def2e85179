"""Ways between programs on loopback that can be cut."""
import contextlib
import itertools
import random
import select
import socket
import threading
import time

# Below those of outgoing connections, which could take the port of a program that is away.
PORTS = itertools.cycle(random.sample(range(10000, 32000), 22000))


def free_port():
    for port in PORTS:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return port


class Link:
    """Passes connections on from `port` to another one. While `is_cut()` nothing moves, and nobody is told."""

    def __init__(self, to, is_cut):
        self.port, self.to, self.is_cut, self.listener = free_port(), to, is_cut, None
        self.listen()

    def listen(self):
        if self.listener is None:
            self.listener = socket.create_server(("127.0.0.1", self.port))
            threading.Thread(target=self.accept, args=(self.listener,), daemon=True).start()

    def refuse(self):
        """As the other end does while its program is away."""
        if self.listener is not None:
            self.listener.shutdown(socket.SHUT_RDWR)
            self.listener = None

    def accept(self, listener):
        with listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.relay, args=(listener.accept()[0],), daemon=True).start()

    def relay(self, near):
        with near, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.to)) as far:
            ends, poll = {near.fileno(): (near, far), far.fileno(): (far, near)}, select.poll()
            for each in (near, far):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                poll.register(each, select.POLLIN)
            while True:
                source, sink = ends[poll.poll()[0][0]]
                while self.is_cut():
                    time.sleep(0.05)
                data = source.recv(1 << 18)
                if not data:
                    return
                sink.sendall(data)
