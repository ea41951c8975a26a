import { expect, test } from "vitest";
import { History, type RequestRecord } from "./history.ts";
import type { Answer } from "./messages.ts";

const LOCAL: Answer = {
  region: "edge",
  host: "a",
  caller: "spiffe://weir/ns/default/svc/web",
  callerRegion: undefined,
};
const FOREIGN: Answer = { ...LOCAL, region: "eu", callerRegion: "edge" };

test.each<[string, Partial<RequestRecord>, string[]]>([
  ["a local response", { answer: LOCAL }, []],
  ["a failover during an outage", { answer: FOREIGN, startMs: 5 }, []],
  ["a failover after the outage", { answer: FOREIGN }, ["local-first"]],
  [
    "a failover of another service",
    { answer: FOREIGN, startMs: 5, service: "stock" },
    ["local-first"],
  ],
  ["a failure where only failover is tolerated", { failure: "503", startMs: 5 }, ["safe"]],
  ["a second border", { answer: { ...FOREIGN, region: "us" }, to: "eu" }, ["one-border"]],
  [
    "a foreign caller that looks local",
    { answer: { ...LOCAL, region: "eu" }, to: "eu" },
    ["trust"],
  ],
  ["a repeated delivery", { answer: LOCAL, id: 2 }, ["failover"]],
])("the history judges %s", (_, request, violated) => {
  const history = new History();
  history.faults.push({ name: "deploy", guarantee: "safe", startMs: 0 });
  history.tolerances.push({
    outcome: "failover",
    selects: ({ service }) => service === "orders",
    startMs: 0,
    endMs: 10,
  });
  const flow = { caller: "agent", from: "edge", service: "orders", to: undefined } as const;
  history.requests.push({ ...flow, id: 1, holdMs: 0, startMs: 20, endMs: 30, ...request });
  expect(history.violations([1, 2, 2]).map(({ guarantee }) => guarantee)).toEqual(violated);
});
