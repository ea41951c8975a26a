import { errorMessage } from "../../../shared/core/mesh-error.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Prober, ProbeTarget } from "../../../shared/probe/prober.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { type Container, type ContainerStop, findStop, type SentSignal } from "./core/container.ts";
import type { DockerEngine } from "./io/engine.ts";
import type { HostProcesses } from "./io/host-processes.ts";

/** An application that passes all these probes is taken to ignore its signal. */
const LISTENING_CHECKS = { count: 4, intervalMs: 500, timeoutMs: 3_000 };

interface Dependencies {
  readonly clock: Clock;
  readonly log: Log;
  readonly engine: DockerEngine;
  readonly processes: HostProcesses;
  readonly prober: Prober;
}

/** Sends a container the stop signal that SIGCONT has replaced, and observes its effect. */
export class StopSignal {
  /** Set while Docker has yet to confirm a signal. */
  sending: Promise<void> | undefined;
  readonly #deps: Dependencies;
  #container: Container;
  #reported: readonly SentSignal[] = [];
  #sent: readonly SentSignal[] = [];
  #isDockerStopping = false;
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
  update(container: Container, reported = this.#reported): void {
    const { clock } = this.#deps;
    [this.#container, this.#reported] = [container, reported];
    const { stop } = this;
    this.#cancelDeadline?.();
    if (stop?.owedSignal === undefined) return;
    const leftMs = Math.max(0, stop.drainUntilMs - clock.wallMs());
    this.#cancelDeadline = clock.after(this.#isDockerStopping ? 0 : leftMs, () => this.send());
  }

  /** Docker closes its API before it stops the containers at a shutdown. No replacement follows, so nothing is drained. */
  noteDockerStopping(): void {
    this.#isDockerStopping = true;
    // With socket activation, a request to the closed API hangs instead of failing.
    if (this.sending !== undefined && this.#container.pid > 0)
      [this.sending, this.#sent] = [undefined, []];
    this.send();
  }

  /** Sends the signal once for each stop, because many applications exit immediately at a second signal. */
  send(): void {
    const { log, engine, processes } = this.#deps;
    const { stop } = this;
    this.#cancelDeadline?.();
    if (stop?.owedSignal === undefined) return;
    const [container, signal] = [this.#container, stop.owedSignal];
    this.#sent = [{ signal, atMs: stop.beganAtMs }];
    // The API comes first otherwise, because its event tells a restarted agent that the signal was sent.
    if (this.#isDockerStopping && processes.signal(container, signal)) return;
    const sending: Promise<void> = engine
      .signal(container.id, signal)
      .catch((error: unknown) => {
        if (this.sending !== sending || processes.signal(container, signal)) return;
        this.#sent = [];
        log.warn(
          { container: container.name, why: errorMessage(error) },
          "the agent could not send the container's stop signal",
        );
      })
      .finally(() => {
        if (this.sending === sending) this.sending = undefined;
      });
    this.sending = sending;
  }

  /** Sends the signal, and resolves with whether the application keeps serving, as it does under `sh -c`. */
  async isIgnored(target: ProbeTarget | undefined, cancelled: AbortSignal): Promise<boolean> {
    const { clock, prober } = this.#deps;
    const { count, intervalMs, timeoutMs } = LISTENING_CHECKS;
    this.send();
    for (let check = 0; check < count; check++) {
      if (target === undefined || this.stop === undefined) return false;
      await pause(clock, intervalMs, cancelled).catch(() => undefined);
      if (cancelled.aborted || !(await prober.probe(target, timeoutMs, cancelled)).ok) return false;
    }
    return true;
  }
}
