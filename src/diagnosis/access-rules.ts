import { counted } from "../core/model/counted.ts";
import { openPortsByKind } from "./pods.ts";
import { onlyIf, type Rule, someOf } from "./rule.ts";

export const ACCESS_RULES: readonly Rule[] = [
  {
    id: "program-port-open",
    severity: "warning",
    title: "A program's own port is reachable around its agent",
    why: "Callers that connect to it pass neither mutual TLS nor access rules, and can claim any identity.",
    find: ({ callers, services }) =>
      callers?.flatMap(({ namespace, service, openPorts, hasRules }) => {
        const listed = services?.find((one) => one.namespace === namespace && one.name === service);
        const { ofPods, ofMachines } = openPortsByKind(openPorts, listed?.instances);
        // Every pod listens on its address, for the kubelet. That matters once rules are to keep callers out.
        const open = [...ofMachines, ...(hasRules ? ofPods : [])];
        return onlyIf(open.length > 0, () => ({
          subject: `${namespace}/${service}`,
          what: `Other machines can connect to ${someOf(open)}, unless a firewall stops them.`,
          fix:
            ofMachines.length > 0
              ? "weir agent --capture ...    # or let the program listen on 127.0.0.1 only"
              : 'weir.mesh/capture: "true"    # an annotation of the pods; or a NetworkPolicy that admits only the ports 32768 to 60999',
        }));
      }),
  },
  {
    id: "access-not-enforced",
    severity: "warning",
    title: "A service has access rules, and instances that do not enforce them",
    why: "Rules are enforced by the inbound port of an agent or library that has joined, so these instances accept every caller.",
    find: ({ callers }) =>
      callers?.flatMap(({ namespace, service, hasRules, mode, unguardedCount }) =>
        onlyIf((hasRules || mode === "strict") && unguardedCount > 0, () => ({
          subject: `${namespace}/${service}`,
          what: `It has ${counted(unguardedCount, "instance")} without mutual TLS.`,
          fix: `weir token create --service ${namespace}/${service}    # then register them by weir agent --join TOKEN`,
        })),
      ),
  },
  {
    id: "plaintext-in-strict",
    severity: "error",
    title: "A strict service has instances that take no mutual TLS",
    why: "Agents and gateways send them no requests, and respond with 503 if there are no others.",
    find: ({ callers }) =>
      callers?.flatMap(({ namespace, service, isStrict, plaintextCount, plaintextInstances }) =>
        onlyIf(isStrict && plaintextCount > 0, () => ({
          subject: `${namespace}/${service}`,
          what: `It has ${counted(plaintextCount, "instance")} in plaintext: ${someOf(plaintextInstances)}.`,
          fix: `weir apply -f FILE    # with an Access ${namespace}/${service} of mode: permissive; or give them an agent, by weir agent --join or weir inject`,
        })),
      ),
  },
];
