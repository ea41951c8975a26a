import { instanceIdOf, serviceKeysOf, serviceNameOf } from "../../../../core/consul/names.ts";
import type { RegistrationId } from "../../../../core/model/names.ts";
import type { SavedBody } from "../../../../ports/saved-body.ts";
import type { Registration } from "./registration.ts";
import type { ServiceManager, ServiceManagerOptions } from "./service-manager.ts";

/**
 * Release 0.1 kept the services of Consul's clients in the file `consul` of their replica. It is read at the start, and
 * written at a stop, so that a replica can go back to that release.
 */

/** Time for the other replicas to say that a service which this one does not hold has ended, or moved. */
const PEERS_MS = 5_000;

/** A service as the file has it. */
export interface SavedService extends Pick<Registration, "definition" | "caller" | "results"> {
  readonly registrationId: RegistrationId | "";
  readonly drainReason: string;
}

/** Moves the file's services into the registry, and empties it. @returns cancels what is left of that */
export function migrate(
  file: SavedBody,
  serviceManager: ServiceManager,
  { records, clock, log }: ServiceManagerOptions,
): () => void {
  const body = file.load();
  const all: readonly SavedService[] =
    body === undefined ? [] : JSON.parse(new TextDecoder().decode(body));
  if (all.length === 0) return () => undefined;
  const writes: Promise<void>[] = [];
  /** @returns whether nothing is known of it yet */
  const take = (
    { registrationId, drainReason, ...saved }: SavedService,
    isLastTry: boolean,
  ): boolean => {
    const { name, id } = saved.definition;
    const place = { service: serviceKeysOf(name)[0], instanceId: instanceIdOf(id), registrationId };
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

/** Release 0.1 derives an instance's place from its name and ID, so those that have another one are saved under it. */
export async function saveForRollback(
  file: SavedBody,
  serviceManager: ServiceManager,
): Promise<void> {
  const all = Array.from(
    serviceManager.kept,
    ([{ service, id, instance }, { registration }]): SavedService => {
      const { definition, caller, results, maintenance = "" } = registration;
      const placed = {
        ...definition,
        name: serviceNameOf(definition.name) === service.name ? definition.name : service.name,
        id: instanceIdOf(definition.id) === id ? definition.id : id,
      };
      return {
        definition: placed,
        caller,
        results,
        registrationId: instance.registrationId,
        drainReason: maintenance,
      };
    },
  );
  if (all.length > 0) await file.save(new TextEncoder().encode(JSON.stringify(all)));
}
