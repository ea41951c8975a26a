import { status as grpcStatus, type ServerOptions, type StatusObject } from "@grpc/grpc-js";
import { describe, expect, test } from "vitest";
import { reportLoad, reportLoadInterceptor } from "../../../src/apps/library/main.ts";
import { OrcaLoadReport } from "../../../src/gen/xds/data/orca/v3/orca_load_report.ts";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";
import { Http2Client, startHttp2Server } from "../../support/proxy/http2-programs.ts";
import { startInboundTo } from "../../support/proxy/inbound.ts";
import { startServer } from "../../support/proxy/proxy.ts";

const REPORT = "endpoint-load-metrics";
const ASKING = { headers: { "endpoint-load-metrics-format": "TEXT" } };

type Rates = Pick<OrcaLoadReport, "rpsFractional" | "eps">;

async function http1Server(fails: boolean, isReporting = false): Promise<number> {
  const { server, port } = await startServer((_, response) => {
    response.writeHead(fails ? 500 : 200).end();
  });
  if (isReporting) reportLoad(server);
  return port;
}

async function http2Server(fails: boolean): Promise<number> {
  const { port } = await startHttp2Server((_, response) => {
    response.writeHead(fails ? 500 : 200).end();
  });
  return port;
}

async function grpcServer(fails: boolean, options?: ServerOptions): Promise<number> {
  const error = fails ? { code: grpcStatus.INTERNAL } : null;
  return (await startTextServer({ unary: (_, reply) => reply(error, "a") }, options)).port;
}

function ratesIn(header: unknown): Rates {
  const [, requests, failures] = /rps_fractional:([\d.]+),eps:([\d.]+)/.exec(String(header)) ?? [];
  return { rpsFractional: Number(requests), eps: Number(failures) };
}

async function byHttp1(port: number): Promise<Rates> {
  return ratesIn((await fetch(`http://127.0.0.1:${port}`, ASKING)).headers.get(REPORT));
}

async function byHttp2(port: number): Promise<Rates> {
  const client = new Http2Client({ url: `http://127.0.0.1:${port}` });
  return ratesIn((await client.ask(ASKING)).headers[REPORT]);
}

async function byGrpc(port: number): Promise<Rates> {
  const call = new EchoClient(`127.0.0.1:${port}`).start("hello", () => {});
  const { metadata } = await new Promise<StatusObject>((resolve) => call.on("status", resolve));
  return OrcaLoadReport.decode(Buffer.from(metadata.get(`${REPORT}-bin`)[0] ?? ""));
}

const http1BehindAgent = async (fails: boolean) => startInboundTo(await http1Server(fails));
const http2BehindAgent = async (fails: boolean) =>
  startInboundTo(await http2Server(fails), "http2");

describe.each<[string, (fails: boolean) => Promise<number>, (port: number) => Promise<Rates>]>([
  ["an HTTP server", (fails) => http1Server(fails, true), byHttp1],
  [
    "a gRPC server",
    (fails) => grpcServer(fails, { interceptors: [reportLoadInterceptor()] }),
    byGrpc,
  ],
  ["an agent, for HTTP/1.1", http1BehindAgent, byHttp1],
  ["an agent, for HTTP/2", http2BehindAgent, byHttp2],
  ["an agent, from HTTP/1.1 to HTTP/2", http2BehindAgent, byHttp1],
  ["an agent, from HTTP/2 to HTTP/1.1", http1BehindAgent, byHttp2],
  ["an agent, for gRPC", async (fails) => startInboundTo(await grpcServer(fails), "grpc"), byGrpc],
])("the first load report of %s", (_, start, ask) => {
  test.each([
    { what: "success", fails: false },
    { what: "failure", fails: true },
  ])(
    "an instance's first load report already counts the $what of the first request",
    async ({ fails }) => {
      const { rpsFractional, eps } = await ask(await start(fails));
      expect(rpsFractional).toBeGreaterThan(0);
      expect(eps).toBe(fails ? rpsFractional : 0);
    },
  );
});
