import { hostOf, joinHostPort, parseHostPort, splitHostPort } from "../shared/core/host-port.ts";
import type { Random } from "../shared/core/random.ts";
import type { Destination, ReplicaAddress } from "../shared/grpc/client/destination.ts";

/** The maximum number of replicas accepted from a server's list; far more than any cluster has. */
const MAX_DISCOVERED_REPLICAS = 64;

/** The maximum number of addresses for one host name. More addresses indicate a mistake in DNS. */
const MAX_ADDRESSES_A_NAME = 64;

const IPV4 = /^\d+\.\d+\.\d+\.\d+:/;

interface Target extends Destination {
  /** A random rank that orders the replicas without failures, so that agents spread across those replicas. */
  readonly order: number;
  /** The sequence number of the target's last failure; 0 if it has not failed. */
  failure: number;
  /** `""` until a server reports it. */
  replicaId: string;
}

/** A configured or discovered replica name, and its resolved addresses. */
interface Name {
  readonly isConfigured: boolean;
  /** The id of the replica that servers list under this name; `""` for none. */
  listedId: string;
  targets: Target[];
}

/**
 * The control plane replicas that an agent can connect to: all configured replicas, plus those that servers currently
 * list, each with all of its resolved addresses. The order is random per agent. A failure moves all addresses of a
 * replica to the end.
 */
export class ReplicaList {
  readonly #random: Random;
  readonly #usesListed: boolean;
  #hasPassedOver = false;
  readonly #names = new Map<string, Name>();
  #failures = 0;

  /**
   * @param usesListed whether to use replicas that servers list but the settings do not. Servers learn them from the
   * bus, so `false` prevents a forged bus message from making this agent send its token to an untrusted host.
   */
  constructor(configured: readonly string[], random: Random, usesListed = true) {
    this.#random = random;
    this.#usesListed = usesListed;
    for (const name of configured) this.#add(name, true);
  }

  get size(): number {
    const targets = this.#targets();
    return new Set(targets.map(({ replicaId, name, address }) => replicaId || `${name} ${address}`))
      .size;
  }

  /** The configured and listed addresses, as `host:port`. */
  get names(): string[] {
    return [...this.#names.keys()];
  }

  /**
   * Returns the address to connect to next.
   * @param name restricts the choice to the addresses of this host name
   * @param replicaId the replica to prefer if its address is known, even if it failed recently
   */
  next(name?: string, replicaId = ""): Destination {
    const targets = name === undefined ? this.#targets() : (this.#names.get(name)?.targets ?? []);
    const idOf = (target: Target) => target.replicaId || this.#names.get(target.name)?.listedId;
    const wanted = replicaId === "" ? [] : targets.filter((target) => idOf(target) === replicaId);
    const [first, ...others] = wanted.length > 0 ? wanted : targets;
    if (first === undefined) return name === undefined ? NOWHERE : this.next();
    const best = others.reduce((a, b) => (isBefore(b, a) ? b : a), first);
    return { name: best.name, address: best.address };
  }

  /** Moves all addresses of the failed replica to the end of the order. */
  failed(destination: Destination): void {
    const failed = this.#find(destination);
    if (failed === undefined) return;
    this.#failures++;
    for (const target of this.#targets()) {
      const isSame = failed.replicaId !== "" && target.replicaId === failed.replicaId;
      if (isSame) target.failure = this.#failures;
    }
    failed.failure = ++this.#failures;
  }

  /** Records which replica answered at an address. */
  welcomed(destination: Destination, replicaId: string): void {
    const target = this.#find(destination);
    if (target === undefined) return;
    target.replicaId = replicaId;
    target.failure = 0;
  }

  /**
   * Replaces the replicas that servers have listed. An empty list is ignored.
   * @returns the addresses skipped because they are not configured; reported only the first time
   */
  told(replicas: readonly ReplicaAddress[]): readonly string[] {
    const valid = replicas
      .filter(({ address }) => parseHostPort(address) !== undefined)
      .slice(0, MAX_DISCOVERED_REPLICAS);
    const mayUse = (address: string) => this.#usesListed || this.#names.has(address);
    this.#take(valid.filter(({ address }) => mayUse(address)));
    const others = valid.flatMap(({ address }) => (mayUse(address) ? [] : [address]));
    if (others.length === 0 || this.#hasPassedOver) return [];
    this.#hasPassedOver = true;
    return others;
  }

  #take(usable: readonly ReplicaAddress[]): void {
    if (usable.length === 0) return;
    const addresses = new Set(usable.map(({ address }) => address));
    for (const [name, { isConfigured }] of this.#names) {
      if (!isConfigured && !addresses.has(name)) this.#names.delete(name);
    }
    for (const { replicaId, address } of usable) {
      const name = this.#names.get(address) ?? this.#add(address, false);
      name.listedId = replicaId;
      const [only] = name.targets;
      // A name with several addresses may cover several replicas, whose ids are learned only by connecting.
      if (only !== undefined && name.targets.length === 1) only.replicaId = replicaId;
    }
  }

  /** Replaces the addresses of a host name. Addresses that were already known keep their failure history. */
  resolved(name: string, hosts: readonly string[]): void {
    const entry = this.#names.get(name);
    if (entry === undefined || hosts.length === 0) return;
    const { port } = splitHostPort(name);
    const addresses = [...new Set(hosts)]
      .slice(0, MAX_ADDRESSES_A_NAME)
      .map((host) => joinHostPort(host, port));
    entry.targets = addresses.map(
      (address) =>
        entry.targets.find((target) => target.address === address) ??
        newTarget(name, address, this.#random()),
    );
  }

  #add(name: string, isConfigured: boolean): Name {
    const entry = { isConfigured, listedId: "", targets: [newTarget(name, name, this.#random())] };
    this.#names.set(name, entry);
    return entry;
  }

  #find({ name, address }: Destination): Target | undefined {
    return this.#names.get(name)?.targets.find((target) => target.address === address);
  }

  #targets(): Target[] {
    return [...this.#names.values()].flatMap(({ targets }) => targets);
  }
}

/** @returns the host in `host:port` that needs a DNS lookup; `undefined` for an address. */
export function hostToResolve(name: string): string | undefined {
  if (name.startsWith("unix:") || name.startsWith("[") || IPV4.test(name)) return undefined;
  return hostOf(name);
}

export function formatDestination({ name, address }: Destination): string {
  return name === address ? name : `${name} (${address})`;
}

/** The placeholder destination that is used when no replica address is configured. */
const NOWHERE: Destination = { name: "", address: "" };

function newTarget(name: string, address: string, order: number): Target {
  return { name, address, order, failure: 0, replicaId: "" };
}

function isBefore(a: Target, b: Target): boolean {
  return a.failure === b.failure ? a.order < b.order : a.failure < b.failure;
}
