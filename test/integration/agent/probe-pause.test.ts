import { expect, test } from "vitest";
import { httpProber } from "../../../src/shared/probe/http-prober.ts";
import { tcpProber } from "../../../src/shared/probe/tcp-prober.ts";
import { aServer } from "../../support/mesh/mesh.ts";

const TIMEOUT_MS = 1_000;

test("a probe of a healthy instance succeeds even if the probing process pauses for longer than the timeout", async () => {
  const { port } = await aServer((_, response) => response.end());
  const { signal } = new AbortController();
  const at = { host: "127.0.0.1", port };
  // Continue after the event loop's poll phase, so that timers run next.
  await new Promise(setImmediate);
  const results = Promise.all([
    tcpProber.probe({ ...at, kind: "tcp" }, TIMEOUT_MS, signal),
    httpProber.probe({ ...at, kind: "http", path: "/" }, TIMEOUT_MS, signal),
  ]);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TIMEOUT_MS + 10);
  expect(await results).toMatchObject([{ ok: true }, { ok: true }]);
});
