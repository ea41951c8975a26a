import type { AccessRecord } from "../../../proxy/telemetry/access-record.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { TAP_IDLE_TIMEOUT_MS } from "../../../telemetry/core/tap/tap.ts";

const BATCH_MS = 100;

/** Forwards a worker's request records to the primary's tap while their service is being tapped. */
export class TapForwarder {
  readonly #clock: Clock;
  readonly #send: (records: readonly AccessRecord[]) => void;
  readonly #services = new Map<string, () => void>();
  #batch: AccessRecord[] = [];

  constructor(clock: Clock, send: (records: readonly AccessRecord[]) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  get isOpen(): boolean {
    return this.#services.size > 0;
  }

  open(service: string): void {
    this.#services.get(service)?.();
    this.#services.set(
      service,
      this.#clock.after(TAP_IDLE_TIMEOUT_MS, () => this.#services.delete(service)),
    );
  }

  record(entry: AccessRecord): void {
    if (!this.#services.has(entry.service ?? "") || this.#batch.push(entry) > 1) return;
    this.#clock.after(BATCH_MS, () => this.#send(this.#batch.splice(0)));
  }
}
