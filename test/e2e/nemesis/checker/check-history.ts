import type { History } from "../history.ts";
import { lostChangeViolations, refusedChangeViolations } from "./change-laws.ts";
import { wrongAccessViolations, wrongRefusalViolations } from "./credential-laws.ts";
import {
  finalStateViolations,
  neverReadyViolations,
  recoveryViolations,
  unexpectedExitViolations,
} from "./end-laws.ts";
import { requestViolations } from "./request-laws.ts";
import { GuaranteeTimeline, type InvariantViolation } from "./timeline.ts";
import { finalTrustViolations, lostTrustViolations, trustChangeViolations } from "./trust-laws.ts";
import { denialViolations, viewViolations } from "./view-laws.ts";

const LAWS: readonly ((timeline: GuaranteeTimeline) => InvariantViolation[])[] = [
  requestViolations,
  viewViolations,
  denialViolations,
  refusedChangeViolations,
  lostChangeViolations,
  wrongAccessViolations,
  wrongRefusalViolations,
  trustChangeViolations,
  lostTrustViolations,
  finalTrustViolations,
  finalStateViolations,
  neverReadyViolations,
  unexpectedExitViolations,
  recoveryViolations,
];

/** Checks a history against all invariants. @returns the violations, earliest first */
export function checkHistory(history: History): InvariantViolation[] {
  const timeline = new GuaranteeTimeline(history);
  return LAWS.flatMap((law) => law(timeline)).sort((a, b) => a.atMs - b.atMs);
}

/** Formats the violations as one line per law and subject. */
export function summariseViolations(violations: readonly InvariantViolation[]): string[] {
  const groups = Map.groupBy(violations, ({ law, subject }) => `${law}: ${subject}`);
  return [...groups].map(([title, group]) => {
    const [from, to] = [group[0], group.at(-1)].map((one) => ((one?.atMs ?? 0) / 1_000).toFixed(1));
    return `${title}: ${group[0]?.detail} (${group.length} from ${from} s to ${to} s)`;
  });
}
