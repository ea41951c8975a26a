import { z } from "zod";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { pause } from "../../../shared/timing/pause.ts";
import { counterDeltas } from "../../../telemetry/core/tap/counter-sums.ts";
import {
  NOTHING_TAPPED,
  TAP_COUNT_INTERVAL_MS,
  type TapBatch,
  type TapQuery,
} from "../../../telemetry/core/tap/tap.ts";
import { type AgentTapPage, TAPPED_DETAILS } from "../../../telemetry/core/tap/tapped-requests.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";
import { fetchAgentPage } from "../ask-agent.ts";
import type { ConnectionOptions } from "../connection.ts";
import type { CliContext } from "../context.ts";

const REQUESTS: z.ZodType<AgentTapPage> = z.object({
  sequence: z.number(),
  leftOut: z.number(),
  requests: z.array(
    z.object({
      atMs: z.number(),
      direction: z.enum(["in", "out"]),
      method: z.string(),
      path: z.string(),
      endpoint: z.string(),
      status: z.number(),
      durationMs: z.number(),
      attempts: z.number(),
      flags: z.string(),
      isFailed: z.boolean(),
      ...Object.fromEntries(TAPPED_DETAILS.map((name) => [name, z.string().optional()])),
    }),
  ),
});

const ATTEMPTS = {
  inFlight: z.number(),
  begun: z.number(),
  succeeded: z.number(),
  failed: z.number(),
  latencyCounts: z.array(z.number()),
  latencyLowerCounts: z.array(z.number()),
};

const COUNTERS: z.ZodType<TrafficCounters> = z.object({
  atMs: z.number(),
  latencyBoundsMs: z.array(z.number()),
  services: z.array(
    z.object({
      service: z.string(),
      atMs: z.number().optional(),
      ejections: z.number(),
      endpoints: z.array(
        z.object({
          id: z.string(),
          registrationId: z.string(),
          weight: z.number(),
          ejected: z.string(),
          ...ATTEMPTS,
        }),
      ),
      ...ATTEMPTS,
    }),
  ),
  outsideHosts: z
    .array(z.object({ host: z.string(), forwarded: z.number(), refused: z.number() }))
    .optional(),
});

export interface PolledTapBatch extends TapBatch, Pick<TrafficCounters, "outsideHosts"> {
  readonly latencyBoundsMs?: readonly number[] | undefined;
}

/** Polls one agent through its admin port. The admin address serves as the agent's id. */
export class AgentTapPoller {
  readonly address: string;
  readonly #context: CliContext;
  readonly #options: ConnectionOptions;
  readonly #query: TapQuery;
  #sequence: number | undefined;
  #counters: TrafficCounters | undefined;

  constructor(context: CliContext, options: ConnectionOptions, query: TapQuery, address: string) {
    this.address = address;
    this.#context = context;
    this.#options = options;
    this.#query = query;
  }

  /** @throws MeshError */
  async next(): Promise<PolledTapBatch> {
    const seen = this.#query.counts ? await this.#count() : await this.#requests();
    return { ...NOTHING_TAPPED, ...seen, agentIds: [this.address], gaps: [] };
  }

  async #requests(): Promise<Partial<PolledTapBatch>> {
    const { sequence, ...seen } = await this.#ask("/tap", REQUESTS, {
      ...(this.#query.onlyFailed && { failed: "" }),
      ...(this.#sequence !== undefined && { after: String(this.#sequence) }),
    });
    this.#sequence = sequence;
    return seen;
  }

  async #count(mayRepeat = true): Promise<Partial<PolledTapBatch>> {
    const before = this.#counters ?? (await this.#ask("/traffic", COUNTERS));
    await pause(this.#context.clock, TAP_COUNT_INTERVAL_MS);
    const after = await this.#ask("/traffic", COUNTERS);
    this.#counters = after;
    // The admin port can select a service, but not a namespace.
    const { namespace } = this.#query;
    const isSelected = ({ service }: { readonly service: string }): boolean =>
      namespace === "" || service.startsWith(`${namespace}/`);
    if (after.atMs > before.atMs)
      return {
        services: counterDeltas(before, after).filter(isSelected),
        latencyBoundsMs: after.latencyBoundsMs,
        outsideHosts: after.outsideHosts,
      };
    // The agent restarted and reset its counters, so measure again.
    if (mayRepeat) return this.#count(false);
    throw new MeshError("UNREACHABLE", "the agent was restarted just now: try again");
  }

  #ask<T>(path: string, schema: z.ZodType<T>, more: Record<string, string> = {}): Promise<T> {
    const { namespace, service } = this.#query;
    const query = new URLSearchParams({ service: serviceKey(namespace, service), ...more });
    const page = service === "" ? path : `${path}?${query}`;
    return fetchAgentPage(this.#context, this.#options, this.address, page, schema);
  }
}
