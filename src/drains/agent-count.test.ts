import { expect, test } from "vitest";
import { countAgents, type ServiceAgent } from "../discovery/core/drain-state/drain-barrier.ts";

const AGENT: ServiceAgent = { agentId: "a", ackedVersion: 1, inFlightTo: () => 0 };
const XDS: ServiceAgent = { ...AGENT, callsBefore: () => expect.unreachable() };

test.each<[string, number, ServiceAgent[]]>([
  ["two subscriptions of one xDS client", 1, [XDS, { ...XDS }]],
  ["two xDS clients", 2, [XDS, { ...XDS, agentId: "b" }]],
  ["two agents with the same id", 2, [AGENT, { ...AGENT }]],
  ["a connected and a lost xDS client with the same id", 2, [XDS, { ...XDS, lostForMs: 0 }]],
])("a drain counts %s as %i", (_, count, agents) => {
  expect(countAgents(agents)).toBe(count);
});
