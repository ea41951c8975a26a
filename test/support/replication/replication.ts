import type { Heartbeat } from "../../../src/replication/core/messages.ts";

/** The heartbeat that a replica sends each second. */
export function aHeartbeat(replicaId: string, epoch = 1, of: Partial<Heartbeat> = {}): Heartbeat {
  return {
    type: "heartbeat",
    origin: { replicaId, epoch },
    seq: 0,
    wallMs: 1_700_000_000_000,
    received: [],
    address: "127.0.0.1:7400",
    softwareVersion: "0.1.0",
    capabilities: [],
    flags: { isLeaving: false, isIsolated: false, isSettled: true },
    ...of,
  };
}
