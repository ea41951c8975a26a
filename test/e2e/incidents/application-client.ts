/** The applications' HTTP, gRPC and database clients. They never retry, and keep their connections open. */
import { Agent, type IncomingHttpHeaders, request } from "node:http";
import { type ClientHttp2Session, connect, constants } from "node:http2";
import { createConnection, type Socket } from "node:net";
import {
  type Call,
  type CallRecord,
  EMPTY_MESSAGE,
  INSTANCE_HEADER,
  pathOf,
  WORK_HEADER,
} from "./application-protocol.ts";

interface Answer {
  readonly result: CallRecord["result"];
  readonly headers?: IncomingHttpHeaders;
}

/** Starts a call. @returns a function that cancels it */
type Start = (
  call: Call,
  end: (answer: Answer) => void,
  onData: (answer: Answer) => void,
) => () => void;

const FAILED: Answer = { result: "failed" };
const HTTP_RESULTS: Readonly<Record<string, Answer["result"]>> = { 200: "ok", 404: "not-found" };
const GRPC_RESULTS: Readonly<Record<string, Answer["result"]>> = { 0: "ok", 5: "not-found" };

const agent = new Agent({ keepAlive: true });
const sessions = new Map<number, ClientHttp2Session>();
const idleConnections = new Map<number, Set<Socket>>();

const startHttp: Start = (call, end, onData) => {
  const { service, method, agentPort: port } = call;
  const item = method === "Missing" ? `/${Math.random().toString(36).slice(2)}` : "";
  const options = {
    agent,
    host: "127.0.0.1",
    port,
    method: method === "Pay" ? "POST" : "GET",
    path: pathOf(call, method) + item,
    headers: { host: `${service}.weir` },
  };
  const sent = request(options, (response) => {
    const result = HTTP_RESULTS[String(response.statusCode)] ?? "failed";
    const answer = { result, headers: response.headers };
    response.on("data", () => onData(answer));
    response.on("close", () => end(response.complete ? answer : FAILED));
  });
  sent.on("error", () => end(FAILED)).end();
  return () => sent.destroy();
};

function sessionTo(port: number): ClientHttp2Session {
  const known = sessions.get(port);
  if (known !== undefined && !known.closed && !known.destroyed) return known;
  const session = connect(`http://127.0.0.1:${port}`).on("error", () => undefined);
  sessions.set(port, session);
  return session;
}

const startGrpc: Start = (call, end, onData) => {
  const stream = sessionTo(call.agentPort).request({
    ":method": "POST",
    ":authority": `${call.service}.weir`,
    ":path": pathOf(call, call.method),
    "content-type": "application/grpc",
    te: "trailers",
    ...(call.method !== "Follow" && { "grpc-timeout": `${call.timeoutMs}m` }),
  });
  const headers: IncomingHttpHeaders = {};
  stream.on("response", (first) => Object.assign(headers, first));
  stream.on("trailers", (last) => Object.assign(headers, last));
  stream.on("data", () => onData({ result: "ok", headers }));
  stream.on("error", () => end(FAILED));
  stream.on("close", () =>
    end({ result: GRPC_RESULTS[String(headers["grpc-status"])] ?? "failed", headers }),
  );
  stream.end(EMPTY_MESSAGE);
  return () => stream.close(constants.NGHTTP2_CANCEL);
};

const startQuery: Start = ({ agentPort }, end) => {
  const idle = idleConnections.getOrInsertComputed(agentPort, () => new Set());
  const open = (): Socket => {
    const fresh = createConnection(agentPort, "127.0.0.1").on("error", () => undefined);
    return fresh.on("close", () => idle.delete(fresh));
  };
  const socket = idle.values().next().value ?? open();
  idle.delete(socket);
  const fail = (): void => end(FAILED);
  socket.once("close", fail).once("data", (instance) => {
    idle.add(socket.off("close", fail));
    end({ result: "ok", headers: { [INSTANCE_HEADER]: String(instance) } });
  });
  socket.write("query");
  return () => socket.destroy();
};

const STARTS = { http1: startHttp, grpc: startGrpc, tcp: startQuery };

/** Makes one call. The client leaves a stream at its timeout, which is a success if messages have arrived. */
export async function send(call: Call, machine: string): Promise<CallRecord> {
  const startedMs = performance.now();
  const { promise, resolve } = Promise.withResolvers<Answer>();
  let atTimeout = FAILED;
  const cancel = STARTS[call.protocol](call, resolve, (answer) => {
    if (call.method === "Follow") atTimeout = answer;
  });
  const timer = setTimeout(() => {
    resolve(atTimeout);
    cancel();
  }, call.timeoutMs);
  const { result, headers = {} } = await promise;
  clearTimeout(timer);
  const tookMs = performance.now() - startedMs;
  return {
    service: call.service,
    method: call.method,
    result,
    machine,
    instance: String(headers[INSTANCE_HEADER] ?? ""),
    tookMs,
    transitMs: tookMs - Number(headers[WORK_HEADER] ?? 0),
  };
}
