"""Keeps the certificate of an identity directory valid. Other processes may renew or replace it at any time."""

import contextlib
import logging
import random
import threading
import time
from collections.abc import Sequence
from pathlib import Path

from weir._channel import Tls, call, open_channel
from weir._control_plane import RegistrationError
from weir._identity_files import BACKDATING_SECONDS, SavedIdentity, read_identity, write_identity
from weir._renewal import renew_certificates
from weir._startup import REFUSALS
from weir.v1 import identity_pb2 as api

_log = logging.getLogger("weir")

# A single long timer would miss the time that the machine spends asleep.
_DUE_CHECK_SECONDS = 1.0
# The control plane expects its members to renew within 30 s of a CA rotation.
_TRUST_CHECK_SECONDS = 20.0
_CALL_SECONDS = 3.0
_MAX_RETRY_SECONDS = 15.0
# Only an operator can fix a refused renewal.
_REFUSED_RETRY_SECONDS = 60.0


class Identity:
    def __init__(self, directory: str, addresses: Sequence[str]) -> None:
        self._directory = Path(directory).absolute()
        self._addresses = addresses
        try:
            # The two differ if the directory is read-only.
            self._current = self._on_disk = read_identity(self._directory)
        except (OSError, ValueError) as error:
            raise RegistrationError("INVALID_ARGUMENT", f"cannot read the credentials: {error}") from error
        # Agents and commands renew before half of the lifetime. Renewing later leaves a shared directory to them.
        self._due_share = random.uniform(0.55, 0.65)
        self._rejected: Tls | None = None
        self._outdated: SavedIdentity | None = None
        self._is_unsaved = False
        self._files = threading.RLock()
        self._stopped = threading.Event()

    def start(self) -> None:
        threading.Thread(target=self._keep_fresh, name="weir-identity", daemon=True).start()

    def stop(self) -> None:
        """Waits for a save in progress, so that an exit cannot separate a key from its certificate."""
        with self._files:
            self._stopped.set()

    def namespace(self) -> str:
        return self._current.namespace()

    def tls(self) -> Tls:
        return self._reload().tls

    def note_failure(self, presented: Tls | None, error: RegistrationError) -> None:
        # gRPC distinguishes an unknown CA from an unreachable server only in its message.
        if error.reason == "UNAUTHENTICATED" or "certificate verify failed" in str(error).lower().replace("_", " "):
            self._rejected = presented

    def is_unusable(self) -> bool:
        return self._current.tls == self._rejected or self._current.expires_at <= time.time()

    def renew_if_due(self) -> None:
        former = self._reload()
        if not self._is_due():
            return
        renewed = renew_certificates(former, self._replicas())
        with self._files:
            # What another process wrote meanwhile must stay, because `weir join` may have stored a different identity.
            if self._reload() is not former or self._stopped.is_set():
                return
            self._current = renewed
            try:
                write_identity(self._directory, renewed)
                self._is_unsaved = False
            except (OSError, ValueError) as error:
                if not self._is_unsaved:
                    risk = "a restart fails once the stored one has been expired for 30 days"
                    _log.warning("the renewed certificate is kept only in memory; %s (%s)", risk, error)
                self._is_unsaved = True
        _log.info("%s: renewed the certificate", self._directory)

    def _reload(self) -> SavedIdentity:
        """Adopts what another process has written, and returns the version to use."""
        with self._files:
            with contextlib.suppress(OSError, ValueError):
                saved = read_identity(self._directory)
                if saved.fields != self._on_disk.fields:
                    self._current = self._on_disk = saved
            return self._current

    def _is_due(self) -> bool:
        saved = self._current
        # A certificate may not be valid yet after the clock was set back.
        is_fresh = -BACKDATING_SECONDS / 2 < time.time() - saved.issued_at < saved.lifetime * self._due_share
        return not is_fresh or saved is self._outdated or self.is_unusable()

    def _keep_fresh(self) -> None:
        check_at, renew_at, delay, problem = 0.0, 0.0, _DUE_CHECK_SECONDS, ""
        while not self._stopped.wait(_DUE_CHECK_SECONDS):
            if time.monotonic() >= check_at:
                self._check_trust(problem)
                check_at = time.monotonic() + _TRUST_CHECK_SECONDS * random.uniform(0.5, 1.5)
            longest = min(_MAX_RETRY_SECONDS, self._current.lifetime / 4)
            if not self._is_due():
                problem = ""
                # A certificate that is rejected right after each renewal must not reset the backoff.
                if time.monotonic() > renew_at + longest:
                    delay = _DUE_CHECK_SECONDS
            elif time.monotonic() >= renew_at:
                pause, delay = delay * random.uniform(0.5, 1.5), min(2 * delay, longest)
                try:
                    self.renew_if_due()
                except RegistrationError as error:
                    is_refusal = error.reason in REFUSALS
                    if not problem or (is_refusal and problem != str(error)):
                        _log.warning("%s (it is valid until %s)", error, time.ctime(self._current.expires_at))
                    problem, pause = str(error), _REFUSED_RETRY_SECONDS if is_refusal else pause
                renew_at = time.monotonic() + pause

    def _check_trust(self, problem: str) -> None:
        """Makes a renewal due after a CA rotation. The control plane raises an alarm for `problem`, if there is one."""
        saved = self._reload()
        request = api.GetTrustRequest(problem=problem, receipt=saved.trust["receipt"])
        for address in self._replicas():
            try:
                with open_channel(address, saved.tls) as channel:
                    sent = call(channel, "IdentityService/GetTrust", request, api.GetTrustResponse, _CALL_SECONDS).trust
            except RegistrationError as error:
                self.note_failure(saved.tls, error)
                continue
            # The PEM files alone lack the pin, without which a missed rotation cannot be followed.
            has_other_roots = (sent.roots, sent.pin) != (saved.trust["roots"], saved.trust["pin"])
            if sent.generation > saved.generation or (sent.version > saved.trust["version"] and has_other_roots):
                self._outdated = saved
            return

    def _replicas(self) -> list[str]:
        return random.sample(self._addresses, len(self._addresses))
