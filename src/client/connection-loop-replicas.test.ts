import { expect, test } from "vitest";
import { maxJitter, startConnectionLoop } from "../../test/support/client/connection-loop.ts";
import { streamEnd } from "../../test/support/client/fake-streams.ts";
import type { NameResolver } from "../shared/network/name-resolver.ts";
import { REFUSED_RETRY_MS, STREAM_OPEN_TIMEOUT_MS } from "./connection-loop.ts";

/** Resolves names from a table; other names have no address. */
class TestResolver implements NameResolver {
  readonly asked: string[] = [];
  readonly table: Map<string, readonly string[]>;

  constructor(table: Readonly<Record<string, readonly string[]>>) {
    this.table = new Map(Object.entries(table));
  }

  async addresses(host: string): Promise<readonly string[]> {
    this.asked.push(host);
    const addresses = this.table.get(host);
    if (addresses === undefined) throw new Error("getaddrinfo ENOTFOUND");
    return addresses;
  }
}

const heard = () => new Promise<void>((resolve) => setImmediate(resolve));

test("the client resolves a replica's host name for each attempt, and tries each of its addresses", async () => {
  const resolver = new TestResolver({ "weir.example": ["10.0.0.1", "10.0.0.2"] });
  const { clock, opened } = startConnectionLoop(["weir.example:7400"], maxJitter, resolver);
  await heard();
  clock.advance(STREAM_OPEN_TIMEOUT_MS + 200);
  await heard();
  resolver.table.set("weir.example", ["10.0.0.3"]);
  clock.advance(STREAM_OPEN_TIMEOUT_MS + 400);
  await heard();
  expect(opened.map(({ address }) => address)).toEqual([
    "10.0.0.1:7400",
    "10.0.0.2:7400",
    "10.0.0.3:7400",
  ]);
  expect(resolver.asked).toHaveLength(3);
});

test("the connection state shows the control plane's host name, not its resolved address", async () => {
  const resolver = new TestResolver({ "weir.example": ["10.0.0.1"] });
  const { last, loop } = startConnectionLoop(["weir.example:7400"], maxJitter, resolver);
  await heard();
  last().events.welcomed("r1", 10_000, []);
  expect(loop.state.address).toBe("weir.example:7400");
});

test("a DNS failure is reported, and the last known address is used if there is one", async () => {
  const resolver = new TestResolver({});
  const { clock, opened, loop } = startConnectionLoop(["weir.example:7400"], maxJitter, resolver);
  await heard();
  expect(loop.state.problem).toBe("weir.example: getaddrinfo ENOTFOUND");
  resolver.table.set("weir.example", ["10.0.0.1"]);
  clock.advance(200);
  await heard();
  expect(opened).toHaveLength(1);
  resolver.table.clear();
  clock.advance(STREAM_OPEN_TIMEOUT_MS + 400);
  await heard();
  expect(opened.map(({ address }) => address)).toEqual(["10.0.0.1:7400", "10.0.0.1:7400"]);
});

test("an unresponsive DNS resolver times out after the same delay as an unresponsive server", async () => {
  const resolver: NameResolver = { addresses: () => new Promise(() => undefined) };
  const { clock, opened } = startConnectionLoop(
    ["weir.example:1", "10.0.0.9:1"],
    () => 0,
    resolver,
  );
  await heard();
  clock.advance(STREAM_OPEN_TIMEOUT_MS);
  clock.advance(1);
  expect(opened.map(({ address }) => address)).toEqual(["10.0.0.9:1"]);
});

test("a DNS response that arrives after stop opens no connection", async () => {
  const resolver = new TestResolver({ "weir.example": ["10.0.0.1"] });
  const { opened, loop } = startConnectionLoop(["weir.example:7400"], maxJitter, resolver);
  loop.stop();
  await heard();
  expect(opened).toEqual([]);
});

test("the client fails over to a replica that the first replica listed", () => {
  const { clock, opened, last } = startConnectionLoop(["one:1"]);
  last().events.welcomed("r1", 10_000, [
    { replicaId: "r1", address: "one:1" },
    { replicaId: "r2", address: "two:1" },
  ]);
  last().events.ended(streamEnd(14));
  clock.advance(200);
  expect(opened.map(({ address }) => address)).toEqual(["one:1", "two:1"]);
});

test("a rejection by one replica does not stop the agent from trying another", () => {
  const { clock, opened, last, log } = startConnectionLoop(["one:1", "two:2"]);
  last().events.ended(streamEnd(16));
  expect(log.linesWith("error:")).toEqual([]);
  clock.advance(200);
  expect(opened).toHaveLength(2);
  last().events.ended(streamEnd(16));
  expect(log.linesWith("error:")).toHaveLength(1);
  clock.advance(REFUSED_RETRY_MS - 1);
  expect(opened).toHaveLength(2);
});

test("the retry delay that an overloaded replica requests does not apply to the next replica", () => {
  const { clock, opened, last } = startConnectionLoop(["one:1", "two:2"]);
  last().events.ended(streamEnd(8, { retryAfterMs: 3_000 }));
  clock.advance(200);
  expect(opened).toHaveLength(2);
});
