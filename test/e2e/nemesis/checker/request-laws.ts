import type { RequestRecord } from "../history.ts";
import {
  describeProcess,
  type GuaranteeTimeline,
  type InvariantViolation,
  PROPAGATION_ALLOWANCE_MS,
  RECOVERY_MS,
  spansOverlap,
} from "./timeline.ts";

/** Reports requests that failed although the caller should have known a live instance of the service. */
export function requestViolations(timeline: GuaranteeTimeline): InvariantViolation[] {
  return timeline.history.requests.flatMap((request) => {
    const { caller, service, failure, startMs } = request;
    const [able] = failure === undefined ? [] : ableToServe(timeline, request);
    if (able === undefined) return [];
    const detail = `${failure}, although ${describeProcess(able)} is ready`;
    return { law: "request-failed", atMs: startMs, subject: `${caller} to ${service}`, detail };
  });
}

function ableToServe(timeline: GuaranteeTimeline, request: RequestRecord) {
  const { caller, service } = request;
  const { faults } = timeline.history;
  if (faults.some((fault) => fault.stops?.includes(caller) && spansOverlap(fault, request)))
    return [];
  // A restarted caller uses its saved endpoints until it reaches a replica, so it counts as cut off.
  const isCutOff = faults.some(
    ({ cutsOff = [], stops = [], startMs, endMs }) =>
      [...cutsOff, ...stops].includes(caller) &&
      spansOverlap({ startMs, endMs: endMs + RECOVERY_MS + PROPAGATION_ALLOWANCE_MS }, request),
  );
  // Only an agent's /serving endpoint guarantees that callers can discover an instance.
  const ready = isCutOff
    ? []
    : timeline.live(service, request).filter(({ way }) => way === "agent");
  return [...ready, ...timeline.due(service, request)];
}
