import type { JoinedRegion } from "../../identity/core/authority.ts";

/** Regions exchange trust data every 2 s, and replicas pass on the contact within another 2 s. */
const SILENT_AFTER_MS = 10_000;

export interface LinkFacts {
  readonly trust: Exclude<JoinedRegion["state"], "claimed"> | "unsecured" | "invited" | "none";
  /** The time since any replica exchanged trust data with the region. */
  readonly heardMs?: number | undefined;
  /** The time since this replica has known the link. */
  readonly knownMs?: number | undefined;
  readonly problem?: string | undefined;
}

export interface RegionState {
  readonly state: "invited" | "not-joined" | "connecting" | "connected" | "silent" | "distrusted";
  readonly detail: string;
}

const UNTRUSTED: Record<Exclude<LinkFacts["trust"], "joined">, RegionState> = {
  unsecured: { state: "not-joined", detail: "this cluster is not secured; run `weir init` first" },
  invited: { state: "invited", detail: "the region has not run `weir region join` yet" },
  none: {
    state: "not-joined",
    detail: "no cluster has joined under this name, and it has no valid invitation",
  },
  compromised: {
    state: "distrusted",
    detail:
      "one of the two regions has run `weir ca rotate --compromised`, so they need a new invitation",
  },
  oversized: {
    state: "distrusted",
    detail:
      "its revocations exceed the limit of about 3,000 for all regions together; disconnect a region, or wait until revocations expire",
  },
};

/** @param stream this replica's import stream, if it dials the region */
export function regionStateOf(
  { trust, heardMs, knownMs = 0, problem }: LinkFacts,
  stream: { readonly isConnected: boolean; readonly problem: string } | undefined,
): RegionState {
  if (trust !== "joined") return UNTRUSTED[trust];
  const isHeard = heardMs !== undefined && heardMs < SILENT_AFTER_MS;
  if (isHeard && stream?.isConnected !== false) return { state: "connected", detail: "" };
  const detail = problem || stream?.problem || "no response or call has arrived from the region";
  return { state: knownMs < SILENT_AFTER_MS ? "connecting" : "silent", detail };
}
