import type { PeerCertificate } from "node:tls";
import { type Metadata, ServerInterceptingCall, type ServerInterceptor } from "@grpc/grpc-js";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { BearerTokens } from "../../../ports/bearer-tokens.ts";
import type { ListenerSecurity } from "../../../ports/listener-security.ts";
import { ShownTokens, type TokenHolder, type TokenUse } from "../../shown-tokens.ts";
import { toServiceError } from "../status.ts";
import type { FinishedCalls } from "./finished-calls.ts";

/** Open without a token: orchestrators have none for their probes, and learn only whether the server is up. */
const OPEN_PATHS = "/grpc.health.v1.Health/";

const BEARER = /^Bearer +([^ ]+)$/i;

const ANONYMOUS = "anonymous";

/** What the headers of a call proved. */
interface KnownCaller {
  readonly name: string;
  /** Ends a stream when its token is removed; set by its handler. */
  end?: (error: MeshError) => void;
}

/** The caller by the metadata of its call; none on a port without client certificates and tokens. */
const callers = new WeakMap<Metadata, KnownCaller>();

/** The caller's name; `anonymous` on a port without client certificates and tokens. */
export function principalName(metadata: Metadata): string {
  return callers.get(metadata)?.name ?? ANONYMOUS;
}

/** Calls `end` when the token that opened a stream is removed. */
export function onRevoked(metadata: Metadata, end: (error: MeshError) => void): void {
  const caller = callers.get(metadata);
  if (caller !== undefined) caller.end = end;
}

/**
 * Names callers by their token or certificate. A call without a valid token is refused by its headers,
 * before a message is read; handlers never see it, so it is counted here. When a token is removed, what it opened ends.
 *
 * @returns no interceptor for a port that is open to every caller, so that its calls cost nothing more.
 */
export function authenticators(
  { certificates, tokens }: ListenerSecurity,
  finished: FinishedCalls,
): ServerInterceptor[] {
  const knowsCertificates = certificates?.current().clientCa !== undefined;
  if (tokens === undefined && !knowsCertificates) return [];
  const shown = tokens && new ShownTokens(tokens);
  return [
    ({ path }, call) => {
      let use: TokenCall | undefined;
      let isHandled = false;
      const refuse = (error: MeshError): void => {
        const failure = toServiceError(error);
        if (!isHandled) finished.of(path)(failure.code);
        call.sendStatus(failure);
      };
      return new ServerInterceptingCall(call, {
        start: (next) =>
          next({
            onReceiveMetadata(metadata, pass) {
              if (tokens === undefined || path.startsWith(OPEN_PATHS)) {
                const name = certificateName(call.getAuthContext().sslPeerCertificate);
                callers.set(metadata, { name });
              } else {
                const holder = holderOf(metadata, tokens);
                if (holder instanceof MeshError) {
                  refuse(holder);
                  return;
                }
                use = new TokenCall(holder, refuse);
                shown?.opened(use);
                callers.set(metadata, use);
              }
              pass(metadata);
            },
            // What was sent before the token's removal became known does not count any more either.
            onReceiveMessage(message, pass) {
              if (use?.isRevoked !== true) pass(message);
            },
            onReceiveHalfClose(pass) {
              if (use?.isRevoked === true) return;
              isHandled = true;
              pass();
            },
            onCancel() {
              if (use !== undefined) shown?.closed(use);
            },
          }),
      });
    },
  ];
}

/** A call that a token opened. */
class TokenCall implements KnownCaller, TokenUse {
  readonly token: string;
  readonly name: string;
  isRevoked = false;
  end: (error: MeshError) => void;

  /** @param end used until the handler of a stream sets its own */
  constructor({ token, name }: TokenHolder, end: (error: MeshError) => void) {
    this.token = token;
    this.name = name;
    this.end = end;
  }

  revoked(): void {
    this.end(unauthenticated(REVOKED));
  }
}

const REVOKED =
  "the token that opened this call was removed from the control plane's --token-file: give this client another one that is in it";

function holderOf(metadata: Metadata, tokens: BearerTokens): TokenHolder | MeshError {
  const [header, ...more] = metadata.get("authorization");
  if (header === undefined) {
    return unauthenticated(
      "this control plane requires a token: give one with --token-file, or in WEIR_TOKEN",
    );
  }
  const token = BEARER.exec(String(header))?.[1];
  if (token === undefined || more.length > 0) {
    return unauthenticated("send one header: authorization: Bearer TOKEN");
  }
  const name = tokens.nameOf(token);
  if (name !== undefined) return { token, name };
  return unauthenticated(
    "this control plane does not accept that token: was it replaced? Compare the client's --token-file with the server's",
  );
}

function unauthenticated(message: string): MeshError {
  return new MeshError("UNAUTHENTICATED", message);
}

/** Its first URI, then DNS name, then common name. Source: SPIFFE names workloads by URI. */
function certificateName(certificate: PeerCertificate | undefined): string {
  const alternatives = certificate?.subjectaltname ?? "";
  // Node quotes names that contain the separator; only a forged certificate has one.
  const names = alternatives.includes('"') ? [] : alternatives.split(", ");
  for (const kind of ["URI:", "DNS:"]) {
    const name = names.find((text) => text.startsWith(kind));
    if (name !== undefined) return name.slice(kind.length);
  }
  const commonName: string | string[] | undefined = certificate?.subject.CN;
  return (Array.isArray(commonName) ? commonName[0] : commonName) ?? ANONYMOUS;
}
