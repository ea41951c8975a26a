import { connect } from "node:net";
import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointAtPort, sendRaw, startProxy, type TestProxy } from "../../support/proxy/proxy.ts";
import { alwaysRespondWith, startRawEndpoint } from "../../support/proxy/raw-endpoint.ts";

async function proxyTo(port: number): Promise<TestProxy> {
  return startProxy([endpointAtPort("orders-0", port)]);
}

const HOST = "Host: orders.weir\r\n";
const GET = `GET / HTTP/1.1\r\n${HOST}Connection: close\r\n\r\n`;

/** The end of a response head, as the agent writes it for the last response on a connection. */
const CLOSE = "connection: close\r\n\r\n";

test.each([
  {
    what: "the reason, and headers in their order and spelling",
    sent: "HTTP/1.1 403 Token expired\r\nB: 1\r\na: 2\r\nB:3\r\nContent-Length: 2\r\n\r\nno",
    got: `HTTP/1.1 403 Token expired\r\nB: 1\r\na: 2\r\nB:3\r\nContent-Length: 2\r\n${CLOSE}no`,
  },
  {
    what: "answers before the answer",
    sent: "HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n",
    got: `HTTP/1.1 103 Early Hints\r\nLink: </a.css>\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 0\r\n${CLOSE}`,
  },
  {
    what: "an unasked 100 Continue",
    sent: "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 Gone\r\n\r\n",
    got: `HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 Gone\r\n${CLOSE}`,
  },
  {
    what: "chunks with their extensions, and trailers",
    sent: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTrailer: X-Sum\r\n\r\n2;a=b\r\nok\r\n0\r\nX-Sum: 7\r\n\r\n",
    got: `HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTrailer: X-Sum\r\n${CLOSE}2;a=b\r\nok\r\n0\r\nX-Sum: 7\r\n\r\n`,
  },
])("the proxy forwards $what to the client unchanged", async ({ sent, got }) => {
  const endpoint = await startRawEndpoint(alwaysRespondWith(sent));
  const proxy = await proxyTo(endpoint.port);
  expect(await sendRaw(proxy.port, GET)).toBe(got);
});

test.each([
  { what: "any method", line: "BREW /pot HTTP/1.1" },
  { what: "bytes above 0x7f in the target", line: "GET /caf\xc3\xa9?q=\xe4 HTTP/1.1" },
  { what: "characters that a URL should not hold", line: 'GET /a"b{c}|\\^ HTTP/1.1' },
])("the proxy forwards a request line with $what unchanged", async ({ line }) => {
  const endpoint = await startRawEndpoint(alwaysRespondWith("HTTP/1.1 204 OK\r\n\r\n"));
  const proxy = await proxyTo(endpoint.port);
  await sendRaw(proxy.port, Buffer.from(`${line}\r\n${HOST}Connection: close\r\n\r\n`, "latin1"));
  expect(endpoint.received.split("\r\n")[0]).toBe(line);
});

test("a close-delimited body arrives complete, and an upstream reset is passed on to the client", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    socket.write("HTTP/1.1 200 OK\r\n\r\nhello");
    setImmediate(() => (text.includes("/breaks") ? socket.resetAndDestroy() : socket.end(" you")));
  });
  const proxy = await proxyTo(endpoint.port);
  const whole = await sendRaw(proxy.port, GET);
  expect(whole).toContain("transfer-encoding: chunked");
  expect(whole.endsWith("\r\n0\r\n\r\n")).toBe(true);
  const old = `GET / HTTP/1.0\r\n${HOST}\r\n`;
  expect(await sendRaw(proxy.port, old)).toMatch(/\r\n\r\nhello you$/);
  // A reset is the only way to signal a truncated body to an HTTP/1.0 client.
  await expect(sendRaw(proxy.port, old.replace("/ ", "/breaks "))).rejects.toThrow("ECONNRESET");
});

test("an HTTP/1.0 client gets the body without chunks", async () => {
  const endpoint = await startRawEndpoint(
    alwaysRespondWith(
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n3\r\nay!\r\n0\r\n\r\n",
    ),
  );
  const proxy = await proxyTo(endpoint.port);
  const keepAlive = `GET / HTTP/1.0\r\n${HOST}Connection: keep-alive\r\n\r\n`;
  expect(await sendRaw(proxy.port, keepAlive)).toBe(`HTTP/1.1 200 OK\r\n${CLOSE}okay!`);
});

test("an HTTP/1.0 connection stays open if the client requests keep-alive", async () => {
  const endpoint = await startRawEndpoint(
    alwaysRespondWith("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"),
  );
  const proxy = await proxyTo(endpoint.port);
  const first = `GET / HTTP/1.0\r\n${HOST}Connection: keep-alive\r\n\r\n`;
  const received = await sendRaw(proxy.port, `${first}GET / HTTP/1.0\r\n${HOST}\r\n`);
  expect(received.match(/HTTP\/1\.1 200 OK/g)).toHaveLength(2);
  expect(received).toContain("connection: keep-alive");
});

test("Expect: 100-continue is forwarded to the endpoint, and the endpoint's 100 Continue to the client", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.endsWith("\r\n\r\n")) socket.write("HTTP/1.1 100 Continue\r\n\r\n");
    if (text.endsWith("hello")) socket.write("HTTP/1.1 204 OK\r\n\r\n");
  });
  const proxy = await proxyTo(endpoint.port);
  const socket = connect(proxy.port, "127.0.0.1").setEncoding("latin1");
  let received = "";
  socket.on("data", (text: string) => {
    if (received === "") socket.write("hello");
    received += text;
  });
  socket.write(
    `POST / HTTP/1.1\r\n${HOST}Expect: 100-continue\r\nContent-Length: 5\r\nConnection: close\r\n\r\n`,
  );
  await new Promise((resolve) => socket.on("close", resolve));
  expect(received).toBe(`HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 204 OK\r\n${CLOSE}`);
  expect(endpoint.received).toContain("Expect: 100-continue");
});

test("a client that half-closes after its request still gets the response", async () => {
  const endpoint = await startRawEndpoint((socket) => {
    setTimeout(() => socket.write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"), 50);
  });
  const proxy = await proxyTo(endpoint.port);
  const socket = connect({ port: proxy.port, host: "127.0.0.1", allowHalfOpen: true });
  let received = "";
  socket.setEncoding("latin1").on("data", (text: string) => {
    received += text;
  });
  socket.end(`GET / HTTP/1.1\r\n${HOST}\r\n`);
  await new Promise((resolve) => socket.on("close", resolve));
  expect(received).toMatch(/\r\n\r\nok$/);
  expect(proxy.service.stats).toMatchObject({ succeeded: 1, cancelled: 0 });
});

test("each chunk of an upload is forwarded as soon as it arrives", async () => {
  const endpoint = await startRawEndpoint((socket, text) => {
    if (text.endsWith("0\r\n\r\n")) socket.write("HTTP/1.1 204 OK\r\n\r\n");
  });
  const proxy = await proxyTo(endpoint.port);
  const socket = connect(proxy.port, "127.0.0.1").resume();
  socket.write(`POST / HTTP/1.1\r\n${HOST}Transfer-Encoding: chunked\r\nConnection: close\r\n\r\n`);
  for (const piece of ["2\r\nab\r\n", "1\r\nc\r\n"]) {
    socket.write(piece);
    await waitUntil(() => expect(endpoint.received.endsWith(piece)).toBe(true));
  }
  socket.write("0\r\n\r\n");
  await new Promise((resolve) => socket.on("close", resolve));
  expect(endpoint.received).toContain("2\r\nab\r\n1\r\nc\r\n0\r\n\r\n");
});

test("extra bytes that an endpoint sends after its response are discarded", async () => {
  const answer = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
  const endpoint = await startRawEndpoint(
    alwaysRespondWith(`${answer}HTTP/1.1 200 OK\r\nX-Other: 1\r\n\r\n`),
  );
  const proxy = await proxyTo(endpoint.port);
  const twice = `GET / HTTP/1.1\r\n${HOST}\r\n${GET}`;
  const received = await sendRaw(proxy.port, twice);
  expect(received.match(/ok/g)).toHaveLength(2);
  expect(received).not.toContain("X-Other");
  expect(endpoint.connectionCount).toBe(2);
});

test("sequential requests reuse one upstream connection", async () => {
  const endpoint = await startRawEndpoint(
    alwaysRespondWith("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"),
  );
  const proxy = await proxyTo(endpoint.port);
  for (let i = 0; i < 3; i++) await sendRaw(proxy.port, GET);
  expect(endpoint.connectionCount).toBe(1);
});
