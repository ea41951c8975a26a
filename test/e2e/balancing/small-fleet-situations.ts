/** Scenarios for services of two or three instances, with the results expected from the default settings. */
import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import type { ResponsePlan } from "./small-fleet-instance.ts";

export interface InstanceReply {
  readonly status: number;
  /** The responding instance; `""` if none responded. */
  readonly instance: string;
  /** The cookies to send with the same user's next request. */
  readonly cookies: string;
}

export type SendPlannedRequest = (plan: ResponsePlan, cookies?: string) => Promise<InstanceReply>;

export interface BalancingCase {
  /** The name of the situation and of its service. */
  readonly name: string;
  /** The weights of the instances `a`, `b` and `c`. */
  readonly weights: readonly number[];
  readonly hasSessions?: boolean;
  /** A description of the percentage that `run` returns. `right` is the acceptable range of that percentage. */
  readonly percentOf: string;
  readonly right: readonly [least: number, most: number];
  run(send: SendPlannedRequest): Promise<number>;
}

const EQUAL = [100, 100];

/** Runs closed-loop clients: each sends its next request after receiving the previous response. */
async function inLoops(
  clients: number,
  each: number,
  one: () => Promise<InstanceReply>,
  gapMs = 0,
): Promise<InstanceReply[]> {
  const replies: InstanceReply[] = [];
  const loop = async (_: unknown, client: number): Promise<void> => {
    await sleep(client * gapMs);
    for (let i = 0; i < each; i++) replies.push(await one());
  };
  await Promise.all(Array.from({ length: clients }, loop));
  return replies;
}

function percent(
  replies: readonly InstanceReply[],
  counts: (reply: InstanceReply) => boolean,
): number {
  return (100 * replies.filter(counts).length) / replies.length;
}

const isOfB = ({ instance }: InstanceReply): boolean => instance === "b";

function quickRefusals(status: number, most: number): BalancingCase {
  const plan = { b: { status, afterMs: 0 }, a: { afterMs: 50 } };
  return {
    name: `quick-${status}`,
    weights: EQUAL,
    percentOf: "requests at the instance that refuses",
    right: [0, most],
    run: async (send) => percent(await inLoops(4, 100, () => send(plan)), isOfB),
  };
}

/** A situation in which instance `b` mishandles one request. Measures the next 200 requests, which take 4 s. */
function oneIncident(name: string, b: ResponsePlan[string]): BalancingCase {
  return {
    name,
    weights: EQUAL,
    percentOf: "the next requests at that instance",
    right: [40, 60],
    async run(send) {
      await inLoops(1, 40, () => send({}));
      // A reset at `b` is hidden by a retry at `a`. So send exactly two requests, one of which must reach `b`.
      if (b.resets) await inLoops(1, 2, () => send({ b }));
      else while (!isOfB(await send({ b })));
      return percent(await inLoops(1, 200, () => send({})), isOfB);
    },
  };
}

export const BALANCING_CASES: readonly BalancingCase[] = [
  {
    name: "canary",
    weights: [95, 5],
    percentOf: "requests at the instance of weight 5",
    right: [4, 6],
    run: async (send) =>
      percent(await inLoops(8, 250, () => send({ all: { afterMs: 30 } })), isOfB),
  },
  quickRefusals(429, 25),
  quickRefusals(404, 50),
  {
    name: "slow-and-failing",
    weights: EQUAL,
    percentOf: "requests that fail",
    right: [0, 10],
    async run(send) {
      const plan = { a: { afterMs: 6_000 }, b: { status: 500, afterMs: 0 } };
      return percent(await inLoops(50, 3, () => send(plan), 100), ({ status }) => status !== 200);
    },
  },
  oneIncident("one-500", { status: 500 }),
  oneIncident("one-reset", { resets: true }),
  oneIncident("one-download", { bodyMs: 8_000 }),
  oneIncident("one-slow-response", { afterMs: 8_000 }),
  {
    name: "mixed-routes",
    weights: EQUAL,
    percentOf: "requests at the busier instance, on average over runs of 500",
    right: [50, 58],
    async run(send) {
      const random = seededRandom(7);
      const anyRoute = () => send({ all: { afterMs: random() < 0.05 ? 500 : 5 } });
      const replies = await inLoops(8, 250, anyRoute);
      const shares = [0, 500, 1_000, 1_500].map((at) =>
        percent(replies.slice(at, at + 500), isOfB),
      );
      // Average four batches, because a single batch of random picks deviates by about 4 points, and sometimes by 12.
      return 50 + shares.reduce((sum, share) => sum + Math.abs(share - 50), 0) / shares.length;
    },
  },
  {
    name: "broken-page",
    weights: [100, 100, 100],
    hasSessions: true,
    percentOf: "users that moved",
    right: [0, 0],
    async run(send) {
      const homes = await inLoops(1, 30, () => send({}));
      for (let i = 0; i < 5; i++) await send({ all: { status: 500 } }, homes[0]?.cookies);
      let moved = 0;
      for (const { instance, cookies } of homes.toReversed()) {
        if ((await send({}, cookies)).instance !== instance) moved += 1;
      }
      return (100 * moved) / homes.length;
    },
  },
];
