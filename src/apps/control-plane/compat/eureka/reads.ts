import type { Catalog, RegistryService } from "../../../../api/registry-service.ts";
import { DEFAULT_NAMESPACE } from "../../../../shared/core/names.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import {
  EndpointIndex,
  iterateServiceEndpoints,
  type ServiceEndpointEntry,
} from "../../reads/endpoint-index.ts";
import { TurnPacer } from "../../reads/pace.ts";
import type { RegistryRequest } from "../http/registry-http.ts";
import { ApplicationList } from "./application-list.ts";
import {
  applicationDocument,
  applicationsDocument,
  applicationsOf,
  isForEureka,
} from "./applications.ts";
import { eurekaInstanceOf } from "./entry.ts";
import { type EurekaFormat, formatFor, JSON_FORMAT, XML_FORMAT } from "./formats.ts";
import { splitMetadata } from "./kept-fields.ts";
import { eurekaServiceCandidates } from "./names.ts";

/** Clients keep their cached list after an error, but would replace it with an incomplete list. */
const NOT_SYNCED_RESPONSE: HttpAnswer = {
  status: 503,
  body: "this replica has just started or is cut off from the others, and may not know all instances; ask another one, or again later\n",
};

const NOT_FOUND: HttpAnswer = { status: 404, body: "there is no such application or instance\n" };

/** Creates the handler for Eureka queries. `names` is the path after the prefix; unknown paths yield `undefined`. */
export function createEurekaReadHandler(
  registry: RegistryService,
): (
  request: RegistryRequest,
  names: readonly string[],
) => HttpAnswer | Promise<HttpAnswer> | undefined {
  const lists = new Map(
    [JSON_FORMAT, XML_FORMAT].map((format) => [format, new ApplicationList(format)]),
  );
  const lookUps = createEurekaLookups();
  return ({ caller, accept, acceptsGzip }, [resource = "", name = "", id]) => {
    const isList = resource === "apps" && (name === "" || name === "delta");
    const isKnown = name !== "" && Object.hasOwn(lookUps, resource);
    const lookUp = isKnown ? lookUps[resource] : undefined;
    if (!isList && lookUp === undefined) return undefined;
    const catalog = registry.catalog(caller, DEFAULT_NAMESPACE);
    if (!catalog.isWhole) return NOT_SYNCED_RESPONSE;
    const missing = catalog.isCutOff ? NOT_SYNCED_RESPONSE : NOT_FOUND;
    const format = formatFor(accept);
    if (isList) return lists.get(format)?.answer(catalog, acceptsGzip);
    const { contentType } = format;
    return lookUp?.({ catalog, format, name, id }).then((body) =>
      body === undefined ? missing : { status: 200, body, contentType },
    );
  };
}

interface Question {
  readonly catalog: Catalog;
  readonly format: EurekaFormat;
  readonly name: string;
  readonly id: string | undefined;
}

/** @returns the response body, or `undefined` if nothing matches */
type LookUp = (question: Question) => Promise<Buffer | string | undefined>;

export function createEurekaLookups(): Readonly<Record<string, LookUp>> {
  const byId = new EndpointIndex((_view, endpoint) => [
    splitMetadata(endpoint).kept.instanceId ?? endpoint.id,
  ]);
  return {
    async apps({ catalog, format, name, id }) {
      const views = eurekaServiceCandidates(name).flatMap(
        (key) => (key && catalog.find(key)) ?? [],
      );
      if (id !== undefined) {
        const inService = (await byId.find(catalog, id)).filter((one) => views.includes(one.view));
        return instanceDocument(inService, format, name.toUpperCase());
      }
      const pace = new TurnPacer();
      const applications = await applicationsOf(iterateServiceEndpoints(views), format, pace);
      const application = applications.find((one) => one.name === name.toUpperCase());
      return application && applicationDocument(application, format, pace);
    },
    instances: async ({ catalog, format, name }) =>
      instanceDocument(await byId.find(catalog, name), format),
    vips: byAddress("vipAddress"),
    svips: byAddress("secureVipAddress"),
  };
}

/** Encodes the first matching instance. @param application restricts the match to this application name */
function instanceDocument(
  listed: readonly ServiceEndpointEntry[],
  format: EurekaFormat,
  application?: string,
): string | undefined {
  const entries = listed
    .filter(isForEureka)
    .map(({ view, endpoint }) => eurekaInstanceOf(view.service, endpoint));
  const entry = entries.find(({ app }) => application === undefined || app === application);
  return entry && format.document("instance").join(format.instance(entry));
}

/** An instance may have several virtual addresses, separated by commas. */
function byAddress(field: "vipAddress" | "secureVipAddress"): LookUp {
  const index = new EndpointIndex(({ service }, endpoint) =>
    (splitMetadata(endpoint).kept[field] ?? service).split(","),
  );
  return async ({ catalog, format, name }) => {
    const pace = new TurnPacer();
    const applications = await applicationsOf(await index.find(catalog, name), format, pace);
    if (applications.length === 0 && catalog.isCutOff) return undefined;
    return applicationsDocument(catalog, applications, format, pace);
  };
}
