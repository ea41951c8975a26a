import { MeshError } from "../../shared/core/mesh-error.ts";
import { parseSpiffeId } from "../../shared/core/spiffe-id.ts";
import { isIdentityMismatchError } from "../core/token-text.ts";
import { type EnrolmentOptions, joinWithNewKey } from "./enrol.ts";
import { followTrust } from "./follow-trust.ts";
import {
  idAndHolderOf,
  prepareIdentityFolder,
  readIdentity,
  type SavedIdentity,
  saveIdentity,
} from "./identity-folder.ts";
import { type JoinCredential, type JoinSettings, joinCredentialOf } from "./join-credential.ts";
import { ManagedIdentity } from "./managed-identity.ts";

/** An identity's folder and join settings. A join token is not used again if the saved identity came from it. */
export interface IdentitySource extends EnrolmentOptions, JoinSettings {
  readonly folder: string;
}

/** Loads the identity in a folder, joining first if necessary. @throws MeshError */
export async function loadIdentity(source: IdentitySource): Promise<ManagedIdentity> {
  const { folder } = source;
  const token = joinCredentialOf(source);
  const saved = readIdentity(folder);
  const keep = (one: SavedIdentity) => new ManagedIdentity(one, { ...source, token });
  if (saved !== undefined && (token === undefined || stemsFrom(saved, token))) return keep(saved);
  if (token === undefined) {
    const message = `${folder} holds no identity; get one with a token of \`weir token create\`: WEIR_JOIN=TOKEN weir join --identity ${folder}`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  prepareIdentityFolder(folder);
  let next: SavedIdentity;
  try {
    const present = source.mayChangeServices ? undefined : saved;
    next = await joinWithNewKey(token, saved ? { ...source, patienceMs: 0 } : source, present);
  } catch (error) {
    if (saved === undefined || !(error instanceof MeshError) || isIdentityMismatchError(error))
      throw error;
    const { id } = idAndHolderOf(saved);
    source.log.warn({ id }, `keeps its identity, as its token does not work: ${error.message}`);
    const kept = keep(saved);
    if (error.code !== "UNAUTHENTICATED") kept.markRefusedByReplica();
    return kept;
  }
  await saveIdentity(folder, next, source.mayChangeServices);
  return keep(next);
}

/** Joins for `weir join`, overwriting any other identity in the folder. @throws MeshError */
export async function joinReplacingIdentity(source: IdentitySource): Promise<ManagedIdentity> {
  const { folder, addresses: joinedAt } = source;
  const token = joinCredentialOf(source);
  const saved = readIdentity(folder);
  if (token === undefined || (saved !== undefined && stemsFrom(saved, token)))
    return loadIdentity(source);
  prepareIdentityFolder(folder);
  const next = { ...(await joinWithNewKey(token, source)), joinedAt };
  await saveIdentity(folder, next, true);
  return new ManagedIdentity(next, source);
}

function stemsFrom(saved: SavedIdentity, token: JoinCredential): boolean {
  return token.hasMade(idAndHolderOf(saved).holder);
}

/** @throws MeshError */
export function savedReplicas(folder: string): readonly string[] {
  return readIdentity(folder)?.replicas ?? [];
}

export interface IdentityHandle {
  readonly identity: ManagedIdentity;
  stop(): Promise<void>;
}

/** Loads an identity and keeps it renewed. Needs a control plane only for the first join. @throws MeshError */
export async function openIdentity(source: IdentitySource): Promise<IdentityHandle> {
  const { folder } = source;
  const token = joinCredentialOf(source);
  const saved = token && readIdentity(folder);
  const isOwn = token?.isAccount === true && saved !== undefined && stemsFrom(saved, token);
  const name = saved === undefined || isOwn ? undefined : idAndHolderOf(saved).id;
  // Never replace an operator's identity. Programs started from the operator's shell inherit WEIR_IDENTITY.
  if (name !== undefined && parseSpiffeId(name)?.role !== "service") {
    const message = `${folder} holds ${name}, which a join would replace; choose another folder with --identity or WEIR_IDENTITY`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  const identity = await loadIdentity(source);
  const stopRenewing = identity.keepFresh();
  const stopFollowing = followTrust(identity, source.clock);
  return {
    identity,
    stop() {
      stopFollowing();
      return stopRenewing();
    },
  };
}
