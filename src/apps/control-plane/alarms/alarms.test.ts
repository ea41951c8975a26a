import { expect, test, vi } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  quietLog,
  TestAgent,
} from "../../../../test/support/control-plane/control-plane.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../../../test/support/harness/wait-until.ts";
import { ReplicaPair } from "../../../../test/support/replication/replica-pair.ts";
import type { Health } from "../../../shared/core/instance.ts";
import { ALARMS_FILE } from "../../../shared/files/formats.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { ControlPlane } from "../start.ts";
import { StateFiles } from "../state-files.ts";
import type { AlarmChannel, SendResult } from "./alarm-channel.ts";
import { AlarmMonitor, type AlarmsOptions } from "./alarms.ts";
import type { AlarmNotice } from "./core/alarm.ts";
import { decodeAlarms } from "./shared-alarms.ts";

/** A fake channel. It fails once for each entry in `failures`, and then records the notifications. */
class TestChannel implements AlarmChannel {
  readonly name = "webhook";
  readonly severity = "warning";
  readonly told: string[] = [];
  attempts = 0;
  failures: SendResult[] = [];

  async send({ started, resolved }: AlarmNotice): Promise<SendResult> {
    this.attempts++;
    const failure = this.failures.shift();
    if (failure !== undefined) return failure;
    this.told.push(...started.map(({ rule, subject }) => `+${rule} ${subject}`));
    this.told.push(...resolved.map(({ rule, subject }) => `-${rule} ${subject}`));
    return { isSent: true };
  }
}

const ORDERS = "service-without-endpoints orders";
const WEB = "agent-stale agent web";

function watchOver(
  plane: ControlPlane,
  channel: AlarmChannel,
  more: Pick<AlarmsOptions, "clock"> & Partial<AlarmsOptions>,
) {
  const times = { resolveAfterMs: 60_000, groupWaitMs: 10_000 };
  const log: Log = { debug() {}, info() {}, warn() {}, error() {} };
  const deps = { plane, channels: [channel], rules: {}, name: "weir", log };
  const alarms = new AlarmMonitor({ ...deps, ...times, ...more });
  return { alarms, channels: alarms.channels, end: alarms.start() };
}

function report(plane: ControlPlane, health: Health, generation: number): void {
  plane.replica.register(aRegisterInput({ health, generation, leaseMs: 300_000 }));
}

async function pass(clock: FakeClock, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 1_000) {
    clock.advance(1_000);
    for (let i = 0; i < 10; i++) await null;
  }
}

test("a failing alarm channel is retried, logs the failure once, and loses no notification", async () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  const channel = new TestChannel();
  const logged: string[] = [];
  const add = (_fields: object, message: string) => logged.push(message);
  const log: Log = { debug() {}, info: add, warn: add, error: add };
  const { channels } = watchOver(plane, channel, { clock, log });
  const problem = "example.com answers 503";
  channel.failures = [
    { isSent: false, problem },
    { isSent: false, problem, retryAfterMs: 60_000 },
  ];
  report(plane, "unhealthy", 1);
  await pass(clock, 55_000);
  expect([channel.attempts, channel.told]).toEqual([2, []]);
  expect(channels[0]?.problem).toBe(problem);
  await pass(clock, 50_000);
  expect(channel.attempts).toBe(2);
  await pass(clock, 15_000);
  expect([channel.attempts, channel.told]).toEqual([3, [`+${ORDERS}`]]);
  report(plane, "healthy", 2);
  await pass(clock, 100_000);
  expect(channel.told).toEqual([`+${ORDERS}`, `-${ORDERS}`]);
  expect(logged).toEqual([
    `alarms cannot be sent and will be retried: ${problem}`,
    "alarms can be sent again",
  ]);
});

test("a restarted replica resolves its earlier alarms without sending them again", async () => {
  const clock = new FakeClock();
  const channel = new TestChannel();
  const memory = new StateFiles(scratchFolder(), quietLog).document("alarms", ALARMS_FILE);
  const former = aControlPlane(clock);
  const { end } = watchOver(former, channel, { clock, memory });
  report(former, "unhealthy", 1);
  await pass(clock, 60_000);
  end();
  const saved = () => decodeAlarms(memory.load() ?? new Uint8Array());
  await waitUntil(() => expect(saved()?.told?.get(channel.name)).toHaveLength(1));
  const plane = aControlPlane(clock);
  report(plane, "unhealthy", 1);
  watchOver(plane, channel, { clock, memory });
  await pass(clock, 200_000);
  expect(channel.told).toEqual([`+${ORDERS}`]);
  report(plane, "healthy", 2);
  await pass(clock, 100_000);
  expect(channel.told).toEqual([`+${ORDERS}`, `-${ORDERS}`]);
});

test("an expiring root certificate is listed as a problem before the first poll, without starting an alarm", () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  const facts = () => ({
    rootExpiresAtMs: clock.wallMs() + 3_600_000,
    isOwnRoot: false,
    bearerTokens: [],
    unrenewed: [],
  });
  vi.spyOn(plane.admin, "ca", "get").mockReturnValue({ facts, clonedIds: [], sharedHolders: [] });
  const { alarms } = watchOver(plane, new TestChannel(), { clock });
  expect(alarms.problems).toContainEqual(
    expect.objectContaining({ rule: "ca-expires-soon", isPresent: true }),
  );
  expect(alarms.alarms).toEqual([]);
});

/** Creates two replicas that share an alarm channel. `state.leader` selects the leader. */
function aWatchedPair() {
  const pair = new ReplicaPair();
  const channel = new TestChannel();
  const state = { leader: "one" };
  const [one, two] = ["one", "two"].map((replicaId) => {
    const cluster = pair.join(replicaId);
    const plane = aControlPlane(pair.clock, { replicaId, cluster });
    const leadership = {
      term: () => (state.leader === replicaId ? 1 : undefined),
      get leader() {
        return state.leader;
      },
    };
    watchOver(plane, channel, { clock: pair.clock, peers: { ...cluster, leadership } });
    return plane;
  });
  if (one === undefined || two === undefined) throw new Error("two replicas");
  return { pair, channel, state, one, two };
}

test("a new leader resolves the previous leader's alarms without sending them again", async () => {
  const { pair, channel, state, one } = aWatchedPair();
  await pair.pass(5_000);
  report(one, "unhealthy", 1);
  await pair.pass(60_000);
  expect(channel.told).toEqual([`+${ORDERS}`]);
  state.leader = "two";
  await pair.pass(60_000);
  expect(channel.told).toEqual([`+${ORDERS}`]);
  report(one, "healthy", 2);
  await pair.pass(90_000);
  expect(channel.told).toEqual([`+${ORDERS}`, `-${ORDERS}`]);
});

test("during a NATS outage, the most recent leader still sends alarms", async () => {
  const { pair, channel, state } = aWatchedPair();
  await pair.pass(5_000);
  pair.network.outage();
  state.leader = "";
  await pair.pass(55_000);
  const outage = "nats-unreachable server one";
  expect(channel.told).toEqual([`+${outage}`]);
  state.leader = "two";
  pair.network.restore();
  await pair.pass(120_000);
  expect(channel.told).toEqual([`+${outage}`, `-${outage}`]);
});

test("without a leader, exactly one replica sends alarms", async () => {
  const { pair, channel, state, two } = aWatchedPair();
  state.leader = "";
  await pair.pass(5_000);
  report(two, "unhealthy", 1);
  await pair.pass(55_000);
  expect(channel.told).toEqual([]);
  await pair.pass(30_000);
  expect(channel.told).toEqual([`+${ORDERS}`]);
});

test("the leader sends an alarm for a disconnected agent only if no other replica is connected to that agent", async () => {
  const { pair, channel, one, two } = aWatchedPair();
  await pair.pass(5_000);
  new TestAgent(two, "web").watch().session.closed(false);
  const moved = new TestAgent(one, "web").watch();
  moved.ack();
  await pair.pass(100_000);
  expect(channel.told).toEqual([]);
  moved.session.closed(false);
  await pair.pass(100_000);
  expect(channel.told).toEqual([`+${WEB}`]);
  new TestAgent(two, "web").watch().ack();
  await pair.pass(100_000);
  expect(channel.told).toEqual([`+${WEB}`, `-${WEB}`]);
});

test("after a reconfiguration, active alarms are sent only to the new channels", async () => {
  const clock = new FakeClock();
  const plane = aControlPlane(clock);
  const [first, same] = [new TestChannel(), new TestChannel()];
  const added = Object.assign(new TestChannel(), { name: "wecom" });
  const { alarms } = watchOver(plane, first, { clock });
  report(plane, "unhealthy", 1);
  await pass(clock, 100_000);
  expect(first.told).toEqual([`+${ORDERS}`]);
  const watch = { resolveAfterMs: 10_000, groupWaitMs: 0, channels: [same, added], rules: {} };
  alarms.reconfigure(watch);
  await pass(clock, 20_000);
  expect([same.told, added.told]).toEqual([[], [`+${ORDERS}`]]);
  alarms.reconfigure({ ...watch, rules: { "service-without-endpoints": { isOff: true } } });
  await pass(clock, 30_000);
  expect([first.told, same.told]).toEqual([[`+${ORDERS}`], [`-${ORDERS}`]]);
});

test.each([
  ["unhealthy", [`+${ORDERS}`]],
  ["healthy", []],
] as const)(
  "with one instance in maintenance and one that is %s, the alarms are %j",
  async (health, told) => {
    const clock = new FakeClock();
    const plane = aControlPlane(clock);
    const channel = new TestChannel();
    watchOver(plane, channel, { clock });
    report(plane, health, 1);
    const address = { kind: "ip", value: "10.9.9.9" } as const;
    plane.replica.register(aRegisterInput({ id: "resting", address, leaseMs: 300_000 }));
    const request = { target: address.value, reason: "" };
    await plane.access.maintenance.start(
      { name: "ana", peer: "" },
      request,
      0,
      new AbortController().signal,
    );
    await pass(clock, 120_000);
    expect(channel.told).toEqual(told);
  },
);
