import type { WatchListener } from "../../src/client/watch-source.ts";
import type { EndpointsUpdate, WatchUpdate } from "../../src/discovery/core/update.ts";
import type { DataPlane } from "../../src/proxy/data-plane.ts";
import type { ServiceEntry } from "../../src/proxy/upstream/service-table.ts";
import type { Endpoint, EndpointRemoval } from "../../src/shared/core/endpoint.ts";
import { type ServiceKey, serviceKey } from "../../src/shared/core/names.ts";
import { AgentRegressionCheck } from "./agent-order.ts";
import { AgentObservations } from "./seen-by-agent.ts";
import { SIM_SERVICE_KEYS, UNREADABLE_WEIGHT } from "./services.ts";
import type { SimWorld } from "./sim-world.ts";
import { type ReassembledUpdate, StreamOrderCheck } from "./stream-order.ts";

/** The value to which an older agent decodes an address of an unknown kind. */
const NO_ADDRESS = { kind: "ip", value: "" } as const;

interface CheckedAgent {
  readonly name: string;
  readonly isOld: boolean;
  readonly plane: DataPlane | undefined;
}

/** Checks invariants on every update that one agent process receives, and on the agent's resulting state. */
export class AgentCheck {
  readonly #world: SimWorld;
  readonly #agent: CheckedAgent;
  readonly #seen = new AgentObservations();
  readonly #order = new AgentRegressionCheck();
  readonly #received = new Set<ServiceKey>();
  readonly #isSettled = new Map<ServiceKey, boolean>();
  readonly #lastResortSinceMs = new Map<string, number>();

  constructor(world: SimWorld, agent: CheckedAgent) {
    this.#world = world;
    this.#agent = agent;
  }

  /** Marks the endpoints that the agent restored from its state file as seen. */
  started(): void {
    for (const key of SIM_SERVICE_KEYS) {
      for (const endpoint of this.#entry(key)?.set.endpoints() ?? [])
        this.#seen.endpoint(key, endpoint);
    }
  }

  /** Wraps the agent's listener so that every update from the network is checked. */
  observe(listener: WatchListener): WatchListener {
    const order = new StreamOrderCheck((what) => this.#violate(what));
    return {
      welcome: (welcome) => {
        this.#world.say(`${this.#agent.name} is welcomed, epoch ${welcome.epoch}`);
        this.#order.welcomed();
        listener.welcome(welcome);
      },
      update: (update) => this.#update(this.#asRead(update), listener, order),
      heartbeat: () => listener.heartbeat(),
      limits: (limits) => listener.limits?.(limits),
      drain: (...drain) => listener.drain(...drain),
      end: (end) => listener.end(end),
    };
  }

  /** Whether a replica has told this process the service's endpoints. Until then, the agent has only its saved state. */
  hasReceived(key: ServiceKey): boolean {
    return this.#received.has(key);
  }

  /** Whether the service's last update came from a settled replica. Until then, the agent keeps unlisted endpoints. */
  hasSettledList(key: ServiceKey): boolean {
    return this.#isSettled.get(key) === true;
  }

  /** When an endpoint that was already draining lost its last replacement at this agent; `undefined` if it never did. */
  lastResortSinceMs(registrationId: string): number | undefined {
    return this.#lastResortSinceMs.get(registrationId);
  }

  /** Returns why the agent must not pick `endpoint`, based on the updates that it has seen. */
  whyNotSelectable(endpoint: Endpoint): string | undefined {
    return this.#seen.whyNotSelectable(endpoint);
  }

  /** Returns whether the agent is allowed to ignore `endpoint`, even if a replica lists it. */
  mayRefuse(endpoint: Endpoint): boolean {
    return this.whyNotSelectable(endpoint) !== undefined || this.#seen.wasReplaced(endpoint);
  }

  /** Checks that the agent was allowed to pick `endpoint` for a request. */
  picked(key: ServiceKey, endpoint: Endpoint): void {
    const reason = this.#seen.whyNotSelectable(endpoint);
    if (reason !== undefined) this.#violate(`picked ${endpoint.registrationId}, ${reason}`);
    if (endpoint.state !== "draining") return;
    const other = this.#entry(key)?.set.endpoints().find(isEligibleForRequests);
    if (other !== undefined) {
      this.#violate(`picked ${endpoint.registrationId}, which drains, beside ${other.id}`);
    }
  }

  #update(update: WatchUpdate, listener: WatchListener, order: StreamOrderCheck): void {
    if (update.type === "service") {
      listener.update(update);
      return;
    }
    const key = serviceKey(update.namespace, update.service);
    this.#world.say(`${this.#agent.name} hears ${describe(update)}`);
    const whole = order.received(key, update, this.#entry(key)?.set.version);
    const before = this.#entry(key)?.set.endpoints() ?? [];
    listener.update(update);
    if (whole !== undefined) {
      if (update.kind !== "pending") this.#received.add(key);
      this.#isSettled.set(key, update.settled);
      this.#seen.removals(whole.removals, whole.upserts);
      this.#noteListed(key, update, whole, before);
      const after = this.#entry(key)?.set.endpoints() ?? [];
      for (const fault of this.#order.check({ ...update, ...whole, before, after }))
        this.#violate(fault);
      this.#checkLosses(key, before, update, whole);
      this.#noteLastResorts(before, after);
    }
    this.#checkSelectable(key);
  }

  #noteListed(
    key: ServiceKey,
    { kind, settled }: EndpointsUpdate,
    { upserts, removals }: ReassembledUpdate,
    before: readonly Endpoint[],
  ): void {
    const isWhole = kind === "snapshot" || kind === "absent";
    const changed = new Set([...upserts, ...removals].map(({ id }) => id));
    this.#seen.withdraw(key, ({ id }) => isWhole || changed.has(id));
    for (const endpoint of upserts)
      if (!settled && isUndoneDrain(endpoint, before)) this.#seen.defer(key, endpoint);
      else this.#seen.endpoint(key, endpoint);
    if (settled) this.#seen.confirm(key);
  }

  #noteLastResorts(before: readonly Endpoint[], after: readonly Endpoint[]): void {
    if (!before.some(isEligibleForRequests) || after.some(isEligibleForRequests)) return;
    for (const { state, registrationId } of before) {
      if (state === "draining")
        this.#lastResortSinceMs.set(registrationId, this.#world.timeline.nowMs);
    }
  }

  #checkLosses(
    key: ServiceKey,
    before: readonly Endpoint[],
    { settled, kind }: EndpointsUpdate,
    { upserts, removals }: { upserts: readonly Endpoint[]; removals: readonly EndpointRemoval[] },
  ): void {
    const after = this.#entry(key)?.set.endpoints() ?? [];
    for (const { id, registrationId } of before) {
      if (after.some((endpoint) => endpoint.id === id)) continue;
      const isNamed = removals.some((removal) => removal.id === id);
      const isListed = upserts.some((endpoint) => endpoint.id === id);
      if (isNamed || (settled && !isListed)) continue;
      this.#violate(`lost ${registrationId} by a ${kind} that gives no cause`);
    }
  }

  #checkSelectable(key: ServiceKey): void {
    const entry = this.#entry(key);
    for (const endpoint of entry?.set.endpoints() ?? []) {
      const reason = this.#seen.whyNotSelectable(endpoint);
      if (reason !== undefined) this.#violate(`may pick ${endpoint.registrationId}, ${reason}`);
    }
    for (const { endpoint } of entry?.upstream.candidates ?? []) {
      if (entry?.set.endpoints().includes(endpoint) !== true) {
        this.#violate(`may pick ${endpoint.registrationId}, which is not in its set`);
      }
    }
  }

  #asRead(update: WatchUpdate): WatchUpdate {
    if (update.type === "service" || !this.#agent.isOld) return update;
    const upserts = update.upserts.map((endpoint) =>
      endpoint.weight === UNREADABLE_WEIGHT ? { ...endpoint, address: NO_ADDRESS } : endpoint,
    );
    return { ...update, upserts };
  }

  #entry(key: ServiceKey): ServiceEntry | undefined {
    return this.#agent.plane?.table.entry(key);
  }

  #violate(what: string): void {
    this.#world.violate(`agent ${this.#agent.name} ${what}`);
  }
}

function isUndoneDrain(offered: Endpoint, known: readonly Endpoint[]): boolean {
  const same = known.find(({ registrationId }) => registrationId === offered.registrationId);
  const isNewer = same !== undefined && same.operatorRevision > offered.operatorRevision;
  return offered.state === "draining" && isNewer && same.state !== "draining";
}

/** Returns whether an endpoint is eligible for requests: healthy or suspect, with a positive weight. */
export function isEligibleForRequests({ state, weight }: Endpoint): boolean {
  return (state === "healthy" || state === "suspect") && weight > 0;
}

function describe(update: EndpointsUpdate): string {
  const { service, kind, fromVersion, version, settled, upserts, removals } = update;
  const plus = upserts.map(
    ({ registrationId, state, operatorRevision }) =>
      ` +${registrationId}:${state}/${operatorRevision}`,
  );
  const minus = removals.map(({ registrationId, reason }) => ` -${registrationId}:${reason}`);
  const trust = settled ? "" : " unsettled";
  return `${service} ${kind} ${fromVersion}>${version}${plus.join("")}${minus.join("")}${trust}`;
}
