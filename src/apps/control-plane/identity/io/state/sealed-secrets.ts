import {
  parseSpkiPublicKey,
  sealText,
  unsealText,
} from "../../../../../identity/tls/sealed-text.ts";
import type { Authority } from "../../core/authority.ts";

/** The CA secrets, which only replicas know. */
export interface CaSecrets {
  /** The private key of the active root, as PEM. */
  readonly rootKey: string;
  /** The private key of the previous root, if that root still issues members' certificates. */
  readonly formerKey?: string | undefined;
  /** The MAC key for resources in JetStream. It does not rotate, because resources outlive roots. */
  readonly storeKey: string;
  /** The MAC keys for bus messages, by the pin of the root that each key was created with. */
  readonly busKeys: Readonly<Record<string, string>>;
}

/** The CA state with its decrypted secrets. */
export interface UnlockedAuthority {
  readonly authority: Authority;
  readonly secrets: CaSecrets;
}

/** @param publicKey the key of the replica that may decrypt the secrets */
export function encryptSecrets(secrets: CaSecrets, publicKey: string): string {
  return sealText(JSON.stringify(secrets), publicKey);
}

/** @throws Error if the secrets were encrypted for another key */
export function decryptSecrets(sealed: string, key: string): CaSecrets {
  return JSON.parse(unsealText(sealed, key)) as CaSecrets;
}

/** Whether the text is exactly one canonically encoded P-256 public key. */
export function isPublicKey(text: string): boolean {
  try {
    const key = parseSpkiPublicKey(text);
    const again = key.export({ type: "spki", format: "der" }).toString("base64");
    return key.asymmetricKeyDetails?.namedCurve === "prime256v1" && again === text;
  } catch {
    return false;
  }
}
