import { expect, test } from "vitest";
import { LeaseGroup, LeaseWheel } from "./lease.ts";

interface Holder {
  group: LeaseGroup<Holder>;
  isGone: boolean;
}

function aGroup(): LeaseGroup<Holder> {
  return new LeaseGroup<Holder>(15_000, "", 0);
}

function join(group: LeaseGroup<Holder>): Holder {
  const holder = { group, isGone: false };
  group.add(holder);
  return holder;
}

function move(holder: Holder, to: LeaseGroup<Holder>): void {
  holder.group.left();
  holder.group = to;
  to.add(holder);
}

test("a lease group lists a member once, even after the member left and rejoined", () => {
  const [one, other] = [aGroup(), aGroup()];
  const [a, b, c] = [join(one), join(one), join(one)];
  move(a, other);
  expect(one.members()).toEqual([b, c]);
  move(a, one);
  expect(one.members()).toEqual([a, b, c]);
  expect([one.size, other.size]).toEqual([3, 0]);
  b.isGone = true;
  one.left();
  expect(one.members()).toEqual([a, c]);
  expect(other.members()).toEqual([]);
});

test("a lease group lists a member once, even after the member left and rejoined ten thousand times", () => {
  const [one, other] = [aGroup(), aGroup()];
  const stays = join(one);
  const restless = join(one);
  for (let i = 0; i < 10_000; i++) {
    move(restless, other);
    move(restless, one);
  }
  expect(one.members()).toEqual([stays, restless]);
  expect(one.size).toBe(2);
});

test("a short lease expires on time even if a longer lease was added first, before the first expiry round", () => {
  const wheel = new LeaseWheel<Holder>();
  for (const leaseMs of [300_000, 15_000]) {
    const group = new LeaseGroup<Holder>(leaseMs, "", 0);
    join(group);
    wheel.add(group);
  }
  expect(wheel.takeDue(14_000)).toEqual([]);
  expect(wheel.takeDue(16_000).map(({ leaseMs }) => leaseMs)).toEqual([15_000]);
  expect(wheel.takeDue(301_000).map(({ leaseMs }) => leaseMs)).toEqual([300_000]);
});
