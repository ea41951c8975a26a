import {
  DRAINING,
  endpointClass,
  ORDINARY,
  UNUSABLE,
} from "../../../../core/balancing/endpoint-class.ts";
import type { Share } from "../../../../core/discovery/split-shares.ts";
import type { Endpoint } from "../../../../core/model/endpoint.ts";
import { hash32 } from "../../../../core/model/hash.ts";
import type { Address, Locality } from "../../../../core/model/instance.ts";
import { speaksMeshTls } from "../../../../core/model/mesh-tls.ts";
import type { InstanceId, RegistrationId } from "../../../../core/model/names.ts";
import { choosePort, type Traffic } from "../../../../core/routing/port-choice.ts";

/** Endpoints that clients treat alike. */
export interface EndpointGroup {
  /** Without gaps: clients refuse a list with gaps. */
  readonly priority: number;
  /** Unique: some clients drop a priority whose localities occur in another one too. */
  readonly locality: Locality;
  /** At least 1: clients of gRPC skip a locality without a weight. */
  readonly weight: number;
  readonly members: readonly GroupMember[];
}

export interface GroupMember {
  readonly id: InstanceId;
  /** Never a host name: most clients refuse the whole list. */
  readonly address: Address;
  readonly port: number;
  /** At least 1. */
  readonly weight: number;
  /** It gets only the requests of sessions that it has already. */
  readonly isForSessions?: boolean;
  /** It takes mutual TLS. */
  readonly isMarked?: boolean;
}

export interface AssignmentRules {
  readonly traffic: Traffic;
  /** The port's name; `undefined` leaves it to the traffic. */
  readonly port: string | undefined;
  /**
   * Clients that know only round robin ignore the weights of endpoints, and honour those of localities: then endpoints
   * of one weight form a locality.
   */
  readonly weighsLocalities: boolean;
  /** Whether sessions stay at an endpoint that gets no new requests. Default: the client keeps no sessions. */
  readonly keepsSessions?: ((endpoint: Endpoint) => boolean) | undefined;
  /** Whether an endpoint has lost its part in the split to a rollout, and stays listed for its sessions. */
  readonly isReplaced?: (endpoint: Endpoint) => boolean;
  /** The parts that endpoints have in a split. Default: all take part, with their own weights. */
  readonly sharesOf?: (usable: readonly Endpoint[]) => ReadonlyMap<Endpoint, Share> | undefined;
  /** The address to connect to; `undefined` for one that this client cannot use, or that is not known yet. */
  addressOf(address: Address): Address | undefined;
}

/** Whether clients know two endpoints of one priority. gRPC's libraries fail calls rather than use an ejected one. */
export function hasSpare(endpoints: readonly Endpoint[]): boolean {
  const priorities = endpoints
    .filter((one) => endpointClass(one) === ORDINARY)
    .map(({ priority }) => priority);
  return new Set(priorities).size < priorities.length;
}

export interface Assignment {
  readonly groups: readonly EndpointGroup[];
  /** Nothing but draining endpoints is left, so clients go on calling them. */
  readonly keepsDraining: boolean;
  /** Processes that drain, and are listed for their sessions. */
  readonly sessionsAt: readonly RegistrationId[];
}

/**
 * The endpoints that clients should use, in the form that all of them accept: only those of the best class, because clients
 * of gRPC choose among all that they are given, and no address twice. Others are listed only for their sessions.
 */
export function assignmentOf(endpoints: readonly Endpoint[], rules: AssignmentRules): Assignment {
  const usable = usableOf(endpoints, rules);
  const best = usable.reduce((least, { rank }) => Math.min(least, rank), UNUSABLE);
  const seen = new Set<string>();
  const groups = new Map<string, EndpointGroup & { weight: number; members: GroupMember[] }>();
  const serving = usable.filter(({ rank }) => rank === best && rank < UNUSABLE);
  const staying = usable
    .filter(
      ({ endpoint, rank }) => rank > best && rank < UNUSABLE && rules.keepsSessions?.(endpoint),
    )
    .map((one) => ({ ...one, member: { ...one.member, isForSessions: true } }));
  // A doubled address counts where it serves first.
  for (const { endpoint, member, backend, priority } of [...serving.sort(byPriority), ...staying]) {
    const place = `${member.address.value}:${member.port}`;
    if (seen.has(place)) continue;
    seen.add(place);
    const locality = localityOf(endpoint, priority, backend, rules);
    const key = `${locality.region}/${locality.zone}/${locality.subZone}`;
    const group = groups.get(key) ?? {
      priority,
      locality,
      weight: rules.weighsLocalities ? 0 : 1,
      members: [],
    };
    group.members.push(member);
    // Those for sessions come last, and add no weight to a group that has one.
    if (member.isForSessions) group.weight ||= 1;
    else if (rules.weighsLocalities) group.weight += member.weight;
    groups.set(key, group);
  }
  const keepsDraining = best >= DRAINING && best < UNUSABLE;
  const sessionsAt = staying.flatMap(({ endpoint, rank }) =>
    rank >= DRAINING ? [endpoint.registrationId] : [],
  );
  return { groups: withoutGaps([...groups.values()]), keepsDraining, sessionsAt };
}

function usableOf(endpoints: readonly Endpoint[], rules: AssignmentRules) {
  const all = endpoints.flatMap((endpoint) => {
    const member = memberOf(endpoint, rules);
    const rank = endpointClass(endpoint);
    const { priority } = endpoint;
    return member === undefined ? [] : [{ endpoint, member, rank, priority, backend: "" }];
  });
  const shares = rules.sharesOf?.(all.map(({ endpoint }) => endpoint));
  if (shares === undefined) return all;
  return all.flatMap(({ endpoint, member, rank }) => {
    const share = shares.get(endpoint);
    if (share === undefined) {
      if (shares.size === 0 || !rules.isReplaced?.(endpoint)) return [];
      const weightless = endpointClass({ state: endpoint.state, weight: 0 });
      return [{ endpoint, member, rank: weightless, priority: 0, backend: "" }];
    }
    const { backend, priority, weight } = share;
    return [{ endpoint, member: { ...member, weight }, rank, priority, backend }];
  });
}

function byPriority(a: { priority: number }, b: { priority: number }): number {
  return a.priority - b.priority;
}

function memberOf(endpoint: Endpoint, rules: AssignmentRules): GroupMember | undefined {
  const port = choosePort(endpoint.ports, rules.traffic, rules.port);
  const address = rules.addressOf(endpoint.address);
  if (port === undefined || address === undefined) return undefined;
  const member = {
    id: endpoint.id,
    address,
    port: port.port,
    weight: Math.max(1, endpoint.weight),
  };
  return speaksMeshTls(endpoint) ? { ...member, isMarked: true } : member;
}

/** Named by the registered priority and not by its place, so that clients keep their connections when another one is empty. */
function localityOf(
  { locality, weight }: Endpoint,
  priority: number,
  backend: string,
  { weighsLocalities }: AssignmentRules,
): Locality {
  const parts = [
    locality.subZone,
    `priority-${priority}`,
    weighsLocalities ? `weight-${Math.max(1, weight)}` : "",
    // Some libraries put the name into JSON as it is.
    weighsLocalities && backend !== "" ? `backend-${hash32(backend).toString(36)}` : "",
  ];
  return { ...locality, subZone: parts.filter((part) => part !== "").join(" ") };
}

function withoutGaps(groups: readonly EndpointGroup[]): EndpointGroup[] {
  const used = [...new Set(groups.map(({ priority }) => priority))].sort((a, b) => a - b);
  return groups.map((group) => ({ ...group, priority: used.indexOf(group.priority) }));
}

/**
 * Stands for "no endpoint" where a client ignores an empty list: connections to this port of its own machine are refused
 * at once.
 */
export const NOWHERE: readonly EndpointGroup[] = [
  {
    priority: 0,
    locality: { region: "", zone: "", subZone: "none" },
    weight: 1,
    members: [
      { id: "none" as InstanceId, address: { kind: "ip", value: "127.0.0.1" }, port: 1, weight: 1 },
    ],
  },
];
