import { expect, test } from "vitest";
import { aTrafficReport, equalLatencies } from "../../../test/support/telemetry/traffic-reports.ts";
import { trafficCodec, trafficFromWire, trafficToWire } from "./traffic.ts";

const endpoints = [
  { succeeded: 5, clientErrors: 1, failed: 2, cancelled: 1, ...equalLatencies(7, 3) },
];

test("inbound and outbound traffic reports are unchanged by encoding and decoding", () => {
  const reports = [
    aTrafficReport({ endpoints, retries: 2 }),
    aTrafficReport({ endpoints, isServed: true }),
  ];
  expect(
    [...trafficCodec.encode(reports)].flatMap((bytes) => trafficCodec.decode(bytes).sums),
  ).toEqual(reports);
});

test("request counts are derived from attempt counts in a report from an agent that counts no requests", () => {
  const message = trafficToWire([aTrafficReport({ endpoints, unavailable: 1, requests: [] })]);
  const services = message.services.map((service) => ({ ...service, countsRequests: false }));
  const [report] = trafficFromWire({ ...message, services });
  expect(report?.requests.map(({ outcome, count }) => `${count} ${outcome}`)).toEqual([
    "4 success",
    "1 client_error",
    "2 server_error",
    "1 abandoned",
    "1 no_response",
  ]);
});

test("sums that overflow their fields are sent as the largest value", () => {
  const huge = 2 ** 32;
  const counts = { succeeded: huge, failed: huge, cancelled: huge, clientErrors: huge };
  const gauges = { inFlight: huge, ejectedBy: huge, latency: [huge, huge, huge] };
  const routes = [{ rule: "r", backend: "b", succeeded: huge, failed: huge, latencySumMs: 0 }];
  const callers = [{ id: "", address: "", allowed: huge, refused: huge, audited: huge }];
  const endpoints = [{ ...counts, ...gauges }];
  const sent = aTrafficReport({ endpoints, retries: huge, unavailable: huge, routes });
  const served = { ...aTrafficReport({ isServed: true }), callers };
  const decoded = [...trafficCodec.encode([sent, served])].flatMap(
    (bytes) => trafficCodec.decode(bytes).sums,
  );
  expect(decoded).toMatchObject([
    { retries: huge - 1, endpoints: [{ failed: huge - 1 }], routes: [{ failed: huge - 1 }] },
    { callers: [{ allowed: huge - 1 }] },
  ]);
});
