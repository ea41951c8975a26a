import { expect, test } from "vitest";
import { agentConfigFrom } from "../config.ts";
import { diffInstances } from "../runtime/instance-changes.ts";
import { planApplicationReload } from "./reload-plan.ts";

const config = (fileText: string) => agentConfigFrom({ flags: {}, env: {}, fileText });
const instance = (more = "") => `instances: [{ service: a, id: a-1, port: 80${more} }]`;

test.each([
  ["", "# nothing", [], []],
  ["", "timeouts: { request: 1s }\nid: other", ["timeouts"], ["id"]],
  ["", "listen: 127.0.0.1:1\nadmin: 127.0.0.1:2", ["listen", "admin"], []],
  [
    "",
    "listen: 0.0.0.0:1\nadmin: 0.0.0.0:2\ntls: { cert: a, key: b }",
    [],
    ["admin", "listen", "tls"],
  ],
  ["", "upstream: [a:1]", ["subscribe", "upstream"], []],
  ["", "subscribe: [a]", ["subscribe"], []],
  ["", 'subscribe: ["*"]', [], ["subscribe"]],
  ["", "controlPlane: [127.0.0.1:1]", [], ["controlPlane"]],
  ["", "tokenFile: tokens", [], ["tokenFile"]],
  [instance(), `namespace: shop\n${instance()}`, [], ["instances", "namespace"]],
  [instance(), instance(", inbound: 127.0.0.1:1"), ["instances"], []],
  [instance(", inbound: 127.0.0.1:1"), "", ["instances"], []],
  [
    instance(", inbound: 127.0.0.1:1"),
    instance(", inbound: 127.0.0.1:1, weight: 5"),
    ["instances"],
    [],
  ],
])(
  "reloading from %j to %j applies %j, and needs a restart for %j",
  (before, after, applied, needRestart) => {
    const plan = planApplicationReload(config(before), config(after));
    expect([plan.applied.toSorted(), plan.needRestart.toSorted()]).toEqual([
      applied.toSorted(),
      needRestart,
    ]);
    const again = planApplicationReload(plan.settings, config(after));
    expect([again.applied, again.needRestart]).toEqual([[], plan.needRestart]);
  },
);

test("after a reload, the effective settings omit changes that need a restart", () => {
  const { sources } = planApplicationReload(
    config(""),
    config("accessLog: all\nnamespace: shop"),
  ).settings;
  const shown = Object.fromEntries(sources.map(({ name, value }) => [name, value]));
  expect(shown).toMatchObject({ accessLog: "all", namespace: "default" });
});

test.each([
  [", weight: 5, metadata: { a: b }", "updated"],
  [", probe: { http: /up }", "updated"],
  [", probe: { none: true }", "started"],
  [", inbound: auto", "started"],
])(
  "when %s is added to an instance's settings, a reload lists the instance as %s",
  (more, kind) => {
    const changes = diffInstances(config(instance()).instances, config(instance(more)).instances);
    expect(Object.entries(changes).flatMap(([name, list]) => list.map(() => name))).toEqual([kind]);
  },
);
