import common from "node:_http_common";
import type { HttpParseResult, ParsedHttpMessage } from "./reading.ts";

/** Node's HTTP parser, without the server. It is an undocumented API that only tests use. */
const { HTTPParser } = common;

type Fields = readonly string[];

const ON_HEADERS = HTTPParser.kOnHeaders | 0;
const ON_HEADERS_COMPLETE = HTTPParser.kOnHeadersComplete | 0;
const ON_BODY = HTTPParser.kOnBody | 0;
const ON_MESSAGE_COMPLETE = HTTPParser.kOnMessageComplete | 0;

const MAX_HEAD_BYTES = 32 * 1024;

interface OpenMessage {
  method: string;
  target: string;
  status: number;
  fields: string[];
  body: string;
  isWhole: boolean;
}

const parser = new HTTPParser();
let messages: OpenMessage[] = [];
let pending: string[] = [];
let pendingTarget = "";

parser[ON_HEADERS] = (fields: Fields, target: string) => {
  // Long header sections and trailers arrive in several parts.
  pending.push(...fields);
  pendingTarget += target;
};
parser[ON_HEADERS_COMPLETE] = (
  _major: number,
  _minor: number,
  fields: Fields | undefined,
  method: number | undefined,
  target: string | undefined,
  status: number | undefined,
) => {
  const all = fields === undefined ? pending : [...pending, ...fields];
  messages.push({
    method: method === undefined ? "" : (common.methods[method] ?? ""),
    target: target ?? pendingTarget,
    status: status ?? 0,
    fields: [...all],
    body: "",
    isWhole: false,
  });
  pending = [];
  pendingTarget = "";
  return 0;
};
parser[ON_BODY] = (bytes: Buffer) => {
  const message = messages.at(-1);
  if (message !== undefined) message.body += bytes.toString("latin1");
};
parser[ON_MESSAGE_COMPLETE] = () => {
  const message = messages.at(-1);
  if (message !== undefined) message.isWhole = true;
  pending = [];
  pendingTarget = "";
};

/** Parses the bytes with Node's HTTP parser. */
export function readWithNode(bytes: Buffer, kind: "request" | "response"): HttpParseResult {
  messages = [];
  pending = [];
  pendingTarget = "";
  const type = kind === "request" ? HTTPParser.REQUEST : HTTPParser.RESPONSE;
  parser.initialize(type, {}, MAX_HEAD_BYTES, HTTPParser.kLenientNone);
  const result = parser.execute(bytes);
  const fault = result instanceof Error ? Reflect.get(result, "reason") || result.message : "";
  return { messages: messages.map(asMessage), fault: String(fault) };
}

function asMessage({ fields, ...rest }: OpenMessage): ParsedHttpMessage {
  const pairs: [string, string][] = [];
  for (let i = 0; i + 1 < fields.length; i += 2) {
    pairs.push([(fields[i] ?? "").toLowerCase(), fields[i + 1] ?? ""]);
  }
  return { ...rest, fields: pairs };
}
