import type { KubernetesFacts } from "../../../src/apps/cli/check/facts.ts";
import type { CheckFaultCase, FactsChange } from "./changes.ts";

function kubernetes(of: Partial<KubernetesFacts>): FactsChange {
  return (well) => ({ ...well, kubernetes: well.kubernetes && { ...well.kubernetes, ...of } });
}

const missing = [
  { verb: "list", group: "", resource: "pods" },
  { verb: "watch", group: "", resource: "pods" },
  { verb: "patch", group: "gateway.networking.k8s.io", resource: "gateways/status" },
];

export const KUBERNETES_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "kubernetes-unusable",
    change: kubernetes({ failure: "Kubernetes responded 403: forbidden" }),
    says: /responded 403/,
    mends: /subjectaccessreviews/,
  },
  {
    id: "kubernetes-right-missing",
    change: kubernetes({
      accounts: [{ namespace: "weir", name: "controller", command: "kubernetes", missing }],
    }),
    says: /list, watch on pods; patch on gateways\.gateway\.networking\.k8s\.io\/status/,
    mends: /helm upgrade .* -n weir/,
  },
  {
    id: "pod-without-agent",
    change: kubernetes({
      podsWithoutAgent: ["shop/a", "shop/b"].map((key) => ({ key, isLabelled: true })),
    }),
    says: /2 pods with the label .*: a, b/,
    mends: /weir inject/,
  },
];
