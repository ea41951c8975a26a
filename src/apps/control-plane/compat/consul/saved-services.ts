import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import type { SavedBody } from "../../../../ports/saved-body.ts";
import type { SavedService } from "./kept-service.ts";

/** As for the registry's snapshot: what changes together is written once. */
const SAVE_AFTER_MS = 1_000;

export interface SavedServicesOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly memory?: SavedBody | undefined;
}

/** The agent's services on disk, if there is one. */
export class SavedServices {
  readonly #options: SavedServicesOptions;
  readonly #services: () => readonly SavedService[];
  #cancelSave: (() => void) | undefined;
  #writing = Promise.resolve();

  /** @param services those that are to be saved now */
  constructor(options: SavedServicesOptions, services: () => readonly SavedService[]) {
    this.#options = options;
    this.#services = services;
  }

  load(): readonly SavedService[] {
    const body = this.#options.memory?.load();
    return body === undefined ? [] : JSON.parse(new TextDecoder().decode(body));
  }

  changed(): void {
    if (this.#options.memory === undefined) return;
    this.#cancelSave ??= this.#options.clock.after(SAVE_AFTER_MS, () => void this.flush());
  }

  /** Resolves when all changes so far are written, or the log says why not. Calls during one write share the next one. */
  async flush(): Promise<void> {
    const earlier = this.#writing;
    await earlier;
    if (this.#writing === earlier && this.#cancelSave !== undefined) this.#writing = this.#save();
    await this.#writing;
  }

  async #save(): Promise<void> {
    const { memory, log } = this.#options;
    this.#cancelSave?.();
    this.#cancelSave = undefined;
    const body = new TextEncoder().encode(JSON.stringify(this.#services()));
    await memory?.save(body).catch((err: unknown) => {
      log.error({ err }, "the services of the Consul API could not be saved");
      this.changed();
    });
  }
}
