import { SOURCE_ADDRESS_LABEL, SOURCE_LOOPBACK } from "../shared/core/agent-labels.ts";
import { speaksMeshTls } from "../shared/core/mesh-tls.ts";
import { describeMismatch, findInstanceReport } from "../shared/core/status-report.ts";
import { quoteUntrusted } from "../shared/core/text.ts";
import type { InstanceFacts } from "./facts.ts";
import { abbreviateList, type DiagnosisRule } from "./rule.ts";
import { instanceIdsOf, perServiceCheck } from "./service-rules.ts";

export const TCP_RULES: readonly DiagnosisRule[] = [
  {
    id: "callers-look-local",
    severity: "warning",
    title: "A TCP service without access rules sees every caller as local",
    why: "Many databases and brokers trust clients from 127.0.0.1, so every service in the mesh may be able to log in without a password.",
    find: perServiceCheck(({ namespace, name, instances = [] }, { callers }) => {
      const exposed = instances.filter(seesLoopback);
      if (exposed.length === 0) return [];
      if (
        callers?.some(
          (one) =>
            one.namespace === namespace && one.service === name && one.hasRules && !one.isAudit,
        )
      )
        return [];
      return [
        {
          what: `All callers arrive from 127.0.0.1 at ${abbreviateList(instanceIdsOf(exposed))}.`,
          fix: "weir agent --source-address IP ...    # use the address of the instance's machine, or limit the callers with an Access resource",
        },
      ];
    }),
  },
  {
    id: "port-not-http",
    severity: "warning",
    title: "A TCP or TLS service is registered as HTTP",
    why: "Agents expect HTTP on the port, so the clients of the service hang or receive an HTTP error.",
    find: perServiceCheck(({ instances = [] }, { reported }) => {
      const mismatched = reported && {
        ...reported,
        instances: reported.instances.filter((one) => one.protocolMismatch),
      };
      const evidenceOf = ({ instance }: InstanceFacts): string | undefined => {
        const mismatch = findInstanceReport(mismatched, instance)?.protocolMismatch;
        return mismatch && describeMismatch(mismatch);
      };
      const wrong = instances.filter((one) => evidenceOf(one) !== undefined);
      const evidence = wrong[0] && evidenceOf(wrong[0]);
      if (evidence === undefined) return [];
      return [
        {
          what: `The agent of ${abbreviateList(instanceIdsOf(wrong))} reports: ${quoteUntrusted(evidence)}.`,
          fix: "weir agent --protocol tcp ...    # or set protocol: tcp in the instance's ports",
        },
      ];
    }),
  },
];

/** Whether callers appear to come from loopback. An instance at the metadata limit may lack the label. */
function seesLoopback({ instance }: InstanceFacts): boolean {
  const source = instance.metadata.get(SOURCE_ADDRESS_LABEL);
  if (source !== undefined) return source === SOURCE_LOOPBACK;
  return speaksMeshTls(instance) && instance.ports.some(({ protocol }) => protocol === "tcp");
}
