import { buildEndpointHead } from "../../src/proxy/http1/endpoint-head.ts";
import { ResponseRelay } from "../../src/proxy/http1/response-relay.ts";
import type { RequestHead } from "../../src/proxy/http1-parser/request-head.ts";
import type { Random } from "../../src/shared/core/random.ts";

const ENDPOINT = {
  address: { kind: "ip", value: "10.0.0.1" },
  port: 80,
  protocol: "http1",
  key: "",
} as const;

/** Returns the bytes that the agent forwards to an endpoint for a request. @param body includes its framing. */
export function forwardedRequestBytes(head: RequestHead, body: Buffer): Buffer {
  const origin = { host: head.host, address: "192.0.2.1", scheme: "http" } as const;
  const route = { path: head.target, strippedPrefix: "" };
  return Buffer.concat([
    Buffer.from(buildEndpointHead(head, origin, route, ENDPOINT, ""), "latin1"),
    body,
  ]);
}

/** The result of relaying a response through the agent. */
export interface RelayedResponseResult {
  readonly state: ResponseRelay["state"];
  readonly fault: string;
  /** The bytes sent to the client. */
  readonly bytes: Buffer;
}

/** Relays a response through the agent. @param random splits the response into the chunks in which it arrives. */
export function relayResponseBytes(bytes: Buffer, random: Random): RelayedResponseResult {
  const written: Buffer[] = [];
  const sink = {
    connectionLines: () => "\r\n",
    write: (text: string, part = Buffer.alloc(0), from = 0) =>
      void written.push(Buffer.from(text, "latin1"), Buffer.from(part.subarray(from))),
  };
  const plain = { isHead: false, isOld: false, asksForReport: false };
  const request = { ...plain, upgrade: "", expectsContinue: false };
  const relay = new ResponseRelay(request, sink, () => "");
  let at = 0;
  while (at < bytes.length && !isOver(relay)) {
    const end = Math.min(bytes.length, at + 1 + Math.floor(random() * bytes.length));
    // Clear the buffer after each chunk, because endpoint connections reuse their read buffer.
    const shared = Buffer.from(bytes.subarray(at, end));
    relay.received(shared);
    shared.fill(0);
    at = end;
  }
  if (!isOver(relay)) relay.ended();
  return { state: relay.state, fault: relay.fault, bytes: Buffer.concat(written) };
}

function isOver({ state }: ResponseRelay): boolean {
  return state === "complete" || state === "invalid" || state === "broken";
}
