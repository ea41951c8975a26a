import type { Random } from "../../../src/shared/core/random.ts";
import { randomStreams } from "../../support/determinism/random-streams.ts";
import { oneOf, type Scenario } from "./scenario.ts";

/** One request of a caller. A scenario and its baseline get the same arrivals. */
export interface Arrival {
  readonly atMs: number;
  readonly resource: string;
  readonly id: number;
  readonly isWrite: boolean;
  readonly customer: number;
  readonly patienceMs: number;
  /** The time that a working instance needs. */
  readonly takesMs: number;
  /** Whether the scenario's harmless condition makes this particular request fail or wait. */
  readonly isOdd: boolean;
  /** Whether the request needs no database. */
  readonly isSide: boolean;
  /** Whether the client has no credentials, so that a working instance rejects the request. */
  readonly isStranger: boolean;
  /** A number from 0 to 1. If a share of the queries fails, those with the lowest numbers do. */
  readonly luck: number;
}

const RESOURCES = ["orders", "carts", "users"];

/** In a closed loop, a customer overlaps only requests that are quicker than this. */
const OVERLAP_MS = 20;

/** Whether the request is lost, given that its customer's previous request is still open. */
export function isBlocked(scenario: Scenario, arrival: Arrival, openSinceMs: number): boolean {
  return scenario.isClosedLoop && !arrival.isSide && arrival.atMs - openSinceMs > OVERLAP_MS;
}

export function drawArrivals(scenario: Scenario): Arrival[] {
  const randomOf = randomStreams(scenario.seed);
  const [pace, errors] = [randomOf("pace"), randomOf("errors")];
  const { condition, gapMs, isSteady, fromMs, untilMs, endMs } = scenario;
  const errorShare = oneOf(errors, [0.02, 0.1, 0.3]);
  const readsNeedDependency = errors() < 0.6;
  const arrivals: Arrival[] = [];
  for (let atMs = pace() * gapMs; atMs < endMs;) {
    const usual = drawUsual(scenario, randomOf("requests"), atMs);
    const fails =
      (condition === "background-errors" && errors() < errorShare) ||
      (condition === "dependency-down" && (usual.isWrite || readsNeedDependency));
    arrivals.push(fails && atMs >= fromMs && atMs < untilMs ? { ...usual, isOdd: true } : usual);
    atMs += isSteady ? gapMs : -Math.log(1 - pace()) * gapMs;
  }
  return arrivals
    .concat(drawBursts(scenario, randomOf("bursts")), drawSide(scenario, randomOf("side")))
    .sort((a, b) => a.atMs - b.atMs);
}

function drawSide(scenario: Scenario, random: Random): Arrival[] {
  const { side, holdsIdle, gapMs, endMs, customers } = scenario;
  const outsider = { customer: customers + 1, isSide: true };
  if (holdsIdle) return [{ ...drawUsual(scenario, random, 0), ...outsider }];
  if (side === "none") return [];
  const [periodMs, changes] = (
    {
      polls: [Math.max(2_000, gapMs / 2), { ...outsider, resource: "health", isWrite: false }],
      files: [2 * gapMs, { isSide: true, resource: "files", isWrite: false }],
      strangers: [4 * gapMs, { ...outsider, isStranger: true }],
    } as const
  )[side];
  return Array.from({ length: Math.floor(endMs / periodMs) }, (_, i) => ({
    ...drawUsual(scenario, random, (i + (side === "polls" ? 0.5 : random())) * periodMs),
    ...changes,
  }));
}

function drawUsual(scenario: Scenario, random: Random, atMs: number): Arrival {
  return {
    atMs,
    resource: RESOURCES[Math.floor(random() * scenario.paths)] ?? "",
    id: Math.floor(random() * 1_000),
    isWrite: random() < scenario.writeShare,
    customer: Math.floor(random() * scenario.customers),
    patienceMs: scenario.patienceMs,
    takesMs: 2 + random() * 10,
    isOdd: false,
    isSide: false,
    isStranger: false,
    luck: random(),
  };
}

/** Draws the odd requests that arrive in addition to the usual ones. */
function drawBursts(scenario: Scenario, random: Random): Arrival[] {
  const oddity = drawOddity(scenario, random);
  if (oddity === undefined) return [];
  const [size, periodMs] = oneOf(random, [
    [1, Math.min(1_000, 3 * scenario.gapMs)],
    [6, 15_000],
    [6, 15_000],
    [30, 20_000],
  ] as const);
  const spacingMs = oneOf(random, [0, 20, 500]);
  const arrivals: Arrival[] = [];
  const stepMs = Math.max(periodMs, scenario.gapMs / 2);
  for (let atMs = scenario.fromMs; atMs + size * spacingMs < scenario.untilMs; atMs += stepMs) {
    for (let i = 0; i < size; i++)
      arrivals.push({
        ...drawUsual(scenario, random, atMs + i * spacingMs),
        ...oddity,
        isOdd: true,
      });
  }
  return arrivals;
}

function drawOddity(scenario: Scenario, random: Random): Partial<Arrival> | undefined {
  switch (scenario.condition) {
    case "broken-path":
      return { resource: "broken", isWrite: random() < 0.3 };
    case "broken-customer":
      return { customer: scenario.customers };
    case "slow-reports":
      return {
        resource: "reports",
        isWrite: false,
        takesMs: oneOf(random, [4_000, 12_000, 20_000]),
      };
    case "long-polls": {
      const patienceMs = oneOf(random, [1_500, 5_000, 10_000]);
      return { resource: "events", isWrite: false, takesMs: 60_000, patienceMs };
    }
    case "wrong-protocol": {
      // A server either drops such a client at once, or waits for the rest of a message.
      const takesMs = oneOf(random, [1, 1, 60_000]);
      return { resource: "other", isWrite: true, customer: scenario.customers, takesMs };
    }
    default:
      return undefined;
  }
}
