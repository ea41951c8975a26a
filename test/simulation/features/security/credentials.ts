import type { RevocationState } from "../../../../src/apps/control-plane/identity/core/refusals.ts";
import { validateToken } from "../../../../src/apps/control-plane/identity/core/tokens.ts";
import { readJoinToken } from "../../../../src/identity/core/token-text.ts";
import { sha256Base64Url } from "../../../../src/identity/tls/keys.ts";
import { isRevoked } from "../../../../src/shared/core/trust.ts";
import type { SimCaProcess } from "./ca-process.ts";
import type { SimMember } from "./sim-member.ts";

/** A certificate, a token or anonymous access, which operators can invalidate. */
export interface SimCredential {
  readonly name: string;
  isAcceptedBy(replica: SimCaProcess): boolean;
  /** Whether the given revocation state invalidates this credential. */
  isEndedIn(refusals: RevocationState): boolean;
}

export interface SimToken extends SimCredential {
  readonly id: string;
  readonly text: string;
  readonly isBearer: boolean;
}

export const ANONYMOUS_CREDENTIAL: SimCredential = {
  name: "a caller without an identity",
  isAcceptedBy: (replica) => replica.acceptsStranger(),
  isEndedIn: ({ strictSinceMs }) => strictSinceMs > 0,
};

export function certificateCredential(member: SimMember): SimCredential {
  return {
    name: `the certificate of ${member.name}`,
    isAcceptedBy: (replica) => replica.acceptsCertificate(member.cert),
    isEndedIn: ({ revoked }) =>
      isRevoked({ revoked: revoked.map(({ name }) => name) }, member.holder),
  };
}

export function aSimToken(name: string, id: string, text: string, isBearer: boolean): SimToken {
  const shown = isBearer || {
    id,
    secretHash: sha256Base64Url(readJoinToken(text).secret),
    isBearer,
  };
  return {
    name: `${isBearer ? "bearer" : "join"} token ${name}`,
    id,
    text,
    isBearer,
    isAcceptedBy(replica) {
      if (shown === true) return replica.acceptsBearer(text);
      const { ca } = replica;
      if (ca === undefined || ca.staleStateGate.whyOutdated !== undefined) return false;
      return (
        typeof validateToken(ca.shared.current.authority, shown, ca.members.nowMs) === "object"
      );
    },
    isEndedIn: ({ revoked, deleted }) => [...revoked, ...deleted].some((one) => one.name === id),
  };
}
