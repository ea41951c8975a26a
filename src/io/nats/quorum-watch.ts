import { policyTrouble } from "./jetstream-trouble.ts";

/** Tells from requests to JetStream whether this side of NATS has its quorum. A refusal is a response, and so no sign of a split. */
export class QuorumWatch {
  #isMissing = true;
  #isDenied = false;

  /** True until the first response. */
  get isMissing(): boolean {
    return this.#isMissing && !this.#isDenied;
  }

  /** NATS forbids a subject: its requests time out, whatever the quorum. */
  denied(): void {
    this.#isDenied = true;
  }

  /** @param isToStream a stream without a leader has no responders, like a server without JetStream */
  async follow<T>(request: Promise<T>, isToStream: boolean): Promise<T> {
    try {
      const response = await request;
      [this.#isMissing, this.#isDenied] = [false, false];
      return response;
    } catch (error) {
      const { kind } = policyTrouble(error);
      this.#isMissing = kind === "no-quorum" || (isToStream && kind === "no-jetstream");
      throw error;
    }
  }
}
