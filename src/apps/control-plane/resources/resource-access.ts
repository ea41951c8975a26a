import { serviceKey } from "../../../core/model/names.ts";
import {
  keyOfName,
  type ResourceKey,
  type ResourceName,
  splitResourceKey,
} from "../../../core/resources/resource.ts";
import type { Principal, Verb } from "../../../ports/authorizer.ts";
import type { Page, PageRequest } from "../../../ports/registry-service.ts";
import type { Guard } from "../access/guard.ts";
import type { DrainWaits } from "../drains/drain-waits.ts";
import { pageOf } from "../page.ts";
import type { Revision } from "./core/revision.ts";
import { RESOURCE_KINDS } from "./kinds.ts";
import type { ResourceService } from "./ports/resource-service.ts";
import type { Resources } from "./resources.ts";
import { jsonSchemaOf } from "./specs.ts";

/** Of specs in one page, in characters: with it, a response stays below the 4 MiB that gRPC clients accept. */
const MAX_PAGE_CHARACTERS = 1024 * 1024;

const INTERNAL_KINDS: ReadonlySet<string> = new Set(
  RESOURCE_KINDS.flatMap(({ name, scope }) => (scope === "internal" ? [name] : [])),
);

/** Resources with access checks; each change records its caller's name. */
export function resourceAccess(
  guard: Guard,
  resources: Resources,
  waits: DrainWaits,
): ResourceService {
  const allow = (caller: Principal, verb: Verb, { kind, namespace, name }: ResourceName): void => {
    const known = resources.kinds.find((one) => one.name.toLowerCase() === kind.toLowerCase());
    if (known?.scope === "mesh") guard.allowAll(caller, verb);
    else guard.allow(caller, verb, serviceKey(namespace, name));
  };
  const allowed = (caller: Principal, verb: Verb, name: ResourceName): ResourceKey => {
    allow(caller, verb, name);
    return keyOfName({ ...name, kind: resources.kindOf(name.kind).name });
  };
  return {
    get warning() {
      return resources.warning;
    },
    async apply(caller, wanted, change) {
      for (const one of wanted) allow(caller, "policy", one);
      return resources.apply(wanted, { ...change, changedBy: caller.name });
    },
    get: (caller, name) => resources.get(allowed(caller, "list", name)),
    list(caller, kindText, namespace, page) {
      guard.allowAll(caller, "list", namespace);
      const kind = kindText && resources.kindOf(kindText).name;
      const asked = resources.store.history.list().filter(({ key }) => {
        const name = splitResourceKey(key);
        const isOfKind = kind === "" ? !INTERNAL_KINDS.has(name.kind) : name.kind === kind;
        return isOfKind && (namespace === "" || name.namespace === namespace);
      });
      return limitedPage(asked, page);
    },
    delete: async (caller, name, change) =>
      resources.delete(allowed(caller, "policy", name), { ...change, changedBy: caller.name }),
    history: (caller, name) => resources.history(allowed(caller, "list", name)),
    rollback: async (caller, name, revision, change) =>
      resources.rollback(allowed(caller, "policy", name), revision, {
        ...change,
        changedBy: caller.name,
      }),
    async wait(caller, name, revision, { deadlineMs, signal }) {
      const key = allowed(caller, "list", name);
      resources.needAllReplicas();
      const service = serviceKey(name.namespace, name.name);
      return waits.until({ service, resource: { key, revision } }, deadlineMs, signal);
    },
    kinds(caller) {
      guard.allowAll(caller, "list");
      return resources.kinds.map((kind) => {
        const { name, description } = kind;
        return { name, description, jsonSchema: JSON.stringify(jsonSchemaOf(kind)) };
      });
    },
  };
}

function limitedPage(all: readonly Revision[], request: PageRequest): Page<Revision> {
  const page = pageOf(all, ({ key }) => key, request);
  let characters = 0;
  const items = page.items.filter(({ spec = "" }) => {
    characters += spec.length;
    return characters <= MAX_PAGE_CHARACTERS;
  });
  const isCut = items.length < page.items.length;
  return isCut ? { items, nextPageToken: items.at(-1)?.key ?? "" } : page;
}
