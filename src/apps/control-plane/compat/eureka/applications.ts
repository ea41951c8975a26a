import type { ServiceCatalog } from "../../../../api/registry-service.ts";
import { CACHING_READERS, canCall } from "../../../../discovery/core/list-readers.ts";
import type { ReaderPlace } from "../../../../discovery/core/reader-places.ts";
import { listFor } from "../../../../discovery/view-lists.ts";
import type { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import type { ServiceEndpointEntry } from "../../reads/endpoint-index.ts";
import { LargeTextBuilder } from "../../reads/long-text.ts";
import { type EurekaInstance, toEurekaInstance } from "./entry.ts";
import type { EurekaStatus } from "./fields.ts";
import type { EnclosingText, EurekaFormat } from "./formats.ts";

/** A Eureka application: the encoded instances that share a name. */
export interface EurekaApplication {
  readonly name: string;
  readonly instances: LargeTextBuilder;
  readonly counts: Map<EurekaStatus, number>;
}

/**
 * Returns a reader's entry for an instance; `undefined` if it cannot call the instance. Clients call only instances that are
 * `UP`. An idle instance is not `OUT_OF_SERVICE`, because a Spring application would adopt that status as its own health.
 */
export function eurekaEntryFor(
  { view, endpoint }: ServiceEndpointEntry,
  place: ReaderPlace,
): EurekaInstance | undefined {
  if (!canCall(CACHING_READERS.eureka, view, endpoint) || !place.reaches(endpoint))
    return undefined;
  const entry = toEurekaInstance(view.service, endpoint);
  const isActive = listFor({ kind: "eureka", place }, view).shares.has(endpoint.id);
  return entry.status === "UP" && !isActive ? { ...entry, status: "UNKNOWN" } : entry;
}

/** Groups instances into applications. One service can yield several, such as `ORDER_SERVICE` and `ORDER-SERVICE`. */
export async function groupIntoApplications(
  listed: Iterable<ServiceEndpointEntry>,
  format: EurekaFormat,
  pace: EventLoopPacer,
  place: ReaderPlace,
): Promise<EurekaApplication[]> {
  const byName = new Map<string, EurekaApplication>();
  await pace.each(listed, (one) => {
    const entry = eurekaEntryFor(one, place);
    if (entry === undefined) return;
    const { app: name, status } = entry;
    const application = byName.getOrInsertComputed(name, () => ({
      name,
      instances: new LargeTextBuilder(),
      counts: new Map(),
    }));
    const { instances, counts } = application;
    instances.add(`${instances.isEmpty ? "" : format.separator}${format.instance(entry)}`);
    counts.set(status, (counts.get(status) ?? 0) + 1);
  });
  return [...byName.values()];
}

export function encodeApplication(
  application: EurekaApplication,
  format: EurekaFormat,
  pace: EventLoopPacer,
): Promise<Buffer> {
  return written(format.document("application"), [application], format, pace);
}

export function encodeApplications(
  catalog: ServiceCatalog,
  applications: readonly EurekaApplication[],
  format: EurekaFormat,
  pace: EventLoopPacer,
): Promise<Buffer> {
  const [outer, inner] = [
    format.document("applications"),
    format.applications(headerOf(catalog, applications)),
  ];
  return written([outer[0] + inner[0], inner[1] + outer[1]], applications, format, pace);
}

async function written(
  [open, close]: EnclosingText,
  applications: readonly EurekaApplication[],
  format: EurekaFormat,
  pace: EventLoopPacer,
): Promise<Buffer> {
  const text = new LargeTextBuilder();
  text.add(open);
  // Merges applications with the same name from several services, because clients keep one entry per name.
  const byName = Map.groupBy(applications, ({ name }) => name);
  let separator = "";
  await pace.each(byName, ([name, parts]) => {
    const [before, after] = format.application(name);
    text.add(separator + before);
    separator = format.separator;
    for (const [i, { instances }] of parts.entries()) {
      if (i > 0) text.add(separator);
      text.append(instances);
    }
    text.add(after);
  });
  text.add(close);
  return text.bytes(pace);
}

/** Builds the version and hash fields that clients compare with their cached list. */
function headerOf(
  { epoch, version }: ServiceCatalog,
  applications: readonly EurekaApplication[],
): Record<string, string> {
  const sums = new Map<EurekaStatus, number>();
  for (const { counts } of applications) {
    for (const [status, count] of counts) sums.set(status, (sums.get(status) ?? 0) + count);
  }
  const hash = [...sums].sort().map(([status, count]) => `${status}_${count}_`);
  return {
    // Adds the epoch, because Python's client skips a list whose version and hash it has seen at any replica.
    versions__delta: String(BigInt(epoch) + BigInt(version)),
    apps__hashcode: hash.join(""),
  };
}
