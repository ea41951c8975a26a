import { parseJsonOrUndefined } from "../../shared/core/parse-json.ts";
import type { LoadReport, ServerLoadReport } from "./load-report.ts";

/**
 * The header that carries a load report; `REPORT_FORMAT_HEADER` requests a report. Source: Open Request Cost
 * Aggregation (ORCA), in the text form that Envoy reads.
 */
export const REPORT_HEADER = "endpoint-load-metrics";
export const REPORT_FORMAT_HEADER = {
  name: "endpoint-load-metrics-format",
  value: "TEXT",
} as const;

/** Longer reports are ignored. */
const MAX_LENGTH = 1_000;

const TEXT = "TEXT ";
const JSON_TEXT = "JSON ";

/** Caps the utilisation, because the queue length cannot be estimated at 100 %. */
const MAX_UTILIZATION = 0.99;

/** Formats a report as a header value, such as `TEXT application_utilization:0.8,rps_fractional:200,eps:0,...`. */
export function formatOrcaReport(report: ServerLoadReport): string {
  if (report !== written.report) written = { report, text: textOf(report) };
  return written.text;
}

/** Caches the last encoded and the last parsed report, because a busy instance repeats its report. */
let written: { readonly report?: ServerLoadReport; readonly text: string } = { text: "" };
let read: { readonly text: string; readonly report?: LoadReport | undefined } = { text: "" };

function textOf(report: ServerLoadReport): string {
  const { inFlight, idleMs, errorRate, requestsPerSecond, failuresPerSecond } = report;
  // Keep more decimals here, because an instance with a utilisation of 0 gets no weight.
  const utilization = Math.round(utilizationAt(report.meanInFlight) * 1e6) / 1e6;
  return (
    `${TEXT}application_utilization:${utilization},rps_fractional:${rounded(requestsPerSecond)},eps:${rounded(failuresPerSecond)},` +
    `named_metrics.in_flight:${rounded(inFlight)},named_metrics.idle_ms:${rounded(idleMs)},named_metrics.error_rate:${rounded(errorRate)}`
  );
}

/** Accepts text or JSON. @returns `undefined` if the report is invalid or contains no load metric */
export function readOrcaReport(text: string): LoadReport | undefined {
  if (text === read.text) return read.report;
  if (text.length > MAX_LENGTH) return undefined;
  const metrics = new OrcaMetrics();
  if (text.startsWith(TEXT)) readText(text, metrics);
  else if (text.startsWith(JSON_TEXT)) readJson(text.slice(JSON_TEXT.length), metrics);
  read = { text, report: metrics.report() };
  return read.report;
}

/** Collects ORCA metrics, identified by their names in the text format, into a load report. */
export class OrcaMetrics {
  #isValid = true;
  #inFlight: number | undefined;
  #idleMs = 0;
  #errorRate: number | undefined;
  #application: number | undefined;
  #cpu: number | undefined;
  #requestsPerSecond = 0;
  #failuresPerSecond = 0;

  set(name: string, value: number): void {
    if (!Number.isFinite(value) || value < 0) this.#isValid = false;
    switch (name) {
      case "named_metrics.in_flight":
        this.#inFlight = value;
        return;
      case "named_metrics.idle_ms":
        this.#idleMs = value;
        return;
      case "named_metrics.error_rate":
        this.#errorRate = value;
        return;
      case "application_utilization":
        this.#application = value;
        return;
      case "cpu_utilization":
        this.#cpu = value;
        return;
      case "rps_fractional":
        this.#requestsPerSecond = value;
        return;
      case "eps":
        this.#failuresPerSecond = value;
    }
  }

  /**
   * Builds the load report. If Weir's own metrics are absent, derives the load from the utilisation.
   * @returns `undefined` if there is no load metric, or a metric was negative or not a finite number
   */
  report(): LoadReport | undefined {
    const inFlight = this.#inFlight ?? inFlightAt(this.#application ?? this.#cpu);
    if (!this.#isValid || inFlight === undefined) return undefined;
    const perSecond = this.#requestsPerSecond;
    const failed = perSecond === 0 ? 0 : this.#failuresPerSecond / perSecond;
    return { inFlight, idleMs: this.#idleMs, errorRate: Math.min(1, this.#errorRate ?? failed) };
  }
}

const SPACE = 32;
const COLON = 58;
const EQUALS = 61;

/** Older programs write `name:value`, and newer programs write `name=value`. */
function readText(text: string, metrics: OrcaMetrics): void {
  for (let at = TEXT.length, end = 0; at < text.length; at = end + 1) {
    end = text.indexOf(",", at);
    if (end === -1) end = text.length;
    while (text.charCodeAt(at) === SPACE) at++;
    let nameEnd = at;
    while (nameEnd < end && !isSeparator(text.charCodeAt(nameEnd))) nameEnd++;
    // Require a final non-space character, because `Number` parses a blank string as 0.
    const isNumber = nameEnd + 1 < end && text.charCodeAt(end - 1) > SPACE;
    metrics.set(
      text.slice(at, nameEnd),
      isNumber ? Number(text.slice(nameEnd + 1, end)) : Number.NaN,
    );
  }
}

function isSeparator(code: number): boolean {
  return code === COLON || code === EQUALS;
}

/** Parses JSON such as `{"cpu_utilization": 0.5, "named_metrics": {"in_flight": 3}}`. Also accepts camelCase. */
function readJson(text: string, metrics: OrcaMetrics): void {
  for (const [key, value] of entriesOf(parseJsonOrUndefined(text))) {
    const name = key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
    if (typeof value !== "object") metrics.set(name, Number(value));
    for (const [metric, one] of entriesOf(value)) metrics.set(`${name}.${metric}`, Number(one));
  }
}

function entriesOf(value: unknown): [string, unknown][] {
  return typeof value === "object" && value !== null ? Object.entries(value) : [];
}

/** The mean number of requests in a queue with that utilisation (M/M/1). */
function inFlightAt(utilization: number | undefined): number | undefined {
  if (utilization === undefined) return undefined;
  const busy = Math.min(utilization, MAX_UTILIZATION);
  return busy / (1 - busy);
}

/** The inverse of `inFlightAt`. Third-party balancers weight an instance by its request rate divided by the result. */
export function utilizationAt(inFlight: number): number {
  return inFlight / (1 + inFlight);
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100;
}
