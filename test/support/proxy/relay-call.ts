import { request as httpRequest, type IncomingHttpHeaders } from "node:http";
import { constants } from "node:http2";
import { onTestFinished } from "vitest";
import { Http2Client } from "./http2-programs.ts";
import type { TestProxy } from "./proxy.ts";

/** `grpc` is HTTP/2 with gRPC's content type, so that a test sees what is on the wire. */
export type ClientProtocol = "http1" | "http2" | "grpc";

export interface RelayCallResult {
  status: number;
  headers: IncomingHttpHeaders;
  body: string;
  trailers: IncomingHttpHeaders;
  /** Whether the client saw an error instead of the end of the response. */
  isBroken: boolean;
  resetCode: number | undefined;
}

/** A POST request in progress, over any `ClientProtocol`. */
export interface CallInProgress {
  /** Filled as the response arrives. */
  readonly seen: RelayCallResult;
  readonly result: Promise<RelayCallResult>;
  cancel(): void;
}

export interface RelayCallOptions {
  readonly headers?: Record<string, string>;
  readonly body?: string;
  readonly trailers?: Record<string, string>;
}

export function startRelayCall(
  protocol: ClientProtocol,
  proxy: TestProxy,
  options: RelayCallOptions = {},
): CallInProgress {
  const seen: RelayCallResult = {
    status: 0,
    headers: {},
    body: "",
    trailers: {},
    isBroken: false,
    resetCode: undefined,
  };
  if (protocol === "http1") return overHttp1(proxy, options, seen);
  const type = protocol === "grpc" ? { "content-type": "application/grpc", te: "trailers" } : {};
  return overHttp2(proxy, { ...options, headers: { ...type, ...options.headers } }, seen);
}

/** The status of a gRPC call, from its trailers or from a response that consists of trailers only. */
export function grpcStatusOf({ headers, trailers }: RelayCallResult): number {
  return Number(trailers["grpc-status"] ?? headers["grpc-status"]);
}

function overHttp1(
  { port }: TestProxy,
  options: RelayCallOptions,
  seen: RelayCallResult,
): CallInProgress {
  const headers = { host: "orders.weir", te: "trailers", ...options.headers };
  const request = httpRequest({ port, host: "127.0.0.1", method: "POST", headers, agent: false });
  onTestFinished(() => void request.destroy());
  const result = new Promise<RelayCallResult>((resolve) => {
    const broken = () => resolve(Object.assign(seen, { isBroken: true }));
    request.on("error", broken).on("response", (response) => {
      Object.assign(seen, { status: response.statusCode, headers: response.headers });
      response.on("data", (piece: Buffer) => {
        seen.body += piece;
      });
      response.on("error", broken);
      response.on("end", () => resolve(Object.assign(seen, { trailers: response.trailers })));
    });
  });
  if (options.body !== undefined) request.write(options.body);
  if (options.trailers !== undefined) request.addTrailers(options.trailers);
  request.end();
  return { seen, result, cancel: () => void request.destroy() };
}

function overHttp2(
  proxy: TestProxy,
  options: RelayCallOptions,
  seen: RelayCallResult,
): CallInProgress {
  const { headers, body, trailers } = options;
  const stream = new Http2Client(proxy).session.request(
    { ":method": "POST", ":authority": "orders.weir", ...headers },
    { endStream: body === undefined, waitForTrailers: trailers !== undefined },
  );
  stream.on("wantTrailers", () => stream.sendTrailers(trailers ?? {}));
  stream.on("response", (head) => Object.assign(seen, { status: head[":status"], headers: head }));
  stream.on("trailers", (received) => Object.assign(seen, { trailers: received }));
  stream.on("data", (piece: Buffer) => {
    seen.body += piece;
  });
  stream.on("error", () => {});
  const result = new Promise<RelayCallResult>((resolve) => {
    stream.on("close", () => {
      const resetCode = stream.rstCode;
      resolve(Object.assign(seen, { resetCode, isBroken: resetCode !== 0 }));
    });
  });
  if (body !== undefined) stream.end(body);
  return { seen, result, cancel: () => stream.close(constants.NGHTTP2_CANCEL) };
}
