import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { anInstance } from "../../../test/support/registry/builders.ts";
import type { AttemptEndReason } from "../core/outcome.ts";
import type { AttemptListener, Exchange } from "../exchange.ts";
import { AccessLog } from "../telemetry/access-log.ts";
import { InboundRequestHandler } from "./inbound-path.ts";
import { DEFAULT_MAX_IN_FLIGHT } from "./request-path.ts";

const port = { name: "http", port: 8080, protocol: "http1" } as const;

function anInboundPath() {
  const clock = new FakeClock();
  const lines: object[] = [];
  const keep = (fields: object) => void lines.push(fields);
  const accessLog = new AccessLog({ debug() {}, info: keep, warn() {}, error() {} }, "all");
  const instance = anInstance({ service: "orders", id: "o-1", ports: [port] });
  const local = { key: "default/orders/o-1", instance, defaults: undefined, probe: undefined };
  const log = { debug() {}, info() {}, warn: keep, error() {} };
  const path = new InboundRequestHandler(local, { clock, log, accessLog, connectTimeoutMs: 1_000 });
  /** Starts a request, which stays in flight until the test ends it. */
  const send = (isShed = false) => {
    const asked: { listener?: AttemptListener; timeoutMs?: number } = {};
    const rejections: unknown[][] = [];
    const exchange: Exchange = {
      traffic: "http",
      method: "GET",
      host: "orders.weir",
      path: "/x",
      clientAddress: "10.0.0.1",
      isShed,
      canReplay: true,
      bytesRelayed: 7,
      header: () => "",
      isUploaded: undefined,
      hasLength: false,
      addHeader() {},
      copy() {},
      limitBody: () => true,
      respond: ({ status, reason, message }) => exchange.reject(status, reason, message),
      attempt: (_target, _limits, _route, timeoutMs, listener) =>
        void Object.assign(asked, { timeoutMs, listener }),
      reject: (status, reason, _message, seenAs) => void rejections.push([status, reason, seenAs]),
    };
    path.handle(exchange);
    const end = (how: AttemptEndReason, status = 0) =>
      asked.listener?.attemptEnded(how, status, "why");
    return { asked, rejections, end };
  };
  return { clock, lines, path, send };
}

test.each<{ end: AttemptEndReason; rejection: unknown[] | undefined }>([
  { end: "connect-failed", rejection: [502, "UF", "not-sent"] },
  { end: "refused", rejection: [503, "UR", "not-sent"] },
  { end: "reset", rejection: [502, "UR", "broken"] },
  { end: "protocol-error", rejection: [502, "UP", undefined] },
  { end: "client-gone", rejection: undefined },
  { end: "truncated", rejection: undefined },
])(
  "an inbound request is not retried after $end, and its caller gets the error $rejection",
  ({ end, rejection }) => {
    const { send } = anInboundPath();
    const request = send();
    request.end(end);
    expect(request.rejections).toEqual(rejection === undefined ? [] : [rejection]);
  },
);

test("an inbound listener counts a request as in flight until the request ends", () => {
  const { clock, lines, path, send } = anInboundPath();
  const requests = [send(), send(), send()];
  expect(requests[0]?.asked.timeoutMs).toBe(Number.POSITIVE_INFINITY);
  clock.advance(1_000);
  expect(path.report(200).inFlight).toBeCloseTo(2.25, 2);
  requests[0]?.end("responded", 200);
  requests[1]?.end("responded", 500);
  requests[2]?.end("client-gone");
  clock.advance(1_000);
  send();
  expect(path.report(200)).toMatchObject({ requestsPerSecond: 1.5, failuresPerSecond: 0.5 });
  expect(lines).toMatchObject([
    { service: "default/orders", endpoint: "o-1", status: 200, bytes: 7, ms: 1_000, flags: "" },
    { status: 500, flags: "" },
    { status: 0, flags: "DC" },
  ]);
});

test('inbound requests above the in-flight limit get a 503 marked "not-sent" until a slot is free', () => {
  const { send } = anInboundPath();
  const requests = Array.from({ length: DEFAULT_MAX_IN_FLIGHT }, () => send());
  expect(send().rejections).toEqual([[503, "UO", "not-sent"]]);
  requests[0]?.end("responded", 200);
  expect(send().rejections).toEqual([]);
});

test("the cause of repeated invalid responses is logged once", () => {
  const { lines, send } = anInboundPath();
  send().end("protocol-error");
  send().end("protocol-error");
  expect(lines.filter((line) => "problem" in line)).toEqual([
    { service: "default/orders", endpoint: "o-1", problem: "why" },
  ]);
});

test("an inbound request that is rejected for overload is not reported as a connection failure, which would eject the instance", () => {
  const { asked, rejections } = anInboundPath().send(true);
  expect([asked, rejections]).toEqual([{}, [[503, "UO", undefined]]]);
});
