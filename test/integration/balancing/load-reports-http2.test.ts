import type { IncomingHttpHeaders } from "node:http2";
import { Metadata, type ServerOptions } from "@grpc/grpc-js";
import { expect, test } from "vitest";
import { reportLoadInterceptor } from "../../../src/apps/library/main.ts";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointForServer, FakeChannelMesh } from "../../support/mesh/channel-mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { ECHO_METHODS } from "../../support/proxy/echo-server.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import { startInboundTo } from "../../support/proxy/inbound.ts";
import { endpointAtPort, startProxy } from "../../support/proxy/proxy.ts";
import { proxyEchoClient } from "../../support/proxy/relayed-grpc.ts";

const REPORT = "endpoint-load-metrics";
const OPTIONS = "endpoint-load-metrics-format";
const GRPC_REPORT = "endpoint-load-metrics-bin";

async function anAgent(port: number, protocol: Protocol) {
  const endpoint = endpointAtPort("orders-0", port, undefined, protocol);
  const proxy = await startProxy([endpoint], { settings: { policy: "adaptive" } });
  return { proxy, reports: () => [...proxy.service.loads].flatMap(({ report }) => report ?? []) };
}

test.each([
  { what: "text", report: "TEXT cpu_utilization:0.5" },
  { what: "JSON", report: 'JSON {"cpu_utilization":0.5}' },
])(
  "an agent requests load reports from HTTP/2 instances, and parses the $what format",
  async ({ report }) => {
    const seen: (string | string[] | undefined)[] = [];
    const { port } = await startHttp2Server(({ headers }, response) => {
      seen.push(headers[OPTIONS]);
      response.setHeader(REPORT, report);
      response.end();
    });
    const { proxy, reports } = await anAgent(port, "http2");
    const client = new Http2Client(proxy);
    const headersOf = async (headers: Record<string, string>): Promise<IncomingHttpHeaders> =>
      (await client.ask({ headers })).headers;
    expect((await headersOf({}))[REPORT]).toBeUndefined();
    expect(reports()).toMatchObject([{ inFlight: 1 }]);
    expect((await headersOf({ [OPTIONS]: "JSON" }))[REPORT]).toBe(report);
    expect((await sendRequestTo(proxy)).headers[REPORT]).toBeUndefined();
    expect((await sendRequestTo(proxy, { headers: { [OPTIONS]: "JSON" } })).headers[REPORT]).toBe(
      report,
    );
    expect(seen).toEqual(["TEXT", "JSON", "TEXT", "JSON"]);
  },
);

test("an agent reports load for the HTTP/2 program behind it", async () => {
  const { port } = await startHttp2Server(({ headers }, response) => {
    response.end(String(headers[OPTIONS]));
  });
  const client = new Http2Client({
    url: `http://127.0.0.1:${await startInboundTo(port, "http2")}`,
  });
  const { headers, body } = await client.ask({ headers: { [OPTIONS]: "TEXT" } });
  expect([headers[REPORT], body]).toEqual([expect.stringMatching(/in_flight:0[.,]/), "undefined"]);
  expect((await client.ask()).headers[REPORT]).toBeUndefined();
});

/** Starts a gRPC server that responds with its name after `delayMs`. @returns its port */
async function aGrpcServer(name: string, delayMs: number, options: ServerOptions = {}) {
  const unary = (_: unknown, reply: (error: null, answer: string) => void) =>
    void setTimeout(() => reply(null, name), delayMs);
  return (await startTextServer({ unary }, options)).port;
}

function trailersOf({ client }: EchoClient, metadata = new Metadata()): Promise<Metadata> {
  const { path, requestSerialize, responseDeserialize } = ECHO_METHODS.unary;
  return new Promise((resolve) => {
    client
      .makeUnaryRequest(path, requestSerialize, responseDeserialize, "hello", metadata, () => {})
      .on("status", ({ metadata: trailers }) => resolve(trailers));
  });
}

test("an agent reads the load reports of gRPC servers, and forwards them", async () => {
  const port = await aGrpcServer("a", 0, { interceptors: [reportLoadInterceptor()] });
  const { proxy, reports } = await anAgent(port, "grpc");
  const client = proxyEchoClient(proxy);
  expect((await trailersOf(client)).get(GRPC_REPORT)).toEqual([expect.any(Buffer)]);
  expect(reports()).toMatchObject([{ errorRate: 0 }]);
  const asking = new Metadata();
  asking.set(OPTIONS, "BIN");
  expect((await trailersOf(client, asking)).get(GRPC_REPORT)).toEqual([expect.any(Buffer)]);
});

test("an agent accepts a text-format load report in gRPC trailers", async () => {
  const trailers = new Metadata();
  trailers.set(REPORT, "TEXT cpu_utilization=0.5");
  const { port } = await startTextServer({ unary: (_, reply) => reply(null, "a", trailers) });
  const { proxy, reports } = await anAgent(port, "grpc");
  expect((await trailersOf(proxyEchoClient(proxy))).get(REPORT)).toEqual([]);
  expect(reports()).toMatchObject([{ inFlight: 1 }]);
});

test("the library's gRPC channels read load reports", async () => {
  const port = await aGrpcServer("a", 0, { interceptors: [reportLoadInterceptor()] });
  const mesh = new FakeChannelMesh("adaptive");
  mesh.open();
  mesh.setEndpoints([endpointForServer({ name: "a", port })]);
  expect(await new EchoClient("weir:orders").say()).toBe("a");
  expect([...mesh.upstream().loads][0]?.report).toMatchObject({ errorRate: 0 });
});

test.each([
  {
    what: "servers that report",
    start: (name: string, delayMs: number) =>
      aGrpcServer(name, delayMs, { interceptors: [reportLoadInterceptor()] }),
  },
  {
    what: "servers behind their agents",
    start: async (name: string, delayMs: number) =>
      startInboundTo(await aGrpcServer(name, delayMs), "grpc"),
  },
])("gRPC's weighted_round_robin prefers the faster of two $what", async ({ start }) => {
  const ports = [await start("slow", 50), await start("quick", 1)];
  // Both servers must respond before weights apply: docs/internals/findings/grpc-js-weighted-round-robin-newcomer.sh.
  const policy = { weighted_round_robin: { blackout_period: "2s", weight_update_period: "0.1s" } };
  const client = new EchoClient(`ipv4:${ports.map((port) => `127.0.0.1:${port}`).join()}`, {
    "grpc.service_config": JSON.stringify({ loadBalancingConfig: [policy] }),
  });
  await waitUntil("most calls go to the quicker one", async () => {
    const { quick = 0 } = await client.tally(200);
    return quick >= 140;
  });
});
