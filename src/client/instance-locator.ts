import { isLoopback, isThisMachine } from "../shared/core/loopback.ts";
import { machineFor } from "../shared/core/machine-tag.ts";
import type { Log } from "../shared/log/log.ts";
import type { LocalNetwork } from "../shared/network/local-network-types.ts";
import type { ProbeResult, Prober } from "../shared/probe/prober.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { LocalInstance } from "./local-instance.ts";
import { chooseOwnAddress, LOOPBACK, type OwnAddressMode } from "./own-address.ts";
import { withLoopbackSearch } from "./searching-prober.ts";

/** The retry interval for finding a network route. The network or DNS may become available only after startup. */
const ROUTE_RETRY_MS = 1_000;

/** A short timeout is enough, because a local connection is accepted or refused immediately. */
const LOOK_TIMEOUT_MS = 1_000;

export interface AddressFinderOptions {
  readonly controlPlanes: readonly string[];
  readonly network: LocalNetwork;
  readonly prober: Prober;
  readonly clock: Clock;
  readonly log: Log;
}

interface Search {
  readonly signal: AbortSignal;
  readonly located: (local: LocalInstance) => void;
}

/** Chooses addresses for instances that configure none, and detects programs that listen on an unexpected address. */
export class InstanceAddressFinder {
  readonly #options: AddressFinderOptions;
  readonly #searches = new Map<string, AbortController>();

  constructor(options: AddressFinderOptions) {
    this.#options = options;
  }

  /** @param located receives the instance with its address, and is called again if the program listens on ::1 */
  add(local: LocalInstance, located: Search["located"]): void {
    this.remove(local.key);
    const abort = new AbortController();
    this.#searches.set(local.key, abort);
    const search = { signal: abort.signal, located };
    const { addressChoice } = local;
    if (addressChoice === undefined) this.#lookFor(this.#tagged(local), search);
    else if (this.#options.controlPlanes.every(isLoopback))
      this.#lookFor(this.#at(local, LOOPBACK), search);
    else this.#choose(local, addressChoice, search, true);
  }

  remove(key: string): void {
    this.#searches.get(key)?.abort();
    this.#searches.delete(key);
  }

  stop(): void {
    for (const key of [...this.#searches.keys()]) this.remove(key);
  }

  #choose(local: LocalInstance, choice: OwnAddressMode, search: Search, isFirst: boolean): void {
    const { controlPlanes, network, clock, log } = this.#options;
    const { signal } = search;
    const instance = local.key;
    chooseOwnAddress(choice, controlPlanes, network).then(
      (address) => {
        if (signal.aborted) return;
        log.info({ instance, address }, "chose the address of the instance");
        this.#lookFor(this.#at(local, address), search);
      },
      ({ message: problem }: Error) => {
        if (signal.aborted) return;
        if (isFirst) log.warn({ instance, problem }, "the instance waits for its address");
        const cancel = clock.after(ROUTE_RETRY_MS, () => {
          signal.removeEventListener("abort", cancel);
          this.#choose(local, choice, search, false);
        });
        signal.addEventListener("abort", cancel);
      },
    );
  }

  #lookFor(local: LocalInstance, search: Search): void {
    const { probe, instance, programHost: host = instance.address.value } = local;
    const isHere = isThisMachine(host) || this.#options.network.has(host);
    if (!isHere || (probe === undefined && !local.isLookedFor)) {
      search.located(local);
      return;
    }
    let isMoved = false;
    let isReported = false;
    const prober = withLoopbackSearch(
      probe?.prober ?? this.#options.prober,
      local.otherProgramHost,
      (found): ProbeResult => {
        const moved = this.#moved(local, found);
        if (moved !== undefined && !search.signal.aborted) {
          isMoved = true;
          this.#options.log.info({ instance: local.key, address: found }, "found the program");
          search.located(moved);
        }
        const detail = whyUnreachable(found, host);
        if (!isMoved && !isReported) this.#options.log.warn({ instance: local.key }, detail);
        isReported = true;
        return { ok: false, detail };
      },
    );
    if (probe !== undefined) {
      search.located({ ...local, probe: { ...probe, prober } });
      return;
    }
    const target = { kind: "tcp", host, port: instance.ports[0]?.port ?? 0 } as const;
    void prober.probe(target, LOOK_TIMEOUT_MS, search.signal).then(() => {
      if (!isMoved && !search.signal.aborted) search.located(local);
    });
  }

  /** Moves an instance to `host`. @returns `undefined` if its address is set explicitly or is not a loopback address */
  #moved(local: LocalInstance, host: string): LocalInstance | undefined {
    const { programHost, addressChoice, instance, sourceAddress = host } = local;
    // Rejects a host of another IP family: health checks would pass, but `sourceAddress` could not connect to it.
    if (sourceAddress.includes(":") !== host.includes(":")) return undefined;
    if (programHost !== undefined) return { ...probedAt(local, host), programHost: host };
    const isChosenLoopback = addressChoice !== undefined && isThisMachine(instance.address.value);
    return isChosenLoopback ? this.#at(local, host) : undefined;
  }

  #at(local: LocalInstance, value: string): LocalInstance {
    return this.#tagged({
      ...probedAt(local, local.programHost ?? value),
      instance: { ...local.instance, address: { kind: "ip", value } },
    });
  }

  #tagged(local: LocalInstance): LocalInstance {
    return { ...local, machine: machineFor(local.instance.address, this.#options.network.machine) };
  }
}

function probedAt(local: LocalInstance, host: string): LocalInstance {
  const { probe } = local;
  return { ...local, probe: probe && { ...probe, target: { ...probe.target, host } } };
}

function whyUnreachable(found: string, host: string): string {
  const what = `the program accepts connections on ${found}, but not on ${host}: let it listen there`;
  if (isThisMachine(host)) return `${what}, or set the instance's address to ${found}`;
  return `${what}, or use an agent with --inbound auto; if all callers run on this machine, set the instance's address to ${found}`;
}
