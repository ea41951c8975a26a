import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { quietLog } from "../../../../../test/support/control-plane/control-plane.ts";
import {
  balancingPolicyIn,
  policyChange,
  policyKeyOf,
} from "../../../../../test/support/control-plane/policy-changes.ts";
import { FakeClock } from "../../../../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../../../../test/support/harness/scratch-folder.ts";
import { serviceKey } from "../../../../shared/core/names.ts";
import type { ResourceStore } from "../resource-store.ts";
import { readResourceFile } from "./file-store.ts";
import { openResourceStore } from "./open-store.ts";

const key = serviceKey("default", "orders");

/** The address is unreachable, because the tests need no response from NATS. */
const CLUSTER = {
  servers: ["nats://127.0.0.1:1"],
  name: "test",
  inboxPrefix: "weir.test.inbox",
  random: () => 0.5,
  bucket: "weir-policies",
  replicas: 1,
} as const;

function open(stateDir: string | undefined, cluster?: typeof CLUSTER): ResourceStore {
  const common = { stateDir, clock: new FakeClock(), log: quietLog };
  const store = openResourceStore(cluster === undefined ? common : { ...common, cluster });
  onTestFinished(() => store.close());
  return store;
}

function apply(store: ResourceStore): Promise<unknown> {
  return store.write(policyChange(key, "random"));
}

test("the resource store uses memory, a file or NATS, depending on the server's settings", () => {
  const kinds = [open(undefined), open(scratchFolder()), open(scratchFolder(), CLUSTER)];
  expect(kinds.map(({ state }) => state.kind)).toEqual(["memory", "file", "nats"]);
});

test("a server that has a standalone policy file refuses to start with NATS", async () => {
  const folder = scratchFolder();
  await apply(open(folder));
  expect(() => open(folder, CLUSTER)).toThrow(/two sources: .*policies, .*weir policy import/);
  const moved = join(folder, "policies.old");
  renameSync(join(folder, "policies"), moved);
  expect(open(folder, CLUSTER).state.kind).toBe("nats");
  expect(readResourceFile(moved)).toMatchObject([{ key: policyKeyOf(key) }]);
});

test("a standalone server refuses to start with the policy file of a cluster", async () => {
  const folder = scratchFolder();
  const alone = open(folder);
  await apply(alone);
  renameSync(join(folder, "policies"), join(folder, "policies-last-good"));
  expect(() => open(folder)).toThrow(/policies of a cluster/);
  expect(balancingPolicyIn(open(folder, CLUSTER), key)).toBe("random");
});
