import { readFileSync } from "node:fs";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { createServer as createTcpServer, type Server } from "node:net";
import { Server as GrpcServer, ServerCredentials, status } from "@grpc/grpc-js";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  HealthCheckResponse_ServingStatus,
  HealthService,
} from "../../../src/gen/grpc/health/v1/health.ts";
import { grpcProber } from "../../../src/shared/probe/grpc-prober.ts";
import { httpProber } from "../../../src/shared/probe/http-prober.ts";
import type { ProbeResult } from "../../../src/shared/probe/prober.ts";
import { tcpProber } from "../../../src/shared/probe/tcp-prober.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { TestCa } from "../../support/identity/certificates.ts";

/** A probe timeout that is long enough for a busy machine. A test that reaches the timeout fails on its own assertion. */
const PATIENT_MS = 20_000;
/** The probe timeout for targets that never respond. */
const BRIEF_MS = 50;

const host = "127.0.0.1";

/** Creates a server that never responds. It reads, because otherwise it would not notice a client's disconnect. */
function silentServer(): Server {
  return createTcpServer((socket) => socket.resume());
}

function never(): AbortSignal {
  return new AbortController().signal;
}

type AskPort = (port: number, timeoutMs: number, signal: AbortSignal) => Promise<ProbeResult>;

const askPort: Readonly<Record<string, AskPort>> = {
  http: (port, timeoutMs, signal) =>
    httpProber.probe({ kind: "http", host, port, path: "/healthz" }, timeoutMs, signal),
  tcp: (port, timeoutMs, signal) => tcpProber.probe({ kind: "tcp", host, port }, timeoutMs, signal),
  grpc: (port, timeoutMs, signal) =>
    grpcProber.probe({ kind: "grpc", host, port, service: "" }, timeoutMs, signal),
};

describe.each(Object.entries(askPort))("%s prober", (_kind, ask) => {
  test("a probe of a closed port reports a refused connection", async () => {
    const result = await ask(await freePort(), PATIENT_MS, never());
    expect(result.ok).toBe(false);
    expect(result.detail).toMatch(/refused/i);
    expect(result.isRefused).toBe(true);
  });

  test("a probe of an invalid port number fails without throwing", async () => {
    const result = await ask(70_000, 1_000, never());
    expect(result.ok).toBe(false);
    expect(result.isRefused).toBeUndefined();
  });

  test("a probe with an already aborted signal ends immediately", async () => {
    const result = await ask(await freePort(), PATIENT_MS, AbortSignal.abort());
    expect(result).toEqual({ ok: false, detail: "the probe was cancelled" });
  });
});

describe.each(Object.entries(askPort).filter(([kind]) => kind !== "tcp"))(
  "%s prober against a server that never responds",
  (_kind, ask) => {
    test("an unanswered probe times out and closes its connection", async () => {
      const { port, sockets } = await serveLocally(silentServer());
      const result = await ask(port, BRIEF_MS, never());
      expect(result).toEqual({ ok: false, detail: `no answer within ${BRIEF_MS} ms` });
      await waitUntil("the probe hung up", () => sockets.size === 0);
    });

    test("a cancelled probe ends and closes its connection", async () => {
      const { port, sockets } = await serveLocally(silentServer());
      const abort = new AbortController();
      const pending = ask(port, PATIENT_MS, abort.signal);
      await waitUntil("the probe connected", () => sockets.size === 1);
      abort.abort();
      expect(await pending).toEqual({ ok: false, detail: "the probe was cancelled" });
      await waitUntil("the probe hung up", () => sockets.size === 0);
    });
  },
);

describe("http prober", () => {
  async function answered(listener: RequestListener, path = "/healthz"): Promise<ProbeResult> {
    const { port, sockets } = await serveLocally(createHttpServer(listener));
    const result = await httpProber.probe({ kind: "http", host, port, path }, PATIENT_MS, never());
    await waitUntil("the probe hung up", () => sockets.size === 0);
    return result;
  }

  test.each([
    { code: 200, ok: true },
    { code: 204, ok: true },
    { code: 302, ok: true },
    { code: 404, ok: false },
    { code: 500, ok: false },
    { code: 503, ok: false },
  ])("an HTTP probe that gets status $code reports ok: $ok", async ({ code, ok }) => {
    const result = await answered((_request, response) => response.writeHead(code).end());
    expect(result).toEqual({ ok, detail: `GET /healthz answered ${code}`, status: code });
  });

  test("an HTTP probe requests the configured path, and does not wait for the body", async () => {
    const paths: unknown[] = [];
    const result = await answered((request, response) => {
      paths.push(request.url);
      response.writeHead(200);
      response.write("never ends");
    }, "/ready?full=1");
    expect(result.ok).toBe(true);
    expect(paths).toEqual(["/ready?full=1"]);
  });

  test("an HTTPS probe uses the configured method and headers, and verifies the certificate as configured", async () => {
    const { cert, key } = new TestCa(scratchFolder()).issue();
    const asked: unknown[] = [];
    const server = createHttpsServer(
      { cert: readFileSync(cert), key: readFileSync(key) },
      ({ method, headers }, response) => {
        asked.push([method, headers["x-who"]]);
        response.end();
      },
    );
    const { port } = await serveLocally(server);
    const ask = (isTrusted: boolean) => {
      const tls = { serverName: "localhost", isTrusted };
      const how = { method: "POST", headers: { "x-who": ["consul"] }, body: "{}" };
      const target = { kind: "http", host, port, path: "/healthz", ...how, tls } as const;
      return httpProber.probe(target, PATIENT_MS, never());
    };
    expect(await ask(true)).toEqual({
      ok: true,
      detail: "POST /healthz answered 200",
      status: 200,
    });
    expect((await ask(false)).detail).toMatch(/certificate/);
    expect(asked).toEqual([["POST", "consul"]]);
  });

  test("an HTTP probe with an invalid path fails", async () => {
    expect((await answered((_request, response) => response.end(), "/a b")).ok).toBe(false);
  });

  test("an HTTP probe fails when the connection is dropped", async () => {
    const result = await answered((request) => request.socket.destroy());
    expect(result.ok).toBe(false);
  });
});

test("a TCP probe succeeds when its connection is accepted, and then closes the connection", async () => {
  const { port, sockets } = await serveLocally(silentServer());
  const result = await tcpProber.probe({ kind: "tcp", host, port }, PATIENT_MS, never());
  expect(result).toEqual({ ok: true, detail: "connection accepted" });
  await waitUntil("the probe hung up", () => sockets.size === 0);
});

describe("grpc prober", () => {
  /** Starts a gRPC server. If `isImplemented`, its health service reports `orders` as serving and `carts` as not. */
  async function startHealthServer(isImplemented: boolean): Promise<number> {
    const server = new GrpcServer();
    if (isImplemented) {
      server.addService(HealthService, {
        check(
          { request }: { request: { service: string } },
          reply: (error: object | null, response?: object) => void,
        ) {
          const { SERVING, NOT_SERVING } = HealthCheckResponse_ServingStatus;
          if (request.service === "orders") reply(null, { status: SERVING });
          else if (request.service === "carts") reply(null, { status: NOT_SERVING });
          else reply({ code: status.NOT_FOUND, details: "unknown" });
        },
      });
    }
    const port = await new Promise<number>((resolve, reject) => {
      server.bindAsync(`${host}:0`, ServerCredentials.createInsecure(), (error, bound) => {
        if (error === null) resolve(bound);
        else reject(error);
      });
    });
    onTestFinished(() => server.forceShutdown());
    return port;
  }

  test.each([
    { service: "orders", isImplemented: true, ok: true, detail: /SERVING$/ },
    { service: "carts", isImplemented: true, ok: false, detail: /NOT_SERVING$/ },
    { service: "none", isImplemented: true, ok: false, detail: /does not know .*"none"/ },
    { service: "", isImplemented: false, ok: false, detail: /does not implement/ },
  ])(
    'a gRPC probe of "$service" (health service implemented: $isImplemented) reports ok: $ok',
    async (expected) => {
      const port = await startHealthServer(expected.isImplemented);
      const { service } = expected;
      const result = await grpcProber.probe(
        { kind: "grpc", host, port, service },
        PATIENT_MS,
        never(),
      );
      expect(result.detail).toMatch(expected.detail);
      expect(result.ok).toBe(expected.ok);
    },
  );

  test("a gRPC probe of an HTTP/1.1 server fails", async () => {
    const { port } = await serveLocally(
      createHttpServer((_request, response) => response.end("hello")),
    );
    const target = { kind: "grpc", host, port, service: "" } as const;
    expect((await grpcProber.probe(target, PATIENT_MS, never())).ok).toBe(false);
  });
});

test.each([
  [401, true],
  [200, false],
])("a probe that accepts only 401 and gets status %d reports ok: %s", async (code, ok) => {
  const { port } = await serveLocally(
    createHttpServer((_, response) => response.writeHead(code).end()),
  );
  const statuses = [{ first: 401, last: 401 }];
  const target = { kind: "http", host, port, path: "/", statuses } as const;
  expect(await httpProber.probe(target, PATIENT_MS, never())).toMatchObject({ ok });
});

describe("the result of a failed probe of a plaintext HTTP/1.1 server", () => {
  const aFailingServer = () =>
    serveLocally(
      createTcpServer((socket) => {
        socket.on("error", () => undefined);
        socket.once("data", () =>
          socket.write("HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n"),
        );
      }),
    );

  test.each([
    [{ path: "/healthz?key=secret" }, "GET /healthz answered 503"],
    [{ path: "/", tls: { serverName: host, isTrusted: true } }, "the port does not use TLS"],
  ])("an HTTP probe with %j reports: %s", async (settings, detail) => {
    const { port } = await aFailingServer();
    const result = await httpProber.probe(
      { kind: "http", host, port, ...settings },
      PATIENT_MS,
      never(),
    );
    expect(result).toMatchObject({ ok: false, detail });
  });

  test("a gRPC probe names the protocol mismatch", async () => {
    const { port } = await aFailingServer();
    const result = await grpcProber.probe(
      { kind: "grpc", host, port, service: "" },
      PATIENT_MS,
      never(),
    );
    expect(result.detail).toContain("not a plaintext gRPC server");
  });
});
