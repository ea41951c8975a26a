import type { RegistryService, ServiceCatalog } from "../../../../api/registry-service.ts";
import type { ReaderPlace } from "../../../../discovery/core/reader-places.ts";
import { BoundedMap } from "../../../../shared/core/bounded-map.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import {
  EndpointIndex,
  iterateServiceEndpoints,
  type ServiceEndpointEntry,
} from "../../reads/endpoint-index.ts";
import { callerNamespace } from "../caller-namespace.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import { EurekaListCache } from "./application-list.ts";
import {
  encodeApplication,
  encodeApplications,
  eurekaEntryFor,
  groupIntoApplications,
} from "./applications.ts";
import { type EurekaFormat, formatFor } from "./formats.ts";
import { splitEurekaMetadata } from "./kept-fields.ts";
import { eurekaServiceCandidates } from "./names.ts";

/** Clients keep their cached list after an error, but would replace it with an incomplete list. */
const NOT_SYNCED_RESPONSE: HttpAnswer = {
  status: 503,
  body: "this replica has just started or is cut off from the others, and may not know all instances; ask another one, or again later\n",
};

/** Enough for the lists of 40 namespaces, in both formats and for all places. */
const MAX_CACHES = 256;

const NOT_FOUND: HttpAnswer = { status: 404, body: "there is no such application or instance\n" };

/** Creates the handler for Eureka queries. `names` is the path after the prefix; unknown paths yield `undefined`. */
export function createEurekaReadHandler(
  registry: RegistryService,
): (
  request: RegistryHttpRequest,
  names: readonly string[],
) => HttpAnswer | Promise<HttpAnswer> | undefined {
  const lists = new BoundedMap<string, EurekaListCache>(MAX_CACHES);
  const lookUpsByNamespace = new BoundedMap<string, Readonly<Record<string, LookUp>>>(MAX_CACHES);
  return (request, [resource = "", name = "", id]) => {
    const { caller, accept, acceptsGzip } = request;
    const [namespace, place] = [callerNamespace(caller), registry.placeOf(caller)];
    const lookUps = lookUpsByNamespace.getOrInsertComputed(namespace, createEurekaLookups);
    const isList = resource === "apps" && (name === "" || name === "delta");
    const isKnown = name !== "" && Object.hasOwn(lookUps, resource);
    const lookUp = isKnown ? lookUps[resource] : undefined;
    if (!isList && lookUp === undefined) return undefined;
    const catalog = registry.catalog(caller, namespace);
    if (!catalog.canServe) return NOT_SYNCED_RESPONSE;
    // Most clients fetch the whole registry, and their requests do not show which applications they call.
    registry.reading({ ...request, kind: "eureka" }, namespace)();
    const missing = catalog.canDeny ? NOT_FOUND : NOT_SYNCED_RESPONSE;
    const format = formatFor(accept);
    const { contentType } = format;
    if (isList) {
      const key = `${namespace} ${place.name} ${contentType}`;
      const list = lists.getOrInsertComputed(key, () => new EurekaListCache(format, place));
      return list.answer(catalog, acceptsGzip);
    }
    return lookUp?.({ catalog, namespace, place, format, name, id }).then((body) =>
      body === undefined ? missing : { status: 200, body, contentType },
    );
  };
}

interface Question {
  readonly catalog: ServiceCatalog;
  readonly namespace: string;
  readonly place: ReaderPlace;
  readonly format: EurekaFormat;
  readonly name: string;
  readonly id: string | undefined;
}

/** @returns the response body, or `undefined` if nothing matches */
type LookUp = (question: Question) => Promise<Buffer | string | undefined>;

export function createEurekaLookups(): Readonly<Record<string, LookUp>> {
  const byId = new EndpointIndex((_view, endpoint) => [
    splitEurekaMetadata(endpoint).kept.instanceId ?? endpoint.id,
  ]);
  return {
    async apps({ catalog, namespace, place, format, name, id }) {
      const views = eurekaServiceCandidates(namespace, name).flatMap(
        (key) => (key && catalog.find(key)) ?? [],
      );
      if (id !== undefined) {
        const inService = (await byId.find(catalog, id)).filter((one) => views.includes(one.view));
        return instanceDocument(inService, format, place, name.toUpperCase());
      }
      const pace = new EventLoopPacer();
      const applications = await groupIntoApplications(
        iterateServiceEndpoints(views),
        format,
        pace,
        place,
      );
      const application = applications.find((one) => one.name === name.toUpperCase());
      return application && encodeApplication(application, format, pace);
    },
    instances: async ({ catalog, place, format, name }) =>
      instanceDocument(await byId.find(catalog, name), format, place),
    vips: byAddress("vipAddress"),
    svips: byAddress("secureVipAddress"),
  };
}

/** Encodes the first matching instance. @param application restricts the match to this application name */
function instanceDocument(
  listed: readonly ServiceEndpointEntry[],
  format: EurekaFormat,
  place: ReaderPlace,
  application?: string,
): string | undefined {
  const entries = listed.flatMap((one) => eurekaEntryFor(one, place) ?? []);
  const entry = entries.find(({ app }) => application === undefined || app === application);
  return entry && format.document("instance").join(format.instance(entry));
}

/** An instance may have several virtual addresses, separated by commas. */
function byAddress(field: "vipAddress" | "secureVipAddress"): LookUp {
  const index = new EndpointIndex(({ service }, endpoint) =>
    (splitEurekaMetadata(endpoint).kept[field] ?? service).split(","),
  );
  return async ({ catalog, place, format, name }) => {
    const pace = new EventLoopPacer();
    const applications = await groupIntoApplications(
      await index.find(catalog, name),
      format,
      pace,
      place,
    );
    if (applications.length === 0 && !catalog.canDeny) return undefined;
    return encodeApplications(catalog, applications, format, pace);
  };
}
