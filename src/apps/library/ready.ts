import type { ConnectionChange } from "../../client/connection-loop.ts";
import type { DataPlane } from "../../proxy/data-plane.ts";
import { MeshError, type MeshErrorCode } from "../../shared/core/mesh-error.ts";
import { abortable } from "../../shared/timing/abortable.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { MeshConfig } from "./options.ts";

export interface ReadyOptions {
  readonly plane: DataPlane;
  readonly config: MeshConfig;
  readonly clock: Clock;
  /** Registers a listener for changes of the connection, and for the progress of a subscription to all services. */
  readonly follow: (listener: (news?: ConnectionChange) => void) => void;
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

const CODES: Readonly<Record<string, MeshErrorCode>> = {
  UNAUTHENTICATED: "UNAUTHENTICATED",
  PERMISSION_DENIED: "PERMISSION_DENIED",
};

/**
 * Resolves when a control plane has answered and every service in `subscribe` is known, or at once when
 * an earlier run saved these services. With `*`, saved services count only if the control plane fails or is too slow.
 * @throws MeshError UNREACHABLE, TIMEOUT, UNAUTHENTICATED or PERMISSION_DENIED; the signal's reason.
 */
export async function whenReady(options: ReadyOptions): Promise<void> {
  const { plane, config, clock, follow, timeoutMs, signal } = options;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const timedOut = (): void => {
    if (config.subscribeAll && plane.table.hasSaved && missing(plane, config) === "") resolve();
    else reject(notInTime(plane, config, timeoutMs));
  };
  const stops = [clock.after(timeoutMs, timedOut)];
  const recheck = () => {
    if (isReady(plane, config)) resolve();
  };
  follow((news) => {
    if (news?.isRefused) reject(refused(news));
    else recheck();
  });
  for (const entry of plane.table.entries()) stops.push(plane.table.follow(entry, recheck));
  recheck();
  try {
    await abortable(promise, signal);
  } finally {
    for (const stop of stops) stop();
  }
}

function isReady(plane: DataPlane, { subscribe, subscribeAll }: MeshConfig): boolean {
  const { table, connection } = plane;
  const isKnown = subscribe.every(
    ({ namespace, service }) => table.lookup(namespace, service) !== undefined,
  );
  if (subscribeAll) return isKnown && plane.whyNotListed().length === 0;
  return isKnown && (connection.isConnected || subscribe.length > 0);
}

function notInTime(plane: DataPlane, config: MeshConfig, timeoutMs: number): MeshError {
  const { isConnected, address, problem } = plane.connection;
  const after = `within ${timeoutMs / 1_000} s`;
  if (isConnected) {
    return new MeshError(
      "TIMEOUT",
      `the control plane at ${address} did not send the endpoints of ${missing(plane, config) || "all services"} ${after}: try again, raise timeoutMs, or check its log`,
    );
  }
  const where = config.controlPlane.join(", ");
  const why = problem === "" ? "no answer" : problem;
  return new MeshError(
    "UNREACHABLE",
    `no control plane answered at ${where} ${after} (${why}): start one with \`weir server\`, or name it with controlPlane or WEIR_CONTROL_PLANE`,
  );
}

function missing({ table }: DataPlane, { subscribe }: MeshConfig): string {
  return subscribe
    .filter(({ namespace, service }) => table.lookup(namespace, service) === undefined)
    .map(({ namespace, service }) => `${namespace}/${service}`)
    .join(", ");
}

function refused({ address, problem, reason }: ConnectionChange): MeshError {
  const advice = "check the token, the certificate and the options of Mesh.connect()";
  const code = CODES[reason] ?? "INVALID_ARGUMENT";
  return new MeshError(
    code,
    `the control plane at ${address} refuses this program: ${problem}; ${advice}`,
  );
}
