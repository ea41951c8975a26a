import { expect, test, vi } from "vitest";
import { policyChange } from "../../../../test/support/control-plane/policy-changes.ts";
import { FakeClock } from "../../../../test/support/determinism/fake-clock.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import type { Bus, BusMessage } from "../../../shared/nats/bus.ts";
import { ClusterSubjects } from "../../../shared/nats/core/subjects.ts";
import { memoryStore } from "./io/local-store.ts";
import { DIGEST_INTERVAL_MS, StoreHealth } from "./store-health.ts";

const orders = serviceKey("default", "orders");

test("a replica reports that a peer's resources differ only if the difference persists", async () => {
  const clock = new FakeClock();
  const listeners = new Map<string, (message: BusMessage) => void>();
  const replica = (replicaId: string) => {
    const bus = {
      subscribe: (_, listener) => ({
        close: () => listeners.delete(replicaId),
        all: listeners.set(replicaId, listener),
      }),
      publish(subject, payload) {
        for (const [id, listener] of listeners)
          if (id !== replicaId) listener({ subject, payload, reply: () => false });
        return true;
      },
    } as Pick<Bus, "subscribe" | "publish"> as Bus;
    const shared = { markSuspect: vi.fn(), clear: vi.fn(), repair: vi.fn() };
    const store = Object.assign(memoryStore(clock), { shared });
    const peers = { bus, subjects: new ClusterSubjects("test") };
    const settled = { discovery: { isSettled: true }, hearsSettledPeer: () => true };
    const health = new StoreHealth({
      replicaId,
      store,
      delivery: { problem: "" },
      clock,
      peers,
      ...settled,
    });
    return { store, health, stop: health.start() };
  };
  const [a, b] = [replica("a"), replica("b")];
  await a.store.write(policyChange(orders, "random"));
  clock.advance(DIGEST_INTERVAL_MS);
  expect(b.health.state.problem).toBe("");
  clock.advance(DIGEST_INTERVAL_MS);
  expect(b.health.state.problem).toMatch(/differ from those of a\..*weir restore --to-nats/);
  expect(b.store.shared.markSuspect).toHaveBeenCalledOnce();
  const same = policyChange(orders, "peak_ewma");
  await Promise.all([a.store.write(same), b.store.write(same)]);
  clock.advance(DIGEST_INTERVAL_MS);
  expect([a.health.state.problem, b.health.state.problem]).toEqual(["", ""]);
  await a.store.write(policyChange(orders, "random"));
  clock.advance(2 * DIGEST_INTERVAL_MS);
  a.stop();
  expect(b.health.state.problem).not.toBe("");
  clock.advance(5 * DIGEST_INTERVAL_MS);
  expect(b.health.state.problem).toBe("");
});
