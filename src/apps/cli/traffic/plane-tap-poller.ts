import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { MeshError, type MeshErrorCode } from "../../../shared/core/mesh-error.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { type TapBatch, type TapQuery, tapBatchWithGap } from "../../../telemetry/core/tap/tap.ts";
import { type ConnectionOptions, connectToAnyReplica } from "../connection.ts";
import type { CliContext } from "../context.ts";

const RETRY_MS = 1_000;

/** Errors that are not retried. */
const FINAL: readonly MeshErrorCode[] = [
  "PERMISSION_DENIED",
  "UNAUTHENTICATED",
  "INVALID_ARGUMENT",
];

/** Polls agents through the control plane. After the first poll, an outage is reported as a gap instead of an error. */
export class ControlPlaneTapPoller {
  readonly #context: CliContext;
  readonly #options: ConnectionOptions;
  readonly #query: TapQuery;
  #api: ControlPlaneApi | undefined;
  #hasPolled = false;

  constructor(context: CliContext, options: ConnectionOptions, query: TapQuery) {
    this.#context = context;
    this.#options = options;
    this.#query = query;
  }

  /** @throws MeshError */
  async next(): Promise<TapBatch> {
    try {
      const batch = await this.#poll();
      this.#hasPolled = true;
      return batch;
    } catch (error) {
      // Reconnect with a new channel, because the old channel would back off for up to two minutes.
      this.close();
      if (!this.#hasPolled || !(error instanceof MeshError) || FINAL.includes(error.code))
        throw error;
      await pause(this.#context.clock, RETRY_MS);
      return tapBatchWithGap("", "", `nothing can be seen, trying again: ${error.message}`);
    }
  }

  close(): void {
    this.#api?.close();
    this.#api = undefined;
  }

  async #poll(): Promise<TapBatch> {
    this.#api ??= await connectToAnyReplica(this.#context, this.#options);
    return this.#api.taps.tap(this.#query);
  }
}
