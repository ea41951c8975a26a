import { X509Certificate } from "node:crypto";
import { parseSpiffeId } from "../../core/identity/spiffe-id.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import { identityIn } from "../identity/peer-identity.ts";
import { type Enrolling, joined } from "./enrol.ts";
import { followTrust } from "./follow-trust.ts";
import {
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
  let saved = readIdentity(folder);
  if (token !== undefined && (saved === undefined || !stemsFrom(saved, token))) {
    prepareFolder(folder);
    saved = await joined(token, source);
    await saveIdentity(folder, saved);
  }
  if (saved !== undefined) return new KeptIdentity(saved, { ...source, token });
  const message = `${folder} holds no identity; get one with a token of \`weir token create\`: weir join TOKEN --identity ${folder}`;
  throw new MeshError("INVALID_ARGUMENT", message);
}

function stemsFrom({ certificates: [first = ""] }: SavedIdentity, token: JoinCredential): boolean {
  return token.hasMade(identityIn(new X509Certificate(first))?.holder ?? "");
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
  const [first] = saved === undefined || isOwn ? [] : saved.certificates;
  const name = first && identityIn(new X509Certificate(first))?.id;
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
