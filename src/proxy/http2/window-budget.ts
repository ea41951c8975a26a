import { DEFAULT_WINDOW } from "./frames.ts";

const MIB = 1024 * 1024;

/** Saturates a 1 Gbit/s link with a 100 ms round trip. Source: the largest window of grpc-go, and Envoy's default. */
export const MAX_STREAM_WINDOW = 16 * MIB;

/** The window budget for all streams of one client connection, in both directions. */
export const MAX_CLIENT_BUDGET = 32 * MIB;

/** The agent's total window budget. If four stalled clients exhaust it, others still work with the default window. */
export const MAX_AGENT_BUDGET = 128 * MIB;

/**
 * Limits the memory that enlarged flow-control windows can use. For each window and each queue of unsent data, it
 * counts the bytes above the default window size. Queues count because they may outlive the stream that filled them.
 */
export class WindowBudget {
  usedBytes = 0;
  readonly #limitBytes: number;
  readonly #parent: WindowBudget | undefined;

  constructor(limitBytes: number, parent?: WindowBudget) {
    this.#limitBytes = limitBytes;
    this.#parent = parent;
  }

  get freeBytes(): number {
    const own = Math.max(0, this.#limitBytes - this.usedBytes);
    return Math.min(own, this.#parent?.freeBytes ?? own);
  }

  resized(fromBytes: number, toBytes: number): void {
    if (fromBytes <= DEFAULT_WINDOW && toBytes <= DEFAULT_WINDOW) return;
    this.usedBytes += Math.max(toBytes, DEFAULT_WINDOW) - Math.max(fromBytes, DEFAULT_WINDOW);
    this.#parent?.resized(fromBytes, toBytes);
  }
}

/** Shared by all listeners of a process. */
export const agentBudget = new WindowBudget(MAX_AGENT_BUDGET);
