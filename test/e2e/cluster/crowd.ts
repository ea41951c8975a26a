import { fileURLToPath } from "node:url";
import type { WatcherCheck } from "../../support/client/watcher-check.ts";
import type { Stage } from "../harness/stage.ts";
import type { StartWatchersCommand, WatcherWorkerReport } from "./crowd-protocol.ts";

const WORKER = fileURLToPath(new URL("crowd-worker.ts", import.meta.url));

/** The watchers per worker process, limited so that an overloaded worker does not distort the measurements. */
const WATCHERS_A_PROCESS = 100;

/** Runs many watchers in a few worker processes, and passes the changes that they see to a `WatcherCheck`. */
export class WatcherPool {
  readonly #replicaOf = new Map<string, string>();
  #moves = 0;

  readonly #stage: Stage;
  readonly #check: Pick<WatcherCheck, "watches" | "saw">;
  #processes = 0;

  constructor(stage: Stage, check: Pick<WatcherCheck, "watches" | "saw">) {
    this.#stage = stage;
    this.#check = check;
  }

  /** Starts more watchers. @param within a command prefix, as in `Stage.script` */
  add(watchers: StartWatchersCommand["watchers"], within: readonly string[] = []): void {
    const check = this.#check;
    for (const { id, services } of watchers) check.watches(id, services);
    for (let first = 0; first < watchers.length; first += WATCHERS_A_PROCESS) {
      const name = `crowd-${++this.#processes}`;
      const { child } = this.#stage.script(name, WORKER, [], within);
      child.on("message", (message) => {
        const { events, moves } = message as WatcherWorkerReport;
        for (const { watcher, changes, by } of events) check.saw(watcher, changes, by);
        for (const { watcher, replicaId } of moves) this.#moved(watcher, replicaId);
      });
      const start: StartWatchersCommand = {
        type: "start",
        watchers: watchers.slice(first, first + WATCHERS_A_PROCESS),
      };
      child.send(start);
    }
  }

  /** The total number of watcher connections, including initial connections. */
  get moves(): number {
    return this.#moves;
  }

  /** Returns the number of watchers per replica id. The key `""` counts disconnected watchers. */
  spread(): Record<string, number> {
    const counts: Record<string, number> = {};
    for (const replicaId of this.#replicaOf.values()) {
      counts[replicaId] = (counts[replicaId] ?? 0) + 1;
    }
    return counts;
  }

  #moved(watcher: string, replicaId: string): void {
    this.#replicaOf.set(watcher, replicaId);
    if (replicaId !== "") this.#moves++;
  }
}
