import { z } from "zod";
import { RELOADABLE, setting } from "../../../shared/config/setting.ts";

/** The path at which collectors accept spans. Source: the OTLP specification. */
const SPANS_PATH = "v1/traces";

export const traceFields = {
  traces: setting(
    z
      .string()
      .refine(isHttpUrl, {
        error: ({ input }) =>
          `${String(input).includes("@") ? "it" : input} is not the URL of a collector; write http://HOST:PORT, for example http://127.0.0.1:4318`,
      })
      .optional(),
    "<url> export trace spans to this OpenTelemetry collector (OTLP over HTTP)",
    { default: "OTEL_EXPORTER_OTLP_ENDPOINT", ...RELOADABLE },
  ),
  // The default is 0, because only callers know which of their requests belong to one trace.
  traceRate: setting(
    z
      .number({ error: "must be a number from 0 to 1" })
      .min(0, { error: "must be a number from 0 to 1" })
      .max(1, { error: "must be a number from 0 to 1" })
      .default(0),
    "<0..1> fraction of untraced requests for which a new trace is started",
    RELOADABLE,
  ),
};

export interface SpanExportTarget {
  readonly url: string;
  /** The environment variable that supplied the URL; `undefined` if the `traces` setting did. */
  readonly variable?: string;
}

/**
 * Resolves the span export URL from the `traces` setting, or else from OpenTelemetry's environment variables. The
 * variables are not validated, because they may be meant for other programs.
 * @returns `undefined` if span export is off.
 */
export function resolveSpanExport(
  traces: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
): SpanExportTarget | undefined {
  if (traces !== undefined) {
    return { url: new URL(traces).pathname === "/" ? below(traces, SPANS_PATH) : traces };
  }
  if (env["OTEL_SDK_DISABLED"] === "true" || env["OTEL_TRACES_EXPORTER"] === "none")
    return undefined;
  const own = env["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"];
  if (own) return { url: own, variable: "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT" };
  const shared = env["OTEL_EXPORTER_OTLP_ENDPOINT"];
  if (!shared) return undefined;
  return { url: below(shared, SPANS_PATH), variable: "OTEL_EXPORTER_OTLP_ENDPOINT" };
}

function below(url: string, path: string): string {
  return `${url.replace(/\/$/, "")}/${path}`;
}

function isHttpUrl(text: string): boolean {
  return /^https?:$/.test(URL.parse(text)?.protocol ?? "");
}
