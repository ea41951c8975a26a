import { z } from "zod";
import { withTokenAddresses } from "../../../identity/identity-fields.ts";
import type { GatewaySettings } from "../../../proxy/gateway.ts";
import { splitServiceName, toWatchPlan } from "../../../proxy/settings.ts";
import { timeoutsSetting } from "../../../proxy/settings-schema.ts";
import { hostPattern } from "../../../routing/schema/route-schema.ts";
import { addressField, boundedDuration, flagField } from "../../../shared/config/fields.ts";
import { type SettingViolation, settingsError } from "../../../shared/config/parse-settings.ts";
import { filePathField, securityViolations } from "../../../shared/config/security-fields.ts";
import { RELOADABLE, setting } from "../../../shared/config/setting.ts";
import { serviceField, wholeNumberField } from "../../../shared/config/word-fields.ts";
import { isLoopback } from "../../../shared/core/loopback.ts";
import { type AgentConfigInput, exposedTokenViolations, parseInput } from "../config/input.ts";
import { agentSchema, proxyFields } from "../config/schema.ts";
import { resolveSpanExport } from "../config/traces.ts";
import { IDLE_GRACE_MS } from "../runtime/listener-set.ts";
import { configWithOpenNames } from "../runtime/own-names.ts";
import type { ProxyConfig } from "../runtime/settings.ts";

// Certificates are selected by the client's SNI name; the first is the default.
const certificateList = z
  .array(
    z.strictObject({
      cert: filePathField,
      key: filePathField,
      host: hostPattern.toLowerCase().optional(),
    }),
  )
  .default([]);

const DIRECTORIES: ReadonlyMap<string, string> = new Map([
  ["letsencrypt", "https://acme-v02.api.letsencrypt.org/directory"],
  ["letsencrypt-staging", "https://acme-staging-v02.api.letsencrypt.org/directory"],
]);

const directory = z.string().refine(
  (text) => {
    const { protocol, hostname = "" } = URL.parse(DIRECTORIES.get(text) ?? text) ?? {};
    return protocol === "https:" || (protocol === "http:" && isLoopback(`${hostname}:80`));
  },
  `is no ACME directory; write ${[...DIRECTORIES.keys()].join(", ")}, or a URL that begins with https://`,
);

export const gatewaySchema = z.strictObject({
  ...proxyFields,
  // The default request timeout is long, because browser applications keep long polls open for 25 to 60 s.
  timeouts: timeoutsSetting(120_000),
  admin: setting(
    addressField.default("127.0.0.1:15002"),
    "<host:port> listen address for the admin port, which serves metrics and readiness checks",
    RELOADABLE,
  ),
  stateDir: setting(
    z.string().min(1).default(".weir/gateway"),
    "<dir> directory for the last known routes and endpoints, the identity and the ACME certificates of the gateway",
  ),
  // Empty by default, because clients of a public port may claim any address.
  trustForwardedFor: setting(
    proxyFields.trustForwardedFor.unwrap().default([]),
    "<networks> networks of the load balancers whose X-Forwarded-* headers are trusted",
    RELOADABLE,
  ),
  route: setting(
    serviceField.optional(),
    "<name> name of the Route resource that the gateway serves",
  ),
  http: setting(
    addressField.optional(),
    "<host:port> public listen address for HTTP, for example `[::]:80` for IPv4 and IPv6",
    RELOADABLE,
  ),
  https: setting(
    addressField.optional(),
    "<host:port> public listen address for HTTPS, for example `[::]:443` for IPv4 and IPv6",
    RELOADABLE,
  ),
  httpsCert: setting(
    filePathField.optional(),
    "<file> certificate for the --https listener (PEM)",
    RELOADABLE,
  ),
  httpsKey: setting(filePathField.optional(), "<file> private key for --https-cert", RELOADABLE),
  certificates: setting(
    certificateList,
    "additional HTTPS certificates, selected by the host name that the client requests (SNI)",
    RELOADABLE,
  ),
  acme: setting(
    directory.optional(),
    "<url> obtain HTTPS certificates automatically from this ACME directory URL, or from `letsencrypt`. Setting this flag accepts the CA's terms of service",
  ),
  acmeEmail: setting(
    z.email("is not an e-mail address; write NAME@DOMAIN").optional(),
    "<address> contact email address for the ACME account",
  ),
  acmeCa: setting(
    filePathField.optional(),
    "<file> CA certificate for verifying the ACME server (PEM)",
    {
      default: "the system's CAs",
    },
  ),
  proxyProtocol: setting(
    proxyFields.trustForwardedFor.unwrap().default([]),
    "<networks> networks of the load balancers that send a PROXY protocol header",
  ),
  listeners: setting(
    z
      .array(
        z.strictObject({
          listen: addressField,
          route: serviceField,
          certificates: certificateList,
        }),
      )
      .default([]),
    "additional public listeners, each with its own Route resource",
    RELOADABLE,
  ),
  relay: setting(
    addressField.optional(),
    "<host:port> listen address through which other regions reach this cluster's control plane and exported instances",
  ),
  redirect: setting(flagField.optional(), "redirect HTTP requests to HTTPS", {
    default: "on if the gateway has an HTTPS listener",
    ...RELOADABLE,
  }),
  redirectPort: setting(
    wholeNumberField(1, 65_535).optional(),
    "<n> port number to use in redirects to HTTPS",
    { default: "the port of the HTTPS listener", ...RELOADABLE },
  ),
  probes: setting(
    addressField.optional(),
    "<host:port> additional plaintext listen address that serves only /ready and /metrics, so that the admin port can stay private",
    RELOADABLE,
  ),
  maxConnections: setting(
    wholeNumberField(1, 1_000_000).default(10_000),
    "<n> maximum number of open client connections",
  ),
  headTimeout: setting(
    boundedDuration({ minMs: 100, maxMs: 600_000 }).default(10_000),
    "<duration> maximum time for a client to send the request headers",
  ),
  idleTimeout: setting(
    boundedDuration({ minMs: 100, maxMs: 86_400_000 }).default(75_000),
    "<duration> close a client connection after this time without a request",
  ),
  // The default fits the 30 s that Kubernetes allows for a stop, and the 90 s of the systemd unit.
  closeTimeout: setting(
    agentSchema.shape.closeTimeout,
    "<duration> at shutdown, maximum time to wait for open requests and WebSockets. Keep it below the supervisor's stop timeout",
    RELOADABLE,
  ),
  closeIdleTimeout: setting(
    boundedDuration({ minMs: 100, maxMs: 86_400_000 }).default(IDLE_GRACE_MS),
    "<duration> at shutdown, how long an idle connection may still send a last request, within --close-timeout",
    RELOADABLE,
  ),
});

type Settings = Omit<
  z.infer<typeof gatewaySchema>,
  "subscribe" | "services" | "traces" | "closeTimeout" | "closeIdleTimeout"
>;

export interface GatewayConfig extends Settings, ProxyConfig {
  readonly role: "gateway";
}

/** @throws MeshError INVALID_ARGUMENT that lists every problem with its location and its fix */
export function gatewayConfigFrom(input: AgentConfigInput): GatewayConfig {
  const { placeOf, sources, settings: parsed } = parseInput(gatewaySchema, input);
  const settings = withTokenAddresses(parsed, placeOf(["controlPlane"]) === "default");
  const violations = [
    ...gatewayViolations(settings),
    ...securityViolations(settings, { admin: settings.admin }),
    ...exposedTokenViolations(settings),
  ];
  if (violations.length > 0) throw settingsError(violations, placeOf);
  const build = (namespace: string): GatewayConfig => ({
    ...settings,
    namespace,
    ...toWatchPlan({ ...settings, namespace }),
    role: "gateway",
    traces: resolveSpanExport(settings.traces, input.env)?.url,
    // A gateway has no instances to drain.
    drainDeadline: 0,
    sources,
  });
  if (placeOf(["namespace"]) !== "default") return build(settings.namespace);
  const served = settings.route?.includes("/") ? [settings.route] : [];
  return configWithOpenNames(served, input.env, ({ called }) => build(called));
}

type Problem = readonly [isWrong: boolean, name: string, description: string];

function acmeProblems({ acme, acmeEmail, acmeCa, http, https }: Settings): Problem[] {
  const isOn = acme !== undefined;
  return [
    [isOn && https === undefined, "acme", "gets certificates for --https; add --https '[::]:443'"],
    [
      isOn && http === undefined,
      "acme",
      "needs a port for the authority's challenge; add --http '[::]:80'",
    ],
    [!isOn && acmeEmail !== undefined, "acmeEmail", "applies only with --acme"],
    [!isOn && acmeCa !== undefined, "acmeCa", "applies only with --acme"],
  ];
}

export function gatewayViolations(settings: Settings): SettingViolation[] {
  const { route, http, https, httpsCert, httpsKey, certificates, redirectPort } = settings;
  const hasCertificate = certificates.length > 0 || httpsCert !== undefined;
  const redirects = settings.redirect ?? https !== undefined;
  const hasOtherPorts = settings.listeners.length > 0 || settings.relay !== undefined;
  const hasOnlyOthers = hasOtherPorts && (route ?? http ?? https) === undefined;
  const problems: readonly Problem[] = [
    [
      route === undefined && !hasOnlyOthers,
      "route",
      "is missing; name the Route whose rules are exposed: --route NAME",
    ],
    [
      (http ?? https) === undefined && !hasOnlyOthers,
      "http",
      "is missing; add --http HOST:PORT, --https HOST:PORT, or both",
    ],
    [
      (httpsCert === undefined) !== (httpsKey === undefined),
      "httpsCert",
      "a certificate and its key go together: give both --https-cert FILE and --https-key FILE",
    ],
    [
      https !== undefined && !hasCertificate && settings.acme === undefined,
      "https",
      "needs a certificate: --https-cert FILE and --https-key FILE, the list certificates, or --acme letsencrypt",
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
    [
      hasOnlyOthers && settings.listeners.length === 0 && settings.workers > 1,
      "workers",
      "has no effect, because the relay runs in one process; run several gateways instead",
    ],
    ...acmeProblems(settings),
  ];
  return problems.flatMap(([isWrong, name, description]) =>
    isWrong ? { path: [name], description } : [],
  );
}

/** @param settings must have no `gatewayViolations` */
export function gatewaySettings(settings: Settings): GatewaySettings {
  const { route = "", http, https, httpsCert: cert, httpsKey: key, redirectPort } = settings;
  const certificates = [...(cert && key ? [{ cert, key }] : []), ...settings.certificates];
  const redirects = settings.redirect ?? https !== undefined;
  const { acme, acmeEmail: email, acmeCa: ca } = settings;
  const secure = { scheme: "https", certificates, takesIssued: acme !== undefined } as const;
  const plain = { scheme: "http", certificates: [] } as const;
  const ports = [
    ...(https ? [{ listen: https, route, ...secure, redirects: false, flag: "--https" }] : []),
    ...(http ? [{ listen: http, route, ...plain, redirects, flag: "--http" }] : []),
    ...settings.listeners.map((one) => {
      const scheme = one.certificates.length === 0 ? plain.scheme : secure.scheme;
      return { ...one, scheme, redirects: false, flag: "listeners" };
    }),
  ];
  return {
    ports: ports.map((one) => ({ ...one, route: splitServiceName(one.route, settings.namespace) })),
    acme: acme === undefined ? undefined : { directory: DIRECTORIES.get(acme) ?? acme, email, ca },
    proxyProtocol: settings.proxyProtocol,
    redirectPort,
    probes: settings.probes,
    maxConnections: settings.maxConnections,
    headTimeoutMs: settings.headTimeout,
    idleTimeoutMs: settings.idleTimeout,
  };
}
