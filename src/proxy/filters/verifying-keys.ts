import { compactVerify, createLocalJWKSet, decodeJwt, errors } from "jose";
import type { SignatureFault, VerifyingKeys } from "./filter-dependencies.ts";

/** Allows only public-key algorithms: with `none` or HMAC, anyone who has the key set could sign tokens. */
const OPTIONS = {
  algorithms: [
    ...["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
    ...["ES256", "ES384", "ES512", "EdDSA", "Ed25519"],
  ],
};

/** The maximum number of keys to try for a token that has no key id. */
const MAX_CANDIDATES = 8;

export function parseVerifyingKeys(text: string): VerifyingKeys | undefined {
  let keys: ReturnType<typeof createLocalJWKSet>;
  try {
    // Entries that are not objects are skipped like other unusable keys. Source: RFC 7517, 5.
    const entries = JSON.parse(text).keys.filter((key: unknown) => key?.constructor === Object);
    keys = createLocalJWKSet({ keys: entries });
  } catch {
    return undefined;
  }
  return {
    async verify(token) {
      try {
        const claims = decodeJwt(token);
        const { protectedHeader } = await compactVerify(token, keys, OPTIONS).catch((error) =>
          verifyWithCandidateKeys(token, error),
        );
        // With `b64: false`, the signature covers different bytes than the decoded claims. Source: RFC 7797, 7.
        return protectedHeader.b64 === false ? "malformed" : claims;
      } catch (error) {
        return faultOf(error);
      }
    },
  };
}

async function verifyWithCandidateKeys(token: string, error: unknown) {
  if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
  let count = 0;
  for await (const key of error) {
    const result = await compactVerify(token, key, OPTIONS).catch(() => undefined);
    if (result !== undefined) return result;
    if (++count === MAX_CANDIDATES) break;
  }
  throw new errors.JWSSignatureVerificationFailed();
}

function faultOf(error: unknown): SignatureFault {
  if (error instanceof errors.JWKSNoMatchingKey) return "unknown-key";
  return error instanceof errors.JWSSignatureVerificationFailed ? "bad-signature" : "malformed";
}
