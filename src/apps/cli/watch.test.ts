import { beforeEach, describe, expect, test } from "vitest";
import { FakeCli } from "../../../test/support/cli/fake-cli.ts";
import { streamEnd } from "../../../test/support/client/fake-streams.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { NO_LOCALITY } from "../../shared/core/instance.ts";
import { MeshError, type MeshErrorCode } from "../../shared/core/mesh-error.ts";
import type { InstanceId, RegistrationId } from "../../shared/core/names.ts";

let cli: FakeCli;

beforeEach(() => {
  cli = new FakeCli();
});

/** Waits until all pending promise callbacks have run. */
async function settled(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

const endpoint: Endpoint = {
  id: "orders-1" as InstanceId,
  registrationId: "r1" as RegistrationId,
  address: { kind: "ip", value: "127.0.0.1" },
  ports: [{ name: "http", port: 8081, protocol: "http1" }],
  weight: 100,
  priority: 0,
  locality: NO_LOCALITY,
  state: "healthy",
  metadata: new Map(),
  hash: 1n,
  operatorRevision: 0,
};

/** Fails the current stream, and advances the clock until the next stream opens. */
function fail(code: MeshErrorCode, message: string): void {
  const { length } = cli.watches.streams;
  cli.watches.last.listener.end(streamEnd(14, { error: new MeshError(code, message) }));
  while (cli.watches.streams.length === length) cli.clock.advance(50);
}

describe("watch", () => {
  test("`weir watch` fails and names each replica when no replica responds", async () => {
    const ended = cli.run("watch orders --server a:1,b:2");
    await settled();
    fail("UNREACHABLE", "a:1 is away; start one");
    fail("UNREACHABLE", "b:2 is away; start one");
    expect(await ended).toBe(4);
    expect(cli.said).toBe("weir: a:1 is away; b:2 is away; start one (UNREACHABLE)\n");
  });

  test("`weir watch` times out if a replica accepts the connection but never responds", async () => {
    expect(await cli.runToEnd("watch orders")).toBe(7);
  });

  test("`weir watch` exits with 2 when the server rejects the service name", async () => {
    const ended = cli.run("watch Orders!");
    await settled();
    cli.watches.last.welcome();
    fail("INVALID_ARGUMENT", "no name");
    expect(await ended).toBe(2);
  });

  test("`weir watch` prints each kind of error only once per outage", async () => {
    const ended = cli.run("watch --all");
    await settled();
    cli.watches.last.welcome();
    expect(cli.watches.hellos).toMatchObject([{ isDataPlane: false }]);
    for (const isDenied of [false, false, true, false, true]) {
      if (isDenied) fail("UNAUTHENTICATED", "no such token");
      else fail("UNREACHABLE", "gone");
    }
    cli.watches.last.welcome();
    expect(cli.watches.last.subscribed).toEqual(["all"]);
    cli.press("SIGINT");
    expect(await ended).toBe(130);
    expect(cli.said.trimEnd().split("\n")).toEqual([
      "watching through replica r1",
      "gone; connecting again",
      "no such token; connecting again",
      "connected again, watching through replica r1",
    ]);
  });

  test("`weir watch -o json` prints one line per event", async () => {
    const ended = cli.run("watch orders -o json");
    await settled();
    cli.watches.last.welcome();
    cli.watches.last.listener.update({
      type: "endpoints",
      kind: "snapshot",
      namespace: "default",
      service: "orders",
      fromVersion: 0,
      version: 1,
      chunk: 0,
      isLastChunk: true,
      settled: true,
      exists: true,
      upserts: [endpoint, { ...endpoint, id: "orders-2" as InstanceId }],
      removals: [],
      digest: { count: 2, sum: 2n },
    });
    cli.press("SIGTERM");
    expect(await ended).toBe(0);
    const events = cli.out
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line));
    expect(events).toMatchObject([
      { event: "added", id: "orders-1", address: "127.0.0.1:8081", reason: "already registered" },
      { event: "added", id: "orders-2" },
    ]);
  });
});
