import { once } from "node:events";
import { copyFileSync, readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { request as httpsRequest, type RequestOptions } from "node:https";
import { join } from "node:path";
import { connect } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import type { ListenerSecurity } from "../../../src/shared/listener/listener-security.ts";
import { openListenerSecurity } from "../../../src/shared/listener/open-listener-security.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { TokenList } from "../../../src/shared/tls/token-list.ts";
import { quietLog } from "../../support/control-plane/control-plane.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import {
  echoRequestAsJson,
  sendRequestTo,
  type TestResponse,
} from "../../support/proxy/http-client.ts";
import {
  endpointAtPort,
  sendRaw,
  startProxy,
  startServer,
  type TestProxy,
} from "../../support/proxy/proxy.ts";

const TOKEN = "token-0123456789abcdef";
const TOKENS = new TokenList([{ name: "app", token: TOKEN }]);

/** Starts a proxy in front of one endpoint that echoes each request. */
async function secureProxy(security: ListenerSecurity): Promise<TestProxy> {
  const backend = await startServer(echoRequestAsJson);
  return startProxy([endpointAtPort("orders-1", backend.port)], {
    listener: { security },
  });
}

function askTls({ port }: TestProxy, options: RequestOptions): Promise<TestResponse> {
  return new Promise((resolve, reject) => {
    const hear = (response: IncomingMessage): void => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        const { statusCode: status = 0, headers } = response;
        resolve({ status, headers, body: Buffer.concat(chunks).toString() });
      });
    };
    httpsRequest(
      // Without `servername`, Node would use the Host header as the TLS server name.
      {
        host: "127.0.0.1",
        servername: "localhost",
        port,
        headers: { host: "orders.weir" },
        agent: false,
        ...options,
      },
      hear,
    )
      .on("error", reject)
      .end(options.method === "POST" ? "body" : undefined);
  });
}

/** Sends `bytes` over TLS. Resolves with everything received until the proxy closes the connection. */
function sendTls({ port }: TestProxy, ca: string, bytes: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: "127.0.0.1", port, ca }, () => socket.write(bytes));
    let received = "";
    socket.setEncoding("latin1");
    socket.on("data", (text) => {
      received += text;
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(received));
  });
}

function withTls(wantsClients = false) {
  const folder = scratchFolder();
  const ca = new TestCa(folder);
  const live = { cert: join(folder, "live.crt"), key: join(folder, "live.key") };
  const first = ca.issue();
  copyFileSync(first.cert, live.cert);
  copyFileSync(first.key, live.key);
  const tls = { ...live, clientCa: wantsClients ? ca.path : undefined };
  const security = openListenerSecurity({ tls }, systemClock, quietLog);
  onTestFinished(() => security.stop());
  return { ca, live, security };
}

describe("a proxy port with TLS", () => {
  test("a TLS listener relays requests with x-forwarded-proto: https", async () => {
    const { ca, security } = withTls();
    const proxy = await secureProxy(security);
    const answer = await askTls(proxy, { ca: ca.pem, method: "POST", path: "/x" });
    expect(answer.status).toBe(200);
    expect(JSON.parse(answer.body)).toMatchObject({
      method: "POST",
      url: "/x",
      headers: { "x-forwarded-proto": "https" },
    });
  });

  test("a TLS listener uses HTTP/2 with clients that offer it through ALPN", async () => {
    const { ca, security } = withTls();
    const proxy = await secureProxy(security);
    const url = `https://localhost:${proxy.port}`;
    const session = connectHttp2(url, { ca: ca.pem, host: "127.0.0.1" });
    onTestFinished(() => session.destroy());
    const stream = session.request({ ":path": "/x", ":authority": "orders.weir" });
    const [headers] = await once(stream, "response");
    expect(headers[":status"]).toBe(200);
    expect(JSON.parse(Buffer.concat(await stream.toArray()).toString())).toMatchObject({
      url: "/x",
      headers: { "x-forwarded-proto": "https" },
    });
  });

  test("a TLS listener rejects malformed requests like a plaintext listener", async () => {
    const { ca, security } = withTls();
    const proxy = await secureProxy(security);
    const twoHosts = "GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n";
    expect(await sendTls(proxy, ca.pem, twoHosts)).toContain("more than one Host header");
  });

  test("a TLS listener keeps serving after a plaintext client connects", async () => {
    const { ca, security } = withTls();
    const proxy = await secureProxy(security);
    await sendRaw(proxy.port, "GET / HTTP/1.1\r\nHost: orders.weir\r\n\r\n").catch(() => "");
    expect((await askTls(proxy, { ca: ca.pem })).status).toBe(200);
  });

  test("a TLS listener with a client CA requires a client certificate", async () => {
    const { ca, security } = withTls(true);
    const proxy = await secureProxy(security);
    await expect(askTls(proxy, { ca: ca.pem })).rejects.toThrow();
    const { cert, key } = ca.issue();
    const own = { cert: readFileSync(cert), key: readFileSync(key) };
    expect((await askTls(proxy, { ca: ca.pem, ...own })).status).toBe(200);
  });

  test("a reloaded certificate applies to new connections, and existing connections keep working", async () => {
    const { ca, live, security } = withTls();
    const proxy = await secureProxy(security);
    const serials: string[] = [];
    const look = (): Promise<void> =>
      new Promise((resolve, reject) => {
        const socket = connect({ host: "127.0.0.1", port: proxy.port, ca: ca.pem }, () => {
          serials.push(socket.getPeerCertificate().serialNumber);
          socket.destroy();
          resolve();
        }).on("error", reject);
      });
    await look();
    const kept = connect({ host: "127.0.0.1", port: proxy.port, ca: ca.pem });
    const next = ca.issue();
    copyFileSync(next.cert, live.cert);
    copyFileSync(next.key, live.key);
    security.reload();
    await look();
    expect(serials[1]).not.toBe(serials[0]);
    const answered = new Promise<string>((resolve) => kept.once("data", (b) => resolve(String(b))));
    kept.write("GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: close\r\n\r\n");
    expect(await answered).toMatch(/^HTTP\/1\.1 200 /);
  });
});

describe("a proxy port with tokens", () => {
  const basic = (password: string) => `Basic ${Buffer.from(`weir:${password}`).toString("base64")}`;

  test.each([
    ["Bearer", `Bearer ${TOKEN}`],
    ["the password of Basic, which is what http_proxy can say", basic(TOKEN)],
  ])(
    "the proxy accepts a token as %s, and does not forward it to the endpoint",
    async (_how, value) => {
      const proxy = await secureProxy({ tokens: TOKENS });
      const answer = await sendRequestTo(proxy, { headers: { "proxy-authorization": value } });
      expect(answer.status).toBe(200);
      expect(answer.body).not.toContain("proxy-authorization");
      expect(answer.body).not.toContain(TOKEN);
    },
  );

  test.each([
    ["none", {}],
    ["a wrong one", { "proxy-authorization": "Bearer wrong-0123456789abcdef" }],
    ["a wrong password", { "proxy-authorization": basic("wrong-0123456789abcdef") }],
    ["one that is for the endpoint", { authorization: `Bearer ${TOKEN}` }],
  ])(
    "a request without a valid proxy token (%s) gets a 407 with instructions",
    async (_what, headers) => {
      const proxy = await secureProxy({ tokens: TOKENS });
      const answer = await sendRequestTo(proxy, { headers });
      expect(answer.status).toBe(407);
      expect(answer.headers["proxy-authenticate"]).toContain("Bearer");
      expect(answer.body).toContain("send Proxy-Authorization: Bearer TOKEN");
    },
  );

  test("an upgrade request requires a proxy token", async () => {
    const proxy = await secureProxy({ tokens: TOKENS });
    const upgrade =
      "GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: Upgrade, close\r\nUpgrade: x\r\n";
    expect(await sendRaw(proxy.port, `${upgrade}\r\n`)).toMatch(/^HTTP\/1\.1 407 /);
    const shown = `${upgrade}Proxy-Authorization: Bearer ${TOKEN}\r\n\r\n`;
    expect(await sendRaw(proxy.port, shown)).toMatch(/^HTTP\/1\.1 200 /);
  });

  test("the Authorization header is forwarded to the endpoint", async () => {
    const proxy = await secureProxy({ tokens: TOKENS });
    const headers = {
      "proxy-authorization": `Bearer ${TOKEN}`,
      authorization: "Bearer for-orders",
    };
    expect((await sendRequestTo(proxy, { headers })).body).toContain("for-orders");
  });
});
