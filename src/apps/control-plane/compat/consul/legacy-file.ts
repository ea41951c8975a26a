import {
  consulIdToInstanceId,
  consulNameToServiceKeys,
} from "../../../../shared/core/consul-names.ts";
import type { RegistrationId } from "../../../../shared/core/names.ts";
import type { PersistedDocument } from "../../saved-body.ts";
import type { ConsulRegistration } from "./registration.ts";
import type { ConsulManagerOptions, ConsulServiceManager } from "./service-manager.ts";

/** Release 0.1 stored Consul services in each replica's state file `consul`. Releases up to 0.4.0 wrote it at shutdown. */

/** How long to wait for peers to report that a saved service, missing from the registry, was removed or moved. */
const PEERS_MS = 5_000;

export interface SavedService
  extends Pick<ConsulRegistration, "definition" | "caller" | "results"> {
  readonly registrationId: RegistrationId | "";
  readonly drainReason: string;
}

/**
 * Moves the legacy file's services into the registry, and empties the file.
 * @returns a function that cancels the remaining work
 */
export function migrateLegacyConsulFile(
  file: PersistedDocument,
  serviceManager: ConsulServiceManager,
  { records, clock, log }: ConsulManagerOptions,
): () => void {
  const body = file.load();
  const all: readonly SavedService[] =
    body === undefined ? [] : JSON.parse(new TextDecoder().decode(body));
  if (all.length === 0) return () => undefined;
  const writes: Promise<void>[] = [];
  /** @returns whether the service is not in the registry yet and must be retried */
  const take = (
    { registrationId, drainReason, ...saved }: SavedService,
    isLastTry: boolean,
  ): boolean => {
    const { name, id } = saved.definition;
    const place = {
      service: consulNameToServiceKeys(name)[0],
      instanceId: consulIdToInstanceId(id),
      registrationId,
    };
    const present = records.records.find({ ...place, registrationId: "" });
    if (present === undefined && !isLastTry) return true;
    const isTaken =
      present && (present.instance.native !== undefined || !(present.isOwn || present.isSuspect));
    const record = isTaken
      ? undefined
      : serviceManager.takeOver(
          { ...saved, machine: "", maintenance: present?.isDraining ? drainReason : undefined },
          place,
        );
    if (record !== undefined) writes.push(records.save(record));
    return false;
  };
  const unknown = all.filter((one) => take(one, false));
  return clock.after(unknown.length === 0 ? 0 : PEERS_MS, () => {
    for (const one of unknown) take(one, true);
    Promise.all(writes)
      .then(() => file.save(new TextEncoder().encode("[]")))
      .catch((err: unknown) =>
        log.error({ err }, "the file of the Consul API was not migrated, and stays"),
      );
  });
}
