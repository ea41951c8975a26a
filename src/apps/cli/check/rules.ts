import { FINDING_RULES } from "../../../diagnosis/catalogue.ts";
import { AGENT_RULES } from "./agent-rules.ts";
import { CERTIFICATE_RULES } from "./certificate-rules.ts";
import { CONNECTION_RULES } from "./connection-rules.ts";
import type { CheckRule } from "./facts.ts";
import { KUBERNETES_RULES } from "./kubernetes-rules.ts";

/** The rules used without `--kubernetes`. Omitting the Kubernetes rules keeps them from being reported as skipped. */
export const RULES_WITHOUT_KUBERNETES: readonly CheckRule[] = [
  ...CONNECTION_RULES,
  ...FINDING_RULES,
  ...CERTIFICATE_RULES,
  ...AGENT_RULES,
];

export const ALL_RULES: readonly CheckRule[] = [...RULES_WITHOUT_KUBERNETES, ...KUBERNETES_RULES];
