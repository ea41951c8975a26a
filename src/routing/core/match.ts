import { portOf } from "../../shared/core/host-port.ts";
import { isName } from "../../shared/core/names.ts";
import { SEVERAL_NAMESPACES } from "../../shared/core/own-namespace.ts";
import { MatchIndex } from "./match-index.ts";
import { rewrittenPath } from "./message-changes.ts";
import type { CallDestination } from "./port-choice.ts";
import { hostName, prefixMatch, type RouteRequest } from "./request-match.ts";
import {
  authoritiesOf,
  destinationOf,
  type NamedService,
  serviceOfName,
  type Upstream,
} from "./upstream.ts";

/**
 * Maps a request's host and path to a service. A host name under `.weir` and a declared upstream name their
 * service directly; every other request is routed by path prefix.
 */

export interface PathRoute {
  /** Starts with a slash, and matches whole segments: `/orders` matches `/orders/7`, but not `/orders7`. */
  readonly pathPrefix: string;
  readonly namespace: string;
  readonly service: string;
  /** Removes the prefix before the request is forwarded. */
  readonly stripPrefix: boolean;
}

export interface ServiceMatch {
  readonly namespace: string;
  readonly service: string;
  /** The path that the service sees, including the query. */
  readonly path: string;
  /** The prefix that was removed; `""` when none was. */
  readonly strippedPrefix: string;
  /** Whether the request arrived through a public gateway. See `RoutedTarget`. */
  readonly isPublic?: boolean;
  /** The name of the instances' port, unless a rule names one. Default: as in the caller's settings. */
  readonly port?: string | undefined;
  /** The called port. Set for a declared upstream or a real host name, where the port number is significant. */
  readonly destination?: CallDestination | undefined;
  /** The application called a host name that also resolves without the mesh and is not declared in any setting. */
  readonly isUndeclared?: boolean;
}

type CalledService = NamedService & Pick<ServiceMatch, "destination">;

export interface RouteTable {
  /** Used for hosts without a namespace, such as `orders.weir`. */
  readonly namespace: string;
  readonly paths: MatchIndex<PathRoute>;
  /** The host names that path routes accept, besides IP addresses, `localhost` and mesh names. */
  readonly names: ReadonlySet<string>;
  /** The declared upstreams, keyed by `host:port` in lower case. */
  readonly upstreams: ReadonlyMap<string, CalledService>;
  /** Whether the mesh name and port of a connection select the destination, regardless of the Host header. */
  readonly routesByConnection: boolean;
  /** Recently matched hosts and their services: a cache. */
  readonly hosts: Map<string, CalledService>;
}

/** Bounds the cache of hosts, because clients choose the keys. */
const MAX_HOSTS = 1_000;

export const MESH_DOMAIN = "weir";

const SUFFIX = `.${MESH_DOMAIN}`;

export const ANY_HOST = "*";

/**
 * @param namespace the agent's namespace, used for hosts that name none
 * @param names the host names that path routes accept, in any case and without ports; `*` for all
 */
export function routeTable(
  namespace: string,
  routes: readonly PathRoute[],
  names: readonly string[] = [],
  declared: readonly Upstream[] = [],
  routesByConnection = false,
): RouteTable {
  const paths = new MatchIndex(routes.map((route) => prefixMatch(route, route.pathPrefix)));
  const known = new Set(names.map((name) => name.toLowerCase()));
  const upstreams = new Map(
    declared.flatMap((one) =>
      authoritiesOf(one).map((key) => [key, { ...one, destination: destinationOf(one) }] as const),
    ),
  );
  return { namespace, paths, names: known, upstreams, routesByConnection, hosts: new Map() };
}

/**
 * @param host a Host header's value: any case, with an optional port and trailing dot
 * @param path origin-form, with its query
 * @returns `undefined` if no route matches
 */
export function matchRoute(
  table: RouteTable,
  host: string,
  path: string,
): ServiceMatch | undefined {
  const named = matchHost(table, host, path);
  if (named !== undefined) return named;
  const routed = matchPath(table, path);
  return routed !== undefined && isOwnHost(table, host) ? routed : undefined;
}

/** Maps host names to services where that depends on the resolver's settings. */
interface ServiceNaming {
  serviceOf(name: string): NamedService | undefined;
}

/**
 * Routes a request on a connection that was opened for the host `via`: a tunnel or an upstream's port. `via` wins over
 * the Host header, which an application may have copied from its own client. Only a tunnel to a mesh name can reach
 * other services.
 * @returns `undefined` for an unknown host name at a local port, which could be DNS rebinding
 */
export function matchViaConnection(
  table: RouteTable,
  via: string,
  host: string,
  path: string,
  naming?: ServiceNaming,
): ServiceMatch | undefined {
  const name = hostName(via);
  if (name.endsWith(SUFFIX)) return matchRoute(table, host, path) ?? matchHost(table, via, path);
  const isLocalPort = name.startsWith("127.") || name.startsWith("[");
  if (isLocalPort && !isOwnHost(table, host) && matchHost(table, host) === undefined)
    return undefined;
  return matchHost(table, via, path) ?? matchUndeclaredHost(table, via, path, naming);
}

/** Matches a host name that is not a declared upstream, but is known to refer to a mesh service. */
export function matchUndeclaredHost(
  table: RouteTable,
  host: string,
  path: string,
  naming?: ServiceNaming,
): ServiceMatch | undefined {
  const name = hostName(host);
  const named = naming ? naming.serviceOf(name) : serviceOfName(name, table.namespace);
  const destination = { calledPort: portOf(host) ?? 80 };
  return named && { ...named, path, strippedPrefix: "", isUndeclared: true, destination };
}

/** Whether a path route matches the request, but its host is not one of this agent's names. */
export function isRefusedHost(table: RouteTable, host: string, path: string): boolean {
  return !isOwnHost(table, host) && matchPath(table, path) !== undefined;
}

/**
 * Whether a host can only refer to this agent. With DNS rebinding, a web page can point its own domain at this machine
 * and read the responses. No page can control an IP address, `localhost` or a mesh name.
 */
function isOwnHost({ names }: RouteTable, host: string): boolean {
  // An empty host is safe, because browsers always send a host.
  if (host === "" || host.startsWith("[") || names.has(ANY_HOST)) return true;
  const name = hostName(host);
  return /^[\d.]+$/.test(name) || name === "localhost" || name.endsWith(SUFFIX) || names.has(name);
}

/** Matches by host alone, for connections that have no path. @returns `undefined` if the host names no service */
export function matchHost(table: RouteTable, host: string, path = ""): ServiceMatch | undefined {
  const named = table.hosts.get(host) ?? nameService(table, host);
  if (named === undefined) return undefined;
  const { namespace, service, destination } = named;
  return { namespace, service, path, strippedPrefix: "", destination };
}

function nameService(table: RouteTable, host: string): CalledService | undefined {
  const named = serviceOf(table, host);
  if (named === undefined) return undefined;
  if (table.hosts.size >= MAX_HOSTS) table.hosts.clear();
  table.hosts.set(host, named);
  return named;
}

function serviceOf(table: RouteTable, host: string): CalledService | undefined {
  const name = hostName(host);
  const called = table.routesByConnection ? meshServiceOf(name, table.namespace) : undefined;
  if (called !== undefined) return { ...called, destination: { calledPort: portOf(host) } };
  return (
    table.upstreams.get(`${name}:${portOf(host) ?? 80}`) ?? meshServiceOf(name, table.namespace)
  );
}

/** The service that `orders.weir` or `orders.shop.weir` names. @param name in lower case, without a port */
export function meshServiceOf(name: string, ownNamespace: string): NamedService | undefined {
  if (!name.endsWith(SUFFIX)) return undefined;
  const labels = name.slice(0, -SUFFIX.length);
  const dot = labels.indexOf(".");
  const service = dot === -1 ? labels : labels.slice(0, dot);
  const namespace = dot === -1 ? ownNamespace : labels.slice(dot + 1);
  // Clients choose this text: validate it before it becomes a key, a metric label or a subscription.
  // An ambiguous name still matches, because it must fail instead of reaching a path route or an outside host.
  const isValid = isName(namespace) || (dot === -1 && namespace === SEVERAL_NAMESPACES);
  return isName(service) && isValid ? { namespace, service } : undefined;
}

/** A placeholder request, because path routes match by path alone. */
const ANY_REQUEST: RouteRequest = { method: "", host: "", header: () => "" };
const NO_CALLER = (): string => "";

function matchPath(table: RouteTable, path: string): ServiceMatch | undefined {
  const match = table.paths.find(ANY_REQUEST, path, NO_CALLER);
  if (match === undefined) return undefined;
  const { namespace, service, stripPrefix } = match.target;
  if (!stripPrefix) return { namespace, service, path, strippedPrefix: "" };
  const rest = rewrittenPath(path, match.path, { prefix: "/" });
  return { namespace, service, path: rest, strippedPrefix: match.path };
}
