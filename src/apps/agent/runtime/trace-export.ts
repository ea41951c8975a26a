import {
  type Tracer,
  TraceSampler,
  type TraceSamplerOptions,
} from "../../../proxy/telemetry/request-trace.ts";
import type { DropCounter } from "../../../shared/log/drop-counter.ts";
import type { SpanWriter } from "../../../telemetry/traces/span-writer.ts";
import type { ConfigChange } from "./change.ts";
import type { ProxyConfig } from "./settings.ts";

export interface TraceDependencies extends Pick<TraceSamplerOptions, "clock" | "random"> {
  /** @returns `undefined` if the URL is missing or unusable */
  openSpans(url: string | undefined, drops: DropCounter): Promise<SpanWriter | undefined>;
}

export class TraceExport implements Tracer {
  readonly #deps: TraceDependencies;
  readonly #drops: () => DropCounter;
  #url: string | undefined;
  #tracing: TraceSampler | undefined;

  constructor(deps: TraceDependencies, drops: () => DropCounter) {
    this.#drops = drops;
    this.#deps = deps;
  }

  readonly begin: Tracer["begin"] = (exchange, kind, nowMs) =>
    this.#tracing?.begin(exchange, kind, nowMs);

  /** Prepares the new trace settings. The connection to the collector is kept if its URL has not changed. */
  prepare({ traces: url, traceRate: rate }: ProxyConfig, change: ConfigChange): void {
    const { clock, random, openSpans } = this.#deps;
    const former = this.#tracing?.writer;
    let writer = former;
    if (url !== this.#url) {
      change.onPrepare(async () => {
        writer = await openSpans(url, this.#drops());
        change.onRollback(() => writer?.stop());
      });
      change.onRetire(() => former?.stop());
    }
    change.onCommit(() => {
      this.#url = url;
      this.#tracing = writer && new TraceSampler({ writer, clock, random, rate });
    });
  }

  /** Sends the remaining spans. */
  async stop(): Promise<void> {
    await this.#tracing?.writer.stop();
  }
}
