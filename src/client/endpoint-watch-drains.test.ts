import { expect, test } from "vitest";
import {
  aDelta,
  aSnapshot,
  EMPTY_SNAPSHOT,
  ENDPOINT_A,
  ENDPOINT_A_DRAINING,
  ENDPOINT_B,
  ENDPOINT_C,
} from "../../test/support/client/endpoint-updates.ts";
import { streamEnd } from "../../test/support/client/fake-streams.ts";
import { startOrdersWatch, upstreamOf } from "../../test/support/client/watching.ts";
import { ACK_DELAY_MS } from "./ack-batcher.ts";

test("the watch acknowledges a drain only after applying it and reporting the requests in flight", () => {
  const { source, table, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A, ENDPOINT_B]));
  const upstream = upstreamOf(table);
  const load = [...upstream.loads].find(({ endpoint: { id } }) => id === "a");
  if (load === undefined) throw new Error("a is unknown");
  upstream.begin(load, 0);
  let pickedAtAck: string[] = [];
  const { last } = source;
  const acknowledge = last.acknowledge.bind(last);
  last.acknowledge = (acks) => {
    pickedAtAck = upstream.candidates.map(({ endpoint: { id } }) => id);
    acknowledge(acks);
  };
  last.listener.update(
    aDelta(1, [ENDPOINT_A_DRAINING, ENDPOINT_B], { upserts: [ENDPOINT_A_DRAINING] }),
  );
  expect(pickedAtAck).toEqual(["b"]);
  expect(last.written.slice(-2)).toEqual(["in-flight", "ack"]);
  expect(last.reports).toMatchObject([{ instanceId: "a", registrationId: "a-1", count: 1 }]);
  upstream.end(load, "success", 0, clock.nowMs());
  expect(last.reports.map(({ count }) => count)).toEqual([1, 0]);
});

test("if a draining endpoint becomes busy again, the watch reports this with its next acknowledgement", () => {
  const { source, table, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A_DRAINING]));
  const upstream = upstreamOf(table);
  const load = upstream.pick(0, () => 0, 0, []);
  if (load === undefined) throw new Error("no endpoint can be picked");
  upstream.begin(load, 0);
  source.last.listener.update(
    aDelta(1, [ENDPOINT_A_DRAINING, ENDPOINT_B], { upserts: [ENDPOINT_B] }),
  );
  clock.advance(ACK_DELAY_MS);
  expect(source.last.written.slice(-2)).toEqual(["in-flight", "ack"]);
  upstream.end(load, "success", 0, clock.nowMs());
  expect(source.last.reports.map(({ count }) => count)).toEqual([0, 1, 0]);
});

test("the watch reports the requests in flight to a removed endpoint until the endpoint is idle", () => {
  const { source, table, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A_DRAINING, ENDPOINT_B]));
  const undrained = { ...ENDPOINT_A, operatorRevision: 2 };
  source.last.listener.update(aDelta(1, [undrained, ENDPOINT_B], { upserts: [undrained] }));
  const upstream = upstreamOf(table);
  const load = [...upstream.loads].find(({ endpoint: { id } }) => id === "a");
  if (load === undefined) throw new Error("a is unknown");
  upstream.begin(load, 0);
  const evicted = {
    id: ENDPOINT_A.id,
    registrationId: ENDPOINT_A.registrationId,
    reason: "evicted" as const,
  };
  source.last.listener.update(aDelta(2, [ENDPOINT_B], { removals: [evicted] }));
  expect(source.last.written.slice(-2)).toEqual(["in-flight", "ack"]);
  expect(source.last.reports.map(({ count }) => count)).toEqual([0, 1]);
  upstream.end(load, "success", 0, clock.nowMs());
  expect(source.last.reports.map(({ count }) => count)).toEqual([0, 1, 0]);
});

test("the watch tells each new server that a draining endpoint is idle", () => {
  const { source, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A_DRAINING, ENDPOINT_B]));
  expect(source.last.reports.map(({ count }) => count)).toEqual([0]);
  source.last.listener.end(streamEnd(1));
  clock.advance(1_000);
  source.last.welcome();
  source.last.listener.update({ ...EMPTY_SNAPSHOT, kind: "resumed", version: 1 });
  expect(source.last.reports.map(({ instanceId, count }) => [instanceId, count])).toEqual([
    ["a", 0],
  ]);
});

test("after a reconnect, the watch reports its draining endpoints to the new server", () => {
  const { source, clock } = startOrdersWatch();
  source.last.welcome();
  source.last.listener.update(aSnapshot([ENDPOINT_A_DRAINING, ENDPOINT_B]));
  source.last.listener.end(streamEnd(1));
  clock.advance(1_000);
  source.last.welcome();
  source.last.listener.update(
    aDelta(1, [ENDPOINT_A_DRAINING, ENDPOINT_B, ENDPOINT_C], { upserts: [ENDPOINT_C] }),
  );
  expect(source.last.reports.map(({ instanceId, count }) => [instanceId, count])).toEqual([
    ["a", 0],
  ]);
});

test("the watch acknowledges a drain only when it is saved, or after 2 s", async () => {
  for (const isSaved of [true, false]) {
    const { promise, resolve } = Promise.withResolvers<void>();
    const { source, clock } = startOrdersWatch({ save: () => promise });
    source.last.welcome();
    source.last.listener.update(aSnapshot([ENDPOINT_A_DRAINING, ENDPOINT_B]));
    clock.advance(1_999);
    await new Promise(setImmediate);
    expect(source.last.written).not.toContain("ack");
    if (isSaved) resolve();
    else clock.advance(1);
    await new Promise(setImmediate);
    expect(source.last.written).toContain("ack");
  }
});
