import { expect, test } from "vitest";
import { gatewayConfigFrom, gatewaySettings } from "./config.ts";
import { planGatewayReload } from "./reload-plan.ts";

test("a gateway reload reports the changed settings that need a restart", () => {
  const of = (more: string) =>
    gatewayConfigFrom({ flags: {}, env: {}, fileText: `route: edge\nhttp: 127.0.0.1:80\n${more}` });
  const plan = planGatewayReload(of(""), of("headTimeout: 3s\naccessLog: all"));
  expect([plan.applied, plan.needRestart]).toEqual([["accessLog"], ["headTimeout"]]);
});

const PAIR = "[{ cert: a.crt, key: a.key }]";
const OTHER = "[{ cert: b.crt, key: b.key }]";
const listener = (listen: string, certificates: string) =>
  `listeners: [{ listen: ${listen}, route: other, certificates: ${certificates} }]`;

test.each([
  [`certificates: ${OTHER}\n${listener("127.0.0.1:1", PAIR)}`, ["certificates"], [], "b a"],
  [`certificates: ${PAIR}\n${listener("127.0.0.1:1", OTHER)}`, ["listeners"], [], "a b"],
  [`certificates: ${PAIR}\n${listener("127.0.0.1:2", OTHER)}`, ["listeners"], [], "a b"],
  [`certificates: ${PAIR}\n${listener("127.0.0.1:1", "[]")}`, ["listeners"], [], "a"],
  [`acme: letsencrypt\n${listener("127.0.0.1:1", PAIR)}`, [], ["certificates", "acme"], "a a"],
  [
    `certificates: ${OTHER}\nproxyProtocol: [10.0.0.0/8]`,
    ["certificates"],
    ["proxyProtocol", "listeners"],
    "b a",
  ],
])(
  "a gateway reload to the settings %j updates the certificates of the ports that stay open",
  (text, applied, needRestart, files) => {
    const ports = "route: edge\nhttp: 127.0.0.1:80\nhttps: 127.0.0.1:443\n";
    const of = (more: string) => gatewayConfigFrom({ flags: {}, env: {}, fileText: ports + more });
    const running = of(`certificates: ${PAIR}\n${listener("127.0.0.1:1", PAIR)}`);
    const plan = planGatewayReload(running, of(text));
    const inUse = gatewaySettings(plan.settings).ports.flatMap((port) => port.certificates);
    expect([plan.applied, plan.needRestart.toSorted()]).toEqual([applied, needRestart.toSorted()]);
    expect(inUse.map(({ cert }) => cert[0]).join(" ")).toBe(files);
  },
);
