import { formatCountOf } from "../shared/core/counted.ts";
import { abbreviateList, type DiagnosisRule, weirCommand } from "./rule.ts";
import { cliServiceName } from "./service-name.ts";

export const EXTERNAL_RULES: readonly DiagnosisRule[] = [
  {
    id: "external-plaintext",
    severity: "warning",
    title: "An ExternalService has endpoints without TLS",
    why: "Requests and their credentials leave the mesh unencrypted, even in strict mode. A TCP client may use TLS itself, which Weir cannot verify.",
    find: (facts) =>
      facts.externalServices?.flatMap((service) => {
        const plain = service.endpoints.flatMap(({ address, isTls }) => (isTls ? [] : address));
        if (plain.length === 0) return [];
        const subject = cliServiceName(service);
        const isTcp = service.protocol === "tcp";
        const advice = isTcp ? "keep TLS enabled in the client" : "use https:// or grpcs://";
        return {
          subject,
          severity: isTcp ? "info" : "warning",
          what: `Callers send plaintext to ${abbreviateList(plain)}${isTcp ? ", unless the client encrypts it" : ""}.`,
          fix: `${weirCommand(facts, `get externalservice ${subject}`)}    # ${advice}`,
        };
      }),
  },
  {
    id: "external-with-instances",
    severity: "error",
    title: "A name has both an ExternalService and registered instances",
    why: "Agents, gateways and the library call the external endpoints, while other callers call the instances.",
    find: (facts) =>
      facts.services &&
      facts.externalServices?.flatMap(({ namespace, name }) => {
        const registered = facts.services?.find(
          (one) => one.namespace === namespace && one.name === name,
        );
        if (!registered?.instanceCount) return [];
        const subject = cliServiceName(registered);
        return {
          subject,
          what: `The ExternalService hides ${formatCountOf(registered.instanceCount, "registered instance")}.`,
          fix: `${weirCommand(facts, `delete externalservice ${subject}`)}    # or stop the instances`,
        };
      }),
  },
];
