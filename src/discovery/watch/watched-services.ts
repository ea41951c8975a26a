import type { ServiceKey } from "../../shared/core/names.ts";
import { REGIONS_CAPABILITY } from "../../shared/core/regions.ts";
import type { ServiceView } from "../core/service-view.ts";
import type { ImportedServices } from "../imported-services.ts";
import type { UpdateEncoder } from "../update-encoder.ts";
import { WatchedService } from "./watched-service.ts";
import type { Watcher } from "./watcher.ts";

type Source = ImportedServices["published"];

/** The services that have subscribers. One name can be an import for some watchers and unknown for the others. */
export class WatchedServiceTable {
  imports: ImportedServices | undefined;
  readonly #local: Source;
  readonly #encoder: UpdateEncoder;
  readonly #services = new Map<ServiceView, WatchedService>();

  constructor(local: Source, encoder: UpdateEncoder) {
    this.#local = local;
    this.#encoder = encoder;
  }

  get(view: ServiceView | undefined): WatchedService | undefined {
    return view && this.#services.get(view);
  }

  all(): WatchedService[] {
    return [...this.#services.values()];
  }

  isImport(view: ServiceView): boolean {
    return this.imports?.published.find(view.key) === view;
  }

  /** Whether the view is what its name means for this watcher. */
  isFor(watcher: Watcher, view: ServiceView): boolean {
    return this.#sourceFor(watcher, view.key).find(view.key) === view;
  }

  existingFor(watcher: Watcher): ServiceView[] {
    const views = [...this.#local.views(), ...(this.imports?.published.views() ?? [])];
    return views.filter((view) => view.exists && this.isFor(watcher, view));
  }

  holdFor(watcher: Watcher, key: ServiceKey): WatchedService {
    const source = this.#sourceFor(watcher, key);
    return this.get(source.find(key)) ?? this.#add(source, key);
  }

  hold(view: ServiceView): WatchedService {
    return this.get(view) ?? this.#add(this.#sourceOf(view), view.key);
  }

  releaseIfUnused(view: ServiceView): void {
    if (this.get(view)?.subscribers.size !== 0) return;
    this.#services.delete(view);
    this.#sourceOf(view).release(view.key);
  }

  #add(source: Source, key: ServiceKey): WatchedService {
    const service = new WatchedService(source.hold(key), this.#encoder);
    this.#services.set(service.view, service);
    return service;
  }

  #sourceOf(view: ServiceView): Source {
    return this.imports && this.isImport(view) ? this.imports.published : this.#local;
  }

  #sourceFor(watcher: Watcher, key: ServiceKey): Source {
    const { imports } = this;
    return imports?.covers(key) && watcher.can(REGIONS_CAPABILITY) && !watcher.hello.simple
      ? imports.published
      : this.#local;
  }
}
