/** Three replicas and one NATS server, each in its own process. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serverArguments } from "../test/e2e/harness/server.ts";
import { freePort } from "../test/support/harness/free-port.ts";
import { waitUntil } from "../test/support/harness/wait-until.ts";
import { NatsServerProcess } from "../test/support/replication/nats-server.ts";
import { pathOf, type Server, startProgram } from "./processes.ts";

const REPLICAS = ["a", "b", "c"];

/** Enough for a replica to load the largest fleet. */
const READY_TIMEOUT_MS = 240_000;

interface Place {
  readonly replicaId: string;
  readonly address: string;
  /** `HOST:PORT` of its HTTP port. */
  readonly admin: string;
}

export interface Replica extends Server, Place {}

export interface Cluster {
  readonly nats: NatsServerProcess;
  /** Address of the NATS server's monitoring. */
  readonly natsMonitor: string;
  readonly replicas: readonly [Replica, Replica, Replica];
  /** Stops a replica, and starts it again with an empty state directory. */
  wipe(index: number): Promise<void>;
  stop(): Promise<void>;
}

export interface ClusterOptions {
  /** A file in this folder that each replica preloads. */
  readonly preload?: string;
  /** The script of another build's command. */
  readonly main?: string | undefined;
  /** Default: the replicas have no state directories. */
  readonly hasState?: boolean;
  /** Default: the replicas are settled at once. */
  readonly settleAfter?: string;
  readonly flags?: readonly string[];
  /** Returns the URL at which the replicas reach NATS. Default: that of the server itself. */
  readonly reach?: (natsUrl: string) => Promise<string>;
  /** Called when a replica responds, before it is ready. */
  readonly onLoaded?: (replica: Server) => Promise<unknown>;
}

/** Starts NATS with JetStream, and the replicas. */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const natsMonitor = `127.0.0.1:${await freePort()}`;
  const nats = await NatsServerProcess.start({
    hasJetStream: true,
    config: `http: "${natsMonitor}"`,
  });
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-cluster-"));
  const natsUrl = (await options.reach?.(nats.url)) ?? nats.url;
  const replicas: Replica[] = [];
  const start = async (index: number, { replicaId, address, admin }: Place): Promise<void> => {
    const place = { replicaId, address, admin };
    const replica = await startReplica(place, natsUrl, join(folder, replicaId), options);
    replicas[index] = replica;
    await options.onLoaded?.(replica);
    const isReady = async (): Promise<boolean> => (await fetch(`http://${admin}/readyz`)).ok;
    await waitUntil("the replica is ready", isReady, { timeoutMs: READY_TIMEOUT_MS });
  };
  const wipe = async (index: number): Promise<void> => {
    const replica = replicas[index] as Replica;
    await replica.stop();
    rmSync(join(folder, replica.replicaId), { recursive: true });
    await start(index, replica);
  };
  const stop = async (): Promise<void> => {
    await Promise.all(replicas.map((replica) => replica.stop()));
    await nats.stop();
    rmSync(folder, { recursive: true, force: true });
  };
  try {
    for (const [index, replicaId] of REPLICAS.entries()) {
      const [address, admin] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
      await start(index, { replicaId, address, admin });
    }
    return { nats, natsMonitor, replicas: replicas as [Replica, Replica, Replica], wipe, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function startReplica(
  place: Place,
  natsUrl: string,
  stateDir: string,
  options: ClusterOptions,
): Promise<Replica> {
  const { replicaId, address, admin } = place;
  const { preload, main = pathOf("../src/apps/cli/main.ts"), settleAfter = "0s" } = options;
  const args = serverArguments({
    address,
    advertise: address,
    adminAddress: admin,
    replicaId,
    nats: natsUrl,
    settleAfter,
    flags: [...(options.flags ?? [])],
    stateDir: options.hasState ? stateDir : "none",
  });
  const preloading = preload === undefined ? [] : ["--import", pathOf(preload)];
  const command = [process.execPath, ...preloading, main, ...args];
  const isUp = async (): Promise<boolean> => (await fetch(`http://${admin}/healthz`)).ok;
  return { ...(await startProgram(`replica ${replicaId}`, command, address, isUp)), ...place };
}
