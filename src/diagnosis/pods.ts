import { KUBE_POD_KEY } from "../shared/core/kubernetes-metadata.ts";
import type { InstanceFacts, MeshFacts } from "./facts.ts";

/** Builds a kubectl command for an instance's pod; `undefined` if it is not a pod. @param verb such as `describe pod` */
export function kubectlCommandFor(
  listing: InstanceFacts | undefined,
  verb: string,
): string | undefined {
  const pod = listing?.instance.metadata.get(KUBE_POD_KEY);
  return pod && `kubectl -n ${listing?.instance.namespace} ${verb} ${pod}`;
}

/** Returns the pods of these agents, by agent id. The id of an injected agent is `POD.NAMESPACE`. */
export function instancesOfPods(
  { services = [] }: MeshFacts,
  agentIds: readonly string[],
): Map<string, InstanceFacts> {
  const namespaces = new Set(agentIds.flatMap((id) => /\.([^.]+)$/.exec(id)?.[1] ?? []));
  const byAgent = new Map<string, InstanceFacts>();
  // Listing the instances of a large fleet takes long, and an overloaded replica has many late agents.
  for (const { instances = [] } of services.filter(({ namespace }) => namespaces.has(namespace))) {
    for (const one of instances) {
      const pod = one.instance.metadata.get(KUBE_POD_KEY);
      if (pod !== undefined) byAgent.set(`${pod}.${one.instance.namespace}`, one);
    }
  }
  return byAgent;
}

/** Separates the open ports of pods from those of machines. If a service has pods, removed instances are skipped. */
export function openPortsByKind(
  openPorts: readonly string[],
  instances: readonly InstanceFacts[] = [],
): { readonly ofPods: readonly string[]; readonly ofMachines: readonly string[] } {
  const isPod = new Map<string, boolean>(
    instances.map(({ instance }) => [instance.id, instance.metadata.has(KUBE_POD_KEY)]),
  );
  if (![...isPod.values()].includes(true)) return { ofPods: [], ofMachines: openPorts };
  const where = (wanted: boolean): string[] =>
    openPorts.filter((port) => isPod.get(port.split(" at ")[0] ?? "") === wanted);
  return { ofPods: where(true), ofMachines: where(false) };
}
