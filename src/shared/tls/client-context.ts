// A named import of `getCACertificates` would fail in Node 20 before the version check can explain why.

import tls, { createSecureContext, type SecureContext } from "node:tls";
import { BoundedMap } from "../core/bounded-map.ts";
import type { ClientCertificate } from "./certificates.ts";

/** Bounds the cache, because resources supply the CAs. An evicted context is built again when it is needed. */
const MAX_CACHED_CAS = 256;

const byCa = new BoundedMap<string, SecureContext>(MAX_CACHED_CAS);

/** Weak, so that a replaced private key does not stay in memory. */
const bySource = new WeakMap<object, SecureContext>();

/**
 * Returns a client's TLS context. Without `ca`, it trusts the system's CAs: those of Node and of the operating system.
 *
 * Parsing them takes tens of milliseconds and megabytes, so contexts are built on first use and shared. A context with
 * a client certificate is reused only for the same `of` object.
 */
export function clientSecureContext(of: Partial<ClientCertificate> = {}): SecureContext {
  const { ca, cert, key } = of;
  if (cert && key) return contextFor(of, { ca, cert, key });
  // Node returns the same list until the application that hosts the library replaces the default CAs.
  if (!ca) return contextFor(tls.getCACertificates(), {});
  return byCa.getOrInsertComputed(ca, () => buildContext({ ca }));
}

function contextFor(source: object, of: Partial<ClientCertificate>): SecureContext {
  return bySource.getOrInsertComputed(source, () => buildContext(of));
}

/** As in Go and Java, a given CA is trusted even if it is an intermediate. */
function buildContext({ ca, cert, key }: Partial<ClientCertificate>): SecureContext {
  const trust = ca ? { ca, allowPartialTrustChain: true } : { ca: systemCas() };
  return createSecureContext({ ...trust, cert, key });
}

/** Most CAs are in both lists, with different line lengths, and need to be parsed only once. */
function systemCas(): string[] {
  const all = [...tls.getCACertificates(), ...tls.getCACertificates("system")];
  return [...new Map(all.map((pem) => [pem.replaceAll("\n", ""), pem])).values()];
}
