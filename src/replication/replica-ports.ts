import { splitHostPort } from "../shared/core/host-port.ts";
import type { ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { Prober, TcpProbeTarget } from "../shared/probe/prober.ts";

/** The probe timeout. A port responds within one round trip. */
const PROBE_TIMEOUT_MS = 1_000;

/**
 * Probes the ports of silent replicas. A replica with a closed port has no clients; one with an open port may have
 * some.
 */
export class ReplicaPorts {
  readonly #prober: Prober<TcpProbeTarget> | undefined;
  readonly #abort = new AbortController();
  readonly #states = new Map<string, "open" | "closed">();
  readonly #underWay = new Set<string>();

  constructor(prober: Prober<TcpProbeTarget> | undefined) {
    this.#prober = prober;
  }

  /** Returns `undefined` if the last probe got no response. */
  stateOf(replicaId: string): "open" | "closed" | undefined {
    return this.#states.get(replicaId);
  }

  /** Probes the silent replicas. Called each second, because a replica may restart without reaching the bus. */
  probe(silent: readonly ReplicaAddress[]): void {
    const ids = new Set(silent.map(({ replicaId }) => replicaId));
    for (const id of this.#states.keys()) if (!ids.has(id)) this.#states.delete(id);
    for (const one of silent) void this.#probe(one);
  }

  stop(): void {
    this.#abort.abort();
  }

  async #probe({ replicaId, address }: ReplicaAddress): Promise<void> {
    if (this.#prober === undefined || this.#underWay.has(replicaId)) return;
    this.#underWay.add(replicaId);
    const target = { kind: "tcp", ...splitHostPort(address) } as const;
    const { ok, isRefused } = await this.#prober.probe(
      target,
      PROBE_TIMEOUT_MS,
      this.#abort.signal,
    );
    this.#underWay.delete(replicaId);
    if (ok || isRefused) this.#states.set(replicaId, ok ? "open" : "closed");
    else this.#states.delete(replicaId);
  }
}
