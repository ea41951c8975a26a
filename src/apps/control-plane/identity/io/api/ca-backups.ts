import { isServiceAccountHolder } from "../../../../../identity/core/token-text.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { parseSpiffeId } from "../../../../../shared/core/spiffe-id.ts";
import { invalidArgument } from "../../../../../shared/core/violations.ts";
import { hasMeshCertificate, type Principal } from "../../../../../shared/listener/authorizer.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import {
  type BackupRecipient,
  backupRecipientsOf,
  withBackupKey,
} from "../../core/backup-recipients.ts";
import { encodeAuthorityBackup } from "../state/authority-backup.ts";
import { isPublicKey } from "../state/sealed-secrets.ts";
import type { SharedAuthority } from "../state/shared-authority.ts";

/** Encrypts the CA in backups for the operators. The caller must have checked the right `identity` before it passes a key. */
export class CaBackups {
  readonly #shared: SharedAuthority;
  readonly #log: Log;

  constructor(shared: SharedAuthority, log: Log) {
    this.#shared = shared;
    this.#log = log;
  }

  /** Makes an operator a recipient of all later backups. @throws MeshError */
  addKey(operator: Principal, publicKey: string): Promise<void> {
    return this.#record(recipientOf(operator, publicKey));
  }

  /** Returns the file `authority` for a backup. @param publicKey the caller's backup key, or `""` @throws MeshError */
  async copy(caller: Principal, publicKey: string): Promise<Uint8Array> {
    const own = publicKey === "" ? undefined : recipientOf(caller, publicKey);
    // A backup must work without a quorum, so the caller is a recipient even if that cannot be recorded.
    if (own !== undefined)
      await this.#record(own).catch((error: unknown) => {
        if (!(error instanceof MeshError)) throw error;
        this.#log.warn({ holder: own.holder }, `cannot record a backup key: ${error.message}`);
      });
    const { current, key, signed: state } = this.#shared;
    const { authority } = current;
    const recipients = backupRecipientsOf(own ? withBackupKey(authority, own) : authority);
    // Without recipients, the resources are still worth saving. `weir backup` reports the missing key as a failure.
    return encodeAuthorityBackup({ key, state }, recipients);
  }

  async #record(recipient: BackupRecipient): Promise<void> {
    const { authority } = this.#shared.current;
    if (withBackupKey(authority, recipient) === authority) return;
    await this.#shared.update((open) => ({
      ...open,
      authority: withBackupKey(open.authority, recipient),
    }));
  }
}

/** @throws MeshError INVALID_ARGUMENT */
function recipientOf(operator: Principal, publicKey: string): BackupRecipient {
  const { holder = "" } = operator;
  const wrong = (description: string): MeshError =>
    invalidArgument([{ field: "backup_key", description }]);
  if (!isPublicKey(publicKey)) throw wrong("must be a P-256 public key, as base64-encoded SPKI");
  if (!hasMeshCertificate(operator) || isServiceAccountHolder(holder))
    throw wrong("needs a lasting identity, which a bearer token or a service account is not");
  return { name: parseSpiffeId(operator.name)?.name ?? "", holder, publicKey };
}
