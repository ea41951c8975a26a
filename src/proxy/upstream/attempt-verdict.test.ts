import { expect, test } from "vitest";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import { ConnectionMeter } from "../../telemetry/core/connection-meter.ts";
import { verdictOnAbandoned, verdictOnConnection, verdictOnFailure } from "./attempt-verdict.ts";

const TIMEOUTS = { quickConnectMs: 250, settings: { connectTimeoutMs: 1_000 } };

test.each([
  ["connect-failed", 1, { respondedAtMs: 1 }, "error"],
  ["connect-failed", 250, { respondedAtMs: 100 }, "busy"],
  ["connect-failed", 250, { respondedAtMs: -100 }, "error"],
  ["connect-failed", 1_000, { respondedAtMs: -100 }, "busy"],
  ["connect-failed", 1_000, { respondedAtMs: -1_100 }, "error"],
  ["pool-full", 100, { respondedAtMs: -100 }, "busy"],
  ["pool-full", 1_000, {}, "unknown"],
  ["timed-out", 1_000, { succeededAtMs: 100 }, "slow"],
  ["timed-out", 1_000, { shedAtMs: -100 }, "slow"],
  ["timed-out", 1_000, { succeededAtMs: -100, respondedAtMs: 100 }, "silence"],
  ["reset", 1_000, { succeededAtMs: 100, respondedAtMs: 100, shedAtMs: 100 }, "error"],
] as const)(
  "an attempt that ends with %s after %d ms (endpoint's history: %o) is classified as %s",
  (end, nowMs, times, verdict) => {
    const load = Object.assign(new EndpointLoad(endpointNamed("a")), times);
    const attempt = {
      end,
      status: 0,
      refusedBy: undefined,
      hasResponse: false,
      beganAtMs: 0,
      nowMs,
    };
    expect(verdictOnFailure(attempt, load, TIMEOUTS)).toBe(verdict);
  },
);

test.each([
  [2_000, -1, "silence"],
  [2_000, 500, "abandoned"],
  [500, -1, "unanswered"],
  [50, -1, "abandoned"],
] as const)(
  "a request that its client abandons after %d ms (endpoint's last response: at %d ms) is classified as %s",
  (ms, respondedAtMs, verdict) => {
    const load = Object.assign(new EndpointLoad(endpointNamed("a")), { respondedAtMs });
    expect(verdictOnAbandoned(load, 0, ms)).toBe(verdict);
  },
);

test.each([
  ["a served connection that is reset", "asked answered", "reset", 5, true, "busy"],
  ["an unused connection that is reset", "", "reset", 60_000, true, "unknown"],
  ["a check that only connects", "", "client", 5, true, "unknown"],
  ["a request that the instance closes", "asked", "instance", 5, true, "error"],
  ["a request that the client gives up", "asked", "client", 2_000, true, "silence"],
  ["a farewell without a reply", "asked", "client", 5, true, "unknown"],
  ["a connection that is closed at once", "", "instance", 5, false, "error"],
  ["a reset before any reply", "asked", "reset", 5, false, "error"],
  ["one-way traffic that the client ends", "asked", "client", 60_000, false, "worked"],
  ["one-way traffic that the instance ends", "asked", "instance", 5, false, "worked"],
] as const)(
  "a closed TCP connection is judged as evidence of the endpoint's health: %s",
  (_, events, closeEvent, durationMs, hasReplies, verdict) => {
    const [isAsked, isAnswered] = [events.includes("asked"), events.includes("answered")];
    const connection = { sentBytes: 0, receivedBytes: 0, isAsked, isAnswered, closeEvent };
    const protocol = { hasReplies, hasGreetings: false };
    const outcome = closeEvent === "reset" ? "failure" : "success";
    expect(verdictOnConnection(connection, durationMs, protocol, outcome)).toBe(verdict);
  },
);

test.each([
  [true, 2_000, "silence"],
  [true, 5, "unknown"],
  [false, 2_000, "unknown"],
])(
  "with greetings=%s, a client that leaves after %d ms without any byte gives the verdict %s",
  (hasGreetings, durationMs, verdict) => {
    const protocol = { hasReplies: true, hasGreetings };
    expect(verdictOnConnection(new ConnectionMeter(), durationMs, protocol, "success")).toBe(
      verdict,
    );
  },
);

test("requests that clients abandon at the same moment do not complete a streak of consecutive failures", () => {
  const row = { failuresInARow: 4, failedAtMs: 2_000 };
  const load = Object.assign(new EndpointLoad(endpointNamed("a")), row);
  expect([2_010, 2_200].map((ms) => verdictOnAbandoned(load, 0, ms))).toEqual([
    "unanswered",
    "silence",
  ]);
});
