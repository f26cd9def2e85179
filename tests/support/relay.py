"""A TCP relay on loopback that simulates network faults for the Python tests.

C++ tests and benchmarks use relay.h, which also models TCP windows.
"""
import collections
import contextlib
import math
import select
import socket
import ssl
import threading
import time
import urllib.parse

from support.ports import reserve_port

CHUNK_SIZE = 1 << 16
MAX_CHUNKS_IN_FLIGHT = 64  # Per connection and direction, on a link with latency.
MAX_OVERSLEEP = 0.005  # A Wire loses no bandwidth to a thread that wakes up this many seconds late.


class Wire:
    """One direction of a network link, whose bandwidth the connections of several Relays share.

    A test may change `bytes_per_second` at any time. `carried_bytes` counts all data so far.
    """

    def __init__(self, bytes_per_second=math.inf):
        self.bytes_per_second, self.carried_bytes = bytes_per_second, 0
        self._busy_until, self._lock = 0, threading.Lock()

    def carry(self, size):
        """Waits until `size` bytes have crossed, after the data that other threads have sent."""
        with self._lock:
            now = time.monotonic()
            start = max(self._busy_until, now - MAX_OVERSLEEP)
            end = self._busy_until = start + size / self.bytes_per_second
            self.carried_bytes += size
        time.sleep(max(0, end - now))


class Relay:
    """Forwards connections from `port` to a target. All methods are thread-safe.

        with Relay(endpoint) as relay:
            ...  # connect to relay.endpoint or relay.port
            relay.cut()   # connections fail immediately
            relay.hang()  # connections stay open, but no data arrives
            relay.heal()

    `target` is a loopback port or a URL. `bytes_per_second` limits all connections and both
    directions together. `tls` is a server-side ssl.SSLContext with which the relay terminates TLS.
    `round_trip` is the latency in seconds, half of which applies to each direction.
    `wires` are the two Wires that carry the data to and from the target.
    Connections take turns with up to `chunk_size` bytes; with `tls`, keep the default.
    `delivered_bytes` counts the bytes forwarded in both directions, and `requests` the HTTP requests.
    """

    def __init__(self, target, *, bytes_per_second=None, tls=None, round_trip=0,
                 chunk_size=CHUNK_SIZE, wires=None):
        if isinstance(target, int):
            self._target = ("127.0.0.1", target)
        else:
            url = urllib.parse.urlsplit(target)
            self._target = (url.hostname, url.port)
        self.bytes_per_second = bytes_per_second
        self.delivered_bytes = self.requests = 0
        self.port = reserve_port()
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.port}"
        self._tls, self._round_trip, self._chunk_size = tls, round_trip, chunk_size
        self._wires = wires
        self._changed = threading.Condition()
        self._byte_limit = math.inf  # Forwarding stops when delivered_bytes reaches this value.
        self._busy_until = 0
        self._listener = None
        self._sockets = set()
        self.listen()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    @property
    def is_hanging(self):
        return self.delivered_bytes >= self._byte_limit

    def redirect(self, port):
        """Forwards new connections to another loopback port."""
        self._target = ("127.0.0.1", port)

    def hang(self, after_bytes=0):
        """Forwards about `after_bytes` more bytes, then nothing until resume() or heal()."""
        with self._changed:
            self._byte_limit = self.delivered_bytes + after_bytes
            self._changed.notify_all()

    def resume(self):
        """Ends hang(). Data that was sent in the meantime arrives."""
        self.hang(after_bytes=math.inf)

    def refuse(self):
        """Refuses new connections until listen() or heal(). Open connections continue to work."""
        with self._changed:
            if self._listener:
                self._listener.shutdown(socket.SHUT_RDWR)
                self._listener = None

    def listen(self):
        """Ends refuse()."""
        with self._changed:
            if not self._listener:
                self._listener = socket.create_server(("127.0.0.1", self.port), backlog=1024)
                threading.Thread(target=self._accept, args=[self._listener], daemon=True).start()

    def drop_connections(self):
        """Closes all open connections and discards their undelivered data."""
        with self._changed:
            for end in self._sockets:
                with contextlib.suppress(OSError):
                    socket.socket.shutdown(end, socket.SHUT_RDWR)  # The TCP socket, even under TLS.
            self._sockets.clear()
            self._changed.notify_all()

    def cut(self):
        """Closes all open connections, and refuses new connections until heal()."""
        self.refuse()
        self.drop_connections()

    def heal(self):
        """Ends cut(), refuse() and hang()."""
        self.listen()
        self.resume()

    def close(self):
        self.cut()

    def _accept(self, listener):
        with listener, contextlib.suppress(OSError):
            while True:
                client = listener.accept()[0]
                if self._tls:
                    client = self._tls.wrap_socket(client, server_side=True,
                                                   do_handshake_on_connect=False)
                with self._changed:
                    if listener is not self._listener:
                        client.close()
                        return
                    self._sockets.add(client)
                threading.Thread(target=self._serve, args=[client], daemon=True).start()

    def _serve(self, client):
        with client, socket.socket() as server:
            with self._changed:
                if client in self._sockets:
                    self._sockets.add(server)
            with contextlib.suppress(OSError):
                if self._tls:
                    client.do_handshake()
                server.connect(self._target)
                self._forward(client, server)
            with self._changed:
                self._sockets -= {client, server}

    def _forward(self, client, server):
        """Copies data in both directions until either end closes its connection."""
        peers = {client: server, server: client}
        links = {end: _Link(self._round_trip / 2) for end in peers}  # By destination.
        for end in peers:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            end.setblocking(False)
        while client in self._sockets:
            # Sends never block, so that a full buffer in one direction does not stall the other.
            poll, timeouts = select.poll(), []
            for end, peer in peers.items():
                wait = links[end].time_to_arrival()
                events = (select.POLLIN if links[peer].has_room() else 0) | (
                    select.POLLOUT if wait == 0 else 0)
                if events:
                    poll.register(end, events)
                if wait:
                    timeouts.append(wait * 1000)
            poll.poll(min(timeouts, default=None))
            for source, sink in peers.items():
                if links[sink].has_room():
                    with _if_ready():
                        data = source.recv(self._chunk_size)
                        if not self._admit(source, len(data)):
                            return
                        if self._wires:
                            self._wires[source is server].carry(len(data))
                        if source is client and data.find(b" HTTP/1.1\r\n", 0, 2048) >= 0:
                            with self._changed:
                                self.requests += 1
                        links[sink].add(data)
                if not links[sink].deliver(sink):
                    return

    def _admit(self, source, size):
        """Waits until `size` bytes may pass. Returns False if the connection was dropped."""
        with self._changed:
            self._changed.wait_for(lambda: not self.is_hanging or source not in self._sockets)
            if source not in self._sockets:
                return False
            self.delivered_bytes += size
            if not self.bytes_per_second:
                return True
            now = time.monotonic()
            self._busy_until = max(self._busy_until, now) + size / self.bytes_per_second
            transmission_time = self._busy_until - now
        time.sleep(transmission_time)
        return True


class _Link:
    """The data in flight in one direction of a connection. An empty chunk marks the end."""

    def __init__(self, delay):
        self._delay, self._chunks = delay, collections.deque()  # Of (arrival time, data).

    def has_room(self):
        if not self._chunks:
            return True
        has_ended = not self._chunks[-1][1]
        return self._delay > 0 and not has_ended and len(self._chunks) < MAX_CHUNKS_IN_FLIGHT

    def add(self, data):
        self._chunks.append((time.monotonic() + self._delay, data))

    def time_to_arrival(self):
        """Returns the seconds until the next chunk arrives, or None if no chunk is in flight."""
        return max(0, self._chunks[0][0] - time.monotonic()) if self._chunks else None

    def deliver(self, sink):
        """Sends the next chunk if it has arrived. Returns False at the end of the data."""
        if self.time_to_arrival() != 0:
            return True
        arrival, data = self._chunks[0]
        if not data:
            return False
        with _if_ready():
            if rest := data[sink.send(data):]:
                self._chunks[0] = arrival, rest
            else:
                self._chunks.popleft()
        return True


def _if_ready():
    """Ignores the errors with which a non-blocking socket reports that it is not ready."""
    return contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
