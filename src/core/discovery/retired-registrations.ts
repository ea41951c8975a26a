import type { ContentVersion, Endpoint, Removal } from "../model/endpoint.ts";
import type { RegistrationId } from "../model/names.ts";
import { isOlderContent } from "./older-state.ts";

/**
 * Per service, at some 100 bytes each. 10,000 outlast hours of constant redeployment, and only a lagging
 * server needs them; the oldest is dropped first.
 */
export const MAX_RETIRED = 10_000;

interface Retirement {
  /** `draining`: listed, but not picked. `gone`: neither. */
  readonly kind: "draining" | "gone";
  /** Only a higher operator revision makes the registration usable again. */
  readonly operatorRevision: number;
}

/**
 * Registrations that this agent saw drained or removed for good. With them, a lagging or restarted replica
 * cannot make the agent use an ended registration again.
 *
 * An expired process may return, so only its last version is remembered.
 */
export class RetiredRegistrations {
  #retired = new Map<RegistrationId, Retirement>();
  /** The last versions of processes that have expired, or have left for an unknown reason. */
  readonly #left = new Map<RegistrationId, ContentVersion>();
  readonly #limit: number;

  constructor(limit = MAX_RETIRED) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#retired.size;
  }

  /** Whether a received endpoint may be used. */
  judge(endpoint: Endpoint): "allowed" | "draining" | "gone" {
    const retirement = this.#retired.get(endpoint.registrationId);
    if (retirement === undefined || endpoint.operatorRevision > retirement.operatorRevision)
      return "allowed";
    if (retirement.kind === "draining" && endpoint.state === "draining") return "allowed";
    return retirement.kind;
  }

  /** Whether an endpoint is a state from before its process left. */
  hasLeftSince({ registrationId, contentVersion }: Endpoint): boolean {
    const last = contentVersion && this.#left.get(registrationId);
    return last !== undefined && !isOlderContent(last, contentVersion);
  }

  /** Remembers a process that has left, but may return with a higher version. */
  left({ registrationId, contentVersion }: Endpoint | Removal): void {
    if (
      contentVersion === undefined ||
      isOlderContent(contentVersion, this.#left.get(registrationId))
    )
      return;
    this.#remember(this.#left, registrationId, contentVersion);
  }

  /** Remembers the drain of an accepted endpoint, or forgets an earlier one that was undone. */
  accepted(endpoint: Endpoint): void {
    const former = this.#retired.get(endpoint.registrationId);
    if (endpoint.state !== "draining") {
      if (former !== undefined) this.#retired.delete(endpoint.registrationId);
      return;
    }
    const operatorRevision = Math.max(endpoint.operatorRevision, former?.operatorRevision ?? 0);
    this.#remember(this.#retired, endpoint.registrationId, { kind: "draining", operatorRevision });
  }

  /** The same for an endpoint that is not routed to as it was received. */
  saw(endpoint: Endpoint): void {
    if (this.judge(endpoint) === "allowed") this.accepted(endpoint);
  }

  /** @param held the agent's content of that registration; without it, the removal is final. */
  removed(removal: Removal, held: Endpoint | undefined): void {
    if (removal.reason === "expired") return void this.left(removal);
    if (removal.registrationId === "") return;
    const isSame = held !== undefined && held.registrationId === removal.registrationId;
    // Never lower than before: a server that lost its disk counts revisions from 0 again.
    const former = this.#retired.get(removal.registrationId)?.operatorRevision ?? 0;
    const operatorRevision = isSame
      ? Math.max(held.operatorRevision, former)
      : Number.MAX_SAFE_INTEGER;
    this.#remember(this.#retired, removal.registrationId, { kind: "gone", operatorRevision });
  }

  #remember<Value>(map: Map<RegistrationId, Value>, id: RegistrationId, value: Value): void {
    map.delete(id);
    map.set(id, value);
    if (map.size <= this.#limit) return;
    const [oldest] = map.keys();
    if (oldest !== undefined) map.delete(oldest);
  }
}
