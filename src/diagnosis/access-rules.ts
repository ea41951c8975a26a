import { formatCountOf } from "../shared/core/counted.ts";
import { openPortsByKind } from "./pods.ts";
import { abbreviateList, type DiagnosisRule, violationIf } from "./rule.ts";

export const ACCESS_RULES: readonly DiagnosisRule[] = [
  {
    id: "program-port-open",
    severity: "warning",
    title: "An application's port can be reached without going through its agent",
    why: "Callers that connect directly to the application bypass mutual TLS and access rules, and can claim any identity.",
    find: ({ callers, services }) => {
      const byKey = new Map(services?.map((one) => [`${one.namespace}/${one.name}`, one]));
      return callers?.flatMap(({ namespace, service, openPorts, bypassCount = 0 }) => {
        const listed = byKey.get(`${namespace}/${service}`);
        const { ofPods, ofMachines } = openPortsByKind(openPorts, listed?.instances);
        // Pods must listen on their own IP for the kubelet, so an open pod port is reported only if callers are refused.
        const open = [...ofMachines, ...(bypassCount > 0 ? ofPods : [])];
        return violationIf(open.length > 0, () => ({
          subject: `${namespace}/${service}`,
          what: `Other machines can connect to ${abbreviateList(open)}, unless a firewall blocks the connection.`,
          fix:
            ofMachines.length > 0
              ? "weir agent --direct-access blocked ...    # or make the application listen on 127.0.0.1 only; behind another firewall, write firewalled"
              : "weir.mesh/direct-access: blocked    # add this annotation to the pods, or make the application listen on 127.0.0.1 only; behind a NetworkPolicy, write firewalled",
        }));
      });
    },
  },
  {
    id: "access-not-enforced",
    severity: "warning",
    title: "Some instances of a service do not enforce its access rules",
    why: "Instances without mutual TLS accept every caller, because only an agent or library that has joined the cluster enforces access rules.",
    find: ({ callers }) =>
      callers?.flatMap(
        ({ namespace, service, hasRules, mode, isIsolated, unguardedCount, unguardedInstances }) =>
          violationIf((hasRules || isIsolated || mode === "strict") && unguardedCount > 0, () => ({
            subject: `${namespace}/${service}`,
            what: `The service has ${formatCountOf(unguardedCount, "instance")} without mutual TLS${unguardedInstances.length > 0 ? `: ${abbreviateList(unguardedInstances)}` : ""}.`,
            fix: `weir token create --service ${namespace}/${service}    # then register the instances with WEIR_JOIN=TOKEN weir agent`,
          })),
      ),
  },
  {
    id: "access-not-confirmed",
    severity: "warning",
    title: "Some instances with mutual TLS may not enforce access rules",
    why: "An application that terminates mutual TLS itself enforces neither Access nor NamespaceAccess.",
    find: ({ callers }) =>
      callers?.flatMap(
        ({ namespace, service, hasRules, isIsolated, unconfirmedCount, unconfirmedInstances }) =>
          violationIf((hasRules || isIsolated) && unconfirmedCount > 0, () => ({
            subject: `${namespace}/${service}`,
            what: `The service has ${formatCountOf(unconfirmedCount, "instance")} that may accept every caller: ${abbreviateList(unconfirmedInstances)}.`,
            fix: "WEIR_JOIN=TOKEN weir agent --inbound auto ...    # let an agent terminate mutual TLS",
          })),
      ),
  },
  {
    id: "mesh-access-ignored",
    severity: "error",
    title: "A replica is too old to enforce the MeshAccess resource",
    why: "Agents that are connected to that replica accept every caller of a service that has no access rules.",
    find({ callers, cluster }) {
      const { replicaIds = [] } =
        cluster?.waiting.find(({ capability }) => capability === "mesh-access") ?? {};
      const isNeeded = callers?.some(({ isClosedByDefault }) => isClosedByDefault) === true;
      return (
        callers &&
        (isNeeded ? replicaIds : []).map((id) => ({
          subject: `server ${id}`,
          what: "The replica ignores the resource.",
          fix: "weir members    # then upgrade or stop the replicas of the older release",
        }))
      );
    },
  },
  {
    id: "plaintext-in-strict",
    severity: "error",
    title: "A service requires mutual TLS (strict mode), but some instances do not support it",
    why: "Agents and gateways skip the plaintext instances, and respond with 503 if the service has no other instances.",
    find: ({ callers }) =>
      callers?.flatMap(({ namespace, service, isStrict, plaintextCount, plaintextInstances }) =>
        violationIf(isStrict && plaintextCount > 0, () => ({
          subject: `${namespace}/${service}`,
          what: `The service has ${formatCountOf(plaintextCount, "instance")} in plaintext: ${abbreviateList(plaintextInstances)}.`,
          fix: `weir apply -f FILE    # set mode: permissive in the Access resource ${namespace}/${service}, or add an agent to the instances with WEIR_JOIN=TOKEN weir agent or weir inject`,
        })),
      ),
  },
];
