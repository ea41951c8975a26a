/** `permissive` also accepts callers without an identity; `strict` refuses them. */
export const SECURITY_MODES = ["permissive", "strict"] as const;
export type SecurityMode = (typeof SECURITY_MODES)[number];

/** The data that every member of an initialised cluster needs to verify a peer. Contains no secrets. */
export interface ClusterTrust {
  readonly trustDomain: string;
  /** Increases with each change. */
  readonly version: number;
  /** The trusted roots as PEM; several during a rotation. */
  readonly roots: string;
  /** The default mode of all services, and the mode of the control plane's ports. */
  readonly mode: SecurityMode;
  /** Revoked holders, and the ids of tokens whose holders are all revoked. Their certificates are rejected. */
  readonly revoked: readonly string[];
  /** The other regions that have joined. Their roots never authenticate a member of this cluster. */
  readonly regions?: readonly RegionTrust[] | undefined;
}

/** The data that verifies the services of another region. A root and a trust domain together identify the region. */
export interface RegionTrust extends Pick<ClusterTrust, "trustDomain" | "roots" | "revoked"> {
  /** The region's name in this cluster. */
  readonly name: string;
  /** The `host:port` of the region's relay; absent if its instances are reached directly. */
  readonly relay?: string | undefined;
}

export function trustOfRegion(
  trust: Pick<ClusterTrust, "regions"> | undefined,
  region: string | undefined,
): RegionTrust | undefined {
  return trust?.regions?.find(({ name }) => name === region);
}

/** @param holder the id of a certificate's holder, in the form `TOKEN_ID.KEY_ID` */
export function isRevoked({ revoked }: Pick<ClusterTrust, "revoked">, holder: string): boolean {
  return revoked.includes(holder) || revoked.includes(holder.split(".")[0] ?? "");
}

/** A name that only replica certificates contain, so that clients need not know each replica's own name. */
export const CONTROL_PLANE_NAME = "control-plane.weir";

/** Certificates are valid from this long before they were issued, to tolerate clocks that are behind. */
export const CERT_BACKDATE_MS = 600_000;

/** `Trust` plus the data that a member needs to renew its own certificates. */
export interface MemberTrust extends ClusterTrust {
  /** The pin of the active root CA. */
  readonly pin: string;
  /** The minimum certificate generation. A member immediately renews any certificate of a lower generation. */
  readonly generation: number;
  /**
   * A signed record of what the cluster rejects, from which a replica can recover that state. Members store the record
   * but do not interpret it.
   */
  readonly receipt?: string | undefined;
}

/**
 * Merges the trust data in a replica's response into a member's own trust data.
 * @param asked the member's trust data at the time of the request; the response may lack later changes
 * @returns `former` itself if the response contains nothing new
 */
export function mergeTrust(former: MemberTrust, sent: MemberTrust, asked = former): MemberTrust {
  if (asked.receipt !== former.receipt) return former;
  const isReceipt = sent.version === former.version && !former.receipt && Boolean(sent.receipt);
  // An earlier release saved this version without its regions.
  const addsRegions = sent.version === former.version && !former.regions && Boolean(sent.regions);
  if (sent.version <= former.version && !isReceipt && !addsRegions)
    return sent.version === former.version ? withUnstoredChanges(former, sent) : former;
  const regions = sent.regions?.filter(({ roots }) => roots !== "");
  // A replica omits the receipt when it has no news.
  return { ...sent, ...(regions && { regions }), receipt: sent.receipt || former.receipt };
}

/**
 * A replica without a quorum cannot raise the version, but still passes on the news of other regions. Such responses
 * have no order, so roots and revocations only accumulate, and a region that was sent without roots stays removed.
 */
function withUnstoredChanges(former: MemberTrust, sent: MemberTrust): MemberTrust {
  const regions = former.regions?.flatMap((one) => {
    const news = trustOfRegion(sent, one.name) ?? one;
    if (news.roots === "") return [];
    const revoked = [...new Set([...one.revoked, ...news.revoked])];
    const added = news.roots.split(/(?=-----BEGIN )/).filter((pem) => !one.roots.includes(pem));
    if (added.length === 0 && revoked.length <= one.revoked.length) return one;
    return { ...one, revoked, roots: one.roots + added.join("") };
  });
  return former.regions?.some((one, i) => one !== regions?.[i]) ? { ...former, regions } : former;
}

export interface RootCertificateLink {
  /** The CA certificate that signs the issuing certificates. */
  readonly cert: string;
  /** The TLS trust anchor: `cert` itself, or the root above a team's own CA. */
  readonly anchor: string;
  /** The previous root's signature over this root's pin; `""` for the first root. */
  readonly succession: string;
}

/** The default identity directory for commands. The value `NO_IDENTITY` makes a command use no identity. */
export const DEFAULT_IDENTITY_DIR = ".weir/identity";
export const NO_IDENTITY = "none";

/** The state directory of a server with default settings. */
export const DEFAULT_STATE_DIR = ".weir/server";

/** The value of `--state-dir` with which a server keeps nothing. */
export const NO_STATE_DIR = "none";

/** One replica's view of the certificates and tokens that will expire unless an operator acts. */
export interface CaExpiryStatus {
  readonly rootExpiresAtMs: number;
  readonly isOwnRoot: boolean;
  readonly bearerTokens: readonly {
    readonly id: string;
    readonly name: string;
    readonly expiresAtMs: number;
    readonly lifeMs: number;
  }[];
  /** The failing certificate renewals of this replica and its members. */
  readonly unrenewed: readonly { readonly name: string; readonly problem: string }[];
}
