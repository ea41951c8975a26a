import type { Container } from "./container.ts";
import { FIRST_EPHEMERAL_PORT } from "./open-ports.ts";

/** How long a process without a health check gets to open a listed port, because a debugger or metrics port often opens long before it. */
const LISTED_PORT_WAIT_MS = 30_000;

/** How long after its first port a process gets to open the others. Callers hold their requests for 15 s by default. */
const FURTHER_PORTS_WAIT_MS = 10_000;

/** What a service's last container on this host has shown about its ports. */
export interface FormerPorts {
  /** The unlisted ports that it opened at its start, except those that the kernel may have chosen. */
  readonly found: readonly number[];
  /** The listed or found port that took the calls that name none. */
  readonly defaultPort?: number | undefined;
}

interface SeenPorts {
  readonly listed: readonly number[];
  readonly found: readonly number[];
  readonly open: readonly number[];
}

export interface DefaultPortVerdict {
  /** The found port that takes the place of the listed ones, none of which has opened. */
  readonly substitute?: number | undefined;
  /** Whether it is unknown which of the open ports is meant by a caller that names none. */
  readonly lacksDefault?: boolean;
  /** Whether the process is past the time in which it is expected to open a listed port. */
  readonly hasStarted?: boolean;
  /** The ports of which any one could be meant, if the process has started and has several. */
  readonly rivals: readonly number[];
  /** The ports that the callers of the replaced container may need, and that are still expected to open. */
  readonly awaited: readonly number[];
  /** What to remember for the container's own replacement. */
  readonly shown?: FormerPorts | undefined;
}

export const NO_VERDICT: DefaultPortVerdict = { rivals: [], awaited: [] };

/** Decides which port of one process takes the calls that name none. */
export class DefaultPort {
  readonly #former: FormerPorts;
  readonly #openedAtMs: number;
  #early: readonly number[] = [];
  /** Once it is set, only a listed port can replace it. */
  #settled: number | undefined;

  /** @param openedAtMs the wall-clock time at which the process opened its first port */
  constructor(former: FormerPorts | undefined, openedAtMs: number) {
    this.#former = former ?? { found: [] };
    this.#openedAtMs = openedAtMs;
  }

  review(
    { startedAtMs, hasPassedHealthCheck }: Pick<Container, "startedAtMs" | "hasPassedHealthCheck">,
    { listed, found, open }: SeenPorts,
    wallMs: number,
  ): DefaultPortVerdict {
    const usual = this.#former.defaultPort;
    const isListed = (port = 0): boolean => listed.includes(port);
    if (!isListed(this.#settled))
      this.#settled = listed.find((port) => open.includes(port)) ?? this.#settled;
    const isOverdue = wallMs >= startedAtMs + LISTED_PORT_WAIT_MS;
    const isOpening = wallMs < this.#openedAtMs + FURTHER_PORTS_WAIT_MS;
    if (isOpening) this.#early = found.filter(isFixed);
    // The prober waits for a listed port by itself.
    const mayWait = isOpening && !isOverdue && ![this.#settled, usual].some(isListed);
    const awaited = this.#former.found.filter((port) => mayWait && !open.includes(port));
    const hasStarted = awaited.length === 0 && (isOverdue || hasPassedHealthCheck);
    const candidates = this.#candidatesAmong(found);
    const only = candidates.length === 1 ? candidates[0] : undefined;
    if (hasStarted || only === usual) this.#settled ??= only;
    const chosen = this.#settled ?? (listed.length === 0 ? only : undefined);
    const rivals = chosen === undefined && hasStarted ? candidates : [];
    return {
      substitute: isListed(chosen) ? undefined : chosen,
      lacksDefault: chosen === undefined,
      hasStarted,
      rivals,
      awaited,
      shown: awaited.length === 0 ? this.#shown(rivals) : undefined,
    };
  }

  /** A process that is still starting, or never gets that far, must not erase what its predecessor has shown. */
  #shown(rivals: readonly number[]): FormerPorts | undefined {
    const isTelling =
      this.#settled !== undefined || rivals.length > 0 || this.#former.defaultPort === undefined;
    return isTelling ? { found: this.#early, defaultPort: this.#settled } : undefined;
  }

  #candidatesAmong(found: readonly number[]): readonly number[] {
    const { defaultPort: usual, found: formerlyFound } = this.#former;
    if (usual !== undefined && found.includes(usual)) return [usual];
    // A port that was open beside the default one serves something else, such as metrics.
    const sidePorts = usual === undefined ? [] : formerlyFound;
    return (found.some(isFixed) ? found.filter(isFixed) : found).filter(
      (port) => !sidePorts.includes(port),
    );
  }
}

function isFixed(port: number): boolean {
  return port < FIRST_EPHEMERAL_PORT;
}
