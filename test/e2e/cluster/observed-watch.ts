import type { WatchListener, WatchSource } from "../../../src/client/watch-source.ts";
import type { EndpointsUpdate } from "../../../src/discovery/core/update.ts";

/** Records the latest update on a watch stream, to explain changes in the watcher's lists. */
export class LastUpdateRecorder {
  #replica = "";
  #update: EndpointsUpdate | undefined;

  /** Whether the latest update removes this registration because its lease expired. */
  expires(registrationId: string): boolean {
    const removal = this.#update?.removals.find((one) => one.registrationId === registrationId);
    return removal?.reason === "expired";
  }

  /** Describes the latest update. @param id the instance whose removal reason to include */
  about(id: string | undefined): string {
    if (this.#update === undefined) return "nobody";
    const { kind, version, settled, removals } = this.#update;
    const removal = removals.find((one) => one.id === id);
    const cause = removal === undefined ? "" : `, ${removal.registrationId} ${removal.reason}`;
    return `${kind} ${version} of ${this.#replica}${settled ? "" : ", unsettled"}${cause}`;
  }

  /** Wraps `source`, so that this object records each update of the source's streams. */
  of(source: WatchSource): WatchSource {
    return {
      open: (destination, hello, listener) => source.open(destination, hello, this.#hear(listener)),
    };
  }

  #hear(listener: WatchListener): WatchListener {
    let replica = "";
    return {
      ...listener,
      welcome: (welcome) => {
        replica = welcome.replicaId;
        listener.welcome(welcome);
      },
      update: (update) => {
        if (update.type === "endpoints") {
          this.#update = update;
          this.#replica = replica;
        }
        listener.update(update);
      },
    };
  }
}
