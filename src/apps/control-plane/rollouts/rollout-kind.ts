import { z } from "zod";
import { explainRolloutOverride } from "../../../routing/core/pinned-versions.ts";
import { ROLLOUT_KIND, ROUTE_KIND } from "../../../routing/core/route-spec.ts";
import {
  errorIncreaseField,
  latencyRatioField,
  numberBetween,
  STEP_TIME_RANGE,
  STEP_TIMEOUT_RANGE,
  stepsField,
} from "../../../routing/schema/rollout-schema.ts";
import { labelsField, rolloutTrafficShape } from "../../../routing/schema/route-schema.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ResourceKind } from "../resources/kind.ts";
import { isRolloutFinished, ROLLOUT_STATES, type RolloutSpec } from "./core/rollout-spec.ts";

const count = z.number().min(0);
const sample = z.strictObject({ requests: count, failed: count, latency: z.array(count) });

const schema = z.strictObject({
  ...rolloutTrafficShape,
  steps: stepsField,
  stepTimeMs: numberBetween(STEP_TIME_RANGE.minMs, STEP_TIME_RANGE.maxMs, " ms"),
  stepTimeoutMs: numberBetween(STEP_TIMEOUT_RANGE.minMs, STEP_TIMEOUT_RANGE.maxMs, " ms"),
  errorIncrease: errorIncreaseField,
  latencyRatio: latencyRatioField,
  state: z.enum(ROLLOUT_STATES),
  step: z.int().min(0),
  startedAtMs: count,
  changedAtMs: count,
  reason: z.string().optional(),
  baseline: z.strictObject({ callers: sample, served: sample }).optional(),
  from: z.array(labelsField).optional(),
});

export const ROLLOUT: ResourceKind<RolloutSpec> = {
  name: ROLLOUT_KIND,
  description:
    "The state of a service's latest rollout. Written by `weir rollout` and by the control plane's leader.",
  schema,
  isForAgents: true,
  agentCapabilityOf: () => "routes",
  writtenBy: "weir rollout",
  conflictWith(spec, { service, kind, json }) {
    if (kind !== ROUTE_KIND || isRolloutFinished(spec)) return undefined;
    const why = explainRolloutOverride(service, JSON.parse(json), spec);
    const advice = `${why}, or end the rollout with \`weir rollout abort ${service}\``;
    return why === undefined ? undefined : new MeshError("ROLLOUT_CONFLICT", advice);
  },
};
