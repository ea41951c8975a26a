import { ACCESS_RULES } from "./access-rules.ts";
import { CALLER_RULES } from "./caller-rules.ts";
import { CAUSE_RULES } from "./cause-rules.ts";
import { CERTIFICATE_RULES } from "./certificate-rules.ts";
import { CLUSTER_RULES } from "./cluster-rules.ts";
import { DOCKER_RULES } from "./docker-rules.ts";
import { EXTERNAL_RULES } from "./external-rules.ts";
import { FLEET_RULES } from "./fleet-rules.ts";
import { GATEWAY_RULES } from "./gateway-rules.ts";
import { IDENTITY_RULES } from "./identity-rules.ts";
import { MAINTENANCE_RULES } from "./maintenance-rules.ts";
import { NATS_RULES } from "./nats-rules.ts";
import { OWN_NATS_RULES, withOwnNatsAdvice } from "./own-nats-rules.ts";
import { POLICY_STORE_RULES } from "./policy-store-rules.ts";
import { REGION_RULES } from "./region-rules.ts";
import { REGISTRY_RULES } from "./registry-rules.ts";
import { ROLLOUT_RULES } from "./rollout-rules.ts";
import { type DiagnosisRule, toSentence } from "./rule.ts";
import { SERVER_RULES } from "./server-rules.ts";
import { SERVICE_RULES } from "./service-rules.ts";
import { STATUS_RULES } from "./status-rules.ts";
import { TCP_RULES } from "./tcp-rules.ts";
import { TRAFFIC_RULES } from "./traffic-rules.ts";
import { XDS_POLICY_RULES } from "./xds-policy-rules.ts";
import { XDS_RULES } from "./xds-rules.ts";

/** The rules whose findings do not depend on the alarms file. */
const OF_SHARED_FACTS: readonly DiagnosisRule[] = [
  ...CERTIFICATE_RULES,
  ...SERVER_RULES,
  ...[...NATS_RULES, ...POLICY_STORE_RULES, ...CLUSTER_RULES].map(withOwnNatsAdvice),
  ...OWN_NATS_RULES,
  ...REGISTRY_RULES,
  ...SERVICE_RULES,
  ...MAINTENANCE_RULES,
  ...EXTERNAL_RULES,
  ...ACCESS_RULES,
  ...TCP_RULES,
  ...STATUS_RULES,
  ...REGION_RULES,
  ...DOCKER_RULES,
  ...FLEET_RULES,
  ...XDS_RULES,
  ...XDS_POLICY_RULES,
  ...CALLER_RULES,
  ...CAUSE_RULES.filter(({ alarm }) => alarm === undefined),
  {
    id: "alarms-not-delivered",
    severity: "warning",
    title: "Alarm notifications cannot be delivered to a channel",
    why: "The channel's recipients are not notified of alarms.",
    find: ({ alarms }) =>
      alarms?.channels
        .filter(({ problem }) => problem !== "" && alarms.isSending)
        .map(({ name, problem }) => ({
          subject: `channel ${name}`,
          what: toSentence(`the last delivery attempt failed: ${problem}`),
          fix: "weir alarms test ALARMS_FILE    # on the machine of this replica",
        })),
  },
];

/** The rules that the alarms evaluate, so that the thresholds and exceptions in the alarms file apply to their findings too. */
const OF_ALARMS_ONLY: readonly DiagnosisRule[] = [
  ...TRAFFIC_RULES,
  ...CAUSE_RULES.filter(({ alarm }) => alarm !== undefined),
  ...IDENTITY_RULES,
  ...ROLLOUT_RULES,
  ...GATEWAY_RULES,
];

export const ALL_DIAGNOSIS_RULES: readonly DiagnosisRule[] = [
  ...OF_SHARED_FACTS,
  ...OF_ALARMS_ONLY,
];

/** The rules for `weir check` and the dashboard. They report the problem of an alarm even before the alarm fires. */
export const FINDING_RULES: readonly DiagnosisRule[] = [
  ...OF_SHARED_FACTS,
  ...OF_ALARMS_ONLY.map(
    (rule): DiagnosisRule => ({
      ...rule,
      find: ({ alarms }) =>
        alarms?.alarms
          .filter((alarm) => alarm.rule === rule.id && alarm.isPresent)
          .map(({ subject, what, fix }) => ({ subject, what, fix })),
    }),
  ),
];
