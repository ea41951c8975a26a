"""Describes the replicas of a control plane, and the credentials for them."""

import hashlib
import ipaddress
import os
import re
import socket
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path


class RegistrationError(Exception):
    """A call to the control plane failed. `reason` is a stable name, such as `INVALID_ARGUMENT` or `UNAVAILABLE`."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


@dataclass(frozen=True)
class ControlPlane:
    """The replicas to use, and the credentials for them. Files are read again for each new connection."""

    addresses: Sequence[str] = ("127.0.0.1:7400",)
    identity: str | None = None
    """A directory that `weir join` has written. Its certificate is renewed. It replaces the next four settings."""
    ca_file: str | None = None
    """Enables TLS. The value `system` trusts the system's CAs."""
    cert_file: str | None = None
    key_file: str | None = None
    server_name: str | None = None
    token: str | None = field(default=None, repr=False)
    token_file: str | None = None
    insecure: bool = False
    """Allows sending the token to another machine without TLS."""

    @classmethod
    def from_environment(cls) -> "ControlPlane":
        """Reads WEIR_CONTROL_PLANE, WEIR_IDENTITY, WEIR_CA, WEIR_CERT, WEIR_KEY, WEIR_TOKEN and WEIR_TOKEN_FILE."""

        def setting(name: str) -> str | None:
            return os.environ.get(f"WEIR_{name}") or None

        listed = setting("CONTROL_PLANE") or "127.0.0.1:7400"
        return cls(
            addresses=[address.strip() for address in listed.split(",") if address.strip()],
            identity=None if setting("IDENTITY") == "none" else setting("IDENTITY"),
            ca_file=setting("CA"),
            cert_file=setting("CERT"),
            key_file=setting("KEY"),
            token=setting("TOKEN"),
            token_file=setting("TOKEN_FILE"),
        )

    def __post_init__(self) -> None:
        if not self.addresses or not all(re.fullmatch(r"(\[.+\]|[^:,/]+):\d+", one) for one in self.addresses):
            raise RegistrationError(
                "INVALID_ARGUMENT", f"addresses must be a list of HOST:PORT, not {self.addresses!r}"
            )
        if self.identity and (self.ca_file or self.cert_file or self.server_name):
            raise RegistrationError(
                "INVALID_ARGUMENT", "identity cannot be combined with ca_file, cert_file or server_name"
            )
        if bool(self.cert_file) != bool(self.key_file):
            raise RegistrationError("INVALID_ARGUMENT", "cert_file and key_file must be set together")
        if (self.cert_file or self.server_name) and not self.ca_file:
            raise RegistrationError("INVALID_ARGUMENT", "cert_file and server_name need TLS; set ca_file")
        if self.token and self.token_file:
            raise RegistrationError("INVALID_ARGUMENT", "set either token or token_file")
        may_send_token = self.identity or self.ca_file or self.insecure or all(map(_is_loopback, self.addresses))
        if (self.token or self.token_file) and not may_send_token:
            raise RegistrationError(
                "INVALID_ARGUMENT", "the token would cross the network without TLS; set ca_file, or insecure=True"
            )


def own_address(control_plane: ControlPlane) -> str:
    """Returns the address of the network interface that reaches the control plane."""
    # Other machines cannot use a loopback address, so a remote replica decides if there is one.
    for address in sorted(control_plane.addresses, key=_is_loopback):
        host, port = split_address(address)
        try:
            family, kind, _, _, target = min(socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM))
            with socket.socket(family, kind) as probe:
                probe.connect(target)  # Connecting a UDP socket sends nothing.
                return str(probe.getsockname()[0])
        except OSError:
            continue
    raise RegistrationError("UNAVAILABLE", f"cannot resolve or reach {', '.join(control_plane.addresses)}")


def machine_tag(address: str) -> str:
    """Returns the end of a registration id that keeps a loopback address from the callers on other machines.

    src/shared/core/machine-tag.ts and src/shared/network/local-network.ts define it. It is empty except on Linux.
    """
    if not _is_loopback(f"{address}:0"):
        return ""
    try:
        machine = Path("/proc/sys/kernel/random/boot_id").read_text() + os.readlink("/proc/self/ns/net")
    except OSError:
        return ""
    return f"@machine-{hashlib.sha256(machine.encode()).hexdigest()[:12]}"


def split_address(address: str) -> tuple[str, str]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), port


def _is_loopback(address: str) -> bool:
    host, _ = split_address(address)
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
