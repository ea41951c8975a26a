import type { ControlPlaneApi } from "../api/control-plane-api.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { isRetriableOutage } from "../shared/core/quorum-outage.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { pause } from "../shared/timing/pause.ts";
import { interceptCalls } from "./failover.ts";

/** How long to retry. NATS elects a new leader within 9 s after the previous leader becomes unreachable. */
const ELECTION_RETRY_TIMEOUT_MS = 10_000;

const RETRY_INTERVAL_MS = 500;

function wasSent(error: unknown): boolean {
  return isRetriableOutage(error, true) && !isRetriableOutage(error, false);
}

/** NATS keeps a write that lacked a quorum, so the last attempt's error must not suggest that nothing has changed. */
function withDoubt(error: unknown, isInDoubt: boolean): unknown {
  if (!isInDoubt || !(error instanceof MeshError)) return error;
  const message = `${error.message}; the change may still take effect when NATS has a quorum again`;
  return new MeshError(error.code, message, { ...error.detail, cause: error });
}

/** Retries writes that fail while JetStream elects a leader. An election follows any loss of the link to the leader. */
export function withElectionRetries(api: ControlPlaneApi, clock: Clock): ControlPlaneApi {
  const services = interceptCalls(async (call, isRepeatable, request) => {
    const { requestId = "" } = (request ?? {}) as { readonly requestId?: string };
    const deadlineMs = clock.nowMs() + ELECTION_RETRY_TIMEOUT_MS;
    let isInDoubt = false;
    for (;;) {
      try {
        return await call(api);
      } catch (error) {
        const mayRetry = isRetriableOutage(error, isRepeatable || requestId !== "");
        isInDoubt ||= wasSent(error);
        if (!mayRetry || clock.nowMs() >= deadlineMs) throw withDoubt(error, isInDoubt);
      }
      await pause(clock, RETRY_INTERVAL_MS);
    }
  });
  return { ...services, close: () => api.close() };
}
