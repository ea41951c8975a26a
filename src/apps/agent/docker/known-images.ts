import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { RetriedSave } from "../../../shared/timing/retried-save.ts";
import type { ContainerImage } from "./core/container.ts";
import type { ImageCache } from "./io/engine.ts";
import type { ImageFile } from "./io/state-files.ts";

/**
 * Remembers images across restarts of the agent. With the containerd image store, a rebuild deletes the image of a
 * running container, and Docker can then no longer tell which of the container's labels are inherited.
 */
export class KnownImages implements ImageCache {
  readonly #images: Map<string, ContainerImage>;
  readonly #saver: RetriedSave;

  constructor(file: ImageFile, clock: Clock, log: Log) {
    this.#images = new Map(Object.entries(file.saved));
    const write = (): Promise<void> => file.save(Object.fromEntries(this.#images));
    this.#saver = new RetriedSave(clock, write, (err) =>
      log.warn({ err }, "the labels of the images could not be saved"),
    );
  }

  keys(): Iterable<string> {
    return this.#images.keys();
  }

  get(id: string): ContainerImage | undefined {
    return this.#images.get(id);
  }

  set(id: string, image: ContainerImage): void {
    this.#images.set(id, image);
    this.#saver.saveLater();
  }

  delete(id: string): void {
    this.#images.delete(id);
    this.#saver.saveLater();
  }

  stop(): Promise<void> {
    return this.#saver.stop();
  }
}
