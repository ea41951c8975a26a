import { expect, test } from "vitest";
import { endpointNamed } from "../../../test/support/proxy/loads.ts";
import { EndpointLoad } from "../../core/balancing/endpoint-load.ts";
import { excuseFor } from "./busy-endpoint.ts";

const TIMEOUTS = { quickConnectMs: 250, settings: { connectTimeoutMs: 1_000 } };

test.each([
  ["connect-failed", 1, { respondedAtMs: 1 }, undefined],
  ["connect-failed", 250, { respondedAtMs: 100 }, "busy"],
  ["connect-failed", 250, { respondedAtMs: -100 }, undefined],
  ["connect-failed", 1_000, { respondedAtMs: -100 }, "busy"],
  ["connect-failed", 1_000, { respondedAtMs: -1_100 }, undefined],
  ["pool-full", 100, { respondedAtMs: -100 }, "busy"],
  ["pool-full", 1_000, {}, undefined],
  ["timed-out", 1_000, { succeededAtMs: 100 }, "slow"],
  ["timed-out", 1_000, { shedAtMs: -100 }, "slow"],
  ["timed-out", 1_000, { succeededAtMs: -100, respondedAtMs: 100 }, undefined],
  ["reset", 1_000, { succeededAtMs: 100, respondedAtMs: 100, shedAtMs: 100 }, undefined],
] as const)("%s after %d ms with %o has the excuse %s", (end, nowMs, times, excuse) => {
  const load = Object.assign(new EndpointLoad(endpointNamed("a")), times);
  const attempt = { end, status: 0, refusedBy: undefined, beganAtMs: 0, nowMs };
  expect(excuseFor(attempt, load, TIMEOUTS)).toBe(excuse);
});
