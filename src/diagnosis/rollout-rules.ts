import type { DiagnosisRule } from "./rule.ts";

/** How long the alarm for a rollback lasts: long enough to notify every channel, even during a leader change. */
const ROLLBACK_SHOWN_MS = 600_000;

export const ROLLOUT_RULES: readonly DiagnosisRule[] = [
  {
    id: "rollout-rolled-back",
    severity: "error",
    title: "A rollout was rolled back",
    why: "The new version is retired, and its instances can be removed.",
    alarm: { forMs: 0 },
    find: ({ rollouts = [], wallMs }) =>
      rollouts
        .filter(
          (one) => one.state === "rolled-back" && wallMs - one.changedAtMs < ROLLBACK_SHOWN_MS,
        )
        .map(({ name, to, detail }) => ({
          subject: name,
          what: `The rollout to ${to} was rolled back: ${detail}.`,
          fix: `weir rollout status ${name}`,
        })),
  },
  {
    id: "rollout-stalled",
    severity: "warning",
    title: "A rollout step has neither passed nor failed within its timeout",
    why: "The new version keeps its share of the traffic, and is neither promoted nor rolled back.",
    alarm: { forMs: 0 },
    find: ({ rollouts = [] }) =>
      rollouts
        .filter(({ isStalled }) => isStalled)
        .map(({ name, to, detail }) => ({
          subject: name,
          what: `The rollout to ${to} is stalled: ${detail}.`,
          fix: `weir rollout status ${name}    # then finish the rollout with weir rollout promote or weir rollout abort`,
        })),
  },
];
