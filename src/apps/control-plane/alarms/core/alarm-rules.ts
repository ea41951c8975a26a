import type { AlarmRule } from "./alarm-rule.ts";
import { IDENTITY_RULES } from "./identity-rules.ts";
import { MESH_RULES } from "./mesh-rules.ts";
import { ROLLOUT_RULES } from "./rollout-rules.ts";
import { SERVER_RULES } from "./server-rules.ts";

/** In the order of docs/alarms.md. */
export const ALARM_RULES: readonly AlarmRule[] = [
  ...MESH_RULES,
  ...SERVER_RULES,
  ...IDENTITY_RULES,
  ...ROLLOUT_RULES,
];
