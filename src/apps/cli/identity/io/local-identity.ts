import { X509Certificate } from "node:crypto";
import { existsSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import { isServiceAccountHolder } from "../../../../identity/core/token-text.ts";
import { ensureBackupKey, readBackupKeys } from "../../../../identity/member/backup-keys.ts";
import {
  hasIdentity,
  idAndHolderOf,
  prepareIdentityFolder,
  readIdentity,
  saveIdentity,
} from "../../../../identity/member/identity-folder.ts";
import { joinReplacingIdentity } from "../../../../identity/member/open-identity.ts";
import { identityInCertificate } from "../../../../identity/tls/peer-identity.ts";
import { joinHostPort, parseHostPort, withoutBrackets } from "../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { parseSpiffeId } from "../../../../shared/core/spiffe-id.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { findNatsProgram } from "../../../../shared/nats/nats-program.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { describeAcceptedCallers } from "../../../control-plane/identity/core/accepted.ts";
import { trustOf } from "../../../control-plane/identity/core/authority.ts";
import { advertiseProblem } from "../../../control-plane/identity/core/nats-members.ts";
import {
  isInitialised,
  readAuthority,
  readOwnNatsMember,
} from "../../../control-plane/identity/io/state/signed-authority.ts";
import { defaultAdvertiseHost } from "../../main-address.ts";
import type { LocalIdentityStore, NewClusterOptions } from "../local-identity.ts";
import { identityFolderOf } from "./joined-servers.ts";

const GRPC_PORT = 7400;

async function authorityIn(stateDir: string) {
  const { LocalAuthority } = await import(
    "../../../control-plane/identity/io/state/local-authority.ts"
  );
  return new LocalAuthority(stateDir);
}

/** Validates the cluster options before anything is written. @throws MeshError INVALID_ARGUMENT */
function plannedCluster(stateDir: string, { advertise, name, isAlone }: NewClusterOptions) {
  const former = readOwnNatsMember(stateDir);
  const given = advertise ?? (former?.address || defaultAdvertiseHost());
  const address = parseHostPort(given) ? given : joinHostPort(withoutBrackets(given), GRPC_PORT);
  const isWhole =
    parseHostPort(given) !== undefined || !given.includes(":") || isIPv6(withoutBrackets(given));
  const why = advertiseProblem(isWhole ? address : given);
  if (why !== "") throw new MeshError("INVALID_ARGUMENT", `--advertise: ${why}`);
  if (name !== undefined && name !== (former?.cluster ?? name) && !isAlone) {
    const message = `${stateDir} belongs to the cluster ${former?.cluster}; to rename the cluster, add --alone`;
    throw new MeshError("INVALID_ARGUMENT", message);
  }
  return { address, cluster: name ?? former?.cluster ?? "weir", isAlone };
}

function describe(stateDir: string): ReturnType<LocalIdentityStore["describe"]> {
  const { trustDomain, mode, pin } = trustOf(readAuthority(stateDir));
  return { trustDomain, mode, pin };
}

export function createIdentityStore(clock: Clock, log: Log): LocalIdentityStore {
  return {
    isInitialised,
    ownNatsMemberIn: readOwnNatsMember,
    hasIdentity,
    async backupKeyOf(access) {
      const folder = identityFolderOf(access);
      const saved = folder === undefined ? undefined : readIdentity(folder);
      if (folder === undefined || saved === undefined) return "";
      const { id, holder } = idAndHolderOf(saved);
      const isLasting = parseSpiffeId(id)?.role === "operator" && !isServiceAccountHolder(holder);
      return isLasting ? ensureBackupKey(folder, holder) : "";
    },
    backupKeysOf(access) {
      const folder = identityFolderOf(access);
      return folder === undefined || !existsSync(folder) ? [] : readBackupKeys(folder);
    },
    joinedWith(folder, tokenId) {
      const all = (readIdentity(folder)?.certificates ?? []).map((pem) =>
        identityInCertificate(new X509Certificate(pem)),
      );
      return all[0]?.holder.startsWith(`${tokenId}.`)
        ? all.flatMap((one) => one?.id ?? [])
        : undefined;
    },
    describe,
    async checkNats(stateDir, program, searchPath) {
      const { hasRunInCluster } = await import(
        "../../../control-plane/own-nats/io/cluster-history.ts"
      );
      await findNatsProgram(program, searchPath, !hasRunInCluster(stateDir));
    },
    async init(stateDir, params, operator, newClusterOptions) {
      const planned = newClusterOptions && plannedCluster(stateDir, newClusterOptions);
      if (operator !== undefined) prepareIdentityFolder(operator.folder);
      const local = await authorityIn(stateDir);
      const isNew = local.read() === undefined;
      // This cluster has run without a CA. Strict mode would ignore its unsigned resources and messages.
      if (isNew && params.mode === "strict" && existsSync(join(stateDir, "policies-last-good"))) {
        const message = `${stateDir} belongs to a cluster that has run without a CA; add --permissive, and run \`weir security strict\` when all replicas and agents have joined (docs/tasks/security.md)`;
        throw new MeshError("INVALID_ARGUMENT", message);
      }
      if (isNew) await local.initialise(params);
      const cluster = planned && {
        name: planned.cluster,
        address: planned.address,
        token: await local.foundCluster(planned),
      };
      const made = operator && (await local.certifyOperator(operator.name, operator.folder, isNew));
      const names = { holder: made?.holder ?? "", operator: made?.ids[0] ?? "" };
      return { isNew, ...describe(stateDir), ...names, ...(cluster && { cluster }) };
    },
    async followReplica(stateDir, folder, address) {
      const saved = readIdentity(folder);
      const { roots } = readAuthority(stateDir);
      if (saved === undefined || !roots.some(({ pin }) => pin === saved.trust.pin)) return false;
      const replicas = [address];
      await saveIdentity(folder, { ...saved, replicas, joinedAt: saved.joinedAt && replicas });
      return true;
    },
    rotate: async (stateDir, rotation) => (await authorityIn(stateDir)).rotate(rotation),
    accepted: async (stateDir) => describeAcceptedCallers(readAuthority(stateDir), clock.wallMs()),
    regionsIn: (stateDir) => (readAuthority(stateDir).regions ?? []).map(({ name }) => name),
    async join(credential, folder, addresses) {
      const identity = await joinReplacingIdentity({
        ...credential,
        folder,
        addresses,
        clock,
        log,
      });
      return identity.svids().map(({ id }) => id);
    },
  };
}
