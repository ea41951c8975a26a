import { keyFrom, sealText, unsealText } from "../../../../../io/identity/sealed-text.ts";
import type { Authority } from "../../core/authority.ts";

/** What only replicas know. */
export interface Secrets {
  /** Of the active root, as PEM. */
  readonly rootKey: string;
  /** Of the former root, when that goes on certifying members for a while. */
  readonly formerKey?: string | undefined;
  /** For resources in JetStream, which outlive any root. */
  readonly storeKey: string;
  /** For messages on the bus, by the pin of the root that each came with. */
  readonly busKeys: Readonly<Record<string, string>>;
}

/** The state of the authority with its secrets. */
export interface OpenAuthority {
  readonly authority: Authority;
  readonly secrets: Secrets;
}

/** @param publicKey of the replica that may open it */
export function seal(secrets: Secrets, publicKey: string): string {
  return sealText(JSON.stringify(secrets), publicKey);
}

/** @throws Error when it was sealed for another key */
export function unseal(sealed: string, key: string): Secrets {
  return JSON.parse(unsealText(sealed, key)) as Secrets;
}

/** Whether a caller's text is exactly one public key of P-256. */
export function isPublicKey(text: string): boolean {
  try {
    const key = keyFrom(text);
    const again = key.export({ type: "spki", format: "der" }).toString("base64");
    return key.asymmetricKeyDetails?.namedCurve === "prime256v1" && again === text;
  } catch {
    return false;
  }
}
