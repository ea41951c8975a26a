import { isDeepStrictEqual } from "node:util";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { aProcessState } from "../../../test/support/registry/registry.ts";
import type { RegistrationId } from "../../shared/core/names.ts";
import {
  FINAL_GENERATION,
  hasAttachmentEnded,
  type InstanceState,
  joinStates,
  type ProcessState,
  servedProcessOf,
  supersedeOlderProcesses,
} from "./instance-state.ts";

const few = fc.nat(2);

/** Generates states from few values, so that they often collide. Equal versions have equal content. */
const aState = fc
  .uniqueArray(
    fc.record({
      id: fc.constantFrom("p", "q", "r"),
      firstHlc: few,
      attached: fc.option(fc.tuple(few, few, few, few), { nil: undefined }),
      decision: fc.record({ revision: few, isDraining: fc.boolean() }),
      end: fc.option(
        fc.record({
          generation: fc.constantFrom(0, 1, 2, FINAL_GENERATION),
          adoption: few,
          reason: fc.constantFrom("expired" as const, "evicted" as const),
          hlc: few,
        }),
        { nil: undefined },
      ),
    }),
    { selector: ({ id }) => id },
  )
  .map((processes): InstanceState => {
    const state = processes.map(({ id, firstHlc, attached, decision, end }): ProcessState => {
      const registrationId = id as RegistrationId;
      const [generation = 0, adoption = 0, owner = 0, revision = 0] = attached ?? [];
      const known = { firstHlc, decision, end, adoption, revision, owner: `o${owner}` };
      const process = aProcessState({ registrationId, generation, weight: revision }, known);
      const isLive = attached !== undefined && !hasAttachmentEnded(generation, adoption, end);
      return isLive ? process : { ...process, attachment: undefined };
    });
    return joinStates([], state);
  });

describe("merging states", () => {
  test("merging instance states is associative, commutative and idempotent, with the empty state as identity [full]", async () => {
    await fc.assert(
      fc.property(aState, aState, aState, (a, b, c) => {
        expect(joinStates(a, joinStates(b, c))).toEqual(joinStates(joinStates(a, b), c));
        expect(joinStates(a, b)).toEqual(joinStates(b, a));
        expect(joinStates(a, a)).toBe(a);
        expect(joinStates(a, [])).toBe(a);
        expect(joinStates(joinStates(a, b), b)).toEqual(joinStates(a, b));
      }),
      { numRuns: 5_000 },
    );
  });

  test("merging returns the same object if and only if the other state adds nothing [full]", async () => {
    await fc.assert(
      fc.property(aState, aState, (a, b) => {
        const joined = joinStates(a, b);
        expect(joined === a).toBe(isDeepStrictEqual(joined, a));
      }),
      { numRuns: 2_000 },
    );
  });
});

describe("two processes with the same instance id", () => {
  const old = aProcessState({ registrationId: "old" as RegistrationId }, { firstHlc: 1 });
  const next = aProcessState({ registrationId: "next" as RegistrationId }, { firstHlc: 2 });

  test("the newer process is served and the older is superseded, regardless of merge order", () => {
    for (const state of [joinStates([old], [next]), joinStates([next], [old])]) {
      expect(servedProcessOf(state)).toBe(next);
      const [, former] = supersedeOlderProcesses(state);
      expect(former).toMatchObject({ end: { generation: FINAL_GENERATION, reason: "superseded" } });
      expect(former?.attachment).toBeUndefined();
    }
  });

  test("with equal registration times, the registration id decides which process is served", () => {
    const twin = { ...old, firstHlc: 2 };
    expect(servedProcessOf(joinStates([twin], [next]))).toBe(twin);
    expect(servedProcessOf(joinStates([next], [twin]))).toBe(twin);
  });

  test("the older process does not return when the newer process ends", () => {
    const end = {
      generation: FINAL_GENERATION,
      adoption: 0,
      reason: "deregistered",
      hlc: 9,
    } as const;
    const over = joinStates([next], [{ ...next, attachment: undefined, end }]);
    expect(servedProcessOf(supersedeOlderProcesses(joinStates([old], over)))).toBeUndefined();
  });

  test("a process that registers twice after a lost response keeps its first registration time", () => {
    const again = { ...old, firstHlc: 3 };
    expect(servedProcessOf(joinStates([again], [next]))).toBe(again);
    expect(servedProcessOf(joinStates(joinStates([again], [next]), [old]))).toBe(next);
  });
});

describe("merging the states of one process", () => {
  test("the latest attachment wins, and an expired process is revived only by an attachment that is newer than the expiry", () => {
    const end = { generation: 2, adoption: 0, reason: "expired", hlc: 5 } as const;
    const over = { ...aProcessState({ generation: 2 }), attachment: undefined, end };
    expect(servedProcessOf(joinStates([aProcessState({ generation: 1 })], [over]))).toBeUndefined();
    expect(servedProcessOf(joinStates([aProcessState({ generation: 2 })], [over]))).toBeUndefined();
    const adopted = aProcessState({ generation: 2 }, { adoption: 1 });
    expect(servedProcessOf(joinStates([adopted], [over]))?.attachment).toBe(adopted.attachment);
    expect(servedProcessOf(joinStates([over], [aProcessState({ generation: 3 })]))).toBeDefined();
  });

  test("the latest operator decision wins, and a drain wins a tie", () => {
    const decided = (revision: number, isDraining: boolean) =>
      aProcessState({}, { decision: { revision, isDraining } });
    expect(joinStates([decided(1, true)], [decided(1, false)])[0]?.decision.isDraining).toBe(true);
    expect(joinStates([decided(1, false)], [decided(1, true)])[0]?.decision.isDraining).toBe(true);
    expect(joinStates([decided(1, true)], [decided(2, false)])[0]?.decision.isDraining).toBe(false);
  });
});
