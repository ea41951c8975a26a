import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { startAdminPort } from "../../../src/shared/http/admin-listener.ts";
import { StreamedText } from "../../../src/shared/http/http-answer.ts";

const PIECE = "é".repeat(100_000);

/** Serves a page of `count` pieces, and then fails if `error` is given. */
async function aStreamedPage(count: number, error?: Error) {
  const seen = { madeCount: 0, ended: Promise.withResolvers<void>() };
  function* pieces(): Generator<string> {
    try {
      for (; seen.madeCount < count; seen.madeCount++) yield PIECE;
      if (error) throw error;
    } finally {
      seen.ended.resolve();
    }
  }
  const page = () => ({ status: 200, contentType: "text/plain", body: new StreamedText(pieces()) });
  const admin = await startAdminPort("127.0.0.1:0", { "/page": page });
  onTestFinished(() => admin.stop());
  const request = (version: string): Socket => {
    const socket = connect(Number(admin.address.split(":")[1]), "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    socket.write(`GET /page HTTP/${version}\r\nhost: localhost\r\n\r\n`);
    return socket;
  };
  return { url: `http://${admin.address}/page`, seen, request };
}

test("a streamed page arrives complete, and the event loop runs while it is made", async () => {
  const { url, seen } = await aStreamedPage(10);
  const countsAtTurns = new Set<number>();
  const watch = (): void => {
    if (countsAtTurns.add(seen.madeCount).has(10)) return;
    setImmediate(watch);
  };
  watch();
  expect((await (await fetch(url)).text()) === PIECE.repeat(10)).toBe(true);
  expect(countsAtTurns.size).toBeGreaterThan(3);
});

test("a streamed page is made only as fast as it is read, and not after a disconnect", async () => {
  const { seen, request } = await aStreamedPage(1_000);
  const socket = request("1.1");
  await once(socket, "readable");
  for (let turn = 0; turn < 1_000; turn++) await new Promise(setImmediate);
  socket.destroy();
  await seen.ended.promise;
  expect(seen.madeCount).toBeLessThan(500);
});

test("a HEAD request makes only the beginning of a streamed page", async () => {
  const { url, seen } = await aStreamedPage(1_000);
  expect((await fetch(url, { method: "HEAD" })).status).toBe(200);
  expect(seen.madeCount).toBeLessThan(10);
});

test("a streamed page that fails never looks complete", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const failing = (count: number) => aStreamedPage(count, new Error("a bug"));
  expect((await fetch((await failing(1)).url)).status).toBe(500);
  await expect(fetch((await failing(10)).url).then((page) => page.text())).rejects.toThrow();
  expect(await text((await failing(10)).request("1.0"))).toMatch(/^HTTP\/1.1 500/);
  expect(warn.mock.calls).toEqual(Array(3).fill([expect.stringContaining("a bug")]));
});
