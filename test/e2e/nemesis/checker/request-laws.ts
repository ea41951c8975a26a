import type { RequestRecord } from "../history.ts";
import {
  nameOf,
  overlap,
  RECOVERY_MS,
  SPREAD_MS,
  type Timeline,
  type Violation,
} from "./timeline.ts";

/** No request fails while its service has a live instance that the caller can know. */
export function failedRequests(timeline: Timeline): Violation[] {
  return timeline.history.requests.flatMap((request) => {
    const { caller, service, failure, startMs } = request;
    const [able] = failure === undefined ? [] : ableToServe(timeline, request);
    if (able === undefined) return [];
    const detail = `${failure}, although ${nameOf(able)} is ready`;
    return { law: "request-failed", atMs: startMs, subject: `${caller} to ${service}`, detail };
  });
}

function ableToServe(timeline: Timeline, request: RequestRecord) {
  const { caller, service } = request;
  const { faults } = timeline.history;
  if (faults.some((fault) => fault.stops?.includes(caller) && overlap(fault, request))) return [];
  // One that restarts serves from its disk until it reaches a replica.
  const isCutOff = faults.some(
    ({ cutsOff = [], stops = [], startMs, endMs }) =>
      [...cutsOff, ...stops].includes(caller) &&
      overlap({ startMs, endMs: endMs + RECOVERY_MS + SPREAD_MS }, request),
  );
  // Only an agent's /serving promises that callers can learn of an instance.
  const ready = isCutOff
    ? []
    : timeline.live(service, request).filter(({ way }) => way === "agent");
  return [...ready, ...timeline.due(service, request)];
}
