"""Ways between programs on loopback that can be cut."""
import contextlib
import os
import select
import socket
import sys
import threading
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "support"))
from ports import free_port  # noqa: E402


class Link:
    """Passes connections on from `port` to another one. While `is_cut()` nothing moves, and nobody knows."""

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
