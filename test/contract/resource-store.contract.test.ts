import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { MAX_REVISIONS } from "../../src/apps/control-plane/resources/core/revision.ts";
import type { ResourceStore } from "../../src/apps/control-plane/resources/resource-store.ts";
import { serviceKey } from "../../src/shared/core/names.ts";
import { resourceKey } from "../../src/shared/core/resource.ts";
import {
  balancingPolicyIn,
  policyChange,
  policyKeyOf,
  policyRevisionsIn,
} from "../support/control-plane/policy-changes.ts";
import { POLICY_STORE_FIXTURES } from "../support/control-plane/resource-stores.ts";

const orders = serviceKey("default", "orders");
const carts = serviceKey("shop", "carts");

for (const { name, start, isHere } of POLICY_STORE_FIXTURES)
  describe.skipIf(!isHere)(`a resource store in ${name}`, () => {
    let store: ResourceStore;
    let again: (() => Promise<ResourceStore>) | undefined;

    beforeEach(async () => {
      ({ store, again } = await start());
      onTestFinished(() => store.close());
    });

    /** Stores a policy, or deletes it if `balancing` is `undefined`. */
    function write(
      balancing: string | undefined,
      { key = orders, ...more }: { key?: typeof orders; expected?: string; changeId?: string } = {},
    ) {
      return store.write(policyChange(key, balancing, more));
    }

    test("a resource store returns the exact spec that was written, also after a restart", async () => {
      const key = resourceKey("Greeting", orders);
      const spec = JSON.stringify({ nested: { list: [1, null] }, text: "grüß \u0000" });
      await write("random");
      await store.write(policyChange(orders, undefined, { key, spec }));
      await store.write(policyChange(carts, undefined, { spec: '{"later":true}' }));
      if (again !== undefined) await store.close();
      store = (await again?.()) ?? store;
      expect(store.history.get(key)?.spec).toBe(spec);
      expect(store.history.get(policyKeyOf(carts))?.spec).toBe('{"later":true}');
      expect(balancingPolicyIn(store, orders)).toBe("random");
      await store.write(policyChange(orders, undefined, { key }));
      expect(store.history.usage).toEqual({ count: 2, bytes: 36 });
    });

    test("a resource store accepts 1,000 concurrent writes", async () => {
      const keys = Array.from({ length: 1_000 }, (_, i) => serviceKey("many", `s${i}`));
      const written = await Promise.all(keys.map((key) => write("random", { key })));
      expect(new Set(written.map(({ revision }) => revision)).size).toBe(1_000);
      expect(store.history.usage.count).toBe(1_000);
    });

    test("a resource store returns the resources that were written", async () => {
      const written = await write("random", { key: carts });
      await write("peak_ewma");
      expect(store.history.get(policyKeyOf(carts))).toEqual(written);
      expect(store.history.get(policyKeyOf(carts))).toMatchObject({
        changedBy: "ann",
        spec: '{"balancing":"random"}',
      });
      expect(store.history.list().map(({ key }) => key)).toEqual([carts, orders].map(policyKeyOf));
      expect(balancingPolicyIn(store, serviceKey("default", "none"))).toBeUndefined();
    });

    test("a resource store rejects a write with an outdated etag", async () => {
      const { etag } = await write("random");
      const next = await write("round_robin", { expected: etag });
      expect(next.etag).not.toBe(etag);
      await expect(write("peak_ewma", { expected: etag })).rejects.toMatchObject({
        code: "ETAG_MISMATCH",
        detail: { info: { etag: next.etag } },
      });
      expect(balancingPolicyIn(store, orders)).toBe("round_robin");
    });

    test("exactly one of several concurrent resource writes with the same etag succeeds", async () => {
      const { etag } = await write("random");
      const all = await Promise.allSettled(
        Array.from({ length: 8 }, () => write("peak_ewma", { expected: etag })),
      );
      expect(all.filter(({ status }) => status === "fulfilled")).toHaveLength(1);
      expect(policyRevisionsIn(store, orders)).toHaveLength(2);
    });

    test("a create-only write succeeds only if the resource is absent or deleted", async () => {
      await write("random", { expected: "none" });
      await expect(write("random", { expected: "none" })).rejects.toThrow(/exists already/);
      const { etag } = await write(undefined);
      await expect(write("random", { expected: etag })).rejects.toThrow(/no longer exists/);
      await write("peak_ewma", { expected: "none" });
      expect(balancingPolicyIn(store, orders)).toBe("peak_ewma");
    });

    test("a resource store applies a write only once if it is repeated with the same change id", async () => {
      const first = await write("random", { expected: "none", changeId: "same" });
      expect(await write("random", { expected: "none", changeId: "same" })).toEqual(first);
      expect(policyRevisionsIn(store, orders)).toHaveLength(1);
    });

    test("a retried resource write does not undo a change made after its first attempt", async () => {
      const first = await write("random", { changeId: "same" });
      await write("peak_ewma");
      expect(await write("random", { changeId: "same" })).toEqual(first);
      expect(policyRevisionsIn(store, orders)).toHaveLength(2);
    });

    test("a resource store keeps a deletion in the history, and continues the revision numbers after it", async () => {
      const first = await write("random");
      const second = await write(undefined);
      const third = await write("round_robin");
      expect(store.history.list()).toHaveLength(1);
      const history = policyRevisionsIn(store, orders);
      expect(history.map(({ policy }) => policy?.balancing)).toEqual([
        "round_robin",
        undefined,
        "random",
      ]);
      expect(first.revision).toBeLessThan(second.revision);
      expect(second.revision).toBeLessThan(third.revision);
    });

    test("a resource store keeps only a limited number of revisions of each resource", async () => {
      for (let i = 0; i < MAX_REVISIONS + 3; i++) await write(i % 2 === 0 ? "random" : "peak_ewma");
      const history = policyRevisionsIn(store, orders);
      expect(history).toHaveLength(MAX_REVISIONS);
      expect(history[0]?.revision).toBe(store.history.lastRevision);
    });

    test("a resource store notifies its watchers after each change is applied, until they unsubscribe", async () => {
      const seen: string[] = [];
      const stop = store.watch((key) => seen.push(`${key} ${store.history.get(key)?.spec}`));
      await write("random");
      await write(undefined);
      stop();
      await write("peak_ewma");
      expect(seen).toEqual([
        'Policy/default/orders {"balancing":"random"}',
        "Policy/default/orders undefined",
      ]);
    });

    test("a resource store keeps its resources, etags and history across a restart", async () => {
      if (again === undefined) return expect(store.state.note).toMatch(/--state-dir/);
      const { etag } = await write("random");
      await write(undefined, { key: carts });
      await store.close();
      store = await again();
      expect(store.state.isWritable).toBe(true);
      expect(store.history.get(policyKeyOf(orders))?.etag).toBe(etag);
      expect(policyRevisionsIn(store, carts)).toHaveLength(1);
      await write("peak_ewma", { expected: etag });
      expect(policyRevisionsIn(store, orders)).toHaveLength(2);
    });
  });
