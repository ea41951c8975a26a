import type { Cluster } from "node:cluster";
import { hostname, tmpdir } from "node:os";
import type { WorkerHost } from "../../workers/worker-host.ts";
import { openGroupFile } from "./group-file.ts";
import { watchKeptConnections } from "./kept-connections.ts";

/** @returns `undefined` unless this process is a worker of `node:cluster`, as in pm2's cluster mode */
export function clusterWorkerHost(): WorkerHost | undefined {
  if (process.send === undefined) return undefined;
  // Loaded on demand, because loading it in a primary fixes the scheduling policy.
  const cluster = process.getBuiltinModule("node:cluster") as unknown as Cluster;
  if (!cluster.isWorker) return undefined;
  const isLinux = process.platform === "linux";
  // /dev/shm never waits for a disk, and is writable even in a container with a read-only file system.
  const parents = isLinux ? ["/dev/shm", tmpdir()] : [tmpdir()];
  return {
    pid: process.pid,
    canShareInboundPorts: isLinux,
    machineMs: () => Number(process.hrtime.bigint() / 1_000_000n),
    isRunning,
    isConnected: () => process.connected,
    openStore: (name) => openGroupFile(parents, `${hostname()} ${process.ppid} ${name}`),
    watchConnections: watchKeptConnections,
  };
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}
