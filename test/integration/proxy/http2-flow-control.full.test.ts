import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import type { Http2ServerRequest, Http2ServerResponse } from "node:http2";
import { connect, createServer } from "node:net";
import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { DEFAULT_WINDOW } from "../../../src/proxy/http2/frames.ts";
import {
  agentBudget,
  MAX_CLIENT_BUDGET,
  MAX_STREAM_WINDOW,
} from "../../../src/proxy/http2/window-budget.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import {
  endpointAtPort,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

/** Tests that HTTP/2 flow control windows grow with the round-trip time and stay within their limits. */

const MB = 1_000_000;
const PIECE = Buffer.alloc(50_000, "x");

/** Starts a TCP relay to `port` with a 100 ms round trip. The relay counts the bytes that the server sends. */
async function distant(port: number) {
  const link = { port: 0, receivedBytes: 0 };
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: "127.0.0.1", noDelay: true });
    near.on("close", () => far.destroy());
    far.on("data", ({ length }) => {
      link.receivedBytes += length;
    });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      from.on("error", () => {}).on("data", (bytes) => setTimeout(() => to.write(bytes), 50));
    }
  });
  link.port = (await serveLocally(server)).port;
  return link;
}

/** Responds with the number of bytes given in the URL path. */
function sized({ url }: Http2ServerRequest, response: Http2ServerResponse) {
  const pieces = Array.from({ length: Number(url.slice(1)) / PIECE.length }, () => PIECE);
  Readable.from(pieces).pipe(response);
}

async function proxyTo(port: number, protocol: "http1" | "http2") {
  const settings = { idleTimeoutMs: 600_000, requestTimeoutMs: 600_000, connectTimeoutMs: 60_000 };
  return startProxy([endpointAtPort("orders-0", port, undefined, protocol)], {
    settings,
  });
}

/** Starts a proxy whose connection to a high-latency instance has grown its window to several megabytes. */
async function warmProxy() {
  const link = await distant((await startHttp2Server(sized)).port);
  const proxy = await proxyTo(link.port, "http2");
  expect((await sendRequestTo(proxy, { path: `/${4 * MB}` })).body.length).toBe(4 * MB);
  return { link, proxy };
}

/**
 * Sends empty requests until the link carries no other traffic.
 * @returns the number of bytes received since `start`
 */
async function untilStalled(proxy: TestProxy, link: { receivedBytes: number }, start: number) {
  await waitUntil("nothing moves", async () => {
    const before = link.receivedBytes;
    for (let count = 0; count < 2; count++)
      expect((await sendRequestTo(proxy, { path: "/0" })).status).toBe(200);
    return link.receivedBytes - before < 1_000;
  });
  return link.receivedBytes - start;
}

const nothingIsHeld = () => waitUntil("nothing is held", () => agentBudget.usedBytes === 0);

test("the agent limits the memory that it buffers for an HTTP/2 client that stops reading", async () => {
  const { link, proxy } = await warmProxy();
  const start = link.receivedBytes;
  const client = new Http2Client(proxy, { initialWindowSize: 0 });
  // Half of the responses fit into their flow control window, so the agent buffers them completely.
  const streams = Array.from({ length: 60 }, (_, at) =>
    client.start({ path: `/${at % 2 === 0 ? MB : 100 * MB}` }).end(),
  );
  await Promise.all(
    streams.map((stream) =>
      once(
        stream.on("error", () => {}),
        "response",
      ),
    ),
  );
  const held = await untilStalled(proxy, link, start);
  const unenlarged = streams.length * DEFAULT_WINDOW;
  expect(held).toBeGreaterThan(2 * unenlarged);
  // Allows 0.1 % for frame overhead.
  expect(held).toBeLessThan((MAX_CLIENT_BUDGET + unenlarged) * 1.001);
  expect((await sendRequestTo(proxy, { path: `/${MB}` })).body.length).toBe(MB);
  client.session.destroy();
  await nothingIsHeld();
});

test("the agent buffers at most one HTTP/2 window for an HTTP/1.1 client that stops reading", async () => {
  const { link, proxy } = await warmProxy();
  const start = link.receivedBytes;
  const request = get(`${proxy.url}/${50 * MB}`, { headers: { host: "orders.weir" } });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  // The kernel's socket buffers hold up to 10 MB.
  expect(await untilStalled(proxy, link, start)).toBeLessThan(MAX_STREAM_WINDOW + 12 * MB);
  let length = 0;
  for await (const piece of response) length += piece.length;
  expect(length).toBe(50 * MB);
  await nothingIsHeld();
});

test("the agent enlarges the HTTP/2 window for a high-latency upload, and frees the memory on cancellation", async () => {
  const { port } = await startServer(() => {});
  const link = await distant((await proxyTo(port, "http1")).port);
  const upload = new Http2Client({ url: `http://127.0.0.1:${link.port}` }).start({ method: "PUT" });
  upload.on("error", () => {});
  Readable.from(Array.from({ length: 2_000 }, () => PIECE)).pipe(upload);
  await waitUntil("the window has grown", () => agentBudget.usedBytes > 200_000);
  upload.destroy(new Error("cancelled"));
  await nothingIsHeld();
});
