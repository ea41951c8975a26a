import { expect, test } from "vitest";
import { agentConfigFrom, gatewayConfigFrom } from "../config.ts";
import { instanceChanges, planAgentReload } from "./reload-plan.ts";

const config = (fileText: string) => agentConfigFrom({ flags: {}, env: {}, fileText });
const instance = (more = "") => `instances: [{ service: a, id: a-1, port: 80${more} }]`;

test.each([
  ["", "# nothing", [], []],
  ["", "timeouts: { request: 1s }\nlisten: 127.0.0.1:1", ["timeouts"], ["listen"]],
  ["", "subscribe: [a]", ["subscribe"], []],
  ["", 'subscribe: ["*"]', [], ["subscribe"]],
  ["", "controlPlane: [127.0.0.1:1]", [], ["controlPlane"]],
  ["", "tokenFile: tokens", [], ["tokenFile"]],
  [instance(), `namespace: shop\n${instance()}`, [], ["instances", "namespace"]],
  [
    instance(),
    instance(", inbound: 127.0.0.1:1"),
    [],
    ["instance default/a/a-1, which has an inbound port"],
  ],
  [instance(", inbound: 127.0.0.1:1"), "", ["instances"], []],
  [
    instance(", inbound: 127.0.0.1:1"),
    instance(", inbound: 127.0.0.1:1, weight: 5"),
    ["instances"],
    [],
  ],
])(
  "from %j to %j: %j is applied, and %j needs a restart",
  (before, after, applied, needRestart) => {
    const plan = planAgentReload(config(before), config(after));
    expect([plan.applied, plan.needRestart.toSorted()]).toEqual([applied, needRestart]);
    const again = planAgentReload(plan.settings, config(after));
    expect([again.applied, again.needRestart]).toEqual([[], plan.needRestart]);
  },
);

test("a gateway names its own settings that need a restart", () => {
  const of = (more: string) =>
    gatewayConfigFrom({ flags: {}, env: {}, fileText: `route: edge\nhttp: 127.0.0.1:80\n${more}` });
  const plan = planAgentReload(of(""), of("headTimeout: 3s\naccessLog: all"));
  expect([plan.applied, plan.needRestart]).toEqual([["accessLog"], ["headTimeout"]]);
});

const PAIR = "[{ cert: a.crt, key: a.key }]";
const OTHER = "[{ cert: b.crt, key: b.key }]";
const listener = (listen: string, certificates: string) =>
  `listeners: [{ listen: ${listen}, route: other, certificates: ${certificates} }]`;

test.each([
  [`certificates: ${OTHER}\n${listener("127.0.0.1:1", PAIR)}`, ["certificates"], [], "b a"],
  [`certificates: ${PAIR}\n${listener("127.0.0.1:1", OTHER)}`, ["listeners"], [], "a b"],
  [`certificates: ${PAIR}\n${listener("127.0.0.1:2", OTHER)}`, [], ["listeners"], "a a"],
  [`certificates: ${PAIR}\n${listener("127.0.0.1:1", "[]")}`, [], ["listeners"], "a a"],
  [`acme: letsencrypt\n${listener("127.0.0.1:1", PAIR)}`, [], ["certificates", "acme"], "a a"],
])("a gateway's open ports take other certificates: %j", (text, applied, needRestart, files) => {
  const ports = "route: edge\nhttp: 127.0.0.1:80\nhttps: 127.0.0.1:443\n";
  const of = (more: string) => gatewayConfigFrom({ flags: {}, env: {}, fileText: ports + more });
  const running = of(`certificates: ${PAIR}\n${listener("127.0.0.1:1", PAIR)}`);
  const plan = planAgentReload(running, of(text));
  const inUse = plan.settings.gateway?.ports.flatMap((port) => port.certificates);
  expect(plan).toMatchObject({ applied, needRestart });
  expect(inUse?.map(({ cert }) => cert[0]).join(" ")).toBe(files);
});

test("the effective settings show what is in use", () => {
  const { sources } = planAgentReload(
    config(""),
    config("accessLog: all\nlisten: 127.0.0.1:1"),
  ).settings;
  const shown = Object.fromEntries(sources.map(({ name, value }) => [name, value]));
  expect(shown).toMatchObject({ accessLog: "all", listen: "127.0.0.1:15001" });
});

test.each([
  [", weight: 5, metadata: { a: b }", "relabelled"],
  [", probe: { http: /up }", "started"],
])("an instance that gains %s is %s", (more, kind) => {
  const changes = instanceChanges(config(instance()).instances, config(instance(more)).instances);
  expect(Object.entries(changes).flatMap(([name, list]) => list.map(() => name))).toEqual([kind]);
});
