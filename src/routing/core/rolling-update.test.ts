import { expect, test } from "vitest";
import type { EndpointState } from "../../shared/core/endpoint.ts";
import { podSharePercent, ReadinessHold, workloadOf } from "./rolling-update.ts";

const HASHES = { v1: "5d4f9c7b66", v2: "7c9d8f644", v3: "69b7d5c8f4" };

function aPod(version: keyof typeof HASHES, state: EndpointState = "healthy", name = "orders") {
  const labels = { version, "kubernetes.pod": `${name}-${HASHES[version]}-x7k2p` };
  return { metadata: new Map(Object.entries(labels)), state, weight: 100 };
}

const RUNNING = {
  to: { version: "v2" },
  from: [{ version: "v1" }],
  state: "observing",
  step: 0,
  steps: [10, 50, 100],
};
const ROLLED_BACK = { ...RUNNING, state: "rolled-back", retired: [{ version: "v2" }] };
const PROMOTED = { ...RUNNING, state: "promoted", from: [], retired: [{ version: "v1" }] };

test.each([
  ["during the comparison", "v2", RUNNING, [aPod("v1")]],
  ["while the rollout is paused", "v2", { ...RUNNING, state: "paused", step: 1 }, [aPod("v1")]],
  ["after a rollback", "v2", ROLLED_BACK, [aPod("v1")]],
  ["before its rollout begins", "v3", PROMOTED, [aPod("v2")]],
  ["before its rollout begins, after an undo in Kubernetes", "v3", PROMOTED, [aPod("v1")]],
] as const)("a new pod stays unready %s", (_, version, rollout, others) => {
  const own = aPod(version);
  expect(new ReadinessHold().review(own.metadata, rollout, [own, ...others], 0)).toBeDefined();
});

test.each([
  ["without a rollout", "v2", undefined, [aPod("v1")]],
  ["in the last step", "v2", { ...RUNNING, step: 2 }, [aPod("v1")]],
  ["of the promoted version", "v2", PROMOTED, [aPod("v1"), aPod("v2")]],
  ["of the old version", "v1", RUNNING, [aPod("v1"), aPod("v2")]],
  ["of the old version after a rollback", "v1", ROLLED_BACK, [aPod("v1"), aPod("v2")]],
  ["that `kubectl rollout undo` starts after a promotion", "v1", PROMOTED, [aPod("v2")]],
  ["in a first deploy, or with the strategy Recreate", "v2", RUNNING, []],
  ["that replaces a terminating pod", "v2", RUNNING, [aPod("v1", "draining")]],
  ["that repairs an unhealthy version", "v2", RUNNING, [aPod("v1", "unhealthy")]],
  ["beside another Deployment", "v2", RUNNING, [aPod("v1", "healthy", "orders-blue")]],
] as const)("a pod %s becomes ready", (_, version, rollout, others) => {
  const own = aPod(version);
  expect(new ReadinessHold().review(own.metadata, rollout, [own, ...others], 0)).toBeUndefined();
});

test.each([
  ["a version under test", RUNNING, 60_000],
  ["a rejected version", ROLLED_BACK, 600_000],
])("%s waits for the only old pod to restart, but not for ever", (_, rollout, patienceMs) => {
  const [hold, own] = [new ReadinessHold(), aPod("v2")];
  hold.review(own.metadata, rollout, [own, aPod("v1")], 0);
  expect(hold.review(own.metadata, rollout, [own], patienceMs - 1)).toBeDefined();
  expect(hold.review(own.metadata, rollout, [own], patienceMs)).toBeUndefined();
});

test("a held pod stays unready when a newer version supersedes its rollout", () => {
  const [hold, own] = [new ReadinessHold(), aPod("v2")];
  hold.review(own.metadata, RUNNING, [own, aPod("v1")], 0);
  const next = { ...RUNNING, to: { version: "v3" }, retired: [{ version: "v2" }] };
  expect(hold.review(own.metadata, next, [own, aPod("v1")], 1_000)).toContain("withdrawn");
});

test.each([
  ["kubernetes.ca", "a", "a", true],
  ["kubernetes.ca", "a", "b", false],
  ["kubernetes.ca", "a", undefined, false],
  ["kubernetes.cluster", "east", "west", false],
])("with %s %s, an old pod of the cluster %s holds a new one: %s", (key, ours, theirs, isHeld) => {
  const [own, old] = [aPod("v2"), aPod("v1")];
  own.metadata.set(key, ours);
  if (theirs !== undefined) old.metadata.set(key, theirs);
  const why = new ReadinessHold().review(own.metadata, RUNNING, [own, old], 0);
  expect(why !== undefined).toBe(isHeld);
});

/** @param owner the prefix of a StatefulSet's revision */
function aSetPod(pod: string, version: keyof typeof HASHES, owner = "", node?: string) {
  const one = aPod(version);
  one.metadata.set("kubernetes.pod", pod).set("controller-revision-hash", owner + HASHES[version]);
  if (node !== undefined) one.metadata.set("kubernetes.traffic", `only=${node}`);
  return one;
}

const STATEFUL = aSetPod("db-1", "v2", "db-");
const DAEMON = aSetPod("log-x7k2p", "v2");
const LOCAL_DAEMON = aSetPod("log-x7k2p", "v2", "", "a");

test.each([
  ["a StatefulSet's other pod", true, STATEFUL, aSetPod("db-0", "v1", "db-")],
  ["its own predecessor in a StatefulSet", false, STATEFUL, aSetPod("db-1", "v1", "db-")],
  ["another StatefulSet", false, STATEFUL, aSetPod("db-2-0", "v1", "db-2-")],
  ["a DaemonSet's other pod", true, DAEMON, aSetPod("log-b4n9z", "v1")],
  ["another DaemonSet", false, DAEMON, aSetPod("log-gpu-b4n9z", "v1")],
  ["a node-local pod of its node", true, LOCAL_DAEMON, aSetPod("log-b4n9z", "v1", "", "a")],
  ["a node-local pod of another node", false, LOCAL_DAEMON, aSetPod("log-b4n9z", "v1", "", "b")],
])("a new pod is held for %s: %s", (_, isHeld, own, old) => {
  const why = new ReadinessHold().review(own.metadata, RUNNING, [own, old], 0);
  expect(why !== undefined).toBe(isHeld);
});

test.each([
  ["StatefulSet", false, STATEFUL, aSetPod("db-0", "v1", "db-")],
  ["DaemonSet", true, DAEMON, aSetPod("log-b4n9z", "v1")],
])("the rejected pod of a %s is still held after ten minutes: %s", (_, isHeld, own, old) => {
  const hold = new ReadinessHold();
  const review = (rollout: typeof RUNNING, minutes: number) =>
    hold.review(own.metadata, rollout, [own, old], minutes * 60_000) !== undefined;
  expect([review(RUNNING, 0), review(ROLLED_BACK, 20), review(ROLLED_BACK, 29)]).not.toContain(
    false,
  );
  expect(review(ROLLED_BACK, 30)).toBe(isHeld);
});

test("the pods of a Deployment are recognised by their names, even if Kubernetes has cut them", () => {
  const of = (pod: string) => workloadOf(new Map([["kubernetes.pod", pod]]));
  expect(of("orders-api-5d4f9c7b66-x7k2p")).toBe("orders-api");
  expect([of("orders-0"), of("log-fwd-x7k2p"), of("")]).toEqual([undefined, undefined, undefined]);
  for (let length = 40; length < 70; length++) {
    const names = Object.values(HASHES).map(
      (hash) => `${`${"a".repeat(length)}-${hash}-`.slice(0, 58)}x7k2p`,
    );
    expect([...new Set(names.map(of))]).toEqual([expect.stringMatching(/^a+$/)]);
  }
});

test.each([
  [1, 3, "orders", 25],
  [1, 199, "orders", 0.5],
  [3, 1, "orders", 75],
  [3, 0, "orders", undefined],
  [1, 3, "orders-blue", undefined],
])("%i new pods beside %i old pods of %s have the share %s", (fresh, old, name, percent) => {
  const members = [
    ...Array.from({ length: fresh }, () => aPod("v2")),
    ...Array.from({ length: old }, () => aPod("v1", "healthy", name)),
  ];
  expect(podSharePercent(RUNNING, members)).toBe(percent);
});
