import { z } from "zod";
import { address, duration, flag } from "../../config/fields.ts";
import type { SettingViolation } from "../../config/parse-settings.ts";
import { hostPattern } from "../../config/route-schema.ts";
import { filePath } from "../../config/security-fields.ts";
import { serviceField, wholeNumber } from "../../config/word-fields.ts";
import { splitServiceName } from "../../data-plane/settings.ts";
import type { GatewaySettings } from "../../ports/gateway.ts";
import { agentSchema } from "./config-schema.ts";

// Chosen by the name that a client asks for; the first is for all others.
const certificateList = z
  .array(
    z.strictObject({ cert: filePath, key: filePath, host: hostPattern.toLowerCase().optional() }),
  )
  .default([]);

/** An agent's settings, without those for the programs of its machine, and with the public ports. */
export const gatewaySchema = agentSchema
  .omit({ listen: true, routes: true, routeHosts: true, tcp: true, instances: true })
  .omit({ stopTimeout: true, stopSignals: true, forwardSighup: true, shareTerminal: true })
  .omit({ drainDeadline: true, workloadDir: true, sidecar: true })
  .extend({
    admin: address.default("127.0.0.1:15002"),
    stateDir: z.string().min(1).default(".weir/gateway"),
    // Nothing, because clients of a public port may claim any address.
    trustForwardedFor: agentSchema.shape.trustForwardedFor.unwrap().default([]),
    // The Route whose rules are exposed.
    route: serviceField.optional(),
    http: address.optional(),
    https: address.optional(),
    httpsCert: filePath.optional(),
    httpsKey: filePath.optional(),
    certificates: certificateList,
    // Further ports, each with a Route of its own.
    listeners: z
      .array(
        z.strictObject({ listen: address, route: serviceField, certificates: certificateList }),
      )
      .default([]),
    // Default: when there is a port for HTTPS.
    redirect: flag.optional(),
    // Where clients reach that port. Default: its own number.
    redirectPort: wholeNumber(1, 65_535).optional(),
    // Serves only /ready and /metrics, in plaintext: for a kubelet and Prometheus, while `admin` stays private.
    probes: address.optional(),
    maxConnections: wholeNumber(1, 1_000_000).default(10_000),
    headTimeout: duration({ minMs: 100, maxMs: 600_000 }).default(10_000),
    idleTimeout: duration({ minMs: 100, maxMs: 86_400_000 }).default(75_000),
  });

type Settings = z.infer<typeof gatewaySchema>;

export function gatewayViolations(settings: Settings): SettingViolation[] {
  const { route, http, https, httpsCert, httpsKey, certificates, redirectPort } = settings;
  const hasCertificate = certificates.length > 0 || httpsCert !== undefined;
  const redirects = settings.redirect ?? https !== undefined;
  const hasOnlyListeners = settings.listeners.length > 0 && (route ?? http ?? https) === undefined;
  const problems: readonly (readonly [isWrong: boolean, name: string, description: string])[] = [
    [
      route === undefined && !hasOnlyListeners,
      "route",
      "is missing; name the Route whose rules are exposed: --route NAME",
    ],
    [
      (http ?? https) === undefined && !hasOnlyListeners,
      "http",
      "is missing; add --http HOST:PORT, --https HOST:PORT, or both",
    ],
    [
      (httpsCert === undefined) !== (httpsKey === undefined),
      "httpsCert",
      "a certificate and its key go together: give both --https-cert FILE and --https-key FILE",
    ],
    [
      https !== undefined && !hasCertificate,
      "https",
      "needs a certificate: --https-cert FILE and --https-key FILE, or the list certificates",
    ],
    [
      https === undefined && hasCertificate,
      "https",
      "is missing, so the certificates would not be used; add --https HOST:PORT",
    ],
    [
      redirectPort !== undefined && !(redirects && http),
      "redirectPort",
      "applies only when --http redirects to HTTPS",
    ],
  ];
  return problems.flatMap(([isWrong, name, description]) =>
    isWrong ? { path: [name], description } : [],
  );
}

/** @param settings without violations */
export function gatewaySettings(settings: Settings): GatewaySettings {
  const { route = "", http, https, httpsCert: cert, httpsKey: key, redirectPort } = settings;
  const certificates = [...(cert && key ? [{ cert, key }] : []), ...settings.certificates];
  const redirects = settings.redirect ?? https !== undefined;
  const ports = [
    ...(https ? [{ listen: https, route, certificates, redirects: false, flag: "--https" }] : []),
    ...(http ? [{ listen: http, route, certificates: [], redirects, flag: "--http" }] : []),
    ...settings.listeners.map((one) => ({ ...one, redirects: false, flag: "listeners" })),
  ];
  return {
    ports: ports.map((one) => ({ ...one, route: splitServiceName(one.route, settings.namespace) })),
    redirectPort,
    probes: settings.probes,
    maxConnections: settings.maxConnections,
    headTimeoutMs: settings.headTimeout,
    idleTimeoutMs: settings.idleTimeout,
  };
}
