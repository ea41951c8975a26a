import { publicKeyOf } from "../../../../identity/tls/keys.ts";
import { spiffeId } from "../../../../shared/core/spiffe-id.ts";
import {
  natsCaKeyOf,
  natsKeyOf,
  natsPasswordOf,
  natsPinOf,
} from "../../identity/io/bus/nats-keys.ts";
import type { UnlockedAuthority } from "../../identity/io/state/sealed-secrets.ts";
import type { Signer } from "../../identity/signer.ts";

/**
 * NATS certificates never expire in practice, so a wrong clock or a long downtime cannot isolate a replica. Key pins
 * control access instead.
 */
const VALIDITY = { notBeforeMs: Date.UTC(1971, 0), notAfterMs: Date.UTC(2200, 0) };

export interface NatsCredentials {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly pin: string;
  readonly password: string;
}

/** Each replica signs its own copy of the CA certificate, with the same name and key. */
export async function issueNatsCredentials(
  { authority: { trustDomain }, secrets }: UnlockedAuthority,
  replicaKey: string,
  hosts: readonly string[],
  sign: Signer,
): Promise<NatsCredentials> {
  const [caKey, key] = [natsCaKeyOf(secrets), natsKeyOf(replicaKey)];
  const ca = await sign({
    ...VALIDITY,
    type: "root",
    trustDomain,
    commonName: "nats root",
    by: { cert: "", key: caKey },
    publicKey: publicKeyOf(caKey),
  });
  const cert = await sign({
    ...VALIDITY,
    type: "leaf",
    holder: "nats",
    services: [],
    hosts,
    id: spiffeId({ trustDomain, role: "replica", name: "nats" }),
    by: { cert: ca, key: caKey },
    publicKey: publicKeyOf(key),
  });
  return { cert, key, ca, pin: natsPinOf(replicaKey), password: natsPasswordOf(secrets) };
}
