import type { HaproxyServer, PresentServer } from "./server.ts";

/**
 * - `add`: a new server, which is in maintenance first.
 * - `move`, `weigh`: gives it another address or weight.
 * - `ready`, `drain`, `maint`: sets its state.
 * - `delete`: HAProxy refuses it while the server has requests.
 */
export interface ServerChange {
  readonly action: "add" | "move" | "weigh" | "ready" | "drain" | "maint" | "delete";
  readonly server: HaproxyServer;
}

/** Sticky clients stay at a draining server, so that it may never be idle. After this time they move to others. */
const LONGEST_DRAIN_S = 10;

/**
 * What leads from the servers of a backend to those that it should have, in order. Servers come before others leave, and none
 * leaves until one of those that should be there takes requests. Leaving takes several plans: a server drains, and is deleted
 * when a later look finds it idle.
 */
export function planChanges(
  wanted: readonly HaproxyServer[],
  present: readonly PresentServer[],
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

function arrival(server: HaproxyServer, present: PresentServer | undefined): ServerChange[] {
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

function departure(server: PresentServer): ServerChange[] {
  const { state, requests, sinceSeconds } = server;
  if (state === "ready") return [{ action: "drain", server }];
  const changes: ServerChange[] = [];
  if (state === "drain" && (requests === 0 || sinceSeconds >= LONGEST_DRAIN_S))
    changes.push({ action: "maint", server });
  if (requests === 0) changes.push({ action: "delete", server });
  return changes;
}
