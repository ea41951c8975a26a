import { z } from "zod";
import type { MeshError } from "../../../shared/core/mesh-error.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { MISSING_RESOURCE_ETAG, resourceKey } from "../../../shared/core/resource.ts";
import type { Revision } from "../resources/core/revision.ts";
import type { ResourceKind } from "../resources/kind.ts";
import type { ResourceStore, SharedStore } from "../resources/resource-store.ts";
import type { Resources } from "../resources/resources.ts";
import type { AuthorityStore, SharedAccessRules } from "./authority-store.ts";
import { AUTHORITY_KIND } from "./core/authority.ts";

/** The resource kind of the CA state. Its content is validated by signature (`io/state/signed-authority.ts`). */
export const AUTHORITY: ResourceKind = {
  name: AUTHORITY_KIND,
  description: "The state of the cluster's certificate authority.",
  schema: z.object({ body: z.string(), signature: z.string() }),
  isForAgents: false,
  scope: "internal",
};

const NAME = serviceKey("default", "mesh");

export const AUTHORITY_KEY = resourceKey(AUTHORITY_KIND, NAME);

async function rewrite(store: ResourceStore, { key, spec, etag, changedBy }: Revision) {
  const expected = spec === undefined ? MISSING_RESOURCE_ETAG : etag;
  await store
    .write({ key, spec, expected, changedBy, changeId: crypto.randomUUID() })
    .catch((error: MeshError) => {
      // A conflict is harmless: the concurrent write is already signed.
      if (error.code !== "ETAG_MISMATCH") throw error;
    });
}

function sharedGuards(store: ResourceStore, shared: SharedStore): SharedAccessRules {
  return {
    wasRead: () => shared.wasRead,
    hasCopy: () => store.history.lastRevision > 0 || store.state.isWritable,
    count: () => ({ store: shared.identity, count: store.history.securityChanges }),
    async recount() {
      if (!store.state.isWritable) return;
      await Promise.all(store.history.uncounted().map((one) => rewrite(store, one)));
    },
  };
}

export function authorityStore(resources: Resources): AuthorityStore {
  const { store } = resources;
  return {
    shared: store.shared && sharedGuards(store, store.shared),
    read() {
      const { spec: json = "", etag = MISSING_RESOURCE_ETAG } =
        store.history.get(AUTHORITY_KEY) ?? {};
      return { json, etag };
    },
    write(spec, etag) {
      const request = { etag, requestId: "", changedBy: "weir", isValidateOnly: false };
      return resources.update(AUTHORITY, NAME, () => spec, request);
    },
    watch: (listener) => store.watch((key) => key === AUTHORITY_KEY && listener()),
    watchUntrusted: (listener) =>
      store.shared?.watchUntrusted((read) => listener(read.get(AUTHORITY_KEY)?.spec ?? "")),
    async signResources() {
      if (store.shared === undefined) return;
      await Promise.all(
        store.history
          .list()
          .filter(({ key }) => key !== AUTHORITY_KEY)
          .map((one) => rewrite(store, one)),
      );
    },
  };
}
