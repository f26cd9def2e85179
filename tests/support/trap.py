"""A relay that holds one chosen HTTP request, while all other connections continue to work."""
import contextlib
import http.client
import queue
import select
import socket
import threading

from support.relay import CHUNK_SIZE, Relay
from support.wait import DEFAULT_TIMEOUT


class Trap(Relay):
    """Holds a request from a marker onwards. Supports neither latency, rate limits nor hang().

        trap.arm(b"DELETE /")
        ...  # another thread sends the request
        with trap.caught() as request:
            request.disconnect_sender()
            request.deliver()
    """

    def __init__(self, target):
        self._marker, self._caught = None, queue.Queue()
        super().__init__(target)

    def arm(self, marker):
        """Holds the next request that contains the bytes `marker`."""
        with self._changed:
            self._marker = marker

    @contextlib.contextmanager
    def caught(self):
        """Waits for the request, and yields a HeldRequest. Its connection continues afterwards."""
        request = self._caught.get(timeout=DEFAULT_TIMEOUT)
        try:
            yield request
        finally:
            request.released.set()

    def _forward(self, client, server):
        poll, routes = select.poll(), {client.fileno(): (client, server), server.fileno(): (server, client)}
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            end.settimeout(DEFAULT_TIMEOUT)
            poll.register(end, select.POLLIN)
        while True:
            source, sink = routes[poll.poll()[0][0]]
            if not (data := source.recv(CHUNK_SIZE)):
                return
            start = self._spring(data) if source is client else None
            sink.sendall(data[:start])
            if start is not None:
                request = HeldRequest(client, server, data[start:])
                self._caught.put(request)
                request.released.wait()

    def _spring(self, data):
        """Returns the position of the marker in `data` and disarms the trap, or returns None."""
        with self._changed:
            if self._marker is None or self._marker not in data:
                return None
            start, self._marker = data.index(self._marker), None
            return start


class HeldRequest:
    def __init__(self, sender, receiver, held):
        self._sender, self._receiver, self._held = sender, receiver, held
        self.released = threading.Event()

    def lose_response(self):
        """Ends the connection towards the sender. Also works after the request has continued."""
        self._sender.shutdown(socket.SHUT_WR)

    def disconnect_sender(self):
        """Breaks the sender's connection, and holds all its bytes. The receiver notices nothing."""
        self.lose_response()
        while data := self._sender.recv(CHUNK_SIZE):
            self._held += data

    def deliver(self):
        """Sends the held bytes to the receiver, unless the receiver has closed the connection."""
        with contextlib.suppress(ConnectionError):
            self._receiver.sendall(self._held)

    def discard_response(self):
        """Waits for the end of the receiver's response, or of the connection."""
        with contextlib.suppress(ConnectionError), http.client.HTTPResponse(self._receiver) as response:
            response.begin()
            response.read()
