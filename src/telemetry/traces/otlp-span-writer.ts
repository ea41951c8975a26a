import type { HrTime } from "@opentelemetry/api";
import { textWithoutSecrets } from "../../shared/config/without-secrets.ts";
import type { Log } from "../../shared/log/log.ts";
import { errorText } from "../../shared/network/error-text.ts";
import type { FinishedSpan, SpanWriter } from "./span-writer.ts";

export interface OtlpOptions {
  /** The collector's full URL, such as `http://collector:4318/v1/traces`; `undefined` disables the export. */
  readonly url: string | undefined;
  readonly softwareVersion: string;
  readonly log: Log;
}

/** How long shutdown waits for the collector. */
const STOP_TIMEOUT_MS = 2_000;

/** The default, which OTEL_SERVICE_NAME or OTEL_RESOURCE_ATTRIBUTES can override. */
const SERVICE_NAME = "weir-agent";

/** Enum values copied from `@opentelemetry/api`, and checked against its types. */
const SAMPLED = 1;
const KINDS = { server: 1, client: 2 } as const;
const UNSET = 0;
const ERROR = 2;

/**
 * @returns `undefined` if `url` is unset or invalid. An invalid URL is only logged, because it may come from a variable
 * meant for other programs.
 */
export async function openOtlpSpanWriter(options: OtlpOptions): Promise<SpanWriter | undefined> {
  const { url, log } = options;
  if (url === undefined) return undefined;
  try {
    return await spanWriterTo(url, options);
  } catch (error) {
    const advice = "no spans are sent: check `traces`, or OTEL_EXPORTER_OTLP_ENDPOINT";
    log.warn({ problem: textWithoutSecrets(errorText(error)) }, advice);
    return undefined;
  }
}

/**
 * Sends spans as OTLP JSON over HTTP. Loads the OpenTelemetry packages lazily, because most agents do not need them,
 * and they cost 200 ms and 20 MB.
 */
async function spanWriterTo(url: string, { softwareVersion, log }: OtlpOptions) {
  const [sdk, { OTLPTraceExporter }, sharedFields, takeRejection] = await Promise.all([
    import("@opentelemetry/sdk-trace"),
    import("@opentelemetry/exporter-trace-otlp-http"),
    fieldsOfAllSpans(softwareVersion),
    partialRejections(),
  ]);
  const exporter = new OTLPTraceExporter({ url });
  const note = outageLog(url, log);
  const processor = new sdk.BatchSpanProcessor({
    exporter: {
      export: (spans, done) =>
        exporter.export(spans, (result) => {
          note(result.error ?? takeRejection());
          done(result);
        }),
      shutdown: () => exporter.shutdown(),
    },
  });
  const ids = new sdk.RandomIdGenerator();
  return {
    newTraceId: () => ids.generateTraceId(),
    newSpanId: () => ids.generateSpanId(),
    write: (span: FinishedSpan) => processor.onEnd({ ...sharedFields, ...fieldsOf(span) }),
    stop: () => within(STOP_TIMEOUT_MS, processor.shutdown()),
  };
}

/**
 * Captures partial rejections from the exporter's diagnostic log, because the exporter reports them as successes.
 * @returns a function that returns and clears the last rejection
 */
async function partialRejections(): Promise<() => Error | undefined> {
  const { diag, DiagLogLevel } = await import("@opentelemetry/api");
  let rejection: Error | undefined;
  const warn = (message: string, details: unknown): void => {
    if (!message.includes("Partial Success")) return;
    const { rejectedSpans = 0, errorMessage = "" } = JSON.parse(String(details)) as Record<
      string,
      unknown
    >;
    if (Number(rejectedSpans) > 0)
      rejection = new Error(
        `it rejected ${Number(rejectedSpans)} spans: ${String(errorMessage).slice(0, 200)}`,
      );
  };
  const ignore = (): void => undefined;
  const logger = { warn, error: ignore, info: ignore, debug: ignore, verbose: ignore };
  diag.setLogger(logger, { logLevel: DiagLogLevel.WARN, suppressOverrideMessage: true });
  return () => {
    const taken = rejection;
    rejection = undefined;
    return taken;
  };
}

async function fieldsOfAllSpans(softwareVersion: string) {
  const {
    defaultResource,
    detectResources,
    resourceFromAttributes,
    resourceAttributesEnvDetector,
    serviceNameEnvDetector,
  } = await import("@opentelemetry/resources");
  const own = { "service.name": SERVICE_NAME, "service.version": softwareVersion };
  const detectors = [resourceAttributesEnvDetector, serviceNameEnvDetector];
  return {
    resource: defaultResource()
      .merge(resourceFromAttributes(own))
      .merge(detectResources({ detectors })),
    instrumentationScope: { name: "weir", version: softwareVersion },
    links: [],
    events: [],
    ended: true,
    droppedAttributesCount: 0,
    droppedEventsCount: 0,
    droppedLinksCount: 0,
  };
}

/** Builds an SDK span directly, because the SDK's tracer would choose the id and must sample at the span's start. */
function fieldsOf(span: FinishedSpan) {
  const { traceId, spanId, parentId, isParentRemote, startedAtWallMs, endedAtWallMs } = span;
  const context = { traceId, spanId, traceFlags: SAMPLED };
  return {
    name: span.name,
    kind: KINDS[span.kind],
    spanContext: () => context,
    ...(parentId !== "" && {
      parentSpanContext: { ...context, spanId: parentId, isRemote: isParentRemote },
    }),
    startTime: hrTime(startedAtWallMs),
    endTime: hrTime(endedAtWallMs),
    duration: hrTime(endedAtWallMs - startedAtWallMs),
    status: { code: span.isError ? ERROR : UNSET },
    attributes: span.attributes,
  };
}

function hrTime(ms: number): HrTime {
  const seconds = Math.floor(ms / 1_000);
  return [seconds, Math.floor((ms - seconds * 1_000) * 1e6)];
}

/** Logs the first error of an outage, and its end. */
function outageLog(url: string, log: Log): (error: Error | undefined) => void {
  // Log only the host, because the URL may contain credentials.
  const collector = URL.parse(url)?.host;
  let isOut = false;
  return (error) => {
    if (isOut === (error !== undefined)) return;
    isOut = error !== undefined;
    if (error === undefined) log.info({ collector }, "the collector takes spans again");
    else
      log.warn(
        { collector, problem: errorText(error) },
        "the collector does not take spans: they are lost until it does; it must accept OTLP over HTTP, usually on port 4318",
      );
  };
}

/** Resolves when `work` settles, or after `timeoutMs`. */
async function within(timeoutMs: number, work: Promise<void>): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, timeoutMs);
  work.then(resolve, () => resolve());
  await promise;
  clearTimeout(timer);
}
