import {
  type ConnectionTraffic,
  type EndpointTraffic as EndpointMessage,
  type RequestCount as RequestMessage,
  type ServiceTraffic as ServiceMessage,
  TrafficReport,
} from "../../gen/weir/v1/traffic.ts";
import { MAX_OPERATION_LENGTH, OTHER_OPERATION } from "../../shared/core/operation.ts";
import { outcomeFromWire, outcomeToWire } from "../../shared/wire/request-outcome.ts";
import { SURPLUS } from "../core/cohort.ts";
import { type ConnectionCounts, countsByCloseReason } from "../core/connection-counts.ts";
import { halfBucketsOf, LATENCY_BUCKET_COUNT, toWholeBuckets } from "../core/latency-histogram.ts";
import { clampReportSeconds } from "../core/report-batcher.ts";
import { requestsFromAttempts } from "../core/request-rows.ts";
import {
  asPossibleSources,
  EMPTY_INBOUND,
  EMPTY_OUTBOUND,
  type EndpointTraffic,
  type InboundTraffic,
  isToUnknownService,
  type OutboundTraffic,
  type RequestCount,
  type ServiceTraffic,
} from "../core/traffic-report.ts";
import type { TrafficCodec } from "./traffic-codec.ts";

/** Keeps a message within the bus's 1 MB limit. An endpoint takes up to 200 bytes; a request row counts as two. */
const MAX_ENDPOINTS_A_MESSAGE = 5_000;

const MAX_CAUSE_LENGTH = 80;
const MAX_ENDPOINT_LENGTH = 256;
const PRINTABLE = /^[ -~]*$/;

const NO_DETAILS = { operation: "", endpoint: "", latency: [], latencySumMs: 0 };

/** Encodes inbound traffic and unknown services in separate fields, because they are not calls to a service. */
export function trafficToWire(all: readonly ServiceTraffic[], sentAtMs?: number): TrafficReport {
  return {
    sentAtMs,
    services: all.filter((one) => !one.isServed && !one.isUnknown).map(serviceToWire),
    unknown: all.filter(isToUnknownService).map(serviceToWire),
    served: all.filter(({ isServed }) => isServed).map(serviceToWire),
  };
}

function serviceToWire(traffic: ServiceTraffic): ServiceMessage {
  // Inbound and outbound traffic use the same message type, so fill in the other direction's fields.
  const fields = { ...EMPTY_OUTBOUND, ...EMPTY_INBOUND, ...traffic };
  return {
    ...fields,
    late: traffic.late && {
      beganAgoMs: uint32(Math.round(traffic.late.beganAgoMs)),
      endedAgoMs: uint32(Math.round(traffic.late.endedAgoMs)),
    },
    possibleSources: [...(fields.possibleSources ?? [])],
    retries: uint32(fields.retries),
    unavailable: uint32(fields.unavailable),
    requests: traffic.requests.map((row) => ({
      operation: row.operation,
      endpoint: row.endpoint,
      cohort: row.cohort,
      outcome: outcomeToWire(row.outcome),
      cause: row.cause,
      count: uint32(row.count),
      latency: row.latency.map(uint32),
      latencySumMs: row.latencySumMs,
    })),
    countsRequests: true,
    packets: fields.packets.map((row) => ({
      ...row,
      sent: uint32(row.sent),
      lost: uint32(row.lost),
    })),
    routes: fields.routes.map((row) => ({
      ...row,
      succeeded: uint32(row.succeeded),
      failed: uint32(row.failed),
    })),
    callers: fields.callers.map((row) => ({
      ...row,
      allowed: uint32(row.allowed),
      refused: uint32(row.refused),
      audited: uint32(row.audited),
      grpcPaths: [...(row.grpcPaths ?? [])],
    })),
    openPorts: [],
    endpoints: traffic.endpoints.map(endpointToWire),
  };
}

function endpointToWire(endpoint: EndpointTraffic): EndpointMessage {
  const { latency, latencyLower } = toWholeBuckets(endpoint.latency);
  return {
    id: endpoint.id,
    succeeded: uint32(endpoint.succeeded),
    failed: uint32(endpoint.failed),
    cancelled: uint32(endpoint.cancelled),
    refused: uint32(endpoint.clientErrors),
    inFlight: uint32(endpoint.inFlight),
    ejectedBy: uint32(endpoint.ejectedBy),
    latencySumMs: endpoint.latencySumMs,
    connections: endpoint.connections && connectionsToWire(endpoint.connections),
    retried: (endpoint.retried ?? []).map(({ outcome, cause, count }) => ({
      ...NO_DETAILS,
      outcome: outcomeToWire(outcome),
      cause,
      count: uint32(count),
    })),
    latency: withoutEmptyEnd(latency).map(uint32),
    latencyLower: withoutEmptyEnd(latencyLower).map(uint32),
  };
}

/** A hot path, since a replica decodes all its agents' reports. The converters avoid object spreads, which are slow. */
export function trafficFromWire({ services, served }: TrafficReport): ServiceTraffic[] {
  return [...services.map(outboundFromWire), ...served.map(inboundFromWire)];
}

function outboundFromWire(message: ServiceMessage): OutboundTraffic {
  const endpoints = message.endpoints.map(endpointFromWire);
  return {
    isServed: false,
    namespace: message.namespace,
    service: message.service,
    seconds: clampReportSeconds(message.seconds),
    endpoints,
    late: message.late,
    requests: requestsIn(message, endpoints),
    source: message.source,
    possibleSources: asPossibleSources(message.possibleSources),
    retries: message.retries,
    unavailable: message.unavailable,
    hadInstances: message.hadInstances,
    routes: message.routes,
    packets: message.packets,
    isEncrypted: message.isEncrypted,
  };
}

function inboundFromWire(message: ServiceMessage): InboundTraffic {
  const endpoints = message.endpoints.map(endpointFromWire);
  return {
    isServed: true,
    namespace: message.namespace,
    service: message.service,
    seconds: clampReportSeconds(message.seconds),
    endpoints,
    late: message.late,
    requests: requestsIn(message, endpoints),
    callers: message.callers,
  };
}

function endpointFromWire(message: EndpointMessage): EndpointTraffic {
  return {
    id: message.id,
    succeeded: message.succeeded,
    clientErrors: message.refused,
    failed: message.failed,
    cancelled: message.cancelled,
    latency: halfBucketsOf(message.latency, message.latencyLower),
    latencySumMs: message.latencySumMs,
    inFlight: message.inFlight,
    ejectedBy: message.ejectedBy,
    connections: message.connections && connectionsFromWire(message.connections),
    retried: message.retried.length === 0 ? undefined : message.retried.map(requestsFromWire),
  };
}

/** Clamps a count, because the encoder throws for a sum that overflows its field. */
function uint32(count: number): number {
  return Math.min(count, 0xffff_ffff);
}

function connectionsToWire(counts: ConnectionCounts): ConnectionTraffic {
  const uint64 = (count: number): bigint => BigInt(Math.min(count, Number.MAX_SAFE_INTEGER));
  const closed = Object.entries(counts.closed).filter(([, count]) => count > 0);
  return {
    open: uint32(counts.open),
    opened: uint32(counts.opened),
    sentBytes: uint64(counts.sentBytes),
    receivedBytes: uint64(counts.receivedBytes),
    closed: new Map(closed.map(([reason, count]) => [reason, uint32(count)])),
  };
}

function connectionsFromWire(message: ConnectionTraffic): ConnectionCounts {
  return {
    open: message.open,
    opened: message.opened,
    sentBytes: Number(message.sentBytes),
    receivedBytes: Number(message.receivedBytes),
    closed: countsByCloseReason((reason) => message.closed.get(reason) ?? 0),
  };
}

/** Returns the request counts, derived from attempts for an agent that does not count requests. */
function requestsIn(
  message: ServiceMessage,
  endpoints: readonly EndpointTraffic[],
): RequestCount[] {
  if (!message.countsRequests) return requestsFromAttempts(endpoints, message.unavailable);
  return message.requests.filter(({ count }) => count > 0).map(requestsFromWire);
}

function fits(text: string, maxLength: number): boolean {
  return text === "" || (text.length <= maxLength && PRINTABLE.test(text));
}

/** Sanitises the names in a row, because they come from agents and end up in terminals and metrics. */
function requestsFromWire(row: RequestMessage): RequestCount {
  return {
    operation: fits(row.operation, MAX_OPERATION_LENGTH) ? row.operation : OTHER_OPERATION,
    endpoint: row.endpoint.length <= MAX_ENDPOINT_LENGTH ? row.endpoint : "",
    cohort: row.cohort && row.cohort <= SURPLUS ? row.cohort : undefined,
    outcome: outcomeFromWire(row.outcome),
    cause: fits(row.cause, MAX_CAUSE_LENGTH) ? row.cause : "",
    count: row.count,
    latency: row.latency.slice(0, 2 * LATENCY_BUCKET_COUNT - 1),
    latencySumMs: row.latencySumMs >= 0 ? row.latencySumMs : 0,
  };
}

export const trafficCodec: TrafficCodec = {
  *encode(sums, sentAtMs) {
    let services: ServiceTraffic[] = [];
    let endpointCount = 0;
    for (const sum of sums) {
      const otherRows = sum.isServed
        ? sum.callers.flatMap(({ id, grpcPaths = [] }) => (grpcPaths.length > 1 ? grpcPaths : id))
        : [...sum.routes, ...(sum.possibleSources ?? [])];
      const connectionRows = sum.endpoints.filter(({ connections }) => connections);
      const size = sum.endpoints.reduce(
        (rows, { retried }) => rows + 1 + (retried?.length ?? 0),
        connectionRows.length + otherRows.length + 2 * sum.requests.length,
      );
      if (services.length > 0 && endpointCount + size > MAX_ENDPOINTS_A_MESSAGE) {
        yield TrafficReport.encode(trafficToWire(services, sentAtMs)).finish();
        services = [];
        endpointCount = 0;
      }
      services.push(sum);
      endpointCount += size;
    }
    if (services.length > 0) yield TrafficReport.encode(trafficToWire(services, sentAtMs)).finish();
  },
  decode(bytes) {
    try {
      const message = TrafficReport.decode(bytes);
      const unknown = message.unknown.map(
        (one): OutboundTraffic => ({ ...outboundFromWire(one), isUnknown: true }),
      );
      return { sums: [...trafficFromWire(message), ...unknown], sentAtMs: message.sentAtMs };
    } catch {
      return { sums: [] };
    }
  },
};

function withoutEmptyEnd(counts: readonly number[]): number[] {
  let length = counts.length;
  while (length > 0 && counts[length - 1] === 0) length--;
  return counts.slice(0, length);
}
