"""Notices when no worker of a server takes connections.

A probe is a connection that ends without a request. The kernel accepts it, but only a working worker closes it. It
reaches neither the application nor the access log, and does not count towards a request limit.
"""

import contextlib
import socket
import threading
from collections.abc import Iterator

# Probes that are spread over a busy server's queue show that the queue still advances.
_PROBES_PER_TIMEOUT = 6
# Limits the open files during a long stall.
_MAX_PROBES = 64


def watch_stalls(target: tuple[str, int], timeout: float, stopped: threading.Event) -> Iterator[bool]:
    """Yields True when no probe was closed for `timeout` seconds, and False when the server has caught up."""
    probes: list[socket.socket] = []
    is_stalled, misses = False, 0
    while not stopped.is_set():
        # Probes must not fill the listen queue of a stalled server.
        if not (is_stalled and probes and misses % _PROBES_PER_TIMEOUT):
            with contextlib.suppress(OSError):
                probes.append(socket.create_connection(target, timeout=1))
                probes[-1].setblocking(False)
                probes[-1].shutdown(socket.SHUT_WR)
        if stopped.wait(timeout / _PROBES_PER_TIMEOUT):
            break
        closed = [probe for probe in probes if _is_closed(probe)]
        misses = 0 if closed else misses + 1
        has_caught_up = bool(closed) and closed[-1] is probes[-1]
        for probe in {*closed, *probes[:-_MAX_PROBES]}:
            probes.remove(probe)
            probe.close()
        if (is_stalled and has_caught_up) or (not is_stalled and misses > _PROBES_PER_TIMEOUT):
            is_stalled = not is_stalled
            yield is_stalled
    for probe in probes:
        probe.close()


def _is_closed(probe: socket.socket) -> bool:
    try:
        probe.recv(1)
    except OSError as error:
        return not isinstance(error, BlockingIOError)
    return True
