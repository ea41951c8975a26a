import { MeshError } from "../../../../core/model/mesh-error.ts";
import {
  type Authority,
  activeRoot,
  issuingRoot,
  leavesEndMs,
  MAX_ROOTS,
  type Root,
  retired,
  trustedRoots,
} from "./authority.ts";

/** A replica that hears of a change late acts on the former state for this long. */
const LATE_MS = 60_000;

/** Members renew within 30 s of a new generation. */
const RENEWED_AFTER_MS = 120_000;

/** Has issuers and leaves replaced. */
export function withNewGeneration(
  authority: Authority,
  nowMs: number,
  leafLifeMs = authority.leafLifeMs,
): Authority {
  const longLeavesUntilMs = leavesEndMs(authority, nowMs);
  const next = {
    ...authority,
    generation: authority.generation + 1,
    leafLifeMs,
    longLeavesUntilMs,
  };
  const { waitsUntilMs = 0 } = activeRoot(authority);
  return nowMs < waitsUntilMs ? withWait(next, waitsUntilMs) : next;
}

/** Keeps issuing under the former root until every member with a valid leaf has heard of the new one, as far as the former one lasts. */
export function withRootAnnounced(authority: Authority, nowMs: number): Authority {
  const [former = activeRoot(authority)] = trustedRoots(authority);
  const lastMs = former.expiresAtMs - authority.leafLifeMs;
  const waitsUntilMs = Math.min(leavesEndMs(authority, nowMs), lastMs);
  return nowMs < waitsUntilMs ? withWait(authority, waitsUntilMs) : authority;
}

function withWait(authority: Authority, waitsUntilMs: number): Authority {
  const endMs = leavesEndMs(authority, waitsUntilMs) + Math.min(authority.leafLifeMs, LATE_MS);
  const roots = authority.roots.map((one): Root => {
    if (one.state === "trusted") return { ...one, untilMs: Math.max(one.untilMs, endMs) };
    return one.state === "active" ? { ...one, cross: "", waitsUntilMs } : one;
  });
  return { ...authority, roots };
}

/** @param isCompromised the former roots are worth nothing from now on. @throws MeshError while another rotation runs */
export function withRoot(
  authority: Authority,
  root: Root,
  nowMs: number,
  isCompromised: boolean,
): Authority {
  if (!isCompromised && trustedRoots(authority).length > 1) {
    const message =
      "the last rotation has not ended; wait for the time that `weir ca status` shows, or end it with `weir ca rotate --finish`";
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  const untilMs = leavesEndMs(authority, nowMs) + Math.min(authority.leafLifeMs, LATE_MS);
  const former = authority.roots.map((one): Root => {
    if (one.state === "active" && !isCompromised)
      return { ...one, state: "trusted", untilMs, cross: "" };
    return { ...one, ...(isCompromised && { state: "dead" }), chain: "", cross: "" };
  });
  const voided = isCompromised && { tokens: [], holders: [], unlistedCount: 0 };
  return { ...authority, ...voided, roots: [...former, root].slice(-MAX_ROOTS) };
}

/** Stops trusting the former root; while that still certifies members, once they have renewed. @throws MeshError when no rotation runs */
export function withRotationFinished(authority: Authority, nowMs: number): Authority {
  if (trustedRoots(authority).length === 1)
    throw new MeshError("INVALID_ARGUMENT", "no rotation is under way: only one root is trusted");
  const isWaiting = issuingRoot(authority, nowMs) !== activeRoot(authority);
  const roots = authority.roots.map((one): Root => {
    if (one.state !== "trusted") return one.waitsUntilMs ? { ...one, waitsUntilMs: 0 } : one;
    return isWaiting ? { ...one, untilMs: nowMs + RENEWED_AFTER_MS } : retired(one);
  });
  return isWaiting ? withNewGeneration({ ...authority, roots }, nowMs) : { ...authority, roots };
}
