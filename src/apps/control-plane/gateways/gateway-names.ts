import { z } from "zod";
import type { WatchHello } from "../../../discovery/watch-service.ts";
import { isName } from "../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { BroadcastTopic, type TopicPeers } from "../topic.ts";

const SHARE_MS = 5_000;

/** How long a disconnected gateway stays listed: longer than its calls stay in the traffic statistics. */
const KEEP_MS = 180_000;

/** The limit on gateway names, which agents choose freely. The mesh map would be unreadable with more. */
const MAX_NAMES = 1_000;

const schema = z.object({ names: z.array(z.string().max(127)).max(MAX_NAMES) });

export interface GatewayNamesOptions {
  readonly replicaId: string;
  readonly clock: Clock;
  readonly peers?: TopicPeers | undefined;
  readonly watches: { hellos(): readonly Pick<WatchHello, "gatewayRoute" | "identity">[] };
}

/** Tracks the gateways of all replicas, under the names that identify them as callers. */
export class GatewayNames {
  readonly #options: GatewayNamesOptions;
  readonly #seenAtMs = new Map<string, number>();

  constructor(options: GatewayNamesOptions) {
    this.#options = options;
  }

  /** @returns a function that stops sharing names with the other replicas */
  start(): () => void {
    const topic = new BroadcastTopic("gateways", schema, this.#options);
    const unsubscribe = topic.subscribe(({ names }) => this.#note(names));
    const stop = repeatEvery(this.#options.clock, SHARE_MS, () => {
      const names = this.#own();
      this.#note(names);
      if (names.length > 0) topic.publish({ names });
    });
    return () => {
      stop();
      unsubscribe();
    };
  }

  list(): string[] {
    this.#note(this.#own());
    return [...this.#seenAtMs.keys()].sort();
  }

  #own(): string[] {
    return [...new Set(this.#options.watches.hellos().flatMap(namesOf))].slice(0, MAX_NAMES);
  }

  #note(names: readonly string[]): void {
    const nowMs = this.#options.clock.nowMs();
    for (const [name, atMs] of this.#seenAtMs)
      if (nowMs - atMs > KEEP_MS) this.#seenAtMs.delete(name);
    for (const name of names)
      if (this.#seenAtMs.has(name) || this.#seenAtMs.size < MAX_NAMES)
        this.#seenAtMs.set(name, nowMs);
  }
}

/** Returns the agent's gateway name, if any. An authenticated agent can only use its identity's name. */
function namesOf({
  gatewayRoute = "",
  identity,
}: Pick<WatchHello, "gatewayRoute" | "identity">): string[] {
  if (gatewayRoute === "") return [];
  const member = parseSpiffeId(identity ?? "");
  if (member !== undefined) return member.role === "service" ? [member.name] : [];
  const parts = gatewayRoute.split("/");
  return parts.length === 2 && parts.every(isName) ? [gatewayRoute] : [];
}
