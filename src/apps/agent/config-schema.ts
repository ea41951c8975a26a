import { availableParallelism, hostname, platform } from "node:os";
import { z } from "zod";
import { address, duration, flag, words } from "../../config/fields.ts";
import { controlPlaneAccessShape, identityShape } from "../../config/identity-fields.ts";
import { logShape } from "../../config/log-fields.ts";
import { networkField } from "../../config/networks.ts";
import { filePath, securityShape } from "../../config/security-fields.ts";
import { LIVE, setting } from "../../config/setting.ts";
import { idField, oneOf, serviceField, wholeNumber } from "../../config/word-fields.ts";
import { hostPartOfId } from "../../core/model/names.ts";
import { OPTIONAL_STOP_SIGNALS, STOP_SIGNALS } from "../../core/model/signals.ts";
import { inboundField, inboundInstanceSchema } from "../../data-plane/inbound-settings.ts";
import { dataPlaneShape, probeSchema } from "../../data-plane/settings-schema.ts";
import { ACCESS_LOG_MODES } from "../../data-plane/telemetry/access-log.ts";
import { tracesShape } from "./config-traces.ts";

const MAX_WORKERS = 64;

/** Networks, as a list or separated by commas. */
const networks = words.pipe(z.array(networkField));

/** One without a container is not the pod's own, and only checks the service's port. */
const podProbe = probeSchema.omit({ none: true }).extend({
  port: wholeNumber(1, 65_535),
  container: z.string().optional(),
  delay: duration({ minMs: 0, maxMs: 86_400_000 }).default(0),
  isStartup: z.boolean().default(false),
});

/** The same after a restart, and unique among the instances of all hosts. */
export function defaultId(port: number): string {
  return `${hostPartOfId(hostname(), "host")}:${port}`;
}

/** An entry of `instances`. One without a port is on a unix socket, and needs an id. */
export const agentInstanceSchema = z.preprocess((entry) => {
  const { id, port, ports } = Object(entry);
  const first: unknown = port ?? ports?.[0]?.port;
  return id === undefined && first ? { ...Object(entry), id: defaultId(Number(first)) } : entry;
}, inboundInstanceSchema);

/** What an agent and a gateway share. */
export const proxyShape = {
  ...dataPlaneShape,
  // Empty means host name and port of the listener: unique, and the same after a restart.
  id: setting(z.union([z.literal(""), idField]).default(""), "<id> unique name of this agent", {
    default: "host name and port",
  }),
  admin: setting(address.default("127.0.0.1:15000"), "<host:port> metrics and readiness"),
  metrics: setting(
    inboundField.default("auto"),
    "<auto|none|host:port> where it serves metrics by mutual TLS, once it has joined",
  ),
  stateDir: setting(
    z.string().min(1).default(".weir/agent"),
    "<folder> folder that keeps the last known endpoints",
  ),
  // Proxies on this machine are trusted, because other machines cannot use a loopback address.
  trustForwardedFor: setting(
    networks.default(["127.0.0.0/8", "::1/128"]),
    "<networks> proxies whose X-Forwarded-For counts",
    LIVE,
  ),
  sessionKeyFile: setting(
    filePath.optional(),
    "<file> a secret that all agents share, so that no client can choose its instance",
  ),
  accessLog: setting(
    oneOf(ACCESS_LOG_MODES).default("off"),
    "<off|errors|all> the requests that are logged",
    LIVE,
  ),
  ...tracesShape,
  ...logShape,
  ...securityShape,
  ...identityShape,
  ...controlPlaneAccessShape,
  takeOver: setting(flag.default(false), "share the ports with a running one, to replace it"),
  // Processes that take requests. One is enough for a sidecar, and each costs as much memory as the first.
  workers: setting(
    z
      .preprocess(
        (value) =>
          value === "auto" ? Math.min(MAX_WORKERS, availableParallelism()) : Number(value) || value,
        wholeNumber(1, MAX_WORKERS),
      )
      .refine((count) => count === 1 || platform() === "linux", {
        error: "more than one needs Linux",
      })
      .default(1),
    "<n|auto> processes that take requests; auto is one for each core",
  ),
};

/** For the command of `weir agent -- COMMAND`. */
export const commandShape = {
  // With the drain before it and the agent's own requests after it, a stop takes at most 85 s; systemd allows 90 s.
  stopTimeout: setting(
    duration({ minMs: 100, maxMs: 86_400_000 }).default(45_000),
    "<duration> time for the command to end before SIGKILL",
  ),
  stopSignals: setting(
    words.pipe(z.array(oneOf([...STOP_SIGNALS, ...OPTIONAL_STOP_SIGNALS]))).default([]),
    "<names> further signals that drain and stop it, like SIGWINCH",
  ),
  // Off, because SIGHUP ends a program that does not handle it.
  forwardSighup: setting(
    flag.default(false),
    "pass SIGHUP on to the command, besides reloading the agent",
  ),
  shareTerminal: setting(
    flag.optional(),
    "give the command /dev/tty and Ctrl-C, without a drain before it",
    { default: "in a terminal's foreground, without instances" },
  ),
};

/** With the settings for the programs of an agent's machine. */
export const agentSchema = z.strictObject({
  listen: setting(
    address.default("127.0.0.1:15001"),
    "<host:port> port for requests of applications",
  ),
  ...proxyShape,
  ...commandShape,
  // Longer than a usual request, shorter than the time that supervisors allow for a stop.
  drainDeadline: setting(
    duration({ minMs: 0, maxMs: 600_000 }).default(20_000),
    "<duration> how long a stop waits for other agents",
    LIVE,
  ),
  closeTimeout: setting(
    duration({ minMs: 0, maxMs: 86_400_000 }).default(20_000),
    "<duration> how long a stop then waits for open requests and TCP connections",
    LIVE,
  ),
  workloadDir: setting(
    z.string().min(1).optional(),
    "<folder> keep certificates there for Envoy, gRPC and SPIFFE clients",
  ),
  // Set by `weir inject`: the port for the kubelet's probes and hooks, and the file whose creation starts the drain.
  sidecar: z
    .strictObject({
      host: setting(z.string().min(1), "<host> set by `weir inject`: the pod's address"),
      port: setting(wholeNumber(1, 65_535), "<n> the port for the kubelet's probes and hooks"),
      leaveFile: setting(filePath, "<file> its creation starts the drain"),
      uid: setting(
        z.string().optional(),
        "<uid> of the pod; without it, an empty label says nothing",
      ),
      label: setting(
        z.string().optional(),
        "<value> of the pod's label; a copy for debugging lacks it, and registers nothing",
      ),
      probes: setting(
        z.array(podProbe).optional(),
        "those of the pod, which decide while the kubelet's verdict is not known",
      ),
      needsKubelet: setting(flag.optional(), "the pod has a probe or a gate that those lack"),
    })
    .optional(),
  routes: setting(
    z
      .array(
        z.strictObject({
          pathPrefix: z.string().regex(/^\//, { error: "must start with a slash, like /orders" }),
          service: serviceField,
          stripPrefix: z.boolean().default(false),
        }),
      )
      .default([]),
    "services by the prefix of a path",
    LIVE,
  ),
  // Names of this agent for its routes. Others are refused, because a web page could point its own domain here.
  routeHosts: setting(
    words
      .pipe(
        z.array(
          z.string().regex(/^(\*|[A-Za-z0-9._-]+)$/, {
            error: ({ input }) => `${input} is not a host name, like shop.example.com, or *`,
          }),
        ),
      )
      .default([]),
    "<names> host names that `routes` accept beside IP addresses, localhost and *.weir",
    LIVE,
  ),
  upstream: setting(
    z.preprocess((given) => (Array.isArray(given) ? given.join() : given), words).default([]),
    "<name:port> an address that the program calls and the mesh serves, or SERVICE=HOST:PORT; repeatable",
    { isRepeatable: true },
  ),
  capture: setting(
    flag.default(false),
    "take connections to upstreams by nftables, and close the program's own ports; needs NET_ADMIN",
  ),
  captureAllow: setting(
    networks.default([]),
    "<networks> may still connect to those ports, as for probes",
  ),
  tcp: setting(
    z
      .array(
        z.strictObject({
          listen: address,
          service: serviceField,
          acceptProxyProtocol: z.boolean().default(false),
          sendProxyProtocol: z.boolean().default(false),
        }),
      )
      .default([]),
    "ports that forward whole connections, also for other machines and with the PROXY protocol",
  ),
  instances: setting(
    z.array(agentInstanceSchema).default([]),
    "local instances, which it registers and probes",
    LIVE,
  ),
});

/** All settings, with defaults filled in. */
export type AgentSettings = z.infer<typeof agentSchema>;
