import type { PeerContact } from "../../../../registry/contact.ts";
import type { InstanceRecord } from "../../../../registry/core/record.ts";
import { type ScopeCount, SelfPreservation } from "../../../../registry/core/self-preservation.ts";
import { UNREACHABLE_AFTER_MS } from "../../../../registry/core/unowned.ts";
import { type ProbeAddress, probeAddressOf } from "../../../../replication/core/orphan-probe.ts";
import type { Instance } from "../../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { Prober } from "../../../../shared/probe/prober.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { OwnedConsulService } from "./owned-consul-service.ts";
import type { RunningCheck } from "./running-check.ts";

/** The maximum number of concurrent probes. Each holds a socket for up to two seconds. */
const MAX_PROBES = 32;
const PROBE_TIMEOUT_MS = 2_000;

export interface InconclusiveCheckProberOptions {
  readonly clock: Clock;
  readonly prober: Prober;
  readonly contact: Pick<PeerContact, "isOffline">;
  readonly kept: ReadonlyMap<InstanceRecord, OwnedConsulService>;
  /** This machine's advertised host. Loopback addresses registered from this host can be probed. */
  readonly host: string;
}

interface Doubted {
  readonly record: InstanceRecord;
  readonly check: RunningCheck;
  readonly probeAddress: ProbeAddress;
}

/**
 * Uses a TCP probe to decide the status of checks that timed out while another replica is unreachable. Such a timeout
 * is inconclusive: the application may be reporting to that replica, or the local network may be at fault.
 */
export class InconclusiveCheckProber {
  readonly #options: InconclusiveCheckProberOptions;
  readonly #guard = new SelfPreservation();
  readonly #abort = new AbortController();
  /** For each check, since when connections to its port have been neither accepted nor refused. */
  #unreachableSinceMs = new Map<RunningCheck, number>();
  /** For each check, since when its port has accepted connections. */
  #reachableSinceMs = new Map<RunningCheck, number>();
  #isAtWork = false;

  constructor(options: InconclusiveCheckProberOptions) {
    this.#options = options;
  }

  /** Probes the port of each inconclusive check once, unless a review is already running. Never rejects. */
  async review(): Promise<void> {
    if (this.#isAtWork) return;
    this.#isAtWork = true;
    const waiting = this.#doubted();
    const unreachable: Doubted[] = [];
    const reachable = this.#reachableSinceMs;
    this.#reachableSinceMs = new Map();
    const work = async (): Promise<void> => {
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
        if (!(await this.#probe(next, reachable.get(next.check)))) unreachable.push(next);
      }
    };
    await Promise.all(Array.from({ length: Math.min(MAX_PROBES, waiting.length) }, work));
    const isEvidence = !this.#options.contact.isOffline;
    this.#judgeUnreachable(unreachable.filter((one) => isEvidence && this.#isKept(one)));
    this.#isAtWork = false;
  }

  stop(): void {
    this.#abort.abort();
  }

  #doubted(): Doubted[] {
    const doubted: Doubted[] = [];
    for (const [record, kept] of this.#options.kept) {
      for (const check of kept.isProvisional ? kept.checks.values() : []) {
        const probeAddress = check.isInDoubt
          ? this.#probeAddressOf(record.instance, kept, check)
          : undefined;
        if (probeAddress !== undefined) doubted.push({ record, check, probeAddress });
      }
    }
    return doubted;
  }

  #probeAddressOf(
    instance: Instance,
    kept: OwnedConsulService,
    check: RunningCheck,
  ): ProbeAddress | undefined {
    const target = check.definition.plan?.target;
    if (target !== undefined) return { host: target.host, port: target.port };
    const { machine, definition } = kept.registration;
    return definition.port === 0
      ? undefined
      : probeAddressOf(instance, machine === this.#options.host);
  }

  #isKept({ record, check }: Doubted): boolean {
    const kept = this.#options.kept.get(record);
    return !this.#abort.signal.aborted && kept?.checks.get(check.definition.id) === check;
  }

  /** @returns whether the port responded */
  async #probe(doubted: Doubted, reachableSinceMs?: number): Promise<boolean> {
    const { check, probeAddress } = doubted;
    const { ok, isRefused } = await this.#options.prober.probe(
      { kind: "tcp", ...probeAddress },
      PROBE_TIMEOUT_MS,
      this.#abort.signal,
    );
    if (!ok && !isRefused) return false;
    const sinceMs = reachableSinceMs ?? this.#options.clock.nowMs();
    if (ok) this.#reachableSinceMs.set(check, sinceMs);
    // Ignore check failures from before the port became reachable, because a partition may have caused them.
    const isDown = !ok || check.hasFailedSince(sinceMs);
    if (this.#isKept(doubted) && (isDown || check.definition.plan === undefined))
      check.resolveDoubt(isDown);
    return true;
  }

  #judgeUnreachable(all: readonly Doubted[]): void {
    const nowMs = this.#options.clock.nowMs();
    const former = this.#unreachableSinceMs;
    this.#unreachableSinceMs = new Map(all.map(({ check }) => [check, former.get(check) ?? nowMs]));
    const passing = all.filter(({ record }) => record.instance.health === "healthy");
    const records = new Set(passing.map(({ record }) => record));
    const services = new Map<ServiceKey, ScopeCount>();
    for (const record of records) {
      const overdue = 1 + (services.get(record.service.key)?.overdue ?? 0);
      services.set(record.service.key, { total: usableBeside(record), overdue });
    }
    this.#guard.review({ total: this.#options.kept.size, overdue: records.size }, services, nowMs);
    for (const { record, check } of passing) {
      const silentMs = nowMs - (former.get(check) ?? nowMs);
      const { key } = record.service;
      if (silentMs < UNREACHABLE_AFTER_MS || record.instance.health !== "healthy") continue;
      if (!this.#guard.mayExpire(key, usableBeside(record) <= 1, silentMs, nowMs)) continue;
      this.#guard.expired(key, nowMs);
      check.resolveDoubt(true);
    }
  }
}

/** Counts the instances of the record's service that receive requests, including the record itself. */
function usableBeside({ service: { states } }: InstanceRecord): number {
  return states.healthy + states.suspect;
}
