import { expect, test } from "vitest";
import { agentConfigFrom } from "../config.ts";

const read = (fileText: string, flags = {}) =>
  agentConfigFrom({ flags, env: {}, fileText, filePath: "agent.yaml" });

function programsOf(fileText: string) {
  const config = read(fileText);
  return config.role === "machine" ? config.programs : [];
}

const WEB = "service: web, listen: '127.0.0.1:15011'";

test("a `programs` entry inherits the machine's settings, except the namespace, state folder and id", () => {
  const programs = programsOf(
    `id: m1\nstateDir: /s\ntimeouts: { request: 3s }\nprograms:\n` +
      `  - { ${WEB}, port: 8080, upstream: [orders:8080] }\n` +
      `  - { service: shop/cart, listen: '127.0.0.1:15012', upstream: [orders:8080] }`,
  );
  expect(programs).toMatchObject([
    {
      program: "default/web",
      id: "m1:web.default",
      stateDir: "/s/programs/web.default",
      instances: [{ instance: { namespace: "default", service: "web" } }],
      upstream: [{ namespace: "default" }],
    },
    { program: "shop/cart", instances: [], upstream: [{ namespace: "shop" }] },
  ]);
  expect(programs.map(({ timeouts }) => timeouts.request)).toEqual([3_000, 3_000]);
});

test("the instances of a `programs` entry inherit the entry's service and metadata", () => {
  const [web] = programsOf(`programs:
  - service: shop/web
    port: 8080
    metadata: { version: 1.10, team: a }
    instances: [{ port: 8081, metadata: { version: v2 } }]`);
  expect(web).toMatchObject({ listen: "", id: expect.stringMatching(/:web\.shop$/) });
  expect(
    web?.instances.map(({ instance }) => [
      instance.namespace,
      instance.service,
      ...instance.metadata.values(),
    ]),
  ).toEqual([
    ["shop", "web", "v2", "a"],
    ["shop", "web", "1.10", "a"],
  ]);
});

test.each([
  [
    `programs: [{ service: web, routes: [{ pathPrefix: /, service: a }] }]`,
    "routes: has no effect without listen",
  ],
  [`programs: [{ ${WEB}, metadata: { a: b } }]`, "metadata: has no effect without port"],
  [`programs: [{ ${WEB}, port: 80, metadata: { "": b } }]`, "programs[0].metadata"],
  [`upstream: [a:1]\nprograms: []`, "agent.yaml:1: upstream: belongs to one program"],
  [`workers: 2\nprograms: []`, "workers: needs an agent of its own"],
  [`programs:\n  - { ${WEB}, health: /up }`, "agent.yaml:2: programs[0].health: has no effect"],
  [
    `programs:\n  - { ${WEB}, upstream: [nonsense] }`,
    "agent.yaml:2: programs[0].upstream[0]: nonsense is no",
  ],
  [`programs: [{ ${WEB}, instances: [{ service: b, port: 1 }] }]`, "give b an entry of its own"],
  [`programs: [{ ${WEB} }, { service: web, listen: '127.0.0.1:1' }]`, "has two entries"],
  [
    `programs: [{ ${WEB} }, { service: b, listen: '127.0.0.1:1', upstream: ['c=127.0.0.1:15011'] }]`,
    "127.0.0.1:15011 is also a port of default/web",
  ],
  [`programs: [{ service: web, listen: '127.0.0.1:15000' }]`, "the agent's admin port"],
  [`programs: [{ service: web, listen: '0.0.0.0:15011' }]`, "--insecure"],
])("the machine settings %s are rejected", (text, why) => {
  expect(() => read(text)).toThrow(why);
});
