import { errorMessage } from "../../../shared/core/mesh-error.ts";
import { tcpProber } from "../../../shared/probe/tcp-prober.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { type Container, type ContainerStop, findStop, type SentSignal } from "./core/container.ts";
import type { ContainerDependencies } from "./managed-container.ts";

/** An application that still accepts connections after these checks is taken to ignore its signal. */
const LISTENING_CHECKS = { count: 4, intervalMs: 500 };

/** When Docker shuts down, the agent stops together with the containers, and no replacement follows a drain. */
const SHUTDOWN_DRAIN_MS = 500;

type Dependencies = Pick<ContainerDependencies, "clock" | "log" | "engine" | "processes">;

/** Sends a container the stop signal that SIGCONT has replaced, and observes its effect. */
export class StopSignal {
  /** Resolves when the latest signal has been sent. */
  sending: Promise<void> | undefined;
  readonly #deps: Dependencies;
  #container: Container;
  #reported: readonly SentSignal[] = [];
  #sent: readonly SentSignal[] = [];
  #cancelDeadline: (() => void) | undefined;

  constructor(container: Container, deps: Dependencies) {
    this.#container = container;
    this.#deps = deps;
  }

  /** `undefined` unless the container is stopping. */
  get stop(): ContainerStop | undefined {
    return findStop(this.#container, this.#reported, this.#deps.clock.wallMs(), this.#sent);
  }

  /** The deadline has its own timer, because a drain can overrun while the control plane hangs. */
  update(container: Container, isAgentStopping: boolean, reported = this.#reported): void {
    const { clock } = this.#deps;
    [this.#container, this.#reported] = [container, reported];
    const { stop } = this;
    this.#cancelDeadline?.();
    if (stop?.owedSignal === undefined) return;
    const leftMs = Math.max(0, stop.drainUntilMs - clock.wallMs());
    const delayMs = isAgentStopping ? Math.min(leftMs, SHUTDOWN_DRAIN_MS) : leftMs;
    this.#cancelDeadline = clock.after(delayMs, () => this.send());
  }

  /** Sends the signal once for each stop, because many applications exit immediately at a second signal. */
  send(): void {
    const { log, engine, processes } = this.#deps;
    const { stop } = this;
    this.#cancelDeadline?.();
    if (stop?.owedSignal === undefined) return;
    this.#sent = [{ signal: stop.owedSignal, atMs: stop.beganAtMs }];
    // Docker closes its API before it stops the containers at a shutdown.
    if (processes.signal(this.#container, stop.owedSignal)) return;
    const { id, name } = this.#container;
    this.sending = engine.signal(id, stop.owedSignal).catch((error: unknown) => {
      this.#sent = [];
      log.warn(
        { container: name, why: errorMessage(error) },
        "the agent could not send the container's stop signal",
      );
    });
  }

  /** Sends the signal, and resolves with whether the application keeps listening, as it does under `sh -c`. */
  async isIgnored(port: number, cancelled: AbortSignal): Promise<boolean> {
    const { count, intervalMs } = LISTENING_CHECKS;
    const target = { kind: "tcp", host: this.#container.address, port } as const;
    this.send();
    for (let check = 0; check < count; check++) {
      if (cancelled.aborted || this.stop === undefined) return false;
      await pause(this.#deps.clock, intervalMs, cancelled).catch(() => undefined);
      if (cancelled.aborted || !(await tcpProber.probe(target, intervalMs, cancelled)).ok)
        return false;
    }
    return true;
  }
}
