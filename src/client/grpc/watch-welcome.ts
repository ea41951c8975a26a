import type { WatchWelcome as WelcomeMessage } from "../../gen/weir/v1/discovery.ts";
import { durationToMs } from "../../shared/wire/duration.ts";
import { safeIntegerFromWire } from "../../shared/wire/parts.ts";
import type { WatchWelcome } from "../watch-source.ts";

/** The default matches the server's. The bounds keep another region from causing a busy timer or hiding its silence. */
const HEARTBEAT_MS = { default: 10_000, min: 100, max: 60_000 };

/** @throws MeshError PROTOCOL_VIOLATION */
export function welcomeFromWire(message: WelcomeMessage): WatchWelcome {
  const askedMs = durationToMs(message.heartbeatInterval) || HEARTBEAT_MS.default;
  return {
    replicaId: message.replicaId,
    epoch: safeIntegerFromWire(message.epoch, "welcome.epoch"),
    heartbeatIntervalMs: Math.min(Math.max(askedMs, HEARTBEAT_MS.min), HEARTBEAT_MS.max),
    replicas: message.replicas,
  };
}
