import {
  abbreviateList,
  type RuleViolation,
  toSentence,
  violationIf,
} from "../../../diagnosis/rule.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import type { CheckRule, KubernetesAccountFacts, KubernetesFacts } from "./facts.ts";

export const KUBERNETES_RULES: readonly CheckRule[] = [
  {
    id: "kubernetes-unusable",
    severity: "error",
    title: "The Kubernetes API does not respond, or denies access",
    why: "Weir cannot check the permissions of its service accounts, or whether pods have agents.",
    find: ({ kubernetes }) =>
      kubernetes &&
      violationIf(kubernetes.failure !== undefined, () => ({
        subject: `Kubernetes ${kubernetes.server}`,
        what: toSentence(kubernetes.failure ?? ""),
        fix: "weir check --kubeconfig FILE    # use the kubeconfig of a user with permission to list pods and create subjectaccessreviews",
      })),
  },
  {
    id: "kubernetes-right-missing",
    severity: "error",
    title: "The service account of the controller or a replica lacks a Kubernetes permission",
    why: "Without the permission, the controller's view of Kubernetes becomes stale, or pods cannot join the mesh.",
    find: ({ kubernetes }) =>
      kubernetes?.accounts?.filter(({ missing }) => missing.length > 0).map(missingRights),
  },
  {
    id: "pod-without-agent",
    severity: "error",
    title: "A pod has a Weir label or annotation, but no agent container",
    why: "A pod without an agent has no mesh identity, enforces no access rules, and is not registered under its annotated service name.",
    find: ({ kubernetes }) =>
      kubernetes?.podsWithoutAgent && agentless(kubernetes.podsWithoutAgent),
  },
];

function missingRights({
  namespace,
  name,
  command,
  missing,
}: KubernetesAccountFacts): RuleViolation {
  const verbs = new Map<string, string[]>();
  for (const { verb, group, resource } of missing) {
    const named = group === "" ? resource : resource.replace(/^[^/]+/, `$&.${group}`);
    verbs.set(named, [...(verbs.get(named) ?? []), verb]);
  }
  const lacks = [...verbs].map(([resource, all]) => `${all.join(", ")} on ${resource}`);
  return {
    subject: `service account ${namespace}/${name}`,
    what: `weir ${command} needs ${lacks.join("; ")}.`,
    fix: `helm upgrade RELEASE CHART -n ${namespace} --reuse-values    # restores the chart's roles. Alternatively, add the missing permissions to your own ClusterRole`,
  };
}

/** Reports pods without an agent. Groups the pods by namespace and cause, because a Deployment has many such pods. */
function agentless(pods: NonNullable<KubernetesFacts["podsWithoutAgent"]>): RuleViolation[] {
  const groups = new Map<string, { namespace: string; isLabelled: boolean; names: string[] }>();
  for (const { key, isLabelled } of pods) {
    const [namespace = "", name = ""] = key.split("/");
    const group = groups.getOrInsertComputed(`${namespace} ${isLabelled}`, () => ({
      namespace,
      isLabelled,
      names: [],
    }));
    group.names.push(name);
  }
  return [...groups.values()].map(({ namespace, isLabelled, names }) => {
    const sign = isLabelled ? "the label weir.mesh/agent" : "the annotation weir.mesh/service";
    const webhook = isLabelled
      ? "restart the pods"
      : 'label the pod template weir.mesh/agent: "true"';
    return {
      subject: `namespace ${namespace}`,
      what: `The namespace has ${formatCountOf(names.length, "pod")} with ${sign} and no agent: ${abbreviateList(names)}.`,
      fix: `weir inject -f MANIFEST --image IMAGE --pin PIN | kubectl apply -n ${namespace} -f -    # or enable the injection webhook and ${webhook}`,
    };
  });
}
