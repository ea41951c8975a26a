import { BoundedMap } from "../../../shared/core/bounded-map.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { RetriedSave } from "../../../shared/timing/retried-save.ts";
import type { StateFile } from "../runtime/io/json-file.ts";

/** A map that outlasts restarts of the agent. */
export class SavedMap<Value> {
  readonly #entries: Map<string, Value>;
  readonly #saver: RetriedSave;

  constructor(
    file: StateFile<Readonly<Record<string, Value>>>,
    clock: Clock,
    onFailure: (error: unknown) => void,
    limit = Number.POSITIVE_INFINITY,
  ) {
    this.#entries = new BoundedMap(limit);
    for (const [key, value] of Object.entries(file.saved)) this.#entries.set(key, value);
    const write = (): Promise<void> => file.save(Object.fromEntries(this.#entries));
    this.#saver = new RetriedSave(clock, write, onFailure);
  }

  keys(): Iterable<string> {
    return this.#entries.keys();
  }

  get(key: string): Value | undefined {
    return this.#entries.get(key);
  }

  set(key: string, value: Value): void {
    this.#entries.set(key, value);
    this.#saver.saveLater();
  }

  delete(key: string): void {
    this.#entries.delete(key);
    this.#saver.saveLater();
  }

  stop(): Promise<void> {
    return this.#saver.stop();
  }
}
