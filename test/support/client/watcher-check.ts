import { keyOf, type MeshTruth, type TrueRegistration } from "../registry/mesh-truth.ts";

/** Enough to find the cause; further ones are only counted. */
const MAX_LINES = 10;

/** Changes of one instance that a failure's report shows. */
const MAX_HISTORY = 8;

/** One change in the list of endpoints that a watcher sends requests to. */
export interface SeenChange extends TrueRegistration {
  readonly kind: "added" | "removed" | "changed";
  readonly isDraining: boolean;
  /** For a removal: the server reported that its lease expired. */
  readonly isExpired?: boolean;
}

interface View {
  readonly services: readonly string[];
  readonly seen: Map<string, string>;
  /** Registrations that left this watcher's lists for good, and those that were draining in them. */
  readonly removed: Set<string>;
  readonly draining: Set<string>;
  /** Latest changes by key, to explain a failure. */
  readonly history: Map<string, string[]>;
}

/** Compares each change of each watcher's list with the truth at that moment. */
export class WatcherCheck {
  /** Removals of registrations that were neither ended nor superseded. */
  shrinks = 0;
  /**
   * Returns of leaving registrations that had been removed from a list, or were draining in it. An expired one
   * may return, because a late report of its client can show that it was alive before it left.
   */
  resurrected = 0;
  readonly #shrinkLines: string[] = [];
  readonly #resurrectionLines: string[] = [];
  readonly #truth: MeshTruth;
  readonly #views = new Map<string, View>();

  constructor(truth: MeshTruth) {
    this.#truth = truth;
  }

  /** Descriptions of the first shrinks and resurrections. */
  get lines(): readonly string[] {
    return [...this.#shrinkLines, ...this.#resurrectionLines];
  }

  watches(watcher: string, services: readonly string[]): void {
    const sets = { removed: new Set<string>(), draining: new Set<string>() };
    this.#views.set(watcher, { services, seen: new Map(), history: new Map(), ...sets });
  }

  /** @param by describes the source of the changes. */
  saw(watcher: string, changes: readonly SeenChange[], by = ""): void {
    const view = this.#views.get(watcher);
    if (view === undefined) return;
    for (const change of changes) {
      remember(view, change, by);
      if (change.kind === "removed") this.#removed(watcher, view, change);
      else this.#listed(watcher, view, change);
    }
  }

  /**
   * Current differences between lists and the truth, one line each.
   *
   * @param graceMs instances that changed within this time may differ.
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

  #removed(watcher: string, view: View, change: SeenChange): void {
    const { registrationId } = change;
    view.seen.delete(keyOf(change));
    if (change.isExpired !== true) view.removed.add(registrationId);
    const phase = this.#truth.phaseOf(registrationId);
    if (phase !== "starting" && phase !== "live") return;
    this.shrinks++;
    say(this.#shrinkLines, view, change, `${watcher} lost ${registrationId}, which is ${phase}`);
  }

  #listed(watcher: string, view: View, change: SeenChange): void {
    const { registrationId, isDraining } = change;
    view.seen.set(keyOf(change), registrationId);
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

function say(lines: string[], { history }: View, change: SeenChange, line: string): void {
  if (lines.length >= MAX_LINES) return;
  const past = history.get(keyOf(change))?.join("\n    ");
  lines.push(`${keyOf(change)}: ${line}\n    ${past}`);
}

function remember({ history }: View, change: SeenChange, by: string): void {
  const { kind, registrationId, isDraining } = change;
  const past = history.get(keyOf(change)) ?? [];
  history.set(keyOf(change), past);
  const at = new Date().toISOString().slice(11, 23);
  past.push(`${at} ${kind} ${registrationId}${isDraining ? " draining" : ""} by ${by}`);
  if (past.length > MAX_HISTORY) past.shift();
}
