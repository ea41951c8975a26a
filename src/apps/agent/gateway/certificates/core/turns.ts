import { isOverdue } from "../../../../../core/model/gateway-report.ts";

/** Milliseconds since 1970. */
export interface Life {
  readonly validFromMs: number;
  readonly expiresAtMs: number;
}

/** With a third of its life left. Source: Let's Encrypt's integration guide. */
export function isDue({ validFromMs, expiresAtMs }: Life, wallMs: number): boolean {
  return expiresAtMs - wallMs <= (expiresAtMs - validFromMs) / 3;
}

/** `away`: the authority did not answer. `refused`: it did, and said no. `limited`: by a rate limit. */
export const FAILURE_KINDS = ["away", "refused", "limited"] as const;

export type FailureKind = (typeof FAILURE_KINDS)[number];

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;

/** Let's Encrypt's longest limits last a week, but refill within 34 hours. */
export const MAX_WAIT_MS = 48 * HOUR_MS;

/**
 * Refusals are repeated after 1, 3, 9 and 27 minutes, and so stay within the five an hour that Let's Encrypt allows.
 * @param count of failures in a row, this one included
 * @param askedMs the authority's `Retry-After`
 */
export function waitAfter(kind: FailureKind, count: number, askedMs = 0): number {
  const ownMs =
    kind === "away"
      ? Math.min(10 * MINUTE_MS, 5_000 * 2 ** (count - 1))
      : Math.min(6 * HOUR_MS, MINUTE_MS * 3 ** (count - 1));
  return Math.min(MAX_WAIT_MS, Math.max(ownMs, askedMs));
}

/** After a refusal the others may begin a little earlier, since the fault may be this gateway's own. */
export function toldToOthers(failure: Failure | undefined): Failure | undefined {
  if (failure?.kind !== "refused") return failure;
  return { ...failure, waitMs: Math.max(0, failure.waitMs - HEAD_START_MS) };
}

const HEAD_START_MS = 3_000;

/** A claim is seen by all others after one round; the further ones allow for the way between replicas. */
const CLAIM_ROUNDS = 3;

/** Longer than a restart of the control plane, with its time to settle. */
export const ALONE_AFTER_MS = 60_000;

/** What a gateway tells the others of one host. */
export interface HostNote {
  readonly host: string;
  /** Of its certificate; 0 without one of the present authority. */
  readonly validFromMs: number;
  readonly claim?: "wanted" | "ordering" | undefined;
  /** It can go on with an order that it began earlier, and that may be issued already. */
  readonly resumes?: boolean | undefined;
  readonly failure?: Failure | undefined;
}

export interface Failure {
  readonly kind: FailureKind;
  readonly count: number;
  /** What is left of the wait: a duration, because clocks differ. */
  readonly waitMs: number;
}

export interface Situation {
  readonly runId: string;
  /** `undefined` without a certificate of the present authority. */
  readonly life: Life | undefined;
  readonly wallMs: number;
  readonly failure: Failure | undefined;
  readonly resumes: boolean;
  /** An operator asked for another attempt, which only a rate limit holds back. */
  readonly isHurried: boolean;
  /** For how many rounds in a row the others were told of its claim. */
  readonly claimedRounds: number;
  readonly others: readonly (HostNote & { readonly runId: string })[];
  /** For how long `others` may have been incomplete; `undefined` while it is complete. */
  readonly unsureForMs: number | undefined;
}

/** What one of several gateways does about a host in this round. */
export function turnOf(situation: Situation): "wait" | "claim" | "order" {
  const { runId, life, wallMs, isHurried, claimedRounds, others, unsureForMs } = situation;
  const holdsBack = ({ failure }: Pick<HostNote, "failure">): boolean =>
    failure !== undefined && failure.waitMs > 0 && (!isHurried || failure.kind === "limited");
  if (life !== undefined && !isDue(life, wallMs)) return "wait";
  if ([situation, ...others].some(holdsBack)) return "wait";
  const isAhead = (other: Situation["others"][number]): boolean =>
    other.validFromMs > (life?.validFromMs ?? 0) ||
    other.claim === "ordering" ||
    (other.resumes === true && !situation.resumes) ||
    (other.claim === "wanted" && (claimedRounds === 0 || other.runId < runId));
  if (others.some(isAhead)) return "wait";
  if (unsureForMs === undefined) return claimedRounds >= CLAIM_ROUNDS ? "order" : "claim";
  // A second order is better than a site without a certificate.
  const isUrgent = life === undefined || isOverdue(life, wallMs);
  return isUrgent && unsureForMs >= ALONE_AFTER_MS ? "order" : "wait";
}
