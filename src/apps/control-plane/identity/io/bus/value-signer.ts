import { createHmac } from "node:crypto";
import { sha256Base64Url } from "../../../../../identity/tls/keys.ts";
import { splitResourceKey } from "../../../../../shared/core/resource.ts";
import type { NewRevision } from "../../../resources/core/revision.ts";
import type { ValueSigner } from "../../../resources/resource-store.ts";
import { AUTHORITY_KIND } from "../../core/authority.ts";
import type { UnlockedAuthority } from "../state/sealed-secrets.ts";

/**
 * Signs stored resources, so that in strict mode a NATS client cannot forge a resource, or delete or roll back access
 * rules.
 */
export function createValueSigner(current: () => UnlockedAuthority): ValueSigner {
  const sign = ({ key, spec, changedBy, changeId }: NewRevision): string =>
    createHmac("sha256", current().secrets.storeKey)
      .update(JSON.stringify([key, spec, changedBy, changeId]))
      .digest("base64url");
  return {
    sign,
    accepts(revision, mac = "") {
      if (current().authority.mode !== "strict") return true;
      // Accept the CA state without a MAC: the root signs it, and a state from another `weir init` must be noticed.
      if (splitResourceKey(revision.key).kind === AUTHORITY_KIND) return true;
      return sha256Base64Url(mac) === sha256Base64Url(sign(revision));
    },
    guarding() {
      const { mode, guards } = current().authority;
      if (mode !== "strict") return undefined;
      return { leastCount: guards?.count ?? 0 };
    },
  };
}
