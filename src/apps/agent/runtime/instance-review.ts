import { isDeepStrictEqual } from "node:util";
import { type InboundInstance, inboundLabels } from "../../../proxy/inbound-address.ts";
import { SOURCE_ADDRESS_LABEL, SOURCE_LOOPBACK } from "../../../shared/core/agent-labels.ts";
import type { HostPort } from "../../../shared/core/host-port.ts";
import { describeMismatch, type ProtocolMismatch } from "../../../shared/core/status-report.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

/** The delay before the first check. By then the access rules are known, and an HTTP service with traffic has responded. */
const FIRST_AFTER_MS = 3_000;

/** The delay before a non-HTTP port is rechecked, because a starting server may close connections without a response. */
const AGAIN_AFTER_MS = 30_000;

export interface SetupCheckDependencies {
  readonly clock: Clock;
  readonly log: Log;
  /** Returns why the port does not appear to speak HTTP, or `undefined`. See `apps/agent/runtime/http-detector.ts`. */
  whyNotHttp(address: HostPort, maySend: boolean, signal: AbortSignal): Promise<string | undefined>;
}

export interface CheckedInstance {
  /** The instance, with the ports on which the application itself listens. */
  readonly placed: InboundInstance;
  enforcesRules(): boolean;
  /** Whether the inbound listener of the port with this index has relayed a successful response. */
  hasServed(portIndex: number): boolean;
  changed(): void;
}

/** Warns if a TCP service sees remote callers as local, or if a non-HTTP port is registered as HTTP. */
export class InstanceSetupChecker {
  /** The address at which the health check reached the application. */
  located: Pick<InboundInstance, "probe" | "programHost"> | undefined;
  #mismatch: ProtocolMismatch | undefined;
  readonly #instance: CheckedInstance;
  readonly #deps: SetupCheckDependencies;
  readonly #abort = new AbortController();
  #cancel: (() => void) | undefined;

  constructor(instance: CheckedInstance, deps: SetupCheckDependencies) {
    this.#instance = instance;
    this.#deps = deps;
  }

  /** The instance labels that describe the application to callers and to `weir check`. */
  get labels(): Record<string, string | undefined> {
    const { programHost } = this.located ?? {};
    const placed = { ...this.#instance.placed, ...(programHost !== undefined && { programHost }) };
    return inboundLabels(placed);
  }

  get mismatch(): ProtocolMismatch | undefined {
    return this.#mismatch;
  }

  /** Schedules the first check, once the instance is registered and healthy. Only the first call has an effect. */
  start(): void {
    if (this.#abort.signal.aborted) return;
    this.#cancel ??= this.#deps.clock.after(FIRST_AFTER_MS, () => {
      this.#checkSource();
      void this.#checkProtocol();
    });
  }

  stop(): void {
    this.#abort.abort();
    this.#cancel?.();
  }

  #checkSource(): void {
    const { placed, enforcesRules } = this.#instance;
    if (this.labels[SOURCE_ADDRESS_LABEL] !== SOURCE_LOOPBACK || enforcesRules()) return;
    this.#deps.log.warn(
      { instance: placed.key },
      "all callers reach this TCP service from 127.0.0.1, and many databases ask local clients for no password. Set --source-address, or add access rules",
    );
  }

  async #checkProtocol(): Promise<void> {
    const { clock, log } = this.#deps;
    const found = await this.#findOtherProtocol();
    if (this.#abort.signal.aborted) return;
    if (found !== undefined)
      this.#cancel = clock.after(AGAIN_AFTER_MS, () => void this.#checkProtocol());
    if (isDeepStrictEqual(found, this.#mismatch)) return;
    this.#mismatch = found;
    this.#instance.changed();
    if (found !== undefined)
      log.warn(
        { instance: this.#instance.placed.key },
        `the instance is registered as HTTP, but its ${describeMismatch(found)}. Register a TCP or TLS service with --protocol tcp`,
      );
  }

  async #findOtherProtocol(): Promise<ProtocolMismatch | undefined> {
    const { placed, hasServed } = this.#instance;
    const host = this.located?.probe?.target.host;
    // Only TCP-probed ports are tested: an HTTP probe already proves HTTP, and `probe: none` forbids any connection.
    if (host === undefined || placed.probe?.target.kind !== "tcp") return undefined;
    // Sends a test request only behind an inbound listener. Without such a listener, any client-first protocol works,
    // and its server might act on the test bytes.
    const maySend = placed.inbound !== undefined;
    for (const [index, { port, protocol }] of placed.instance.ports.entries()) {
      if (protocol !== "http1" || hasServed(index)) continue;
      const why = await this.#deps.whyNotHttp({ host, port }, maySend, this.#abort.signal);
      if (why !== undefined) return { port, evidence: why };
    }
    return undefined;
  }
}
