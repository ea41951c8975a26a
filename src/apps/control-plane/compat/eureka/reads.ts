import { DEFAULT_NAMESPACE } from "../../../../core/model/names.ts";
import type { HttpAnswer } from "../../../../ports/http-answer.ts";
import type { RegistryRequest } from "../../../../ports/registry-http.ts";
import type { Catalog, RegistryService } from "../../../../ports/registry-service.ts";
import { ApplicationList, countsOf, headerOf } from "./application-list.ts";
import { type Application, applicationsOf } from "./applications.ts";
import type { Entry } from "./entry.ts";
import { formatFor, JSON_FORMAT, XML_FORMAT } from "./formats.ts";
import { serviceOf } from "./names.ts";

/** Clients keep the list that they have; a short one would replace it. */
const NOT_YET: HttpAnswer = {
  status: 503,
  body: "this replica has just started and has not heard from all instances yet; ask another one, or again when it has settled\n",
};

const NOT_FOUND: HttpAnswer = { status: 404, body: "there is no such application or instance\n" };

/** @returns answers GET requests by their path after the prefix; `undefined` for what Eureka does not have */
export function readsOf(
  registry: RegistryService,
): (
  request: RegistryRequest,
  names: readonly string[],
) => HttpAnswer | Promise<HttpAnswer> | undefined {
  const lists = new Map(
    [JSON_FORMAT, XML_FORMAT].map((format) => [format, new ApplicationList(format)]),
  );
  return ({ caller, accept, acceptsGzip }, [resource = "", name = "", id]) => {
    const isList = resource === "apps" && (name === "" || name === "delta");
    const isKnown = name !== "" && Object.hasOwn(LOOK_UPS, resource);
    const lookUp = isKnown ? LOOK_UPS[resource] : undefined;
    if (!isList && lookUp === undefined) return undefined;
    const catalog = registry.catalog(caller, DEFAULT_NAMESPACE);
    if (!catalog.isWhole) return NOT_YET;
    const format = formatFor(accept);
    if (isList) return lists.get(format)?.answer(catalog, acceptsGzip);
    const found = lookUp?.(catalog, name, id);
    if (found === undefined) return NOT_FOUND;
    const [[title, value] = ["", {}]] = Object.entries(found);
    return { status: 200, body: format.document(title, value), contentType: format.contentType };
  };
}

/** One value under its name. */
type Found = Readonly<Record<string, object>> | undefined;

/** Scripts and single clients ask for these. */
const LOOK_UPS: Readonly<Record<string, (catalog: Catalog, name: string, id?: string) => Found>> = {
  apps(catalog, name, id) {
    const views = catalog.services().filter(({ key }) => key === serviceOf(name));
    const isAsked = (application: Application) => application.name === name.toUpperCase();
    const application = views.flatMap(applicationsOf).find(isAsked);
    return id === undefined ? application && { application } : instanceIn([application], id);
  },
  instances: (catalog, id) => instanceIn(catalog.services().flatMap(applicationsOf), id),
  vips: (catalog, name) => withAddress(catalog, name, ({ vipAddress }) => vipAddress),
  svips: (catalog, name) => withAddress(catalog, name, ({ secureVipAddress }) => secureVipAddress),
};

function instanceIn(applications: readonly (Application | undefined)[], id: string): Found {
  const all = applications.flatMap((application) => application?.instance ?? []);
  const instance = all.find(({ instanceId }) => instanceId === id);
  return instance && { instance };
}

/** An instance may have several virtual addresses, separated by commas. */
function withAddress(catalog: Catalog, name: string, addressOf: (entry: Entry) => string): Found {
  const isAsked = (entry: Entry) => addressOf(entry).split(",").includes(name);
  const application = catalog
    .services()
    .flatMap(applicationsOf)
    .map((all) => ({ ...all, instance: all.instance.filter(isAsked) }))
    .filter(({ instance }) => instance.length > 0);
  if (application.length === 0) return undefined;
  return { applications: { ...headerOf(catalog, [countsOf(application)]), application } };
}
