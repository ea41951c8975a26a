/** JetStream's meta group: the Raft group of all NATS servers, which places streams. The servers need `hasMonitor`. */

import { waitUntil } from "../../support/harness/wait-until.ts";
import type { NatsServerProcess } from "../../support/replication/nats-server.ts";

/** Allows for two elections of at most 9 s each. If a slow machine exceeds this, the extra restart is harmless. */
const JOIN_WITHIN_MS = 20_000;

/** About 4 % of NATS starts on a busy machine hit a Raft startup race. More failures in a row have another cause. */
const MAX_RESTARTS = 4;

/** The part of `/raftz` that is used here. Source: nats-server, `RaftzGroup` in server/monitor.go. */
interface MetaGroup {
  readonly id: string;
  readonly state: string;
  readonly committed: number;
  readonly peers: Readonly<Record<string, { readonly last_replicated_index?: number }>>;
}

async function metaGroupAt(server: NatsServerProcess): Promise<MetaGroup | undefined> {
  const page = await server.monitor<Record<string, Record<string, MetaGroup>>>("/raftz");
  return page["$SYS"]?.["_meta_"];
}

/**
 * The servers that have not confirmed the leader's log, or all servers if there is no leader. The flag `current`
 * in `/jsz` is not used, because it is true for a silent server until the first entry is applied.
 */
async function serversBehind(servers: readonly NatsServerProcess[]): Promise<NatsServerProcess[]> {
  const groups = await Promise.all(servers.map(metaGroupAt));
  const leader = groups.find((group) => group?.state === "LEADER");
  return servers.filter((_, index) => {
    const group = groups[index];
    if (leader === undefined || group === undefined) return true;
    const confirmed = leader.peers[group.id]?.last_replicated_index ?? 0;
    return group !== leader && confirmed < Math.max(leader.committed, 1);
  });
}

/** Waits until every server is healthy and current in the meta group. */
export async function waitForMetaGroup(
  servers: readonly NatsServerProcess[],
  timeoutMs: number,
): Promise<void> {
  await waitUntil(
    "every NATS server is current in the meta group",
    async () => {
      if ((await serversBehind(servers)).length > 0) return false;
      const health = await Promise.all(
        servers.map((server) => server.monitor<{ status: string }>("/healthz?js-meta-only=true")),
      );
      return health.every(({ status }) => status === "ok");
    },
    { timeoutMs },
  );
}

/**
 * Restarts the servers that do not join the meta group, as docs/reference/nats-versions.md tells operators to. Use it
 * only for NATS 2.10.23 to 2.10.29, where a start-up race makes a server drop every Raft message that it sends.
 */
export async function restartStuckServers(servers: readonly NatsServerProcess[]): Promise<void> {
  for (let restarts = 0; ; restarts++) {
    try {
      return await waitForMetaGroup(servers, JOIN_WITHIN_MS);
    } catch (error) {
      if (restarts === MAX_RESTARTS) throw error;
    }
    const mute = await serversBehind(servers);
    await Promise.all(mute.map((server) => server.kill()));
    await Promise.all(mute.map((server) => server.start()));
  }
}

/** Runs `body`. If it fails, the error also contains each server's health and its view of the meta group. */
export async function withNatsDiagnostics<T>(
  servers: readonly NatsServerProcess[],
  body: () => Promise<T>,
): Promise<T> {
  try {
    return await body();
  } catch (cause) {
    const pages = servers.flatMap((server, index) =>
      ["/healthz", "/jsz", "/raftz"].map(async (path) => {
        const page = await server.monitor(path).then(JSON.stringify, String);
        return `nats-${index + 1} ${path}: ${page}`;
      }),
    );
    throw new Error([String(cause), ...(await Promise.all(pages))].join("\n"), { cause });
  }
}
