import { MAX_SUBSCRIPTIONS } from "../discovery/core/subscription.ts";
import type { WatchUpdate } from "../discovery/core/update.ts";
import { DEFAULT_NAMESPACE, type ServiceKey, serviceKey } from "../shared/core/names.ts";
import type { Random } from "../shared/core/random.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { ConnectionState } from "./connection-loop.ts";
import type { ServiceName } from "./watch-source.ts";

/** How long saved services stand back for a control plane that has not accepted the stream, such as a frozen one. */
export const CONNECT_PATIENCE_MS = 1_000;

/**
 * Tells when a watch of all services has received them for the first time.
 *
 * A replica answers new subscriptions in order. The watch therefore subscribes to a name that no service has, directly
 * after subscribing to all. The answer to that marker follows the lists of the services that existed at that time, and
 * precedes those that appear later.
 */
export class FirstListing {
  readonly marker: ServiceName;
  readonly #clock: Clock;
  readonly #onChange: (() => void) | undefined;
  /** The services that the current stream has answered; `undefined` once the listing is complete. */
  #answered: Set<ServiceKey> | undefined = new Set();
  #hasFailed = false;
  #cancelPatience: (() => void) | undefined;

  /** @param onChange called when `whyNotReady` may have become empty */
  constructor(clock: Clock, random: Random, onChange?: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
    const suffix = Math.floor(random() * 2 ** 48).toString(36);
    this.marker = { namespace: DEFAULT_NAMESPACE, service: `end-of-list-${suffix}` };
  }

  get isComplete(): boolean {
    return this.#answered === undefined;
  }

  /** @param hasSaved whether an earlier run has saved services. They may lack new ones, and so serve only in an outage. */
  whyNotReady(hasSaved: boolean, { isConnected, address, problem }: ConnectionState): string[] {
    if (this.isComplete || (hasSaved && this.#hasFailed)) return [];
    const cause = isConnected
      ? `${address} has sent ${this.#answered?.size} so far`
      : `no control plane: ${problem || "it has not answered yet"}`;
    return [`not all services are known yet (${cause})`];
  }

  connecting(): void {
    this.#cancelPatience = this.#clock.after(CONNECT_PATIENCE_MS, () => this.failed());
  }

  connected(): void {
    this.stop();
    this.#answered?.clear();
  }

  failed(): void {
    this.stop();
    this.#hasFailed = true;
    this.#onChange?.();
  }

  stop(): void {
    this.#cancelPatience?.();
  }

  isMarker({ namespace, service }: ServiceName): boolean {
    return service === this.marker.service && namespace === this.marker.namespace;
  }

  /** Call after an update has been applied. */
  received(update: WatchUpdate): void {
    if (this.#answered === undefined || update.type !== "endpoints") return;
    if (update.kind === "snapshot" && !update.isLastChunk) return;
    this.#answered.add(serviceKey(update.namespace, update.service));
    // A full stream has no room for the marker, and its client has no room for more services.
    if (!this.isMarker(update) && this.#answered.size < MAX_SUBSCRIPTIONS) return;
    this.#answered = undefined;
    this.#onChange?.();
  }
}
