import { isValidBalancing, policyNameIn } from "../balancing/core/balancing.ts";
import { POLICY_NAMES } from "../balancing/core/policy.ts";
import { closestWord } from "../shared/config/closest.ts";
import { formatCountOf } from "../shared/core/counted.ts";
import { joinHostPort } from "../shared/core/host-port.ts";
import type { ServiceDefaults } from "../shared/core/instance.ts";
import { KUBE_POD_KEY } from "../shared/core/kubernetes-metadata.ts";
import { describeHealthCheck, findInstanceReport } from "../shared/core/status-report.ts";
import type { InstanceFacts, MeshFacts, ServiceFacts } from "./facts.ts";
import { explainCrash, explainProblem } from "./incidents/explanation.ts";
import { returnCommand } from "./maintenance-rules.ts";
import { newInstanceFix } from "./new-instance-fix.ts";
import { kubectlCommandFor } from "./pods.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  ifReplicaIsComplete,
  type RuleViolation,
  weirCommand,
} from "./rule.ts";
import { cliServiceName } from "./service-name.ts";

/** Returns the instances to which agents may send requests, at least as a last resort. */
function usableInstancesOf(service: ServiceFacts): InstanceFacts[] {
  return (service.instances ?? []).filter(
    (one) => one.state !== "unhealthy" && !one.isInMaintenance,
  );
}

export const instanceIdsOf = (instances: readonly InstanceFacts[]): string[] =>
  instances.map(({ instance }) => instance.id);

type OfService = (
  service: ServiceFacts,
  facts: MeshFacts,
  limit: number,
) => readonly Omit<RuleViolation, "subject">[];

export function perServiceCheck(find: OfService): DiagnosisRule["find"] {
  return (facts, limit) =>
    facts.services?.flatMap((service) =>
      find(service, facts, limit).map((found) => ({
        subject: cliServiceName(service),
        ...found,
      })),
    );
}

type Listed = ServiceFacts & { readonly instances: readonly InstanceFacts[] };

/** Builds a check of each service's instances. Skips services whose instances were not listed. */
function ofInstances(
  find: (service: Listed, facts: MeshFacts) => readonly Omit<RuleViolation, "subject">[],
): DiagnosisRule["find"] {
  const isListed = (service: ServiceFacts): service is Listed => service.instances !== undefined;
  return perServiceCheck((service, facts) => (isListed(service) ? find(service, facts) : []));
}

function when(
  isWrong: boolean,
  found: () => Omit<RuleViolation, "subject">,
): Omit<RuleViolation, "subject">[] {
  return isWrong ? [found()] : [];
}

export const SERVICE_RULES: readonly DiagnosisRule[] = [
  {
    id: "service-without-endpoints",
    severity: "error",
    title: "A service has no usable instance",
    why: "Requests to the service fail with 503, unless they can fail over to another region, or an instance that has only stopped sending heartbeats still runs.",
    alarm: { forMs: 30_000, isPaused: ({ server }) => server?.isSettled === false },
    find: ifReplicaIsComplete(
      perServiceCheck((service, facts) => {
        if (!isDown(service)) return [];
        const { instances = [] } = service;
        if (instances.length === 0)
          return [
            withoutInstances(
              facts,
              service,
              "The service has no instance left, and its latest requests failed.",
              "    # or start its application again. If the service was removed on purpose, stop its callers",
            ),
          ];
        const resting = instances.filter((one) => one.isInMaintenance);
        if (resting.length > 0)
          return [
            {
              what: `The service has no healthy instance apart from those in maintenance: ${abbreviateList(instanceIdsOf(resting))}.`,
              fix: `${returnCommand(facts, service, resting[0]?.instance.id)}    # or start another instance`,
              ...(service.measured?.isPlannedOutage && { isMuted: true }),
            },
          ];
        const what = `The service has ${formatCountOf(instances.length, "instance")} and none is healthy: ${abbreviateList(instanceIdsOf(instances))}.`;
        const found = explainUnhealthy(what, instances, facts);
        return [{ ...found, what: found.what + explainProblem(facts, cliServiceName(service)) }];
      }),
    ),
  },
  {
    id: "instance-unhealthy",
    severity: "warning",
    title: "Some instances of a service are unhealthy",
    why: "Agents skip unhealthy instances, so the remaining instances carry more load and may not absorb another failure.",
    find: ofInstances((service, facts) => {
      const { instances } = service;
      const sick = instances.filter(({ state }) => state === "unhealthy");
      return when(sick.length > 0 && sick.length < instances.length, () =>
        explainUnhealthy(
          `The service has unhealthy instances (${sick.length} of ${instances.length}): ${abbreviateList(instanceIdsOf(sick))}.`,
          sick,
          facts,
        ),
      );
    }),
  },
  {
    id: "service-empty",
    severity: "warning",
    title: "A service has no instances left",
    why: "Requests to the service fail with 503, unless they can fail over to another region. The service stays listed for a while in case an instance returns.",
    find: ifReplicaIsComplete(
      perServiceCheck((service, facts) =>
        when(service.instanceCount === 0, () =>
          withoutInstances(facts, service, "All instances of the service have left or expired."),
        ),
      ),
    ),
  },
  {
    id: "all-suspect",
    severity: "error",
    title: "All instances of a service have stopped sending heartbeats, but remain listed",
    why: "The instances still receive requests, although they may all have stopped.",
    find: ofInstances((service, facts) => {
      const usable = usableInstancesOf(service);
      const isWrong = usable.length > 0 && usable.every(({ state }) => state === "suspect");
      return when(isWrong, () => ({
        what: `The service has ${formatCountOf(usable.length, "instance")} and none is sending heartbeats: ${abbreviateList(instanceIdsOf(usable))}.`,
        fix: `${weirCommand(facts, `evict ${cliServiceName(service)} ${usable[0]?.instance.id}`)}    # for each instance that has really stopped. Otherwise fix the network between the instances and the control plane`,
      }));
    }),
  },
  {
    id: "last-endpoint-draining",
    severity: "warning",
    title: "All usable instances of a service are draining",
    why: "The service has no other instance, so the drains cannot complete. Agents still use the draining instances unless they are in maintenance, and clients of other registries find none.",
    find: ofInstances((service, facts) => {
      const usable = usableInstancesOf(service);
      const isWrong = usable.length > 0 && usable.every(({ isDraining }) => isDraining);
      return when(isWrong, () => ({
        what: `Every usable instance is draining: ${abbreviateList(instanceIdsOf(usable))}.`,
        fix: `${returnCommand(facts, service, usable[0]?.instance.id)}    # or start another instance first`,
      }));
    }),
  },
  {
    id: "lease-overdue",
    severity: "warning",
    title: "Instances have missed heartbeats, and less than a third of their lease remains",
    why: "The process that renews the lease has stopped, is hung or cannot reach the control plane. Unless it returns, Weir removes the instance, but keeps the last instance of a service for a day.",
    find: ofInstances((service, facts) => {
      const silent = service.instances.filter(isLeaseOverdue);
      return when(silent.length > 0, () => ({
        what: `Heartbeats are overdue for ${silent.length} of ${service.instances.length} instances: ${abbreviateList(instanceIdsOf(silent))}.${keptText(silent)}`,
        fix: `${weirCommand(facts, `evict ${cliServiceName(service)} ${silent[0]?.instance.id}`)}    # if the instance has stopped. Otherwise renew its lease with an agent or with weir register`,
      }));
    }),
  },
  {
    id: "conflicting-defaults",
    severity: "warning",
    title: "Instances of a service register different default protocols or balancing policies",
    why: "The oldest instance sets the service's defaults. When the oldest instance leaves, the protocol or balancing policy can change for the whole service.",
    find: perServiceCheck((service) =>
      when(service.hasConflictingDefaults, () => ({
        what: requestedDefaults(service),
        fix: `defaults: { protocol: ${service.protocol}, policy: ${service.policy || "adaptive"} }    # use the same defaults for every instance`,
      })),
    ),
  },
  {
    id: "unknown-policy",
    severity: "warning",
    title: "A service requests a balancing policy that this version does not support",
    why: "Agents that do not support the requested policy use their default policy instead.",
    find: perServiceCheck(({ policy }) =>
      when(policy !== "" && !isValidBalancing(policy), () => ({
        what: `The service requests the policy ${policy}.`,
        fix: `defaults: { policy: ${closestWord(policyNameIn(policy), POLICY_NAMES) ?? "adaptive"} }    # one of ${POLICY_NAMES.join(", ")}`,
      })),
    ),
  },
  {
    id: "single-instance",
    severity: "info",
    title: "A service has only one instance",
    why: "While the only instance is down, every request to the service fails. During a restart, requests wait or fail.",
    find: perServiceCheck((service, facts) =>
      when(service.instanceCount === 1, () => ({
        what: "The service has only one instance.",
        fix: service.instances?.[0]?.instance.metadata.has(KUBE_POD_KEY)
          ? `kubectl -n ${service.namespace} scale deployment/NAME --replicas=2`
          : newInstanceFix(facts, cliServiceName(service)),
      })),
    ),
  },
  {
    id: "backups-only",
    severity: "warning",
    title: "Only backup instances (priority above 0) of a service are usable",
    why: "The backup instances serve all requests, because no primary instance is available.",
    find: ofInstances((service, facts) => {
      const usable = usableInstancesOf(service);
      const lowest = Math.min(...usable.map(({ instance }) => instance.priority));
      return when(usable.length > 0 && lowest > 0, () => ({
        what: `The lowest priority number among ${formatCountOf(usable.length, "instance")} is ${lowest}. Primary instances have priority 0.`,
        fix: newInstanceFix(facts, cliServiceName(service), " --priority 0"),
      }));
    }),
  },
  {
    id: "no-weight",
    severity: "warning",
    title: "All usable instances of a service have weight 0",
    why: "Weight 0 normally stops new requests to an instance. When all instances have weight 0, agents ignore the weights and keep sending requests.",
    find: ofInstances((service, facts) => {
      const usable = usableInstancesOf(service);
      const isWrong =
        usable.length > 0 && usable.every(({ effectiveWeight }) => effectiveWeight === 0);
      return when(isWrong, () => ({
        what: `All usable instances have weight 0: ${abbreviateList(instanceIdsOf(usable))}.`,
        fix: weirCommand(facts, `weight ${cliServiceName(service)} ${usable[0]?.instance.id} 100`),
      }));
    }),
  },
];

function withoutInstances(
  facts: MeshFacts,
  service: ServiceFacts,
  what: string,
  comment = "",
): Pick<RuleViolation, "what" | "fix"> {
  const name = cliServiceName(service);
  const crash = explainCrash(facts, name);
  if (crash === "") return { what, fix: newInstanceFix(facts, name) + comment };
  return {
    what: what + crash,
    fix: `${weirCommand(facts, `endpoints ${name}`)}    # after you have read the application's log and started it again`,
  };
}

/**
 * Whether a service has no usable instance. A service without instances is down only if clients call it. For alarms,
 * only instance counts are used, which avoids listing the instances of healthy services.
 */
function isDown(service: ServiceFacts): boolean {
  const { measured, instanceCount } = service;
  if (measured !== undefined)
    return measured.usableCount === 0 && (instanceCount > 0 || measured.hasFailingCallers);
  const { instances = [] } = service;
  return instances.length > 0 && usableInstancesOf(service).length === 0;
}

/** Whether an instance has missed two of its three lease renewals. */
export function isLeaseOverdue({
  leaseRemainingMs,
  instance,
}: Pick<InstanceFacts, "leaseRemainingMs" | "instance">): boolean {
  return leaseRemainingMs < instance.leaseMs / 3;
}

function keptText(silent: readonly InstanceFacts[]): string {
  const kept = instanceIdsOf(silent.filter(({ state }) => state === "suspect"));
  if (kept.length === 0) return "";
  return ` Weir keeps ${abbreviateList(kept)} beyond the lease, because the fault may be in the network or the control plane.`;
}

/** Describes the defaults that instances register: `a, b: http1/least_request; c: grpc/the agent's policy`. */
function requestedDefaults({ instances, protocol, policy }: ServiceFacts): string {
  const said = new Map<string, string[]>();
  for (const { instance, defaults } of instances ?? []) {
    if (defaults === undefined) continue;
    const text = inWords(defaults);
    said.set(text, [...(said.get(text) ?? []), instance.id]);
  }
  const parts = [...said].map(([text, ids]) => `${abbreviateList(ids)}: ${text}`);
  const inForce = inWords({ protocol, policy });
  return parts.length === 0
    ? `The defaults in effect are ${inForce}.`
    : `The instances request different defaults (${parts.join("; ")}). The defaults in effect are ${inForce}.`;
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

/** Adds the result of a failing health check to a finding, if an agent has reported one. */
function explainUnhealthy(
  what: string,
  sick: readonly InstanceFacts[],
  { reported }: MeshFacts,
): Omit<RuleViolation, "subject"> {
  for (const one of sick) {
    const check = findInstanceReport(reported, one.instance)?.healthCheck;
    if (check === undefined || check.isPassing) continue;
    return {
      what: `${what} The health check of ${one.instance.id} reports: ${describeHealthCheck(check)}.`,
      fix: `${kubectlCommandFor(one, "describe pod") ?? probeCommand(one)}    # then repair the application, or correct its health check`,
    };
  }
  return { what, fix: probeAdvice(sick[0]) };
}

function probeAdvice(sick: InstanceFacts | undefined): string {
  const describe = kubectlCommandFor(sick, "describe pod");
  if (describe !== undefined)
    return `${describe}    # the pod's events show the result of the probe`;
  const remedy =
    sick?.state === "suspect"
      ? "if it responds, restart its agent. Otherwise start the instance or its machine again"
      : "then start or repair the application, or correct its health check";
  return `${probeCommand(sick)}    # ${remedy}`;
}

/** Returns a command that tests whether the instance accepts connections and responds. */
function probeCommand(sick: InstanceFacts | undefined): string {
  const { address, ports: [{ port = 0, protocol = "http1" } = {}] = [] } = sick?.instance ?? {};
  const host = address?.value ?? "HOST";
  if (address?.kind === "unix") return `nc -vzU '${host.replaceAll("'", "'\\''")}'`;
  if (protocol !== "http1") return `nc -vz ${host} ${port}`;
  return `curl -v http://${joinHostPort(host, port)}/`;
}
