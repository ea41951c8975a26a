import { expect, test } from "vitest";
import type { InstanceId, RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import { NO_DRAIN_DECISION } from "./drain-decision.ts";
import { hlcAt } from "./hlc.ts";
import { FINAL_GENERATION, type InstanceState } from "./instance-state.ts";
import { DEFAULT_RETENTION_MS } from "./retention.ts";
import { TableDigest } from "./table-digest.ts";
import {
  isPastRetention,
  MAX_TOMBSTONES,
  MAX_UNSEEN_TOMBSTONES,
  Tombstones,
} from "./tombstones.ts";

const service = "default/orders" as ServiceKey;
const WALL_MS = 1_700_000_000_000;
const idOf = (i: number | string): InstanceId => `i${i}` as InstanceId;

/** Returns the state of an instance that ended at the given wall time. */
function ended(atMs: number, firstHlc = 1): InstanceState {
  const end = {
    generation: FINAL_GENERATION,
    adoption: 0,
    reason: "evicted",
    hlc: hlcAt(atMs),
  } as const;
  const registrationId = "r" as RegistrationId;
  return [{ registrationId, firstHlc, attachment: undefined, decision: NO_DRAIN_DECISION, end }];
}

test("a tombstone expires by its end time, not by its arrival time", () => {
  const tombstones = new Tombstones(new TableDigest());
  tombstones.set(service, idOf("old"), ended(WALL_MS - DEFAULT_RETENTION_MS));
  tombstones.set(service, idOf("new"), ended(WALL_MS));
  tombstones.forgetOld({ nowMs: 0, wallMs: WALL_MS + 1_000 });
  expect(tombstones.get(service, idOf("old"))).toBeUndefined();
  expect(tombstones.get(service, idOf("new"))).toBeDefined();
  expect(isPastRetention(ended(WALL_MS - DEFAULT_RETENTION_MS), WALL_MS + 1_000)).toBe(true);
});

test("a forward jump of the wall clock does not expire tombstones early", () => {
  const tombstones = new Tombstones(new TableDigest());
  tombstones.forgetOld({ nowMs: 0, wallMs: WALL_MS });
  tombstones.set(service, idOf("a"), ended(WALL_MS));
  const later = WALL_MS + DEFAULT_RETENTION_MS + 60_000;
  tombstones.forgetOld({ nowMs: 60_000, wallMs: later });
  expect(tombstones.get(service, idOf("a"))).toBeDefined();
  tombstones.forgetOld({ nowMs: DEFAULT_RETENTION_MS + 60_000, wallMs: 2 * later - WALL_MS });
  expect(tombstones.get(service, idOf("a"))).toBeUndefined();
});

test("tombstones of unknown registrations do not evict real tombstones", () => {
  const tombstones = new Tombstones(new TableDigest());
  tombstones.set(service, idOf("evicted"), ended(WALL_MS));
  for (let i = 0; i < MAX_TOMBSTONES + 10; i++) tombstones.set(service, idOf(i), ended(WALL_MS, 0));
  expect(tombstones.get(service, idOf("evicted"))).toBeDefined();
  expect(tombstones.size).toBeLessThanOrEqual(MAX_UNSEEN_TOMBSTONES + 1);
  expect(tombstones.get(service, idOf(MAX_TOMBSTONES + 9))).toBeDefined();
});

test("the oldest tombstones are evicted when the limit is reached", () => {
  const tombstones = new Tombstones(new TableDigest());
  for (let i = 0; i <= MAX_TOMBSTONES; i++) tombstones.set(service, idOf(i), ended(WALL_MS));
  expect(tombstones.size).toBeLessThanOrEqual(MAX_TOMBSTONES);
  expect(tombstones.get(service, idOf(0))).toBeUndefined();
  expect(tombstones.get(service, idOf(MAX_TOMBSTONES / 2))).toBeDefined();
});

test("tombstones still expire after the clock was briefly set back by months", () => {
  const tombstones = new Tombstones(new TableDigest());
  tombstones.forgetOld({ nowMs: 0, wallMs: WALL_MS - 75 * 86_400_000 });
  tombstones.set(service, idOf("a"), ended(WALL_MS));
  for (let nowMs = 0; nowMs <= 2 * DEFAULT_RETENTION_MS; nowMs += 60_000)
    tombstones.forgetOld({ nowMs, wallMs: WALL_MS + nowMs });
  expect(tombstones.size).toBe(0);
});

test("a tombstone that seems months old is kept for the retention time", () => {
  const tombstones = new Tombstones(new TableDigest());
  tombstones.set(service, idOf("a"), ended(WALL_MS - 75 * 86_400_000));
  const sizes = [0, DEFAULT_RETENTION_MS - 1, DEFAULT_RETENTION_MS].map((nowMs) => {
    tombstones.forgetOld({ nowMs, wallMs: WALL_MS + nowMs });
    return tombstones.size;
  });
  expect(sizes).toEqual([1, 1, 0]);
});
