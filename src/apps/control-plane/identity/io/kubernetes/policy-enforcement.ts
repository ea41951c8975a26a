import type { Prober, TcpProbeTarget } from "../../../../../shared/probe/prober.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { pause } from "../../../../../shared/timing/pause.ts";

const TIMEOUT_MS = 2_000;
const INTERVAL_MS = 3_000;

/** A port that has been open counts as closed after this many failed connections in a row. */
const MAX_FAILURES = 3;

/** A port is no longer tested when no agent has asked about it for longer than a long poll takes. */
const UNASKED_MS = 60_000;

interface TestedPort {
  readonly firstTest: Promise<void>;
  failures: number;
  askedAtMs: number;
}

/**
 * Tests whether the network enforces the policies that close an inbound port. Many clusters store NetworkPolicies and
 * enforce none, and their pods must still become ready.
 */
export class PolicyEnforcement {
  readonly #prober: Prober<TcpProbeTarget>;
  readonly #clock: Clock;
  readonly #changed: (host: string) => void;
  readonly #ports = new Map<string, TestedPort>();
  readonly #stopped = new AbortController();

  constructor(prober: Prober<TcpProbeTarget>, clock: Clock, changed: (host: string) => void) {
    this.#prober = prober;
    this.#clock = clock;
    this.#changed = changed;
  }

  /** Waits for the first test of a port, so that a pod's move to another replica does not change its health. */
  async isClosed(host: string, port: number): Promise<boolean> {
    const key = `${host} ${port}`;
    const tested = this.#ports.getOrInsertComputed(key, () => ({
      firstTest: this.#test(key, { kind: "tcp", host, port }),
      failures: MAX_FAILURES,
      askedAtMs: 0,
    }));
    tested.askedAtMs = this.#clock.nowMs();
    await tested.firstTest;
    return tested.failures >= MAX_FAILURES;
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #test(key: string, target: TcpProbeTarget): Promise<void> {
    const { signal } = this.#stopped;
    const { ok } = await this.#prober.probe(target, TIMEOUT_MS, signal);
    const tested = this.#ports.get(key);
    if (tested === undefined || signal.aborted) return;
    const wasClosed = tested.failures >= MAX_FAILURES;
    tested.failures = ok ? 0 : tested.failures + 1;
    if (wasClosed !== tested.failures >= MAX_FAILURES) this.#changed(target.host);
    if (this.#clock.nowMs() - tested.askedAtMs > UNASKED_MS) this.#ports.delete(key);
    else
      void pause(this.#clock, INTERVAL_MS, signal).then(
        () => this.#test(key, target),
        () => undefined,
      );
  }
}
