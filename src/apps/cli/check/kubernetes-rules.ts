import { counted } from "../../../core/model/counted.ts";
import { type Found, onlyIf, sentence, someOf } from "../../../diagnosis/rule.ts";
import type { CheckRule, KubernetesAccountFacts, KubernetesFacts } from "./facts.ts";

/** Applied only with `--kubernetes`. */
export const KUBERNETES_RULES: readonly CheckRule[] = [
  {
    id: "kubernetes-unusable",
    severity: "error",
    title: "The Kubernetes API does not respond, or refuses this command",
    why: "The rights of Weir's service accounts and the agents of pods cannot be checked.",
    find: ({ kubernetes }) =>
      kubernetes &&
      onlyIf(kubernetes.failure !== undefined, () => ({
        subject: `Kubernetes ${kubernetes.server}`,
        what: sentence(kubernetes.failure ?? ""),
        fix: "weir check --kubeconfig FILE    # of a user that may list pods and create subjectaccessreviews",
      })),
  },
  {
    id: "kubernetes-right-missing",
    severity: "error",
    title: "The service account of the controller or of a replica lacks a right",
    why: "Without it the controller's lists go out of date, or pods cannot join.",
    find: ({ kubernetes }) =>
      kubernetes?.accounts?.filter(({ missing }) => missing.length > 0).map(missingRights),
  },
  {
    id: "pod-without-agent",
    severity: "error",
    title: "A pod asks for an agent, and has none",
    why: "It has no identity, enforces no access rules, and is not registered as the service that it names.",
    find: ({ kubernetes }) =>
      kubernetes?.podsWithoutAgent && agentless(kubernetes.podsWithoutAgent),
  },
];

function missingRights({ namespace, name, command, missing }: KubernetesAccountFacts): Found {
  const verbs = new Map<string, string[]>();
  for (const { verb, group, resource } of missing) {
    const named = group === "" ? resource : resource.replace(/^[^/]+/, `$&.${group}`);
    verbs.set(named, [...(verbs.get(named) ?? []), verb]);
  }
  const lacks = [...verbs].map(([resource, all]) => `${all.join(", ")} on ${resource}`);
  return {
    subject: `service account ${namespace}/${name}`,
    what: `weir ${command} needs ${lacks.join("; ")}.`,
    fix: `helm upgrade RELEASE CHART -n ${namespace} --reuse-values    # restores the chart's roles; or add these to your own ClusterRole`,
  };
}

/** One finding for each namespace and cause, since a Deployment has many such pods. */
function agentless(pods: NonNullable<KubernetesFacts["podsWithoutAgent"]>): Found[] {
  const groups = new Map<string, { namespace: string; isLabelled: boolean; names: string[] }>();
  for (const { key, isLabelled } of pods) {
    const [namespace = "", name = ""] = key.split("/");
    const group = groups.get(`${namespace} ${isLabelled}`) ?? { namespace, isLabelled, names: [] };
    group.names.push(name);
    groups.set(`${namespace} ${isLabelled}`, group);
  }
  return [...groups.values()].map(({ namespace, isLabelled, names }) => {
    const sign = isLabelled ? "the label weir.mesh/agent" : "the annotation weir.mesh/service";
    const webhook = isLabelled ? "restart them" : 'label their template weir.mesh/agent: "true"';
    return {
      subject: `namespace ${namespace}`,
      what: `It has ${counted(names.length, "pod")} with ${sign} and no agent: ${someOf(names)}.`,
      fix: `weir inject -f MANIFEST --image IMAGE --pin PIN | kubectl apply -n ${namespace} -f -    # or turn the webhook on, and ${webhook}`,
    };
  });
}
