import { hash64 } from "../../core/hash.ts";
import { MeshError } from "../../core/mesh-error.ts";
import { isName } from "../../core/names.ts";

/**
 * The NATS subjects of replicas: `weir.CLUSTER.v1.SHARD.KIND.ORIGIN`. Every part is safe: the origin is hashed, and the
 * cluster's name is validated.
 */

/** The version of the subject layout. Messages have a separate version. */
const VERSION = "v1";

/** The only shard in use. Subjects include a shard, so that a replica could later hold a subset of the records. */
export const DEFAULT_SHARD = "0";

/**
 * The kinds of bus message:
 * - `delta`: batches of changes. `pull`: requests for a replica's records. `hb`: heartbeats. `ctl`: leave messages.
 * - `call`: requests that only the addressed replica can answer. `tap`: requests to tap its agents' traffic.
 * - `traffic`: request statistics. `limits`: demand for shared rate limits. `weights`: automatic weight factors.
 * - `gateways`: the names of connected gateways. `gateway-reports`: their reports.
 * - `consul`: TTL reports for the replica that runs the check. `resources`: digests of the active resources.
 * - `alarms`: problems that only one replica sees, and sent notifications. `status`: the agents' status reports.
 * - `regions`: the other regions from which a replica has just heard.
 */
export type SubjectKind =
  | "delta"
  | "hb"
  | "pull"
  | "ctl"
  | "call"
  | "traffic"
  | "alarms"
  | "resources"
  | "consul"
  | "gateways"
  | "gateway-reports"
  | "limits"
  | "regions"
  | "status"
  | "tap"
  | "weights";

const SUBJECT = /^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$/;
const PATTERN = /^([A-Za-z0-9_-]+|\*)(\.([A-Za-z0-9_-]+|\*))*(\.>)?$/;

/** The maximum subject length: above every subject that Weir uses, and far below the 4,096 bytes of a NATS control line. */
const MAX_LENGTH = 512;

export function isSubject(text: string): boolean {
  return text.length <= MAX_LENGTH && SUBJECT.test(text);
}

export function isSubjectPattern(text: string): boolean {
  return text.length <= MAX_LENGTH && PATTERN.test(text);
}

export function matchesSubject(pattern: string, subject: string): boolean {
  if (pattern === subject) return true;
  const wanted = pattern.split(".");
  const tokens = subject.split(".");
  for (const [i, want] of wanted.entries()) {
    if (want === ">") return tokens.length > i;
    if (tokens[i] === undefined || (want !== "*" && want !== tokens[i])) return false;
  }
  return wanted.length === tokens.length;
}

/**
 * Hashes a replica's name to a valid subject token; two names collide with a probability of 2^-64. Receivers read the
 * sender from the message, never from the subject.
 */
export function hashToSubjectToken(origin: string): string {
  return hash64(origin).toString(32).padStart(13, "0");
}

export class ClusterSubjects {
  readonly cluster: string;
  readonly #prefix: string;
  /** Prefix of reply subjects; inside the cluster's subjects, so that one permission covers everything. */
  readonly inboxPrefix: string;
  /** The pattern that matches all subjects of this cluster, for NATS permissions. */
  readonly everything: string;

  /** @throws MeshError INVALID_ARGUMENT when `cluster` is not a valid name */
  constructor(cluster: string) {
    if (!isName(cluster)) {
      throw new MeshError(
        "INVALID_ARGUMENT",
        `"${cluster}" cannot name a cluster: use 1 to 63 of a-z, 0-9 and -, with no - at either end`,
      );
    }
    this.cluster = cluster;
    this.#prefix = `weir.${cluster}.${VERSION}.${DEFAULT_SHARD}`;
    this.inboxPrefix = `weir.${cluster}.inbox`;
    this.everything = `weir.${cluster}.>`;
  }

  /** The subject to which the replica `origin` publishes. For `pull` and `call`, the replica subscribes to it instead. */
  of(kind: SubjectKind, origin: string): string {
    return `${this.#prefix}.${kind}.${hashToSubjectToken(origin)}`;
  }

  all(kind: SubjectKind): string {
    return `${this.#prefix}.${kind}.*`;
  }
}
