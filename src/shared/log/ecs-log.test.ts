import { readFileSync } from "node:fs";
import { EcsFlat } from "@elastic/ecs";
import { describe, expect, test } from "vitest";
import { repositoryFile } from "../../../test/support/docs/text-fences.ts";
import { createEcsLog } from "./ecs-log.ts";
import type { Log, RequestFields } from "./log.ts";

type Line = Readonly<Record<string, unknown>>;

const SCHEMA: Readonly<Record<string, { readonly type: string } | undefined>> = EcsFlat;

const REQUEST: RequestFields = {
  method: "GET",
  host: "orders.weir:15001",
  path: "/a",
  service: "default/orders",
  endpoint: "orders-1",
  status: 200,
  bytes: 12,
  ms: 1.235,
  attempts: 1,
  flags: "",
  direction: "outbound",
  client: "203.0.113.7",
  userAgent: "curl/8",
  requestId: "r-1",
  traceId: "1f".repeat(16),
  spanId: "2e".repeat(8),
};

function linesOf(use: (log: Log) => void, level = "info"): Line[] {
  const lines: Line[] = [];
  use(createEcsLog(level, "weir-agent", { write: (line) => void lines.push(JSON.parse(line)) }));
  return lines;
}

function lineOf(use: (log: Log) => void): Line {
  const [line, ...more] = linesOf(use);
  if (line === undefined || more.length > 0) throw new Error("one line was expected");
  return line;
}

/** Lists the fields of the Elasticsearch index template, with their types. */
function mapped(properties: object, prefix = ""): [name: string, type: string][] {
  return Object.entries(properties).flatMap(([key, { type, properties: inner }]) =>
    inner === undefined ? [[`${prefix}${key}`, type]] : mapped(inner, `${prefix}${key}.`),
  );
}

const template = JSON.parse(
  readFileSync(repositoryFile("packaging/elastic/index-template.json"), "utf8"),
);
const mappings = new Map(mapped(template.template.mappings.properties));

test("an ECS log line has the standard fields, and Weir's own fields under weir.*", () => {
  const fields = { id: "web-1", host: "a", replicas: ["b"], where: { port: 1 }, empty: "" };
  expect(lineOf((log) => log.info(fields, "the agent is up"))).toEqual({
    "log.level": "info",
    "@timestamp": expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
    "process.pid": process.pid,
    "host.hostname": expect.any(String),
    "ecs.version": expect.any(String),
    "service.name": "weir-agent",
    "event.dataset": "weir-agent",
    "weir.id": "web-1",
    "weir.host": "a",
    "weir.replicas": ["b"],
    "weir.where": '{"port":1}',
    message: "the agent is up",
  });
});

test("a logged error includes its code and its causes", () => {
  const refused = Object.assign(new Error("connect ECONNREFUSED ::1:1"), { code: "ECONNREFUSED" });
  const cause = new AggregateError([refused, new Error("connect ECONNREFUSED 127.0.0.1:1")], "");
  const line = lineOf((log) => log.error({ err: new TypeError("fetch failed", { cause }) }, "no"));
  expect(line).toMatchObject({
    "error.type": "TypeError",
    "error.code": "ECONNREFUSED",
    "error.message": "fetch failed: connect ECONNREFUSED ::1:1: connect ECONNREFUSED 127.0.0.1:1",
  });
  expect(line["error.stack_trace"]).toMatch(/TypeError: fetch failed\n +at [\s\S]+Caused by: /);
  const words = lineOf((log) => log.warn({ err: "disk full" }, "no"));
  expect(words).toMatchObject({ "error.message": "disk full" });
});

test("secrets are removed from log fields at every depth", () => {
  const fields = { token: "hunter2", headers: { authorization: "hunter2", via: "a" } };
  const line = lineOf((log) => log.info(fields, "asked"));
  expect(JSON.stringify(line)).not.toContain("hunter2");
  expect(line["weir.headers"]).toBe('{"via":"a"}');
});

test("messages below the log level are not written", () => {
  const use = (log: Log) => {
    log.info({}, "up");
    log.request?.(REQUEST, "request");
    log.warn({}, "down");
  };
  expect(linesOf(use, "warn").map(({ message }) => message)).toEqual(["down"]);
});

describe("the access log", () => {
  const line = lineOf((log) => log.request?.(REQUEST, "request"));

  test("an access log line uses the standard ECS fields for the request, response and trace", () => {
    expect(line).toMatchObject({
      "http.request.method": "GET",
      "http.response.status_code": 200,
      "http.response.body.bytes": 12,
      "url.domain": "orders.weir",
      "url.path": "/a",
      "client.ip": "203.0.113.7",
      "event.duration": 1_235_000,
      "trace.id": REQUEST.traceId,
      "span.id": REQUEST.spanId,
      "weir.service": "default/orders",
      "weir.endpoint": "orders-1",
      "weir.attempts": 1,
    });
  });

  test.each([
    { status: 200, flags: "", outcome: "success" },
    { status: 200, flags: "RX", outcome: "success" },
    { status: 200, flags: "UR", outcome: "failure" },
    { status: 500, flags: "", outcome: "failure" },
    { status: 503, flags: "UH", outcome: "failure" },
    { status: 0, flags: "DC,RX", outcome: "unknown" },
  ])(
    "a request with status $status and flags $flags has the event outcome $outcome",
    ({ outcome, ...end }) => {
      const ended = lineOf((log) => log.request?.({ ...REQUEST, ...end }, "request"));
      expect(ended["event.outcome"]).toBe(outcome);
    },
  );
});

test("a forwarded address that is not an IP address is omitted from client.ip", () => {
  const line = lineOf((log) => log.request?.({ ...REQUEST, client: "unknown" }, "request"));
  expect([line["client.address"], line["client.ip"]]).toEqual(["unknown", undefined]);
});

describe("the published schema", () => {
  const error = Object.assign(new Error("no"), { code: "E" });
  const lines = linesOf((log) => {
    log.request?.(REQUEST, "request");
    log.error({ err: error }, "no");
  });
  const written = new Set(lines.flatMap((line) => Object.keys(line)));

  test("every logged field exists in the ECS schema and in the index template", () => {
    const fields = [...written].filter((name) => !name.startsWith("weir."));
    expect(fields.filter((name) => SCHEMA[name] === undefined)).toEqual([]);
    expect(fields.filter((name) => !mappings.has(name))).toEqual([]);
  });

  test("every field of the Elasticsearch index template is logged, with the type that ECS defines", () => {
    const others = [...mappings].filter(([name]) => !name.startsWith("weir."));
    expect(others).toEqual(others.map(([name]) => [name, SCHEMA[name]?.type]));
    expect([...mappings.keys()].filter((name) => !written.has(name))).toEqual([]);
  });
});
