import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import type { FilterRuntime } from "./filter.ts";
import type { FilterCallResult, JwtKeyProvider, SavedKeySet } from "./filter-dependencies.ts";
import { MAX_KEY_AGE_MS, SigningKeyCache } from "./key-set.ts";

const REFRESH_MS = 60_000;

/** Creates a fake key server, for which a key set is a list of key ids and a token is the id of its key. */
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
  const tools: JwtKeyProvider = {
    keysOf: (text) => ({
      verify: async (token) => (text.split(",").includes(token) ? { token } : "unknown-key"),
    }),
    async download(): Promise<FilterCallResult> {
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
    const keys = new SigningKeyCache(new URL("https://login.example.com/keys"), context);
    const ask = async (token: string) => {
      const result = keys.known(token, REFRESH_MS) ?? (await keys.verify(token, REFRESH_MS));
      return typeof result === "object" ? "good" : (result ?? "undecided");
    };
    return { keys, ask };
  };
  return { clock, server, warnings, start };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

test("a new signing key is accepted at once, and a revoked key is rejected after the next download, even for a cached token", async () => {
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

test("after an idle period, the first request waits for fresh signing keys", async () => {
  const { clock, server, start } = aKeyServer();
  const { ask } = start();
  await ask("a");
  server.keys = "b";
  clock.advance(2 * REFRESH_MS);
  expect(await ask("a")).toBe("unknown-key");
});

test("a flood of unknown key ids causes at most one download per five seconds", async () => {
  const { clock, server, start } = aKeyServer();
  const { ask } = start();
  for (let i = 0; i < 500; i++) {
    expect(await ask(`x${i}`)).toBe("unknown-key");
    clock.advance(100);
  }
  expect(server.downloads).toBe(12);
});

test("a slow key server delays no request whose token has a known key, and at most 5,000 other requests", async () => {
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

test("while the key server is down, cached keys stay valid for a day, even across a restart", async () => {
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

test("if the local clock is behind the key server's, the server's time is used and a warning is logged", async () => {
  const { clock, server, warnings, start } = aKeyServer();
  server.aheadMs = 3_600_000;
  const { keys, ask } = start();
  await ask("a");
  expect(keys.wallMs() - clock.wallMs()).toBeGreaterThan(3_599_000);
  expect(warnings).toEqual([expect.stringContaining("clock differs")]);
});

test("a token that shares only its suffix with a cached token is verified separately", async () => {
  const { server, start } = aKeyServer();
  const { ask } = start();
  const signature = "s".repeat(100);
  server.keys = `a.${signature}`;
  expect(await ask(`a.${signature}`)).toBe("good");
  expect(await ask(`b.${signature}`)).toBe("unknown-key");
});
