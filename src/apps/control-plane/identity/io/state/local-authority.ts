import { joinTokenText } from "../../../../../identity/core/token-text.ts";
import { ensureBackupKey } from "../../../../../identity/member/backup-keys.ts";
import {
  prepareIdentityFolder,
  saveIdentity,
} from "../../../../../identity/member/identity-folder.ts";
import { generatePrivateKey, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { SecurityMode } from "../../../../../shared/core/trust.ts";
import { lockFolder } from "../../../../../shared/files/folder-lock.ts";
import {
  type Authority,
  activeRoot,
  LEAF_LIFE,
  type Replica,
  withNameRevoked,
  withNextVersion,
} from "../../core/authority.ts";
import { withBackupKey } from "../../core/backup-recipients.ts";
import { natsReplicas, withNatsMember } from "../../core/nats-members.ts";
import { withToken } from "../../core/tokens.ts";
import type { CertAndKey } from "../../signer.ts";
import { mintToken } from "../api/administration.ts";
import { natsPinOf, newNatsMemberName } from "../bus/nats-keys.ts";
import { IntermediateCa } from "../certificates/issuer.ts";
import { createAuthority } from "../certificates/roots.ts";
import {
  applyRotationStep,
  checkLeafLife,
  type RotationRequest,
  rotationNotes,
} from "../certificates/rotation-steps.ts";
import { signCertificate as sign } from "../certificates/x509-signer.ts";
import { type IssuedCertificates, issueCertificates } from "../enrolment/enrolment.ts";
import { holderIdOf, newTokenId } from "../enrolment/names.ts";
import type { UnlockedAuthority } from "./sealed-secrets.ts";
import {
  newReplicaKey,
  nextReplicaKey,
  type ReplicaFiles,
  readReplicaFiles,
  saveAuthority,
  secretsFor,
  signAuthorityState,
} from "./signed-authority.ts";

/** A version increment larger than the number of changes that other replicas can make while this replica is stopped. */
const OVERTAKE = 1_000_000;

export interface InitialiseCaOptions {
  readonly trustDomain: string;
  readonly mode: SecurityMode;
  readonly leafLifeMs: number | undefined;
  readonly own: CertAndKey | undefined;
  readonly replicaId?: string;
}

export interface NewClusterOptions {
  /** This replica's `host:port`. */
  readonly address: string;
  readonly cluster: string;
  /** Whether to revoke all other replicas. */
  readonly isAlone: boolean;
}

function notAlone(stateDir: string, others: readonly Replica[]): MeshError {
  const ids = others.map(({ replicaId }) => replicaId).join(", ");
  const message = `${stateDir} is in a cluster with ${ids}. To add a replica, run \`weir token create --role replica\`; to revoke the other replicas and continue with this replica's data, add --alone`;
  return new MeshError("INVALID_ARGUMENT", message);
}

/** CA operations that CLI commands run directly on a local replica's state directory. Methods throw MeshError. */
export class LocalAuthority {
  readonly #stateDir: string;

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
  }

  /** Returns `undefined` before `initialise`. */
  read(): UnlockedAuthority | undefined {
    const files = readReplicaFiles(this.#stateDir);
    const secrets = files && secretsFor(files.state.authority, files.key);
    return secrets && { authority: files.state.authority, secrets };
  }

  async initialise({
    leafLifeMs = LEAF_LIFE.defaultMs,
    ...params
  }: InitialiseCaOptions): Promise<Authority> {
    checkLeafLife(leafLifeMs);
    const replicaKey = await newReplicaKey(this.#stateDir);
    const nowMs = Date.now();
    const { authority, secrets } = await createAuthority({
      ...params,
      leafLifeMs,
      replicaKey,
      sign,
      nowMs,
    });
    await saveAuthority(this.#stateDir, signAuthorityState(authority, secrets));
    return authority;
  }

  /**
   * Issues an operator identity. It needs only access to the state directory, so locked-out operators can use it.
   * @param isNewCa whether no replica runs with this CA yet, so that the operator's backup key can be recorded here
   */
  async certifyOperator(
    name: string,
    folder: string,
    isNewCa = false,
  ): Promise<IssuedCertificates> {
    prepareIdentityFolder(folder);
    const key = generatePrivateKey();
    const publicKey = publicKeyOf(key);
    const holder = holderIdOf(newTokenId(), publicKey);
    const grant = { role: "operator", names: [name], holder, publicKey } as const;
    const issuedAtMs = Date.now();
    const certified = await issueCertificates(
      new IntermediateCa(sign),
      this.#open(),
      grant,
      issuedAtMs,
    );
    const { certificates, trust } = certified;
    const { generation } = trust;
    const replicas = natsReplicas(this.#open().authority).map(({ nats }) => nats.address);
    const joinedAt = replicas.length > 0 ? replicas : undefined;
    const saved = { key, certificates, trust, generation, issuedAtMs, replicas, joinedAt };
    await saveIdentity(folder, saved, true);
    const backupKey = await ensureBackupKey(folder, holder);
    if (isNewCa) {
      const { authority, secrets } = this.#open();
      const next = withBackupKey(authority, { name, holder, publicKey: backupKey });
      const state = signAuthorityState(withNextVersion(next, authority), secrets);
      await saveAuthority(this.#stateDir, state);
    }
    return certified;
  }

  /**
   * Makes this replica, which must be stopped, the sole member of a cluster that runs its own NATS.
   * @returns a join token for two more replicas
   */
  async foundCluster({ address, cluster, isAlone }: NewClusterOptions): Promise<string> {
    const unlock = lockFolder(this.#stateDir);
    try {
      const { authority: former, secrets } = this.#open();
      const { key } = readReplicaFiles(this.#stateDir) as ReplicaFiles;
      const [publicKey, nowMs] = [publicKeyOf(key), Date.now()];
      const others = former.replicas.filter((one) => one.publicKey !== publicKey);
      if (!isAlone && others.length > 0) throw notAlone(this.#stateDir, others);
      const rest = others.reduce((one, { holder }) => withNameRevoked(one, holder, nowMs), former);
      const own = former.replicas.find((one) => one.publicKey === publicKey)?.nats;
      // Reusing the name lets the NATS server find its data again.
      const isSame = !isAlone && own !== undefined && former.nats?.hasMoved === false;
      const natsMember = {
        name: isSame ? own.name : newNatsMemberName(),
        pin: natsPinOf(key),
        address,
      };
      const nats = { cluster, founder: natsMember.name, hasMoved: false, names: [] };
      const params = { role: "replica", names: [], isBearer: false, uses: 2, ttlMs: undefined };
      const { token, secret } = mintToken(params, { createdBy: "weir init", makers: [] }, nowMs);
      const isRecovery = former.nats !== undefined && !isSame;
      const recovery = isRecovery && {
        recoveredAtMs: Math.max(nowMs, (former.recoveredAtMs ?? 0) + 1),
      };
      const next = withToken(
        withNatsMember({ ...rest, ...recovery, nats }, publicKey, natsMember),
        token,
        nowMs,
      );
      const least = Math.max(nowMs, former.version + (isAlone ? OVERTAKE : 0));
      await saveAuthority(
        this.#stateDir,
        signAuthorityState(withNextVersion(next, former, least), secrets),
      );
      const { pin } = activeRoot(next);
      return joinTokenText({ id: token.id, secret, pin, addresses: [address] });
    } finally {
      unlock();
    }
  }

  /**
   * Rotates the root offline, when an expired root locks out clients. The replica must be stopped. It shares the change
   * with its peers at its next start.
   */
  async rotate(rotation: RotationRequest): Promise<string[]> {
    const former = this.#open();
    const unlock = lockFolder(this.#stateDir);
    try {
      const nowMs = Date.now();
      const nextKey = async () => publicKeyOf(await nextReplicaKey(this.#stateDir));
      const { authority, secrets } = await applyRotationStep(former, rotation, {
        sign,
        nowMs,
        nextKey,
      });
      const least = Math.max(nowMs, former.authority.version + OVERTAKE);
      await saveAuthority(
        this.#stateDir,
        signAuthorityState(withNextVersion(authority, former.authority, least), secrets),
      );
      return rotationNotes(rotation.step, authority, nowMs);
    } finally {
      unlock();
    }
  }

  #open(): UnlockedAuthority {
    const open = this.read();
    if (open !== undefined) return open;
    const message = `${this.#stateDir} holds no CA; name the --state-dir of a replica of an initialised cluster`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
}
