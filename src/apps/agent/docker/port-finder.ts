import { isDeepStrictEqual } from "node:util";
import type { DataPlane } from "../../../proxy/data-plane.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { Container } from "./core/container.ts";
import {
  DefaultPort,
  type DefaultPortVerdict,
  type FormerPorts,
  NO_VERDICT,
} from "./core/default-port.ts";
import { type FoundPorts, NO_OPEN_PORTS, type OpenPorts, portsToAdd } from "./core/open-ports.ts";
import type { HostProcesses } from "./io/host-processes.ts";
import type { Membership } from "./labels.ts";
import type { SavedMap } from "./saved-map.ts";

/** Reading the kernel's socket tables takes milliseconds, so the interval grows with the age of the process. */
const READ_INTERVAL = { minMs: 250, maxMs: 10_000, maxWithoutDefaultMs: 1_000, shareOfAge: 0.1 };

const MAX_WARNING_DELAY_MS = 600_000;

/** A replica that has just started says nothing about a service without instances, so silence counts as an answer. */
export const FIRST_UPDATE_MS = 1_000;

interface WatchedContainer {
  readonly container: Container;
  readonly membership: Membership | undefined;
  readonly isServing: boolean;
}

export interface PortFinderDependencies {
  readonly clock: Clock;
  readonly processes: HostProcesses;
  /** The host's own data plane, which looks up services. */
  readonly plane: DataPlane;
  /** By service. */
  readonly formerPorts: Pick<SavedMap<FormerPorts>, "get" | "set">;
}

/** Follows the ports on which a container's current process listens. */
export class PortFinder implements FoundPorts {
  open: OpenPorts = NO_OPEN_PORTS;
  /** The ports to register besides the listed ones, in the order in which they were found. */
  found: readonly number[] = [];
  /** The wall-clock time at which the last of them was found. */
  foundAtMs = 0;
  verdict: DefaultPortVerdict = NO_VERDICT;
  /** Whether the container only makes calls, whichever ports it opens. */
  isWithheld = false;
  #default: DefaultPort | undefined;
  readonly #createdAtMs: number;
  readonly #watched: WatchedContainer;
  readonly #deps: PortFinderDependencies;
  readonly #onChange: () => Promise<void>;
  #startedAtMs: number | undefined;
  #readAtMs = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> = Promise.resolve();
  #cancelRead: (() => void) | undefined;

  constructor(
    watched: WatchedContainer,
    deps: PortFinderDependencies,
    onChange: () => Promise<void>,
  ) {
    this.#watched = watched;
    this.#deps = deps;
    this.#onChange = onChange;
    this.#createdAtMs = deps.clock.nowMs();
  }

  /** Call after each change of the container, before its labels are read. */
  forgetFormerProcess(): void {
    const { startedAtMs } = this.#watched.container;
    if (startedAtMs === this.#startedAtMs) return;
    [this.#startedAtMs, this.open, this.found] = [startedAtMs, NO_OPEN_PORTS, []];
    [this.verdict, this.#default] = [NO_VERDICT, undefined];
  }

  /** Starts or ends the periodic reads. Call after the labels have been read. */
  update(): void {
    const { isServing, membership } = this.#watched;
    if (isServing && membership !== undefined) this.#schedule();
    else {
      this.#cancelRead?.();
      this.#cancelRead = undefined;
    }
  }

  /** Registers the ports that have opened, unless they were read a moment ago. Never rejects. */
  review(): Promise<void> {
    const isFresh = this.#deps.clock.nowMs() < this.#readAtMs + READ_INTERVAL.minMs;
    return isFresh ? this.#reading : this.read();
  }

  /** Registers the ports that have opened. Never rejects. */
  read(): Promise<void> {
    this.#readAtMs = this.#deps.clock.nowMs();
    this.#reading = this.#reading.then(() => this.#read());
    return this.#reading;
  }

  /** Gives up the found ports for good, because the service's other instances are absent during each deploy. */
  withhold(): void {
    [this.isWithheld, this.found, this.verdict] = [true, [], NO_VERDICT];
    void this.#onChange();
  }

  #mayAddPorts({ findsPorts, mayOnlyCall, service }: Membership): boolean {
    const { clock, plane } = this.#deps;
    const awaitsOtherInstances =
      mayOnlyCall &&
      plane.table.entry(service)?.origin === "waiting" &&
      clock.nowMs() < this.#createdAtMs + FIRST_UPDATE_MS;
    return findsPorts && !this.isWithheld && !awaitsOtherInstances;
  }

  #schedule(): void {
    const { clock } = this.#deps;
    const { container, membership } = this.#watched;
    const { minMs, shareOfAge } = READ_INTERVAL;
    const maxMs = READ_INTERVAL[this.verdict.lacksDefault ? "maxWithoutDefaultMs" : "maxMs"];
    const ageMs = clock.wallMs() - container.startedAtMs;
    // The ports of a container with a fixed list are read only for its warnings.
    const intervalMs =
      membership?.findsPorts === false
        ? Math.max(maxMs, Math.min(ageMs, MAX_WARNING_DELAY_MS))
        : Math.min(maxMs, Math.max(minMs, ageMs * shareOfAge));
    this.#cancelRead ??= clock.after(intervalMs, () => {
      this.#cancelRead = undefined;
      this.#schedule();
      void this.read();
    });
  }

  async #read(): Promise<void> {
    const { clock, processes } = this.#deps;
    const { container } = this.#watched;
    if (!this.#watched.isServing) return;
    const open = await processes.openPorts(container);
    const { membership, isServing } = this.#watched;
    if (!isServing || container.startedAtMs !== this.#startedAtMs) return;
    const registered = [...(membership?.listedPorts ?? []).map(({ port }) => port), ...this.found];
    const added =
      membership && this.#mayAddPorts(membership) ? portsToAdd(container, registered, open) : [];
    const state = (): unknown => [this.open, this.found, this.verdict];
    const former = state();
    [this.open, this.found] = [open, [...this.found, ...added]];
    if (added.length > 0) this.foundAtMs = clock.wallMs();
    if (membership?.findsPorts) this.#reviewDefault(container, membership);
    if (!isDeepStrictEqual(state(), former)) await this.#onChange();
  }

  /** @param container its state before the ports were read */
  #reviewDefault(container: Container, { service, listedPorts }: Membership): void {
    const { clock, formerPorts } = this.#deps;
    const [listed, found, open] = [listedPorts.map(({ port }) => port), this.found, this.open.tcp];
    if (found.length === 0 && !listed.some((port) => open.includes(port))) return;
    this.#default ??= new DefaultPort(formerPorts.get(service), clock.wallMs());
    const { shown } = this.verdict;
    this.verdict = this.#default.review(container, { listed, found, open }, clock.wallMs());
    if (this.verdict.shown && !isDeepStrictEqual(this.verdict.shown, shown))
      formerPorts.set(service, this.verdict.shown);
  }
}
