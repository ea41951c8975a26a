import { expect, test } from "vitest";
import {
  type ModelledCall,
  type ModelledFault,
  ModelledMesh,
  SERVER_ERROR,
} from "../../../../test/support/check/modelled-mesh.ts";
import { aRegisterInput } from "../../../../test/support/control-plane/control-plane.ts";
import { seededRandom } from "../../../../test/support/determinism/seeded-random.ts";
import { aLeaseKey } from "../../../../test/support/registry/builders.ts";
import { aTrafficReport } from "../../../../test/support/telemetry/traffic-reports.ts";
import { SUCCESS_RESULT } from "../../../shared/core/request-outcome.ts";
import { EMPTY_STATUS } from "../../../shared/core/status-report.ts";
import { NO_CONNECTIONS } from "../../../telemetry/core/connection-counts.ts";

const MACHINES = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"] as const;
const SHOP = {
  web: ["checkout"],
  checkout: ["rates", "rates", "rates", "stock"],
  rates: [],
  stock: [],
};

/** Starts two instances of each service on different machines, and lets the mesh run well for a while. */
async function aMesh(
  calls: Readonly<Record<string, readonly string[]>> = SHOP,
  random = seededRandom(1),
) {
  const mesh = new ModelledMesh(calls, random);
  for (const [i, service] of Object.keys(calls).entries())
    for (const step of [0, 1]) mesh.start(service, MACHINES[(i + step) % MACHINES.length] ?? "");
  await mesh.run(15);
  return { mesh, random };
}

async function applyRoute(
  { plane }: ModelledMesh,
  name: string,
  spec: object = { rules: [{ timeout: "1s" }] },
): Promise<void> {
  const route = {
    kind: "Route",
    namespace: "default",
    name,
    etag: "",
    source: "",
    spec: JSON.stringify(spec),
  };
  await plane.access.resources.apply({ name: "ana", peer: "" }, [route], {
    isValidateOnly: false,
    requestId: "",
  });
}

test("a failing dependency comes first, names its victims, and sends the only alarm", async () => {
  const { mesh, random } = await aMesh();
  mesh.fault = ({ to }) => (to.service === "rates" && random() < 0.2 ? SERVER_ERROR : undefined);
  await mesh.run(90);
  const causedBy = { id: "service-errors", subject: "rates" };
  expect(await mesh.findings()).toMatchObject([
    { ...causedBy, affects: ["web", "checkout"] },
    { causedBy, what: expect.stringContaining("The likely cause is rates.") },
    { causedBy },
  ]);
  mesh.fault = () => undefined;
  await mesh.run(85);
  expect(await mesh.findings()).toEqual([]);
  expect(mesh.sent).toMatchObject([
    { subject: "rates", what: expect.stringContaining("This affects web, checkout.") },
  ]);
});

test("the advice after a crash is to start the application again, not to add an instance", async () => {
  const { mesh } = await aMesh({ web: [] });
  const input = aRegisterInput({ id: "a" });
  mesh.plane.replica.register(input);
  await mesh.run(1);
  void mesh.plane.replica.deregister(aLeaseKey("a"));
  const { registrationId } = input.instance;
  const exit = { code: 3, signal: "" };
  const instances = [{ service: "default/orders", instanceId: "a", registrationId, exit }];
  mesh.plane.statusReports.open("agent", "run").report({ ...EMPTY_STATUS, instances, sequence: 1 });
  await mesh.run(5);
  expect((await mesh.findings()).find(({ subject }) => subject === "orders")).toMatchObject({
    what: expect.stringMatching(
      /The instance a crashed .* ago: the application exited with code 3/,
    ),
    fix: expect.stringMatching(/^weir endpoints orders .* started it again$/),
  });
});

test("the victims on shared agents follow their cause, and the text admits the doubt", async () => {
  const { mesh, random } = await aMesh();
  mesh.agents = "shared";
  mesh.fault = ({ to }) => (to.service === "rates" && random() < 0.2 ? SERVER_ERROR : undefined);
  await mesh.run(90);
  const what = expect.stringContaining("The cause may be rates, but several services share");
  const effect = { causedBy: { subject: "rates" }, what };
  expect(await mesh.findings()).toMatchObject([{ subject: "rates" }, effect, effect]);
  expect(mesh.sent).toMatchObject([{ subject: "rates" }]);
});

test("the old failures of a neighbour on a shared agent do not explain a new outage", async () => {
  const { mesh } = await aMesh({ web: [], reports: ["rates"], rates: [] });
  mesh.agents = "shared";
  mesh.fault = ({ to }) => (to.service === "rates" ? SERVER_ERROR : undefined);
  await mesh.run(120);
  mesh.fault = ({ to }) => (to.service === "reports" ? undefined : SERVER_ERROR);
  await mesh.run(80);
  const finding = (await mesh.findings()).find(({ subject }) => subject === "web");
  expect(finding).toMatchObject({ what: expect.not.stringContaining("rates") });
  expect(mesh.sent.map(({ subject }) => subject)).toEqual(["rates", "web"]);
});

test("if no caller has a name, the likely cause comes first, and no link is claimed", async () => {
  const { mesh, random } = await aMesh();
  mesh.agents = "nameless";
  mesh.fault = ({ to }) => (to.service === "rates" && random() < 0.2 ? SERVER_ERROR : undefined);
  await mesh.run(30);
  const findings = await mesh.findings();
  expect(findings.map(({ subject }) => subject)).toEqual(["rates", "checkout", "web"]);
  expect(JSON.stringify(findings)).not.toMatch(/affects|cause/);
});

test("a dependency that fails now and then does not hide its caller's own outage", async () => {
  const { mesh, random } = await aMesh();
  const flaky: ModelledFault = ({ to }) =>
    to.service === "stock" && random() < 0.15 ? SERVER_ERROR : undefined;
  mesh.fault = flaky;
  await mesh.run(90);
  mesh.fault = (call) =>
    call.to.service === "checkout" && random() < 0.8 ? SERVER_ERROR : flaky(call);
  await mesh.run(40);
  expect((await mesh.findings())[0]).toMatchObject({ subject: "checkout", affects: ["web"] });
  expect(mesh.sent.map(({ subject }) => subject)).toEqual(["stock", "checkout"]);
});

test("an old alarm about one operation does not hide a later outage", async () => {
  const { mesh } = await aMesh({ web: ["rates"], rates: [] });
  mesh.fault = ({ to, operation }) =>
    to.service === "rates" && operation === "POST /pay" ? SERVER_ERROR : undefined;
  await mesh.run(420);
  const before = mesh.sent.length;
  expect(mesh.sent).toMatchObject([
    { subject: "rates", what: expect.stringContaining("for POST /pay") },
  ]);
  mesh.fault = ({ to }) => (to.service === "rates" ? SERVER_ERROR : undefined);
  await mesh.run(100);
  expect(mesh.sent.slice(before)).toContainEqual(
    expect.objectContaining({
      subject: "rates",
      what: expect.not.stringContaining("for POST /pay"),
    }),
  );
});

test("an old alarm about one operation does not hide the failure of another", async () => {
  const { mesh } = await aMesh({ shop: [] });
  const run = async (seconds: number, ...failing: string[]) => {
    for (let i = 0; i < seconds; i++) {
      const requests = Object.entries({ Browse: 950, Export: 10, Pay: 30 }).map(
        ([operation, count]) => ({
          ...(failing.includes(operation) ? SERVER_ERROR : SUCCESS_RESULT),
          ...{ operation, count, endpoint: "shop-0", latency: [], latencySumMs: 0 },
        }),
      );
      mesh.plane.traffic.reported({ ...aTrafficReport({ service: "shop" }), requests });
      await mesh.run(1);
    }
  };
  mesh.perSecond = 0;
  await run(600, "Export");
  await run(150, "Export", "Pay");
  const what = expect.stringMatching(/^100 % of requests for Pay failed.*Export \(100 %\)/);
  expect(await mesh.findings()).toMatchObject([{ what }]);
  expect(mesh.sent).toMatchObject([
    { what: expect.stringContaining("for Export") },
    { what: expect.stringMatching(/for Pay failed.*Export/) },
  ]);
  const [, ratio] = /^weir_service_alarm_ratio\{.*"Pay".*\} (.*)$/m.exec(mesh.metrics()) ?? [];
  expect(Number(ratio)).toBeCloseTo(40 / 990, 3);
});

test("a database that was retired long ago is not blamed for a new problem", async () => {
  const { mesh } = await aMesh({ cart: [] });
  const ports = [{ name: "", port: 5_432, protocol: "tcp" } as const];
  const database = { service: "db", id: "db-1", leaseMs: 300_000, ports };
  mesh.plane.replica.register(aRegisterInput(database));
  const endpoints = [{ id: "db-1", connections: { ...NO_CONNECTIONS, open: 2 } }];
  mesh.plane.traffic.reported(aTrafficReport({ service: "db", source: "default/cart", endpoints }));
  await mesh.run(720);
  mesh.fault = () => SERVER_ERROR;
  await mesh.run(20);
  const finding = (await mesh.findings()).find(({ subject }) => subject === "cart");
  expect(finding).toMatchObject({ id: "service-errors", what: expect.not.stringContaining("db") });
});

test("a dependency within its thresholds is the cause if a caller multiplies its failures", async () => {
  const { mesh } = await aMesh({ web: Array.from({ length: 10 }, () => "rates"), rates: [] });
  let count = 0;
  mesh.fault = ({ to }) =>
    to.service === "rates" && ++count % 35 === 0 ? SERVER_ERROR : undefined;
  await mesh.run(90);
  const cause = { subject: "rates", severity: "error" };
  expect((await mesh.findings())[0]).toMatchObject({ ...cause, id: "dependency-failing" });
  expect(mesh.sent).toMatchObject([cause]);
  expect(mesh.metrics()).toContain('weir_alarms{rule="dependency-failing",severity="error"} 1\n');
  expect(mesh.metrics()).toContain(
    'weir_service_alarm_ratio{rule="dependency-failing",service="default/rates"',
  );
});

test("a bad version is named with its deploy", async () => {
  const { mesh } = await aMesh();
  const { id } = mesh.start("stock", MACHINES[1], "v2");
  mesh.fault = ({ to }) => (to.version === "v2" ? SERVER_ERROR : undefined);
  await mesh.run(20);
  const [first] = await mesh.findings();
  expect(first?.what).toContain(`limited to version v2 (the instance ${id} on 10.0.0.2)`);
  expect(first?.what).toContain("A deploy of version v2 started 1s before the problem began.");
});

test.each([
  ["refusals", { outcome: "refused", cause: "rule:all" }, "service-refused"],
  ["client errors", { outcome: "client_error", cause: "404" }, "dependency-failing"],
] as const)("%s after a changed Route name the Route", async (_, result, id) => {
  const { mesh } = await aMesh();
  await applyRoute(mesh, "stock");
  mesh.fault = ({ to }) => (to.service === "stock" ? result : undefined);
  await mesh.run(20);
  const what = expect.stringContaining("The Route stock was changed 1s before");
  expect((await mesh.findings())[0]).toMatchObject({ id, subject: "stock", what });
});

test("an instance stays a finding while callers eject it, although no request fails", async () => {
  const { mesh } = await aMesh({ orders: [] });
  const report = async (seconds: number, hung: { ejectedBy?: number; succeeded?: number }) => {
    for (let i = 0; i < seconds; i++) {
      const endpoints = [
        { id: "orders-0", ...hung },
        { id: "orders-1", succeeded: 5 },
      ];
      mesh.plane.traffic.reported(aTrafficReport({ endpoints }));
      mesh.clock.advance(1_000);
    }
    return mesh.findings();
  };
  expect(await report(150, { ejectedBy: 1 })).toMatchObject([
    {
      id: "instance-failing",
      what: expect.stringContaining("orders-0"),
      fix: expect.stringContaining("weir drain orders orders-0"),
    },
  ]);
  expect(await report(10, { succeeded: 5 })).toEqual([]);
});

async function startMaintenance({ plane }: ModelledMesh, target: string): Promise<void> {
  const { signal } = new AbortController();
  await plane.access.maintenance.start(
    { name: "ana", peer: "" },
    { target, reason: "" },
    0,
    signal,
  );
}

test.each([
  [true, []],
  [false, ["machine 10.0.0.9"]],
])("a machine that is switched off (drained: %s) raises the alarms %j", async (isDrained, sent) => {
  const { mesh } = await aMesh();
  const address = { kind: "ip", value: "10.0.0.9" } as const;
  for (const [i, service] of ["rates", "stock"].entries()) {
    const ports = [{ name: "", port: 9_000 + i, protocol: "http1" } as const];
    mesh.plane.replica.register(aRegisterInput({ service, id: "spare", address, ports }));
  }
  await mesh.run(2);
  if (isDrained) await startMaintenance(mesh, address.value);
  await mesh.run(120);
  expect(mesh.sent.map(({ subject }) => subject)).toEqual(sent);
});

test("the victims of a planned outage are not blamed for each other", async () => {
  const { mesh } = await aMesh({ cart: [], mail: [] });
  const address = { kind: "ip", value: "10.0.0.9" } as const;
  const ports = [{ name: "", port: 5_432, protocol: "tcp" } as const];
  const database = { service: "db", id: "db-1", leaseMs: 300_000, address, ports };
  mesh.plane.replica.register(aRegisterInput(database));
  const endpoints = [{ id: "db-1", connections: { ...NO_CONNECTIONS, open: 2 } }];
  for (const source of ["default/cart", "default/mail"])
    mesh.plane.traffic.reported(aTrafficReport({ service: "db", source, endpoints }));
  await mesh.run(5);
  await startMaintenance(mesh, address.value);
  mesh.fault = () => SERVER_ERROR;
  await mesh.run(90);
  const what = expect.stringMatching(/The likely cause is db\.$/);
  expect(mesh.sent).toMatchObject([
    { subject: "cart", what },
    { subject: "mail", what },
  ]);
});

test("a drain does not excuse the failures of the remaining instance", async () => {
  const { mesh } = await aMesh({ orders: [] });
  await startMaintenance(mesh, MACHINES[0]);
  mesh.instances.shift();
  mesh.fault = () => SERVER_ERROR;
  await mesh.run(80);
  expect(mesh.sent).toMatchObject([{ rule: "service-errors", subject: "orders" }]);
});

test.each([{ source: "default/cart" }, { possibleSources: ["default/cart", "default/mail"] }])(
  "a dead database is the cause, although its closed port reports no calls of %j",
  async (from) => {
    const { mesh } = await aMesh({ web: ["cart"], cart: [] });
    const database = {
      service: "db",
      id: "db-1",
      leaseMs: 300_000,
      ports: [{ name: "", port: 5_432, protocol: "tcp" } as const],
    };
    mesh.plane.replica.register(aRegisterInput(database));
    const endpoints = [{ id: "db-1", connections: { ...NO_CONNECTIONS, open: 2 } }];
    mesh.plane.traffic.reported(aTrafficReport({ service: "db", ...from, endpoints }));
    await mesh.run(5);
    mesh.plane.replica.register(
      aRegisterInput({ ...database, health: "unhealthy", generation: 2 }),
    );
    mesh.fault = ({ to }) => (to.service === "cart" ? SERVER_ERROR : undefined);
    await mesh.run(20);
    expect((await mesh.findings())[0]).toMatchObject({
      id: "service-without-endpoints",
      subject: "db",
      affects: ["web", "cart"],
    });
  },
);

test("the advice about traffic addresses the server as the asking command does", async () => {
  const { mesh } = await aMesh({ orders: [] });
  mesh.fault = () => SERVER_ERROR;
  await mesh.run(20);
  const asker = { serverAddress: "cp:7400", commandFlags: " --server cp:7400" };
  const { findings } = await mesh.monitor.diagnose({ namespace: "", clientVersion: "", ...asker });
  expect(findings[0]?.fix).toBe("weir stat orders --server cp:7400");
});

test("a single server applies the cluster's rules instead of skipping them", async () => {
  const { checked } = await new ModelledMesh({}, seededRandom(1)).monitor.diagnose();
  expect(checked).toContain("member-dead");
});

test("the diagnosis of one namespace omits the services of another", async () => {
  const { mesh } = await aMesh();
  mesh.fault = () => SERVER_ERROR;
  await mesh.run(20);
  expect(await mesh.findings("default")).not.toEqual([]);
  expect(await mesh.findings("shop")).toEqual([]);
});

function crosses({ from, to }: ModelledCall, pair: readonly string[]): boolean {
  return from.machine !== to.machine && pair.includes(from.machine) && pair.includes(to.machine);
}

test("measured packet loss is a finding only while it lasts, and background loss is none", async () => {
  const { mesh, random } = await aMesh();
  mesh.losesPacket = () => random() < 0.002;
  await mesh.run(60);
  expect(await mesh.findings()).toEqual([]);
  mesh.losesPacket = (call) => crosses(call, MACHINES.slice(1, 3)) && random() < 0.25;
  await mesh.run(20);
  expect((await mesh.findings())[0]?.what).toMatch(
    /^Packets between the machines 10.0.0.2 and 10.0.0.3 are lost \([12]\d %/,
  );
  mesh.losesPacket = () => false;
  await mesh.run(30);
  expect(await mesh.findings()).toEqual([]);
});

/** Reports for ten seconds that half of the packets are lost on each path. */
async function losePackets(mesh: ModelledMesh, ...paths: [from: string, address: string][]) {
  const packets = paths.map(([from, address]) => ({ from, address, sent: 4, lost: 2 }));
  for (let second = 0; second < 10; second++) {
    mesh.plane.traffic.reported(aTrafficReport({ service: "rates", packets }), "127.0.0.1:40000");
    await mesh.run(1);
  }
}

test("packets to a machine that is down are no fault of the network, also after its return", async () => {
  const { mesh } = await aMesh();
  await losePackets(mesh, [MACHINES[0], "10.0.0.77"]);
  expect(await mesh.findings()).toEqual([]);
  await mesh.run(5);
  mesh.perSecond = 0;
  mesh.start("rates", "10.0.0.77");
  await mesh.run(3);
  expect(await mesh.findings()).toEqual([]);
});

test.each([
  ["one machine", ["10.0.0.8"], "machine 10.0.0.8", "each of the machines 10.0.0.3, 10.0.0.4"],
  [
    "two groups of machines",
    ["10.0.0.8", "10.0.0.9"],
    "network between 10.0.0.3 and 10.0.0.8",
    "Paths to 10.0.0.4, 10.0.0.9 are affected too.",
  ],
])("loss on all paths of %s is one finding", async (_, senders, subject, text) => {
  const { mesh } = await aMesh();
  const paths = senders.flatMap((from) =>
    MACHINES.slice(2).map((to): [string, string] => [from, to]),
  );
  await losePackets(mesh, ...paths);
  expect(await mesh.findings()).toMatchObject([{ subject, what: expect.stringContaining(text) }]);
});

test("packet loss between two machines does not hide a blocked path between two others", async () => {
  const { mesh } = await aMesh();
  mesh.fault = (call) =>
    crosses(call, MACHINES.slice(0, 2))
      ? { outcome: "no_response", cause: "no connection" }
      : undefined;
  await mesh.run(20);
  await losePackets(mesh, ["10.0.0.9", MACHINES[3]]);
  const paths = (await mesh.findings()).filter(({ id }) => id === "network-path-failing");
  expect(paths.map(({ subject }) => subject)).toEqual([
    "network between 10.0.0.1 and 10.0.0.2",
    "network between 10.0.0.4 and 10.0.0.9",
  ]);
});

/** Draws six services that call each other, in cycles too. The last service has a caller. */
function aCallGraph(random: () => number): Record<string, string[]> {
  const names = ["a", "b", "c", "d", "e", "f"];
  const callees = (name: string, i: number): string[] => [
    ...names.slice(i + 1, i + 2),
    ...names.filter((other) => other !== name && random() < 0.12),
  ];
  return Object.fromEntries(names.map((name, i) => [name, callees(name, i)]));
}

type Injection = (
  mesh: ModelledMesh,
  random: () => number,
) => { fault: ModelledFault; names: RegExp };

function anInstanceOf({ instances }: ModelledMesh, random: () => number) {
  const {
    service = "",
    id = "",
    machine = "",
  } = instances[Math.floor(random() * instances.length)] ?? {};
  return { service, id, machine };
}

const INJECTIONS: Readonly<Record<string, Injection>> = {
  "a service that fails one call in five"(mesh, random) {
    const { service } = anInstanceOf(mesh, random);
    const fault: ModelledFault = ({ to }) =>
      to.service === service && random() < 0.2 ? SERVER_ERROR : undefined;
    return { fault, names: new RegExp(`^${service}: (?!.*limited to)`) };
  },
  "a rare method"(mesh, random) {
    const { service } = anInstanceOf(mesh, random);
    const fault: ModelledFault = ({ to, operation }) =>
      to.service === service && operation === "POST /pay" ? SERVER_ERROR : undefined;
    return { fault, names: new RegExp(`^${service}: .*POST /pay`) };
  },
  "a hung instance"(mesh, random) {
    const { service, id } = anInstanceOf(mesh, random);
    return {
      fault: ({ to }) => (to.id === id ? 60_000 : undefined),
      names: new RegExp(`^${service}: .*the instance ${id} `),
    };
  },
  "a slow service"(mesh, random) {
    const { service } = anInstanceOf(mesh, random);
    return {
      fault: ({ to }) => (to.service === service ? 2_500 : undefined),
      names: new RegExp(`^${service}: `),
    };
  },
  "an unreachable machine"(mesh, random) {
    const { machine } = anInstanceOf(mesh, random);
    const fault: ModelledFault = ({ to }) =>
      to.machine === machine ? { outcome: "no_response", cause: "no connection" } : undefined;
    return { fault, names: new RegExp(`^machine ${machine}: `) };
  },
  "packet loss between two machines"(mesh, random) {
    const first = Math.floor(random() * 3);
    const pair: readonly string[] = MACHINES.slice(first, first + 2);
    mesh.losesPacket = (call) => crosses(call, pair) && random() < 0.25;
    const fault: ModelledFault = () => undefined;
    return { fault, names: new RegExp(`^network between ${pair.join(" and ")}: `) };
  },
};

const SEEDS = [1, 2, 3, 4];
const RUNS = [
  ...SEEDS.map((seed) => [seed, "own"] as const),
  [1, "shared"],
  [2, "shared"],
] as const;

test.each(Object.entries(INJECTIONS))(
  "in drawn call graphs, the first finding names %s",
  async (_, inject) => {
    for (const [seed, agents] of RUNS) {
      const random = seededRandom(seed);
      const { mesh } = await aMesh(aCallGraph(random), random);
      mesh.agents = agents;
      expect(await mesh.findings(), `seed ${seed}`).toEqual([]);
      const { fault, names } = inject(mesh, random);
      mesh.fault = fault;
      await mesh.run(60);
      const [first] = await mesh.findings();
      expect.soft(`${first?.subject}: ${first?.what}`, `seed ${seed}, ${agents}`).toMatch(names);
    }
  },
);

test("in drawn call graphs, rare failures and a pause of all processes are no problem", async () => {
  for (const seed of SEEDS) {
    const random = seededRandom(seed);
    const { mesh } = await aMesh(aCallGraph(random), random);
    mesh.fault = () => 200;
    await mesh.run(1);
    mesh.fault = () => (random() < 0.0005 ? SERVER_ERROR : undefined);
    await mesh.run(30);
    expect.soft(await mesh.findings(), `seed ${seed}`).toEqual([]);
  }
});

test("a service that loses its last instance does not end the alarm about its errors", async () => {
  const { mesh } = await aMesh({ orders: [] });
  mesh.fault = () => SERVER_ERROR;
  await mesh.run(80);
  for (const { id } of mesh.instances)
    mesh.plane.replica.register(
      aRegisterInput({
        service: "orders",
        id,
        health: "unhealthy",
        generation: 2,
        leaseMs: 300_000,
      }),
    );
  mesh.instances.length = 0;
  mesh.perSecond = 0;
  for (let second = 0; second < 100; second++) {
    const requests = [
      { ...SERVER_ERROR, operation: "GET /", endpoint: "", count: 5, latency: [], latencySumMs: 0 },
    ];
    mesh.plane.traffic.reported(aTrafficReport({ service: "orders", unavailable: 5, requests }));
    await mesh.run(1);
  }
  expect(await mesh.findings()).toMatchObject([
    { id: "service-without-endpoints" },
    { id: "service-errors", causedBy: { id: "service-without-endpoints" } },
  ]);
  expect(mesh.metrics()).toMatch(/weir_alarms\{[^}]*service-errors[^}]*\} 1/);
});

test("a broken Route is dated by its change, however long it lasts", async () => {
  const { mesh } = await aMesh();
  await applyRoute(mesh, "stock", { backends: [{ subset: { version: "v9" } }] });
  mesh.clock.advance(50_000);
  expect((await mesh.findings())[0]).toMatchObject({
    id: "service-route-fails",
    what: expect.stringContaining("The Route stock was changed 1s before"),
  });
});
