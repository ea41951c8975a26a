import { expect, test } from "vitest";
import type { PlacedUpstream } from "../../../../routing/core/upstream-places.ts";
import { captureRules, captureTableName } from "./capture-rules.ts";

const placed = (names: string[], address: string) =>
  ({ names, address, port: 5432, listen: "127.130.0.9:15004" }) as unknown as PlacedUpstream;

const OPTIONS = {
  salt: "one",
  upstreams: [placed(["postgres"], "127.129.0.1"), placed([], "127.0.0.1")],
  closedPorts: [8080, 9090, 8080],
  allowed: ["10.0.0.0/8", "fd00::/8"],
};

test("the capture rules redirect upstream addresses, and block application ports except from allowed networks", () => {
  const { script, proofAddress } = captureRules(OPTIONS);
  expect(script.match(/\S.*dport.*/g)).toEqual([
    "ip daddr 127.129.0.1 tcp dport 5432 dnat ip to 127.130.0.9:15004",
    `ip daddr ${proofAddress} tcp dport 15005 dnat ip to ${proofAddress}:15004`,
    "ip saddr 10.0.0.0/8 tcp dport { 8080, 9090 } accept",
    "ip6 saddr fd00::/8 tcp dport { 8080, 9090 } accept",
    'iif != "lo" tcp dport { 8080, 9090 } reject with tcp reset',
  ]);
});

test("new capture rules replace the agent's previous nftables table", () => {
  const [before, after] = [captureRules(OPTIONS), captureRules({ ...OPTIONS, closedPorts: [] })];
  expect(after.script).toContain(`delete table inet ${before.table}\n`);
  expect(after.script).not.toContain("reject");
  expect(after.proofAddress).not.toBe(before.proofAddress);
  expect(captureTableName("two")).not.toBe(before.table);
});
