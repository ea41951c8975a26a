import { expect, test } from "vitest";
import { type InstanceState, type InstanceStats, instanceStateLabel } from "./instances.ts";

const HEALTHY: InstanceState = {
  state: "healthy",
  health: "healthy",
  leaseMs: 15_000,
  leaseRemainingMs: 15_000,
};
const DRAINED = { state: "draining", whyUnused: "it is draining" } as const;

test.each<[Partial<InstanceState>, InstanceStats, RegExp]>([
  [{}, {}, /^fine Healthy: $/],
  [{ whyUnused: "its weight is 0" }, {}, /^notice Healthy: no requests: its weight is 0$/],
  [{ whyUnused: "its weight is 0" }, { perSecond: 5 }, /^fine Healthy: $/],
  [{}, { ejectedBy: 1 }, /^warning Failing: ejected by 1 agent after failures$/],
  [{}, { perSecond: 5, failedShare: 0.64 }, /^warning Failing: 64 % fail/],
  [{}, { failedShare: 0.55, requests: { refusedShare: 0.5, abandonedShare: 0.05 } }, /^fine/],
  [{}, { failedShare: 0.5, requests: { refusedShare: 0, abandonedShare: 0.5 } }, /50 % fail/],
  [{ state: "suspect" }, {}, /no heartbeat for more than 15 s/],
  [{ state: "suspect", leaseRemainingMs: -165_000 }, {}, /no heartbeat for 3 min/],
  [DRAINED, { perSecond: 5 }, /^notice Draining: no new requests$/],
  [{ ...DRAINED, health: "unhealthy" }, {}, /the health check is failing$/],
  [{ state: "draining" }, { perSecond: 5 }, /^warning Draining: still the last resort/],
  [{ ...DRAINED, maintenance: {} }, {}, /^notice Maintenance: out of service$/],
  [
    { ...DRAINED, maintenance: { reason: "new disk", forMs: 600_000, machine: "10.0.0.7" } },
    {},
    /: out of service for 10 min, with the machine 10.0.0.7: new disk$/,
  ],
])("an instance with %j and the statistics %j is shown as %s", (of, stats, expected) => {
  const { urgency, word, why } = instanceStateLabel({ ...HEALTHY, ...of }, stats);
  expect(`${urgency} ${word}: ${why}`).toMatch(expected);
});
