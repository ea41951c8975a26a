import { hostname } from "node:os";
import type { ControlPlaneAccessSettings } from "../../client/control-plane-access.ts";
import { createClientDependencies } from "../../client/system-dependencies.ts";
import { isLoopback } from "../../shared/core/loopback.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { hostPartOfId } from "../../shared/core/names.ts";
import type { Log } from "../../shared/log/log.ts";
import { createProgramLog } from "../../shared/log/program-log.ts";
import { systemNetwork } from "../../shared/network/local-network.ts";
import type { HaproxyRuntimeApi } from "./haproxy.ts";
import { createHaproxyClient } from "./io/runtime-api.ts";
import { type HaproxyOptions, startHaproxySync } from "./start.ts";

export interface HaproxySettings extends HaproxyOptions {
  readonly access: ControlPlaneAccessSettings;
  /** The `stats socket` of each HAProxy: a path, or `host:port`. */
  readonly sockets: readonly string[];
  readonly logFormat: "auto" | "text" | "json" | "ecs";
}

/**
 * Syncs service instances to HAProxy backends, and waits for any HAProxy that is not running yet.
 * @returns a function that stops the sync; HAProxy keeps its servers
 * @throws MeshError if haproxy.cfg does not allow adding servers
 */
export async function runHaproxy(
  settings: HaproxySettings,
  softwareVersion: string,
): Promise<() => void> {
  const log = createProgramLog({ env: process.env, name: "haproxy", format: settings.logFormat });
  const haproxies = settings.sockets.map((socket) =>
    createHaproxyClient(socket, settings.serverOptions),
  );
  for (const haproxy of haproxies) {
    for (const { backend } of settings.backends) await check(haproxy, backend, log);
  }
  return startHaproxySync(settings, {
    ...createClientDependencies(settings.access, softwareVersion, log),
    agentId: `${hostPartOfId(hostname(), "host")}:haproxy`,
    haproxies,
    machine: settings.sockets.every(isHere) ? systemNetwork.machine : "",
  });
}

async function check(haproxy: HaproxyRuntimeApi, backend: string, log: Log): Promise<void> {
  try {
    await haproxy.check(backend);
  } catch (error) {
    const isAway = error instanceof MeshError && /^(UNREACHABLE|TIMEOUT)$/.test(error.code);
    if (!isAway) throw error;
    log.warn({ problem: error.message }, "HAProxy does not answer yet; trying again until it does");
  }
}

function isHere(socket: string): boolean {
  return socket.includes("/") || isLoopback(socket);
}
