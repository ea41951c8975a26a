import {
  createCipheriv,
  createDecipheriv,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  type KeyObject,
} from "node:crypto";
import { generatePrivateKey, publicKeyOf } from "./keys.ts";

const TAG_BYTES = 16;

/** Each message is encrypted with a new key, so the nonce may be constant. */
const NONCE = Buffer.alloc(12);

/** Encrypts with ECIES: ECDH with a one-time key, HKDF, AES-256-GCM. @param publicKey the recipient's key */
export function sealText(text: string, publicKey: string): string {
  const once = generatePrivateKey();
  const sender = publicKeyOf(once);
  const cipher = createCipheriv("aes-256-gcm", sharedKey(once, publicKey, sender), NONCE);
  const parts = [cipher.update(text), cipher.final(), cipher.getAuthTag()];
  return `${sender}.${Buffer.concat(parts).toString("base64")}`;
}

/** @throws Error if the text was encrypted for another key */
export function unsealText(sealed: string, key: string): string {
  const [sender = "", text = ""] = sealed.split(".");
  const bytes = Buffer.from(text, "base64");
  const options = { authTagLength: TAG_BYTES };
  const decipher = createDecipheriv("aes-256-gcm", sharedKey(key, sender, sender), NONCE, options);
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES));
  const plain = Buffer.concat([decipher.update(bytes.subarray(0, -TAG_BYTES)), decipher.final()]);
  return plain.toString();
}

function sharedKey(key: string, other: string, salt: string): Buffer {
  const secret = diffieHellman({
    privateKey: createPrivateKey(key),
    publicKey: parseSpkiPublicKey(other),
  });
  return Buffer.from(hkdfSync("sha256", secret, salt, "weir sealed secrets", 32));
}

/** @param publicKey in the format of `publicKeyOf` */
export function parseSpkiPublicKey(publicKey: string): KeyObject {
  return createPublicKey({ key: Buffer.from(publicKey, "base64"), format: "der", type: "spki" });
}
