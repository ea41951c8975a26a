"""Connects to the replicas of a control plane."""

import functools
import importlib
import ipaddress
import os
import re
import socket
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

import grpc
from google.protobuf.message import Message
from google.rpc import error_details_pb2, status_pb2

_Response = TypeVar("_Response", bound=Message)

# A name with several addresses must not always lead to the same replica.
_SERVICE_CONFIG = '{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}'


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
    """A directory that `weir join` has written. It replaces the next four settings."""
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


class Connection:
    """Calls one replica at a time, and moves to the next replica after a failure. It is for one thread."""

    def __init__(self, control_plane: ControlPlane, replica: int) -> None:
        self.replica = replica
        self._settings = control_plane
        self._channel: grpc.Channel | None = None

    def call(self, method: str, request: Message, response_type: type[_Response], timeout: float) -> _Response:
        address = self._settings.addresses[self.replica % len(self._settings.addresses)]
        try:
            self._channel = self._channel or _open_channel(self._settings, address)
            token_file = self._settings.token_file
            token = (Path(token_file).read_text() if token_file else self._settings.token or "").strip()
            metadata = (("authorization", f"Bearer {token}"),) if token else ()
            invoke: grpc.UnaryUnaryMultiCallable[bytes, bytes]
            invoke = self._channel.unary_unary(f"/weir.v1.RegistryService/{method}")
            return response_type.FromString(invoke(request.SerializeToString(), timeout=timeout, metadata=metadata))
        except (OSError, ValueError) as error:
            self.move_on()
            raise RegistrationError("INVALID_ARGUMENT", f"cannot read the credentials: {error}") from error
        except grpc.RpcError as error:
            self.move_on()
            raise RegistrationError(_reason_of(error), f"{address}: {error.details()}") from error

    def move_on(self) -> None:
        self.close()
        self.replica += 1

    def close(self) -> None:
        if self._channel is not None:
            self._channel.close()
        self._channel = None


def own_address(control_plane: ControlPlane) -> str:
    """Returns the address of the network interface that reaches the control plane."""
    # Other machines cannot use a loopback address, so a remote replica decides if there is one.
    for address in sorted(control_plane.addresses, key=_is_loopback):
        host, port = _split(address)
        try:
            family, kind, _, _, target = min(socket.getaddrinfo(host, port, type=socket.SOCK_DGRAM))
            with socket.socket(family, kind) as probe:
                probe.connect(target)  # Connecting a UDP socket sends nothing.
                return str(probe.getsockname()[0])
        except OSError:
            continue
    raise RegistrationError("UNAVAILABLE", f"no route leads to {', '.join(control_plane.addresses)}; set address")


def _open_channel(settings: ControlPlane, address: str) -> grpc.Channel:
    _cooperate_with_gevent()
    # A shared subchannel would keep a frozen connection, and its reconnect backoff.
    options = [("grpc.use_local_subchannel_pool", 1), ("grpc.service_config", _SERVICE_CONFIG)]
    # An application's http_proxy is for the internet, and often is a Weir agent.
    options.append(("grpc.enable_http_proxy", 0))
    files, name = [settings.ca_file, settings.key_file, settings.cert_file], settings.server_name
    if settings.identity:
        files = [os.path.join(settings.identity, f"{part}.pem") for part in ("ca", "key", "cert")]
        name = "control-plane.weir"
    if not files[0]:
        return grpc.insecure_channel(f"dns:///{address}", options)
    ca, key, cert = (Path(file).read_bytes() if file and file != "system" else None for file in files)
    if name:
        options.append(("grpc.ssl_target_name_override", name))
    return grpc.secure_channel(f"dns:///{address}", grpc.ssl_channel_credentials(ca, key, cert), options)


@functools.cache
def _cooperate_with_gevent() -> None:
    """Without this, a blocking call would stall the very requests that a drain waits for."""
    monkey = sys.modules.get("gevent.monkey")
    if monkey is not None and monkey.is_module_patched("threading"):
        importlib.import_module("grpc.experimental.gevent").init_gevent()


def _reason_of(error: grpc.RpcError) -> str:
    info = error_details_pb2.ErrorInfo()
    for entry in error.trailing_metadata() or ():
        if entry.key == "grpc-status-details-bin":
            for detail in status_pb2.Status.FromString(entry.value).details:
                if detail.Unpack(info):
                    return str(info.reason)
    return error.code().name


def _split(address: str) -> tuple[str, str]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), port


def _is_loopback(address: str) -> bool:
    host, _ = _split(address)
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"
