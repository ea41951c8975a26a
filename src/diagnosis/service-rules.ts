import { closest } from "../config/closest.ts";
import { isBalancing, policyOf } from "../core/balancing/balancing.ts";
import { POLICY_NAMES } from "../core/balancing/policy.ts";
import { counted } from "../core/model/counted.ts";
import type { ServiceDefaults } from "../core/model/instance.ts";
import { POD_KEY } from "../core/model/kubernetes-metadata.ts";
import { DEFAULT_NAMESPACE } from "../core/model/names.ts";
import type { InstanceFacts, MeshFacts, ServiceFacts } from "./facts.ts";
import { kubectlFor } from "./pods.ts";
import { type Found, type Rule, someOf, weir } from "./rule.ts";

/** As commands take it. */
export function nameOf({ namespace, name }: { namespace: string; name: string }): string {
  return namespace === DEFAULT_NAMESPACE ? name : `${namespace}/${name}`;
}

/** Whether agents may send requests to it, if only because there is no better instance. */
const isUsable = ({ state }: InstanceFacts): boolean => state !== "unhealthy";

export const idsOf = (instances: readonly InstanceFacts[]): string[] =>
  instances.map(({ instance }) => instance.id);

type OfService = (
  service: ServiceFacts,
  facts: MeshFacts,
  limit: number,
) => readonly Omit<Found, "subject">[];

/** A rule that looks at each service. */
export function ofServices(find: OfService): Rule["find"] {
  return (facts, limit) =>
    facts.services?.flatMap((service) =>
      find(service, facts, limit).map((found) => ({
        subject: nameOf(service),
        ...found,
        ...(service.measured?.isMuted && { isMuted: true }),
      })),
    );
}

type Listed = ServiceFacts & { readonly instances: readonly InstanceFacts[] };

/** A rule that looks at instances; it skips services whose instances were not listed. */
function ofInstances(
  find: (service: Listed, facts: MeshFacts) => readonly Omit<Found, "subject">[],
): Rule["find"] {
  const isListed = (service: ServiceFacts): service is Listed => service.instances !== undefined;
  return ofServices((service, facts) => (isListed(service) ? find(service, facts) : []));
}

/** A finding, without its subject. */
function when(isWrong: boolean, found: () => Omit<Found, "subject">): Omit<Found, "subject">[] {
  return isWrong ? [found()] : [];
}

export const SERVICE_RULES: readonly Rule[] = [
  {
    id: "service-without-endpoints",
    severity: "error",
    title: "No instance of a service can take a request",
    why: "Every request to it fails immediately with 503.",
    alarm: { forMs: 30_000, isPaused: ({ server }) => server?.isSettled === false },
    find: ofServices((service, facts) => {
      if (!isDown(service)) return [];
      const { instances = [] } = service;
      const list = weir(facts, `endpoints ${nameOf(service)}`);
      if (instances.length === 0)
        return [{ what: "It has no instance left, but clients still send requests.", fix: list }];
      const what = `${counted(instances.length, "instance")} and none healthy: ${someOf(idsOf(instances))}.`;
      return [
        {
          what,
          fix: probeAdvice(list, instances[0]),
        },
      ];
    }),
  },
  {
    id: "instance-unhealthy",
    severity: "warning",
    title: "Some instances of a service are unhealthy",
    why: "Agents send them no requests: the others carry their load, and one more failure may be too much.",
    find: ofInstances((service, facts) => {
      const { instances } = service;
      const sick = instances.filter((instance) => !isUsable(instance));
      return when(sick.length > 0 && sick.length < instances.length, () => ({
        what: `${sick.length} of ${instances.length} unhealthy: ${someOf(idsOf(sick))}.`,
        fix: probeAdvice(weir(facts, `endpoints ${nameOf(service)}`), sick[0]),
      }));
    }),
  },
  {
    id: "service-empty",
    severity: "warning",
    title: "A service has no instances left",
    why: "Requests to it fail with 503; its name is kept for a while in case an instance comes back.",
    find: ofServices((service, facts) =>
      when(service.instanceCount === 0, () => ({
        what: "All of its instances left or expired.",
        fix: weir(facts, `register ${nameOf(service)} HOST:PORT`),
      })),
    ),
  },
  {
    id: "all-suspect",
    severity: "error",
    title: "All instances of a service are silent, and kept only because expiry is frozen",
    why: "They still get requests, although all of them may be gone.",
    find: ofInstances((service, facts) => {
      const usable = service.instances.filter(isUsable);
      const isWrong = usable.length > 0 && usable.every(({ state }) => state === "suspect");
      return when(isWrong, () => ({
        what: `${counted(usable.length, "instance")}, all silent: ${someOf(idsOf(usable))}.`,
        fix: `${weir(facts, `evict ${nameOf(service)} ${usable[0]?.instance.id}`)}    # each instance that is really gone; otherwise repair the network between it and the control plane`,
      }));
    }),
  },
  {
    id: "last-endpoint-draining",
    severity: "warning",
    title: "All usable instances of a service are draining",
    why: "They still get all requests, because no other instance can take them: no drain of them ends SAFE.",
    find: ofInstances((service, facts) => {
      const usable = service.instances.filter(isUsable);
      const isWrong = usable.length > 0 && usable.every(({ isDraining }) => isDraining);
      return when(isWrong, () => ({
        what: `Draining: ${someOf(idsOf(usable))}; no other instance is usable.`,
        fix: `${weir(facts, `undrain ${nameOf(service)} ${usable[0]?.instance.id}`)}    # or start another instance first`,
      }));
    }),
  },
  {
    id: "lease-overdue",
    severity: "warning",
    title: "Instances are silent: less than a third of their lease is left",
    why: "The process that renews the lease is dead, hangs or cannot reach the control plane; when the lease ends, the instance is removed.",
    find: ofInstances((service, facts) => {
      const silent = service.instances.filter(isSilent);
      return when(silent.length > 0, () => ({
        what: `${silent.length} of ${service.instances.length} silent: ${someOf(idsOf(silent))}.`,
        fix: `${weir(facts, `evict ${nameOf(service)} ${silent[0]?.instance.id}`)}    # if it is gone; otherwise renew its lease with an agent or with weir register`,
      }));
    }),
  },
  {
    id: "conflicting-defaults",
    severity: "warning",
    title: "Instances of a service disagree about its protocol or policy",
    why: "The oldest instance decides; when it leaves, agents change the balancing or the protocol for all of them.",
    find: ofServices((service) =>
      when(service.hasConflictingDefaults, () => ({
        what: requestedDefaults(service),
        fix: `defaults: { protocol: ${service.protocol}, policy: ${service.policy || "adaptive"} }    # the same for every instance`,
      })),
    ),
  },
  {
    id: "unknown-policy",
    severity: "warning",
    title: "A service names a balancing policy that this version does not know",
    why: "Agents that do not know it use their own default policy instead.",
    find: ofServices(({ policy }) =>
      when(policy !== "" && !isBalancing(policy), () => ({
        what: `It asks for ${policy}.`,
        fix: `defaults: { policy: ${closest(policyOf(policy), POLICY_NAMES) ?? "adaptive"} }    # one of ${POLICY_NAMES.join(", ")}`,
      })),
    ),
  },
  {
    id: "single-instance",
    severity: "info",
    title: "A service has only one instance",
    why: "While it restarts or fails, every request to the service fails.",
    find: ofServices((service, facts) =>
      when(service.instanceCount === 1, () => ({
        what: "It has only one instance.",
        fix: service.instances?.[0]?.instance.metadata.has(POD_KEY)
          ? `kubectl -n ${service.namespace} scale deployment/NAME --replicas=2`
          : weir(facts, `register ${nameOf(service)} HOST:PORT`),
      })),
    ),
  },
  {
    id: "backups-only",
    severity: "warning",
    title: "All usable instances of a service have a priority above 0",
    why: "The backups serve all requests, and there is no further backup.",
    find: ofInstances((service, facts) => {
      const usable = service.instances.filter(isUsable);
      const lowest = Math.min(...usable.map(({ instance }) => instance.priority));
      return when(usable.length > 0 && lowest > 0, () => ({
        what: `The lowest priority number of ${counted(usable.length, "instance")} is ${lowest}.`,
        fix: weir(facts, `register ${nameOf(service)} HOST:PORT --priority 0`),
      }));
    }),
  },
  {
    id: "no-weight",
    severity: "warning",
    title: "All usable instances of a service have weight 0",
    why: "Weight 0 means no new requests; because all instances have it, agents ignore it, which is probably not intended.",
    find: ofInstances((service, facts) => {
      const usable = service.instances.filter(isUsable);
      const isWrong =
        usable.length > 0 && usable.every(({ effectiveWeight }) => effectiveWeight === 0);
      return when(isWrong, () => ({
        what: `All of ${someOf(idsOf(usable))} have weight 0.`,
        fix: weir(facts, `weight ${nameOf(service)} ${usable[0]?.instance.id} 100`),
      }));
    }),
  },
];

/** The alarms go by counts, so that they list no instances of a healthy service. One that no client calls may be empty. */
function isDown(service: ServiceFacts): boolean {
  const { measured, instanceCount } = service;
  if (measured !== undefined)
    return measured.usableCount === 0 && (instanceCount > 0 || measured.failed !== undefined);
  const { instances = [] } = service;
  return instances.length > 0 && !instances.some(isUsable);
}

/** Two of three renewals are missing. */
export function isSilent({ leaseRemainingMs, instance }: InstanceFacts): boolean {
  return leaseRemainingMs < instance.leaseMs / 3;
}

/** The defaults that instances ask for: `a, b: http1/least_request; c: grpc/the agent's policy`. */
function requestedDefaults({ instances, protocol, policy }: ServiceFacts): string {
  const said = new Map<string, string[]>();
  for (const { instance, defaults } of instances ?? []) {
    if (defaults === undefined) continue;
    const text = inWords(defaults);
    said.set(text, [...(said.get(text) ?? []), instance.id]);
  }
  const parts = [...said].map(([text, ids]) => `${someOf(ids)}: ${text}`);
  const inForce = inWords({ protocol, policy });
  return parts.length === 0
    ? `In force: ${inForce}.`
    : `${parts.join("; ")}. In force: ${inForce}.`;
}

function inWords({
  protocol,
  policy,
}: {
  protocol: ServiceDefaults["protocol"] | string;
  policy: string;
}): string {
  return `${protocol}/${policy || "the agent's policy"}`;
}

function probeAdvice(list: string, sick: InstanceFacts | undefined): string {
  const describe = kubectlFor(sick, "describe pod");
  if (describe !== undefined) return `${describe}    # its events have the result of the probe`;
  return `${list}    # then check the probed path or port: curl -v http://${addressOf(sick)}/`;
}

function addressOf(listing: InstanceFacts | undefined): string {
  const port = listing?.instance.ports[0]?.port ?? 0;
  return `${listing?.instance.address.value ?? "HOST"}:${port}`;
}
