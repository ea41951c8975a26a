import { randomBytes } from "node:crypto";
import { ACCOUNT_HOLDER_PREFIX } from "../../../../../identity/core/token-text.ts";
import { sha256Base64Url } from "../../../../../identity/tls/keys.ts";

export function holderIdOf(tokenId: string, publicKey: string): string {
  return `${tokenId}.${hexDigestOf(publicKey, 8)}`;
}

export function hexDigestOf(text: string, bytes: number): string {
  return Buffer.from(sha256Base64Url(text), "base64url").toString("hex", 0, bytes);
}

export function newTokenId(): string {
  return randomBytes(5).toString("hex");
}

/** @param account `NAMESPACE/NAME` @param podUid `""` for a token that is bound to no pod */
export function holderOfPod(account: string, podUid: string): string {
  return holderIdOf(ACCOUNT_HOLDER_PREFIX + hexDigestOf(account, 5), podUid);
}
