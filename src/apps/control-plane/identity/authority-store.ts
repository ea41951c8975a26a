import { z } from "zod";
import type { MeshError } from "../../../core/model/mesh-error.ts";
import { serviceKey } from "../../../core/model/names.ts";
import { ETAG_OF_NONE, resourceKey } from "../../../core/resources/resource.ts";
import type { Revision } from "../resources/core/revision.ts";
import type { ResourceKind } from "../resources/kind.ts";
import type { Resources } from "../resources/resources.ts";
import { AUTHORITY_KIND } from "./core/authority.ts";
import type { AuthorityStore } from "./ports/authority-store.ts";

/** Its content is judged by its signature (`io/signed-authority.ts`). */
export const AUTHORITY: ResourceKind = {
  name: AUTHORITY_KIND,
  description: "The state of the cluster's certificate authority.",
  schema: z.object({ body: z.string(), signature: z.string() }),
  isForAgents: false,
  scope: "internal",
};

const NAME = serviceKey("default", "mesh");

/** The one resource of that kind. */
export const AUTHORITY_KEY = resourceKey(AUTHORITY_KIND, NAME);

export function authorityStore(resources: Resources): AuthorityStore {
  const { store } = resources;
  const rewrite = ({ key, spec, etag: expected, changedBy }: Revision) =>
    store
      .write({ key, spec, expected, changedBy, changeId: crypto.randomUUID() })
      .catch((error: MeshError) => {
        // The change that came between is signed.
        if (error.code !== "ETAG_MISMATCH") throw error;
      });
  return {
    read() {
      const { spec: json = "", etag = ETAG_OF_NONE } = store.history.get(AUTHORITY_KEY) ?? {};
      return { json, etag };
    },
    write(spec, etag) {
      const request = { etag, requestId: "", changedBy: "weir", isValidateOnly: false };
      return resources.update(AUTHORITY, NAME, () => spec, request);
    },
    watch: (listener) => store.watch((key) => key === AUTHORITY_KEY && listener()),
    async signResources() {
      if (store.shared === undefined) return;
      await Promise.all(
        store.history
          .list()
          .filter(({ key }) => key !== AUTHORITY_KEY)
          .map(rewrite),
      );
    },
  };
}
