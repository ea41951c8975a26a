import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  type KeyObject,
} from "node:crypto";
import { newKey, publicKeyOf } from "../../../../io/identity/keys.ts";
import type { Authority } from "../core/authority.ts";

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

const TAG_BYTES = 16;

/** Each seal has a key of its own, so the nonce may be constant. */
const NONCE = Buffer.alloc(12);

/** ECIES: ECDH with a one-time key, HKDF, AES-256-GCM. @param publicKey of the replica that may open it */
export function seal(secrets: Secrets, publicKey: string): string {
  const once = newKey();
  const sender = publicKeyOf(once);
  const cipher = createCipheriv("aes-256-gcm", sharedKey(once, publicKey, sender), NONCE);
  const parts = [cipher.update(JSON.stringify(secrets)), cipher.final(), cipher.getAuthTag()];
  return `${sender}.${Buffer.concat(parts).toString("base64")}`;
}

/** @throws Error when it was sealed for another key */
export function unseal(sealed: string, key: string): Secrets {
  const [sender = "", text = ""] = sealed.split(".");
  const bytes = Buffer.from(text, "base64");
  const options = { authTagLength: TAG_BYTES };
  const decipher = createDecipheriv("aes-256-gcm", sharedKey(key, sender, sender), NONCE, options);
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  const plain = Buffer.concat([decipher.update(bytes.subarray(0, -TAG_BYTES)), decipher.final()]);
  return JSON.parse(plain.toString()) as Secrets;
}

function sharedKey(key: string, other: string, salt: string): Buffer {
  const secret = diffieHellman({ privateKey: createPrivateKey(key), publicKey: keyFrom(other) });
  return Buffer.from(hkdfSync("sha256", secret, salt, "weir sealed secrets", 32));
}

function keyFrom(publicKey: string): KeyObject {
  return createPublicKey({ key: Buffer.from(publicKey, "base64"), format: "der", type: "spki" });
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
