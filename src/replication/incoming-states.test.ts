import { expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { aProcessState, aRegistry } from "../../test/support/registry/registry.ts";
import { hlcAt } from "../registry/core/hlc.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { IncomingStateMerger } from "./incoming-states.ts";

const { service, instanceId: id } = aLeaseKey("a");

function aMerger() {
  const [clock, registry] = [new FakeClock(), aRegistry()];
  const firstHlc = hlcAt(clock.wallMs() + 3_600_000);
  /** An entry whose process is owned by `owner`, and dated an hour ahead. */
  const futureEntry = (revision: number) => ({
    service,
    id,
    state: [aProcessState({ id: "a" }, { owner: "owner", firstHlc, revision })],
  });
  const merger = new IncomingStateMerger(
    registry,
    clock,
    () => true,
    () => {},
  );
  return { clock, registry, merger, futureEntry };
}

test("a future-dated entry holds back the changes of its sender as well as those of its owner", () => {
  const { clock, merger, futureEntry } = aMerger();
  const heldBack = () => ["owner", "sender", "other"].filter((one) => merger.holdsBack(one));
  merger.merge(futureEntry(0), "sender");
  expect(heldBack()).toEqual(["owner", "sender"]);
  clock.advance(10_000);
  merger.retry();
  expect(heldBack()).toEqual([]);
});

test("a future-dated entry of a load holds back the changes of every replica", () => {
  const { clock, merger, futureEntry } = aMerger();
  merger.merge(futureEntry(0), "sender", true);
  merger.merge(futureEntry(1), "owner");
  expect(merger.holdsBack("other")).toBe(true);
  clock.advance(10_000);
  merger.retry();
  expect(merger.holdsBack("other")).toBe(false);
});

test.each([
  ["us", true],
  ["them", false],
])(
  "a future-dated entry contests only the processes of this replica (owner: %s)",
  (owner, expected) => {
    const { clock, registry, merger, futureEntry } = aMerger();
    const rival = aProcessState({ id: "a", registrationId: "rival" as RegistrationId }, { owner });
    registry.merge(service, id, [rival], { nowMs: clock.nowMs(), wallMs: clock.wallMs() });
    merger.merge(futureEntry(0), "owner");
    expect(merger.contestsOwn).toBe(expected);
    clock.advance(10_000);
    merger.retry();
    expect(merger.contestsOwn).toBe(false);
  },
);

test("a change of a known process applies at once, although the process is dated in the future", () => {
  const { clock, registry, merger, futureEntry } = aMerger();
  merger.merge(futureEntry(0), "owner");
  clock.advance(10_000);
  merger.retry();
  merger.merge(futureEntry(1), "owner");
  expect(registry.stateOf(service, id)[0]?.attachment?.revision).toBe(1);
});
