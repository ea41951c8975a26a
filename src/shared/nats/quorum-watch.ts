import { explainJetStreamError } from "./jetstream-trouble.ts";

/**
 * Infers from JetStream requests whether the connected NATS servers have a quorum. An error response also shows a
 * quorum, unless the error means that there is no quorum or no leader.
 */
export class QuorumWatch {
  #isMissing = true;
  #isDenied = false;

  /** Whether the quorum is missing. Also true until the first response. */
  get isMissing(): boolean {
    return this.#isMissing && !this.#isDenied;
  }

  /** Records a permission denial. Denied requests time out even with a quorum, so they do not indicate its loss. */
  denied(): void {
    this.#isDenied = true;
  }

  /** Awaits a request and records its outcome. @param isToStream whether "no responders" means a stream without leader */
  async follow<T>(request: Promise<T>, isToStream: boolean): Promise<T> {
    try {
      const response = await request;
      [this.#isMissing, this.#isDenied] = [false, false];
      return response;
    } catch (error) {
      const { kind } = explainJetStreamError(error);
      this.#isMissing = kind === "no-quorum" || (isToStream && kind === "no-jetstream");
      throw error;
    }
  }
}
