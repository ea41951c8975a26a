"""Reads and writes an identity directory. src/identity/member/identity-folder.ts defines the format."""

import hashlib
import json
import os
import re
import tempfile
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from weir._channel import Tls

CONTROL_PLANE_NAME = "control-plane.weir"
# The control plane dates certificates back by this much, to allow for clock differences.
BACKDATING_SECONDS = 600
# Limits the rewriting of the PEM files while other processes keep replacing the identity.
_MAX_EXPORTS = 3


class SavedIdentity:
    """An immutable version of an identity. `fields` includes what only other programs use. Raises ValueError."""

    def __init__(self, fields: dict[str, Any], why_unwritable: str = "") -> None:
        self.fields = fields
        self.why_unwritable = why_unwritable
        try:
            self.trust: dict[str, Any] = {"version": 0, "generation": 0, "pin": "", "receipt": "", **fields["trust"]}
            self.certificate: str = fields["certificates"][0]
            ca, key, cert = (text.encode() for text in (self.trust["roots"], fields["key"], self.certificate))
            private_key, leaf = serialization.load_pem_private_key(key, None), x509.load_pem_x509_certificate(cert)
        except (LookupError, TypeError) as error:
            raise ValueError(f"the identity is incomplete: {error}") from error
        if not isinstance(private_key, ec.EllipticCurvePrivateKey) or private_key.public_key() != leaf.public_key():
            raise ValueError("the key does not belong to the certificate")
        self.key = private_key
        self.tls = Tls(CONTROL_PLANE_NAME, ca, key, cert)
        self.generation: int = fields.get("generation", 0)
        self.expires_at = leaf.not_valid_after_utc.timestamp()
        signed_at = leaf.not_valid_before_utc.timestamp() + BACKDATING_SECONDS
        self.issued_at: float = fields.get("issuedAtMs", 0) / 1000 or signed_at
        self.lifetime = max(1, self.expires_at - self.issued_at)

    def namespace(self) -> str:
        """Returns the namespace of the identity's services, or "" if it has none or several."""
        found = {
            match[1]
            for text in self.fields["certificates"]
            for extension in x509.load_pem_x509_certificate(text.encode()).extensions
            if isinstance(extension.value, x509.SubjectAlternativeName)
            for uri in extension.value.get_values_for_type(x509.UniformResourceIdentifier)
            if (match := re.match("spiffe://[^/]+/ns/([^/]+)/svc/", uri))
        }
        return found.pop() if len(found) == 1 else ""


def read_identity(directory: Path) -> SavedIdentity:
    """Prefers the identity file, because a writer cannot replace key.pem and cert.pem at the same moment."""
    try:
        content = (directory / "identity").read_bytes()
        body = content.partition(b"\n")[2]
        if content != _checksummed(body):
            raise ValueError(f"{directory / 'identity'} is damaged, or has the format of a later release")
        return SavedIdentity(json.loads(body))
    except (OSError, ValueError) as error:
        ca, key, cert = ((directory / f"{name}.pem").read_text() for name in ("ca", "key", "cert"))
        return SavedIdentity({"trust": {"roots": ca}, "key": key, "certificates": [cert]}, why_unwritable=str(error))


def write_identity(directory: Path, saved: SavedIdentity) -> None:
    if saved.why_unwritable:
        raise OSError(saved.why_unwritable)
    _replace(directory / "identity", _checksummed(json.dumps(saved.fields, separators=(",", ":")).encode()))
    for _ in range(_MAX_EXPORTS):
        for name in ("ca", "key", "cert"):
            _replace(directory / f"{name}.pem", getattr(saved.tls, name))
        # Writers take no lock, so two of them could leave the key of one beside the certificate of the other.
        written, saved = saved, read_identity(directory)
        if saved.tls == written.tls:
            return


def _checksummed(body: bytes) -> bytes:
    return f"weir-identity 1 {hashlib.sha256(body).hexdigest()} {len(body):016}\n".encode() + body


def _replace(path: Path, content: bytes) -> None:
    """Replaces a file atomically. Keeps its owner and mode, so that a renewal locks no other program out."""
    descriptor, temporary = tempfile.mkstemp(".tmp", f"{path.name}.", path.parent)
    try:
        with open(descriptor, "wb") as file:
            if os.name == "posix" and path.exists():
                former, own = path.stat(), os.fstat(descriptor)
                if (former.st_uid, former.st_gid) != (own.st_uid, own.st_gid):
                    os.fchown(descriptor, former.st_uid, former.st_gid)
                os.fchmod(descriptor, former.st_mode & 0o777)
            file.write(content)
            file.flush()
            os.fsync(descriptor)
        os.replace(temporary, path)
    finally:
        Path(temporary).unlink(missing_ok=True)
