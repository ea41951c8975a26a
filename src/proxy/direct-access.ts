import { LOOPBACK } from "../client/own-address.ts";
import { type DirectAccess, formatDirectAccess } from "../shared/core/direct-access.ts";
import { joinHostPort, portOf } from "../shared/core/host-port.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import type { LocalNetwork } from "../shared/network/local-network-types.ts";
import type { InboundInstance } from "./inbound-address.ts";

/** The seconds between two reads of the applications' listening addresses. */
const LISTENERS_EVERY_SECONDS = 5;

/** The instances of a proxy whose ports need not be closed, or not yet. */
export interface OtherInstances {
  /** Their service's rules have not arrived yet. */
  readonly undecided: readonly InboundInstance[];
  /** Their service refuses no caller, or their settings leave the ports alone. */
  readonly unrestricted: readonly InboundInstance[];
}

/** Keeps other machines away from the ports on which applications listen themselves. */
export interface PortBlocker {
  /**
   * Is called every second, and after each change. Never rejects.
   * @param wanted the instances whose ports must be closed
   * @returns the keys of those whose ports are verified to be closed
   */
  block(wanted: readonly InboundInstance[], others: OtherInstances): Promise<ReadonlySet<string>>;
}

export interface DirectAccessDependencies {
  readonly network: LocalNetwork | undefined;
  readonly portBlocker: PortBlocker | undefined;
  /** Whether the instance's service refuses some caller; `undefined` while that is unknown. */
  refusesCallers(program: InboundInstance): boolean | undefined;
  /** Receives each new value of an instance's `DIRECT_ACCESS_LABEL`. */
  onDirectAccess(key: string, label: string): void;
}

interface WatchedProgram {
  readonly program: InboundInstance;
  /** What the listening addresses alone show; `undefined` if they must be read. */
  listening?: DirectAccess | undefined;
  label?: string;
}

/** Has the applications' own ports closed where that is wanted, and states for each instance whether they are. */
export class DirectAccessMonitor {
  readonly #deps: DirectAccessDependencies;
  readonly #watched = new Map<string, WatchedProgram>();
  #seconds = 0;
  #isReviewing = false;
  #isOutdated = false;

  constructor(deps: DirectAccessDependencies) {
    this.#deps = deps;
  }

  /** @param program the instance, with the ports on which the application itself listens */
  watch(program: InboundInstance): void {
    this.#watched.set(program.key, { program });
    void this.review();
  }

  forget(key: string): void {
    this.#watched.delete(key);
  }

  /** An application that has just become healthy has usually just opened its ports. */
  healthChanged(key: string): void {
    const watched = this.#watched.get(key);
    if (watched !== undefined) this.watch(watched.program);
  }

  secondPassed(): void {
    if (++this.#seconds % LISTENERS_EVERY_SECONDS === 0)
      for (const watched of this.#watched.values()) watched.listening = undefined;
    if (this.#watched.size > 0) void this.review();
  }

  /** Runs one review at a time, and another one if something has changed meanwhile. */
  async review(): Promise<void> {
    this.#isOutdated = true;
    if (this.#isReviewing) return;
    this.#isReviewing = true;
    while (this.#isOutdated) {
      this.#isOutdated = false;
      await this.#reviewOnce();
    }
    this.#isReviewing = false;
  }

  async #reviewOnce(): Promise<void> {
    const { portBlocker, network, refusesCallers, onDirectAccess } = this.#deps;
    const all = [...this.#watched.values()];
    const {
      wanted = [],
      undecided = [],
      unrestricted = [],
    } = Object.groupBy(
      all.map(({ program }) => program),
      (program) => {
        const refuses = mayBlock(program) && refusesCallers(program);
        if (refuses === undefined) return "undecided";
        return refuses ? "wanted" : "unrestricted";
      },
    );
    const blocked = await portBlocker?.block(wanted, { undecided, unrestricted });
    // Concurrent reads share one pass over the kernel's tables.
    const reviews = all.map(async (watched) => {
      const { program } = watched;
      let found: DirectAccess = { state: "closed" };
      if (!blocked?.has(program.key)) {
        watched.listening ??= await accessByListeners(program, network);
        const isDeferred = portBlocker !== undefined && !wanted.includes(program);
        found = withMode(watched.listening, program, isDeferred);
      }
      const label = formatDirectAccess(found);
      if (label === watched.label || this.#watched.get(program.key) !== watched) return;
      watched.label = label;
      onDirectAccess(program.key, label);
    });
    await Promise.all(reviews);
  }
}

/** Rules would also close an inbound port with the application's number, which must then listen on another address. */
function mayBlock({
  directAccess,
  inbound = "",
  instance,
  otherAddresses,
}: InboundInstance): boolean {
  const isContainer = otherAddresses !== undefined;
  const sharesNumber = !isContainer && instance.ports.some(({ port }) => port === portOf(inbound));
  return directAccess === "blocked" && !sharesNumber;
}

/** @param isDeferred whether a blocker exists, but has not been asked to close the ports */
function withMode(
  listening: DirectAccess,
  program: InboundInstance,
  isDeferred: boolean,
): DirectAccess {
  if (listening.state === "closed") return listening;
  if (program.directAccess === "firewalled") return { state: "firewalled" };
  return mayBlock(program) && isDeferred ? { state: "pending" } : listening;
}

/** Judges by the addresses on which the application listens, as if the machine had no firewall. */
async function accessByListeners(
  program: InboundInstance,
  network: LocalNetwork | undefined,
): Promise<DirectAccess> {
  const { instance, programHost = LOOPBACK } = program;
  if (network === undefined) return { state: "open" };
  if (program.isStandIn || !runsOn(program, network))
    return { state: "open", address: joinHostPort(programHost, instance.ports[0]?.port ?? 0) };
  // The kernel's tables are unreadable wherever the machine's id is.
  if (network.listeningAt === undefined || network.machine === "") return { state: "open" };
  const reads = instance.ports.map(async ({ port }) =>
    ((await network.listeningAt?.(port)) ?? []).map((host) => ({ host, port })),
  );
  const listeners = (await Promise.all(reads))
    .flat()
    .filter(({ host, port }) => joinHostPort(host, port) !== program.inbound);
  const exposed = listeners.find(({ host }) => !isThisMachine(host));
  if (exposed) return { state: "open", address: joinHostPort(exposed.host, exposed.port) };
  return { state: listeners.length > 0 ? "closed" : "pending" };
}

/** Whether the application shares the agent's network, so that the agent's firewall and tables cover its ports. */
export function runsOn(
  { programHost = LOOPBACK }: InboundInstance,
  network: Pick<LocalNetwork, "has">,
): boolean {
  return isThisMachine(programHost) || network.has(programHost);
}
