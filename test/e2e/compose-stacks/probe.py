"""Prints who answers at each HOST:PORT. A proxy accepts connections that lead nowhere, so only a server's own answer counts."""

import json
import re
import socket
import sys
from concurrent.futures import ThreadPoolExecutor

REQUESTS = {
    "5432": b"\0\0\0\x17\0\3\0\0user\0postgres\0\0" b"Q\0\0\0\x16show cluster_name\0",
    "6379": b"CONFIG GET syslog-ident\r\n",
}
ANSWERS = {"5432": rb"([a-z]+/[a-z_]+)C\0", "6379": rb"\n([a-z]+/[a-z_]+)\r"}


def ask(address):
    host, port = address.split(":")
    received = b""
    try:
        with socket.create_connection((host, port), timeout=2) as connection:
            connection.settimeout(5)
            connection.sendall(REQUESTS.get(port, f"GET /who HTTP/1.0\r\nHost: {address}\r\n\r\n".encode()))
            while chunk := connection.recv(4096):
                received += chunk
                if match := re.search(ANSWERS.get(port, rb"\r\n\r\n([a-z]+/[a-z_]+)$"), received):
                    return match[1].decode()
    except OSError:
        return None


addresses = sys.argv[1:]
answers = ThreadPoolExecutor(len(addresses)).map(ask, addresses)
print(json.dumps({address: who for address, who in zip(addresses, answers) if who}))
