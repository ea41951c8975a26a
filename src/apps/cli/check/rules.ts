import { CALLER_RULES } from "../../../diagnosis/caller-rules.ts";
import { FINDING_RULES } from "../../../diagnosis/catalogue.ts";
import { CERTIFICATE_RULES as SERVER_CERTIFICATE_RULES } from "../../../diagnosis/certificate-rules.ts";
import { AGENT_RULES } from "./agent-rules.ts";
import { CERTIFICATE_RULES } from "./certificate-rules.ts";
import { CONNECTION_RULES } from "./connection-rules.ts";
import type { CheckRule } from "./facts.ts";
import { KUBERNETES_RULES } from "./kubernetes-rules.ts";

/**
 * The replica's rules for which this machine has more facts: the certificate as a client sees it, the monitoring pages
 * of NATS, and the callers of the other replicas.
 */
const SEEN_FROM_HERE: readonly string[] = [
  ...[...SERVER_CERTIFICATE_RULES, ...CALLER_RULES].map(({ id }) => id),
  "nats-version",
  "nats-sync-interval",
  "jetstream-storage-full",
];

export const ALL_RULES: readonly CheckRule[] = [
  ...CONNECTION_RULES,
  ...FINDING_RULES,
  ...CERTIFICATE_RULES,
  ...AGENT_RULES,
  ...KUBERNETES_RULES,
];

/** The rules that the command evaluates itself. The replica evaluates the others. */
export const LOCAL_RULES: readonly CheckRule[] = ALL_RULES.filter(
  ({ id }) => SEEN_FROM_HERE.includes(id) || !FINDING_RULES.some((rule) => rule.id === id),
);
