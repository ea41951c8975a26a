/**
 * The true state of a registration, as its client knows it and independent of any server.
 * - `starting`: the registration was sent; watchers may list it.
 * - `live`: a server confirmed it; all watchers must list it soon, and none may drop it.
 * - `leaving`: its removal was requested, or another process claims its id; watchers may list it or not.
 * - `gone`: its removal or its successor was confirmed; all watchers must drop it soon.
 */
export type RegistrationPhase = "starting" | "live" | "leaving" | "gone";

/** One process of an instance, as the test knows it. */
export interface TrueRegistration {
  readonly service: string;
  readonly id: string;
  readonly registrationId: string;
}

interface TrackedRegistration extends TrueRegistration {
  phase: RegistrationPhase;
}

/** One id of a service, with the registrations that claim it. */
interface Claim {
  /** The registrations of this id that have not ended, oldest first. */
  holders: TrackedRegistration[];
  changedAtMs: number;
}

/** Whether a watcher lists an instance correctly, lacks a live one (`lost`), or lists an ended one (`zombie`). */
export type ListingVerdict = "right" | "lost" | "zombie";

/** The ground truth about all registrations, against which every endpoint list in the mesh is checked. */
export class RegistrationTruth {
  readonly #nowMs: () => number;
  readonly #known = new Map<string, TrackedRegistration>();
  readonly #claims = new Map<string, Claim>();
  readonly #keysOfService = new Map<string, Set<string>>();

  /** @param nowMs any clock that never goes back. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Call before a registration is sent. It will supersede the current holder of the id. */
  starting(registration: TrueRegistration): void {
    const known: TrackedRegistration = { ...registration, phase: "starting" };
    const key = instanceKeyOf(registration);
    const claim = this.#claims.get(key) ?? { holders: [], changedAtMs: 0 };
    for (const holder of claim.holders) holder.phase = "leaving";
    claim.holders.push(known);
    this.#known.set(known.registrationId, known);
    this.#claims.set(key, claim);
    this.#keysOfService.getOrInsertComputed(known.service, () => new Set()).add(key);
    this.touched(registration);
  }

  /** Records that a server confirmed the registration. @returns the registrations that it superseded */
  live(registrationId: string): TrueRegistration[] {
    const known = this.#known.get(registrationId);
    // A registration whose end was requested before its confirmation stays `leaving`.
    if (known === undefined || known.phase !== "starting") return [];
    known.phase = "live";
    const claim = this.#claims.get(instanceKeyOf(known));
    const superseded = claim?.holders.filter((holder) => holder !== known) ?? [];
    for (const holder of superseded) holder.phase = "gone";
    if (claim !== undefined) claim.holders = [known];
    this.touched(known);
    return superseded;
  }

  /** Call before requesting the registration's removal. */
  leaving(registrationId: string): void {
    const known = this.#known.get(registrationId);
    if (known === undefined || known.phase === "gone") return;
    known.phase = "leaving";
    this.touched(known);
  }

  /** Records that a server confirmed the registration's removal. */
  gone(registrationId: string): void {
    const known = this.#known.get(registrationId);
    if (known === undefined) return;
    known.phase = "gone";
    const claim = this.#claims.get(instanceKeyOf(known));
    if (claim !== undefined) claim.holders = claim.holders.filter((holder) => holder !== known);
    this.touched(known);
  }

  /** Call before any other change to the instance, such as a health change or a drain. */
  touched(registration: Pick<TrueRegistration, "service" | "id">): void {
    const claim = this.#claims.get(instanceKeyOf(registration));
    if (claim !== undefined) claim.changedAtMs = this.#nowMs();
  }

  phaseOf(registrationId: string): RegistrationPhase | undefined {
    return this.#known.get(registrationId)?.phase;
  }

  /** Whether the instance changed within the last `withinMs`. If so, watchers may not have seen the change yet. */
  isRecent(key: string, withinMs: number): boolean {
    const claim = this.#claims.get(key);
    return claim !== undefined && this.#nowMs() - claim.changedAtMs < withinMs;
  }

  /** Returns the `SERVICE/ID` key of every instance of the service that has ever started to register. */
  keysOf(service: string): ReadonlySet<string> {
    return this.#keysOfService.get(service) ?? new Set();
  }

  services(): Iterable<string> {
    return this.#keysOfService.keys();
  }

  /** Registrations that are certainly live. */
  liveOf(service: string): TrueRegistration[] {
    return [...this.keysOf(service)].flatMap(
      (key) => this.#claims.get(key)?.holders.filter(({ phase }) => phase === "live") ?? [],
    );
  }

  /** Returns the registrations whose removal is unconfirmed. They disappear when they expire or are superseded. */
  unconfirmed(): TrueRegistration[] {
    return [...this.#claims.values()].flatMap(({ holders }) =>
      holders.filter(({ phase }) => phase === "leaving"),
    );
  }

  /** Judges a watcher's entry for an instance. @param seen the registration id that the watcher lists, if any */
  judge(key: string, seen: string | undefined): ListingVerdict {
    const holders = this.#claims.get(key)?.holders ?? [];
    if (seen !== undefined) {
      return holders.some(({ registrationId }) => registrationId === seen) ? "right" : "zombie";
    }
    return holders.some(({ phase }) => phase === "live") ? "lost" : "right";
  }
}

/** Returns an instance's key: `SERVICE/ID`. */
export function instanceKeyOf({ service, id }: Pick<TrueRegistration, "service" | "id">): string {
  return `${service}/${id}`;
}
