import type { ServiceView } from "./core/service-view.ts";
import type { Follower } from "./follower.ts";

/** The maximum number of logged changes. A reader that is further behind must scan all services. */
const MAX_CHANGES = 1_024;

/** A log of recently changed services, so that indexes can update incrementally. */
export class ChangeLog implements Follower {
  readonly #changes: { readonly view: ServiceView; readonly version: number }[] = [];
  /** All changes after this version are in the log. */
  #floor: number;

  constructor(version: number) {
    this.#floor = version;
  }

  /** @returns the services changed after `version`, or `undefined` if the log does not reach back that far */
  since(version: number): ServiceView[] | undefined {
    if (version < this.#floor) return undefined;
    const start = this.#changes.findLastIndex((change) => change.version <= version) + 1;
    return [...new Set(this.#changes.slice(start).map(({ view }) => view))];
  }

  changed(view: ServiceView, before: number): boolean {
    if (view.version !== before) this.#changes.push({ view, version: view.version });
    if (this.#changes.length > MAX_CHANGES) {
      this.#floor = this.#changes.splice(0, MAX_CHANGES / 2).at(-1)?.version ?? this.#floor;
    }
    return false;
  }
}
