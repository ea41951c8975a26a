import { MAX_PORTS } from "../../../../shared/core/validate-instance.ts";
import { BRIDGE_NAME, NETWORK_NAME } from "../../../agent/docker/core/subnet.ts";
import { EXCLUSIONS } from "./exclusions.ts";
import type { Member, Plan } from "./plan.ts";
import { guestsOf, sharedNetworks } from "./project.ts";
import { TRAEFIK_NETWORK_LABEL } from "./traefik.ts";

/** Something that the override changes or cannot decide. */
export interface Finding {
  /** Scripts depend on these ids, so never rename one. */
  readonly id: string;
  /** The affected services, by their names in the Compose file. */
  readonly services: readonly string[];
  readonly message: string;
}

interface ServiceLimits {
  readonly perToken: number;
  readonly perAgent: number;
}

type Rule = readonly [id: string, applies: (member: Member) => boolean, message: string];

/** The number of pairs grows quadratically, and `services` is complete anyway. */
const MAX_NAMED_PAIRS = 6;

export function findingsOf(plan: Plan, limits: ServiceLimits): Finding[] {
  const excluded = Object.entries(EXCLUSIONS).map(([id, message]) => ({
    id,
    services: plan.project.services
      .filter((one) => plan.exclusions.get(one) === id)
      .map(({ name }) => name),
    message,
  }));
  const rules = [
    ...hostRules(plan, limits),
    ...portRules(plan),
    ...nameRules(plan),
    ...addressRules(plan),
    ...accessRules(plan),
    ...BEHAVIOUR_RULES,
  ];
  const found = rules.map(([id, applies, message]) => ({
    id,
    services: plan.members.filter(applies).map(({ service }) => service.name),
    message,
  }));
  return [...excluded, ...found].filter(({ services }) => services.length > 0);
}

function hostRules({ host, members }: Plan, { perToken, perAgent }: ServiceLimits): Rule[] {
  return [
    [
      "firewall",
      () => host.isUfwEnabled,
      `ufw is enabled, and drops calls to the agent unless you run: sudo ufw allow in on ${BRIDGE_NAME}`,
    ],
    [
      "agent-limit",
      () => members.length > perAgent,
      `An agent serves at most ${perAgent} services on its host. Remove at least ${members.length - perAgent} from the override.`,
    ],
    [
      "token-limit",
      () => members.length > perToken,
      `A token covers at most ${perToken} services. In a secured mesh, list the others with their own tokens under programs in the agent's settings.`,
    ],
    [
      "image-missing",
      ({ service }) => !host.images.has(service.image),
      "The image is missing or Docker is out of reach, so ports may be missing too. Check weir.mesh/port, or pull or build the image and write the override again.",
    ],
  ];
}

function portRules({ host, isMeshOnly }: Plan): Rule[] {
  const direct = 'so "weir.mesh/port: none" lets callers connect directly';
  return [
    [
      "port-unknown",
      ({ whyNone }) => whyNone === "unknown",
      isMeshOnly
        ? "No port was found, so the agent registers the ports that the container opens as tcp. For an HTTP server, put its port before auto in weir.mesh/port."
        : 'No port was found, so incoming calls bypass the mesh. For a server, replace "weir.mesh/port: none" with its ports, and add "weir.mesh/protocol: tcp" unless they are HTTP.',
    ],
    [
      "udp-ports",
      ({ whyNone }) => whyNone === "udp",
      `Weir does not carry UDP, ${direct}. If no container calls the UDP ports, list the TCP ports there, and set weir.mesh/protocol.`,
    ],
    [
      "too-many-ports",
      ({ whyNone }) => whyNone === "too-many",
      `Weir registers at most ${MAX_PORTS} ports, ${direct}. If containers call fewer, list them there, and set weir.mesh/protocol.`,
    ],
    [
      "shared-namespace",
      ({ whyNone }) => whyNone === "guests",
      `Another service shares this address and identity through network_mode, ${direct}. To change that, list the ports of both there, and set weir.mesh/protocol.`,
    ],
    [
      "health-check",
      ({ service, ports }) =>
        ports.length > 0 &&
        (service.healthCheck[0] ?? host.images.get(service.image)?.healthCheck[0] ?? "NONE") !==
          "NONE",
      "A container gets no calls while Docker reports it as unhealthy, even if it is the only one. Check that `docker compose ps` shows it as healthy.",
    ],
    [
      "protocol-unknown",
      ({ ports }) => ports.some((one) => one.isProtocolUnknown),
      'Ports without evidence of HTTP are tcp, which is balanced per connection. For an HTTP server, change weir.mesh/protocol to http1, and add "stop_signal: SIGCONT" to drain it before it stops.',
    ],
  ];
}

function nameRules({ host, isMeshOnly }: Plan): Rule[] {
  return [
    [
      "own-dns",
      ({ service }) => service.dnsServers.length > 0,
      "The agent comes before your dns servers, and asks the host's servers for outside names. Make sure that the host resolves your private names, or list them in extra_hosts.",
    ],
    [
      "host-search-domains",
      ({ service }) => host.searchDomains.length > 0 && service.dnsSearch.length === 0,
      `The host's search domains (${host.searchDomains.join(", ")}) no longer apply. If short names depend on them, append them to dns_search.`,
    ],
    [
      "link-aliases",
      ({ service }) => service.links.some((link) => /^(.+):(?!\1$)/.test(link)),
      "The agent does not know the aliases in links, so calls to them can bypass the mesh. Call the service's name or a network alias.",
    ],
    [
      "network-order",
      ({ prefersMesh }) => prefersMesh && !host.hasGatewayPriority,
      `Docker ranks ${NETWORK_NAME} above one of this service's networks, which is internal or comes later in the alphabet. Published ports may therefore lead to ${NETWORK_NAME}, and calls on that network may wait for the agent after a reboot. To avoid that, set "gw_priority: -1" on ${NETWORK_NAME} (Docker 28, Compose 2.33.1).`,
    ],
    [
      "pre-start-hooks",
      ({ service }) => isMeshOnly && service.hasPreStartHooks,
      "pre_start hooks cannot call through the mesh, so their networks stay despite --mesh-only. Run each hook as a service to remove them.",
    ],
  ];
}

function addressRules({ agentAddress }: Plan): Rule[] {
  return [
    [
      "source-address",
      ({ ports }) => ports.length > 0,
      `Calls through the mesh come from ${agentAddress} instead of the caller's address, or from the gateway of the project's network if the server listens only there. Add that address wherever the service lists trusted proxies or allowed clients.`,
    ],
    [
      "traefik-label",
      ({ service, traefikNetwork }) =>
        traefikNetwork !== undefined && service.labels[TRAEFIK_NETWORK_LABEL] !== traefikNetwork,
      `The label ${TRAEFIK_NETWORK_LABEL} keeps a Traefik away from the address on ${NETWORK_NAME}. Traefik's calls bypass the mesh.`,
    ],
  ];
}

function accessRules({ members, namespace, project, isMeshOnly }: Plan): Rule[] {
  const isNewPair = (a: Member, b: Member): boolean =>
    a.ports.length + b.ports.length > 0 &&
    sharedNetworks(a.service.networks, b.service.networks).length === 0;
  const pairs = members.flatMap((a, i) =>
    members
      .slice(i + 1)
      .filter((b) => isNewPair(a, b))
      .map((b) => `${a.service.name} and ${b.service.name}`),
  );
  const more = pairs.length > MAX_NAMED_PAIRS ? `, and ${pairs.length - MAX_NAMED_PAIRS} more` : "";
  const sharesNetwork = ({ service, keptNetworks }: Member): boolean =>
    keptNetworks.some(({ isExternal }) => isExternal) ||
    project.services.some(
      (one) => one !== service && sharedNetworks(keptNetworks, one.networks).length > 0,
    );
  const remedy = "Access rules in a secured mesh can forbid that.";
  return [
    [
      "networks-joined",
      (member) => members.some((other) => isNewPair(member, other)),
      `These pairs shared no network, and can now call each other's ports: ${pairs.slice(0, MAX_NAMED_PAIRS).join(", ")}${more}. ${remedy}`,
    ],
    [
      "other-projects",
      ({ ports }) => ports.length > 0,
      `Other projects in the mesh can now call NAME.${namespace}.weir. ${remedy}`,
    ],
    [
      "shared-networks",
      sharesNetwork,
      `Direct connections on shared networks bypass access rules until the agent has closed the ports of a new container. ${isMeshOnly ? "The remaining networks have traffic that the mesh cannot carry." : "--mesh-only removes the networks that the mesh can replace."}`,
    ],
    [
      "published-ports",
      ({ service }) => service.publishesPorts,
      "Published ports bypass access rules.",
    ],
    [
      "address-spoofing",
      ({ service }) =>
        service.needsRawSockets || service.hasNetAdmin || guestsOf(service, project).length > 0,
      "A container that keeps NET_RAW or NET_ADMIN can use another container's identity. Check privileged, cap_add, and the services that share its network_mode.",
    ],
  ];
}

const BEHAVIOUR_RULES: readonly Rule[] = [
  [
    "net-raw-dropped",
    ({ service }) => !service.needsRawSockets,
    "NET_RAW is dropped, so tcpdump and some builds of ping fail.",
  ],
  [
    "outside-names",
    ({ service }) => service.dnsServers.length === 0,
    "While the agent is down, connections through the mesh fail, and outside names resolve only if you add a second server to dns.",
  ],
  [
    "http-timeout",
    ({ ports }) => ports.some(({ protocol }) => protocol === "http1"),
    "By default, HTTP calls through the mesh fail with 504 unless the response begins within 15 s. A Route can raise the timeout.",
  ],
  [
    "stop-signal",
    ({ drainsBeforeStop }) => drainsBeforeStop,
    '"stop_signal: SIGCONT" lets the agent drain a container and then send the real signal. While the agent is down, its container weir-stop-guard sends that signal.',
  ],
];
