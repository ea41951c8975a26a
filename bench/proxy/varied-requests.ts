/** The benchmarks' default traffic: API calls that differ from each other as the calls of real applications do. */
import { createHash } from "node:crypto";
import { HOST } from "./subject.ts";

/** A prime, so that no connection repeats a short cycle. It far exceeds any HPACK table or header cache. */
const COUNT = 4_999;

const RESOURCES = ["orders", "customers", "products", "invoices", "shipments", "carts", "reviews"];

export interface VariedRequest {
  readonly path: string;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** The JSON body of a POST; `""` for a GET. */
  readonly body: string;
}

/** Every run gets the same requests. @param tokens bearer tokens to use in turn. Default: a new token per request. */
export function variedRequests(tokens: readonly string[] = []): VariedRequest[] {
  return Array.from({ length: COUNT }, (_, index) => {
    const random = createHash("shake256", { outputLength: 384 }).update(String(index)).digest();
    const hex = (from: number, to: number): string => random.toString("hex", from, to);
    const uuid = (at: number): string =>
      hex(at, at + 16).replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
    const id = random.readUIntBE(0, 3);
    const item = [`${id}`, `${id}/items?page=${id % 20}`, uuid(4)][index % 3];
    const token = tokens[index % tokens.length] ?? random.toString("base64url", 64, 192);
    const session = random.toString("base64url", 192, 208 + (id % 120));
    return {
      path: `/api/v1/${RESOURCES[index % RESOURCES.length]}/${item}`,
      headers: [
        ["User-Agent", "checkout/2.14.1 (linux; x64)"],
        ["Accept", "application/json"],
        ["Accept-Encoding", "gzip, deflate"],
        ["traceparent", `00-${hex(20, 36)}-${hex(36, 44)}-01`],
        ["X-Request-Id", uuid(44)],
        ["Authorization", `Bearer ${token}`],
        ["Cookie", `session=${session}; theme=dark`],
      ],
      body: index % 5 === 0 ? JSON.stringify({ id, customer: uuid(340), note: session }) : "",
    };
  });
}

/** Returns the varied requests as complete HTTP/1.1 messages. */
export function variedMessages(host = HOST, tokens: readonly string[] = []): string[] {
  return variedRequests(tokens).map(({ path, headers, body }) => {
    const lines = headers.map(([name, value]) => `${name}: ${value}\r\n`).join("");
    const head = `${path} HTTP/1.1\r\nHost: ${host}\r\n${lines}`;
    if (body === "") return `GET ${head}\r\n`;
    return `POST ${head}Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  });
}
