"""Loopback ports for servers whose address must be known before they start."""
import socket

_reservations = []


def reserve_port():
    """Returns a port that stays reserved until this process exits or calls release_ports().

    The kernel chooses the port (port 0), and a bound socket that never listens keeps the kernel from
    giving the port to another process. A server that sets SO_REUSEADDR can still listen on the port,
    also after a restart. While no server listens, connections are refused.
    """
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    _reservations.append(holder)
    return holder.getsockname()[1]


def release_ports():
    """Releases all ports that reserve_port() has returned."""
    while _reservations:
        _reservations.pop().close()
