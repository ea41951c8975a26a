import { describe, expect, test } from "vitest";
import { type SeenEndpointChange, WatcherCheck } from "../client/watcher-check.ts";
import { RegistrationTruth } from "./mesh-truth.ts";

const KEY = "orders/a";

function one(registrationId: string) {
  return { service: "orders", id: "a", registrationId };
}

function aTruth() {
  let nowMs = 0;
  const truth = new RegistrationTruth(() => nowMs);
  return { truth, wait: (ms: number) => (nowMs += ms) };
}

function live(truth: RegistrationTruth, registrationId: string): void {
  truth.starting(one(registrationId));
  truth.live(registrationId);
}

describe("a registration in RegistrationTruth", () => {
  test("a watcher must list a registration once a server has confirmed it", () => {
    const { truth } = aTruth();
    truth.starting(one("r1"));
    expect([truth.judge(KEY, undefined), truth.judge(KEY, "r1")]).toEqual(["right", "right"]);
    truth.live("r1");
    expect([truth.judge(KEY, undefined), truth.judge(KEY, "r1")]).toEqual(["lost", "right"]);
    expect(truth.judge(KEY, "r0")).toBe("zombie");
  });

  test("a watcher must not list a registration once its removal is confirmed", () => {
    const { truth } = aTruth();
    live(truth, "r1");
    truth.leaving("r1");
    expect([truth.judge(KEY, undefined), truth.judge(KEY, "r1")]).toEqual(["right", "right"]);
    expect(truth.unconfirmed()).toMatchObject([{ registrationId: "r1" }]);
    truth.gone("r1");
    expect([truth.judge(KEY, undefined), truth.judge(KEY, "r1")]).toEqual(["right", "zombie"]);
    expect(truth.unconfirmed()).toEqual([]);
  });

  test("a confirmed registration replaces the earlier registration of the same instance id", () => {
    const { truth } = aTruth();
    live(truth, "r1");
    truth.starting(one("r2"));
    expect(["r1", "r2", undefined].map((seen) => truth.judge(KEY, seen))).toEqual(
      Array(3).fill("right"),
    );
    expect(truth.live("r2")).toMatchObject([{ registrationId: "r1" }]);
    expect(["r1", "r2", undefined].map((seen) => truth.judge(KEY, seen))).toEqual([
      "zombie",
      "right",
      "lost",
    ]);
    expect(truth.liveOf("orders")).toMatchObject([{ registrationId: "r2" }]);
  });

  test("a late confirmation does not revive a registration whose removal was already requested", () => {
    const { truth } = aTruth();
    truth.starting(one("r1"));
    truth.leaving("r1");
    truth.live("r1");
    expect(truth.phaseOf("r1")).toBe("leaving");
  });

  test("a registration counts as recent for the given time after a change", () => {
    const { truth, wait } = aTruth();
    live(truth, "r1");
    wait(999);
    expect([truth.isRecent(KEY, 1_000), truth.isRecent("orders/b", 1_000)]).toEqual([true, false]);
    wait(1);
    expect(truth.isRecent(KEY, 1_000)).toBe(false);
    truth.touched(one("r1"));
    expect(truth.isRecent(KEY, 1_000)).toBe(true);
  });
});

describe("WatcherCheck", () => {
  function watching() {
    const { truth } = aTruth();
    const check = new WatcherCheck(truth);
    check.watches("w", ["orders"]);
    const see = (kind: SeenEndpointChange["kind"], registrationId: string, isDraining = false) =>
      check.saw("w", [{ kind, isDraining, ...one(registrationId) }]);
    const counts = () => [check.shrinks, check.resurrected];
    live(truth, "r1");
    see("added", "r1");
    return { truth, check, see, counts };
  }

  test("WatcherCheck reports the removal of a registration only if the registration is still live", () => {
    const { truth, see, counts, check } = watching();
    see("removed", "r1");
    expect(counts()).toEqual([1, 0]);
    expect(check.lines[0]).toContain("orders/a: w lost r1, which is live");
    see("added", "r1");
    truth.leaving("r1");
    see("removed", "r1");
    expect(counts()).toEqual([1, 0]);
  });

  test("WatcherCheck reports a deregistered instance that reappears in a watcher's list", () => {
    const { truth, see, counts } = watching();
    truth.leaving("r1");
    see("removed", "r1");
    see("added", "r1");
    expect(counts()).toEqual([0, 1]);
  });

  test("WatcherCheck lets an expired registration reappear until the registration's removal is reported", () => {
    const { truth, check, see, counts } = watching();
    truth.leaving("r1");
    check.saw("w", [{ kind: "removed", isDraining: false, isExpired: true, ...one("r1") }]);
    truth.gone("r1");
    see("added", "r1");
    expect(counts()).toEqual([0, 0]);
    expect(check.mismatches(0)).toEqual(["w orders/a zombie r1"]);
    see("removed", "r1");
    see("added", "r1");
    expect(counts()).toEqual([0, 1]);
  });

  test("WatcherCheck reports a superseded registration that replaces its successor", () => {
    const { truth, check, counts, see } = watching();
    live(truth, "r2");
    const swap = (from: string, to: string): void => {
      const [removed, added] = [
        { kind: "removed", isDraining: false, ...one(from) } as const,
        { kind: "added", isDraining: false, ...one(to) } as const,
      ];
      check.saw("w", [removed, added]);
    };
    swap("r1", "r2");
    expect(counts()).toEqual([0, 0]);
    swap("r2", "r1");
    expect(counts()).toEqual([1, 1]);
    see("changed", "r1");
    expect(counts()).toEqual([1, 1]);
  });

  test("WatcherCheck reports an endpoint that goes from draining back to serving", () => {
    const { see, counts } = watching();
    see("changed", "r1", true);
    see("changed", "r1", true);
    expect(counts()).toEqual([0, 0]);
    see("changed", "r1");
    expect(counts()).toEqual([0, 1]);
  });

  test("WatcherCheck reports a wrong endpoint list once the grace period has passed", () => {
    const { truth, check, see } = watching();
    expect(check.mismatches(0)).toEqual([]);
    live(truth, "r2");
    expect(check.mismatches(0)).toEqual(["w orders/a zombie r1"]);
    expect(check.mismatches(1)).toEqual([]);
    see("removed", "r1");
    expect(check.mismatches(0)).toEqual(["w orders/a lost undefined"]);
  });
});
