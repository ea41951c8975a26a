import {
  instanceKeyOf,
  type RegistrationTruth,
  type TrueRegistration,
} from "../registry/mesh-truth.ts";

/** The maximum number of failures described per kind. Further failures are only counted. */
const MAX_LINES = 10;

/** The number of recent changes per instance shown in a failure report. */
const MAX_HISTORY = 8;

/** One change in the list of endpoints that a watcher sends requests to. */
export interface SeenEndpointChange extends TrueRegistration {
  readonly kind: "added" | "removed" | "changed";
  readonly isDraining: boolean;
  /** For a removal: the server reported that its lease expired. */
  readonly isExpired?: boolean;
}

interface View {
  readonly services: readonly string[];
  readonly seen: Map<string, string>;
  /** Registrations that were removed from this watcher's lists, other than by expiry. */
  readonly removed: Set<string>;
  readonly draining: Set<string>;
  /** The latest changes of each instance, to explain a failure. */
  readonly history: Map<string, string[]>;
}

/** Checks each change in each watcher's endpoint list against the ground truth at that moment. */
export class WatcherCheck {
  /** How often a watcher dropped a registration that had neither ended nor been superseded. */
  shrinks = 0;
  /**
   * How often a watcher listed a leaving registration again after its removal, or saw that registration stop draining.
   * Expired registrations may reappear, because a late report can show that the client was still alive.
   */
  resurrected = 0;
  readonly #shrinkLines: string[] = [];
  readonly #resurrectionLines: string[] = [];
  readonly #truth: RegistrationTruth;
  readonly #views = new Map<string, View>();

  constructor(truth: RegistrationTruth) {
    this.#truth = truth;
  }

  /** Descriptions of the first wrong removals and reappearances. */
  get lines(): readonly string[] {
    return [...this.#shrinkLines, ...this.#resurrectionLines];
  }

  watches(watcher: string, services: readonly string[]): void {
    const sets = { removed: new Set<string>(), draining: new Set<string>() };
    this.#views.set(watcher, { services, seen: new Map(), history: new Map(), ...sets });
  }

  /** Checks the changes that a watcher saw. @param by the source of the changes, for failure reports */
  saw(watcher: string, changes: readonly SeenEndpointChange[], by = ""): void {
    const view = this.#views.get(watcher);
    if (view === undefined) return;
    for (const change of changes) {
      remember(view, change, by);
      if (change.kind === "removed") this.#removed(watcher, view, change);
      else this.#listed(watcher, view, change);
    }
  }

  /**
   * Returns one line for each difference between a watcher's list and the ground truth.
   * @param graceMs instances that changed within this time may differ
   */
  mismatches(graceMs: number): string[] {
    const lines: string[] = [];
    for (const [watcher, { services, seen }] of this.#views) {
      for (const service of services) {
        for (const key of this.#truth.keysOf(service)) {
          if (this.#truth.isRecent(key, graceMs)) continue;
          const verdict = this.#truth.judge(key, seen.get(key));
          if (verdict !== "right") lines.push(`${watcher} ${key} ${verdict} ${seen.get(key)}`);
        }
      }
    }
    return lines;
  }

  #removed(watcher: string, view: View, change: SeenEndpointChange): void {
    const { registrationId } = change;
    view.seen.delete(instanceKeyOf(change));
    if (change.isExpired !== true) view.removed.add(registrationId);
    const phase = this.#truth.phaseOf(registrationId);
    if (phase !== "starting" && phase !== "live") return;
    this.shrinks++;
    say(this.#shrinkLines, view, change, `${watcher} lost ${registrationId}, which is ${phase}`);
  }

  #listed(watcher: string, view: View, change: SeenEndpointChange): void {
    const { registrationId, isDraining } = change;
    view.seen.set(instanceKeyOf(change), registrationId);
    const phase = this.#truth.phaseOf(registrationId);
    const isOnItsWayOut = phase === "leaving" || phase === "gone" || phase === undefined;
    if (isOnItsWayOut && change.kind === "added" && view.removed.has(registrationId)) {
      this.resurrected++;
      say(
        this.#resurrectionLines,
        view,
        change,
        `${watcher} has ${registrationId} again, which is ${phase}`,
      );
    }
    if (isDraining) {
      view.draining.add(registrationId);
    } else if (view.draining.has(registrationId)) {
      this.resurrected++;
      const line = `${watcher} sends to ${registrationId} again, which was draining`;
      say(this.#resurrectionLines, view, change, line);
    }
  }
}

function say(lines: string[], { history }: View, change: SeenEndpointChange, line: string): void {
  if (lines.length >= MAX_LINES) return;
  const past = history.get(instanceKeyOf(change))?.join("\n    ");
  lines.push(`${instanceKeyOf(change)}: ${line}\n    ${past}`);
}

function remember({ history }: View, change: SeenEndpointChange, by: string): void {
  const { kind, registrationId, isDraining } = change;
  const past = history.getOrInsert(instanceKeyOf(change), []);
  const at = new Date().toISOString().slice(11, 23);
  past.push(`${at} ${kind} ${registrationId}${isDraining ? " draining" : ""} by ${by}`);
  if (past.length > MAX_HISTORY) past.shift();
}
