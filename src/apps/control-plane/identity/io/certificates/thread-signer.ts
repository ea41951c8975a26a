import { extname } from "node:path";
import { Worker } from "node:worker_threads";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { SignerRequest } from "../../signer.ts";

/** The worker script, which is next to this file in both the source and the bundle. */
const WORKER = new URL(`./signer-worker${extname(import.meta.url)}`, import.meta.url);

/** The queue limit, equal to a few seconds of signing. Further clients are asked to retry later. */
const MAX_WAITING = 2_000;

/** The idle time after which the thread stops. It uses 30 MiB, and is typically needed a few times an hour. */
const IDLE_MS = 30_000;

type Response = { readonly id: number; readonly pem?: string; readonly failure?: string };

/** Signs certificates on a worker thread, which is started on demand and stopped when idle. */
export class ThreadSigner {
  readonly #waiting = new Map<number, PromiseWithResolvers<string>>();
  #worker: Worker | undefined;
  #idle: NodeJS.Timeout | undefined;
  #lastId = 0;

  /** @throws MeshError NOT_SYNCED (retryable) while the queue is full */
  readonly sign = async (order: SignerRequest): Promise<string> => {
    if (order.type === "leaf" && this.#waiting.size >= MAX_WAITING) {
      const message = `${MAX_WAITING} certificates wait at this replica; retry later`;
      throw new MeshError("NOT_SYNCED", message, { retryAfterMs: 2_000 });
    }
    clearTimeout(this.#idle);
    this.#worker ??= this.#start();
    this.#worker.ref();
    const result = Promise.withResolvers<string>();
    this.#waiting.set(++this.#lastId, result);
    this.#worker.postMessage({ id: this.#lastId, order });
    return result.promise;
  };

  stop(cause: Error = new MeshError("DRAINING", "this replica is stopping")): void {
    clearTimeout(this.#idle);
    void this.#worker?.terminate();
    this.#worker = undefined;
    for (const { reject } of this.#waiting.values()) reject(cause);
    this.#waiting.clear();
  }

  #start(): Worker {
    const worker = new Worker(WORKER, { execArgv: [] });
    worker.on("error", (error: Error) => worker === this.#worker && this.stop(error));
    worker.on("message", ({ id, pem, failure }: Response) => {
      const result = this.#waiting.get(id);
      if (pem === undefined) result?.reject(new Error(failure));
      else result?.resolve(pem);
      if (!this.#waiting.delete(id) || this.#waiting.size > 0) return;
      worker.unref();
      this.#idle = setTimeout(() => this.stop(), IDLE_MS).unref();
    });
    return worker;
  }
}
