import type { DeclaredSetting } from "../../../shared/config/setting.ts";
import { compatShape } from "../../control-plane/compat/settings.ts";
import { kubernetesShape } from "../../control-plane/identity/settings.ts";

/** Setting names by group, both in display order. A name that ends in `*` is a prefix. */
type Groups = Readonly<Record<string, readonly string[]>>;

export const COMMON_GROUP = "Common";

/** The group of settings that only Weir itself passes. Help and completion omit these settings. */
export const INTERNAL_GROUP = "Internal";

const SECURITY: Groups = {
  "Control plane authentication": [
    "joinTokenFile",
    "joinPin",
    "identity",
    "controlPlaneTls.*",
    "controlPlaneTokenFile",
  ],
  "Listener security": ["tls.*", "tokenFile", "insecure"],
};

const PROXY: Groups = {
  "Timeout and retry": ["timeouts.*", "retries.*"],
  "Load balancing": [
    "policy",
    "hashOn",
    "sessionKeyFile",
    "locality.*",
    "subscribe",
    "pool.*",
    "closeConnectionsOn",
    "unixSockets",
    "services",
  ],
  Observability: [
    "admin",
    "adminHosts",
    "metrics",
    "accessLog",
    "logFormat",
    "operations",
    "traces",
    "traceRate",
  ],
  ...SECURITY,
  Process: ["id", "workers", "takeOver"],
};

const REGISTRIES: Groups = { "DNS and registry compatibility": Object.keys(compatShape) };

const GROUPS = {
  server: {
    [COMMON_GROUP]: ["listen", "admin", "stateDir", "join", "alarms", "logFormat"],
    Cluster: ["replicaId", "advertise", "cluster", "settleAfter", "retention"],
    NATS: ["nats", "natsProgram", "policyCopies", "nats*"],
    Security: ["requireCa", "tls.*", "tokenFile", "adminHosts", "insecure"],
    ...REGISTRIES,
    Kubernetes: Object.keys(kubernetesShape),
  },
  agent: {
    [COMMON_GROUP]: [
      "service",
      "port",
      "health",
      "upstream",
      "keepTcpPortsOpen",
      "controlPlane",
      "join",
      "namespace",
      "listen",
      "stateDir",
    ],
    Registration: [
      "protocol",
      "healthStatuses",
      "healthHost",
      "priority",
      "weight",
      "metadata",
      "instance",
      "address",
      "inbound",
      "sourceAddress",
      "instances",
      "programs",
      "docker",
    ],
    Application: [
      "drainDeadline",
      "restartHold",
      "restartSignal",
      "closeTimeout",
      "stop*",
      "forwardSighup",
      "shareTerminal",
      "workloadDir",
      "directAccess",
      "closedPortsFile",
    ],
    Routing: ["capture*", "refuseOutsideHosts", "routes", "routeHosts", "tcp", "trustForwardedFor"],
    ...PROXY,
    [INTERNAL_GROUP]: ["sidecar.*"],
  },
  gateway: {
    [COMMON_GROUP]: ["route", "http", "https", "controlPlane", "join", "namespace", "stateDir"],
    HTTPS: ["httpsCert", "httpsKey", "certificates", "acme*", "redirect*"],
    Listener: [
      "listeners",
      "relay",
      "maxConnections",
      "headTimeout",
      "idleTimeout",
      "closeTimeout",
      "closeIdleTimeout",
      "trustForwardedFor",
      "proxyProtocol",
      "probes",
    ],
    ...PROXY,
  },
  kubernetes: {
    [COMMON_GROUP]: [
      "controlPlane",
      "join",
      "kubeconfig",
      "context",
      "admin",
      "adminHosts",
      "stateDir",
      "logFormat",
    ],
    "Service sync": ["exportServices", "clusterName"],
    "Sidecar injection": [
      "image",
      "podControlPlane",
      "podUser",
      "directAccess",
      "clusterDomain",
      "webhook*",
      "agent*",
    ],
    "Gateway API": ["gateway*"],
    ...SECURITY,
  },
  dev: {
    [COMMON_GROUP]: ["listen", "admin", "server*", "stateDir", "settleAfter", "logFormat"],
    ...REGISTRIES,
    Security: ["tokenFile", "adminHosts", "insecure"],
  },
} satisfies Record<string, Groups>;

/** Groups a program's settings for its help and its reference page. Unlisted settings come last, under "Other". */
export function groupSettings(
  program: keyof typeof GROUPS,
  settings: readonly DeclaredSetting[],
): Map<string, DeclaredSetting[]> {
  const groups: Groups = { ...GROUPS[program], Other: ["*"] };
  const titles = new Map<DeclaredSetting, string>();
  for (const [title, patterns] of Object.entries(groups)) {
    const members = patterns.flatMap((pattern) =>
      settings.filter(({ name }) => matches(pattern, name)),
    );
    for (const member of members) titles.getOrInsert(member, title);
  }
  return Map.groupBy(titles.keys(), (member) => titles.get(member) ?? "");
}

function matches(pattern: string, name: string): boolean {
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : name === pattern;
}
