import { MeshError } from "../../../../shared/core/mesh-error.ts";
import {
  type Authority,
  activeRoot,
  type CaRoot,
  issuingRoot,
  lastLeafExpiryMs,
  MAX_ROOTS,
  retireRoot,
  trustedRoots,
} from "./authority.ts";
import { distrustRegion } from "./joined-regions.ts";

/** How long a replica may keep using the previous CA state, because an update reaches it late. */
const LATE_MS = 60_000;

/** The time allowed for all members to renew, which they do within 30 s of a new generation. */
const RENEWED_AFTER_MS = 120_000;

/** Increments the generation, which causes all issuer and leaf certificates to be replaced. */
export function withNewGeneration(
  authority: Authority,
  nowMs: number,
  leafLifeMs = authority.leafLifeMs,
): Authority {
  const longLeavesUntilMs = lastLeafExpiryMs(authority, nowMs);
  const next = {
    ...authority,
    generation: authority.generation + 1,
    leafLifeMs,
    longLeavesUntilMs,
  };
  const { waitsUntilMs = 0 } = activeRoot(authority);
  return nowMs < waitsUntilMs ? withWait(next, waitsUntilMs) : next;
}

/**
 * Keeps the previous root issuing until all members with valid certificates know the new root, or until the previous
 * root nears expiry.
 */
export function withRootSwitchDelayed(authority: Authority, nowMs: number): Authority {
  const [former = activeRoot(authority)] = trustedRoots(authority);
  const lastMs = former.expiresAtMs - authority.leafLifeMs;
  const waitsUntilMs = Math.min(lastLeafExpiryMs(authority, nowMs), lastMs);
  return nowMs < waitsUntilMs ? withWait(authority, waitsUntilMs) : authority;
}

function withWait(authority: Authority, waitsUntilMs: number): Authority {
  const endMs = lastLeafExpiryMs(authority, waitsUntilMs) + Math.min(authority.leafLifeMs, LATE_MS);
  const roots = authority.roots.map((one): CaRoot => {
    if (one.state === "trusted") return { ...one, untilMs: Math.max(one.untilMs, endMs) };
    return one.state === "active" ? { ...one, cross: "", waitsUntilMs } : one;
  });
  return { ...authority, roots };
}

/** @param isCompromised distrusts all earlier roots at once @throws MeshError during another rotation */
export function withNewActiveRoot(
  authority: Authority,
  root: CaRoot,
  nowMs: number,
  isCompromised: boolean,
): Authority {
  if (!isCompromised && trustedRoots(authority).length > 1) {
    const message =
      "the last rotation has not ended; wait for the time that `weir ca status` shows, or end it with `weir ca rotate --finish`";
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  const untilMs = lastLeafExpiryMs(authority, nowMs) + Math.min(authority.leafLifeMs, LATE_MS);
  const former = authority.roots.map((one): CaRoot => {
    if (one.state === "active" && !isCompromised)
      return { ...one, state: "trusted", untilMs, cross: "" };
    return { ...one, ...(isCompromised && { state: "dead" }), chain: "", cross: "" };
  });
  const voided = isCompromised && { tokens: [], holders: [], unlistedCount: 0 };
  // The stolen key can sign a successor too, so other regions must not follow this rotation.
  const regions =
    isCompromised && authority.regions?.map((one) => distrustRegion(one, "compromised"));
  return {
    ...authority,
    ...voided,
    ...(regions && { regions }),
    roots: [...former, root].slice(-MAX_ROOTS),
  };
}

/**
 * Stops trusting the previous root. If that root still issues certificates, members first get time to renew.
 * @throws MeshError if no rotation is in progress
 */
export function withRotationFinished(authority: Authority, nowMs: number): Authority {
  if (trustedRoots(authority).length === 1)
    throw new MeshError("INVALID_ARGUMENT", "no rotation is under way: only one root is trusted");
  const isWaiting = issuingRoot(authority, nowMs) !== activeRoot(authority);
  const roots = authority.roots.map((one): CaRoot => {
    if (one.state !== "trusted") return one.waitsUntilMs ? { ...one, waitsUntilMs: 0 } : one;
    return isWaiting ? { ...one, untilMs: nowMs + RENEWED_AFTER_MS } : retireRoot(one);
  });
  return isWaiting ? withNewGeneration({ ...authority, roots }, nowMs) : { ...authority, roots };
}
