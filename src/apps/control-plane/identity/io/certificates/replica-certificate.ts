import { X509Certificate } from "node:crypto";
import { generatePrivateKey, publicKeyOf } from "../../../../../identity/tls/keys.ts";
import { hostOf } from "../../../../../shared/core/host-port.ts";
import { spiffeId } from "../../../../../shared/core/spiffe-id.ts";
import { CONTROL_PLANE_NAME } from "../../../../../shared/core/trust.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import type {
  ServerCertificate,
  ServerCertificates,
} from "../../../../../shared/tls/certificates.ts";
import { activeRoot, chainAboveIssuer, trustOf } from "../../core/authority.ts";
import { natsReplicas } from "../../core/nats-members.ts";
import type { UnlockedAuthority } from "../state/sealed-secrets.ts";
import { whyHandshakeFails } from "./handshake-trial.ts";
import { hasNameConstraints, type IntermediateCa, type LeafSubject } from "./issuer.ts";

export interface ReplicaCertNames {
  readonly replicaId: string;
  /** Additional host names and IP addresses, for clients that verify the address they dialled. */
  readonly hosts: readonly string[];
}

/** The certificate of this replica's ports, which it issues to itself. */
export class ReplicaCertificate implements ServerCertificates {
  readonly #name: ReplicaCertNames;
  readonly #issuer: IntermediateCa;
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #current: ServerCertificate = { cert: "", key: "", clientCa: undefined, expiresAtMs: 0 };
  #made = { of: "", atMs: 0 };

  constructor(name: ReplicaCertNames, issuer: IntermediateCa, clock: Clock) {
    this.#name = name;
    this.#issuer = issuer;
    this.#clock = clock;
  }

  current(): ServerCertificate {
    return this.#current;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /**
   * Renews the certificate at half its lifetime, or when its issuer or the roots change.
   * @throws MeshError if the root has expired
   */
  async refresh(open: UnlockedAuthority): Promise<void> {
    const { authority } = open;
    const nowMs = this.#clock.wallMs();
    const { roots } = trustOf(authority);
    // The address of a replica can change while the replica runs.
    const advertised = natsReplicas(authority)
      .filter(({ replicaId }) => replicaId === this.#name.replicaId)
      .map(({ nats }) => hostOf(nats.address));
    const names = [...new Set([CONTROL_PLANE_NAME, ...this.#name.hosts, ...advertised])];
    const of = `${authority.generation} ${roots} ${chainAboveIssuer(authority)} ${names}`;
    const ageMs = nowMs - this.#made.atMs;
    if (of === this.#made.of && ageMs >= 0 && ageMs < authority.leafLifeMs / 2) return;
    const key = generatePrivateKey();
    const name = this.#name.replicaId.replaceAll(/[^\w.-]/g, "-");
    const leaf = {
      id: spiffeId({ trustDomain: authority.trustDomain, role: "replica", name }),
      hosts: names,
      holder: "replica",
      services: [],
      publicKey: publicKeyOf(key),
    };
    const hosts = hasNameConstraints(authority)
      ? await this.#permitted(open, leaf, key)
      : leaf.hosts;
    const cert = await this.#issuer.issue(open, { ...leaf, hosts }, nowMs);
    const expiresAtMs = Date.parse(new X509Certificate(cert).validTo);
    this.#current = { cert, key, clientCa: roots, expiresAtMs };
    this.#made = { of, atMs: nowMs };
    for (const listener of this.#listeners) listener();
  }

  /** Returns the hosts that the CA's name constraints permit. One forbidden name would invalidate the whole certificate. */
  async #permitted(open: UnlockedAuthority, leaf: LeafSubject, key: string): Promise<string[]> {
    const hosts = [CONTROL_PLANE_NAME];
    for (const host of leaf.hosts.slice(1)) {
      const tried = { ...leaf, hosts: [CONTROL_PLANE_NAME, host] };
      const pair = { key, cert: await this.#issuer.issue(open, tried, this.#clock.wallMs()) };
      if ((await whyHandshakeFails(pair, pair, activeRoot(open.authority).anchor)) === "")
        hosts.push(host);
    }
    return hosts;
  }
}
