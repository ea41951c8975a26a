import type { Endpoint } from "../../shared/core/endpoint.ts";
import { withoutBrackets, withoutPort } from "../../shared/core/host-port.ts";
import { isThisMachine } from "../../shared/core/loopback.ts";
import { machineOf, UNIDENTIFIED_MACHINE } from "../../shared/core/machine-tag.ts";

/** Limits the memory for tags, which clients choose. A replica has tunnels from a few machines at most. */
const MAX_TUNNELLED = 100;

/** Where a replica runs. */
export interface ReplicaMachine {
  /** `LocalNetwork.machine`. */
  readonly machine: string;
  /** Whether an interface has this IP address. */
  has(ip: string): boolean;
  /** In a container, the address from which the host's programs reach a published port. */
  readonly containerHost?: string | undefined;
}

/** A group of readers that may call the same loopback addresses. There are only three, so their lists can be shared. */
export interface ReaderPlace {
  readonly name: "here" | "container-host" | "elsewhere";
  /** False for a loopback address on another machine than the reader's. */
  reaches(endpoint: Pick<Endpoint, "address" | "registrationId">): boolean;
  /** The tag for a loopback address that a client registers from here without a registration id; `""` for none. */
  readonly machine: string;
}

/** The place of all readers if the replica cannot identify its machine. */
export const UNKNOWN_PLACE: ReaderPlace = { name: "here", reaches: () => true, machine: "" };

/** Decides which loopback addresses go to the readers that cannot compare machine tags themselves. */
export class ReaderPlaces {
  readonly #replica: ReplicaMachine | undefined;
  /** Other machines whose connections appear to be local, as through `ssh -L` or a rootless container's port. */
  readonly #tunnelled = new Set<string>();
  readonly #here: ReaderPlace;
  /** A replica cannot read its host's tag, and the instance may have registered at another replica. */
  readonly #containerHost = placeOf("container-host", "", (tag) => !this.#isOwn(tag));
  readonly #elsewhere: ReaderPlace;

  constructor(replica: ReplicaMachine | undefined) {
    this.#replica = replica?.machine ? replica : undefined;
    // Behind a container's published port, the host's programs can appear to be local or remote.
    const [own, other] =
      replica?.containerHost === undefined
        ? [replica?.machine ?? "", UNIDENTIFIED_MACHINE]
        : ["", ""];
    this.#here = placeOf("here", own, (tag) => this.#isOwn(tag) || this.#tunnelled.has(tag));
    this.#elsewhere = placeOf("elsewhere", other, () => false);
  }

  /** @param peer the reader's `host:port`; other text stands for a local socket */
  of(peer: string): ReaderPlace {
    const replica = this.#replica;
    if (replica === undefined) return UNKNOWN_PLACE;
    const host = withoutBrackets(withoutPort(peer)).replace(/^::ffff:/, "");
    if (!peer.includes(":") || isThisMachine(host) || replica.has(host)) return this.#here;
    return host === replica.containerHost ? this.#containerHost : this.#elsewhere;
  }

  /** Call before a registration is applied, so that the resulting lists include it. */
  registers(peer: string, registrationId: string): void {
    const tag = machineOf(registrationId);
    if (tag === "" || tag === UNIDENTIFIED_MACHINE) return;
    if (this.#isOwn(tag) || this.of(peer) !== this.#here) return;
    if (this.#tunnelled.size >= MAX_TUNNELLED) this.#tunnelled.clear();
    this.#tunnelled.add(tag);
  }

  #isOwn(tag: string): boolean {
    return tag === this.#replica?.machine;
  }
}

function placeOf(
  name: ReaderPlace["name"],
  machine: string,
  isAt: (tag: string) => boolean,
): ReaderPlace {
  return {
    name,
    machine,
    reaches({ address, registrationId }) {
      const tag = machineOf(registrationId);
      return tag === "" || !isThisMachine(address.value) || isAt(tag);
    },
  };
}
