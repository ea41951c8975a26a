"""Merges a replica's trust data into the stored data, as `mergeTrust` in src/shared/core/trust.ts does."""

import re
from typing import Any

from weir.v1 import identity_pb2 as api


def merge_trust(former: dict[str, Any], sent: api.MeshTrust) -> dict[str, Any]:
    """Agents read the stored revocations, so a lagging replica must not take any back."""
    if sent.version < former["version"]:
        return former
    # An earlier release may have saved this version without its receipt or its regions.
    adds_fields = (sent.receipt and not former["receipt"]) or (sent.regions and "regions" not in former)
    if sent.version > former["version"] or adds_fields:
        return _stored_trust(sent, former["receipt"])
    return {**former, "regions": _merge_regions(former["regions"], sent)} if "regions" in former else former


def _merge_regions(former: list[dict[str, Any]], sent: api.MeshTrust) -> list[dict[str, Any]]:
    """A replica without a quorum cannot raise the version. Its responses have no order, so changes only accumulate."""
    merged = []
    for region in former:
        news = next((one for one in sent.regions if one.name == region["name"]), None)
        if news is None:
            merged.append(region)
        elif news.roots:
            added = "".join(pem for pem in re.split("(?=-----BEGIN )", news.roots) if pem not in region["roots"])
            revoked = list(dict.fromkeys([*region["revoked"], *news.revoked]))
            merged.append({**region, "roots": region["roots"] + added, "revoked": revoked})
    return merged


def _stored_trust(sent: api.MeshTrust, former_receipt: str) -> dict[str, object]:
    regions = [
        {"name": one.name, "trustDomain": one.trust_domain, "roots": one.roots, "revoked": list(one.revoked)}
        | ({"relay": one.relay} if one.HasField("relay") else {})
        for one in sent.regions
        if one.roots
    ]
    return {
        "trustDomain": sent.trust_domain,
        "version": sent.version,
        "roots": sent.roots,
        "mode": "permissive" if sent.mode == "permissive" else "strict",
        "revoked": list(sent.revoked),
        "pin": sent.pin,
        "generation": sent.generation,
        "receipt": sent.receipt or former_receipt,
        **({"regions": regions} if sent.regions else {}),
    }
