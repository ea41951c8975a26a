import type { AdminPages, InstanceRow } from "../../../api/admin-pages.ts";
import type { RegistryService } from "../../../api/registry-service.ts";
import type { InstanceRecord } from "../../../registry/core/record.ts";
import { ALL_ITEMS_PAGE } from "../../../registry/page.ts";
import { formatAddress, type Instance, NO_METADATA } from "../../../shared/core/instance.ts";
import { type AdminRequest, serviceFromQuery } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import type { Guard } from "../rights/guard.ts";
import { explainUnusedInstances } from "../routes/unused-instances.ts";
import type { MeshFactsSource } from "./mesh-facts.ts";

/** About one screen of rows. */
const MAX_FOUND = 20;

/** The cost of comparing one instance, relative to a typical item of `EventLoopPacer.each`. */
const INSTANCE_COST = 0.05;

interface InstanceSource
  extends Pick<MeshFactsSource, "discovery" | "rights" | "maintenanceRecords" | "traffic"> {
  readonly access: { readonly registry: RegistryService; readonly guard: Guard };
}

/** Serves `/instances?service=NAME`. */
export async function instancesPage(
  { access: { registry, guard }, discovery, rights, maintenanceRecords, traffic }: InstanceSource,
  request: AdminRequest,
): Promise<HttpAnswer<AdminPages["instances?"]>> {
  const key = serviceFromQuery(request);
  const page = registry.listInstances(request.caller, key, NO_METADATA, ALL_ITEMS_PAGE);
  const view = discovery.find(key);
  const reasons = view && explainUnusedInstances(view, rights.rules?.mode);
  // `weir maintenance list` requires the same permission.
  const mayListMaintenance = guard.may(request.caller, "list");
  const maintenanceOf = (record: InstanceRecord): InstanceRow["maintenance"] => {
    if (!registry.isInMaintenance(record)) return undefined;
    const specs = maintenanceRecords.covering(key, record.instance).map(({ spec }) => spec);
    // A machine's maintenance matters more, because an undrain cannot end it.
    const spec = specs.find(({ machine }) => machine !== undefined) ?? specs[0];
    if (spec === undefined || !mayListMaintenance) return {};
    const forMs = Math.max(0, Math.round(traffic.clock.wallMs() - Date.parse(spec.startedAt)));
    return { reason: spec.reason, forMs, machine: spec.machine };
  };
  const body = await new EventLoopPacer().map(page.items, (record) => ({
    ...withoutNative(record.instance),
    state: record.endpoint.state,
    draining: record.isDraining,
    effective: registry.weightOf(record.service.key, record.endpoint),
    leaseRemainingMs: Math.round(registry.leaseRemainingMs(record)),
    session: record.group.sessionId,
    whyUnused: reasons?.get(record.endpoint.id),
    maintenance: maintenanceOf(record),
  }));
  return { status: 200, body };
}

/** Removes the `native` field, which may contain the credentials of a health check. */
function withoutNative({ native: _, ...instance }: Instance): Omit<Instance, "native"> {
  return instance;
}

/** Serves `/search?q=TEXT`. Exact matches come first, so that `web-1` is found beside `web-10` to `web-199`. */
export async function searchPage(
  registry: RegistryService,
  { caller, query }: AdminRequest,
): Promise<HttpAnswer<AdminPages["search"]>> {
  const text = (query.get("q") ?? "").trim().toLowerCase();
  const exact: AdminPages["search"]["instances"][number][] = [];
  const partial: typeof exact = [];
  let count = 0;
  const compare = ({ instance }: InstanceRecord): void => {
    const { namespace, service, id, ports } = instance;
    const address = formatAddress(instance.address, ports[0]?.port ?? 0);
    const names = [id, instance.address.value, address].map((name) => name.toLowerCase());
    if (!names.some((name) => name.includes(text))) return;
    count++;
    const found = names.includes(text) ? exact : partial;
    if (found.length < MAX_FOUND) found.push({ namespace, service, id, address });
  };
  const pace = new EventLoopPacer();
  for (const { records } of registry.listServices(caller, "", ALL_ITEMS_PAGE).items)
    await pace.each([...records.values()], compare, INSTANCE_COST);
  const instances = [...exact, ...partial].slice(0, MAX_FOUND);
  return { status: 200, body: { instances, moreCount: count - instances.length } };
}
