import { expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aLeaseKey } from "../../test/support/registry/builders.ts";
import { aProcessState, aRegistry } from "../../test/support/registry/registry.ts";
import { hlcAt } from "../registry/core/hlc.ts";
import type { RegistrationId } from "../shared/core/names.ts";
import { IncomingStateMerger } from "./incoming-states.ts";

const { service, instanceId: id } = aLeaseKey("a");

const HOUR_MS = 3_600_000;

function aMerger() {
  const [clock, registry] = [new FakeClock(), aRegistry()];
  const merger = new IncomingStateMerger(
    registry,
    clock,
    () => true,
    () => {},
  );
  const receive = (process: string, owner: string, firstHlc: number, revision = 0): void => {
    const instance = { id: "a", registrationId: process as RegistrationId };
    const state = [aProcessState(instance, { owner, firstHlc, revision })];
    merger.merge({ service, id, state }, "sender");
  };
  const counts = () => ["owner", "other", "sender"].map((one) => merger.futureDatedCount(one));
  return { clock, registry, receive, counts };
}

test("a future-dated process is applied at once, and does not move this replica's clock", () => {
  const { clock, registry, receive } = aMerger();
  receive("first", "owner", hlcAt(clock.wallMs() + HOUR_MS));
  expect(registry.stateOf(service, id)[0]?.registrationId).toBe("first");
  expect(registry.hlc.last).toBeLessThanOrEqual(hlcAt(clock.wallMs()));
});

test("each future-dated process counts once for its owner, and the count never falls", () => {
  const { clock, receive, counts } = aMerger();
  const firstHlc = hlcAt(clock.wallMs() + HOUR_MS);
  receive("first", "owner", firstHlc);
  receive("first", "owner", firstHlc, 1);
  expect(counts()).toEqual([1, 0, 0]);
  clock.advance(2 * HOUR_MS);
  receive("second", "owner", hlcAt(clock.wallMs() + HOUR_MS));
  expect(counts()).toEqual([2, 0, 0]);
});

test("a date within 5 s does not count, nor does a date that a successor inherits", () => {
  const { clock, receive, counts } = aMerger();
  const firstHlc = hlcAt(clock.wallMs() + HOUR_MS);
  receive("first", "other", hlcAt(clock.wallMs() + 5_000));
  receive("second", "owner", firstHlc);
  receive("third", "other", firstHlc + 1);
  expect(counts()).toEqual([1, 0, 0]);
});
