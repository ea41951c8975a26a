import type { LeaseIdentifier } from "../../../client/attach-source.ts";
import { errorMessage } from "../../../shared/core/mesh-error.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { RetriedSave } from "../../../shared/timing/retried-save.ts";
import type { StateFile } from "../runtime/io/json-file.ts";
import type { ServiceProxies } from "./service-proxies.ts";

/** Saves the registrations, so that an agent that restarts after a crash can end them without waiting for their leases. */
export class SavedRegistrations {
  readonly #former: readonly LeaseIdentifier[];
  readonly #proxies: ServiceProxies;
  readonly #log: Log;
  readonly #saver: RetriedSave;

  constructor(
    file: StateFile<readonly LeaseIdentifier[]>,
    proxies: ServiceProxies,
    clock: Clock,
    log: Log,
  ) {
    this.#former = file.saved;
    this.#proxies = proxies;
    this.#log = log;
    const write = (): Promise<void> => file.save(proxies.all.flatMap((proxy) => proxy.leases()));
    this.#saver = new RetriedSave(clock, write, (err) =>
      log.warn({ err }, "the registrations could not be saved"),
    );
  }

  changed(): void {
    void this.#saver.save();
  }

  /** @param serving the keys of the instances whose new registrations replace their former ones */
  async endFormer(serving: ReadonlySet<string>): Promise<void> {
    const gone = this.#former.filter(
      ({ namespace, service, instanceId }) => !serving.has(`${namespace}/${service}/${instanceId}`),
    );
    for (const [service, leases] of Map.groupBy(gone, (lease) =>
      serviceKey(lease.namespace, lease.service),
    ))
      await this.#proxies.open(service).then(
        ({ running }) => running?.application.proxy.plane.deregisterFormer(leases),
        (error: unknown) =>
          this.#log.warn(
            { service, why: errorMessage(error) },
            "the registrations of the previous run stay until their leases expire",
          ),
      );
  }

  stop(): Promise<void> {
    return this.#saver.stop();
  }
}
