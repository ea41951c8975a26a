import type { ServiceKey } from "../../../shared/core/names.ts";
import type { DockerProblem } from "../../../shared/core/status-report.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { type Container, SIGNAL } from "./core/container.ts";
import { groupCallersFirst } from "./core/stop-order.ts";
import type { ContainerDependencies, ManagedContainer } from "./managed-container.ts";

/** Compose handles services in parallel. It creates a caller's replacement, and stops the caller, at most this much later. */
const CALLER_LAG_MS = { create: 1_500, stop: 5_000 };

const CHECK_MS = 50;

/** The share of a container's drain time that it may spend on waiting for its callers. */
const MAX_WAITING_SHARE = 0.8;

/**
 * Handles deploys that replace a service together with its caller. Compose starts no replacement until all replaced
 * containers of the project have exited, so holding cannot save the old caller's requests.
 */
export class ComposeDeploys {
  readonly #deps: ContainerDependencies;
  readonly #containers: ReadonlyMap<string, ManagedContainer>;

  constructor(deps: ContainerDependencies, containers: ReadonlyMap<string, ManagedContainer>) {
    this.#deps = deps;
    this.#containers = containers;
  }

  /** Keeps a stopping container in service until the callers that the same deploy replaces have drained. */
  async waitForCallers(called: ManagedContainer, drainMs: number): Promise<void> {
    const { clock } = this.#deps;
    const startMs = clock.nowMs();
    const callers = this.#callersOf(called);
    while (called.awaitsStopSignal) {
      const waitedMs = clock.nowMs() - startMs;
      const mayBeReplaced = ({ membership, isStopping }: ManagedContainer): boolean =>
        waitedMs < CALLER_LAG_MS.create ||
        (this.#containersOf(membership?.service, "created").length > 0 &&
          (isStopping || waitedMs < CALLER_LAG_MS.stop));
      const isNeeded = callers.some((one) => one.isRegistered && mayBeReplaced(one));
      if (!isNeeded || waitedMs >= MAX_WAITING_SHARE * drainMs) return;
      await pause(clock, CHECK_MS);
    }
  }

  /**
   * Fails the held requests that delay the replacement for which they wait. Such a request would keep its caller
   * draining until the timeout, and all replaced services would be down for that long.
   */
  breakDeadlocks(isAgentStopping: boolean): void {
    const { proxies } = this.#deps;
    for (const { config } of proxies.all)
      for (const called of proxies.calledBy(config.program))
        if (
          called.heldCount > 0 &&
          this.#blocksReplacement(config.program, called.key, isAgentStopping)
        )
          called.holdGeneration += 1;
  }

  /** Reports `depends_on` between drained services. Compose then removes the called service before it stops the caller. */
  problems(): DockerProblem[] {
    const drained = [...this.#containers.values()].flatMap(({ container, isRegistered }) =>
      isRegistered && container.stopSignal === SIGNAL.cont ? container : [],
    );
    const services = new Set(drained.map((one) => `${one.project}/${one.composeService}`));
    return drained.flatMap(({ name, project, dependsOn }) => {
      const names = dependsOn
        .filter((one) => services.has(`${project}/${one}`))
        .sort()
        .join(", ");
      const description = `it has depends_on for ${names}, so a deploy that replaces both fails its last calls; remove that entry, or deploy one service at a time with --no-deps`;
      return names === "" ? [] : { container: name, description, isBlocking: false };
    });
  }

  /** Omits the callers in a cycle with the service, because they would wait for each other. */
  #callersOf({ membership, container: { project } }: ManagedContainer): ManagedContainer[] {
    if (membership === undefined || project === undefined) return [];
    const { proxies } = this.#deps;
    const calls = new Map(
      Array.from(proxies.all, ({ config: { program } }) => [
        program,
        proxies.calledBy(program).map(({ key }) => key),
      ]),
    );
    const cycle = groupCallersFirst(calls).find((group) => group.includes(membership.service));
    return [...calls]
      .filter(([caller, called]) => called.includes(membership.service) && !cycle?.includes(caller))
      .flatMap(([caller]) => this.#containersOf(caller, "running"))
      .filter(({ container }) => container.project === project);
  }

  #blocksReplacement(caller: ServiceKey, called: ServiceKey, isAgentStopping: boolean): boolean {
    if (this.#containersOf(called, "running").length > 0) return isAgentStopping;
    const callers = this.#containersOf(caller, "running");
    return (
      callers.length > 0 &&
      this.#containersOf(called, "created").some(
        ({ container: { project } }) =>
          project !== undefined &&
          callers.every((one) => one.isStopping && one.container.project === project),
      )
    );
  }

  #containersOf(service: ServiceKey | undefined, state: Container["state"]): ManagedContainer[] {
    return [...this.#containers.values()].filter(
      ({ membership, container }) =>
        membership?.service === service && container.state === state && !container.isOneOff,
    );
  }
}
