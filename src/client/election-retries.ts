import { isRetriableOutage } from "../core/resources/quorum-outage.ts";
import type { Clock } from "../ports/clock.ts";
import type { ControlPlaneApi } from "../ports/control-plane-api.ts";
import { pause } from "../timing/pause.ts";
import { interceptCalls } from "./failover.ts";

/** NATS elects a leader within 9 s after the previous leader has become unreachable. */
const PATIENCE_MS = 10_000;

const RETRY_INTERVAL_MS = 500;

/** Retries changes that fail while JetStream elects a leader, as it does whenever a link to its leader is interrupted. */
export function withElectionRetries(api: ControlPlaneApi, clock: Clock): ControlPlaneApi {
  const services = interceptCalls(async (call, isRepeatable, request) => {
    const { requestId = "" } = (request ?? {}) as { readonly requestId?: string };
    const deadlineMs = clock.nowMs() + PATIENCE_MS;
    for (;;) {
      try {
        return await call(api);
      } catch (error) {
        const mayRetry = isRetriableOutage(error, isRepeatable || requestId !== "");
        if (!mayRetry || clock.nowMs() >= deadlineMs) throw error;
      }
      await pause(clock, RETRY_INTERVAL_MS);
    }
  });
  return { ...services, close: () => api.close() };
}
