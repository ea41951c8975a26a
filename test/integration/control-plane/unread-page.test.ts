import { once } from "node:events";
import { connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { AdminRequest } from "../../../src/shared/http/admin-http.ts";
import { startAdminPort } from "../../../src/shared/http/admin-listener.ts";

/** A body larger than the kernel's socket buffers. */
const LARGE = "x".repeat(64 * 1024 * 1024);

test("a large admin page arrives complete", async () => {
  const body = Array.from({ length: 200_000 }, (_, number) => number).join();
  const admin = await startAdminPort("127.0.0.1:0", { "/page": () => ({ status: 200, body }) }, {});
  onTestFinished(() => admin.stop());
  const page = await (await fetch(`http://${admin.address}/page`)).text();
  expect(page === body).toBe(true);
});

test("a client that does not read an admin page is disconnected, and the page's handler is aborted", async () => {
  const asked = Promise.withResolvers<AbortSignal>();
  const page = ({ signal }: AdminRequest) => {
    asked.resolve(signal);
    return { status: 200, body: LARGE };
  };
  const admin = await startAdminPort("127.0.0.1:0", { "/page": page }, { unreadMs: 100 });
  onTestFinished(() => admin.stop());
  const socket = connect(Number(admin.address.split(":")[1]), "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  socket.write("GET /page HTTP/1.1\r\nhost: localhost\r\n\r\n");
  const signal = await asked.promise;
  if (!signal.aborted) await once(signal, "abort");
  // Reads the remaining data to check that the page was truncated.
  socket.on("error", () => undefined);
  let bytes = 0;
  socket.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  await once(socket, "close");
  expect(bytes).toBeLessThan(LARGE.length);
});
