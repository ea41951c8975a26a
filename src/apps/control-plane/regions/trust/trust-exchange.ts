import type { ExchangeTrustResponse, TrustOffer } from "../../../../gen/weir/v1/region_link.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { Authority, JoinedRegion } from "../../identity/core/authority.ts";
import { admitRoots } from "../../identity/io/certificates/root-conflicts.ts";
import { dialableAddresses } from "../region-kind.ts";
import { linkIdOf, verifyCredential } from "./credential.ts";
import type { RegionContacts } from "./region-contacts.ts";
import { digestOf, signStatement, verifyStatement } from "./statement.ts";
import { withStatement, withUnstoredStatement } from "./transitions.ts";
import type { RegionTrustStore } from "./trust-store.ts";

/** An exchange does not wait longer for the store, because revocations must cross in both directions without it. */
const STORE_PATIENCE_MS = 1_000;

/** Creates and applies trust offers. Each call carries an offer in both directions, so only one region needs to dial. */
export class TrustExchange {
  readonly #store: RegionTrustStore;
  readonly #contacts: RegionContacts;
  readonly #clock: Clock;

  constructor(store: RegionTrustStore, contacts: RegionContacts, clock: Clock) {
    this.#store = store;
    this.#contacts = contacts;
    this.#clock = clock;
  }

  /** @param digestThere the digest that the region last reported; `""` if unknown */
  offerFor(region: JoinedRegion, digestThere: string): TrustOffer {
    const { ca } = this.#store;
    const { id, name, state, ownAddresses } = region;
    const { relay, export: exported = [] } = this.#store.specOf(name) ?? {};
    const terms = {
      id,
      relay,
      // A replica with a quorum vouches for its relay as of now, because a restore brings back an older resource.
      relayVersion: Math.max(
        this.#store.specChangedAtMs(name),
        this.#store.isWritable ? this.#clock.wallMs() : 0,
      ),
      isCompromised: state === "compromised",
    };
    const isKnown =
      !terms.isCompromised && digestThere === digestOf({ ...ca.members.trust, relay });
    const direct = ca.addresses.length > ownAddresses.length ? ca.addresses : ownAddresses;
    const addresses = relay === undefined ? [...direct] : [relay];
    return {
      statement: isKnown ? "" : signStatement(ca.shared.current, terms),
      knownDigest: digestOf(region),
      // A region that exports nothing may be behind NAT, and need not be dialled.
      addresses: exported.length > 0 ? addresses : [],
    };
  }

  /** Handles another region's call. @throws MeshError */
  async answer(credential: string, offer: TrustOffer | undefined): Promise<ExchangeTrustResponse> {
    const store = this.#store;
    const region = store.linked(linkIdOf(credential));
    if (offer === undefined) throw new MeshError("INVALID_ARGUMENT", "the request has no offer");
    // After a rotation, only the statement proves the key that has signed the credential.
    const sender = offer.statement === "" ? region : verifyStatement(offer.statement, region);
    verifyCredential(credential, sender, store.authority.id, this.#clock.wallMs());
    await this.receive(region, offer);
    const current = store.linked(region.id);
    if (current.state === "claimed")
      throw new MeshError("NOT_SYNCED", "the inviting region has not stored the join yet");
    return { offer: this.offerFor(current, offer.knownDigest), stale: !store.isWritable };
  }

  /** Stores the offer of an authenticated region. Never rejects, because the next exchange repeats the offer. */
  async receive(region: JoinedRegion, offer: TrustOffer): Promise<void> {
    const patience = Promise.withResolvers<boolean>();
    const cancel = this.#clock.after(STORE_PATIENCE_MS, () => patience.resolve(false));
    if (await Promise.race([this.#save(region, offer), patience.promise]).finally(cancel)) return;
    try {
      this.#store.ca.shared.applyUnstored(changeBy(offer, region.id, withUnstoredStatement));
    } catch (error) {
      this.#contacts.failed(region.id, (error as Error).message);
    }
  }

  /** @returns whether the offer was stored */
  async #save(region: JoinedRegion, offer: TrustOffer): Promise<boolean> {
    const { id, name } = region;
    const store = this.#store;
    const addresses = dialableAddresses(offer.addresses);
    try {
      await store.update(changeBy(offer, id, withStatement));
      if (
        addresses.length > 0 &&
        store.trusted(name)?.id === id &&
        store.specOf(name)?.addresses === undefined
      )
        await store.updateSpec(name, (spec) => spec && { addresses, ...spec });
      // While a root is left out, the digests differ, so every offer repeats the statement.
      const roots = offer.statement && verifyStatement(offer.statement, region).roots;
      const { conflict } = admitRoots(store.authority, { ...region, roots });
      if (conflict === undefined) this.#contacts.heard(id);
      else this.#contacts.failed(id, `one of its roots is not trusted: ${conflict}`);
      return true;
    } catch (error) {
      this.#contacts.failed(id, `its trust data cannot be stored: ${(error as Error).message}`);
      return false;
    }
  }
}

function changeBy(
  { statement }: TrustOffer,
  id: string,
  apply: typeof withStatement,
): (authority: Authority) => Authority {
  return (authority) => {
    const region = authority.regions?.find((one) => one.id === id);
    if (region === undefined || statement === "") return authority;
    return apply(authority, region, verifyStatement(statement, region));
  };
}
