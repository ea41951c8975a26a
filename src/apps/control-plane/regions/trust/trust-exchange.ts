import type {
  ExchangeTrustResponse,
  LinkPresence,
  TrustOffer,
} from "../../../../gen/weir/v1/region_link.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { Authority, JoinedRegion } from "../../identity/core/authority.ts";
import { admitRoots } from "../../identity/io/certificates/root-conflicts.ts";
import { MAX_RIVALS } from "../core/link-claims.ts";
import type { Standing } from "../core/region-state.ts";
import type { AddressLearner } from "./address-learner.ts";
import { linkIdOf, verifyCredential } from "./credential.ts";
import type { RegionContacts } from "./region-contacts.ts";
import { digestOf, signStatement, verifyStatement } from "./statement.ts";
import { withStatement, withUnstoredStatement } from "./transitions.ts";
import type { RegionTrustStore } from "./trust-store.ts";

/** An exchange does not wait longer for the store, because revocations must cross in both directions without it. */
const STORE_PATIENCE_MS = 1_000;

const INCARNATION = /^\w{0,32}$/;

interface TrustExchangeOptions {
  readonly store: RegionTrustStore;
  readonly contacts: RegionContacts;
  readonly learner: AddressLearner;
  readonly clock: Clock;
  /** Returns this control plane's present addresses, given those at the time of the join. */
  readonly currentAddresses: (atJoin: readonly string[]) => string[];
  /** Returns the addresses by which other regions tell this cluster from a copy of its disk. */
  readonly place: () => string[];
}

/** Creates and applies trust offers. Each call carries an offer in both directions, so only one region needs to dial. */
export class TrustExchange {
  readonly #store: RegionTrustStore;
  readonly #contacts: RegionContacts;
  readonly #clock: Clock;
  readonly #place: () => string[];
  readonly #learner: AddressLearner;
  readonly #currentAddresses: TrustExchangeOptions["currentAddresses"];

  constructor({ store, contacts, learner, clock, currentAddresses, place }: TrustExchangeOptions) {
    this.#place = place;
    this.#learner = learner;
    this.#currentAddresses = currentAddresses;
    this.#store = store;
    this.#contacts = contacts;
    this.#clock = clock;
  }

  /** @param digestThere the digest that the region last reported; `""` if unknown */
  offerFor(region: JoinedRegion, digestThere: string): TrustOffer {
    const { ca, isWritable } = this.#store;
    const { id, name, state, ownAddresses } = region;
    const { relay, export: exported = [] } = this.#store.specOf(name) ?? {};
    const terms = {
      id,
      relay,
      // A replica with a quorum vouches for its relay as of now, because a restore brings back an older resource.
      relayVersion: Math.max(
        this.#store.specChangedAtMs(name),
        isWritable ? this.#clock.wallMs() : 0,
      ),
      isCompromised: state === "compromised",
    };
    const isKnown =
      !terms.isCompromised && digestThere === digestOf({ ...ca.members.trust, relay });
    const addresses = relay === undefined ? this.#currentAddresses(ownAddresses) : [relay];
    // The region dials these addresses until it has learned others, so they include a replica that is only restarting.
    const direct = ca.addresses.length > ownAddresses.length ? ca.addresses : ownAddresses;
    const first = relay === undefined ? [...direct] : [relay];
    return {
      statement: isKnown ? "" : signStatement(ca.shared.current, terms),
      knownDigest: digestOf(region),
      // A region that exports nothing may be behind NAT, and need not be dialled.
      addresses: exported.length > 0 ? first : [],
      presence: {
        incarnation: region.ownIncarnation ?? "",
        acceptedIncarnation: region.incarnation ?? "",
        rejectedIncarnations: [...(region.rejectedIncarnations ?? [])],
        contested: this.#contacts.of(id).isContested === true,
        // A replica without a quorum may know only itself.
        addresses: isWritable ? addresses : [],
        replicas: isWritable ? this.#place() : [],
      },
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
    if (offer.presence === undefined || !this.#admit(region.id, offer.presence)) return;
    const patience = Promise.withResolvers<boolean>();
    const cancel = this.#clock.after(STORE_PATIENCE_MS, () => patience.resolve(false));
    if (await Promise.race([this.#save(region, offer), patience.promise]).finally(cancel)) return;
    try {
      this.#store.ca.shared.applyUnstored(changeBy(offer, region.id, withUnstoredStatement));
    } catch (error) {
      this.#contacts.failed(region.id, (error as Error).message);
    }
  }

  /** @returns whether the sender holds the link. A successor holds it only after that decision is stored. */
  #admit(id: string, presence: LinkPresence): boolean {
    const store = this.#store;
    const region = store.list().find((one) => one.id === id);
    const { incarnation } = presence;
    if (region === undefined || store.isPaused || !INCARNATION.test(incarnation)) return false;
    const verdict = this.#contacts.judge(region, presence);
    if (verdict === "holder") {
      this.#contacts.told(id, standingOf(region, presence));
      return true;
    }
    this.#contacts.failed(id, "a restored or moved cluster claims the link, but does not hold it");
    // Without a quorum, this replica cannot know whether the other replicas hear the holder.
    if (verdict === "ignore" || !store.isWritable) return false;
    store
      .updateLink(id, ({ incarnation: holder, rejectedIncarnations: rejected = [] }) => {
        if (holder !== region.incarnation || rejected.includes(incarnation)) return {};
        if (verdict === "take-over") return { incarnation };
        return { rejectedIncarnations: [...rejected, incarnation].slice(-MAX_RIVALS) };
      })
      .catch((error: Error) => this.#contacts.failed(id, error.message));
    return false;
  }

  /** @returns whether the offer was stored */
  async #save(region: JoinedRegion, offer: TrustOffer): Promise<boolean> {
    const { id } = region;
    const store = this.#store;
    try {
      await store.update(changeBy(offer, id, withStatement));
      await this.#learner.learn(region, offer);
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

function standingOf({ ownIncarnation = "" }: JoinedRegion, presence: LinkPresence): Standing {
  if (presence.acceptedIncarnation === ownIncarnation)
    return presence.contested ? "contested" : "accepted";
  return presence.rejectedIncarnations.includes(ownIncarnation) ? "rejected" : "waiting";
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
