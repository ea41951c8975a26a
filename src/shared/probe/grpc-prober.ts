import { type ClientHttp2Stream, connect, type IncomingHttpHeaders } from "node:http2";
import { status } from "@grpc/grpc-js";
import {
  HealthCheckRequest,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus,
  HealthService,
} from "../../gen/grpc/health/v1/health.ts";
import { joinHostPort } from "../core/host-port.ts";
import { lookupHost } from "../network/host-lookup.ts";
import type { GrpcProbeTarget, Prober } from "./prober.ts";
import { type ProbeCallbacks, runProbeWithTimeout } from "./settle-probe.ts";

/** A compression flag and the message's length. Source: gRPC over HTTP/2. */
const FRAME_HEADER_BYTES = 5;

/** A health response has two bytes, so a longer response than this is invalid. */
const MAX_ANSWER_BYTES = 4_096;

/**
 * Calls `grpc.health.v1.Health/Check` over plaintext, on its own HTTP/2 session. It does not use grpc-js, whose client
 * leaks its socket if closed while connecting, as in each probe of a hung server.
 */
export const grpcProber: Prober<GrpcProbeTarget> = {
  probe(target, timeoutMs, signal) {
    return runProbeWithTimeout(timeoutMs, signal, (probe) => {
      const address = joinHostPort(target.host, target.port);
      const session = connect(`http://${address}`, { lookup: lookupHost });
      session.on("error", probe.fail);
      const stream = session.request({
        ":method": "POST",
        ":path": HealthService.check.path,
        ":authority": target.authority ?? address,
        "content-type": "application/grpc",
        te: "trailers",
      });
      readAnswer(stream, target.service, probe);
      stream.end(frameOf(target.service));
      return () => session.destroy();
    });
  },
};

function readAnswer(
  stream: ClientHttp2Stream,
  service: string,
  { settle, fail }: ProbeCallbacks,
): void {
  let answer = Buffer.alloc(0);
  const readStatus = (headers: IncomingHttpHeaders): void => {
    const failure = failureIn(headers, service);
    if (failure !== undefined) settle(false, failure);
  };
  stream.on("error", fail);
  // A response without a message carries its status in the headers instead of the trailers.
  stream.on("response", (headers) => {
    const httpStatus = headers[":status"];
    if (httpStatus === 200) readStatus(headers);
    else settle(false, `not a gRPC server: HTTP status ${httpStatus}`);
  });
  stream.on("trailers", readStatus);
  stream.on("data", (chunk: Buffer) => {
    answer = Buffer.concat([answer, chunk]);
    if (answer.length > MAX_ANSWER_BYTES) settle(false, "not an answer to a health check");
  });
  stream.on("end", () => {
    const serving = servingIn(answer);
    settle(serving === "SERVING", `the health service answered ${serving}`);
  });
}

function frameOf(service: string): Buffer {
  const message = HealthCheckRequest.encode({ service }).finish();
  const header = Buffer.alloc(FRAME_HEADER_BYTES);
  header.writeUInt32BE(message.length, 1);
  return Buffer.concat([header, message]);
}

function servingIn(answer: Buffer): string {
  if (answer.length < FRAME_HEADER_BYTES) return "nothing";
  try {
    const message = HealthCheckResponse.decode(answer.subarray(FRAME_HEADER_BYTES));
    const names = Object.entries(HealthCheckResponse_ServingStatus);
    return names.find(([, value]) => value === message.status)?.[0] ?? String(message.status);
  } catch {
    return "something other than a health status";
  }
}

/** The problem that `grpc-status` reports; `undefined` when it is 0 or missing. */
function failureIn(headers: IncomingHttpHeaders, service: string): string | undefined {
  const code = headers["grpc-status"];
  if (code === undefined || code === "0") return undefined;
  switch (Number(code)) {
    case status.NOT_FOUND:
      return `the server does not know the health service name "${service}"`;
    case status.UNIMPLEMENTED:
      return "the server does not implement grpc.health.v1";
    default:
      return `gRPC status ${String(code)}: ${String(headers["grpc-message"] ?? "no message")}`;
  }
}
