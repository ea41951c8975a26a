import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hostOf, joinHostPort, splitHostPort } from "../../../../shared/core/host-port.ts";
import { errorMessage, MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { LocalNetwork } from "../../../../shared/network/local-network-types.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { FaultDescription } from "../core/peer-report.ts";

/** An empty marker file: the advertised address was a local interface address, not a host name or NAT address. */
const IS_LOCAL = "address-is-local";

/** An interface may get its address late during a boot, so a missing address is not replaced at once. */
const MISSING_GRACE_MS = 10_000;

type Network = Pick<LocalNetwork, "has" | "routeTo">;

export interface OwnAddressOptions {
  readonly replicaId: string;
  readonly stateDir: string;
  /** The configured address. If it is unset, the replica switches to a new address when the machine's IP changes. */
  readonly configured: string | undefined;
  readonly stored: () => string;
  readonly peers: () => readonly string[];
  /** Asks the peers to connect to this process at the address. Rejects with the reason if no peer succeeds. */
  readonly verify: (address: string) => Promise<void>;
  readonly network: Network;
  readonly clock: Clock;
  readonly log: Log;
}

/** A replica's advertised address. The stored address is used until a peer has reached the replica at a new address. */
export class OwnAddress {
  readonly #options: OwnAddressOptions;
  #current: string;
  #isVerified: boolean;
  #missingSinceMs: number | undefined;
  #whyUnverified = "";

  constructor(options: OwnAddressOptions) {
    const { configured, stored, peers } = options;
    this.#options = options;
    // Without peers, no process can verify the configured address, so accept it as given.
    this.#current = (peers().length === 0 && configured) || stored();
    this.#isVerified = this.#isUsable;
  }

  get current(): string {
    return this.#current;
  }

  /** Whether this process is known to own the address. If false, the process may be a clone on a copied disk. */
  get isVerified(): boolean {
    return this.#isVerified;
  }

  get fault(): FaultDescription | undefined {
    const { replicaId, configured, peers } = this.#options;
    if (this.#isUsable) return undefined;
    const cause = this.#whyUnverified === "" ? "" : ` (${this.#whyUnverified})`;
    const rebuild =
      "; if most machines have new addresses, stop the replica with the newest resources and run `weir init --cluster --alone --advertise ADDRESS` there";
    const restart = `restart ${replicaId} with an --advertise address that the other machines can reach${peers().length > 0 ? rebuild : ""}`;
    if (configured !== undefined)
      return {
        description: `no peer has reached replica ${replicaId} at its new address ${configured}${cause}`,
        fix: restart,
      };
    return {
      description: `the machine of replica ${replicaId} does not have its stored address ${hostOf(this.#current)}${cause}`,
      fix: `bring that address up, or ${restart}`,
    };
  }

  /** Looks for a new address if one is needed. Calls must not overlap. Rejects while the replica has no usable address. */
  async refresh(): Promise<void> {
    const { configured, stored, network, stateDir, verify, log } = this.#options;
    // Prefer the stored address, because recording a new address needs a quorum.
    if (configured === undefined && network.has(hostOf(stored()))) this.#current = stored();
    if (this.#isUsable) {
      [this.#isVerified, this.#missingSinceMs, this.#whyUnverified] = [true, undefined, ""];
      const isLocal = network.has(hostOf(this.#current));
      if (isLocal || this.#current !== stored()) saveIsAddressLocal(stateDir, isLocal);
      return;
    }
    try {
      const candidate = configured ?? (await this.#guess());
      await verify(candidate);
      log.warn(
        { from: this.#current, to: candidate },
        "a peer has reached this replica at a new address, which replaces the stored address",
      );
      [this.#current, this.#isVerified] = [candidate, true];
      saveIsAddressLocal(stateDir, network.has(hostOf(candidate)));
    } catch (cause) {
      this.#whyUnverified = errorMessage(cause);
      const { fault } = this;
      throw fault ? new Error(`${fault.description}; ${fault.fix}`, { cause }) : cause;
    }
  }

  get #isUsable(): boolean {
    const { configured, stateDir, network } = this.#options;
    if (configured !== undefined) return configured === this.#current;
    return network.has(hostOf(this.#current)) || !existsSync(join(stateDir, IS_LOCAL));
  }

  async #guess(): Promise<string> {
    const { clock, peers, network } = this.#options;
    this.#missingSinceMs ??= clock.nowMs();
    if (clock.nowMs() - this.#missingSinceMs < MISSING_GRACE_MS)
      throw new Error("the replica is waiting for the network");
    return joinHostPort(
      await sourceAddressToPeers(peers(), network),
      splitHostPort(this.#current).port,
    );
  }
}

export function saveIsAddressLocal(stateDir: string, isLocal: boolean): void {
  const path = join(stateDir, IS_LOCAL);
  if (!isLocal) rmSync(path, { force: true });
  else if (!existsSync(path)) writeFileSync(path, "");
}

/** Returns the local IP address from which this machine reaches one of the replicas. @throws MeshError UNREACHABLE */
export async function sourceAddressToPeers(
  addresses: readonly string[],
  network: Network,
): Promise<string> {
  let why = "no other replica is known";
  for (const address of addresses) {
    try {
      return (await network.routeTo(address)).source;
    } catch (error) {
      why = `there is no route to ${address}: ${errorMessage(error)}`;
    }
  }
  throw new MeshError("UNREACHABLE", why);
}
