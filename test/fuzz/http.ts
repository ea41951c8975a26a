import type { Random } from "../../src/shared/core/random.ts";
import {
  findExplainingRule,
  INTERIM_BODY_RULE,
  OPTION_LIST_RULE,
  REFUSED_BY_NODE,
  REFUSED_BY_WEIR,
  RESPONSES_REFUSED_BY_NODE,
} from "./listed-differences.ts";
import { mutatedRequests, mutatedResponse } from "./mutations.ts";
import { readWithNode } from "./node-reading.ts";
import { forwardedRequestBytes, relayResponseBytes } from "./passed-on.ts";
import { formatParsedMessage, type HttpParseResult, type ParsedHttpMessage } from "./reading.ts";
import { CLOSED_FAULT, readWithWeir } from "./weir-reading.ts";

export interface FuzzReport {
  cases: number;
  /** The number of exceptions thrown by the agent's code. */
  crashes: number;
  /** The number of parsing differences that no listed rule explains. */
  differences: number;
  /** The number of differences that each listed rule explained. */
  readonly byRule: Map<string, number>;
  /** The first differences and crashes, as text for the terminal. */
  readonly examples: string[];
}

const MAX_EXAMPLES = 20;

const FRAMING: ReadonlySet<string> = new Set(["content-length", "transfer-encoding"]);

/** The fraction of cases that are responses. */
const RESPONSE_SHARE = 0.25;

export function emptyFuzzReport(): FuzzReport {
  return { cases: 0, crashes: 0, differences: 0, byRule: new Map(), examples: [] };
}

/** Parses the same mutated messages with the agent and with Node's parser, and compares the results. */
export function fuzzHttp(report: FuzzReport, random: Random, cases: number): void {
  for (let i = 0; i < cases; i++) {
    const isResponse = random() < RESPONSE_SHARE;
    const bytes = isResponse ? mutatedResponse(random) : mutatedRequests(random);
    const differ = (what: string) => {
      report.differences++;
      keepExample(report, what, bytes);
    };
    report.cases++;
    try {
      if (isResponse) compareResponse(report, bytes, random, differ);
      else compareRequests(report, bytes, differ);
    } catch (error) {
      report.crashes++;
      keepExample(report, error instanceof Error ? (error.stack ?? "") : String(error), bytes);
    }
  }
}

type Differ = (what: string) => void;

function compareRequests(report: FuzzReport, bytes: Buffer, differ: Differ): void {
  const weir = readWithWeir(bytes, (head, message, body) => {
    // For any input, the endpoint must parse exactly one request: the request that the agent routed.
    const reading = readWithNode(forwardedRequestBytes(head, body), "request");
    if (isSame(reading, message) || isListed(report, REFUSED_BY_NODE, reading.fault)) return;
    differ(`passed on as another request: ${describe(reading)}`);
  });
  const node = readWithNode(bytes, "request");
  const count = Math.max(weir.messages.length, node.messages.length);
  for (let i = 0; i < count; i++) {
    const ours = weir.messages[i];
    const theirs = node.messages[i];
    if (
      ours !== undefined &&
      theirs !== undefined &&
      formatParsedMessage(ours) === formatParsedMessage(theirs)
    )
      continue;
    if (i === node.messages.length && closesWithinOption(node)) {
      countRule(report, OPTION_LIST_RULE);
      return;
    }
    const isExplained =
      stopsEarly(weir, node, i) ||
      isListed(report, REFUSED_BY_WEIR, weir.fault) ||
      isListed(report, REFUSED_BY_NODE, node.fault);
    if (!isExplained) differ(`read differently: Weir ${describe(weir)}, Node ${describe(node)}`);
    return;
  }
}

/** The agent stops parsing after a connection's last request; Node's parser stops after an upgrade request. */
function stopsEarly(weir: HttpParseResult, node: HttpParseResult, at: number): boolean {
  if (weir.fault === CLOSED_FAULT && at === weir.messages.length) return true;
  const last = node.messages.at(-1);
  return at === node.messages.length && last?.fields.some(([name]) => name === "upgrade") === true;
}

function closesWithinOption({ messages, fault }: HttpParseResult): boolean {
  const values = messages.at(-1)?.fields.filter(([name]) => name === "connection") ?? [];
  const options = values.flatMap(([, value]) => value.split(",").map((option) => option.trim()));
  return (
    fault.startsWith("Data after") &&
    options.some((option) => /^close\s/i.test(option)) &&
    !options.some((option) => /^close$/i.test(option))
  );
}

function compareResponse(report: FuzzReport, bytes: Buffer, random: Random, differ: Differ): void {
  const { state, bytes: passedOn } = relayResponseBytes(bytes, random);
  if (state !== "complete") return;
  const client = readWithNode(passedOn, "response");
  const direct = readWithNode(bytes, "response");
  const count = client.messages.length;
  // Bytes after the endpoint's response are ignored, so compare only as many messages as the client received.
  const [got, said] = [client.messages, direct.messages.slice(0, count)].map((messages) =>
    messages.map(({ status, body }) => `${status} ${body}`).join("\n"),
  );
  if (got === said && client.fault === "") return;
  const fault = client.fault || direct.fault;
  if (isListed(report, RESPONSES_REFUSED_BY_NODE, fault)) return;
  if (client.fault === "" && direct.messages.some(isInterimWithLength)) {
    countRule(report, INTERIM_BODY_RULE);
    return;
  }
  differ(`another response than the endpoint's: ${describe(client)}, said ${describe(direct)}`);
}

function isInterimWithLength({ status, fields }: ParsedHttpMessage): boolean {
  return status < 200 && fields.some(([name]) => FRAMING.has(name));
}

function isSame(
  { messages: [first, ...more] }: HttpParseResult,
  expected: ParsedHttpMessage,
): boolean {
  if (first === undefined || more.length > 0) return false;
  const { method, target, body, isWhole } = first;
  return (
    isWhole && method === expected.method && target === expected.target && body === expected.body
  );
}

function isListed(
  report: FuzzReport,
  listed: Parameters<typeof findExplainingRule>[0],
  fault: string,
): boolean {
  const rule = findExplainingRule(listed, fault);
  if (rule !== undefined) countRule(report, rule);
  return rule !== undefined;
}

function countRule({ byRule }: FuzzReport, rule: string): void {
  byRule.set(rule, (byRule.get(rule) ?? 0) + 1);
}

function describe({ messages, fault }: HttpParseResult): string {
  return JSON.stringify({ messages: messages.map(formatParsedMessage), fault });
}

function keepExample(report: FuzzReport, what: string, bytes: Buffer): void {
  if (report.examples.length >= MAX_EXAMPLES) return;
  report.examples.push(`${what}\n  of ${JSON.stringify(bytes.toString("latin1"))}`);
}
