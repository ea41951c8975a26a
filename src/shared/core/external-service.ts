import type { Endpoint } from "./endpoint.ts";
import { hash64 } from "./hash.ts";
import { withoutBrackets } from "./host-port.ts";
import { type Address, DEFAULT_WEIGHT, NO_LOCALITY, type Protocol } from "./instance.ts";
import { type BackendEndpointTls, backendTlsOf } from "./mesh-tls.ts";
import type { InstanceId, RegistrationId } from "./names.ts";
import type { DeliveredResource } from "./resource.ts";

export const EXTERNAL_SERVICE_KIND = "ExternalService";

export interface ExternalEndpointSpec {
  readonly url: string;
  readonly weight?: number | undefined;
  readonly priority?: number | undefined;
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

export interface ExternalServiceSpec {
  readonly endpoints: readonly (string | ExternalEndpointSpec)[];
  /** The trusted CAs as PEM. Default: those of the service's `BackendTls`, or else the system's CAs. */
  readonly ca?: string | undefined;
}

interface Scheme {
  readonly protocol: Protocol;
  readonly isTls: boolean;
  readonly defaultPort?: number;
}

const SCHEMES: ReadonlyMap<string, Scheme> = new Map([
  ["http", { protocol: "http1", isTls: false, defaultPort: 80 }],
  ["https", { protocol: "http1", isTls: true, defaultPort: 443 }],
  ["grpc", { protocol: "grpc", isTls: false, defaultPort: 80 }],
  ["grpcs", { protocol: "grpc", isTls: true, defaultPort: 443 }],
  ["tcp", { protocol: "tcp", isTls: false }],
  ["tls", { protocol: "tcp", isTls: true }],
]);

export interface ExternalUrl extends Scheme {
  readonly id: InstanceId;
  readonly address: Address;
  readonly port: number;
  /** The host as in a URL, without a final dot. */
  readonly name: string;
}

const URL_PARTS = /^([a-z][a-z0-9+]*):\/\/(\[[^\]]*\]|[^:/?#]*)(?::([^/?#]*))?(.*)$/is;
const HOST_NAME = /^(?=[a-z\d].{0,253}$)[\w-]{1,63}(\.[\w-]{1,63})*\.?$/;
const IP_ADDRESS = /^(\[.*|[\d.]+)$/;

/** @returns the mistake, which never quotes the URL, because a URL may contain a password */
export function parseExternalUrl(url: string): ExternalUrl | string {
  const [, schemeName = "", typedHost = "", typedPort, rest = ""] = URL_PARTS.exec(url) ?? [];
  const scheme = SCHEMES.get(schemeName.toLowerCase());
  if (scheme === undefined)
    return "must start with https://, http://, grpcs://, grpc://, tcp:// or tls://; use tcp:// for a database whose client handles TLS";
  if (url.includes("@")) return "must not contain credentials; the application sends them";
  if (rest !== "" && rest !== "/")
    return "must not contain a path or a query; a Route can add a path prefix";
  const host = canonicalHost(typedHost);
  if (host === undefined) return "has no valid host name or IP address; wildcards are unsupported";
  const port = Number(typedPort ?? scheme.defaultPort);
  if (!/^\d*$/.test(typedPort ?? "") || !(port >= 1 && port <= 65_535))
    return "needs a port from 1 to 65535";
  const name = host.replace(/\.$/, "");
  const kind = IP_ADDRESS.test(host) ? "ip" : "hostname";
  return {
    ...scheme,
    id: idOf(name, port),
    name,
    port,
    address: { kind, value: withoutBrackets(host) },
  };
}

/** Every runtime has this pure class, but the types of `core` cover only the language. */
declare const URL: { canParse(url: string): boolean; new (url: string): { hostname: string } };

function canonicalHost(typed: string): string | undefined {
  if (/[\s\\%]/.test(typed) || !URL.canParse(`http://${typed}`)) return undefined;
  const { hostname } = new URL(`http://${typed}`);
  if (hostname.startsWith("[")) return hostname;
  // The URL standard would silently turn a mistyped 10.0.7 into 10.0.0.7.
  if (IP_ADDRESS.test(hostname) && hostname !== typed) return undefined;
  return HOST_NAME.test(hostname) ? hostname : undefined;
}

/** Statistics accept only valid instance ids, which are shorter than the longest host names. */
function idOf(name: string, port: number): InstanceId {
  const host = name.startsWith("[") ? `ipv6-${withoutBrackets(name)}` : name;
  const short = host.length > 120 ? `${host.slice(0, 100)}-${hash64(host).toString(36)}` : host;
  return `${short}:${port}` as InstanceId;
}

export function expandEndpointSpec(one: string | ExternalEndpointSpec): ExternalEndpointSpec {
  return typeof one === "string" ? { url: one } : one;
}

/**
 * Derives the endpoints of an external service. Replicas never publish them, so a caller that does not know the kind
 * finds no endpoint, and cannot send plaintext to one.
 * @returns `undefined` if the service is not external; no endpoints if this release cannot read the resource
 */
export function externalEndpointsOf(
  resources: readonly DeliveredResource[] | undefined,
): Endpoint[] | undefined {
  const json = resources?.find(({ kind }) => kind === EXTERNAL_SERVICE_KIND)?.spec;
  if (json === undefined) return undefined;
  try {
    const { endpoints, ca, ...unknown }: ExternalServiceSpec = JSON.parse(json);
    // A field of a later release may be a TLS setting.
    if (Object.keys(unknown).length > 0) return [];
    const backend = backendTlsOf(resources);
    const tls = ca === undefined ? backend : ({ ...backend, kind: "backend", ca } as const);
    return endpoints.flatMap((one) => toEndpoint(expandEndpointSpec(one), tls) ?? []);
  } catch {
    return [];
  }
}

function toEndpoint(
  { url, weight = DEFAULT_WEIGHT, priority = 0, metadata = {}, ...unknown }: ExternalEndpointSpec,
  configured: BackendEndpointTls | undefined,
): Endpoint | undefined {
  const parsed = parseExternalUrl(url);
  if (typeof parsed === "string" || Object.keys(unknown).length > 0) return undefined;
  const { id, name, address, port, protocol, isTls, defaultPort } = parsed;
  const serverName = configured?.serverName ?? withoutBrackets(name);
  const tls =
    isTls || configured
      ? ({ kind: "backend", serverName, ca: configured?.ca } as const)
      : undefined;
  // An endpoint with other TLS settings counts as a new process, which inherits neither connections nor failures.
  const hash = hash64(JSON.stringify([address, port, protocol, tls]));
  return {
    id,
    registrationId: `external${hash.toString(36)}` as RegistrationId,
    address,
    ports: [{ name: protocol === "http1" ? "http" : protocol, port, protocol }],
    weight,
    priority,
    locality: NO_LOCALITY,
    // Maintenance does not cover external endpoints, so the weight 0 stands for it.
    ...(weight === 0 ? { state: "draining", isInMaintenance: true } : { state: "healthy" }),
    metadata: new Map(Object.entries(metadata)),
    hash,
    operatorRevision: 0,
    external: { tls, authority: port === defaultPort ? name : `${name}:${port}` },
  };
}
