import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import type { CallResult, SavedKeySet, TokenTools } from "../../ports/filter-dependencies.ts";
import type { FilterRuntime } from "./filter.ts";
import { KeySet, MAX_KEY_AGE_MS } from "./key-set.ts";

const REFRESH_MS = 60_000;

/** A key set is a list of key ids, and a token is the id of its key. */
function aKeyServer() {
  const clock = new FakeClock();
  const warnings: string[] = [];
  const server = {
    keys: "a" as string | undefined,
    aheadMs: 0,
    downloads: 0,
    held: Promise.resolve(),
  };
  let saved: SavedKeySet | undefined;
  const tools: TokenTools = {
    keysOf: (text) => ({
      verify: async (token) => (text.split(",").includes(token) ? { token } : "unknown-key"),
    }),
    async download(): Promise<CallResult> {
      server.downloads += 1;
      await server.held;
      if (server.keys === undefined) return "connection refused";
      const date = new Date(clock.wallMs() + server.aheadMs).toUTCString();
      return {
        status: 200,
        headers: [["date", date]],
        body: new TextEncoder().encode(server.keys),
      };
    },
    load: () => saved,
    async save(_, keySet) {
      saved = keySet;
    },
  };
  const log = { warn: (_: object, text: string) => warnings.push(text), info: () => undefined };
  const context = {
    clock,
    log,
    deps: { tokenTools: async () => tools },
  } as unknown as FilterRuntime;
  const start = () => {
    const keys = new KeySet(new URL("https://login.example.com/keys"), context);
    const ask = async (token: string) => {
      const result = keys.known(token, REFRESH_MS) ?? (await keys.verify(token, REFRESH_MS));
      return typeof result === "object" ? "good" : (result ?? "undecided");
    };
    return { keys, ask };
  };
  return { clock, server, warnings, start };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

test("a new key counts at once, and a withdrawn one ends with the next download, also for a cached token", async () => {
  const { clock, server, start } = aKeyServer();
  const { ask } = start();
  expect(await ask("a")).toBe("good");
  server.keys = "a,b";
  expect([await ask("b"), await ask("a")]).toEqual(["good", "good"]);
  server.keys = "b";
  clock.advance(REFRESH_MS);
  expect(await ask("a")).toBe("good");
  await settled();
  expect(await ask("a")).toBe("unknown-key");
});

test("after a quiet time, the first request waits for the present keys", async () => {
  const { clock, server, start } = aKeyServer();
  const { ask } = start();
  await ask("a");
  server.keys = "b";
  clock.advance(2 * REFRESH_MS);
  expect(await ask("a")).toBe("unknown-key");
});

test("a flood of unknown keys causes one download in five seconds", async () => {
  const { clock, server, start } = aKeyServer();
  const { ask } = start();
  for (let i = 0; i < 500; i++) {
    expect(await ask(`x${i}`)).toBe("unknown-key");
    clock.advance(100);
  }
  expect(server.downloads).toBe(12);
});

test("a slow key server holds up no token of a known key, and at most 5,000 others", async () => {
  const { server, start } = aKeyServer();
  server.keys = "a,b";
  const { ask } = start();
  await ask("a");
  const { promise, resolve } = Promise.withResolvers<void>();
  server.held = promise;
  const waiting = Array.from({ length: 5_000 }, () => ask("c"));
  await settled();
  expect([await ask("b"), await ask("c")]).toEqual(["good", "undecided"]);
  server.keys = "c";
  resolve();
  expect(new Set(await Promise.all(waiting))).toEqual(new Set(["good"]));
});

test("while the key server is down, its keys count for a day, also after a restart", async () => {
  const { clock, server, start } = aKeyServer();
  server.keys = undefined;
  const first = start();
  expect(await first.ask("a")).toBe("undecided");
  server.keys = "a";
  expect(await first.ask("a")).toBe("good");
  server.keys = undefined;
  clock.advance(MAX_KEY_AGE_MS - 1_000);
  const { ask } = start();
  expect([await ask("a"), await ask("b")]).toEqual(["good", "undecided"]);
  clock.advance(1_000);
  expect([await ask("a"), await start().ask("a")]).toEqual(["undecided", "undecided"]);
});

test("a clock that is behind the key server's is named, and not followed", async () => {
  const { clock, server, warnings, start } = aKeyServer();
  server.aheadMs = 3_600_000;
  const { keys, ask } = start();
  await ask("a");
  expect(keys.wallMs() - clock.wallMs()).toBeGreaterThan(3_599_000);
  expect(warnings).toEqual([expect.stringContaining("clock differs")]);
});

test("a token that only ends like a cached one is verified by itself", async () => {
  const { server, start } = aKeyServer();
  const { ask } = start();
  const signature = "s".repeat(100);
  server.keys = `a.${signature}`;
  expect(await ask(`a.${signature}`)).toBe("good");
  expect(await ask(`b.${signature}`)).toBe("unknown-key");
});
