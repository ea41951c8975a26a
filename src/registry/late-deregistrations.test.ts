import { expect, test } from "vitest";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { hlcAt } from "./core/hlc.ts";
import type { InstanceRecord } from "./core/record.ts";
import { LateDeregistrations } from "./late-deregistrations.ts";

const RETURNED = "derived-r00000000001abc";

const recordOf = (registrationId: string) =>
  ({ firstRegisteredHlc: 1, instance: { registrationId } }) as InstanceRecord;

test.each([
  { found: "successor", arrives: RETURNED, isEnded: false },
  { found: "successor", arrives: "other", isEnded: true },
  { found: undefined, arrives: RETURNED, isEnded: true },
])(
  "a deregistration by name that found $found ends $arrives on arrival: $isEnded",
  ({ found, arrives, isEnded }) => {
    const clock = new FakeClock();
    const late = new LateDeregistrations(
      clock,
      { hearsEveryone: false },
      { lastRepeated: () => undefined },
    );
    let record = found === undefined ? undefined : recordOf(found);
    const ended: InstanceRecord[] = [];
    late.add("orders/a", { find: () => record, end: (one) => void ended.push(one) });
    record = recordOf(arrives);
    clock.advance(1_000);
    expect(ended).toEqual(isEnded ? [record] : []);
  },
);

test.each([
  { repeatedAfterMs: -5_000, isEnded: true },
  { repeatedAfterMs: 80, isEnded: false },
])(
  "a deregistration by name ends an older registration that was repeated here $repeatedAfterMs ms later: $isEnded",
  ({ repeatedAfterMs, isEnded }) => {
    const clock = new FakeClock();
    const repeatedHlc = hlcAt(clock.wallMs() + repeatedAfterMs);
    const late = new LateDeregistrations(
      clock,
      { hearsEveryone: false },
      { lastRepeated: () => repeatedHlc },
    );
    let record: InstanceRecord | undefined;
    const ended: InstanceRecord[] = [];
    late.add("orders/a", { find: () => record, end: (one) => void ended.push(one) });
    record = recordOf("derived-1");
    clock.advance(1_000);
    expect(ended).toEqual(isEnded ? [record] : []);
  },
);
