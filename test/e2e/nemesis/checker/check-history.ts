import type { History } from "../history.ts";
import { lostChanges, refusedChanges } from "./change-laws.ts";
import { wronglyAllowed, wronglyRefused } from "./credential-laws.ts";
import {
  failedRecoveries,
  finalStateViolations,
  neverReady,
  unexpectedExitViolations,
} from "./end-laws.ts";
import { failedRequests } from "./request-laws.ts";
import { Timeline, type Violation } from "./timeline.ts";
import { finalTrustViolations, lostTrust, refusedTrustChanges } from "./trust-laws.ts";
import { misleadingViews, wrongDenials } from "./view-laws.ts";

const LAWS: readonly ((timeline: Timeline) => Violation[])[] = [
  failedRequests,
  misleadingViews,
  wrongDenials,
  refusedChanges,
  lostChanges,
  wronglyAllowed,
  wronglyRefused,
  refusedTrustChanges,
  lostTrust,
  finalTrustViolations,
  finalStateViolations,
  neverReady,
  unexpectedExitViolations,
  failedRecoveries,
];

/** Checks a history against all invariants. @returns the violations, earliest first */
export function checkHistory(history: History): Violation[] {
  const timeline = new Timeline(history);
  return LAWS.flatMap((law) => law(timeline)).sort((a, b) => a.atMs - b.atMs);
}

/** Formats the violations as one line per law and subject. */
export function summarise(violations: readonly Violation[]): string[] {
  const groups = Map.groupBy(violations, ({ law, subject }) => `${law}: ${subject}`);
  return [...groups].map(([title, group]) => {
    const [from, to] = [group[0], group.at(-1)].map((one) => ((one?.atMs ?? 0) / 1_000).toFixed(1));
    return `${title}: ${group[0]?.detail} (${group.length} from ${from} s to ${to} s)`;
  });
}
