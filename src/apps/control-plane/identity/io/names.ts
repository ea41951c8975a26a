import { randomBytes } from "node:crypto";
import { digestOf } from "../../../../io/identity/keys.ts";

/** The holder that a key gets when it joins with a token. */
export function holderOf(tokenId: string, publicKey: string): string {
  return `${tokenId}.${hexDigestOf(publicKey, 8)}`;
}

export function hexDigestOf(text: string, bytes: number): string {
  return Buffer.from(digestOf(text), "base64url").toString("hex", 0, bytes);
}

export function newTokenId(): string {
  return randomBytes(5).toString("hex");
}
