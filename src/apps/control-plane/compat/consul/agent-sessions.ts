import { AGENT } from "../../../../core/consul/consul-metadata.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import type { InstanceId, ServiceKey } from "../../../../core/model/names.ts";
import { DEFAULT_LEASE_MS } from "../../../../core/model/validate-instance.ts";
import type { LeaseKey } from "../../../../core/registry/registry.ts";
import type { Principal } from "../../../../ports/authorizer.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { Log } from "../../../../ports/log.ts";
import type {
  AttachSession,
  AttachSink,
  RegistryService,
} from "../../../../ports/registry-service.ts";
import { repeat } from "../../../../timing/repeat.ts";
import type { KeptService } from "./kept-service.ts";

/** Two beats may be late. */
const BEAT_MS = DEFAULT_LEASE_MS / 3;

export interface AgentSessionsOptions {
  readonly registry: RegistryService;
  readonly clock: Clock;
  readonly log: Log;
  readonly find: (lease: LeaseKey) => KeptService | undefined;
  /** Another program, an operator or another replica decided about it. */
  readonly forget: (kept: KeptService) => void;
}

/** Keeps the leases of the agent's services: one session for each caller, with its rights. */
export class AgentSessions {
  readonly #options: AgentSessionsOptions;
  readonly #sessions = new Map<string, AttachSession>();
  /** Without a lease of this replica: taken back at the next beat. */
  readonly #lost = new Set<KeptService>();
  readonly #stopBeats: () => void;

  constructor(options: AgentSessionsOptions) {
    this.#options = options;
    this.#stopBeats = repeat(options.clock, BEAT_MS, () => {
      for (const session of this.#sessions.values()) session.beat();
      if (this.#lost.size > 0) this.#takeBack();
    });
  }

  /** Registers a service as it is now. @throws MeshError when it is refused */
  register(kept: KeptService): void {
    const { replicaId } = this.#options.registry;
    const session = this.#sessionOf(kept.caller);
    const [result] = session.register([kept], (one) => one.registration(replicaId));
    if (result instanceof MeshError) throw result;
    kept.registrationId = result?.instance.registrationId ?? "";
    this.#lost.delete(kept);
  }

  /** Its checks found something else. */
  changed(kept: KeptService): void {
    if (!this.#lost.has(kept)) this.#registerAgain(kept);
  }

  /** The last run of this replica kept it. Peers tell first whether it is over, or elsewhere. */
  restored(kept: KeptService): void {
    this.#lost.add(kept);
  }

  forgotten(kept: KeptService): void {
    this.#lost.delete(kept);
  }

  stop(): void {
    this.#stopBeats();
    for (const session of this.#sessions.values()) session.closed();
  }

  #registerAgain(kept: KeptService): void {
    try {
      this.register(kept);
    } catch (error) {
      const { log, forget } = this.#options;
      const { name, id } = kept.definition;
      log.warn({ err: error, service: name, id }, "a service of the Consul API was refused");
      const isOver =
        error instanceof MeshError && (error.code === "EVICTED" || error.code === "SUPERSEDED");
      if (isOver) forget(kept);
      else this.#lost.add(kept);
    }
  }

  /** A program that came to another replica meanwhile is kept there. */
  #takeBack(): void {
    const elsewhere = new Map<ServiceKey, ReadonlySet<InstanceId>>();
    for (const kept of this.#lost) {
      const { service, instanceId, caller } = kept;
      const theirs = elsewhere.get(service) ?? this.#keptElsewhere(caller, service);
      elsewhere.set(service, theirs);
      if (theirs.has(instanceId)) this.#options.forget(kept);
      else this.#registerAgain(kept);
    }
  }

  #keptElsewhere(caller: Principal, service: ServiceKey): ReadonlySet<InstanceId> {
    const { registry } = this.#options;
    try {
      const endpoints = registry.resolve(caller, service).view.endpoints();
      const isElsewhere = (agent = registry.replicaId) => agent !== registry.replicaId;
      return new Set(
        endpoints.filter(({ metadata }) => isElsewhere(metadata.get(AGENT))).map(({ id }) => id),
      );
    } catch {
      // No replica has it.
      return new Set();
    }
  }

  #sessionOf(caller: Principal): AttachSession {
    const known = this.#sessions.get(caller.name);
    if (known !== undefined) return known;
    const session = this.#options.registry.attach(caller, "consul", this.#sink);
    this.#sessions.set(caller.name, session);
    return session;
  }

  readonly #sink: AttachSink = {
    notice: (lease, kind) => {
      const kept = this.#options.find(lease);
      if (kept === undefined) return;
      if (kind === "reattach") this.#lost.add(kept);
      else this.#options.forget(kept);
    },
    isLocal: true,
    drain() {},
    end() {},
  };
}
