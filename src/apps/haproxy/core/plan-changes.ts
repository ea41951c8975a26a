import type { HaproxyServer, ObservedServer } from "./server.ts";

/**
 * - `add`: creates a server, which starts in maintenance.
 * - `move`, `weigh`: changes the server's address or weight.
 * - `ready`, `drain`, `maint`: sets the server's state.
 * - `delete`: removes the server. HAProxy rejects this action while the server has requests.
 */
export interface ServerChange {
  readonly action: "add" | "move" | "weigh" | "ready" | "drain" | "maint" | "delete";
  readonly server: HaproxyServer;
}

/** The time after which a draining server enters maintenance. Sticky clients could otherwise keep it busy forever. */
const LONGEST_DRAIN_S = 10;

/**
 * Returns the ordered changes that turn the present servers into the wanted servers. Additions come first, and no
 * server is removed until a wanted server is serving. Removal spans several plans: a server is drained, then deleted
 * once a later poll finds it idle.
 */
export function planChanges(
  wanted: readonly HaproxyServer[],
  present: readonly ObservedServer[],
): ServerChange[] {
  const byName = new Map(present.map((server) => [server.name, server]));
  const changes = wanted.flatMap((server) => arrival(server, byName.get(server.name)));
  const isServing = ({ name }: HaproxyServer): boolean => {
    const server = byName.get(name);
    return server?.state === "ready" && server.isUp;
  };
  if (wanted.length > 0 && !wanted.some(isServing)) return changes;
  const names = new Set(wanted.map(({ name }) => name));
  const leaving = present.filter(({ name }) => !names.has(name));
  return [...changes, ...leaving.flatMap(departure)];
}

function arrival(server: HaproxyServer, present: ObservedServer | undefined): ServerChange[] {
  const { address, port, weight } = server;
  const changes: ServerChange[] = [];
  if (present === undefined) {
    if (address === undefined) return [];
    return [
      { action: "add", server },
      { action: "ready", server },
    ];
  }
  const isMoved = address !== undefined && (address !== present.address || port !== present.port);
  if (isMoved) changes.push({ action: "move", server });
  if (weight !== present.weight) changes.push({ action: "weigh", server });
  if (present.state !== "ready") changes.push({ action: "ready", server });
  return changes;
}

function departure(server: ObservedServer): ServerChange[] {
  const { state, requests, sinceSeconds } = server;
  if (state === "ready") return [{ action: "drain", server }];
  const changes: ServerChange[] = [];
  if (state === "drain" && (requests === 0 || sinceSeconds >= LONGEST_DRAIN_S))
    changes.push({ action: "maint", server });
  if (requests === 0) changes.push({ action: "delete", server });
  return changes;
}
