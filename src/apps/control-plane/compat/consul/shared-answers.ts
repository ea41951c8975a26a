import { serviceKeyOf } from "../../../../core/consul/names.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { DEFAULT_NAMESPACE } from "../../../../core/model/names.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { RegistryService } from "../../../../ports/registry-service.ts";
import { newestVersion } from "../../discovery/change-waits.ts";
import type { ListOfAll, ListOfOne } from "./lists.ts";
import { type AnswerSource, SharedAnswer } from "./shared-answer.ts";

/** Each holds the text of a list. More than this many are asked for only when names are made up. */
const MAX_ANSWERS = 2_000;

/** An index grows by one for each change, of which there are fewer than a million a second. */
const INDEXES_PER_MS = 1_000;

type Since = AnswerSource["since"];

/** The answers that clients ask for, or wait for. */
export class SharedAnswers {
  readonly #registry: RegistryService;
  readonly #clock: Clock;
  readonly #answers = new Map<string, SharedAnswer>();
  /** Above all indexes of earlier runs, so that clients never see one go back. */
  readonly #base: number;

  constructor(registry: RegistryService, clock: Clock) {
    this.#registry = registry;
    this.#clock = clock;
    this.#base = Math.floor(clock.wallMs()) * INDEXES_PER_MS + 1;
  }

  /** @param name the same for the same answer */
  of(name: string, source: AnswerSource): SharedAnswer {
    const known = this.#answers.get(name);
    if (known !== undefined) {
      // The oldest is the one that was not asked for the longest.
      this.#answers.delete(name);
      this.#answers.set(name, known);
      return known;
    }
    if (this.#answers.size >= MAX_ANSWERS) this.#dropOldest();
    const answer = new SharedAnswer(this.#clock, source, this.#base);
    this.#answers.set(name, answer);
    return answer;
  }

  /** For answers about all services. */
  ofAll(list: ListOfAll): Since {
    return async (caller, known, signal) => {
      const catalog = await this.#registry.catalogSince(caller, DEFAULT_NAMESPACE, known, signal);
      return { make: () => list(catalog), version: catalog.version, isComplete: catalog.isWhole };
    };
  }

  /** For answers about one service, which need not exist. */
  ofService(name: string, list: ListOfOne): Since {
    const key = serviceKeyOf(name);
    return async (caller, version, signal) => {
      try {
        const state = await this.#registry.changedSince(caller, key, version, signal);
        const { view, isComplete } = state;
        return { make: () => list([view]), version: newestVersion(view), isComplete };
      } catch (error) {
        if (!(error instanceof MeshError) || error.code !== "SERVICE_NOT_FOUND") throw error;
        return { make: () => list([]), version: 0, isComplete: this.#registry.isComplete };
      }
    };
  }

  #dropOldest(): void {
    for (const [name, answer] of this.#answers) {
      if (answer.isWaitedFor) continue;
      this.#answers.delete(name);
      return;
    }
  }
}

/** For answers that never change. */
export function ofNothing(body: Buffer): Since {
  return async (_caller, version, signal) => {
    if (version >= 0 && !signal.aborted) {
      await new Promise((resolve) => signal.addEventListener("abort", resolve, { once: true }));
    }
    return { make: async () => body, version: 0, isComplete: true };
  };
}
