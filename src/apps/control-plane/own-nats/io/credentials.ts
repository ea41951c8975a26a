import { spiffeId } from "../../../../core/identity/spiffe-id.ts";
import { publicKeyOf } from "../../../../io/identity/keys.ts";
import {
  natsCaKeyOf,
  natsKeyOf,
  natsPasswordOf,
  natsPinOf,
} from "../../identity/io/bus/nats-keys.ts";
import type { OpenAuthority } from "../../identity/io/state/sealed-secrets.ts";
import type { Signer } from "../../identity/ports/signer.ts";

/** Pins end a server's access, not dates: a wrong clock, or a month without power, must not keep a replica from its peers. */
const VALIDITY = { notBeforeMs: Date.UTC(1971, 0), notAfterMs: Date.UTC(2200, 0) };

/** What a replica and its NATS server prove themselves with. */
export interface Credentials {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly pin: string;
  readonly password: string;
}

/** Each replica makes the CA's certificate for itself; name and key are the same at all. */
export async function credentialsOf(
  { authority: { trustDomain }, secrets }: OpenAuthority,
  replicaKey: string,
  hosts: readonly string[],
  sign: Signer,
): Promise<Credentials> {
  const [caKey, key] = [natsCaKeyOf(secrets), natsKeyOf(replicaKey)];
  const ca = await sign({
    ...{ ...VALIDITY, type: "root", trustDomain, commonName: "nats root" },
    ...{ by: { cert: "", key: caKey }, publicKey: publicKeyOf(caKey) },
  });
  const cert = await sign({
    ...{ ...VALIDITY, type: "leaf", holder: "nats", services: [], hosts },
    id: spiffeId({ trustDomain, role: "replica", name: "nats" }),
    ...{ by: { cert: ca, key: caKey }, publicKey: publicKeyOf(key) },
  });
  return { cert, key, ca, pin: natsPinOf(replicaKey), password: natsPasswordOf(secrets) };
}
