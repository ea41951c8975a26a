import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { MeshError, type MeshErrorCode } from "../../../shared/core/mesh-error.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { type TapBatch, type TapQuery, tapBatchWithGap } from "../../../telemetry/core/tap/tap.ts";
import {
  type ConnectionOptions,
  connectToAnyReplica,
  controlPlaneAddresses,
} from "../connection.ts";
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
  #servers: readonly string[];
  #api: ControlPlaneApi | undefined;
  #hasPolled = false;

  constructor(context: CliContext, options: ConnectionOptions, query: TapQuery) {
    this.#context = context;
    this.#options = options;
    this.#query = query;
    this.#servers = controlPlaneAddresses(context, options);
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

  /** Polls a replica. On UNIMPLEMENTED tries the next replica, which may already be upgraded. */
  async #poll(triesLeft = this.#servers.length): Promise<TapBatch> {
    this.#api ??= await connectToAnyReplica(this.#context, {
      ...this.#options,
      server: this.#servers,
    });
    try {
      return await this.#api.taps.tap(this.#query);
    } catch (error) {
      if (!(error instanceof MeshError) || error.code !== "UNIMPLEMENTED") throw error;
      if (triesLeft === 1) throw new MeshError("UNIMPLEMENTED", TOO_OLD, { cause: error });
      this.close();
      this.#servers = [...this.#servers.slice(1), ...this.#servers.slice(0, 1)];
      return this.#poll(triesLeft - 1);
    }
  }
}

const TOO_OLD =
  "the control plane is of an earlier release, and cannot tap: upgrade it, or name an agent's admin port with --agent";
