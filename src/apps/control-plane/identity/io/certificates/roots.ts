import { createPrivateKey, randomBytes, type X509Certificate } from "node:crypto";
import {
  certificatesIn,
  generatePrivateKey,
  publicKeyOf,
  signText,
} from "../../../../../identity/tls/keys.ts";
import {
  rootFingerprint,
  SUCCESSION_SIGNATURE_PURPOSE,
} from "../../../../../identity/tls/root-succession.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { spiffeId } from "../../../../../shared/core/spiffe-id.ts";
import { CONTROL_PLANE_NAME, type SecurityMode } from "../../../../../shared/core/trust.ts";
import { activeRoot, type CaRoot, DAY_MS } from "../../core/authority.ts";
import {
  withNewActiveRoot,
  withNewGeneration,
  withRootSwitchDelayed,
} from "../../core/rotation.ts";
import type { CertAndKey, Signer } from "../../signer.ts";
import { holderIdOf, newTokenId } from "../enrolment/names.ts";
import { encryptSecrets, type UnlockedAuthority } from "../state/sealed-secrets.ts";
import { whyHandshakeFails } from "./handshake-trial.ts";
import { IntermediateCa } from "./issuer.ts";
import { admitRoots } from "./root-conflicts.ts";

const ROOT_LIFE_MS = 3_650 * DAY_MS;

/** Roots are backdated, because a root issued with a clock that is ahead would lock out all members. */
const ROOT_BACKDATE_MS = 366 * 86_400_000;

/**
 * Limits for a user-supplied CA chain in PEM, enough for four RSA 4096 tiers. Six such chains must fit in one resource,
 * and peers reject chains with more certificates.
 */
const MAX_OWN_CA = { characters: 12_000, certificates: 5 };

export interface NewRootOptions {
  /** A user-supplied CA with its chain. By default, Weir generates a root. */
  readonly own?: CertAndKey | undefined;
  readonly sign: Signer;
  readonly nowMs: number;
}

export interface NewAuthorityOptions extends NewRootOptions {
  readonly trustDomain: string;
  readonly mode: SecurityMode;
  readonly leafLifeMs: number;
  readonly replicaKey: string;
  /** By default, the replica adds its id once it runs. */
  readonly replicaId?: string;
}

/** @throws MeshError INVALID_ARGUMENT for an unusable CA */
export async function createAuthority(params: NewAuthorityOptions): Promise<UnlockedAuthority> {
  const { trustDomain, mode, leafLifeMs, replicaId = "" } = params;
  const { root, key } = await newRoot(trustDomain, params);
  const secrets = { rootKey: key, storeKey: newMacKey(), busKeys: { [root.pin]: newMacKey() } };
  const publicKey = publicKeyOf(params.replicaKey);
  const holder = holderIdOf(newTokenId(), publicKey);
  const authority = {
    id: crypto.randomUUID(),
    trustDomain,
    mode,
    leafLifeMs,
    longLeavesUntilMs: 0,
    passedMs: params.nowMs,
    version: 1,
    trustVersion: 1,
    generation: 1,
    roots: [root],
    tokens: [],
    revoked: [],
    replicas: [{ replicaId, holder, publicKey, sealed: encryptSecrets(secrets, publicKey) }],
  };
  if (params.own !== undefined) await checkWorks({ authority, secrets }, params);
  return { authority, secrets };
}

/** Rotates to a new root, whose key only the current replicas can decrypt. @throws MeshError INVALID_ARGUMENT */
export async function rotateAuthorityRoot(
  { authority, secrets: former }: UnlockedAuthority,
  params: NewRootOptions & {
    readonly isCompromised: boolean;
    /** The new public key for the replica of a single-replica cluster. */
    readonly replicaKey?: string | undefined;
  },
): Promise<UnlockedAuthority> {
  const { sign, nowMs, isCompromised } = params;
  const old = activeRoot(authority);
  const { root, key } = await newRoot(authority.trustDomain, params, authority.passedMs);
  if (authority.roots.some(({ pin }) => pin === root.pin))
    throw unusable("the cluster has already used it as its root; provide a new CA");
  const by = { cert: old.cert, key: former.rootKey };
  const needsCross = !isCompromised && root.anchor !== old.anchor;
  const cross = needsCross ? (await sign({ type: "cross", by, of: root.cert })) + old.chain : "";
  const succession = signText(former.rootKey, SUCCESSION_SIGNATURE_PURPOSE, root.pin);
  const next = withNewActiveRoot(authority, { ...root, cross, succession }, nowMs, isCompromised);
  for (const region of next.regions ?? []) {
    const { conflict } = admitRoots(next, region);
    if (conflict !== undefined)
      throw unusable(`it conflicts with the region ${region.name}: ${conflict}`);
  }
  const busKeys = { [old.pin]: former.busKeys[old.pin] ?? "", [root.pin]: newMacKey() };
  const open = {
    authority: next,
    secrets: { ...former, rootKey: key, formerKey: undefined, busKeys },
  };
  if (root.isOwn) await checkWorks(open, params);
  // A generated root has no name constraints, so it can always cross-sign its successor.
  const isVouchedFor =
    isCompromised || !old.isOwn || (await whyNotTrusted(open, old.anchor, params)) === "";
  const announced = isVouchedFor ? next : withRootSwitchDelayed(next, nowMs);
  const secrets =
    announced === next ? open.secrets : { ...open.secrets, formerKey: former.rootKey };
  const replicas = next.replicas.map((one) => {
    const { replicaKey: publicKey = one.publicKey } = params;
    const holder = publicKey === one.publicKey ? one.holder : holderIdOf(newTokenId(), publicKey);
    return { ...one, holder, publicKey, sealed: encryptSecrets(secrets, publicKey) };
  });
  return { authority: withNewGeneration({ ...announced, replicas }, nowMs), secrets };
}

/** @throws MeshError INVALID_ARGUMENT unless a replica and a member can connect under the active root */
async function checkWorks(open: UnlockedAuthority, params: NewRootOptions): Promise<void> {
  const why = await whyNotTrusted(open, activeRoot(open.authority).anchor, params);
  if (why === "") return;
  const needs = `name constraints must permit DNS:weir and URI:${open.authority.trustDomain}, and extended key usages serverAuth and clientAuth`;
  throw unusable(`TLS would reject the certificates that it issues (${why}); its ${needs}`);
}

/** Returns why a peer that trusts only `roots` would reject newly issued certificates, or `""` if it would not. */
async function whyNotTrusted(
  open: UnlockedAuthority,
  roots: string,
  { sign, nowMs }: NewRootOptions,
): Promise<string> {
  const [issuer, key] = [new IntermediateCa(sign), generatePrivateKey()];
  const publicKey = publicKeyOf(key);
  const issue = async (role: "replica" | "operator", hosts: string[]) => {
    const id = spiffeId({ trustDomain: open.authority.trustDomain, role, name: "trial" });
    const leaf = {
      id,
      holder: holderIdOf(newTokenId(), publicKey),
      services: [],
      hosts,
      publicKey,
    };
    return { key, cert: await issuer.issue(open, leaf, nowMs) };
  };
  const replica = await issue("replica", [CONTROL_PLANE_NAME]);
  const member = await issue("operator", []);
  return (
    (await whyHandshakeFails(replica, member, roots)) || whyHandshakeFails(member, replica, roots)
  );
}

function newMacKey(): string {
  return randomBytes(32).toString("base64");
}

/** @param passedMs a lower bound on the current time, so that a clock that is ahead cannot postdate the root */
async function newRoot(
  trustDomain: string,
  { own, sign, nowMs }: NewRootOptions,
  passedMs = nowMs,
): Promise<{ root: CaRoot; key: string }> {
  const key = own === undefined ? generatePrivateKey() : keyOfOwn(own);
  const pem =
    own?.cert ??
    (await sign({
      type: "root",
      trustDomain,
      by: { cert: "", key },
      publicKey: publicKeyOf(key),
      commonName: `root ${newTokenId()}`,
      notBeforeMs: Math.min(nowMs, passedMs) - ROOT_BACKDATE_MS,
      notAfterMs: nowMs + ROOT_LIFE_MS,
    }));
  const path = checkedPath(pem, key, nowMs);
  if (own !== undefined) {
    await sign({ type: "check", by: { cert: path.join(""), key } }).catch((error: Error) => {
      throw unusable(error.message);
    });
  }
  const [cert = "", anchor = cert] = [path[0], path.at(-1)].map(String);
  const expiresAtMs = Math.min(...path.map(({ validTo }) => Date.parse(validTo)));
  const links = { cert, anchor, chain: path.slice(0, -1).join(""), cross: "", succession: "" };
  const state = { state: "active", untilMs: 0, isOwn: own !== undefined, expiresAtMs } as const;
  return { key, root: { ...links, ...state, pin: rootFingerprint(links) } };
}

function keyOfOwn({ key }: CertAndKey): string {
  try {
    return String(createPrivateKey(key).export({ type: "pkcs8", format: "pem" }));
  } catch {
    throw unusable("its key is not a private key in PEM without a passphrase");
  }
}

/** Parses and validates a certificate chain that leads from the CA to a self-signed root. */
function checkedPath(pem: string, key: string, nowMs: number): X509Certificate[] {
  const path = readPath(pem);
  if (path[0]?.checkPrivateKey(createPrivateKey(key)) !== true)
    throw unusable("the key does not match the first certificate");
  for (const [i, one] of path.entries()) {
    const name = one.subject?.replaceAll("\n", ", ");
    const above = path[i + 1] ?? one;
    if (!one.ca)
      throw unusable(
        `${name} is not a CA certificate; it needs CA:TRUE and the key usage keyCertSign`,
      );
    if (Date.parse(one.validTo) <= nowMs) throw unusable(`${name} expired on ${one.validTo}`);
    if (Date.parse(one.validFrom) > nowMs)
      throw unusable(`${name} is not valid before ${one.validFrom}`);
    if (!one.verify(above.publicKey))
      throw unusable(`the issuer of ${name} must follow it in the file, and so on up to the root`);
  }
  return path;
}

function readPath(pem: string): X509Certificate[] {
  let path: X509Certificate[];
  try {
    path = certificatesIn(pem);
  } catch {
    throw unusable("one of its certificates is damaged");
  }
  if (path.length === 0) throw unusable("its file holds no certificate in PEM");
  const { characters, certificates } = MAX_OWN_CA;
  if (path.join("").length > characters || path.length > certificates)
    throw unusable(
      `its chain is longer than ${certificates} certificates or ${characters} characters`,
    );
  return path;
}

function unusable(why: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", `that CA cannot be used: ${why}`);
}
