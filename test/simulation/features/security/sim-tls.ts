import type { X509Certificate } from "node:crypto";
import { certificatesIn } from "../../../../src/identity/tls/keys.ts";

/** The period in which all certificates of a chain are valid. */
type Validity = readonly [fromMs: number, untilMs: number];

/** Simulates OpenSSL's handshake checks: signatures up to a trusted root, and validity periods. */
export class SimTls {
  readonly #parsed = new Map<string, X509Certificate[]>();
  readonly #paths = new Map<string, Map<string, Validity | undefined>>();

  /** @returns why the chain is rejected, worded as by Weir's clients; `undefined` if it is valid */
  whyUnverified(chain: string, roots: string, wallMs: number): string | undefined {
    const paths = this.#paths.getOrInsertComputed(
      roots,
      () => new Map<string, Validity | undefined>(),
    );
    const validity = paths.getOrInsertComputed(chain, () =>
      validityOf(this.parse(chain), this.parse(roots)),
    );
    if (validity === undefined) return "is not signed by the cluster's CA";
    if (wallMs < validity[0]) return "is not valid yet";
    return wallMs > validity[1] ? "has expired" : undefined;
  }

  parse(pem: string): X509Certificate[] {
    return this.#parsed.getOrInsertComputed(pem, () => certificatesIn(pem));
  }
}

function validityOf(
  [first, ...rest]: readonly X509Certificate[],
  roots: readonly X509Certificate[],
): Validity | undefined {
  if (first === undefined) return undefined;
  const isAbove = (one: X509Certificate): boolean =>
    one.subject === first.issuer && first.verify(one.publicKey);
  const root = roots.find(isAbove);
  const above = root ? timesOf(root) : rest[0] && isAbove(rest[0]) && validityOf(rest, roots);
  const [fromMs, untilMs] = timesOf(first);
  return above ? [Math.max(fromMs, above[0]), Math.min(untilMs, above[1])] : undefined;
}

function timesOf({ validFrom, validTo }: X509Certificate): Validity {
  return [Date.parse(validFrom), Date.parse(validTo)];
}
