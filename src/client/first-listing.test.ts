import { expect, test } from "vitest";
import { aSnapshot, ENDPOINT_A } from "../../test/support/client/endpoint-updates.ts";
import { streamEnd } from "../../test/support/client/fake-streams.ts";
import { startOrdersWatch } from "../../test/support/client/watching.ts";
import { MAX_SUBSCRIPTIONS } from "../discovery/core/subscription.ts";
import { ACK_DELAY_MS } from "./ack-batcher.ts";
import { CONNECT_PATIENCE_MS } from "./first-listing.ts";

function watchAll() {
  const started = startOrdersWatch({ wantsAll: true, isListed: true, services: [] });
  const { source, listing, watch } = started;
  return {
    ...started,
    isReady: (hasSaved = false) => listing.whyNotReady(hasSaved, watch.state).length === 0,
    send: (service: string) => source.last.listener.update(aSnapshot([ENDPOINT_A], { service })),
    answerMarker: () =>
      source.last.listener.update(aSnapshot([], { ...listing.marker, kind: "pending" })),
  };
}

test("a watch of all services is ready when its marker is answered, and the marker is no service", () => {
  const { source, listing, table, clock, isReady, send, answerMarker } = watchAll();
  source.last.welcome();
  expect(source.last.subscribed).toEqual(["all", { ...listing.marker, resume: undefined }]);
  send("orders");
  clock.advance(CONNECT_PATIENCE_MS);
  expect([isReady(), isReady(true)]).toEqual([false, false]);
  answerMarker();
  expect(isReady()).toBe(true);
  expect(Array.from(table.entries(), ({ key }) => key)).toEqual(["default/orders"]);
  clock.advance(ACK_DELAY_MS);
  expect(source.last.acks.at(-1)?.nonce).toMatchObject(listing.marker);
});

test("an interrupted listing continues on the next stream, and a complete one stays ready", () => {
  const { source, listing, clock, isReady, send, answerMarker } = watchAll();
  const reconnect = (): void => {
    source.last.listener.end(streamEnd(14));
    clock.advance(1_000);
    source.last.welcome();
  };
  source.last.welcome();
  send("orders");
  reconnect();
  expect(isReady()).toBe(false);
  expect(source.last.subscribed.at(-1)).toMatchObject(listing.marker);
  answerMarker();
  reconnect();
  expect(isReady()).toBe(true);
  expect(source.last.subscribed.at(-1)).toBe("all");
});

test.each(["fails", "is silent"])("saved services count if the control plane %s", (fault) => {
  const { source, clock, isReady } = watchAll();
  expect(isReady(true)).toBe(false);
  if (fault === "fails") source.last.listener.end(streamEnd(14));
  else clock.advance(CONNECT_PATIENCE_MS);
  expect([isReady(true), isReady(false)]).toEqual([true, false]);
});

test("a stream without room for the marker is listed when it is full", () => {
  const { source, listing, log } = watchAll();
  source.last.welcome();
  source.last.listener.refused?.([listing.marker], "the stream is full");
  const empty = aSnapshot([]);
  for (let n = 1; n < MAX_SUBSCRIPTIONS; n++) listing.received({ ...empty, service: `s${n}` });
  expect(listing.isComplete).toBe(false);
  listing.received({ ...empty, service: "last" });
  expect(listing.isComplete).toBe(true);
  expect(JSON.stringify(log)).not.toContain("refuses");
});
