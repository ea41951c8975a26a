import { expect, test } from "vitest";
import { agentConfigFrom } from "../config.ts";

const SHARED = "OTEL_EXPORTER_OTLP_ENDPOINT";
const OWN = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT";

test.each<{ env: Record<string, string>; url: string | undefined; source: string }>([
  { env: {}, url: undefined, source: "default" },
  { env: { WEIR_TRACES: "http://a:1" }, url: "http://a:1/v1/traces", source: "WEIR_TRACES" },
  { env: { WEIR_TRACES: "http://a:1/in" }, url: "http://a:1/in", source: "WEIR_TRACES" },
  { env: { [SHARED]: "http://b:1/in/" }, url: "http://b:1/in/v1/traces", source: SHARED },
  { env: { [SHARED]: "http://b:1", [OWN]: "http://c:1/" }, url: "http://c:1/", source: OWN },
  {
    env: { [SHARED]: "http://b:1", WEIR_TRACES: "http://a:1" },
    url: "http://a:1/v1/traces",
    source: "WEIR_TRACES",
  },
  { env: { [SHARED]: "http://b:1", OTEL_SDK_DISABLED: "true" }, url: undefined, source: "default" },
  {
    env: { [SHARED]: "http://b:1", OTEL_TRACES_EXPORTER: "none" },
    url: undefined,
    source: "default",
  },
])("with the environment $env, spans are sent to $url", ({ env, url, source }) => {
  const config = agentConfigFrom({ flags: {}, env });
  expect(config.traces).toBe(url);
  expect(config.sources.find(({ name }) => name === "traces")?.source).toBe(source);
});

test.each([
  { flags: { traces: "collector:4317" }, problem: "write http://HOST:PORT" },
  { flags: { traceRate: "50" }, problem: "must be a number from 0 to 1" },
])("the tracing flags $flags are rejected", ({ flags, problem }) => {
  expect(() => agentConfigFrom({ flags, env: {} })).toThrow(problem);
});
