import type { ConnectionState } from "../../../client/connection-loop.ts";
import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import {
  type ApplicationExit,
  describeExit,
  isCrash,
} from "../../../shared/core/application-exit.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import type { ProcessRuntime } from "../runtime/open-runtime.ts";
import type { Upstreams } from "../upstreams/upstreams.ts";
import type { ApplicationConfig } from "./config.ts";
import type { ApplicationProxy } from "./open-application.ts";

export interface RunningAgent {
  /** The bound `host:port`. */
  readonly listenAddress: string;
  readonly adminAddress: string;
  /** The addresses of the TCP ports, in the order of the settings. */
  readonly tcpAddresses: readonly string[];
  /** The configured addresses that were in use at the start, and were replaced with free ports. */
  readonly movedPorts: ApplicationProxy["movedPorts"];
  readonly connection: ConnectionState;
  /** Whether the agent has an identity from a join. */
  readonly isJoined: boolean;
  readonly isTls: boolean;
  readonly needsToken: boolean;
  readonly log: Log;
  readonly upstreams: Upstreams | undefined;
  /** The reasons why the agent is not ready; empty when it is ready. */
  whyNotReady(): string[];
  /** Returns why the local instances are not serving yet. During a control plane outage, checks only their health. */
  whyNotStarted(): string[];
  /**
   * Rereads certificates and tokens, and applies new settings. Resolves when removed instances have drained.
   * @throws MeshError if the settings cannot be applied; the previous ones then stay in effect
   */
  reload(wanted: ApplicationConfig & { readonly role: string }): Promise<SettingsReloadResult>;
  /** Logs and reports that the application of the local instances has ended by itself. Call it before `leave`. */
  applicationEnded(exit: ApplicationExit): void;
  /**
   * Drains and deregisters the local instances, but keeps serving requests.
   * @param limitMs 0 for instances that have exited, which also ends a running drain
   */
  leave(limitMs?: number): Promise<void>;
  /** Drains the local instances, completes requests in flight, and saves the known endpoints. */
  stop(): Promise<void>;
}

/** Starts the application proxy in a process that runs no other proxy. @throws MeshError */
export async function startApplication(
  role: string,
  application: ApplicationProxy,
  { changes, security, log, joined }: ProcessRuntime,
  cleanup: CleanupStack,
): Promise<RunningAgent> {
  const { proxy, config } = application;
  const start = { takeOver: config.takeOver, signal: cleanup.signal };
  await cleanup.open(
    () => changes.apply(application.start, start),
    () => changes.close(),
  );
  return {
    get listenAddress() {
      return application.listenAddress;
    },
    get adminAddress() {
      return proxy.adminAddress;
    },
    get tcpAddresses() {
      return application.tcpAddresses;
    },
    movedPorts: application.movedPorts,
    get connection() {
      return proxy.plane.connection;
    },
    isJoined: joined !== undefined,
    isTls: security.certificates !== undefined,
    needsToken: config.tokenFile !== undefined,
    log,
    upstreams: application.upstreams,
    whyNotReady: () => proxy.whyNotReady(),
    whyNotStarted() {
      const { isConnected, problem } = proxy.plane.connection;
      if (isConnected || !problem) return proxy.whyNotServing();
      return proxy.plane
        .instances()
        .flatMap(({ key, health }) => (health === "healthy" ? [] : `${key} is ${health}`));
    },
    reload: (wanted) =>
      changes.apply((change) => {
        rejectRoleChange(role, wanted.role);
        security.reload();
        return application.reload(wanted, change);
      }),
    applicationEnded(exit) {
      // A command without instances is a job, whose exit code speaks for itself.
      if (application.config.instances.length === 0) return;
      log[isCrash(exit) ? "error" : "info"]({}, describeExit(exit));
      proxy.plane.reportExit(exit, proxy.plane.instances());
    },
    leave: (limitMs) => changes.close().then(() => proxy.leave(limitMs)),
    stop: cleanup.close,
  };
}

/**
 * Rejects a reload that changes the role, which would remove all instances and start none. @throws MeshError
 * INVALID_ARGUMENT
 */
export function rejectRoleChange(running: string, wanted: string): void {
  if (running === wanted) return;
  if ([running, wanted].includes("docker"))
    throw new MeshError(
      "INVALID_ARGUMENT",
      "adding or removing the setting docker needs a restart",
    );
  const message = [running, wanted].includes("machine")
    ? "adding or removing the setting programs needs a restart; `programs: []` stops all of them"
    : "adding or removing the setting sidecar needs a restart";
  throw new MeshError("INVALID_ARGUMENT", message);
}
