import { existsSync } from "node:fs";
import { join } from "node:path";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { hasIdentity, prepareFolder } from "../../../../io/member/identity-folder.ts";
import { joinInto } from "../../../../io/member/open-identity.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import { acceptedBy } from "../../../control-plane/identity/core/accepted.ts";
import {
  isInitialised,
  readAuthority,
} from "../../../control-plane/identity/io/signed-authority.ts";
import type { LocalIdentity } from "../ports/local-identity.ts";

/** Loaded on demand, because it signs. */
async function authorityIn(stateDir: string) {
  const { LocalAuthority } = await import("../../../control-plane/identity/io/local-authority.ts");
  return new LocalAuthority(stateDir);
}

export function localIdentity(clock: Clock, log: Log): LocalIdentity {
  return {
    isInitialised,
    hasIdentity,
    async init(stateDir, wish, { name, folder }) {
      prepareFolder(folder);
      const local = await authorityIn(stateDir);
      const isNew = local.read() === undefined;
      // Strict would ignore the resources and the messages of the replicas that run.
      if (isNew && wish.mode === "strict" && existsSync(join(stateDir, "policies-last-good"))) {
        const message = `${stateDir} is that of a cluster that has run; add --permissive, and turn strict when all have joined (docs/security.md)`;
        throw new MeshError("INVALID_ARGUMENT", message);
      }
      if (isNew) await local.initialise(wish);
      const { ids, holder, trust } = await local.certifyOperator(name, folder);
      const { trustDomain, mode, pin } = trust;
      return { isNew, trustDomain, mode, pin, holder, operator: ids[0] ?? "" };
    },
    rotate: async (stateDir, rotation) => (await authorityIn(stateDir)).rotate(rotation),
    accepted: async (stateDir) => acceptedBy(readAuthority(stateDir), clock.wallMs()),
    async join(credential, folder, addresses) {
      const identity = await joinInto({ ...credential, folder, addresses, clock, log });
      return identity.svids().map(({ id }) => id);
    },
  };
}
