import type { RolloutSpec } from "../../../src/apps/control-plane/rollouts/core/rollout-spec.ts";
import type { ServiceRules } from "../../../src/routing/core/service-rules.ts";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import type { ServiceKey } from "../../../src/shared/core/names.ts";
import { isEligibleForRequests } from "../agent-check.ts";
import type { SimAgent } from "../sim-agent.ts";
import type { SimulatedMesh } from "../world.ts";
import { edgeRulesFor, routedEndpoints } from "./rollout-routing.ts";

/** The longest delay between reading an instance list and storing a rollout decision based on it. */
const MAX_LAG_MS = 30_000;

/** The same delay for an old version's first instance. It is shorter, because many plans end soon after that. */
const FIRST_INSTANCE_LAG_MS = 5_000;

/** Whether the rollout has ended. Source: `is_over` in proto/weir/v1/route.proto. */
export function isRolloutOver({ state }: RolloutSpec): boolean {
  return ["promoted", "rolled-back", "aborted", "adopted"].includes(state);
}

export const versionsIn = ({ retired = [] }: RolloutSpec): string[] =>
  retired.map((one) => `${one["version"]}`);

/**
 * Checks three rules: all routes honour the traffic split, retired versions stay retired, and the only working version
 * is never retired.
 */
export class RolloutInvariants {
  readonly #world: SimulatedMesh;
  readonly #service: ServiceKey;
  readonly #edge: ServiceRules;
  /** When any replica last listed a healthy instance, by version. */
  readonly #healthyAtMs = new Map<string, number>();
  /** When any replica last listed no healthy instance, by version. */
  readonly #lackingAtMs = new Map<string, number>();
  /** When a replica first listed a healthy instance, by version. */
  readonly #appearedAtMs = new Map<string, number>();

  /** When a replica last listed an unhealthy instance, or no longer listed a healthy one, by version. */
  readonly #troubledAtMs = new Map<string, number>();
  /** The versions of the healthy registrations, by replica. */
  readonly #listed = new Map<string, Map<string, string>>();

  constructor(world: SimulatedMesh, service: ServiceKey) {
    this.#world = world;
    this.#service = service;
    this.#edge = edgeRulesFor(service);
  }

  look(): void {
    const { replicas, agents, timeline } = this.#world;
    for (const { name, plane } of replicas) {
      const all = plane?.discovery.find(this.#service)?.endpoints() ?? [];
      const healthy = all.filter(isEligibleForRequests);
      this.#noteTrouble(name, all, healthy);
      const versions = new Set(healthy.map(({ metadata }) => metadata.get("version") ?? ""));
      for (const version of versions) this.#appearedAtMs.getOrInsert(version, timeline.nowMs);
      for (const version of new Set([...versions, ...this.#healthyAtMs.keys()]))
        (versions.has(version) ? this.#healthyAtMs : this.#lackingAtMs).set(
          version,
          timeline.nowMs,
        );
    }
    for (const agent of agents) this.#checkShares(agent);
  }

  #noteTrouble(replica: string, all: readonly Endpoint[], healthy: readonly Endpoint[]): void {
    const versionOf = ({ metadata }: Endpoint): string => metadata.get("version") ?? "";
    const listed = new Map<string, string>(
      healthy.map((one) => [one.registrationId, versionOf(one)]),
    );
    const lost = [...(this.#listed.get(replica) ?? [])].filter(([id]) => !listed.has(id));
    const sick = all.filter(({ state }) => state === "unhealthy").map(versionOf);
    for (const version of [...lost.map(([, one]) => one), ...sick])
      this.#troubledAtMs.set(version, this.#world.timeline.nowMs);
    this.#listed.set(replica, listed);
  }

  /** Whether an instance of the new version has been unhealthy, or has gone, since the given time. */
  wasTroubled({ to }: RolloutSpec, sinceMs: number): boolean {
    return (this.#troubledAtMs.get(`${to["version"]}`) ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  }

  /** Whether every old version recently had no healthy instance at some replica. */
  lackedOld(spec: RolloutSpec): boolean {
    return [...this.#healthyAtMs.keys()]
      .filter((one) => one !== spec.to["version"] && !versionsIn(spec).includes(one))
      .every((one) => this.#lacked(one, FIRST_INSTANCE_LAG_MS));
  }

  /** Whether the new version recently had no healthy instance at some replica. */
  lackedNew({ to }: RolloutSpec): boolean {
    return this.#lacked(`${to["version"]}`, MAX_LAG_MS);
  }

  /** A version was also lacking until its first instance appeared. */
  #lacked(version: string, firstLagMs: number): boolean {
    const { nowMs } = this.#world.timeline;
    const atMs = this.#lackingAtMs.get(version);
    if (atMs !== undefined) return nowMs - atMs < MAX_LAG_MS;
    return nowMs - (this.#appearedAtMs.get(version) ?? nowMs) < firstLagMs;
  }

  /** @param isUndo whether an operator's undo caused the change */
  stored(former: RolloutSpec, spec: RolloutSpec, isUndo: boolean): void {
    const world = this.#world;
    this.look();
    const lately = (times: Map<string, number>, version: string): boolean =>
      world.timeline.nowMs - (times.get(version) ?? Number.NEGATIVE_INFINITY) < MAX_LAG_MS;
    const [to, retired] = [`${spec.to["version"]}`, versionsIn(spec)];
    const others = [...this.#healthyAtMs.keys()].filter(
      (one) => one !== to && !retired.includes(one),
    );
    if (spec.state === "promoted" && !lately(this.#healthyAtMs, to))
      world.violate("a version without a healthy instance is promoted");
    const isWithdrawn = isRolloutOver(spec) && retired.includes(to);
    const worked = lately(this.#healthyAtMs, to) && !lately(this.#lackingAtMs, to);
    if (isWithdrawn && worked && !others.some((one) => lately(this.#healthyAtMs, one)))
      world.violate("the only version that works is retired");
    const back = versionsIn(former).filter((one) => one !== to && !retired.includes(one));
    const wasServing = others.every((one) => back.includes(one) || lately(this.#lackingAtMs, one));
    if (back.length > 0 && !isUndo && (former.state !== "promoted" || !wasServing))
      world.violate(`the retired version ${back} returns`);
  }

  /** Checks that a random draw below the rollout's share picks the new version, and a draw above it the old version. */
  #checkShares(agent: SimAgent): void {
    const upstream = agent.plane?.table.entry(this.#service)?.upstream;
    const rules = upstream?.rules;
    if (upstream === undefined || rules?.rollout === undefined) return;
    const { to, percent = 0, retired = [] } = rules.rollout;
    const healthy = [...upstream.loads]
      .map(({ endpoint }) => endpoint)
      .filter(isEligibleForRequests);
    const isNew = (version: string | undefined): boolean =>
      percent > 0 && version === to["version"];
    for (const [draw, wantsNew] of [
      [percent / 100 - 0.001, true],
      [percent / 100 + 0.001, false],
    ] as const) {
      const isWanted = ({ metadata }: (typeof healthy)[number]): boolean =>
        isNew(metadata.get("version")) === wantsNew &&
        !retired.some((one) => one["version"] === (metadata.get("version") ?? ""));
      if (draw < 0 || draw > 1 || !healthy.some(isWanted)) continue;
      for (const called of [rules, this.#edge]) {
        if (!routedEndpoints(called, rules, healthy, draw).every(isWanted))
          this.#world.violate(`a request by ${called.service} does not follow the rollout's share`);
      }
    }
  }
}
