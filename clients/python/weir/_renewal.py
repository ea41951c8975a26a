"""Exchanges an identity's certificates, even expired ones, for certificates with a new key."""

import base64
import time
from collections.abc import Sequence

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat

from weir._channel import Tls, call, open_channel
from weir._control_plane import RegistrationError
from weir._identity_files import CONTROL_PLANE_NAME, SavedIdentity
from weir._roots import fetch_roots, successors_of
from weir._startup import REFUSALS
from weir._trust import merge_trust
from weir.v1 import identity_pb2 as api

# A fleet that starts at once queues at the certificate signer.
_ISSUE_SECONDS = 15.0


def renew_certificates(former: SavedIdentity, addresses: Sequence[str]) -> SavedIdentity:
    """Uses a replica that has missed a CA rotation only if no other replica responds."""
    renewed, failures = None, []
    for address in addresses:
        try:
            renewed = _renew_at(address, former)
            if renewed.generation >= former.trust["generation"]:
                break
        except RegistrationError as error:
            failures.append(RegistrationError(error.reason, f"cannot renew the certificate: {address}: {error}"))
    if renewed is None:
        raise max(failures, key=lambda failure: failure.reason in REFUSALS)
    return renewed


def _renew_at(address: str, former: SavedIdentity) -> SavedIdentity:
    # The short timeout of this call also skips a hung replica.
    roots = f"{former.trust['roots']}\n{successors_of(former.trust['pin'], fetch_roots(address))}"
    key = ec.generate_private_key(ec.SECP256R1())
    public_key = base64.b64encode(key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
    signature = former.key.sign(b"weir renewal\n" + public_key, ec.ECDSA(hashes.SHA256()))
    request = api.RenewCertificatesRequest(
        certificate=former.certificate,
        public_key=public_key.decode(),
        signature=base64.b64encode(signature).decode(),
        receipt=former.trust["receipt"],
    )
    with open_channel(address, Tls(CONTROL_PLANE_NAME, roots.encode())) as channel:
        issued = call(
            channel, "IdentityService/RenewCertificates", request, api.RenewCertificatesResponse, _ISSUE_SECONDS
        )
    fields = {
        **former.fields,
        "key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
        "certificates": list(issued.certificates),
        "generation": issued.trust.generation,
        "issuedAtMs": round(time.time() * 1000),
        "trust": merge_trust(former.trust, issued.trust),
    }
    try:
        renewed = SavedIdentity(fields, former.why_unwritable)
    except ValueError as error:
        raise RegistrationError("PROTOCOL_VIOLATION", f"the new certificate is unusable: {error}") from error
    if renewed.expires_at <= time.time():
        raise RegistrationError("NOT_SYNCED", "the new certificate has already expired; compare the clocks")
    return renewed
