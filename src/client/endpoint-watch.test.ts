import { expect, test } from "vitest";
import {
  aDelta,
  anEndpoint,
  aSnapshot,
  ENDPOINT_A,
  ENDPOINT_A_DRAINING,
  ENDPOINT_B,
  ENDPOINT_C,
  endpointsDigestOf,
} from "../../test/support/client/endpoint-updates.ts";
import { streamEnd } from "../../test/support/client/fake-streams.ts";
import { startOrdersWatch } from "../../test/support/client/watching.ts";
import { aTrafficReport } from "../../test/support/telemetry/traffic-reports.ts";
import { serviceKey } from "../shared/core/names.ts";
import { ACK_DELAY_MS } from "./ack-batcher.ts";
import { RESUBSCRIBE_RETRY_MS } from "./endpoint-watch.ts";

const KEY = serviceKey("default", "orders");

test.each([
  { subscribed: "single services", wantsAll: false, told: ["late"] },
  { subscribed: "all services", wantsAll: true, told: [] },
])(
  "when a watch of $subscribed drops a service, it unsubscribes from $told",
  ({ wantsAll, told }) => {
    const { source, watch } = startOrdersWatch({ wantsAll });
    source.last.welcome();
    watch.unsubscribe("default", "late");
    expect(source.last.unsubscribed).toEqual(told);
  },
);

test("the watch subscribes only after the server has accepted the stream", () => {
  const { source } = startOrdersWatch();
  expect(source.last.written).toEqual([]);
  source.last.welcome();
  expect(source.last.subscribed).toEqual([
    { namespace: "default", service: "orders", resume: undefined },
  ]);
});

test("a reconnect resumes at the last applied version", () => {
  const { source, clock } = startOrdersWatch();
  source.last.welcome(5);
  source.last.listener.update(aSnapshot([ENDPOINT_A, ENDPOINT_B], { version: 9 }));
  source.last.listener.end(streamEnd(14));
  clock.advance(1_000);
  expect(source.streams).toHaveLength(2);
  source.last.welcome(5);
  const resume = { epoch: 5, version: 9, digest: endpointsDigestOf([ENDPOINT_A, ENDPOINT_B]) };
  expect(source.last.subscribed).toEqual([{ namespace: "default", service: "orders", resume }]);
});

test("traffic of a time without a connection is sent afterwards, with its period", () => {
  const { source, clock, watch } = startOrdersWatch();
  const report = aTrafficReport({ endpoints: [{ succeeded: 2 }] });
  for (let i = 0; i < 3; i++, clock.advance(1_000)) watch.reportTraffic([report]);
  source.last.welcome();
  watch.reportTraffic([report]);
  expect(source.last.traffic).toMatchObject([
    { endpoints: [{ succeeded: 6 }], late: { beganAgoMs: 4_000, endedAgoMs: 1_000 } },
    report,
  ]);
});

test("after a connection has gone silent, the next report says since when reports may be lost", () => {
  const { source, clock, watch } = startOrdersWatch();
  source.last.welcome();
  while (source.streams.length < 2) clock.advance(1_000);
  source.last.welcome();
  for (let i = 0; i < 2; i++) watch.reportTraffic([aTrafficReport()]);
  expect(source.last.traffic.map(({ late }) => late?.beganAgoMs)).toEqual([
    clock.nowMs(),
    undefined,
  ]);
});

test("the watch splits 2,500 subscriptions into three messages", () => {
  const services = Array.from({ length: 2_500 }, (_, i) => `s${i}`);
  const { source } = startOrdersWatch({ services });
  source.last.welcome();
  expect(source.last.written).toEqual(["subscribe", "subscribe", "subscribe"]);
  expect(source.last.subscribed).toHaveLength(2_500);
});

test("a watch of all services receives updates for services that it did not know before", () => {
  const { source, table } = startOrdersWatch({ wantsAll: true });
  source.last.welcome();
  expect(source.last.subscribed.at(-1)).toBe("all");
  source.last.listener.update({ ...aSnapshot([ENDPOINT_A]), service: "surprise" });
  expect(table.lookup("default", "surprise")?.endpointCount).toBe(1);
});

test("the watch acknowledges updates cumulatively after 100 ms", () => {
  const { source, clock } = startOrdersWatch();
  const { last } = source;
  last.welcome();
  last.listener.update(aSnapshot([ENDPOINT_A]));
  last.listener.update(aDelta(1, [ENDPOINT_A, ENDPOINT_B], { upserts: [ENDPOINT_B] }));
  clock.advance(ACK_DELAY_MS - 1);
  expect(last.acks).toEqual([]);
  clock.advance(1);
  expect(last.acks.map(({ nonce }) => [nonce.type, nonce.version])).toEqual([["endpoints", 2]]);
});

test.each([
  {
    name: "a removal",
    update: aDelta(1, [ENDPOINT_A], {
      removals: [{ ...removalOf(ENDPOINT_B), reason: "evicted" }],
    }),
  },
  {
    name: "a drain",
    update: aDelta(1, [ENDPOINT_A_DRAINING, ENDPOINT_B], { upserts: [ENDPOINT_A_DRAINING] }),
  },
  { name: "a rejection", update: aDelta(1, [badA(), ENDPOINT_B], { upserts: [badA()] }) },
])("the watch acknowledges $name immediately", ({ update }) => {
  const { source } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A, ENDPOINT_B]));
  source.last.listener.update(update);
  expect(source.last.acks.map(({ nonce }) => nonce.version)).toEqual([2]);
});

function badA() {
  return anEndpoint("a", { port: 0 });
}

function removalOf({ id, registrationId }: typeof ENDPOINT_A) {
  return { id, registrationId, reason: "deregistered" as const };
}

test("an acknowledgement names rejected endpoints, and reports that the client keeps endpoints that an unsettled server omits", () => {
  const { source, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A, ENDPOINT_B]));
  source.last.listener.update(aDelta(1, [badA(), ENDPOINT_B], { upserts: [badA()] }));
  source.last.listener.update(aSnapshot([ENDPOINT_C], { version: 3, settled: false }));
  clock.advance(ACK_DELAY_MS);
  const [rejecting, holding] = source.last.acks;
  expect(rejecting?.rejected.map(({ id }) => id)).toEqual(["a"]);
  expect(holding).toMatchObject({ held: true, nonce: { version: 3 } });
});

test("a watch that misses a version resubscribes from its last applied version", () => {
  const { source, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A]));
  source.last.listener.update(aDelta(4, [ENDPOINT_A, ENDPOINT_B], { upserts: [ENDPOINT_B] }));
  source.last.listener.update(aDelta(5, [ENDPOINT_A, ENDPOINT_B], {}));
  const asked = source.last.subscribed.slice(1);
  expect(asked).toEqual([
    {
      namespace: "default",
      service: "orders",
      resume: { epoch: 1, version: 1, digest: endpointsDigestOf([ENDPOINT_A]) },
    },
  ]);
  for (let i = 0; i < 6; i++) {
    clock.advance(RESUBSCRIBE_RETRY_MS / 6);
    source.last.listener.heartbeat();
  }
  expect(source.last.subscribed).toHaveLength(3);
});

test("a watch whose endpoints do not match the server's digest resubscribes at most every 60 s", () => {
  const { source, clock } = startOrdersWatch();
  source.last.welcome();
  const wrong = (version: number) =>
    aSnapshot([ENDPOINT_A], { version, digest: endpointsDigestOf([ENDPOINT_C]) });
  for (const version of [1, 2, 3, 4]) source.last.listener.update(wrong(version));
  expect(source.last.subscribed.slice(1)).toEqual([
    { namespace: "default", service: "orders", resume: undefined },
  ]);
  expect(source.last.acks.at(-1)?.digestMismatch).toBe(true);
  for (let i = 0; i < 6; i++) {
    clock.advance(RESUBSCRIBE_RETRY_MS / 6);
    source.last.listener.heartbeat();
  }
  expect(source.last.subscribed).toHaveLength(3);
  source.last.listener.update(aSnapshot([ENDPOINT_A], { version: 6 }));
  for (let i = 0; i < 12; i++) {
    clock.advance(RESUBSCRIBE_RETRY_MS / 6);
    source.last.listener.heartbeat();
  }
  expect(source.last.subscribed).toHaveLength(3);
});

test("the watch sends heartbeats at the server's interval until it is stopped", async () => {
  const { source, clock, watch } = startOrdersWatch();
  source.last.welcome();
  for (let i = 0; i < 2; i++) {
    clock.advance(10_000);
    source.last.listener.heartbeat();
  }
  expect(source.last.written.slice(1)).toEqual(["heartbeat 1", "heartbeat 2"]);
  await watch.stop();
  expect(source.last.written.at(-1)).toBe("goodbye");
  expect(source.last.isClosed).toBe(true);
  clock.advance(100_000);
  expect(source.streams).toHaveLength(1);
});

test("the watch acknowledges updates of services that it does not watch, so that other updates continue", () => {
  const { source, table, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update({ ...aSnapshot([ENDPOINT_A]), service: "stranger" });
  clock.advance(ACK_DELAY_MS);
  expect(source.last.acks.map(({ nonce }) => nonce.service)).toEqual(["stranger"]);
  expect(table.entry(serviceKey("default", "stranger"))).toBeUndefined();
  expect(table.entry(KEY)?.origin).toBe("waiting");
});

test("after a reconnect, the watch sends the server the version vector of its earlier updates", () => {
  const { clock, source } = startOrdersWatch();
  expect(source.hellos).toMatchObject([{ agentId: "a1", seen: [] }]);
  source.last.welcome();
  const positions = [{ replicaId: "r2", epoch: 5, sequence: 9 }];
  source.last.listener.update({ ...aSnapshot([ENDPOINT_A]), positions });
  source.last.listener.update({
    ...aDelta(1, [ENDPOINT_A, ENDPOINT_B], { upserts: [ENDPOINT_B] }),
    positions: [],
  });
  source.last.listener.end(streamEnd(14));
  clock.advance(1);
  expect(source.hellos.at(-1)).toMatchObject({ agentId: "a1", seen: positions });
});
