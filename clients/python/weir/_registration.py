"""Keeps one instance registered."""

import asyncio
import ipaddress
import logging
import os
import random
import re
import signal
import threading
import time
import uuid
from collections.abc import Mapping
from typing import Literal

from google.protobuf.duration_pb2 import Duration

from weir._connection import Connection, open_identity
from weir._control_plane import ControlPlane, RegistrationError, machine_tag, own_address
from weir._drain_times import DRAIN_SECONDS, LIST_SECONDS, limit_in_container, max_outage_seconds
from weir._modes import warn_if_in_server, warn_of_no_drain
from weir._startup import REFUSALS, Startup, current_startup
from weir.v1 import registry_pb2 as api
from weir.v1 import types_pb2 as types

Status = Literal["registered", "away", "superseded", "evicted", "closed"]

_log = logging.getLogger("weir")

# Leaves time to try three replicas within the lease of 15 s.
_CALL_SECONDS = 3.0
_NEXT_REPLICA_SECONDS = 0.05
_SUPERSEDED_RETRY_SECONDS = 5.0


def register(
    service: str,
    port: int,
    *,
    address: str | None = None,
    id: str | None = None,
    namespace: str | None = None,
    protocol: Literal["http1", "http2", "grpc", "tcp"] = "http1",
    weight: int = 100,
    priority: int = 0,
    metadata: Mapping[str, str] | None = None,
    healthy: bool = True,
    control_plane: ControlPlane | None = None,
    timeout: float = 30.0,
) -> "Registration":
    """Registers an instance, and renews its lease in a background thread until the registration is closed.

    `address` defaults to the network interface that reaches the control plane, `id` to ADDRESS:PORT, and `namespace`
    to WEIR_NAMESPACE or the identity's namespace. Raises RegistrationError if the instance is refused, or not accepted
    within `timeout` seconds.
    """
    control_plane = control_plane or ControlPlane.from_environment()
    labels = [text for label in (metadata or {}).items() for text in label]
    for is_valid, problem in (
        (isinstance(control_plane, ControlPlane), "control_plane must be a weir.ControlPlane"),
        (_is_between(port, 1, 65535), f"port must be an integer from 1 to 65535, not {port!r}"),
        (_is_between(weight, 0, 10000), f"weight must be an integer from 0 to 10000, not {weight!r}"),
        (_is_between(priority, 0, 127), f"priority must be an integer from 0 to 127, not {priority!r}"),
        (
            protocol in ("http1", "http2", "grpc", "tcp"),
            f"protocol must be http1, http2, grpc or tcp, not {protocol!r}",
        ),
        (all(isinstance(text, str) for text in labels), "the keys and values of metadata must be strings"),
        (isinstance(timeout, int | float), f"timeout must be a number of seconds, not {timeout!r}"),
    ):
        if not is_valid:
            raise RegistrationError("INVALID_ARGUMENT", problem)
    warn_if_in_server(service, port)
    startup, deadline = current_startup.get(Startup()), time.monotonic() + timeout
    address = address or startup.retry(lambda: own_address(control_plane), deadline)
    startup.retry(lambda: startup.check_port(address, port), deadline, lambda: 0.1)
    instance = types.Instance(
        namespace=namespace or os.environ.get("WEIR_NAMESPACE", ""),
        service=service,
        id=id or re.sub("^:", "0:", f"{address}:{port}"),  # An id cannot start with the colon of "::1".
        address=_address_of(address),
        ports=[types.Port(port=port, protocol=f"PROTOCOL_{protocol.upper()}")],
        weight=weight,
        priority=priority,
        metadata=metadata,
        registration_id=f"{uuid.uuid4()}{machine_tag(address)}",
    )
    return Registration(control_plane, instance, healthy, deadline - time.monotonic())


def wait_for_signal() -> None:
    """Blocks the main thread until SIGTERM or SIGINT. A second signal has its usual effect."""
    received: list[int] = []
    numbers = (signal.SIGTERM, signal.SIGINT)
    previous = [signal.signal(number, lambda number, _: received.append(number)) for number in numbers]
    while not received:
        time.sleep(0.05)
    for number, handler in zip(numbers, previous, strict=True):
        signal.signal(number, handler)


class Registration:
    """A registered instance. Leaving its `with` or `async with` block drains and deregisters the instance."""

    status: Status
    """`away` means that no replica responds. A `superseded` instance returns when the other process has left."""
    warnings: list[str]
    """The reasons why callers cannot reach the instance. They are also logged."""

    def __init__(self, control_plane: ControlPlane, instance: types.Instance, healthy: bool, timeout: float) -> None:
        self.status = "away"
        self.warnings = []
        self._control_plane = control_plane
        self._identity = open_identity(control_plane)
        if self._identity is not None:
            instance.namespace = instance.namespace or self._identity.namespace()
        self._connection = Connection(control_plane, self._identity, random.randrange(len(control_plane.addresses)))
        # One name can stand for several replicas.
        self._attempts = max(3, len(control_plane.addresses))
        self._failures = 0
        self._instance = instance
        self._is_healthy = healthy
        self._weight = self._usual_weight = instance.weight
        self._grant: api.RegisterResponse | None = None
        self._must_register = True
        self._first_sent_at = time.monotonic()
        self._is_stopped = False
        self._taken_back: threading.Event | None = None
        self._process_id = os.getpid()
        self._wake = threading.Event()
        self._closing = threading.Lock()
        try:
            wait = current_startup.get(Startup()).retry(
                self._register_first, self._first_sent_at + timeout, self._retry_seconds
            )
        except BaseException as error:
            self._connection.close()
            # A replica may have accepted an attempt whose response never arrived.
            if not (isinstance(error, RegistrationError) and error.reason in REFUSALS):
                self._deregister(self._connection.replica, everywhere=True)
            raise
        self._thread = threading.Thread(target=self._keep, args=(wait,), name="weir-registration", daemon=True)
        self._thread.start()
        if self._identity:
            self._identity.start()

    async def __aenter__(self) -> "Registration":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __enter__(self) -> "Registration":
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return self
        reason = "leaving a `with` block stops the event loop"
        warn_of_no_drain(self._instance.service, self._instance.ports[0].port, reason, "Use `async with`")
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def set_healthy(self, healthy: bool) -> None:
        """Reports the instance's health in the background. Agents send no requests to an unhealthy instance."""
        if healthy != self._is_healthy:
            self._is_healthy = healthy
            self._wake.set()

    def close(self, drain_timeout: float | None = None) -> bool:
        """Drains and deregisters the instance. Keep serving requests until this method returns.

        The default timeout is 20 s, or 2 min while clients have the instance in cached lists.
        Returns True if all agents have confirmed that they no longer use the instance.
        """
        # A forked worker that exits also leaves the `with` block of its parent.
        if os.getpid() != self._process_id:
            return False
        with self._closing:
            if self.status == "closed":
                return False
            is_safe, replica = self._drain(limit_in_container(drain_timeout))
            self._is_stopped = True
            self._wake.set()
            self._thread.join()
            if not self._deregister(replica, everywhere=not is_safe):
                _log.warning("%s: no replica confirmed the deregistration, so the lease must expire", self._name())
            self.status = "closed"
            return is_safe

    async def aclose(self, drain_timeout: float | None = None) -> bool:
        """Does the same as `close`, while the event loop keeps serving requests."""
        return await asyncio.to_thread(self.close, drain_timeout)

    def _set_last_resort(self, is_last_resort: bool) -> None:
        self._weight = 0 if is_last_resort else self._usual_weight
        self._wake.set()

    def _is_held(self) -> bool:
        """Returns whether this process held the instance at the last refresh, and requests the next refresh."""
        self._wake.set()
        return self.status == "registered"

    def _take_back(self, timeout: float) -> bool:
        """Supersedes the process that has taken this instance's id. Returns whether a replica has accepted that."""
        taken_back = self._taken_back = threading.Event()
        self._wake.set()
        return taken_back.wait(timeout)

    def _register_first(self) -> float:
        try:
            return self._refresh()
        except RegistrationError:
            # The stored certificate may have expired, or missed a CA rotation.
            if not (self._identity and self._identity.is_unusable()):
                raise
        self._identity.renew_if_due()
        return self._refresh()

    def _keep(self, wait: float) -> None:
        while self.status != "evicted":
            self._wake.wait(wait)
            self._wake.clear()
            if self._is_stopped:
                break
            try:
                taken_back = self._taken_back
                if taken_back and self._grant:
                    # A replica prefers the process that has started last.
                    _, mark, machine = self._instance.registration_id.partition("@machine-")
                    self._instance.registration_id, self._grant = f"{uuid.uuid4()}{mark}{machine}", None
                    self._first_sent_at, self._must_register = time.monotonic(), True
                wait = self._refresh()
                self._failures = 0
                if taken_back:
                    self._taken_back = None
                    taken_back.set()
            except RegistrationError as error:
                wait = self._failed(error)
        self._connection.close()
        if self._identity:
            self._identity.stop()

    def _refresh(self) -> float:
        """Renews the lease, or registers again. Returns the seconds until the next refresh."""
        health = types.HEALTH_HEALTHY if self._is_healthy else types.HEALTH_UNHEALTHY
        must_register = self._must_register or (health, self._weight) != (self._instance.health, self._instance.weight)
        # A failure leads to another replica, which may not have received the latest registration.
        self._must_register = True
        if not must_register and self._grant is not None:
            renewal = api.RenewRequest(leases=[self._lease()])
            renewed = self._connection.call("Renew", renewal, api.RenewResponse, _CALL_SECONDS)
            if renewed.results[0] == api.LEASE_RESULT_EVICTED:
                raise RegistrationError("EVICTED", "an operator evicted the instance")
            if renewed.partitioned:
                self._connection.move_on()
            elif renewed.results[0] == api.LEASE_RESULT_RENEWED:
                self._must_register = False
                return self._grant.renew_interval.ToMilliseconds() / 1000
        self._instance.health, self._instance.weight = health, self._weight
        return self._register()

    def _register(self) -> float:
        self._instance.generation += 1
        request = api.RegisterRequest(instance=self._instance)
        if self._grant is None:
            request.unanswered_ms = round(1000 * (time.monotonic() - self._first_sent_at))
        else:
            request.lease_token = self._grant.lease_token
        grant = self._grant = self._connection.call("Register", request, api.RegisterResponse, _CALL_SECONDS)
        # A process that returns after a takeover receives a new registration id.
        self._instance.registration_id = grant.registration_id
        messages = [warning.message for warning in grant.warnings]
        for message in messages:
            if message not in self.warnings:
                _log.warning("%s: %s", self._name(), message)
        self.warnings = messages
        if self.status != "registered":
            _log.info("%s: registered", self._name())
        self.status = "registered"
        self._must_register = grant.partitioned
        if grant.partitioned:
            self._connection.move_on()
            if not self._is_new_round():
                return _NEXT_REPLICA_SECONDS
        return grant.renew_interval.ToMilliseconds() / 1000

    def _failed(self, error: RegistrationError) -> float:
        self._failures += 1
        status: Status = "away" if self._failures >= self._attempts else self.status
        advice = "cannot renew the registration, and will try again"
        if error.reason == "EVICTED":
            status, advice = "evicted", "the instance was removed, and returns only after a restart"
        elif error.reason == "SUPERSEDED":
            status, advice = "superseded", "another process has this id, and gets the requests until it leaves"
        if status != self.status:
            _log.warning("%s: %s (%s)", self._name(), advice, error)
        self.status = status
        return _SUPERSEDED_RETRY_SECONDS if error.reason == "SUPERSEDED" else self._retry_seconds()

    def _retry_seconds(self) -> float:
        return random.uniform(0.5, 1.5) if self._is_new_round() else _NEXT_REPLICA_SECONDS

    def _is_new_round(self) -> bool:
        return self._connection.replica % self._attempts == 0

    def _drain(self, timeout: float | None) -> tuple[bool, int]:
        """Returns whether the drain is safe, and the replica that was asked last."""
        connection = Connection(self._control_plane, self._identity, self._connection.replica)
        refusals, problem, step_ms = 0, "the timeout is 0", 100
        unreachable, reached_at = 0, time.monotonic()
        began = time.monotonic()
        seconds = DRAIN_SECONDS if timeout is None else timeout
        try:
            while time.monotonic() < began + seconds and refusals < self._attempts:
                wait = Duration()
                wait.FromMilliseconds(step_ms)
                request = api.DrainRequest(lease=self._lease(), deadline=wait)
                try:
                    report = connection.call("Drain", request, api.DrainResponse, _CALL_SECONDS)
                except RegistrationError as error:
                    # A partitioned replica may not know this process, so one refusal is not final.
                    refusals += error.reason in REFUSALS or error.reason == "INSTANCE_NOT_FOUND"
                    problem = str(error)
                    unreachable += 1
                    if error.reason != "UNAVAILABLE":
                        unreachable, reached_at = 0, time.monotonic()
                    if unreachable >= self._attempts and time.monotonic() - reached_at >= max_outage_seconds():
                        break
                    time.sleep(0.1)
                    continue
                unreachable, reached_at = 0, time.monotonic()
                reasons = {pending.reason for pending in report.pending}
                is_safe = report.outcome == api.DRAIN_OUTCOME_SAFE
                # Waiting does not help the last instance of a service, unless requests are in flight.
                if is_safe or reasons - {api.PENDING_REASON_NOT_SETTLED} == {api.PENDING_REASON_LAST_ENDPOINT}:
                    return is_safe, connection.replica
                if timeout is None:
                    is_cached = any(pending.remaining_ms for pending in report.pending)
                    seconds = LIST_SECONDS if is_cached else DRAIN_SECONDS
                refusals, step_ms = 0, 1000
                problem = "; ".join(f"{pending.agent_id}: {pending.detail}" for pending in report.pending)
                # This replica may be the partitioned one, and the others must learn of the drain.
                if api.PENDING_REASON_REPLICA_UNREACHABLE in reasons:
                    connection.move_on()
            if self.status not in ("superseded", "evicted"):
                _log.warning("%s: the drain did not complete (%s)", self._name(), problem)
            return False, connection.replica
        finally:
            connection.close()

    def _deregister(self, first: int, everywhere: bool) -> bool:
        """Only a safe drain shows that a replica can tell the others, so all replicas are told otherwise."""
        request = api.DeregisterRequest(lease=self._lease())
        is_gone = False
        for replica in range(first, first + self._attempts):
            connection = Connection(self._control_plane, self._identity, replica)
            try:
                connection.call("Deregister", request, api.DeregisterResponse, _CALL_SECONDS / 2)
                is_gone = True
            except RegistrationError as error:
                is_gone = is_gone or error.reason in ("INSTANCE_NOT_FOUND", "SUPERSEDED")
            finally:
                connection.close()
            if is_gone and not everywhere:
                break
        return is_gone

    def _lease(self) -> api.LeaseKey:
        instance = self._instance
        return api.LeaseKey(
            namespace=instance.namespace,
            service=instance.service,
            instance_id=instance.id,
            registration_id=instance.registration_id,
        )

    def _name(self) -> str:
        return f"{self._instance.namespace or 'default'}/{self._instance.service}/{self._instance.id}"


def _is_between(value: object, least: int, most: int) -> bool:
    return isinstance(value, int) and least <= value <= most


def _address_of(host: str) -> types.Address:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return types.Address(hostname=host)
    return types.Address(ip=host)
