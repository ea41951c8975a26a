import { splitHostPort } from "../../../core/model/host-port.ts";
import type { MemberView } from "../../../core/replication/member.ts";
import type { Prober, TcpProbeTarget } from "../../../ports/prober.ts";

/** A closed port responds within a round trip. */
const PROBE_TIMEOUT_MS = 1_000;

/** Silent replicas whose port refuses connections: unlike one that is cut off, such a replica has no clients. */
export class ClosedReplicas {
  readonly #prober: Prober<TcpProbeTarget> | undefined;
  readonly #abort = new AbortController();
  readonly #closed = new Set<string>();
  readonly #underWay = new Set<string>();

  constructor(prober: Prober<TcpProbeTarget> | undefined) {
    this.#prober = prober;
  }

  has(replicaId: string): boolean {
    return this.#closed.has(replicaId);
  }

  /** Called each second, because one may start again without being heard. @param silent those that can be probed from here */
  probe(silent: readonly MemberView[]): void {
    const ids = new Set(silent.map(({ origin }) => origin.replicaId));
    for (const id of this.#closed) if (!ids.has(id)) this.#closed.delete(id);
    for (const { origin, address } of silent) void this.#probe(origin.replicaId, address);
  }

  stop(): void {
    this.#abort.abort();
  }

  async #probe(replicaId: string, address: string): Promise<void> {
    if (this.#prober === undefined || this.#underWay.has(replicaId)) return;
    this.#underWay.add(replicaId);
    const target = { kind: "tcp", ...splitHostPort(address) } as const;
    const { isRefused } = await this.#prober.probe(target, PROBE_TIMEOUT_MS, this.#abort.signal);
    this.#underWay.delete(replicaId);
    if (isRefused) this.#closed.add(replicaId);
    else this.#closed.delete(replicaId);
  }
}
