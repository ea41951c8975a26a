/** Three replicas and one NATS server, each in its own process. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { Fixture } from "../test/support/harness/fixture.ts";
import { freeAddress } from "../test/support/harness/free-port.ts";
import { waitUntil } from "../test/support/harness/wait-until.ts";
import { NatsServerProcess } from "../test/support/replication/nats-server.ts";
import { pathOf, type Replica, type Server, SOURCE_MAIN, startReplica } from "./processes.ts";

const REPLICAS = ["a", "b", "c"];

/** Enough for a replica to load the largest fleet. */
const READY_TIMEOUT_MS = 240_000;

export interface Cluster {
  readonly nats: NatsServerProcess;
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
  const { preload, main = SOURCE_MAIN, settleAfter = "0s", flags = [] } = options;
  const weir = [process.execPath, ...(preload ? ["--import", pathOf(preload)] : []), main];
  const fixture = new Fixture();
  const folder = fixture.newFolder();
  const nats = await NatsServerProcess.start({ hasJetStream: true, hasMonitor: true });
  fixture.defer(() => nats.stop());
  const natsUrl = (await options.reach?.(nats.url)) ?? nats.url;
  const replicas: Replica[] = [];
  const start = async (index: number, address: string, adminAddress: string): Promise<void> => {
    const replicaId = REPLICAS[index] ?? "";
    const stateDir = options.hasState ? join(folder, replicaId) : "none";
    const place = { replicaId, address, advertise: address, adminAddress, stateDir };
    const settings = { ...place, nats: natsUrl, settleAfter, flags };
    const replica = await fixture.enter(() => startReplica(weir, settings, "healthz"));
    replicas[index] = replica;
    await options.onLoaded?.(replica);
    const isReady = async (): Promise<boolean> => (await fetch(`http://${adminAddress}/readyz`)).ok;
    await waitUntil("the replica is ready", isReady, { timeoutMs: READY_TIMEOUT_MS });
  };
  const wipe = async (index: number): Promise<void> => {
    const { address, admin, stop } = replicas[index] as Replica;
    await stop();
    rmSync(join(folder, REPLICAS[index] ?? ""), { recursive: true });
    await start(index, address, admin);
  };
  const stop = (): Promise<void> => fixture.close();
  try {
    for (const index of REPLICAS.keys())
      await start(index, await freeAddress(), await freeAddress());
    return { nats, replicas: replicas as [Replica, Replica, Replica], wipe, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
