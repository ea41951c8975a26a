import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ListenerSecurity } from "../../../ports/listener-security.ts";
import { ANONYMOUS, Authenticator, type Grant } from "../../listener/authenticator.ts";
import { bearerToken, nameIn } from "../../listener/credentials.ts";
import { toServiceError } from "../status.ts";
import type { FinishedCalls } from "./finished-calls.ts";

/** Open without a token: orchestrators have none for their probes, and learn only whether the server is up. */
const OPEN_PATHS = "/grpc.health.v1.Health/";

/** By the metadata of the call; none on a port without client certificates and tokens. */
const grants = new WeakMap<Metadata, Grant>();

/** The caller's name; `anonymous` on a port without client certificates and tokens. */
export function principalName(metadata: Metadata): string {
  return (grants.get(metadata)?.identity ?? ANONYMOUS).name;
}

/** Calls `end` when the token that opened a stream is removed. */
export function onRevoked(metadata: Metadata, end: (error: MeshError) => void): void {
  const grant = grants.get(metadata);
  if (grant !== undefined) grant.end = () => end(unauthenticated(REVOKED));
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
  const authenticator = new Authenticator(tokens);
  const identify = (metadata: Metadata, call: ServerInterceptingCallInterface) => {
    const headers = metadata.get("authorization");
    const token = headers.length === 1 ? bearerToken(String(headers[0])) : undefined;
    // Reading the certificate is slow, and a token takes precedence.
    const certificateName = tokens ? undefined : nameIn(call.getAuthContext().sslPeerCertificate);
    return (
      authenticator.authenticate({ certificateName }, token) ?? refusalOf(headers.length, token)
    );
  };
  return [
    ({ path }, call) => {
      let grant: Grant | undefined;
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
              const isOpen = tokens !== undefined && path.startsWith(OPEN_PATHS);
              const identity = isOpen ? ANONYMOUS : identify(metadata, call);
              if (identity instanceof MeshError) return refuse(identity);
              grant = authenticator.hold(identity, () => refuse(unauthenticated(REVOKED)));
              grants.set(metadata, grant);
              pass(metadata);
            },
            // What was sent before the token's removal became known does not count any more either.
            onReceiveMessage(message, pass) {
              if (grant?.isRevoked !== true) pass(message);
            },
            onReceiveHalfClose(pass) {
              if (grant?.isRevoked === true) return;
              isHandled = true;
              pass();
            },
            onCancel() {
              if (grant !== undefined) authenticator.release(grant);
            },
          }),
      });
    },
  ];
}

const REVOKED =
  "the token that opened this call was removed from the control plane's --token-file: give this client another one that is in it";

function refusalOf(headerCount: number, token: string | undefined): MeshError {
  if (headerCount === 0) {
    return unauthenticated(
      "this control plane requires a token: give one with --token-file, or in WEIR_TOKEN",
    );
  }
  if (token === undefined) return unauthenticated("send one header: authorization: Bearer TOKEN");
  return unauthenticated(
    "this control plane does not accept that token: was it replaced? Compare the client's --token-file with the server's",
  );
}

function unauthenticated(message: string): MeshError {
  return new MeshError("UNAUTHENTICATED", message);
}
