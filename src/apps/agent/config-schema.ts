import { availableParallelism, platform } from "node:os";
import { z } from "zod";
import { address, duration, flag, words } from "../../config/fields.ts";
import { controlPlaneAccessShape, identityShape } from "../../config/identity-fields.ts";
import { logShape } from "../../config/log-fields.ts";
import { filePath, securityShape } from "../../config/security-fields.ts";
import { idField, oneOf, serviceField, wholeNumber } from "../../config/word-fields.ts";
import { OPTIONAL_STOP_SIGNALS, STOP_SIGNALS } from "../../core/model/signals.ts";
import { inboundInstanceSchema } from "../../data-plane/inbound-settings.ts";
import { isNetwork } from "../../data-plane/request/client-address.ts";
import { dataPlaneShape } from "../../data-plane/settings-schema.ts";
import { ACCESS_LOG_MODES } from "../../data-plane/telemetry/access-log.ts";
import { tracesShape } from "./config-traces.ts";

const MAX_WORKERS = 64;

/** Networks, as a list or separated by commas. */
const networks = words.pipe(
  z.array(
    z.string().refine(isNetwork, {
      error: ({ input }) => `${input} is not a network; write ADDRESS/BITS, for example 10.0.0.0/8`,
    }),
  ),
);

/** The agent's settings, their defaults, and the reasons for them. */
export const agentSchema = z.strictObject({
  ...dataPlaneShape,
  // Empty means host name and port of the listener: unique, and the same after a restart.
  id: z.union([z.literal(""), idField]).default(""),
  listen: address.default("127.0.0.1:15001"),
  admin: address.default("127.0.0.1:15000"),
  stateDir: z.string().min(1).default(".weir/agent"),
  // Proxies on this machine are trusted, because other machines cannot use a loopback address.
  trustForwardedFor: networks.default(["127.0.0.0/8", "::1/128"]),
  // Longer than a usual request, shorter than the time that supervisors allow for a stop.
  drainDeadline: duration({ minMs: 0, maxMs: 600_000 }).default(20_000),
  // With the drain before it and the agent's own requests after it, a stop takes at most 85 s; systemd allows 90 s.
  stopTimeout: duration({ minMs: 100, maxMs: 86_400_000 }).default(45_000),
  // Besides SIGTERM, SIGINT and SIGQUIT.
  stopSignals: words.pipe(z.array(oneOf([...STOP_SIGNALS, ...OPTIONAL_STOP_SIGNALS]))).default([]),
  // Off, because SIGHUP ends a program that does not handle it.
  forwardSighup: flag.default(false),
  // Default: when the agent is a terminal's foreground job and has no instances.
  shareTerminal: flag.optional(),
  // A secret that all agents share, so that no client can choose its instance. Default: a key that is no secret.
  sessionKeyFile: filePath.optional(),
  accessLog: oneOf(ACCESS_LOG_MODES).default("off"),
  ...tracesShape,
  ...logShape,
  ...securityShape,
  ...identityShape,
  ...controlPlaneAccessShape,
  // Keeps certificates and sockets there for programs that speak mutual TLS themselves.
  workloadDir: z.string().min(1).optional(),
  // Set by `weir inject`: the port for the kubelet's probes and hooks, and the file whose creation starts the drain.
  sidecar: z
    .strictObject({ host: z.string().min(1), port: wholeNumber(1, 65_535), leaveFile: filePath })
    .optional(),
  takeOver: flag.default(false),
  // Processes that take requests. One is enough for a sidecar, and each costs as much memory as the first.
  workers: z
    .preprocess(
      (value) =>
        value === "auto" ? Math.min(MAX_WORKERS, availableParallelism()) : Number(value) || value,
      wholeNumber(1, MAX_WORKERS),
    )
    .refine((count) => count === 1 || platform() === "linux", {
      error: "more than one needs Linux",
    })
    .default(1),
  routes: z
    .array(
      z.strictObject({
        pathPrefix: z.string().regex(/^\//, { error: "must start with a slash, like /orders" }),
        service: serviceField,
        stripPrefix: z.boolean().default(false),
      }),
    )
    .default([]),
  // Names of this agent for its routes. Others are refused, because a web page could point its own domain here.
  routeHosts: words
    .pipe(
      z.array(
        z.string().regex(/^(\*|[A-Za-z0-9._-]+)$/, {
          error: ({ input }) => `${input} is not a host name, like shop.example.com, or *`,
        }),
      ),
    )
    .default([]),
  // Ports for programs that use neither HTTP nor a proxy, such as database clients.
  tcp: z
    .array(
      z.strictObject({
        listen: address,
        service: serviceField,
        acceptProxyProtocol: z.boolean().default(false),
        sendProxyProtocol: z.boolean().default(false),
      }),
    )
    .default([]),
  instances: z.array(inboundInstanceSchema).default([]),
});

/** All settings, with defaults filled in. */
export type AgentSettings = z.infer<typeof agentSchema>;
