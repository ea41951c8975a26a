export interface NatsHealthCheck {
  readonly hasResponded: boolean;
  /** The errors that NATS reported, or the reason why NATS did not respond. Empty for a healthy server. */
  readonly errors: readonly string[];
}

/**
 * The number of consecutive checks with each status that trigger a restart. Checks are counted instead of time, so that
 * a pause of the replica causes no restart.
 */
const RESTART_AFTER_CHECKS = {
  healthy: Number.POSITIVE_INFINITY,
  /** The cluster has no quorum, and a restart would only disturb the next election. */
  waiting: Number.POSITIVE_INFINITY,
  /** The server is unhealthy although the cluster has a quorum, or reports an unrecognised error. */
  lagging: 120,
  /** The server reports an error from which NATS never recovers by itself. */
  failed: 3,
  /** A stream could not be recovered. NATS also says so of a new stream, for the moment in which only its folder exists. */
  unrecovered: 3,
  /** The local stream is broken, which may break the quorum. NATS also reports this briefly during stream setup. */
  stuck: 30,
  unresponsive: 10,
} as const;

/** Source: nats-server, `healthz` in server/monitor.go. */
const PERMANENT_ERROR = /write error|apply error|not enabled|meta layer is not running/;
const UNRECOVERED_STREAM = /could not be recovered/;

/** Source: nats-server, `isStreamHealthy` in server/jetstream_cluster.go. */
const LOCAL_STREAM_ERROR =
  /assignment error|stream not found|node missing|node skew|monitor goroutine not running/;

/** With less free space, a full disk is the likely cause of the failure, and a second store would not fit. */
const REPLACEMENT_FREE_BYTES = 512 * 1024 * 1024;

const MAX_BACKOFF_FACTOR = 8;
const STABLE_AFTER_CHECKS = 60;
const DAMAGED_AFTER_RESTARTS = 3;

export interface NatsServerHealth {
  readonly status: keyof typeof RESTART_AFTER_CHECKS;
  readonly reason: string;
  /** The number of consecutive checks with this status. */
  readonly checks: number;
  /** The number of restarts since the server was last stable. */
  readonly restarts: number;
}

export const INITIAL_HEALTH: NatsServerHealth = {
  status: "waiting",
  reason: "",
  checks: 0,
  restarts: 0,
};

export function healthAfterCheck(
  health: NatsServerHealth,
  check: NatsHealthCheck,
  hasQuorum: boolean,
): NatsServerHealth {
  const status = statusOf(check, hasQuorum);
  const checks = status === health.status ? health.checks + 1 : 1;
  const isStable = status === "healthy" && checks >= STABLE_AFTER_CHECKS;
  return {
    status,
    reason: check.errors.join("; "),
    checks,
    restarts: isStable ? 0 : health.restarts,
  };
}

function statusOf(
  { hasResponded, errors }: NatsHealthCheck,
  hasQuorum: boolean,
): NatsServerHealth["status"] {
  if (!hasResponded) return "unresponsive";
  if (errors.length === 0) return "healthy";
  if (errors.some((error) => PERMANENT_ERROR.test(error))) return "failed";
  if (errors.some((error) => UNRECOVERED_STREAM.test(error))) return "unrecovered";
  if (errors.some((error) => LOCAL_STREAM_ERROR.test(error))) return "stuck";
  return hasQuorum ? "lagging" : "waiting";
}

/** Whether to report the server as failed. One timeout is common on a busy machine. */
export function hasFailed({ status, checks }: NatsServerHealth): boolean {
  return (
    status === "failed" || ((status === "unrecovered" || status === "unresponsive") && checks > 1)
  );
}

/** The delay doubles after each restart that did not help. */
export function needsRestart({ status, checks, restarts }: NatsServerHealth): boolean {
  return checks >= RESTART_AFTER_CHECKS[status] * Math.min(2 ** restarts, MAX_BACKOFF_FACTOR);
}

export function healthAfterRestart({ restarts }: NatsServerHealth): NatsServerHealth {
  return { ...INITIAL_HEALTH, restarts: restarts + 1 };
}

/**
 * Whether the server's store must be replaced, because restarts did not help. False if the disk is full, because a new
 * store would not help then.
 */
export function isBeyondRepair(
  { status, checks, restarts, reason }: NatsServerHealth,
  freeBytes: number,
): boolean {
  const isBroken =
    status === "failed" ||
    status === "unrecovered" ||
    (status === "stuck" && checks >= RESTART_AFTER_CHECKS.stuck);
  const hasSpace = freeBytes >= REPLACEMENT_FREE_BYTES && !/no space|quota/.test(reason);
  return isBroken && hasSpace && restarts >= DAMAGED_AFTER_RESTARTS;
}

/** Whether NATS failed to start because of a corrupt store. Checks the fatal error, as no health API is up yet. */
export function isStoreUnreadable(startFailure: string, freeBytes: number): boolean {
  return (
    /Can't start JetStream.*(corrupt|checksum)/.test(startFailure) &&
    freeBytes >= REPLACEMENT_FREE_BYTES
  );
}

/** Whether the disk is too full for NATS to accept writes, or to rewrite its indexes at a restart. */
export function isDiskFull(freeBytes: number): boolean {
  return freeBytes < 1024 * 1024;
}
