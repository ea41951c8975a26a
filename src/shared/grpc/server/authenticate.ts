import type { Http2Session } from "node:http2";
import type { TLSSocket } from "node:tls";
import {
  type Metadata,
  ServerInterceptingCall,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
} from "@grpc/grpc-js";
import { MeshError } from "../../core/mesh-error.ts";
import { REGION_LINK_NAME } from "../../core/regions.ts";
import {
  ANONYMOUS,
  Authenticator,
  type CallerIdentity,
  type RevocableActivity,
} from "../../listener/authenticator.ts";
import {
  bearerToken,
  type ConnectionPeer,
  identifyPeer,
  nameInCertificate,
} from "../../listener/credentials.ts";
import type { ListenerSecurity } from "../../listener/listener-security.ts";
import { isRelayed } from "../../listener/relay-greeting.ts";
import { toServiceError } from "../status.ts";
import type { FinishedCallCounter } from "./finished-calls.ts";
import { http2StreamOf } from "./unread-answers.ts";

/** Health checks need no token: orchestrators have none for their probes, and learn only whether the server is up. */
const PROBES = "/grpc.health.v1.Health/";

/** Methods that need no authentication: the request carries its own credential, or the response is public anyway. */
const ENROLMENT =
  /^\/weir\.v1\.(IdentityService\/(GetRoots|Join|RenewCertificates)|PeerService\/CheckPeer)$/;

/** The methods for other regions, whose handlers verify the calling region's credential. */
const REGION_LINK = "/weir.v1.RegionLinkService/";

/** The authentication state of each call, by its metadata. Empty on a port without client certificates and tokens. */
const grants = new WeakMap<Metadata, RevocableActivity>();

/** Returns the caller's identity, which is `anonymous` on a port without client certificates and tokens. */
export function callerIdentityOf(metadata: Metadata): CallerIdentity {
  return grants.get(metadata)?.identity ?? ANONYMOUS;
}

/** Calls `end` when the credential that opened a stream is revoked. */
export function onRevoked(metadata: Metadata, end: (error: MeshError) => void): void {
  const grant = grants.get(metadata);
  if (grant !== undefined) grant.end = () => end(revoked(grant.identity));
}

/**
 * Creates the interceptors that authenticate callers by token or certificate. An unauthenticated call is rejected
 * before any message is read, and counted here because no handler sees it. Removing a token ends its calls.
 *
 * @returns no interceptor for a port that is open to every caller, to avoid the overhead.
 */
export function authInterceptors(
  security: ListenerSecurity,
  finished: FinishedCallCounter,
): ServerInterceptor[] {
  const { certificates, tokens, mesh } = security;
  const knowsCertificates = certificates?.current().clientCa !== undefined;
  if (tokens === undefined && !knowsCertificates && mesh === undefined) return [];
  const authenticator = new Authenticator(tokens, security);
  const peerOfCall = peersOfCalls(security);
  const identify = (path: string, metadata: Metadata, call: ServerInterceptingCallInterface) => {
    const isOpen =
      (tokens ?? mesh) !== undefined && (path.startsWith(PROBES) || ENROLMENT.test(path));
    if (isOpen) return ANONYMOUS;
    const headers = metadata.get("authorization");
    const token = headers.length === 1 ? bearerToken(String(headers[0])) : undefined;
    const peer = peerOfCall(call);
    const identity = authenticator.authenticate(peer, token);
    if (identity !== undefined) return identity;
    const why = authenticator.whyRefused(peer, token);
    if (why === undefined) return refusalOf(headers.length, token);
    // Close the connection, because the client's next connection may present a renewed certificate.
    sessionOf(call)?.close();
    return unauthenticated(why);
  };
  return [
    ({ path }, call) => {
      let grant: RevocableActivity | undefined;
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
              const identity =
                (mesh && identifyRegionCall(path, call)) ?? identify(path, metadata, call);
              if (identity instanceof MeshError) return refuse(identity);
              grant = authenticator.hold(identity, () => refuse(revoked(identity)));
              grants.set(metadata, grant);
              pass(metadata);
            },
            // After a revocation, also drops messages that the client had already sent.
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

/** @returns `undefined` if neither the method nor the connection belongs to another region */
function identifyRegionCall(
  path: string,
  call: ServerInterceptingCallInterface,
): CallerIdentity | MeshError | undefined {
  if (path.startsWith(REGION_LINK)) return ANONYMOUS;
  if (!isRegionLink(call)) return undefined;
  return unauthenticated(`the server name ${REGION_LINK_NAME} is only for calls between regions`);
}

/** A relay forwards such connections from outside the cluster, so their source address proves nothing. */
function isRegionLink(call: ServerInterceptingCallInterface): boolean {
  const socket = sessionOf(call)?.socket as TLSSocket | undefined;
  if (isRelayed(socket)) return true;
  const name = socket?.servername;
  return typeof name === "string" && name.toLowerCase() === REGION_LINK_NAME;
}

function sessionOf(call: ServerInterceptingCallInterface): Http2Session | undefined {
  return http2StreamOf({ call })?.session;
}

/** Finds a call's peer. Certificates are slow to read, so they are cached per connection, or skipped if tokens apply. */
function peersOfCalls(security: ListenerSecurity) {
  const peers = new WeakMap<
    Http2Session,
    { readonly peer: ConnectionPeer; readonly staleAtMs: number }
  >();
  return (call: ServerInterceptingCallInterface): Omit<ConnectionPeer, "address"> => {
    const session = security.mesh && sessionOf(call);
    if (session === undefined) {
      const certificate = security.tokens ? undefined : call.getAuthContext().sslPeerCertificate;
      return { certificateName: security.mesh ? undefined : nameInCertificate(certificate) };
    }
    const known = peers.get(session) ?? withStaleTime(identifyPeer(session.socket, security));
    peers.set(session, known);
    // Closes the connection gracefully, so that open calls finish and the client reconnects before its certificate
    // expires.
    if (known.staleAtMs < Date.now()) session.close();
    return known.peer;
  };
}

function withStaleTime(peer: ConnectionPeer): {
  readonly peer: ConnectionPeer;
  readonly staleAtMs: number;
} {
  const endMs = typeof peer.member === "object" ? peer.member.expiresAtMs : Number.MAX_VALUE;
  return { peer, staleAtMs: endMs - (endMs - Date.now()) / 4 };
}

function revoked({ member }: CallerIdentity): MeshError {
  return unauthenticated(member?.whyRefused() ?? REVOKED);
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
