import { expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import type { ProbeResult, Prober, ProbeTarget } from "../shared/probe/prober.ts";
import { HealthMonitor, type ProbePlan } from "./health-monitor.ts";
import { proberByKind } from "./prober-by-kind.ts";

const PLAN: ProbePlan = {
  target: { kind: "tcp", host: "127.0.0.1", port: 1 },
  intervalMs: 1_000,
  timeoutMs: 500,
  thresholds: { rise: 2, fall: 3 },
};

/** A prober whose results the test controls. */
class ManualProber implements Prober {
  readonly asked: { target: ProbeTarget; timeoutMs: number; signal: AbortSignal }[] = [];
  #settle: { resolve: (result: ProbeResult) => void; reject: (error: Error) => void }[] = [];

  probe(target: ProbeTarget, timeoutMs: number, signal: AbortSignal): Promise<ProbeResult> {
    this.asked.push({ target, timeoutMs, signal });
    return new Promise((resolve, reject) => this.#settle.push({ resolve, reject }));
  }

  async answer(ok: boolean): Promise<void> {
    this.#settle.shift()?.resolve({ ok, detail: ok ? "fine" : "down" });
    await flush();
  }

  async refuse(): Promise<void> {
    this.#settle.shift()?.resolve({ ok: false, detail: "refused", isRefused: true });
    await flush();
  }

  async lackSocket(): Promise<void> {
    this.#settle.shift()?.resolve({ ok: false, detail: "not sent", isUnsent: true });
    await flush();
  }

  async reject(): Promise<void> {
    this.#settle.shift()?.reject(new Error("broken prober"));
    await flush();
  }
}

async function flush(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

interface Fixture {
  clock: FakeClock;
  prober: ManualProber;
  monitor: HealthMonitor;
  changes: string[];
}

function newFixture(draw = 0.5): Fixture {
  const clock = new FakeClock();
  const prober = new ManualProber();
  const changes: string[] = [];
  const monitor = new HealthMonitor({
    clock,
    random: () => draw,
    prober,
    onChange: (key, health, detail) => changes.push(`${key} ${health}: ${detail}`),
  });
  return { clock, prober, monitor, changes };
}

/** Completes one probe for each character: `.` is a success, `x` a failure. */
async function play({ clock, prober }: Fixture, probes: string): Promise<void> {
  for (const probe of probes) {
    await prober.answer(probe === ".");
    clock.advance(1_000);
  }
}

test("the health monitor probes immediately, and reports nothing before the first result", async () => {
  const { prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  expect(prober.asked.map(({ target, timeoutMs }) => [target, timeoutMs])).toEqual([
    [PLAN.target, 500],
  ]);
  expect(monitor.healthOf("a")).toBe("unhealthy");
  expect(changes).toEqual([]);
  await prober.answer(true);
  expect(changes).toEqual(["a healthy: fine"]);
  expect(monitor.healthOf("a")).toBe("healthy");
});

test("the health monitor reports changes in an instance's health, but not repeated results", async () => {
  const fixture = newFixture();
  fixture.monitor.add("a", PLAN);
  await play(fixture, "xxx..");
  expect(fixture.changes).toEqual(["a unhealthy: down", "a healthy: fine"]);
});

test("a starting instance that refuses connections is probed more often instead of being reported unhealthy", async () => {
  const { clock, prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  for (let i = 0; i < 8; i++) {
    await prober.refuse();
    clock.advance(250);
  }
  expect([changes, prober.asked.length]).toEqual([[], 9]);
  await prober.answer(true);
  expect(changes).toEqual(["a healthy: fine"]);
  clock.advance(999);
  await prober.refuse();
  expect(prober.asked.length).toBe(9);
});

test("an instance that refuses connections for half a minute is unhealthy", async () => {
  const { clock, prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  clock.advance(30_000);
  await prober.refuse();
  expect(changes).toEqual(["a unhealthy: refused"]);
});

test("health changes only after the configured number of consecutive probe results", async () => {
  const fixture = newFixture();
  fixture.monitor.add("a", PLAN);
  await play(fixture, ".xx.xxx.");
  expect(fixture.changes).toEqual(["a healthy: fine", "a unhealthy: down"]);
  await play(fixture, ".");
  expect(fixture.changes.at(-1)).toBe("a healthy: fine");
});

test.each([
  { draw: 0, earliestMs: 900 },
  { draw: 0.5, earliestMs: 1_000 },
  { draw: 0.999, earliestMs: 1_100 },
])(
  "the next probe starts about $earliestMs ms after the start of the previous probe",
  async ({ draw, earliestMs }) => {
    const { clock, prober, monitor } = newFixture(draw);
    monitor.add("a", PLAN);
    // The answer takes 300 ms; the interval counts from the start of the probe.
    clock.advance(300);
    await prober.answer(true);
    clock.advance(earliestMs - 301);
    expect(prober.asked.length).toBe(1);
    clock.advance(2);
    expect(prober.asked.length).toBe(2);
  },
);

test("the health monitor never runs two probes of one instance concurrently", async () => {
  const { clock, prober, monitor } = newFixture();
  monitor.add("a", PLAN);
  clock.advance(5_000);
  expect(prober.asked.length).toBe(1);
  await prober.answer(false);
  clock.advance(0);
  expect(prober.asked.length).toBe(2);
});

test("removing an instance cancels its running probe and ignores the result", async () => {
  const { clock, prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  monitor.remove("a");
  expect(prober.asked[0]?.signal.aborted).toBe(true);
  await prober.answer(true);
  clock.advance(10_000);
  expect(changes).toEqual([]);
  expect(prober.asked.length).toBe(1);
});

test("adding an instance to the health monitor again resets its health and applies the new probe settings", async () => {
  const { prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  await prober.answer(true);
  monitor.add("a", { ...PLAN, timeoutMs: 77 });
  expect(monitor.healthOf("a")).toBe("unhealthy");
  expect(prober.asked.at(-1)?.timeoutMs).toBe(77);
  await prober.answer(true);
  expect(changes).toEqual(["a healthy: fine", "a healthy: fine"]);
});

test("stopping the health monitor ends all probes", async () => {
  const { clock, prober, monitor } = newFixture();
  monitor.add("a", PLAN);
  monitor.add("b", PLAN);
  await prober.answer(true);
  monitor.stop();
  clock.advance(10_000);
  expect(prober.asked.length).toBe(2);
});

test("a prober that throws counts as a failed probe, and probing continues", async () => {
  const { clock, prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  await prober.reject();
  expect(changes).toEqual(["a unhealthy: Error: broken prober"]);
  clock.advance(1_000);
  expect(prober.asked.length).toBe(2);
});

test("the health change listener can remove the instance", async () => {
  const clock = new FakeClock();
  const prober = new ManualProber();
  const monitor = new HealthMonitor({
    clock,
    random: () => 0.5,
    prober,
    onChange: (key) => monitor.remove(key),
  });
  monitor.add("a", PLAN);
  await prober.answer(true);
  clock.advance(10_000);
  expect(prober.asked.length).toBe(1);
});

test("each kind of probe target is dispatched to its own prober", async () => {
  const answering = (detail: string): Prober => ({ probe: async () => ({ ok: true, detail }) });
  const prober = proberByKind({
    http: answering("http"),
    tcp: answering("tcp"),
    grpc: answering("grpc"),
  });
  const at = { host: "127.0.0.1", port: 1 };
  const targets: ProbeTarget[] = [
    { kind: "http", path: "/", ...at },
    { kind: "tcp", ...at },
    { kind: "grpc", service: "", ...at },
  ];
  for (const target of targets) {
    expect(await prober.probe(target, 1, new AbortController().signal)).toEqual({
      ok: true,
      detail: target.kind,
    });
  }
});

test("probes that cannot be sent count as failures only after ten seconds", async () => {
  const { clock, prober, monitor, changes } = newFixture();
  monitor.add("a", PLAN);
  await prober.answer(true);
  for (let second = 1; second <= 12; second++) {
    expect(changes).toEqual(["a healthy: fine"]);
    clock.advance(1_000);
    await prober.lackSocket();
  }
  expect(changes.at(-1)).toBe("a unhealthy: not sent");
});
