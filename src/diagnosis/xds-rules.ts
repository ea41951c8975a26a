import { serviceKey, splitServiceKey } from "../core/model/names.ts";
import { parseResourceName } from "../core/xds/resource-name.ts";
import type { AgentFacts, InstanceFacts, MeshFacts } from "./facts.ts";
import type { Found, Rule } from "./rule.ts";
import { someOf, weir } from "./rule.ts";
import { idsOf, nameOf } from "./service-rules.ts";

/** What clients of each cluster are called, by the cluster's name. */
function clientsOf(agents: readonly AgentFacts[]): Map<string, string[]> {
  const clients = new Map<string, string[]>();
  for (const { id, peer, softwareVersion, xdsClusters = [] } of agents) {
    for (const cluster of xdsClusters) {
      const name = `${id || softwareVersion} at ${peer}`;
      clients.set(cluster, [...(clients.get(cluster) ?? []), name]);
    }
  }
  return clients;
}

/** A rule that looks at the instances of services which clients of xDS call. */
function ofCalled(
  find: (
    instances: readonly InstanceFacts[],
    name: string,
    facts: MeshFacts,
  ) => Omit<Found, "subject"> | undefined,
): Rule["find"] {
  return (facts) => {
    const { agents, services } = facts;
    if (agents === undefined || services === undefined) return undefined;
    // Envoy speaks every protocol, and knows Unix sockets.
    const called = clientsOf(agents.filter(({ softwareVersion }) => isGrpc(softwareVersion)));
    return services.flatMap((service) => {
      const { namespace, name, instances = [] } = service;
      if (!called.has(`${namespace}/${name}`)) return [];
      const found = find(instances, nameOf(service), facts);
      return found === undefined ? [] : [{ subject: nameOf(service), ...found }];
    });
  };
}

const isGrpc = (softwareVersion: string): boolean => softwareVersion.startsWith("gRPC");

const placesOf = ({ instance }: InstanceFacts): string[] =>
  instance.ports.map(({ port }) => `${instance.address.value}:${port}`);

/** The last of the instances there. */
function idAt(place: string | undefined, instances: readonly InstanceFacts[]): string {
  const there = instances.filter((instance) => placesOf(instance).includes(place ?? ""));
  return there.at(-1)?.instance.id ?? "INSTANCE";
}

/** What goes wrong between a mesh and gRPC libraries or Envoy, which reach it by xDS. */
export const XDS_RULES: readonly Rule[] = [
  {
    id: "xds-bad-name",
    severity: "error",
    title: "A gRPC client asks by xDS for a service that it cannot have",
    why: "Its calls fail with UNAVAILABLE: the name is invalid, or the client may not watch the service.",
    find: ({ agents }) =>
      agents &&
      [...clientsOf(agents)]
        .filter(([cluster]) => typeof parseResourceName(cluster) === "string")
        .map(([cluster, clients]) => ({
          subject: someOf(clients),
          what: `It is told: ${cluster}.`,
          fix: "xds:///SERVICE    # the target in the program's source or settings",
        })),
  },
  {
    id: "xds-unknown-service",
    severity: "error",
    title: "A gRPC client asks by xDS for a service that does not exist",
    why: "Its calls fail with UNAVAILABLE until an instance registers under that name.",
    find: (facts) => {
      const { agents, services } = facts;
      if (agents === undefined || services === undefined) return undefined;
      const known = new Set(services.map(({ namespace, name }) => serviceKey(namespace, name)));
      return [...clientsOf(agents)].flatMap(([cluster, clients]) => {
        const parsed = parseResourceName(cluster);
        if (typeof parsed === "string" || known.has(parsed.key)) return [];
        const what = `${someOf(clients)} asks for it, and no instance is registered.`;
        const { namespace, service: name } = splitServiceKey(parsed.key);
        const subject = nameOf({ namespace, name });
        return [
          { subject, what, fix: weir(facts, `register ${subject} HOST:PORT --protocol grpc`) },
        ];
      });
    },
  },
  {
    id: "xds-unix-address",
    severity: "warning",
    title: "gRPC clients call a service by xDS that has instances at Unix sockets",
    why: "xDS has no such addresses for gRPC: these instances get none of their calls.",
    find: ofCalled((instances, name, facts) => {
      const local = instances.filter(({ instance }) => instance.address.kind === "unix");
      if (local.length === 0) return undefined;
      return {
        what: `Left out: ${someOf(idsOf(local))}.`,
        fix: weir(facts, `register ${name} HOST:PORT`),
      };
    }),
  },
  {
    id: "xds-http1-port",
    severity: "warning",
    title: "gRPC clients call a service by xDS whose instances registered HTTP/1.1 only",
    why: "gRPC needs HTTP/2: if the registration is right, every call fails.",
    find: ofCalled((instances, name) => {
      const old = instances.filter(({ instance: { ports } }) =>
        ports.every(({ protocol }) => protocol === "http1"),
      );
      if (old.length === 0) return undefined;
      return {
        what: `Registered as http1: ${someOf(idsOf(old))}.`,
        fix: `--protocol grpc    # where these instances register: for ${name} in weir agent or weir register`,
      };
    }),
  },
  {
    id: "xds-same-address",
    severity: "warning",
    title: "Instances of a service that clients call by xDS have the same address and port",
    why: "Clients refuse a list with a duplicate address, so only the first of these instances is in it.",
    find: ofCalled((instances, name, facts) => {
      const places = instances.flatMap(placesOf);
      const doubled = [...new Set(places.filter((place, i) => places.indexOf(place) !== i))];
      if (doubled.length === 0) return undefined;
      return {
        what: `Registered more than once: ${someOf(doubled)}.`,
        fix: weir(facts, `evict ${name} ${idAt(doubled[0], instances)}`),
      };
    }),
  },
  {
    id: "xds-without-id",
    severity: "info",
    title: "The bootstrap of an xDS client names no node",
    why: "Lists, drains and refusals cannot say which client they mean; and Node's library fails every call.",
    find: ({ agents }) =>
      agents
        ?.filter(({ id, xdsClusters }) => xdsClusters !== undefined && id === "")
        .slice(0, 1)
        .map(({ peer, softwareVersion }) => ({
          subject: peer,
          what: `${softwareVersion} sends no node.id.`,
          fix: "weir xds bootstrap --id NAME > bootstrap.json    # for GRPC_XDS_BOOTSTRAP",
        })),
  },
];
