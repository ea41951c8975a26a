import { hostname } from "node:os";
import { readJoinToken } from "../../../core/identity/token-text.ts";
import { hostOf } from "../../../core/model/host-port.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { redeem } from "../../../io/member/enrol.ts";
import { systemClock as clock } from "../../../io/system-clock.ts";
import type { Bus } from "../../../ports/bus.ts";
import type { Log } from "../../../ports/log.ts";
import type { ServerConfig } from "../config.ts";
import { AuthenticatedBus } from "./io/authenticated-bus.ts";
import { ClusterCa } from "./io/cluster-ca.ts";
import {
  newReplicaKey,
  type ReplicaFiles,
  readReplicaFiles,
  saveAuthority,
  verified,
} from "./io/signed-authority.ts";

/** Replicas that start together wait for the first one, and for NATS. */
const JOIN_PATIENCE_MS = 60_000;

/** One line for each kind of refused message in this time: any client of the bus can publish any number of them. */
const REFUSAL_LOG_MS = 60_000;

/** The CA of a replica, after a join if that is needed. @returns `undefined` for one that has none. @throws MeshError */
export async function openClusterCa(
  config: ServerConfig,
  log: Log,
): Promise<ClusterCa | undefined> {
  const { stateDir, replicaId, insecure, tls } = config;
  if (stateDir === undefined) return undefined;
  const files = readReplicaFiles(stateDir) ?? (await joinCluster(stateDir, config, log));
  if (files === undefined) return undefined;
  let saving = Promise.resolve();
  const ca = new ClusterCa({
    ...{ files, clock, log, replicaId, hosts: hostsOf(config) },
    allowsStrangers: insecure || tls.cert !== undefined,
    save(state) {
      saving = saving.catch(() => undefined).then(() => saveAuthority(stateDir, state));
      return saving;
    },
  });
  await ca.prepare().catch((error: unknown) => {
    ca.stop();
    throw error;
  });
  return ca;
}

async function joinCluster(
  stateDir: string,
  { join, replicaId }: ServerConfig,
  log: Log,
): Promise<ReplicaFiles | undefined> {
  if (join === undefined) return undefined;
  const token = readJoinToken(join);
  const key = await newReplicaKey(stateDir);
  const enrolling = { addresses: token.addresses, clock, log, patienceMs: JOIN_PATIENCE_MS };
  const { authority } = await redeem(token, { key, replicaId }, enrolling);
  const state = verified(authority, token.pin);
  if (state === undefined)
    throw new MeshError("PROTOCOL_VIOLATION", "the CA that the replica sent is not the pinned one");
  await saveAuthority(stateDir, state);
  return { key, state };
}

function hostsOf({ listen, admin, advertise = listen, registryHosts }: ServerConfig): string[] {
  const hosts = [hostname(), ...[listen, admin, advertise].map(hostOf), ...registryHosts];
  const usable = hosts.filter(
    (host) => /^[\w.:-]+$/.test(host) && !["0.0.0.0", "::"].includes(host),
  );
  return ["localhost", "127.0.0.1", "::1", ...usable];
}

export function authenticated(bus: Bus, ca: ClusterCa | undefined, log: Log): Bus {
  if (ca === undefined) return bus;
  const saidAtMs = new Map<string, number>();
  const refused = (subject: string, why: string): void => {
    if (clock.nowMs() < (saidAtMs.get(why) ?? -REFUSAL_LOG_MS) + REFUSAL_LOG_MS) return;
    saidAtMs.set(why, clock.nowMs());
    log.warn({ subject }, `a message on the bus was refused: ${why}`);
  };
  return new AuthenticatedBus(bus, { keys: ca.busKeys, clock, refused });
}
