import type * as wire from "../../gen/weir/v1/tap.ts";
import { LATENCY_BOUNDS_MS } from "../core/latency-histogram.ts";
import type {
  AgentTapRequest,
  AgentTapResponse,
  TapBatch,
  TappedTraffic,
} from "../core/tap/tap.ts";
import { type TappedRequest, tappedDetailsOf } from "../core/tap/tapped-requests.ts";
import type { AttemptCounters, ServiceCounters } from "../core/tap/traffic-counters.ts";

/** Longer paths are truncated, so that a batch always fits into one bus message. */
const MAX_PATH_LENGTH = 512;
const MAX_TEXT_LENGTH = 200;

/** The largest timestamp that a Date can hold. */
const MAX_NUMBER = 8.64e15;
const MAX_UINT32 = 0xffff_ffff;

type WireTapped = Pick<wire.TapResponse, keyof TappedTraffic>;

export function tapBatchToWire(batch: TapBatch): wire.TapResponse {
  return { ...tappedToWire(batch), agentIds: [...batch.agentIds], gaps: [...batch.gaps] };
}

export function tapBatchFromWire(message: wire.TapResponse): TapBatch {
  return { ...tappedFromWire(message), agentIds: message.agentIds, gaps: message.gaps };
}

export function tapRequestToWire({ number, query, limit }: AgentTapRequest): wire.TapQuestion {
  return { number, request: query, limit };
}

export function tapResponseToWire(answer: AgentTapResponse): wire.TapAnswer {
  return { ...tappedToWire(answer), number: answer.number, problem: answer.problem };
}

export function tapResponseFromWire(message: wire.TapAnswer): AgentTapResponse {
  return { ...tappedFromWire(message), number: message.number, problem: text(message.problem) };
}

function tappedToWire({ requests, services, leftOut }: TappedTraffic): WireTapped {
  return {
    requests: requests.map(requestToWire),
    services: services.map((one) => ({
      service: one.service,
      ejections: uint32(one.ejections),
      attempts: attemptsToWire(one),
      endpoints: one.endpoints.map((to) => {
        const { id, registrationId, weight, ejected } = to;
        return {
          id,
          registrationId,
          weight: uint32(weight),
          ejected,
          attempts: attemptsToWire(to),
        };
      }),
    })),
    leftOut: uint32(leftOut),
  };
}

function tappedFromWire({ requests, services, leftOut }: WireTapped): TappedTraffic {
  return {
    requests: requests.map(requestFromWire),
    services: services.map(serviceFromWire),
    leftOut,
  };
}

function requestToWire(request: TappedRequest): wire.TappedRequest {
  const { agent = "", grpcCode = "", outcome = "", refusedBy = "" } = request;
  const path = request.path.slice(0, MAX_PATH_LENGTH);
  return { ...request, agent, grpcCode, outcome, refusedBy, path };
}

function requestFromWire(message: wire.TappedRequest): TappedRequest {
  const { status, attempts, isFailed, agent } = message;
  return {
    status,
    attempts,
    isFailed,
    agent,
    ...tappedDetailsOf(message),
    atMs: finite(message.atMs),
    direction: message.direction === "in" ? "in" : "out",
    method: text(message.method),
    path: message.path.slice(0, MAX_PATH_LENGTH),
    endpoint: text(message.endpoint),
    durationMs: finite(message.durationMs),
    flags: text(message.flags),
  };
}

function serviceFromWire(message: wire.TappedService): ServiceCounters {
  return {
    service: text(message.service),
    ejections: message.ejections,
    ...attemptsFromWire(message.attempts),
    endpoints: message.endpoints.map(({ id, registrationId, weight, ejected, attempts }) => ({
      id: text(id),
      registrationId: text(registrationId),
      weight,
      ejected: text(ejected),
      ...attemptsFromWire(attempts),
    })),
  };
}

function attemptsToWire(counters: AttemptCounters): wire.TappedAttempts {
  return {
    inFlight: uint32(counters.inFlight),
    begun: counters.begun,
    succeeded: uint32(counters.succeeded),
    failed: uint32(counters.failed),
    latencyCounts: counters.latencyCounts.map(uint32),
    latencyLowerCounts: counters.latencyLowerCounts.map(uint32),
  };
}

function attemptsFromWire(message: wire.TappedAttempts | undefined): AttemptCounters {
  const { inFlight = 0, begun = 0, succeeded = 0, failed = 0 } = message ?? {};
  const buckets = (counts: number[] = []): number[] =>
    counts.slice(0, LATENCY_BOUNDS_MS.length + 1);
  return {
    inFlight,
    begun: finite(begun),
    succeeded,
    failed,
    latencyCounts: buckets(message?.latencyCounts),
    latencyLowerCounts: buckets(message?.latencyLowerCounts),
  };
}

function text(value: string): string {
  return value.slice(0, MAX_TEXT_LENGTH);
}

function finite(value: number): number {
  return value >= 0 && value <= MAX_NUMBER ? value : 0;
}

/** Clamps a value to the uint32 range, because the encoder throws on overflow. */
function uint32(value: number): number {
  return Math.min(Math.round(finite(value)), MAX_UINT32);
}
