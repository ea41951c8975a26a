import { portOf } from "../model/host-port.ts";
import { isName } from "../model/names.ts";
import { MatchIndex } from "./match-index.ts";
import { rewrittenPath } from "./message-changes.ts";
import type { Destination } from "./port-choice.ts";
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

/** Routes requests whose path starts with a prefix to a service. */
export interface PathRoute {
  /** Starts with a slash; matches whole segments: `/orders` takes `/orders/7`, not `/orders7`. */
  readonly pathPrefix: string;
  readonly namespace: string;
  readonly service: string;
  /** Removes the prefix before the request is forwarded. */
  readonly stripPrefix: boolean;
}

/** The service of a request, and the path to forward. */
export interface RouteMatch {
  readonly namespace: string;
  readonly service: string;
  /** The path that the service sees, including the query. */
  readonly path: string;
  /** The prefix that was removed; `""` when none was. */
  readonly strippedPrefix: string;
  /** See `RoutedTarget`. */
  readonly isPublic?: boolean;
  /** The name of the instances' port, unless a rule names one. Default: as in the caller's settings. */
  readonly port?: string | undefined;
  /** For a declared upstream or a real host name, whose port number has a meaning. */
  readonly destination?: Destination | undefined;
  /** The program called a name that also works without the mesh, and that no setting lists. */
  readonly isUndeclared?: boolean;
}

type CalledService = NamedService & Pick<RouteMatch, "destination">;

/** The agent's routes, prepared for matching. */
export interface RouteTable {
  /** Used for hosts without a namespace, such as `orders.weir`. */
  readonly namespace: string;
  readonly paths: MatchIndex<PathRoute>;
  /** Names under which the path routes answer, besides addresses, `localhost` and names of the mesh. */
  readonly names: ReadonlySet<string>;
  /** By `host:port` in lower case. */
  readonly upstreams: ReadonlyMap<string, CalledService>;
  /** Recently matched hosts and their services: a cache. */
  readonly hosts: Map<string, CalledService>;
}

/** Bounds the cache of hosts, because clients choose the keys. */
const MAX_HOSTS = 1_000;

/** The top-level name of all services. */
export const MESH_DOMAIN = "weir";

const SUFFIX = `.${MESH_DOMAIN}`;

/** Stands for every name in `RouteTable.names`. */
export const ANY_HOST = "*";

/**
 * @param namespace the agent's own, for hosts without one.
 * @param names in any case, without ports; `*` for all.
 */
export function routeTable(
  namespace: string,
  routes: readonly PathRoute[],
  names: readonly string[] = [],
  declared: readonly Upstream[] = [],
): RouteTable {
  const paths = new MatchIndex(routes.map((route) => prefixMatch(route, route.pathPrefix)));
  const known = new Set(names.map((name) => name.toLowerCase()));
  const upstreams = new Map(
    declared.flatMap((one) =>
      authoritiesOf(one).map((key) => [key, { ...one, destination: destinationOf(one) }] as const),
    ),
  );
  return { namespace, paths, names: known, upstreams, hosts: new Map() };
}

/**
 * @param host a Host header's value: any case, with an optional port and trailing dot.
 * @param path origin-form, with its query.
 * @returns `undefined` when no route takes the request.
 */
export function matchRoute(table: RouteTable, host: string, path: string): RouteMatch | undefined {
  const named = matchHost(table, host, path);
  if (named !== undefined) return named;
  const routed = matchPath(table, path);
  return routed !== undefined && isOwnHost(table, host) ? routed : undefined;
}

/**
 * For a request on a connection that was opened for one host: a tunnel, or the port of an upstream. That host decides, since
 * a program may pass on the Host of its own client. Only a tunnel to a name of the mesh takes requests for other services.
 * @returns `undefined` for a foreign name at a local port, which a web page could have pointed there
 */
export function matchVia(
  table: RouteTable,
  via: string,
  host: string,
  path: string,
): RouteMatch | undefined {
  const name = hostName(via);
  if (name.endsWith(SUFFIX)) return matchRoute(table, host, path) ?? matchHost(table, via, path);
  const isLocalPort = name.startsWith("127.") || name.startsWith("[");
  if (isLocalPort && !isOwnHost(table, host) && matchHost(table, host) === undefined)
    return undefined;
  return matchHost(table, via, path) ?? matchName(table, via, path);
}

/** Matches a name that is no declared upstream, once it is known to mean a service of the mesh. */
export function matchName(table: RouteTable, host: string, path = ""): RouteMatch | undefined {
  const named = serviceOfName(hostName(host), table.namespace);
  const destination = { calledPort: portOf(host) ?? 80 };
  return named && { ...named, path, strippedPrefix: "", isUndeclared: true, destination };
}

/** Whether a route by path would take the request, if its host were a name of this agent. */
export function isRefusedHost(table: RouteTable, host: string, path: string): boolean {
  return !isOwnHost(table, host) && matchPath(table, path) !== undefined;
}

/**
 * Whether a host can only mean this agent. A web page can point its own domain at this machine (DNS rebinding), and its
 * scripts may then read what that domain answers. No page can own an address, `localhost` or a name of the mesh.
 */
function isOwnHost({ names }: RouteTable, host: string): boolean {
  // Browsers always send a host.
  if (host === "" || host.startsWith("[") || names.has(ANY_HOST)) return true;
  const name = hostName(host);
  return /^[\d.]+$/.test(name) || name === "localhost" || name.endsWith(SUFFIX) || names.has(name);
}

/** Matches by host alone, as connections without a path need. @returns `undefined` when the host names no service. */
export function matchHost(table: RouteTable, host: string, path = ""): RouteMatch | undefined {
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
  return isName(service) && isName(namespace) ? { namespace, service } : undefined;
}

/** These routes match by path alone. */
const ANY_REQUEST: RouteRequest = { method: "", host: "", header: () => "" };
const NO_CALLER = (): string => "";

function matchPath(table: RouteTable, path: string): RouteMatch | undefined {
  const match = table.paths.find(ANY_REQUEST, path, NO_CALLER);
  if (match === undefined) return undefined;
  const { namespace, service, stripPrefix } = match.target;
  if (!stripPrefix) return { namespace, service, path, strippedPrefix: "" };
  const rest = rewrittenPath(path, match.path, { prefix: "/" });
  return { namespace, service, path: rest, strippedPrefix: match.path };
}
