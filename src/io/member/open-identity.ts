import { parseSpiffeId } from "../../core/identity/spiffe-id.ts";
import { isForAnotherIdentity } from "../../core/identity/token-text.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import { type Enrolling, joined } from "./enrol.ts";
import { followTrust } from "./follow-trust.ts";
import {
  namesOf,
  prepareFolder,
  readIdentity,
  type SavedIdentity,
  saveIdentity,
} from "./identity-folder.ts";
import { credentialOf, type JoinCredential, type JoinSettings } from "./join-credential.ts";
import { KeptIdentity } from "./kept-identity.ts";

/** A token is used unless the folder holds what it was traded for, so a restart needs no new one. */
export interface IdentitySource extends Enrolling, JoinSettings {
  readonly folder: string;
}

/** The identity in a folder, after a join if that is needed. @throws MeshError */
export async function loadIdentity(source: IdentitySource): Promise<KeptIdentity> {
  const { folder } = source;
  const token = credentialOf(source);
  const saved = readIdentity(folder);
  const keep = (one: SavedIdentity) => new KeptIdentity(one, { ...source, token });
  if (saved !== undefined && (token === undefined || stemsFrom(saved, token))) return keep(saved);
  if (token === undefined) {
    const message = `${folder} holds no identity; get one with a token of \`weir token create\`: weir join TOKEN --identity ${folder}`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  prepareFolder(folder);
  let next: SavedIdentity;
  try {
    next = await joined(token, saved ? { ...source, patienceMs: 0 } : source, saved);
  } catch (error) {
    if (saved === undefined || !(error instanceof MeshError) || isForAnotherIdentity(error))
      throw error;
    const { id } = namesOf(saved);
    source.log.warn({ id }, `keeps its identity, as its token does not work: ${error.message}`);
    const kept = keep(saved);
    if (error.code !== "UNAUTHENTICATED") kept.refused();
    return kept;
  }
  await saveIdentity(folder, next);
  return keep(next);
}

/** For `weir join`, whose user has agreed to lose what the folder holds. @throws MeshError */
export async function joinInto(source: IdentitySource): Promise<KeptIdentity> {
  const { folder, addresses: joinedAt } = source;
  const token = credentialOf(source);
  const saved = readIdentity(folder);
  if (token === undefined || (saved !== undefined && stemsFrom(saved, token)))
    return loadIdentity(source);
  prepareFolder(folder);
  const next = { ...(await joined(token, source)), joinedAt };
  await saveIdentity(folder, next, true);
  return new KeptIdentity(next, source);
}

function stemsFrom(saved: SavedIdentity, token: JoinCredential): boolean {
  return token.hasMade(namesOf(saved).holder);
}

/** Where the identity in a folder last knew replicas to be. @throws MeshError */
export function savedReplicas(folder: string): readonly string[] {
  return readIdentity(folder)?.replicas ?? [];
}

export interface OpenIdentity {
  readonly identity: KeptIdentity;
  stop(): Promise<void>;
}

/** For a program that keeps running. Once it has joined, it starts without a control plane. @throws MeshError */
export async function openIdentity(source: IdentitySource): Promise<OpenIdentity> {
  const { folder } = source;
  const token = credentialOf(source);
  const saved = token && readIdentity(folder);
  const isOwn = token?.isAccount === true && saved !== undefined && stemsFrom(saved, token);
  const name = saved === undefined || isOwn ? undefined : namesOf(saved).id;
  // WEIR_IDENTITY of an operator's shell also reaches the programs that are started there.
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
