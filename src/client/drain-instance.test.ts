import { expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import type { ControlPlaneApi, DrainReport, PendingReason } from "../api/control-plane-api.ts";
import { parseLocalInstances } from "../proxy/local-instances.ts";
import { instanceSchema } from "../proxy/settings-schema.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { drainForRestart } from "./drain-for-restart.ts";
import { drainInstance } from "./drain-instance.ts";
import type { RegistrationStatus } from "./local-registration.ts";

const settings = [instanceSchema.parse({ service: "orders", id: "o-1", port: 80 })];
const [local] = parseLocalInstances(settings, "default", {
  region: "",
  zone: "",
  subZone: "",
}).instances;

const SAFE: DrainReport = { outcome: "safe", pending: [], waitedMs: 0, agentCount: 1 };

function waitsFor(...reasons: readonly PendingReason[]): DrainReport {
  const pending = reasons.map((reason) => ({ agentId: "a", reason, detail: "" }));
  return { ...SAFE, outcome: "deadline", pending };
}

/** Runs a drain against scripted responses, one per call. A `deadline` response advances the clock. */
async function drained(
  answers: readonly (DrainReport | MeshError)[],
  status: RegistrationStatus = "registered",
  replicas: readonly string[] = [],
  listsUntilMs?: number,
  outage: { untilMs: number; maxMs?: number; isRefused?: boolean } = { untilMs: 0 },
  drain: typeof drainInstance = drainInstance,
) {
  const clock = new FakeClock();
  const asked: string[] = [];
  const generation = status === "starting" ? 0 : 1;
  const view = {
    key: "default/orders/o-1",
    registrationId: "p1",
    generation,
    health: "healthy",
  } as const;
  const plane = {
    get connection() {
      return {
        isConnected: clock.nowMs() >= outage.untilMs,
        isRefused: outage.isRefused === true,
        address: `replica-${asked.length + 1}`,
        replicaId: "",
        problem: "",
      };
    },
    replicas,
    instances: () => [{ ...view, status, detail: "", reason: "", isAnnounced: true }],
  };
  const openApi = (address: string) =>
    ({
      registry: {
        async drain({ lease, deadlineMs }) {
          asked.push(`${lease?.registrationId} at ${address}`);
          const answer = answers[asked.length - 1] ?? waitsFor("in-flight");
          if (answer instanceof MeshError) throw answer;
          if (answer.outcome === "deadline") clock.advance(deadlineMs);
          return answer;
        },
      },
      close: () => undefined,
    }) as ControlPlaneApi;
  if (local === undefined) throw new Error("the instance is wrong");
  let isOver = false;
  const report = drain(
    plane,
    local,
    { clock, openApi, listsUntilMs, maxOutageMs: outage.maxMs },
    5_000,
  ).finally(() => {
    isOver = true;
  });
  while (!isOver) {
    await new Promise((resolve) => setImmediate(resolve));
    clock.advance(50);
  }
  return { report: await report, asked, waitedMs: clock.nowMs() };
}

const away = new MeshError("UNREACHABLE", "connection refused");

test.each([
  {
    what: "no agent uses the instance",
    answers: [waitsFor("in-flight"), SAFE],
    calls: 2,
    outcome: "safe",
  },
  {
    what: "no other instance can take its requests",
    answers: [waitsFor("last-endpoint")],
    calls: 1,
    outcome: "deadline",
  },
  {
    what: "another replica answers after the first one went away",
    answers: [away, SAFE],
    calls: 2,
    outcome: "safe",
  },
  {
    what: "the control plane refuses",
    answers: [new MeshError("PERMISSION_DENIED", "no")],
    calls: 1,
    outcome: undefined,
  },
])("a drain ends when $what", async ({ answers, calls, outcome }) => {
  const { report, asked } = await drained(answers);
  expect(report?.outcome).toBe(outcome);
  expect(asked).toEqual(["p1 at replica-1", "p1 at replica-2"].slice(0, calls));
});

test("a last instance leaves soon after its callers have let go, even if the first call was too short", async () => {
  const answers = [waitsFor("not-acknowledged", "last-endpoint"), waitsFor("last-endpoint")];
  expect((await drained(answers)).report?.waitedMs).toBeLessThan(400);
});

test("a drain that times out reports which agents still use the instance", async () => {
  const { report } = await drained([]);
  expect(report?.pending).toMatchObject([{ reason: "in-flight" }]);
});

/** The reports of a drain for which a client's list expires after `seconds`. */
function cachedFor(seconds: number, ...others: readonly PendingReason[]): DrainReport[] {
  return Array.from({ length: seconds + 1 }, (_, second) => {
    const { pending, ...report } = waitsFor(...others);
    const remainingMs = Math.max(1, (seconds - second) * 1_000);
    const list = { agentId: "r", reason: "in-flight", detail: "", remainingMs } as const;
    return { ...report, pending: [...pending, list] };
  });
}

test.each([
  { what: "a cached list", answers: [...cachedFor(70), SAFE], untilS: 120, endS: 70 },
  {
    what: "a cached list and a stream",
    answers: cachedFor(70, "in-flight"),
    untilS: 120,
    endS: 71,
  },
  { what: "a stream", answers: [], untilS: 120, endS: 5 },
  { what: "a list that outlasts the limit", answers: cachedFor(600), untilS: 120, endS: 120 },
  { what: "a cached list, with a given deadline", answers: cachedFor(70), untilS: 5, endS: 5 },
  { what: "a cached list, in a container", answers: cachedFor(70), untilS: 3, endS: 3 },
])("a drain of 5 s that waits for $what takes $endS s", async ({ answers, untilS, endS }) => {
  const { report } = await drained(answers, "registered", [], untilS * 1_000);
  expect(Math.floor((report?.waitedMs ?? 0) / 1_000)).toBe(endS);
});

test.each([
  { what: "returns after 4 s", outage: { untilMs: 4_000 }, outcome: "safe", endS: 4 },
  { what: "stays away", outage: { untilMs: Infinity }, endS: 5 },
  { what: "stays away from a container", outage: { untilMs: Infinity }, untilS: 2, endS: 2 },
  { what: "stays away from a terminal", outage: { untilMs: Infinity, maxMs: 3_000 }, endS: 3 },
  { what: "refuses the agent", outage: { untilMs: Infinity, isRefused: true }, endS: 0 },
])(
  "a drain of 5 s whose control plane $what takes $endS s",
  async ({ outage, outcome, untilS = 120, endS }) => {
    const { report, waitedMs } = await drained([SAFE], "registered", [], untilS * 1_000, outage);
    expect([report?.outcome, Math.floor(waitedMs / 1_000)]).toEqual([outcome, endS]);
  },
);

test.each([
  { where: "in a terminal", outage: { untilMs: Infinity, maxMs: 3_000 }, endS: 3 },
  { where: "under a supervisor", outage: { untilMs: Infinity }, endS: 15 },
])(
  "$where, a drain for a restart waits $endS s for a lost control plane",
  async ({ outage, endS }) => {
    const { waitedMs } = await drained([], "away", [], undefined, outage, (plane, instance, deps) =>
      drainForRestart(
        { ...plane, announceRestart: () => undefined },
        instance,
        deps,
        20_000,
        30_000,
      ),
    );
    expect(Math.floor(waitedMs / 1_000)).toBe(endS);
  },
);

test.each(["starting", "superseded", "evicted"] as const)(
  "no drain is requested for an instance that is %s",
  async (status) => {
    expect(await drained([SAFE], status)).toMatchObject({ report: undefined, asked: [] });
  },
);

test("a drain is also sent once to the other replicas if the first replica may not reach them", async () => {
  const cutOff = waitsFor("replica-unreachable");
  const { asked } = await drained([cutOff, SAFE, cutOff, SAFE], "registered", ["other"]);
  expect(asked).toEqual(["p1 at replica-1", "p1 at other", "p1 at replica-3", "p1 at replica-4"]);
  expect((await drained([SAFE], "registered", ["other"])).asked).toEqual(["p1 at replica-1"]);
});
