import { hash32 } from "../model/hash.ts";
import { joinHostPort, parseHostPort } from "../model/host-port.ts";
import { isLoopback } from "../model/loopback.ts";
import { isInstanceId, isName } from "../model/names.ts";
import type { Destination } from "./port-choice.ts";

export interface NamedService {
  readonly namespace: string;
  readonly service: string;
}

/** An address that a program calls, and the service of the mesh that it stands for. */
export interface Upstream extends NamedService {
  /** A name in lower case, or the IP address of a local port. */
  readonly host: string;
  readonly port: number;
  /** All names by which the program may call it, the full one first; none for a local port. */
  readonly names: readonly string[];
  /** The name of the instances' port. Default: the port with the called number, or else the one that fits the protocol. */
  readonly targetPort?: string;
  /** The id of the only instance that the address stands for. */
  readonly instance?: string;
  /** The service is known to use TCP, even before an instance has registered. */
  readonly isTcp?: true;
}

const CLUSTER_NAME = /^([^.]+)(?:\.([^.]+)(?:\.svc(?:\.cluster\.local)?)?)?$/;

/** An instance id may contain `:` and `@`, so it comes last. */
const SELECTION = /^([^:@=]*)(?::([^@=]*))?(?:@([^=]*))?=(.*)$/;

const IP_ADDRESS = /^[\d.]+$|:/;

const FORMS = "write NAME:PORT like orders:8080, or SERVICE=HOST:PORT like orders=127.0.0.1:9000";

/** `orders`, `orders.shop`, `orders.shop.svc` or `orders.shop.svc.cluster.local`. @param own namespace of a bare name */
export function serviceOfName(name: string, own: string): NamedService | undefined {
  const [, service = "", namespace = own] = CLUSTER_NAME.exec(name) ?? [];
  return isName(service) && isName(namespace) ? { namespace, service } : undefined;
}

/** Reads `NAME:PORT` or `SERVICE[:PORT_NAME][@INSTANCE]=HOST:PORT`, each with an optional `/tcp`. @returns the upstream, or what is wrong */
function readUpstream(text: string, own: string): Upstream | string {
  const bare = text.replace(/\/tcp$/, "");
  const [, service, targetPort, instance, address] = SELECTION.exec(bare) ?? [];
  if (targetPort !== undefined && (!isName(targetPort) || /^\d+$/.test(targetPort)))
    return `${text} needs the name of a port after the service, like rabbitmq:management=127.0.0.1:15672`;
  if (instance !== undefined && !isInstanceId(instance))
    return `${text} needs an instance id after the @, like redis@redis-1=redis-1:6379`;
  const read = readAddress(service === undefined ? bare : `${service}=${address}`, own);
  if (typeof read === "string") return read;
  return {
    ...read,
    ...(targetPort && { targetPort }),
    ...(instance && { instance }),
    ...(bare !== text && { isTcp: true }),
  };
}

function readAddress(text: string, own: string): Upstream | string {
  const equals = text.indexOf("=");
  const at = parseHostPort(text.slice(equals + 1).toLowerCase());
  if (at === undefined || at.port === 0) return `${text} is no upstream; ${FORMS}`;
  const { port } = at;
  const host = at.host === "localhost" ? "127.0.0.1" : at.host.replace(/\.$/, "");
  const isIp = IP_ADDRESS.test(host);
  if (equals === -1) {
    const bare = host.replace(/\.weir$/, "");
    const named = isIp ? undefined : serviceOfName(bare, own);
    if (named === undefined) return `${host} is not the name of a service; write SERVICE=${text}`;
    return { ...named, host, port, names: bare === host ? clusterNames(named, own) : [host] };
  }
  const given = text.slice(0, equals);
  const named = serviceOfName(given.split("/").reverse().join("."), own);
  if (named === undefined) return `${given} is not a service name; ${FORMS}`;
  if (isIp && !isLoopback(joinHostPort(host, port)))
    return `${host} is no loopback address; a port for other machines is an entry of tcp`;
  return { ...named, host, port, names: isIp ? [] : [host] };
}

function clusterNames({ namespace, service }: NamedService, own: string): string[] {
  const name = `${service}.${namespace}`;
  return [
    `${name}.svc.cluster.local`,
    `${name}.svc`,
    name,
    ...(namespace === own ? [service] : []),
  ];
}

/** The port and instance that an upstream selects. */
export function destinationOf({ port, targetPort, instance }: Upstream): Destination {
  return { calledPort: port, targetPort, instance };
}

/** Every `host:port` by which a client of a proxy may ask for it. */
export function authoritiesOf({ host, port, names }: Upstream): string[] {
  const hosts = names.length === 0 ? [host] : [...names, ...names.map(proxyOnlyAddress)];
  return hosts.map((one) => joinHostPort(one, port));
}

/** An address in 127.128.0.0/9 that depends on the seed alone, so that it never comes to mean another service. */
export function loopbackAddress(seed: string): string {
  return `127.${lowBytes(seed)}`;
}

/**
 * For a name that has no listener. Systems refuse TCP to a multicast address at once, so a client that ignores the proxy
 * fails instead of going around the mesh, and one that resolves the name first can still ask the proxy for it.
 */
export function proxyOnlyAddress(name: string): string {
  return `239.${lowBytes(name)}`;
}

/** Whether an address may be one of those two kinds. */
export function isUpstreamAddress(ip: string): boolean {
  return /^(127|239)\.(12[89]|1[3-9]\d|2\d\d)\./.test(ip);
}

function lowBytes(seed: string): string {
  const hash = hash32(seed);
  return [128 + (hash & 127), (hash >>> 7) & 255, 1 + ((hash >>> 15) % 254)].join(".");
}

/** Reads a list, in which no address may stand for two services. @returns also what is wrong, by the entry's index */
export function readUpstreams(texts: readonly string[], own: string) {
  const upstreams: Upstream[] = [];
  const problems = new Map<number, string>();
  for (const [i, text] of texts.entries()) {
    const read = readUpstream(text, own);
    if (typeof read === "string") problems.set(i, read);
    else if (upstreams.some((other) => clashes(read, other)))
      problems.set(
        i,
        `${text} names a host or a port that an earlier upstream has; declare each once, and in one way`,
      );
    else upstreams.push(read);
  }
  return { upstreams, problems };
}

function clashes(one: Upstream, other: Upstream): boolean {
  const sharesName =
    one.host === other.host || one.names.some((name) => other.names.includes(name));
  return sharesName && (one.port === other.port || one.names[0] !== other.names[0]);
}
