import { ACCESS_RULES } from "./access-rules.ts";
import { AGENT_RULES } from "./agent-rules.ts";
import { TRAFFIC_AND_ALARM_RULES } from "./alarm-rules.ts";
import { CERTIFICATE_RULES } from "./certificate-rules.ts";
import { CLUSTER_RULES } from "./cluster-rules.ts";
import { CONNECTION_RULES } from "./connection-rules.ts";
import { FLEET_RULES } from "./fleet-rules.ts";
import { KUBERNETES_RULES } from "./kubernetes-rules.ts";
import { NATS_RULES } from "./nats-rules.ts";
import { POLICY_STORE_RULES } from "./policy-store-rules.ts";
import { REGISTRY_RULES } from "./registry-rules.ts";
import type { Rule } from "./rule.ts";
import { SERVER_RULES } from "./server-rules.ts";
import { SERVICE_RULES } from "./service-rules.ts";
import { XDS_POLICY_RULES } from "./xds-policy-rules.ts";
import { XDS_RULES } from "./xds-rules.ts";

/** Every kind of fault that `weir check` finds; docs/checks.md lists the same ones. */
export const ALL_RULES: readonly Rule[] = [
  ...CONNECTION_RULES,
  ...CERTIFICATE_RULES,
  ...SERVER_RULES,
  ...NATS_RULES,
  ...POLICY_STORE_RULES,
  ...CLUSTER_RULES,
  ...REGISTRY_RULES,
  ...SERVICE_RULES,
  ...ACCESS_RULES,
  ...TRAFFIC_AND_ALARM_RULES,
  ...FLEET_RULES,
  ...XDS_RULES,
  ...XDS_POLICY_RULES,
  ...AGENT_RULES,
  ...KUBERNETES_RULES,
];

/** Without `--kubernetes` its rules do not count as skipped, since most meshes have no use for them. */
export const RULES_WITHOUT_KUBERNETES = ALL_RULES.filter((one) => !KUBERNETES_RULES.includes(one));
