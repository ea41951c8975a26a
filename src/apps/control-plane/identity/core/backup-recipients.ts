import type { Authority, Holder } from "./authority.ts";
import { holdersOf, UNKNOWN_JOIN_FIELDS, withHolder } from "./holders.ts";

/** The limit on one holder's backup keys. A holder has several if its folder was copied before it had a key. */
const MAX_KEYS = 4;

/** An operator for whom backups are encrypted. */
export interface BackupRecipient {
  readonly name: string;
  readonly holder: string;
  readonly publicKey: string;
}

/** Returns one entry for each backup key of an operator who is not revoked. */
export function backupRecipientsOf(authority: Authority): BackupRecipient[] {
  return holdersOf(authority).flatMap(({ role, names: [name = ""], holder, backupKeys = [] }) =>
    role === "operator" ? backupKeys.map((publicKey) => ({ name, holder, publicKey })) : [],
  );
}

/** @returns `authority` itself if the key is already recorded */
export function withBackupKey(
  authority: Authority,
  { name, holder, publicKey }: BackupRecipient,
): Authority {
  const listed = withHolder(authority, {
    ...UNKNOWN_JOIN_FIELDS,
    holder,
    role: "operator",
    names: [name],
  });
  const lacksKey = (one: Holder): boolean =>
    one.holder === holder && !one.backupKeys?.includes(publicKey);
  if (!listed.holders?.some(lacksKey)) return authority;
  const holders = listed.holders.map((one) =>
    lacksKey(one)
      ? { ...one, backupKeys: [...(one.backupKeys ?? []), publicKey].slice(-MAX_KEYS) }
      : one,
  );
  return { ...listed, holders };
}
